"""Placement groups are sealed, replaced and retired while clients write."""

import concurrent.futures
import json

import pytest
from helpers.wire import Connection, encode_path, eventually

MIB = 1 << 20


def volume_count(server):
    return sum(value for name, value in server.metrics().items() if name.startswith("shale_volumes{"))


def test_a_slow_upload_outlasts_the_sealing_of_its_volume_and_empty_volumes_retire(new_server, noise):
    server = new_server().start()
    s3 = server.client(retries={"total_max_attempts": 1})
    s3.create_bucket(Bucket="sealing")
    body = noise[: 3 * MIB]
    with Connection(server) as slow:
        head, _ = slow.signed_head("PUT", encode_path("sealing", "slow"), headers={"content-length": str(len(body))})
        slow.send(head + body[: 2 * MIB])
        for number in range(2):
            s3.put_object(Bucket="sealing", Key=f"filler-{number}", Body=body)
        assert eventually(lambda: volume_count(server) == 2, 60)
        # The second sealing is at least a tick after the first, so every reactor has seen that one.
        for number in range(2, 4):
            s3.put_object(Bucket="sealing", Key=f"filler-{number}", Body=body)
        assert eventually(lambda: volume_count(server) == 3, 60)
        for number in range(4):
            s3.delete_object(Bucket="sealing", Key=f"filler-{number}")
        assert eventually(lambda: volume_count(server) == 2, 60)  # the first one is empty too, but leased
        slow.send(body[2 * MIB :])
        assert slow.read_answer().status == 200
    assert s3.get_object(Bucket="sealing", Key="slow")["Body"].read() == body
    assert volume_count(server) == 2
    s3.delete_object(Bucket="sealing", Key="slow")
    assert eventually(lambda: volume_count(server) == 1, 60)


def test_a_new_drive_takes_its_share_of_new_objects_at_once(new_server, tmp_path, noise):
    drives = [tmp_path / f"drive-{number}" for number in range(4)]
    for drive in drives:
        drive.mkdir()
    server = new_server(drives[:3], ["--redundancy", "1+1"]).start()
    server.client().create_bucket(Bucket="share")
    server.stop()
    server.directories = drives
    server.start()
    s3 = server.client()
    for number in range(200):
        s3.put_object(Bucket="share", Key=str(number), Body=noise[:20_000])
    shards = dict.fromkeys(map(str, drives), 0)
    for number in range(200):
        for shard in json.loads(server.admin(f"/where?bucket=share&key={number}")[1])["places"][0]["shards"]:
            shards[shard["directory"]] += 1
    # 100 each, with a standard deviation of 7; a single slot would give the new drive 50.
    assert all(68 <= count <= 132 for count in shards.values()), shards


@pytest.mark.full
def test_no_put_fails_on_any_host_while_volumes_are_sealed(new_cluster, noise):
    cluster = new_cluster(3, 1, ["--redundancy", "1+1"]).start()
    cluster.wait_until_whole()
    clients = [host.client(retries={"total_max_attempts": 1}) for host in cluster.hosts]
    clients[0].create_bucket(Bucket="busy")
    before = volume_count(cluster.hosts[0])

    def write(number):
        for count in range(300):
            clients[number].put_object(Bucket="busy", Key=f"{number}-{count}", Body=noise[count : count + MIB // 2])
            if volume_count(cluster.hosts[number]) >= 3 * before:
                break
        return count

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        counts = list(pool.map(write, range(3)))
    assert eventually(lambda: volume_count(cluster.hosts[0]) > before, 60)
    for number, last in enumerate(counts):
        for count in range(last + 1):
            body = clients[number - 1].get_object(Bucket="busy", Key=f"{number}-{count}")["Body"].read()
            assert body == noise[count : count + MIB // 2]
