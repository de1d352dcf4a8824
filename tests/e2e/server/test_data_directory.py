"""What a data directory may contain besides a drive: empty directories, which become buckets, and MinIO's data."""

import shutil

import pytest
from helpers.commands import run_shale
from helpers.objects import bucket_names
from helpers.server import NAMED_MINIO, NotStarted, loop_disks_missing
from helpers.wire import eventually


def make_directories(root, *names):
    for name in names:
        (root / name).mkdir(parents=True, exist_ok=True)


def outside_the_drive(root):
    paths = [path for path in root.rglob("*") if ".shale" not in path.parts]
    return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in paths}


@pytest.mark.full
@pytest.mark.parametrize("names", [["photos"], ["index", "meta", "ranges", "segments"], ["seal-key", "superblock"]])
def test_empty_directories_become_buckets_once(new_server, tmp_path, names):
    data = tmp_path / "data"
    make_directories(data, *names)
    server = new_server(data).start()
    assert bucket_names(server) == names
    server.client().put_object(Bucket=names[0], Key="key", Body=bytes(100_000))
    make_directories(data, *names, "zebra", "Not_A_Bucket")
    assert bucket_names(server.restart()) == [*names, "zebra"]
    assert "does not become a bucket: its name is invalid" in server.log()
    server.client().delete_bucket(Bucket="zebra")
    assert bucket_names(server.restart()) == names
    assert server.client().get_object(Bucket=names[0], Key="key")["Body"].read() == bytes(100_000)


def test_in_minios_place_a_directory_becomes_a_bucket_while_the_server_runs(new_server, tmp_path):
    data = tmp_path / "data"
    server = new_server(data)
    server.wrapper = NAMED_MINIO
    server.start()
    (tmp_path / "full").mkdir()
    (tmp_path / "full/file").touch()
    (tmp_path / "full").rename(data / "full")
    make_directories(data, "Not_A_Bucket", "deleted", "nested/a/b")
    assert eventually(lambda: bucket_names(server) == ["deleted", "nested"], 30)
    server.client().delete_bucket(Bucket="deleted")
    make_directories(data, "later")
    assert eventually(lambda: bucket_names(server) == ["later", "nested"], 30)
    assert bucket_names(server.restart()) == ["later", "nested"]
    (data / "deleted").rmdir()
    make_directories(data, "deleted")
    assert eventually(lambda: bucket_names(server) == ["deleted", "later", "nested"], 30)


@pytest.mark.full
def test_the_folders_of_a_drive_never_become_buckets(new_server, tmp_path):
    data = tmp_path / "data"
    server = new_server(data).start()
    make_directories(data, "meta", "segments", "photos", ".minio.sys")
    assert bucket_names(server.restart()) == []
    assert not (data / ".shale").exists()


@pytest.mark.full
def test_what_an_emptied_drive_left_does_not_become_a_bucket_of_a_cluster(new_cluster):
    cluster = new_cluster(3, drives=1)
    make_directories(cluster.hosts[0].directories[0], "meta", "segments")
    assert bucket_names(cluster.start().hosts[0]) == []


@pytest.mark.full
def test_minios_data_is_refused_until_imported_and_never_changed(new_server, tmp_path):
    data = tmp_path / "data"
    make_directories(data, ".minio.sys/buckets/idle", "idle", "photos/cat", "fresh")
    (data / "photos/cat/xl.meta").write_text("an object")
    before = outside_the_drive(data)
    server = new_server(data)
    with pytest.raises(NotStarted, match=f"shale import --minio-drives {data}`"):
        server.start()
    assert "shale import --minio-drives" in run_shale("doctor", data).stdout
    assert not (data / ".shale").exists()

    server.directories = [tmp_path / "imported"]
    server.start().client().create_bucket(Bucket="photos")
    server.client().put_object(Bucket="photos", Key="cat", Body=b"an object")
    server.stop()
    (tmp_path / "imported").rename(data / ".shale")
    server.directories = [data]
    with pytest.raises(NotStarted, match="shale import --minio-drives"):
        server.start()
    (data / ".shale/minio-imported").touch()
    assert bucket_names(server.start()) == ["fresh", "photos"]
    server.stop()

    assert run_shale("fsck", data).returncode == 0
    assert run_shale("extract", data, "photos/cat", "-o", "-").stdout == "an object"
    assert f"{data}/.shale/meta" in run_shale("meta", "recover", "--dry-run", data).stdout
    assert outside_the_drive(data) == before


@pytest.mark.full
def test_an_emptied_directory_is_rebuilt_in_its_hidden_folder(new_server, tmp_path):
    directories = [tmp_path / name for name in ("d1", "d2", "d3")]
    make_directories(directories[0], "photos")
    server = new_server(directories).start()
    server.stop()
    shutil.rmtree(directories[2] / ".shale")
    assert bucket_names(server.start()) == ["photos"]
    assert [[path.name for path in directory.iterdir()] for directory in directories[1:]] == [[".shale"]] * 2
    (directories[1] / ".shale").rename(tmp_path / "removed")
    assert eventually((directories[1] / ".shale/superblock").exists, 60), server.log()


@pytest.mark.full
@pytest.mark.skipif(loop_disks_missing() is not None, reason=str(loop_disks_missing()))
def test_no_hidden_drive_is_made_where_a_disk_is_not_mounted(new_server, loop_disk, tmp_path):
    disk = loop_disk(1200)
    make_directories(tmp_path / "d1", "photos")
    server = new_server([tmp_path / "d1", tmp_path / "d2", disk.mount_point]).start()
    server.stop()
    disk.unmount()
    assert bucket_names(server.start()) == ["photos"]
    assert "not mounted" in server.log()
    assert list(disk.mount_point.iterdir()) == []
    server.stop()
    disk.mount()  # for the fixture to unmount


@pytest.mark.parametrize("first_as_minio", [False, True])
@pytest.mark.parametrize("first, second", [("data", "data/drive"), ("data/drive", "data")])
def test_no_store_is_created_beside_that_of_the_other_image(new_server, tmp_path, first, second, first_as_minio):
    (tmp_path / "data").mkdir()
    server, mistake = new_server(tmp_path / first), new_server(tmp_path / second)
    (server if first_as_minio else mistake).wrapper = NAMED_MINIO
    server.start().client().create_bucket(Bucket="kept")
    server.stop()
    before = set((tmp_path / "data").rglob("*"))
    with pytest.raises(NotStarted):
        mistake.start()
    assert f"{tmp_path / first} already holds a store" in mistake.log()
    assert set((tmp_path / "data").rglob("*")) == before
    assert bucket_names(server.start()) == ["kept"]


def with_fstab(tmp_path, mount_point, *mounted):
    """A wrapper for a server that sees its own fstab, and the directories `mounted` as mount points."""
    escaped = str(mount_point).replace(" ", r"\040")
    (tmp_path / "fstab").write_text(f"# drives\n/dev/a / ext4 defaults\n/dev/b\t{escaped}/ xfs nofail 0 2\n")
    mounts = [(tmp_path / "fstab", "/etc/fstab"), *((path, path) for path in mounted)]
    script = "".join(f"mount --bind '{source}' '{target}'; " for source, target in mounts)
    return ["unshare", "--mount", "sh", "-ec", script + 'exec "$@"', "sh"]


@pytest.mark.skipif(loop_disks_missing() is not None, reason=str(loop_disks_missing()))
@pytest.mark.parametrize(
    "listed, given", [("disk 1", "disk 1"), ("disk 1", "disk 1/shale"), ("disk 1", "link"), ("link", "link/shale")]
)
def test_an_unmounted_mount_point_is_not_formatted(new_server, tmp_path, listed, given):
    disk = tmp_path / "disk 1"
    disk.mkdir()
    (tmp_path / "link").symlink_to(disk)
    server = new_server(tmp_path / given)
    server.wrapper = with_fstab(tmp_path, tmp_path / listed)
    with pytest.raises(NotStarted):
        server.start()
    assert "is listed in /etc/fstab but is not mounted" in server.log()
    assert not list(disk.iterdir())
    server.wrapper = with_fstab(tmp_path, tmp_path / listed, disk)
    assert bucket_names(server.start()) == []


@pytest.mark.skipif(loop_disks_missing() is not None, reason=str(loop_disks_missing()))
def test_a_folder_under_a_missing_mount_is_no_replacement(new_server, tmp_path):
    make_directories(tmp_path, "disk/shale")
    drive = tmp_path / "disk/shale"
    server = new_server([drive, tmp_path / "b", tmp_path / "c"]).start()
    server.stop()
    drive.rename(tmp_path / "away")
    drive.mkdir()
    server.wrapper = with_fstab(tmp_path, drive.parent)
    server.start()
    assert "is not mounted" in server.log()
    assert not eventually(lambda: list(drive.iterdir()), 3)
    (tmp_path / "away").rename(drive)
    assert eventually(lambda: "a missing drive is back" in server.log(), 60)
