"""Hadoop, Spark, fsspec and the hdfs package (docs/use/hadoop.md). `./dev soak hadoop` installs and runs them."""

import json
import re
import socket
import subprocess

import pytest
from helpers import hadoop
from helpers.access_site import running_site
from helpers.certificates import Authority
from helpers.filesystem_history import check_histories
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.webhdfs import LISTENER, WebHdfs, url_of
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.hadoop]

# The tests that cannot pass on Shale, by the differences that docs/reference/webhdfs.md lists.
DIFFERENCES = {
    "Concat.testConcatFileOnFile": "no CONCAT",
    "Base.testMkdirsWithUmask": "no modes",
    "Append.testRenameFileBeingAppended": "an open file cannot be renamed",
}
SHELL = "org.apache.hadoop.fs.FsShell"


@pytest.fixture
def hosts(tmp_path):
    for site in running_site(tmp_path / "cluster", 3, (*LISTENER, "--domain", "shale.test", "--reactors", "1")):
        assert eventually(lambda site=site: all(host.metrics()["shale_writes_state"] == 1 for host in site.hosts), 60)
        yield site.hosts


def contract_results(folder, settings, target, *options):
    output = hadoop.java(folder, settings, *options, "Contracts", target)
    (folder / "results").write_text(output)
    return dict(re.findall(r"^RESULT (\S+) (.*)$", output, re.M))


def test_the_contract_tests_pass_where_they_pass_on_hdfs(hosts, tmp_path):
    # Some tests write files in the root, so that is a bucket.
    name = "contract.shale.test"
    hosts[0].client(retries={"total_max_attempts": 5}).create_bucket(Bucket="contract")
    (tmp_path / "hosts").write_text(f"127.0.0.1 {name} localhost {socket.gethostname()}\n")
    resolver = f"-Djdk.net.hosts.file={tmp_path / 'hosts'}"
    # Retries would repeat the refusals that the tests expect.
    settings = hadoop.settings_for(hosts[0], name) | {"dfs.http.client.retry.policy.enabled": "false"}
    on_shale = contract_results(tmp_path / "shale", settings, hadoop.uri_of(hosts[0], name), resolver)
    on_hdfs = contract_results(tmp_path / "hdfs", {}, "hdfs")
    expected = {name for name, result in on_hdfs.items() if result == "passed"}
    # On HDFS these race with the DataNode that creates the file.
    expected |= {
        f"Create.test{name}" for name in ("CreatedFileIsImmediatelyVisible", "CreatedFileIsVisibleOnFlush", "Syncable")
    }
    assert len(expected) > 200 and on_shale.keys() == on_hdfs.keys() >= DIFFERENCES.keys()
    assert {name: on_shale[name] for name in expected - DIFFERENCES.keys() if on_shale[name] != "passed"} == {}


def test_hdfs_follows_the_model_that_judges_shale(tmp_path):
    with hadoop.running_hdfs(tmp_path / "hdfs") as fs:
        check_histories([fs], "/data/t", range(150), shows_writers=True)


def test_spark_writes_partitioned_parquet_while_a_host_is_killed(hosts, tmp_path):
    s3 = hosts[0].client(retries={"total_max_attempts": 5})
    s3.create_bucket(Bucket="lake")
    urls = [f"{hadoop.uri_of(hosts[0])}/lake/webhdfs", "s3a://lake/s3a"]
    spark = hadoop.start_spark(tmp_path, hadoop.settings_for(hosts[0]), *urls)

    def keys():
        return [entry["Key"] for entry in s3.list_objects_v2(Bucket="lake").get("Contents", [])]

    try:
        assert eventually(lambda: spark.poll() is not None or any(key.endswith(".parquet") for key in keys()), 600)
        is_writing = "webhdfs/_SUCCESS" not in keys()
        hosts[1].kill9()
    finally:
        output = hadoop.finish(spark)
    assert is_writing
    days = [[day, 50_000, sum(range(day, 200_000, 4))] for day in range(3)] + [[3, 1, 3]]
    assert [json.loads(line) for line in re.findall("^RESULT (.*)$", output, re.M)] == [days, days]
    assert WebHdfs(hosts[2]).names("/lake/webhdfs") == ["_SUCCESS", "day=0", "day=1", "day=2", "day=3"]


def test_the_shell_works_over_tls(new_server, tmp_path, noise):
    authority = Authority(tmp_path)
    certificate, key = authority.give("server", 2)
    server = new_server(flags=[*LISTENER, "--tls-cert", str(certificate), "--tls-key", str(key)]).start()
    server.ca = authority.certificate
    store = tmp_path / "truststore"
    keytool = ["keytool", "-importcert", "-noprompt", "-storepass", "changeit", "-keystore", store, "-file", server.ca]
    subprocess.run(keytool, check=True, capture_output=True)
    trust = [f"-Djavax.net.ssl.trustStore={store}", "-Djavax.net.ssl.trustStorePassword=changeit"]

    def shell(*words):
        return hadoop.java(tmp_path / "shell", hadoop.settings_for(server), *trust, SHELL, *words)

    name, folder = "a+b=ü;c.txt", f"{hadoop.uri_of(server)}/lake/in"
    (tmp_path / name).write_bytes(noise)
    shell("-mkdir", "-p", folder)
    shell("-put", "-p", tmp_path / name, folder)
    assert server.client().get_object(Bucket="lake", Key=f"in/{name}")["Body"].read() == noise
    server.client().put_object(Bucket="lake", Key="in/time=12:00/a:b", Body=b"colons")
    listing = shell("-ls", "-R", folder)
    assert re.search(rf" {len(noise)} .*/lake/in/{re.escape(name)}$", listing, re.M)
    assert re.search(r" 6 .*/lake/in/time=12:00/a:b$", listing, re.M)
    shell("-cp", folder, f"{folder}-copy")
    assert server.client().get_object(Bucket="lake", Key="in-copy/time=12:00/a:b")["Body"].read() == b"colons"


def test_fsspec_and_the_hdfs_package(new_server, tmp_path):
    server = new_server(flags=LISTENER).start()
    hadoop.finish(hadoop.start_python(tmp_path, "python_clients.py", url_of(server), ACCESS_KEY, SECRET_KEY))
