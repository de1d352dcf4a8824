"""How much one Shale sends to another: docs/reference/replication.md#traffic."""

import contextlib
import shutil
import time

import pytest
from helpers import replicating
from helpers.access_site import Site, allow, deny
from helpers.certificates import Authority
from helpers.encryption import MODES, key_of
from helpers.key_ranges import settle
from helpers.objects import rename
from helpers.releases import release
from helpers.replicating import (
    SUBRESOURCE,
    add,
    admin,
    assert_same,
    await_drained,
    descriptor,
    heartbeat,
    new_bucket,
    replication,
    signed_change,
    upload_parts,
)
from helpers.server import Server
from helpers.site_traffic import Pair, sent_bytes
from helpers.sites import contents, fill, status_of, up_to, wait
from helpers.units import KIB, MIB
from helpers.upgrade_data import unpack
from helpers.webhdfs import LISTENER, WebHdfs
from helpers.wire import Connection, Signer, request

OPTIONS = {name: MODES[name] for name in ("none", "s3", "c")} | {"kms": {"ServerSideEncryption": "aws:kms"}}


def stored(count, mode):
    """The size of one chunk."""
    return count if mode == "none" else count + 32


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    folder = tmp_path_factory.mktemp("traffic")
    authority, hosts = Authority(folder), []
    for serial, name in enumerate(("primary", "standby"), 1):
        certificate, key = authority.give(name, serial)
        flags = ["--reactors", "2", "--tls-cert", str(certificate), "--tls-key", str(key), *LISTENER]
        hosts.append(Server(folder / name, folder / f"{name}.log", flags))
        hosts[-1].ca = authority.certificate
    with contextlib.closing(Pair(*(host.start() for host in hosts))) as made:
        yield made
    for host in hosts:
        host.stop()


def write_layouts(pair, bucket, noise, mode):
    for size in (0, 100, 10 * KIB, MIB):
        pair.s3.put_object(Bucket=bucket, Key=f"a/{size}", Body=noise[:size], **OPTIONS[mode])
    options = {} if mode == "c" else OPTIONS[mode]
    upload_parts(pair.s3, bucket, "a/parts", {1: noise[: 5 * MIB], 7: b"end"}, key_of(mode), **options)


@pytest.mark.parametrize("mode", ["none", "kms", *(pytest.param(mode, marks=pytest.mark.full) for mode in ("s3", "c"))])
def test_renames_and_appends_send_only_the_new_bytes(pair, noise, mode):
    bucket = pair.new_bucket()
    write_layouts(pair, bucket, noise, mode)
    with pair.sending(bucket, 0):
        assert WebHdfs(pair.primary).call("RENAME", f"/{bucket}/a", destination=f"/{bucket}/b").outcome is True
    with pair.sending(bucket, 20 * stored(1000, mode)):
        for count in range(20):
            pair.append(bucket, f"b/{MIB}", noise[count : count + 1000], mode)
    changes = admin(pair.standby, "site", "changes", bucket)
    assert changes.count("b/") == changes.count(f"b/{MIB}") > 0, "the points keep only the shorter log"
    with pair.sending(bucket, 3 * stored(4, mode)), pair.paused(bucket):
        # A cut can fall after any step, and the standby then has the first name or the last but one.
        pair.append(bucket, "b/parts", b"more", mode)
        rename(pair.s3, bucket, "b/parts", "c")
        pair.append(bucket, "c", b"more", mode)
        pair.append(bucket, "c", b"more", mode)
        rename(pair.s3, bucket, "c", "b/moved")
    pair.assert_same(bucket, mode)
    assert WebHdfs(pair.primary).call("DELETE", f"/{bucket}/b", recursive="true").outcome is True
    await_drained(pair.primary, bucket)
    assert pair.standby.client().list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_a_paused_link_sends_no_data_for_a_chain_of_renames(new_server, noise):
    source, target = new_server().start(), new_server().start()
    s3, bucket = source.client(), new_bucket(source)
    target.client().create_bucket(Bucket=bucket)
    add(source, bucket, target)
    upload_parts(s3, bucket, "a", {1: noise[: 5 * MIB], 7: b"end"})
    await_drained(source, bucket)
    sent = sent_bytes(source)
    replication(source, "set", bucket, "--pause")
    for old, new in ("ab", "bc", "cd", "da"):
        rename(s3, bucket, old, new)
    replication(source, "set", bucket, "--resume")
    await_drained(source, bucket)
    assert sent_bytes(source) == sent
    assert_same(source, bucket, target)


@pytest.mark.parametrize("mode", ["none", "kms"])
def test_an_interrupted_transfer_continues(pair, noise, mode):
    bucket = pair.new_bucket()
    carried, drops = pair.line.carried, pair.line.drops
    pair.line.drop_every_bytes, pair.line.bytes_per_second = 2_000_000, 8 * MIB
    try:
        upload_parts(pair.s3, bucket, "key", {1: noise[: 5 * MIB], 2: noise[1 : 3 * MIB]}, **OPTIONS[mode])
        await_drained(pair.primary, bucket)
        pair.append(bucket, "key", noise[2 : 3 * MIB])
        pair.assert_same(bucket)
    finally:
        pair.line.drop_every_bytes = pair.line.bytes_per_second = 0
    assert pair.line.drops - drops >= 5
    assert pair.line.carried - carried < 1.3 * 11 * MIB


@pytest.mark.full
def test_a_version_that_is_replaced_during_an_interrupted_transfer_is_not_mixed(new_server, noise):
    with contextlib.closing(Pair(new_server().start(), new_server().start())) as pair:
        bucket = pair.new_bucket()
        pair.line.bytes_per_second = MIB
        pair.s3.put_object(Bucket=bucket, Key="key", Body=noise[: 4 * MIB])
        wait(lambda: pair.line.carried > MIB)
        pair.s3.put_object(Bucket=bucket, Key="key", Body=noise[1 : 4 * MIB + 1])
        pair.line.drop()
        pair.assert_same(bucket)
        assert "altered" not in pair.primary.log()
        pair.standby.stop()  # while the first transfer still waits


@pytest.mark.full
def test_a_transfer_to_a_cluster_outlasts_an_outage(new_server, new_cluster, noise):
    cluster = new_cluster(3, 1, ["--reactors", "2", "--encrypt-by-default"]).start()
    with contextlib.closing(Pair(new_server().start(), cluster.hosts[0])) as pair:
        bucket = pair.new_bucket()
        pair.line.bytes_per_second = 2 * MIB
        pair.s3.put_object(Bucket=bucket, Key="key", Body=2 * noise[: 5 * MIB])
        wait(lambda: pair.line.carried > 5 * MIB)
        pair.line.is_down = True
        pair.line.drop()
        time.sleep(40)
        pair.line.is_down = False
        await_drained(pair.primary, bucket)
        assert pair.line.carried < 13 * MIB
        assert contents(pair.standby, bucket) == contents(pair.primary, bucket)


def test_a_continuation_needs_the_key_and_the_data_of_its_change(server, s3, bucket, noise):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    data = noise[:MIB]

    def go_on(offset, body=b"", **more):
        query = [("resume", f"0-{offset}"), *SUBRESOURCE]
        answer = request(server, "PUT", bucket, "key", query=query, body=body, **more)
        return answer.code or answer.headers["x-shale-replication"]

    def interrupt():
        """Returns the offset at which the change waits, and the rest of its body."""
        encoded = descriptor(heartbeat(server, bucket)[2], data, nonce=bytes(16))
        with Connection(server) as connection:
            head, body = signed_change(connection, bucket, "key", encoded, data, server.signer)
            connection.send(head + body[:100_000])
            wait(lambda: go_on(0) == "busy")
        wait(lambda: go_on(0).startswith("at "))
        offset = int(go_on(0).split()[1])
        return offset, body[4 + len(encoded) + offset :]

    assert (go_on(0), go_on("x")) == ("unknown", "InvalidRequest")
    offset, rest = interrupt()
    with contextlib.closing(Site([server])) as site:
        user = site.user(allow("ReplicateObject"))
        assert go_on(offset, signer=Signer(user.access_key, user.secret_key)) == "unknown"
    assert go_on(offset + 1, rest[1:100]) == f"at {offset}"
    assert go_on(offset, bytes([rest[0] ^ 1]) + rest[1:]) == "BadDigest"
    assert contents(server, bucket) == {}
    assert go_on(*interrupt()) == "applied"
    assert contents(server, bucket) == {"key": data}


def test_a_base_that_was_replaced_is_not_used(pair, noise):
    bucket = pair.new_bucket()
    for key in ("log", "old"):
        pair.s3.put_object(Bucket=bucket, Key=key, Body=noise[:MIB])
    with pair.sending(bucket, 2 * MIB + 4), pair.paused(bucket):
        for key in ("log", "old"):
            pair.s3.put_object(Bucket=bucket, Key=key, Body=noise[1 : MIB + 1])
        pair.append(bucket, "log", b"more")
        rename(pair.s3, bucket, "old", "new")
    pair.assert_same(bucket)


@pytest.mark.full
@pytest.mark.soak
@pytest.mark.parametrize("flags", [[], ["--encrypt-by-default"]], ids=["plain", "encrypting"])
def test_a_rename_between_key_ranges_sends_no_data(new_cluster, noise, flags):
    clusters = [new_cluster(3, 1, ["--reactors", "1", *more]).start() for more in (LISTENER, flags)]
    with contextlib.closing(Pair(*(cluster.hosts[0] for cluster in clusters))) as pair:
        bucket = pair.new_bucket()
        for host in (pair.primary, pair.standby):
            settle(host, 1)
            admin(host, "ranges", "split", f"{bucket}/m")
            settle(host, 2)
        write_layouts(pair, bucket, noise, "none")
        await_drained(pair.primary, bucket)
        before = pair.line.carried
        assert WebHdfs(pair.primary).call("RENAME", f"/{bucket}/a", destination=f"/{bucket}/z").outcome is True
        await_drained(pair.primary, bucket)
        with pair.paused(bucket):
            rename(pair.s3, bucket, f"z/{MIB}", "b")
            for key in ("b", "z/parts"):
                pair.append(bucket, key, b"more")
        await_drained(pair.primary, bucket)
        assert pair.line.carried - before < MIB / 2

        # With many renames, some deletions of their sources overtake the versions that need them.
        keys = [f"{folder}/{number}" for folder in "cy" for number in range(20)]
        fill(pair.primary, bucket, **dict.fromkeys(keys, noise[: 256 * KIB]))
        await_drained(pair.primary, bucket)
        before = sum(map(sent_bytes, clusters[0].hosts))
        with pair.paused(bucket):
            for number, key in enumerate(keys):
                name = f"{key}-new" if number % 4 < 2 else f"{'x' if key < 'm' else 'd'}/{number}"
                rename(pair.s3, bucket, key, name)
                if number % 2:
                    pair.append(bucket, name, b"more")
        await_drained(pair.primary, bucket)
        assert sum(map(sent_bytes, clusters[0].hosts)) - before < KIB
        assert contents(pair.standby, bucket) == contents(pair.primary, bucket)


@pytest.mark.full
@pytest.mark.parametrize("loser", [0, 1], ids=["primary", "standby"])
def test_lost_data_returns_after_a_rename_or_an_append(new_server, noise, loser):
    hosts = [new_server().start() for _ in range(2)]
    with contextlib.closing(Pair(*hosts)) as pair:
        bucket = pair.new_bucket()
        fill(pair.primary, bucket, log=noise[:MIB], old=noise[1:MIB])
        await_drained(pair.primary, bucket)
        for host in hosts:
            host.stop()
        shutil.rmtree(hosts[loser].directories[0] / "segments")
        pair.primary.start()
        pair.append(bucket, "log", b"more")
        rename(pair.s3, bucket, "old", "new")
        pair.standby.start()
        await_drained(pair.primary, bucket)
        wait(lambda: all(up_to(host) and not status_of(host)["problems"] for host in hosts), *hosts)
        for host in hosts:
            assert contents(host, bucket) == {"log": noise[:MIB] + b"more", "new": noise[1:MIB]}


def test_only_a_key_that_may_read_the_base_saves_the_data(new_server, noise):
    source, target = (new_server().start() for _ in range(2))
    bucket, s3 = new_bucket(source), source.client()
    with contextlib.closing(Site([target])) as site:
        user = site.user(
            allow("ReplicateObject ReplicateDelete"),
            allow("GetObjectVersion", f"{bucket}/read*"),
            deny("GetObjectVersion", f"{bucket}/read-denied"),
        )
        add(source, bucket, target)
        replication(source, "set", bucket, "--new-credentials", keys=(user.access_key, user.secret_key))
        for key, expected in {"read": 0, "read-denied": MIB, "other": MIB}.items():
            s3.put_object(Bucket=bucket, Key=key, Body=noise[:MIB])
            await_drained(source, bucket)
            before = sent_bytes(source)
            rename(s3, bucket, key, f"read/{key}")
            await_drained(source, bucket)
            assert sent_bytes(source) - before == expected, key
        assert_same(source, bucket, target)


@pytest.mark.full
def test_a_target_with_the_first_protocol_is_refused(server, new_server, tmp_path):
    target = new_server(unpack("version-11-one-drive", tmp_path)[0], ["--hold-upgrade"])
    target.wrapper = release(14)
    bucket = replicating.new_bucket(server)
    assert "below format version 14; upgrade" in replicating.add(server, bucket, target.start(), status=1)
    assert replicating.links(server, bucket) == []
