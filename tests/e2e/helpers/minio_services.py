"""Runs the image in the place of MinIO's, as a service of a compose file."""

import contextlib
import os
import pathlib
import shlex
import shutil
import signal
import subprocess

import boto3
import botocore.config

from helpers.confinement import WITHOUT_IO_URING
from helpers.server import LEAVE_DISKS, SMALL_SEGMENTS

BODY = bytes(range(256)) * 400
SECONDS = 60
HOST = "10.99.1.1"  # the first of a Network


def words(value):
    return shlex.split(value) if isinstance(value, str) else list(value)


class Container:
    """Runs a service as Docker does. Its own file system has room for a few small files, and lasts for one run."""

    def __init__(self, image, folder, service, network_command=(), programs=None):
        self.image, self.folder, self.service, self.network_command = image, folder, service, list(network_command)
        self.root, self.process = folder / "root", None
        self.root.mkdir(parents=True)
        self.volumes = {path: folder / path.replace("/", "_") for path in ["/data", *service.get("volumes", [])]}
        for path, volume in self.volumes.items():
            volume.mkdir()
            os.chown(volume, service.get("owner", 0), 0)
            volume.chmod(0o755 if path in service.get("volumes", []) else (image.root / "data").stat().st_mode)
        self.files = dict(programs or {})
        hosts = {"/etc/hosts": f"127.0.0.1 localhost\n{HOST} minio\n"}
        for path, text in (hosts | service.get("files", {})).items():
            self.files[path] = folder / path.replace("/", "_")
            self.files[path].write_text(text)

    def as_its_user(self, command):
        variables = SMALL_SEGMENTS | {"HOME": "/" if "user" in self.service else "/root"}
        variables |= self.service.get("environment", {})
        environment = ["env", "-i", *self.image.config["Env"], *(f"{name}={text}" for name, text in variables.items())]
        user = f"--userspec={self.service.get('user', '0:0')}"
        return [*WITHOUT_IO_URING, *environment, shutil.which("chroot"), user, str(self.root), *command]

    def start(self):
        root, layer = self.root, self.folder / "layer"
        devices = {f"/dev/{name}": f"/dev/{name}" for name in ("null", "urandom")}
        script = [
            LEAVE_DISKS,
            f"hostname {self.service.get('hostname', 'container')}",
            f"mkdir -p {layer} && mount -t tmpfs -o size=4m tmpfs {layer} && mkdir {layer}/upper {layer}/work",
            f"mount -t overlay -o lowerdir={self.image.root},upperdir={layer}/upper,workdir={layer}/work none {root}",
            f"mkdir {root}/proc && mount -t proc proc {root}/proc",
            *(f"mkdir -p {root}{path} && mount --bind {volume} {root}{path}" for path, volume in self.volumes.items()),
            *(
                f"install -D /dev/null {root}{path} && mount --bind {source} {root}{path}"
                for path, source in (devices | self.files).items()
            ),
            *([f"mount -o remount,bind,ro {root}"] if self.service.get("read_only") else []),
            'exec "$@"',
        ]
        entrypoint = words(self.service.get("entrypoint", self.image.config["Entrypoint"]))
        command = self.as_its_user(entrypoint + words(self.service.get("command", [])))
        unshare = [*self.network_command, "unshare", "--uts", "--mount", "--pid", "--fork", "--kill-child"]
        with open(self.folder / "log", "ab") as log:
            line = [*unshare, "sh", "-ec", "\n".join(script), "sh", *command]
            self.process = subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def first_process(self):
        pid = self.process.pid
        return pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().strip()

    def execute(self, command):
        """Like `docker exec`."""
        enter = ["nsenter", "--target", self.first_process(), "--mount", "--pid", "--net"]
        line = [*enter, *self.as_its_user(command)]
        return subprocess.run(line, capture_output=True, text=True, timeout=SECONDS, check=False)

    def log(self):
        return (self.folder / "log").read_text()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            with contextlib.suppress(ValueError, ProcessLookupError):  # it ended meanwhile
                os.kill(int(self.first_process()), signal.SIGKILL)
        self.process.wait(SECONDS)


def client(service, host=HOST, **s3):
    variables = service.get("environment", {})
    pairs = [("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"), ("MINIO_ACCESS_KEY", "MINIO_SECRET_KEY")]
    user, password = service.get("key") or next([variables[a], variables[b]] for a, b in pairs if a in variables)
    return boto3.client(
        "s3",
        endpoint_url=f"http://{host}:{service.get('port', 9000)}",
        region_name=service.get("region", "us-east-1"),
        aws_access_key_id=user,
        aws_secret_access_key=password,
        config=botocore.config.Config(signature_version="s3v4", s3=s3, proxies={}),
    )
