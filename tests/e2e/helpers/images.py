"""Unpacks the container image of `./dev image`, and runs it without a container engine."""

import json
import os
import subprocess
import tarfile

from helpers.confinement import WITHOUT_IO_URING
from helpers.server import LEAVE_DISKS, Server, make_artifact


class Image:
    def __init__(self, folder, *variant):
        self.root = folder / "root"
        with tarfile.open(make_artifact("image", *variant)) as archive:
            (manifest,) = json.load(archive.extractfile("manifest.json"))
            self.config = json.load(archive.extractfile(manifest["Config"]))["config"]
            for name in manifest["Layers"]:
                with tarfile.open(fileobj=archive.extractfile(name)) as layer:
                    # Keep owners and modes. The Python of Debian 12 has no `filter` argument.
                    layer.extraction_filter = lambda member, _path: member
                    layer.extractall(self.root)

    def command(self, volume, arguments, hosts="127.0.0.1 localhost\n", host_name="host"):
        """Runs it with a read-only root, no io_uring, /data at `volume` and no environment but the given one."""
        volume.mkdir(exist_ok=True)
        os.chown(volume, 10001, 10001)
        names = volume.with_suffix(".hosts")
        names.write_text(hosts)
        (self.root / "etc/hosts").touch()
        script = f"""
            {LEAVE_DISKS}
            hostname {host_name}
            mount --bind {self.root} {self.root}
            mount --bind {volume} {self.root}/data
            mount --bind {names} {self.root}/etc/hosts
            mount -o remount,bind,ro {self.root}
            exec "$@" """
        inside = ["chroot", f"--userspec={self.config['User']}", str(self.root), *self.config["Entrypoint"]]
        without = ["env", *self.config["Env"], *WITHOUT_IO_URING]
        return ["unshare", "--mount", "--uts", "sh", "-ec", script, "sh", *without, *inside, *arguments]


class Container(Server):
    """A server by the image's own settings; the ports are theirs, so it has a network of its own."""

    def __init__(self, log, command, environment):
        super().__init__([], log)
        self.command = command
        self.port, self.admin_port = 9000, 9001
        self.environment = environment

    def start(self):
        names = {name: value for name, value in os.environ.items() if not name.startswith("SHALE_")}
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, env=names | self.environment)
        return self
