"""Runs `shale` and `shale admin`. The functions differ in the environment and in what they return."""

import os
import subprocess

from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY

PASSPHRASE = "correct horse battery staple"
EXIT_SECONDS_MAX = 30


def shale(*words, status=0, **variables):
    """Standard output and standard error together."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("SHALE_")}
    environment |= {"SHALE_BACKUP_PASSPHRASE": PASSPHRASE} | variables
    done = subprocess.run([str(BINARY), *map(str, words)], env=environment, capture_output=True, text=True, timeout=240)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def shale_bytes(*arguments):
    """Exit status, standard output and standard error of a run."""
    done = subprocess.run([str(BINARY), *map(str, arguments)], capture_output=True, timeout=300)
    return done.returncode, done.stdout, done.stderr.decode(errors="replace")


def run_shale(*arguments, cwd=None, environment=None, wrapper=(), **options):
    variables = {name: value for name, value in os.environ.items() if not name.startswith("SHALE_")}
    command = [*wrapper, str(BINARY), *map(str, arguments)]
    return subprocess.run(
        command,
        check=False,
        cwd=cwd,
        env=variables | (environment or {}),
        capture_output=True,
        text=True,
        timeout=EXIT_SECONDS_MAX,
        **options,
    )


def refused(folder, *arguments, **options):
    """What a server says that must not start; nothing in `folder` may change."""
    before = sorted(folder.rglob("*"))
    defaults = [] if "--address" in arguments else ["--address", "127.0.0.1:0"]
    defaults += [] if "--admin-address" in arguments else ["--admin-address", "127.0.0.1:0"]
    done = run_shale("server", *arguments, *defaults, **options)
    assert done.returncode != 0
    assert sorted(folder.rglob("*")) == before, done.stderr
    assert "malformed input" not in done.stderr
    assert "disk or network I/O error" not in done.stderr
    last = done.stderr.splitlines()[-1]
    assert last.startswith("shale: cannot start: "), done.stderr
    if last.endswith("see the error above"):
        last = next(line for line in reversed(done.stderr.splitlines()) if "Z error " in line)
    return last


def shale_admin(*arguments, wrapper=(), **variables):
    command = [*wrapper, BINARY, "admin", *map(str, arguments)]
    environment = {"PATH": os.environ["PATH"]} | {name: str(value) for name, value in variables.items()}
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)


def admin(host, *words, **more):
    return shale("admin", "--address", f"{host.address}:{host.admin_port}", *words, **more)


def admin_as_root(host, *words):
    environment = {"PATH": os.environ["PATH"], "SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY}
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", *words]
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=240, check=False)


def assert_refused(done, *phrases):
    assert done.returncode == 1, done
    for phrase in phrases:
        assert phrase in done.stderr, done.stderr


def try_admin(host, *words):
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stdout + done.stderr


def admin_stdout(host, *words):
    status, out, _ = shale_bytes("admin", "--address", f"{host.address}:{host.admin_port}", *words)
    return status, out.decode()


def exit_status(host, word="status"):
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", word]
    return subprocess.run(command, capture_output=True, timeout=60, check=False).returncode
