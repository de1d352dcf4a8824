"""What people see when a server does not start: what is wrong, what to do, and nothing touched; and every help."""

import os
import pwd
import re
import resource
import socket
import subprocess
import threading

import pytest
from helpers.certificates import openssl
from helpers.commands import refused, run_shale
from helpers.server import io_uring_refused, loop_disks_missing

NOBODY = pwd.getpwnam("nobody")


needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="becomes another user, or mounts")


@pytest.mark.parametrize("flag", ["--address", "--admin-address"])
@pytest.mark.parametrize("host", ["127.0.0.1", "[::1]"])
def test_a_port_in_use(tmp_path, flag, host):
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.socket(family) as other:
        other.bind((host.strip("[]"), 0))
        other.listen()
        address = f"{host}:{other.getsockname()[1]}"
        says = refused(tmp_path, tmp_path / "d", flag, address)
    assert f"{address}: in use by another program; stop it or choose another port" in says


def test_a_port_that_is_about_to_be_released(new_server):
    """The listeners of a killed server outlast its process for a moment."""
    server = new_server()
    with socket.create_server((server.address, 0)) as former:
        server.port = port = former.getsockname()[1]
        threading.Timer(0.5, former.close).start()
        assert server.start().port == port


@pytest.mark.parametrize(
    ("address", "wanted"),
    [
        ("9000", "invalid listen address '9000': expected HOST:PORT"),
        ("::1:9000", r"expected HOST:PORT, \[IPV6\]:PORT or :PORT"),
        ("127.0.0.1:99999", "invalid listen address"),
        ("no-such-host.invalid:9000", "cannot resolve 'no-such-host.invalid'"),
        ("192.0.2.1:9000", "192.0.2.1:9000: not an address of this host"),
        ("[2001:db8::1]:9000", r"\[2001:db8::1\]:9000: not an address of this host"),
    ],
)
def test_an_address_that_cannot_be_listened_on(tmp_path, address, wanted):
    assert re.search(wanted, refused(tmp_path, tmp_path / "d", "--address", address))


def test_one_port_for_both_listeners(tmp_path):
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        probe.listen()  # it is taken, too, but another port for both would not help
        port = probe.getsockname()[1]
        says = refused(tmp_path, tmp_path / "d", "--address", f":{port}", "--admin-address", f"127.0.0.1:{port}")
    assert "cannot share the port" in says


@needs_root
def test_a_port_that_needs_a_privilege(open_folder):
    says = refused(open_folder, open_folder / "d", "--address", "127.0.0.1:81", user=NOBODY.pw_uid, extra_groups=[])
    assert "choose port 1024 or higher" in says


@pytest.fixture(scope="module")
def pems(tmp_path_factory):
    folder = tmp_path_factory.mktemp("pems")
    for name in ("one", "two"):
        openssl(
            *("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"),
            *("-subj", "/CN=localhost", "-keyout", folder / f"{name}-key.pem", "-out", folder / f"{name}.pem"),
        )
    (folder / "text.pem").write_text("nothing\n")
    return folder


@pytest.mark.parametrize(
    ("certificate", "key", "wanted"),
    [
        ("none.pem", "one-key.pem", r"cannot read \S*/none.pem: No such file"),
        ("one.pem", "none.pem", r"cannot read \S*/none.pem: No such file"),
        (".", "one-key.pem", r"cannot read \S+: Is a directory"),
        ("text.pem", "one-key.pem", "contains no PEM certificate chain"),
        ("one.pem", "two-key.pem", "the private key does not match the certificate"),
    ],
)
def test_a_certificate_that_cannot_be_used(tmp_path, pems, certificate, key, wanted):
    says = refused(tmp_path, tmp_path / "d", "--tls-cert", pems / certificate, "--tls-key", pems / key)
    assert re.search(wanted, says), says


def test_directories_that_cannot_become_drives(tmp_path):
    (tmp_path / "file").write_text("")
    (tmp_path / "foreign").mkdir()
    (tmp_path / "foreign/letter").write_text("")
    (tmp_path / "dangling").symlink_to(tmp_path / "nowhere")
    (tmp_path / "empty").mkdir()
    (tmp_path / "link").symlink_to(tmp_path / "empty")
    cases = [
        (["a/b/c"], rf"{tmp_path}/a does not exist; create it"),
        (["file"], "file( as a drive)?: not a directory"),
        (["file/d"], rf"{tmp_path}/file is not a directory"),
        (["foreign"], "contains files that do not belong to Shale; specify an empty directory"),
        (["dangling"], "dangling is a dangling symbolic link"),
        (["empty", "./empty/"], "are the same directory"),
        (["empty", "link"], "are the same directory"),
        (["new", "new/inner"], rf"new/inner .*it is inside {tmp_path}/new"),
        (["link/inner", "empty"], "link/inner .*it is inside"),
        (["empty", "new", "a/b"], rf"{tmp_path}/a does not exist"),
    ]
    for directories, wanted in cases:
        says = refused(tmp_path, *directories, cwd=tmp_path)
        assert re.search(wanted, says), says


@needs_root
def test_directories_of_another_user(open_folder):
    (open_folder / "theirs").mkdir(mode=0o755)
    (open_folder / "closed").mkdir(mode=0o700)
    (open_folder / "mine").mkdir(mode=0o777)
    (open_folder / "mine").chmod(0o777)
    for directory, wanted in [
        ("theirs", "no permission to write to .*theirs; run as its owner"),
        ("theirs/d", "create the directory and make this user its owner"),
        ("closed/d", "no search permission on a parent directory"),
    ]:
        says = refused(open_folder, open_folder / "mine", open_folder / directory, user=NOBODY.pw_uid, extra_groups=[])
        assert re.search(wanted, says), says


@needs_root
def test_a_drive_that_another_user_made(open_folder, new_server):
    server = new_server(open_folder / "d").start()
    server.stop()
    says = refused(open_folder, open_folder / "d", user=NOBODY.pw_uid, extra_groups=[])
    assert re.search("no permission to .*; run as its owner", says), says


def test_drives_of_a_server_that_runs(new_server, tmp_path):
    server = new_server().start()
    done = run_shale("server", server.directories[0], "--address", "127.0.0.1:0", "--admin-address", "127.0.0.1:0")
    assert done.returncode == 1
    assert f"{server.directories[0]} is in use by another server; stop that server first" in done.stderr
    assert server.is_ready()


@pytest.mark.skipif(loop_disks_missing() is not None, reason="no mounts here")
def test_a_read_only_file_system(loop_disk, tmp_path):
    disk = loop_disk(64)
    subprocess.run(["mount", "-o", "remount,ro", disk.mount_point], check=True)
    for directory in [disk.mount_point, disk.mount_point / "d"]:
        assert "read-only file system; remount it read-write" in refused(disk.mount_point, directory)


def test_credentials(tmp_path):
    assert "set both SHALE_ROOT_USER and SHALE_ROOT_PASSWORD" in refused(
        tmp_path, tmp_path / "d", environment={"SHALE_ROOT_USER": "operator"}
    )


def limit(which, count):
    return lambda: resource.setrlimit(which, (count, count))


def test_limits_are_named_with_the_remedy(open_folder):
    says = refused(open_folder, open_folder / "d", "--reactors", 8, preexec_fn=limit(resource.RLIMIT_NOFILE, 32))
    assert re.search(r"the open file limit is 32, but at least \d+ is required; raise the limit \(ulimit -n", says), (
        says
    )
    says = refused(open_folder, open_folder / "d", preexec_fn=limit(resource.RLIMIT_FSIZE, 1 << 20))
    assert re.search(r"the file size limit is 1048576 bytes, but \d+ is required; raise the limit \(ulimit -f", says), (
        says
    )


@needs_root
@pytest.mark.skipif(io_uring_refused(), reason="io_uring is refused here")
def test_the_memory_lock_is_named_with_the_remedy(open_folder):
    arguments = [open_folder / "d", "--reactors", 64, "--io", "uring"]
    options = {"user": NOBODY.pw_uid, "extra_groups": [], "preexec_fn": limit(resource.RLIMIT_MEMLOCK, 4096)}
    probe = run_shale("fsck", open_folder / "none", environment={"SHALE_IO": "uring"}, **options)
    if "not a Shale drive" in probe.stderr or "no usable directory remains" in probe.stderr:
        pytest.skip("this kernel does not count rings as locked memory")
    assert re.search(
        r"locked memory limit is too low; raise the limit \(ulimit -l", refused(open_folder, *arguments, **options)
    )


@pytest.mark.parametrize("command", [["fsck"], ["extract", "-o", "-"], ["meta", "recover"]])
def test_tools_say_what_is_wrong_with_a_directory(tmp_path, command):
    (tmp_path / "file").write_text("")
    (tmp_path / "empty").mkdir()
    (tmp_path / "foreign").mkdir()
    (tmp_path / "foreign/letter").write_text("")
    before = sorted(tmp_path.rglob("*"))
    for directory, wanted in [
        ("file", "file: not a directory"),
        ("file/d", "file is not a directory"),
        ("none", "none does not exist; skipping it\nshale: no usable directory remains"),
        ("empty", "empty is empty; skipping it\nshale: no usable directory remains"),
        ("foreign", "not a Shale drive"),
    ]:
        done = run_shale(*command, tmp_path / directory, *(["bucket/key"] if "extract" in command else []))
        assert done.returncode == (1 if "meta" in command else 3)
        assert wanted in done.stderr
    assert sorted(tmp_path.rglob("*")) == before


def test_places_for_files_are_looked_at_first(tmp_path):
    (tmp_path / "foreign").mkdir()
    (tmp_path / "foreign/letter").write_text("")
    nowhere = tmp_path / "no/where"
    done = run_shale("fsck", "--tmp", nowhere, tmp_path / "foreign")
    assert done.returncode == 3
    assert f"(--tmp): {tmp_path}/no does not exist" in done.stderr
    done = run_shale("extract", "-o", nowhere / "file", tmp_path / "foreign", "bucket/key")
    assert done.returncode == 3
    assert f"cannot use {nowhere}/file: {tmp_path}/no does not exist" in done.stderr
