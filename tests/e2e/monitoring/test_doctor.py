"""`shale doctor`: what it finds, and that nothing stays behind."""

import re
import socket

from helpers.commands import run_shale
from helpers.confinement import WITHOUT_IO_URING
from helpers.server import io_uring_refused


def doctor(*arguments, status=0, **options):
    free = ["--address", "127.0.0.1:0", "--admin-address", "127.0.0.1:0"]
    done = run_shale("doctor", *free, *arguments, **options)
    assert done.returncode == status, done
    assert done.stderr == ""
    return done.stdout


def finding(text, what):
    """(grade, text) of one line."""
    return re.search(rf"^(ok|warning|BAD) +{re.escape(str(what))} +(.*)$", text, re.M).groups()


def test_a_good_place(tmp_path):
    drives = [tmp_path / "d1", tmp_path / "d2"]
    drives[0].mkdir()
    says = doctor(*drives)
    assert finding(says, "io")[0] == ("warning" if io_uring_refused() else "ok")
    for drive in drives:  # the second one would be made by the server
        grade, text = finding(says, drive)
        assert grade != "BAD" and re.search(r"durable 4 KiB write: median \d+ us", text)
    assert list(tmp_path.rglob("*")) == [drives[0]]


def test_what_keeps_a_server_from_starting(tmp_path):
    (tmp_path / "file").write_text("")
    (tmp_path / "cert.pem").write_text("no certificate")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        says = doctor(tmp_path / "file", "--address", f"127.0.0.1:{port}", status=1)
    assert finding(says, "addresses")[0] == "BAD"
    assert str(port) in finding(says, "addresses")[1]
    assert finding(says, tmp_path / "file")[0] == "BAD"
    flags = ["--tls-cert", tmp_path / "cert.pem", "--tls-key", tmp_path / "cert.pem"]
    assert "cert.pem" in finding(doctor(tmp_path / "d", *flags, status=1), "addresses")[1]
    says = doctor(tmp_path / "d", environment={"SHALE_ROOT_USER": "operator"}, status=1)
    assert "set both" in finding(says, "credentials")[1]
    assert sorted(path.name for path in tmp_path.iterdir()) == ["cert.pem", "file"]


def test_settings_that_the_server_would_reject_later(tmp_path):
    flags = ["--request-log", tmp_path / "logs/requests", "--kms-key-file", tmp_path / "keys", "--redundancy", "1+1"]
    says = doctor(tmp_path / "d1", *flags, status=1)
    assert finding(says, "redundancy") == ("BAD", "1+1 needs 2 drives, but this host has 1")
    assert finding(says, "request log") == ("BAD", f"cannot write {tmp_path}/logs/requests: No such file or directory")
    assert finding(says, "key file")[0] == "warning"

    (tmp_path / "logs").mkdir()
    (tmp_path / "keys").write_text(run_shale("admin", "kms", "generate").stdout)
    assert "key file" not in doctor(tmp_path / "d1", tmp_path / "d2", *flags)
    assert not list((tmp_path / "logs").iterdir())


def test_names_that_no_request_can_match(tmp_path):
    done = run_shale("doctor", tmp_path, "--region=a/b")
    assert done.returncode == 2 and "--region" in done.stderr
    names = ["--domain=http://s3.test,s3.test:9000,*.s3.test", "--admin-host=admin.test:9001,my_host,::1"]
    done = run_shale("doctor", tmp_path, "--address=127.0.0.1:0", "--admin-address=127.0.0.1:0", *names)
    assert done.returncode == 0
    assert re.findall(r"'(.*)' matches no request", done.stderr) == ["http://s3.test", "*.s3.test", "admin.test:9001"]


def test_a_file_system_that_is_too_small(loop_disk):
    drive = loop_disk(32).mount_point
    verdict, text = finding(doctor(drive, status=1), drive)
    assert verdict == "BAD" and "at least 48 MiB" in text


def test_what_makes_it_slow(tmp_path):
    says = doctor(tmp_path / "d", wrapper=WITHOUT_IO_URING)
    grade, text = finding(says, "io")
    assert grade == "warning" and "seccomp" in text
    assert finding(doctor(tmp_path / "d", "--io", "uring", wrapper=WITHOUT_IO_URING, status=1), "io")[0] == "BAD"
    assert "exceed half" in finding(doctor(tmp_path / "d", "--body-memory", 1 << 20), "memory")[1]
