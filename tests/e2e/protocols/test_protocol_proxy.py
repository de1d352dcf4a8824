"""The Google Cloud and WebHDFS listeners behind the example proxies, with events and logs.

The hosts have one, two and three drives, and the second has neither listener.
"""

import collections
import json
import socket
import ssl
import types
import urllib.parse
import urllib.request

import pytest
from helpers import gcs, webhdfs
from helpers.certificates import Authority
from helpers.cluster import Cluster
from helpers.gcs import Client, ServiceAccount, path_of
from helpers.names import unique
from helpers.proxies import proxied_listener
from helpers.receivers import SECONDS, Webhook, add_rule, key_of, targets
from helpers.server import ACCESS_KEY
from helpers.wire import eventually

pytestmark = pytest.mark.full
UNIT = 256 << 10
EVENTS = ("s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:ObjectAccessed:*", "s3:ObjectTagging:*")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("proxied")
    cluster = Cluster(folder, 3, 3, ("--reactors", "1", "--trusted-proxy", "127.0.0.1"))
    for number, host in enumerate(cluster.hosts):
        del host.directories[number + 1 :]
    hosts = cluster.hosts[::2]
    for host in hosts:
        host.flags += [*gcs.LISTENER, *webhdfs.LISTENER, "--request-log", str(host.log_path.with_suffix(".requests"))]
    try:
        cluster.start()
        assert eventually(lambda: all(host.metrics()["shale_feature_level"] >= 11 for host in cluster.hosts), SECONDS)
        assert hosts[0].admin("/access/user?name=ann&policies=readwrite", "POST")[0] == 200
        with Webhook() as hook:
            targets(hosts[0], "add", "hook", hook.url)
            yield types.SimpleNamespace(hosts=hosts, other=cluster.hosts[1], hook=hook, authority=Authority(folder))
    finally:
        cluster.kill9()


@pytest.fixture(params=["nginx", "haproxy"])
def program(request):
    return request.param


@pytest.fixture
def bucket(site):
    name = unique("proxied")
    add_rule(site.other, name, "hook", EVENTS)
    return name


def assert_events(site, bucket, wanted):
    """The events of a key arrive in order, so a last change of each shows that no further one is on its way."""
    s3, last = site.other.client(), "ObjectTagging:Put"
    for key in wanted:
        s3.put_object(Bucket=bucket, Key=key)
        s3.put_object_tagging(Bucket=bucket, Key=key, Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})

    def records():
        ours = [record for record in site.hook.records() if record["s3"]["bucket"]["name"] == bucket]
        return {json.dumps(record): record for record in ours}.values()  # delivery is at least once

    assert eventually(lambda: sum(record["eventName"] == last for record in records()) == len(wanted), SECONDS)
    found = collections.defaultdict(list)
    for record in records():
        found[key_of(record)].append(record["eventName"].partition(":")[2])
    assert {key: names[:-2] for key, names in found.items()} == wanted
    assert {record["userIdentity"]["principalId"] for record in records()} == {ACCESS_KEY}


def await_logged(site, **wanted):
    def lines():
        texts = [host.log_path.with_suffix(".requests").read_text() for host in site.hosts]
        return [json.loads(line) for text in texts for line in text.split("\n")[:-1]]

    assert eventually(lambda: any(wanted.items() <= line.items() for line in lines()), SECONDS), wanted


@pytest.mark.parametrize("url_of", [gcs.url_of, webhdfs.url_of])
def test_the_listeners_answer_health_checks(site, url_of):
    with urllib.request.urlopen(f"{url_of(site.hosts[0])}/minio/health/ready") as response:
        assert response.status == 200


def test_a_signed_url_is_no_health_check(site):
    site.other.client().create_bucket(Bucket="minio")
    site.other.client().put_object(Bucket="minio", Key="health/ready", Body=b"text")
    url = ServiceAccount(site.hosts[0], "ann").signed_url("GET", "minio", "health/ready")
    assert Client(site.hosts[0]).call("GET", url).body == b"text"


def test_google_urls_name_the_proxy(site, program, bucket, tmp_path, noise):
    with proxied_listener(program, tmp_path / "proxy", "gcs", site.hosts, site.authority) as proxy:
        account = ServiceAccount(proxy, "ann")
        assert account.file["token_uri"] == f"{proxy.url}/oauth2/token"
        client, anonymous, key = account.client(), Client(proxy), "a//b c+%/../ü"
        session = client.begin(bucket, key)
        assert session.startswith(f"{proxy.url}/upload/")
        assert anonymous.chunk(session, f"0-{UNIT - 1}/*", noise[:UNIT]).status == 308
        made = anonymous.chunk(session, f"{UNIT}-{UNIT}/{UNIT + 1}", noise[UNIT : UNIT + 1]).json
        assert made["mediaLink"].startswith(f"{proxy.url}/") and made["selfLink"].startswith(f"{proxy.url}/")
        assert client.call("GET", made["mediaLink"]).body == noise[: UNIT + 1]
        assert anonymous.call("GET", account.signed_url("GET", bucket, key)).body == noise[: UNIT + 1]
        assert anonymous.call("PUT", account.signed_url("PUT", bucket, "signed"), iter([b"te", b"xt"])).status == 200
        assert anonymous.call("DELETE", client.begin(bucket, "cancelled")).status == 499
    assert site.other.client().get_object(Bucket=bucket, Key="signed")["Body"].read() == b"text"
    access_key = account.file["private_key_id"]
    await_logged(site, protocol="gcs", operation="PutObject", bucket=bucket, key="signed", access_key=access_key)
    await_logged(site, protocol="gcs", operation="CompleteMultipartUpload", key=key, access_key=access_key)
    audit = site.hosts[0].log()
    assert f"key stored user=ann access_key={access_key}" in audit and "PRIVATE KEY" not in audit


def status_of_raw_request(proxy, client, target):
    """As Hadoop sends it, with unescaped UTF-8."""
    url = urllib.parse.urlsplit(proxy.url)
    head = f"GET /webhdfs/v1{target} HTTP/1.1\r\nHost: {url.netloc}\r\nAuthorization: {client.authorization}\r\n\r\n"
    plain = socket.create_connection(("127.0.0.1", url.port), SECONDS)
    with ssl.create_default_context(cafile=proxy.ca).wrap_socket(plain, server_hostname=url.hostname) as secure:
        secure.sendall(head.encode())
        return int(secure.makefile("rb").readline().split()[1])


def test_webhdfs_redirects_name_the_proxy(site, program, bucket, tmp_path, noise):
    with proxied_listener(program, tmp_path / "proxy", "webhdfs", site.hosts, site.authority) as proxy:
        client, path = webhdfs.WebHdfs(proxy), f"/{bucket}/a b+%ü"
        client.authorization = "Bearer " + client.token().json["access_token"]
        assert client.first("CREATE", path).headers["Location"].startswith(f"{proxy.url}/webhdfs/v1/")
        client.create(path, iter([noise[:UNIT], b"-"]))
        assert client.call("APPEND", path, b"end").status == 200
        assert client.first("OPEN", path, noredirect="true").json["Location"].startswith(f"{proxy.url}/")
        assert client.read(path) == noise[:UNIT] + b"-end"
        assert status_of_raw_request(proxy, client, f"/{bucket}/a%20b+%25ü?op=GETFILESTATUS") == 200
    await_logged(site, protocol="webhdfs", operation="PutObject", bucket=bucket, key="a b+%ü", access_key=ACCESS_KEY)


def test_google_calls_cause_the_events_of_s3(site, bucket):
    client = Client.with_secret(site.hosts[1])
    client.put(bucket, "a", "text")
    session = client.begin(bucket, "b")
    client.chunk(session, f"0-{UNIT - 1}/*", bytes(UNIT))
    for _ in range(2):
        assert client.chunk(session, f"*/{UNIT}").status == 200
    client.call("POST", f"{path_of(bucket, 'a')}/rewriteTo/b/{bucket}/o/c")
    client.call("POST", f"{path_of(bucket, 'd')}/compose", {"sourceObjects": [{"name": "a"}, {"name": "b"}]})
    client.call("POST", f"{path_of(bucket, 'c')}/moveTo/o/e")
    client.call("PATCH", path_of(bucket, "a"), {"contentType": "a/b"})
    assert client.put(bucket, "a", ifGenerationMatch=0).status == 412
    client.call("DELETE", path_of(bucket, "a"))
    client.call("PATCH", f"/storage/v1/b/{bucket}", {"versioning": {"enabled": True}})
    client.call("DELETE", path_of(bucket, "b"))
    client.call("DELETE", path_of(bucket, "f"), generation=client.put(bucket, "f").json["generation"])
    assert client.get(bucket, "d").status == 200 and client.read(bucket, "e") == b"text"
    wanted = {
        "a": ["Put", "Delete"],
        "b": ["CompleteMultipartUpload", "DeleteMarkerCreated"],
        "c": ["Copy", "Delete"],
        "d": ["Put", "Head"],
        "e": ["Copy", "Get"],
        "f": ["Put", "Delete"],
    }
    assert_events(site, bucket, wanted)


def test_webhdfs_calls_cause_the_events_of_s3(site, bucket):
    client = webhdfs.WebHdfs(site.hosts[1])
    client.create(f"/{bucket}/a", b"text")
    client.call("APPEND", f"/{bucket}/a", b"more")
    client.call("RENAME", f"/{bucket}/a", destination=f"/{bucket}/b")
    client.call("DELETE", f"/{bucket}/b")
    client.call("MKDIRS", f"/{bucket}/c")
    assert_events(site, bucket, {"a": ["Put", "Put", "Delete"], "b": ["Copy", "Delete"], "c/": ["Put"]})
