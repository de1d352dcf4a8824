"""Clients of Google Cloud Storage, on three hosts and with the settings of the manual. See run.sh."""

import asyncio
import contextlib
import datetime
import json
import os
import random
import re
import socket
import subprocess
import sys
import urllib.parse
import urllib.request

import gcloud.aio.storage
import gcsfs
import obstore.exceptions
import obstore.store
import opendal
import pyarrow.fs
import pyarrow.parquet
import pytest
from google.api_core import exceptions
from google.cloud import storage
from google.cloud.storage import transfer_manager
from google.oauth2 import service_account
from helpers import gcs, hadoop
from helpers.access_site import allow, running_site
from helpers.certificates import Authority
from helpers.names import unique
from helpers.proxies import proxied_listener
from helpers.server import ROOT

HERE, INSTALLED = ROOT / "tests/google", ROOT / "build/google"
DATA = random.Random(1).randbytes((17 << 20) + 5)
SMALL = DATA[:600_000]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    assert [name for _, name in socket.if_nameindex()] == ["lo"], "use run.sh, which isolates the clients"
    flags = (*gcs.LISTENER, "--reactors", "1", "--trusted-proxy", "127.0.0.1")
    yield from running_site(tmp_path_factory.mktemp("site"), 3, flags)


@pytest.fixture(scope="module")
def key_file(site, tmp_path_factory):
    path = tmp_path_factory.mktemp("key") / "key.json"
    path.write_text(gcs.service_account_file(site.hosts[0], site.user(allow("*", "*")).name))
    return str(path)


@pytest.fixture(scope="module")
def url(site):
    """Not of the host that issues the tokens."""
    return gcs.url_of(site.hosts[1])


@pytest.fixture(scope="module")
def client(key_file, url):
    return storage.Client.from_service_account_json(key_file, client_options={"api_endpoint": url})


@pytest.fixture
def bucket(client):
    return client.create_bucket(unique("bucket"))


@pytest.fixture
def seeded(site, tmp_path):
    """A bucket with the object "s3", which S3 has written in parts from the file "in"."""
    name = site.bucket()
    (tmp_path / "in").write_bytes(DATA)
    site.hosts[2].client().upload_file(str(tmp_path / "in"), name, "s3")
    return name


def run(folder, *command, **environment):
    done = subprocess.run(command, cwd=folder, env=os.environ | environment, capture_output=True, timeout=900)
    (folder / "stderr").write_bytes(done.stderr)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode()


@pytest.mark.parametrize("checksum", ["crc32c", "md5"])
@pytest.mark.parametrize("size, chunk_size", [(0, None), (1000, None), (9 << 20, None), ((9 << 20) + 1, 4 << 20)])
def test_python_uploads_and_downloads(bucket, size, chunk_size, checksum):
    blob = bucket.blob("a b/ü+%", chunk_size=chunk_size)
    blob.metadata = {"Some-Name": "value"}
    blob.upload_from_string(DATA[:size], if_generation_match=0, checksum=checksum)
    with pytest.raises(exceptions.PreconditionFailed):
        blob.upload_from_string(DATA[:size], if_generation_match=0, checksum=None)
    found = bucket.get_blob(blob.name)
    assert found.metadata == blob.metadata and found.download_as_bytes(checksum=checksum) == DATA[:size]


def test_python_streams_and_concurrent_transfers(bucket, tmp_path):
    with bucket.blob("stream").open("wb", chunk_size=256 << 10) as writer:
        writer.write(SMALL)
    with bucket.blob("stream").open("rb", chunk_size=256 << 10) as reader:
        reader.seek(5)
        assert reader.read() == SMALL[5:]
    (tmp_path / "in").write_bytes(DATA)
    blob, threads = bucket.blob("parts"), {"chunk_size": 5 << 20, "worker_type": transfer_manager.THREAD}
    blob.metadata = {"k": "v"}
    transfer_manager.upload_chunks_concurrently(str(tmp_path / "in"), blob, **threads)
    transfer_manager.download_chunks_concurrently(blob, str(tmp_path / "out"), **threads)
    assert (tmp_path / "out").read_bytes() == DATA and blob.metadata == {"k": "v"}


def test_python_verifies_what_s3_wrote(client, seeded, tmp_path):
    blob = client.bucket(seeded).blob("s3")
    transfer_manager.download_chunks_concurrently(blob, str(tmp_path / "out"), worker_type=transfer_manager.THREAD)
    assert (tmp_path / "out").read_bytes() == DATA


def test_python_metadata_copies_versions_and_batches(client, bucket):
    bucket.versioning_enabled = True
    bucket.patch()
    assert client.get_bucket(bucket.name).versioning_enabled and bucket.name in [b.name for b in client.list_buckets()]
    first = bucket.blob("dir/a")
    first.upload_from_string("old")
    first.upload_from_string("one")
    first.metadata, first.custom_time = {"k": "v"}, datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)
    first.patch(if_metageneration_match=1)
    assert first.metageneration == 2 and bucket.copy_blob(first, bucket, "b").custom_time == first.custom_time
    assert bucket.blob("c").rewrite(first) == (None, 3, 3)
    bucket.blob("d").compose([first, bucket.rename_blob(bucket.blob("b"), "e")])
    assert bucket.move_blob(bucket.blob("d"), "f").download_as_text() == "oneone"
    listing = client.list_blobs(bucket, delimiter="/", page_size=1)
    assert [blob.name for blob in listing] == ["c", "e", "f"] and listing.prefixes == {"dir/"}
    with pytest.raises(exceptions.BadRequest, match="not supported"):
        first.make_public()
    versions = list(client.list_blobs(bucket, versions=True))
    with client.batch():
        for blob in versions:
            blob.delete()
    bucket.delete()
    assert not bucket.exists()


def test_python_signed_urls_and_self_signed_tokens(bucket, key_file, url):
    def signed(method):
        return bucket.blob("a b+~").generate_signed_url(60, method=method, version="v4", api_access_endpoint=url)

    opener = urllib.request.build_opener()  # that of urlopen keeps the authorities of its first use
    opener.open(urllib.request.Request(signed("PUT"), b"text", method="PUT")).close()
    assert opener.open(signed("GET")).read() == b"text"
    credentials = service_account.Credentials.from_service_account_file(key_file).with_always_use_jwt_access(True)
    other = storage.Client("shale", credentials, client_options={"api_endpoint": url})
    assert other.bucket(bucket.name).blob("a b+~").download_as_text() == "text"
    assert other._credentials.token.count(".") == 2


def test_gcsfs(key_file, url, tmp_path):
    fs = gcsfs.GCSFileSystem(project="shale", token=key_file, endpoint_url=url, consistency="md5")
    name = unique("fs")
    fs.mkdir(name)
    fs.pipe(f"{name}/dir/small", b"text\r")
    fs.touch(f"{name}/empty")
    with fs.open(f"{name}/dir/stream", "wb", block_size=256 << 10) as file:
        for offset in range(0, len(SMALL), 100_000):
            file.write(SMALL[offset : offset + 100_000])
    (tmp_path / "in").write_bytes(DATA)
    fs.put_file(str(tmp_path / "in"), f"{name}/large", chunksize=5 << 20)
    assert fs.cat(f"{name}/large") == DATA and fs.cat_file(f"{name}/dir/stream", 5, 10) == SMALL[5:10]
    with fs.open(f"{name}/dir/stream") as file:
        assert file.read() == SMALL
    with pytest.raises(FileExistsError):
        fs.pipe_file(f"{name}/empty", b"x", mode="create")
    assert fs.setxattrs(f"{name}/dir/small", Key="v") == {"Key": "v"}
    fs.copy(f"{name}/dir/small", f"{name}/copy")
    fs.mv(f"{name}/copy", f"{name}/moved")
    fs.merge(f"{name}/merged", [f"{name}/moved", f"{name}/dir/small"])
    assert fs.cat(f"{name}/merged") == 2 * b"text\r" and fs.cat(f"{name}/empty") == b""
    assert sorted(fs.ls(name)) == [f"{name}/{key}" for key in ["dir", "empty", "large", "merged", "moved"]]
    assert fs.isdir(f"{name}/dir") and fs.du(f"{name}/dir") == len(SMALL) + 5
    fs.rm(name, recursive=True)
    assert not fs.exists(name)


def test_rclone(key_file, url, tmp_path):
    config = tmp_path / "rclone.conf"
    config.write_text(
        f"[shale]\ntype = google cloud storage\nservice_account_file = {key_file}\n"
        f"endpoint = {url}/storage/v1/\nproject_number = shale\nbucket_policy_only = true\n"
    )

    def rclone(*words, stdin=None):
        command = ["rclone", "--config", config, "--retries=1", "--low-level-retries=1", *words]
        done = subprocess.run(command, input=stdin, capture_output=True, timeout=300)
        assert done.returncode == 0, done.stderr.decode()
        return done.stdout

    local, remote = tmp_path / "files", f"shale:{unique('rclone')}"
    (local / "a dir").mkdir(parents=True)
    for name, content in {"large": DATA, "empty": b"", "a dir/ü+%": SMALL}.items():
        (local / name).write_bytes(content)
    rclone("sync", local, remote)
    rclone("check", local, remote)
    os.utime(local / "empty", (1e9, 1e9))
    rclone("sync", local, remote)  # only the time, by a copy onto itself
    assert b"2001-09-09" in rclone("lsl", f"{remote}/empty")
    rclone("rcat", f"{remote}/piped", stdin=SMALL)
    rclone("moveto", f"{remote}/piped", f"{remote}/moved")
    assert rclone("cat", f"{remote}/moved") == SMALL and rclone("cat", f"{remote}/large") == DATA
    assert remote.removeprefix("shale:").encode() in rclone("lsd", "shale:")
    rclone("purge", remote)


def test_go(key_file, url):
    command = [ROOT / "build/google/goclient", url, key_file, unique("golang")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr


def jars(of_connector):
    return ":".join(
        j for j in (INSTALLED / "classpath").read_text().split(":") if ("gcs-connector" in j) == of_connector
    )


def test_java(key_file, url, seeded, tmp_path):
    java = ["java", *hadoop.JAVA_OPTIONS, "-cp", jars(of_connector=False), HERE / "JavaClient.java"]
    run(tmp_path, *java, url, key_file, seeded, "in")


def test_node(key_file, url, seeded, tmp_path):
    modules = str(INSTALLED / "node_modules")
    assert run(tmp_path, "node", HERE / "node_client.cjs", url, key_file, seeded, "in", NODE_PATH=modules) == "done\n"


def connector_settings(key_file, url):
    return {
        # The defaults of Hadoop 3.5 are those of its own connector.
        "fs.gs.impl": "com.google.cloud.hadoop.fs.gcs.GoogleHadoopFileSystem",
        "fs.gs.block.size": 64 << 20,
        "fs.gs.auth.type": "SERVICE_ACCOUNT_JSON_KEYFILE",
        "fs.gs.auth.service.account.json.keyfile": key_file,
        "fs.gs.storage.root.url": url + "/",
    }


def test_the_hadoop_shell(key_file, url, seeded, tmp_path):
    (tmp_path / "core-site.xml").write_text("<configuration/>")  # the shell requires one
    classpath = f"{tmp_path}:{INSTALLED}/python/pyspark/jars/*:{jars(of_connector=True)}"
    settings = [f"-D{name}={value}" for name, value in connector_settings(key_file, url).items()]

    def shell(*words):
        java = ["java", *hadoop.JAVA_OPTIONS, "-cp", classpath, "org.apache.hadoop.fs.FsShell"]
        return run(tmp_path, *java, *settings, "-fs", f"gs://{seeded}/", *words)

    shell("-mkdir", "-p", "/a/b")
    shell("-cp", "/s3", "/a/b/file")
    shell("-appendToFile", "in", "/a/b/file")
    shell("-mv", "/a", "/moved")
    shell("-get", "/moved/b/file", "out")
    assert (tmp_path / "out").read_bytes() == 2 * DATA
    shell("-rm", "-r", "/moved")
    assert shell("-ls", "-C", "-R", "/").split() == ["/s3"]


def test_spark_writes_and_reads_parquet(key_file, url, seeded, tmp_path):
    lines = {f"spark.hadoop.{name}": value for name, value in connector_settings(key_file, url).items()} | {
        "spark.master": "local[2]",
        "spark.driver.extraClassPath": jars(of_connector=True),
        "spark.driver.extraJavaOptions": " ".join(hadoop.JAVA_OPTIONS[:2]),
        "spark.ui.enabled": "false",
    }
    (tmp_path / "spark-defaults.conf").write_text("".join(f"{name} {value}\n" for name, value in lines.items()))
    folders = {"SPARK_CONF_DIR": str(tmp_path), "SPARK_HOME": str(INSTALLED / "python/pyspark")}
    job = [sys.executable, hadoop.SOURCES / "spark_job.py", f"gs://{seeded}/table"]
    output = run(tmp_path, *job, SPARK_LOCAL_IP="127.0.0.1", **folders)
    days = [[day, 50_000, sum(range(day, 200_000, 4))] for day in range(3)] + [[3, 1, 3]]
    assert json.loads(re.search("^RESULT (.*)$", output, re.M)[1]) == days


def test_pyarrow(key_file, url, seeded, monkeypatch):
    monkeypatch.setenv("GOOGLE_APPLICATION_CREDENTIALS", key_file)
    scheme, address = url.split("://")
    fs = pyarrow.fs.GcsFileSystem(scheme=scheme, endpoint_override=address)
    assert fs.open_input_stream(f"{seeded}/s3").read() == DATA
    table = pyarrow.table({"id": range(1000), "day": [n % 3 for n in range(1000)]})
    pyarrow.parquet.write_to_dataset(table, f"{seeded}/table", ["day"], filesystem=fs)
    assert pyarrow.parquet.read_table(f"{seeded}/table", filesystem=fs).sort_by("id").to_pydict() == table.to_pydict()
    with fs.open_output_stream(f"{seeded}/large") as stream:
        stream.write(DATA)
    fs.copy_file(f"{seeded}/large", f"{seeded}/copy")
    fs.move(f"{seeded}/copy", f"{seeded}/moved")
    assert fs.open_input_file(f"{seeded}/moved").read_at(10, 9 << 20) == DATA[9 << 20 :][:10]
    fs.delete_dir(f"{seeded}/table")
    assert [one.base_name for one in fs.get_file_info(pyarrow.fs.FileSelector(seeded))] == ["large", "moved", "s3"]


def test_obstore(key_file, seeded):
    store = obstore.store.GCSStore(seeded, service_account=key_file, client_options={"allow_http": True})
    assert store.get("s3").bytes() == DATA
    store.put("dir/large", DATA)
    first = store.put("a b+ü", b"one", mode="create", attributes={"Content-Type": "a/b", "k": "v"})
    assert store.get("a b+ü").attributes == {"Content-Type": "a/b", "k": "v"}
    store.put("a b+ü", b"two", mode=first)
    with pytest.raises(obstore.exceptions.PreconditionError):
        store.put("a b+ü", b"late", mode=first)
    with pytest.raises(obstore.exceptions.AlreadyExistsError):
        store.copy("s3", "a b+ü", overwrite=False)
    store.copy("dir/large", "dir/copy")
    store.rename("a b+ü", "moved")
    assert store.get_range("dir/copy", start=5, end=9) == DATA[5:9] and store.head("moved")["size"] == 3
    assert [one["path"] for one in store.list(offset="dir/copy").collect()] == ["dir/large", "moved", "s3"]
    assert store.list_with_delimiter()["common_prefixes"] == ["dir"]
    store.delete(["dir/copy", "dir/large", "moved", "s3"])
    assert store.list().collect() == []


def test_opendal(site, url, seeded):
    token = gcs.Client.with_secret(site.hosts[0]).token
    operator = opendal.Operator("gcs", bucket=seeded, endpoint=url, token=token, disable_vm_metadata="true")
    with operator.open("dir/a b+ü", "wb") as file:
        file.write(operator.read("s3"))
    operator.copy("dir/a b+ü", "dir/copy")
    assert operator.read("dir/copy") == DATA and operator.read("dir/copy", offset=5, size=4) == DATA[5:9]
    assert [entry.path for entry in operator.list("dir/")] == ["dir/a b+ü", "dir/copy"]
    operator.remove_all("dir/")
    assert list(operator.list("dir/")) == []


def test_gcloud_aio(key_file, url, seeded):
    async def use():
        async with gcloud.aio.storage.Storage(service_file=key_file, api_root=url, api_is_dev=False) as client:
            await client.upload(seeded, "a b+ü", DATA)
            await client.upload(seeded, "zipped", SMALL, zipped=True)
            await client.copy(seeded, "a b+ü", seeded, new_name="copy")
            await client.delete(seeded, "a b+ü")
            assert await client.download(seeded, "copy") == DATA and await client.download(seeded, "zipped") == SMALL
            assert await client.get_bucket(seeded).list_blobs() == ["copy", "s3", "zipped"]

    asyncio.run(use())


def test_gsutil(site, seeded, tmp_path):
    authority = Authority(tmp_path)  # it speaks only HTTPS
    with proxied_listener("nginx", tmp_path / "proxy", "gcs", site.hosts[:2], authority) as proxy:
        (tmp_path / "key.json").write_text(gcs.service_account_file(proxy, site.user(allow("*", "*")).name))
        address = urllib.parse.urlsplit(gcs.url_of(proxy))
        (tmp_path / "boto").write_text(
            f"[Credentials]\ngs_service_key_file = key.json\n"
            f"gs_json_host = {address.hostname}\ngs_json_port = {address.port}\n"
            f"[OAuth2]\nprovider_token_uri = {address.geturl()}/oauth2/token\n"
            f"[Boto]\nca_certificates_file = {authority.certificate}\n"
            "[GSUtil]\ndefault_project_id = shale\nsoftware_update_check_period = 0\n"
        )

        def gsutil(*words):
            settings = {"BOTO_CONFIG": "boto", "HOME": str(tmp_path), "PYTHONPATH": ""}
            return run(tmp_path, INSTALLED / "programs/bin/gsutil", *words, **settings)

        made = f"gs://{seeded}-gsutil"
        for folder in ["up", "down"]:
            (tmp_path / folder).mkdir()
        (tmp_path / "up/a b").write_bytes(SMALL)
        gsutil("mb", made)
        gsutil("cp", f"gs://{seeded}/s3", "up/large")
        gsutil("-m", "rsync", "-r", "up", made)
        gsutil("cp", "-J", "in", f"{made}/sent-compressed")
        gsutil("cp", "-Z", "up/a b", f"{made}/stored-compressed")
        gsutil("mv", f"{made}/large", f"{made}/moved")
        gsutil("compose", f"{made}/a b", f"{made}/a b", f"{made}/both")
        gsutil("setmeta", "-h", "x-goog-meta-color:blue", f"{made}/both")
        assert re.search("color: +blue", gsutil("ls", "-L", made))
        gsutil("cp", f"{made}/*", "down")
        expected = {"a b": SMALL, "both": 2 * SMALL, "moved": DATA, "sent-compressed": DATA, "stored-compressed": SMALL}
        assert {path.name for path in (tmp_path / "down").iterdir() if path.read_bytes() == expected[path.name]} == {
            *expected
        }
        gsutil("rm", "-r", made)
        assert made not in gsutil("ls")


@pytest.fixture(params=["shale", "nginx", "haproxy"])
def secure(request, site, tmp_path, monkeypatch):
    """A service-account file and its URL, at which this program terminates TLS."""
    authority = Authority(tmp_path)
    for name in ("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE"):
        monkeypatch.setenv(name, str(authority.certificate))
    with contextlib.ExitStack() as stack:
        if request.param == "shale":
            certificate, key = authority.give("shale", 2)
            flags = (*gcs.LISTENER, "--tls-cert", str(certificate), "--tls-key", str(key))
            site = stack.enter_context(contextlib.contextmanager(running_site)(tmp_path, 1, flags))
            server = site.hosts[0]
        else:
            proxy = proxied_listener(request.param, tmp_path / "proxy", "gcs", site.hosts[:2], authority)
            server = stack.enter_context(proxy)
        (tmp_path / "key.json").write_text(gcs.service_account_file(server, site.user(allow("*", "*")).name))
        yield str(tmp_path / "key.json"), gcs.url_of(server)


def test_over_tls(secure, tmp_path):
    key_file, url = secure
    assert url.startswith("https://")
    client = storage.Client.from_service_account_json(key_file, client_options={"api_endpoint": url})
    bucket = client.create_bucket(unique("secure"))
    test_python_streams_and_concurrent_transfers(bucket, tmp_path)
    test_python_signed_urls_and_self_signed_tokens(bucket, key_file, url)
    test_python_metadata_copies_versions_and_batches(client, client.create_bucket(unique("secure")))
    test_rclone(key_file, url, tmp_path)
    test_go(key_file, url)
