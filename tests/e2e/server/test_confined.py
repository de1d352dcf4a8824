"""Where a container or an administrator allows little: no io_uring, no root, a read-only system."""

import pytest
from helpers.confinement import WITHOUT_IO_URING, needs_root
from helpers.server import LEAVE_DISKS, io_uring_refused

AS_NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--no-new-privs"]
LITTLE_LOCKED_MEMORY = ["prlimit", "--memlock=65536:65536"]
SIZES = [0, 1, 15_000, 100_000, 5 << 20]

needs_io_uring = pytest.mark.skipif(io_uring_refused(), reason="io_uring is refused here")


def read_only_but(folder):
    """All but what is mounted elsewhere."""
    mount = LEAVE_DISKS + '; mount --bind "$0" "$0"; mount -o remount,bind,ro /; exec "$@"'
    return ["unshare", "--mount", "sh", "-ec", mount, str(folder)]


@pytest.fixture
def confined(open_folder, new_server):
    def make(*wrappers, flags=()):
        server = new_server(open_folder / "drive", flags)
        server.wrapper = [part for wrapper in wrappers for part in wrapper]
        return server.start()

    return make


def upload_in_parts(s3, key, parts):
    upload = s3.create_multipart_upload(Bucket="bucket", Key=key)["UploadId"]
    where = {"Bucket": "bucket", "Key": key, "UploadId": upload}
    made = [
        {"PartNumber": number, "ETag": s3.upload_part(**where, PartNumber=number, Body=part)["ETag"]}
        for number, part in enumerate(parts, 1)
    ]
    s3.complete_multipart_upload(**where, MultipartUpload={"Parts": made})


@needs_root
def test_everything_works_where_little_is_allowed(confined, open_folder, noise):
    server = confined(read_only_but(open_folder), LITTLE_LOCKED_MEMORY, AS_NOBODY, WITHOUT_IO_URING)
    assert "Falling back to threaded I/O" in server.log()
    assert server.log().count("io_uring is unavailable") == 1
    s3 = server.client()
    s3.create_bucket(Bucket="bucket")
    for size in SIZES:
        s3.put_object(Bucket="bucket", Key=f"{size}", Body=noise[:size])
    upload_in_parts(s3, "parts", [noise[: 5 << 20], noise[:1000]])
    server.kill9()
    s3 = server.start().client()
    for size in SIZES:
        assert s3.get_object(Bucket="bucket", Key=f"{size}")["Body"].read() == noise[:size]
    assert s3.get_object(Bucket="bucket", Key="parts")["Body"].read() == noise[: 5 << 20] + noise[:1000]
    s3.delete_object(Bucket="bucket", Key="parts")
    assert s3.list_objects_v2(Bucket="bucket")["KeyCount"] == len(SIZES)
    server.stop()


@needs_root
def test_little_locked_memory_is_enough(confined):
    server = confined(LITTLE_LOCKED_MEMORY, AS_NOBODY, flags=["--reactors", "8"])
    assert server.is_ready()
    server.stop()


@needs_io_uring
def test_the_way_can_be_chosen(confined, noise):
    server = confined(flags=["--io", "threads"])
    s3 = server.client()
    s3.create_bucket(Bucket="bucket")
    s3.put_object(Bucket="bucket", Key="key", Body=noise)
    server.stop()
    server.flags = ["--io", "uring"]
    assert server.start().client().get_object(Bucket="bucket", Key="key")["Body"].read() == noise
    server.stop()
