"""The machines of a history. Each has a network namespace, a DNS name, and ext4 drives that can be pulled."""

import concurrent.futures
import contextlib
import ctypes
import itertools
import pathlib
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence

from helpers.cluster import SECRET
from helpers.network import Network, ip
from helpers.server import ACCESS_KEY, BINARY, LEAVE_DISKS, SECRET_KEY, LoopDisk, Server, run

CLONE_NEWNS = 0x20000
WAIT_SECONDS_MAX = 60
MOVE_SECONDS_MAX = 180  # for commands that move data or voters; a voter's removal alone takes a minute
FLAGS = ["--reactors", "2", "--rebalance-delay", "1", "--lifecycle-day", "1"]


class Fault(Exception):
    """Shale did not do what the manual says."""


def wait_until(holds: Callable[[], object], what: str, seconds: float = WAIT_SECONDS_MAX) -> None:
    until = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > until:
            raise Fault(f"waited {seconds} s in vain until {what}")
        time.sleep(0.5)


def isolate_mounts() -> None:
    """Give this process mounts of its own, which end with it. It must have no other threads."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a mount namespace")
    run("mount", "--make-rprivate", "/")
    run("sh", "-c", LEAVE_DISKS)


class Drive(LoopDisk):
    """It stays mounted at its own mount point, and is attached to a machine by a bind mount."""

    def __init__(self, folder: pathlib.Path, size_mib: int) -> None:
        super().__init__(folder, size_mib)
        self.size_mib = size_mib
        self.empty_free_bytes = shutil.disk_usage(self.mount_point).free

    def used_bytes(self) -> int:
        return self.empty_free_bytes - shutil.disk_usage(self.mount_point).free


class Machine(Server):
    small_segments = False

    def __init__(self, folder: pathlib.Path, name: str, number: int, network: Network) -> None:
        super().__init__([], folder / f"{name}-machine{number}.log")
        self.name = name
        self.number = number
        self.address = network.address(number)
        self.wrapper = network.inside(number)
        self.drives: dict[pathlib.Path, Drive] = {}
        self.paths = (folder / f"srv/machine{number}/d{drive}" for drive in itertools.count(1))

    def attach(self, drive: Drive, path: pathlib.Path | None = None) -> pathlib.Path:
        path = path or next(self.paths)
        path.mkdir(parents=True, exist_ok=True)
        run("mount", "--bind", drive.mount_point, path)
        self.drives[path] = drive
        self.directories = sorted(self.drives)
        return path

    def detach(self, path: pathlib.Path) -> Drive:
        run("umount", "--lazy", path)
        self.directories.remove(path)
        return self.drives.pop(path)

    def cut_power(self) -> None:
        """Kill the server, and lose what its file systems have not written yet."""
        for drive in self.drives.values():
            drive.cut_power()
        self.kill9()
        for path in list(self.drives):
            drive = self.detach(path)
            drive.unmount()
            drive.mount()
            self.attach(drive, path)


class Deployment(contextlib.ExitStack):
    """A single server or a cluster. `hosts` has the machines that the operator counts as its members."""

    def __init__(self, folder: pathlib.Path, is_cluster: bool, machines_max: int) -> None:
        super().__init__()
        self.folder = folder
        self.is_cluster = is_cluster
        self.machines_max = machines_max
        self.machines: list[Machine] = []
        self.hosts: list[Machine] = []
        self.drives: list[Drive] = []
        self.flags = list(FLAGS)
        self.journal: list[str] = []

    def open(self) -> None:
        self.network = Network(self.machines_max)
        self.callback(self.network.close)
        self.network.enter(self.network.hub)
        (self.folder / "hosts").touch()
        run("mount", "--bind", self.folder / "hosts", "/etc/hosts")
        self.callback(run, "umount", "--lazy", "/etc/hosts")
        self.callback(lambda: [drive.close() for drive in self.drives])
        # Too small for a drive, so that no server formats a bare mount point in the middle of a swap.
        (self.folder / "srv").mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", self.folder / "srv")
        self.callback(run, "umount", "--lazy", self.folder / "srv")
        self.callback(lambda: [machine.kill9() for machine in self.machines])

    def note(self, text: str) -> None:
        line = f"{time.strftime('%X', time.gmtime())} {text}".replace(f"{self.folder}/srv/", "")
        self.journal.append(line)
        with open(self.folder / "journal.log", "a") as file:
            print(line, file=file)

    def new_drive(self, size_mib: int) -> Drive:
        self.drives.append(Drive(self.folder / f"drive{len(self.drives)}", size_mib))
        return self.drives[-1]

    def new_host(self, sizes_mib: Sequence[int], replaces: Machine | None = None) -> Machine:
        """A machine with empty drives and a new IP address, to which its name points from now on."""
        number = len(self.machines)
        host = Machine(self.folder, replaces.name if replaces else f"s{number + 1}", number, self.network)
        self.machines.append(host)
        for size_mib in sizes_mib:
            host.attach(self.new_drive(size_mib))
        if replaces:
            self.hosts[self.hosts.index(replaces)] = host
        else:
            self.hosts.append(host)
        (self.folder / "hosts").write_text("".join(f"{one.address} {one.name}.lan\n" for one in self.hosts))
        self.note(f"  {host.name} is machine{number}, with drives of {list(sizes_mib)} MiB")
        return host

    def set_link(self, machine: Machine, state: str) -> None:
        ip("-n", self.network.hub, "link", "set", f"port{machine.number}", state)

    def running(self) -> list[Machine]:
        return [host for host in self.hosts if host.process is not None]

    def stop(self, host: Machine, how: str) -> None:
        self.note(f"  {how}: {host.name}")
        {"stop": host.stop, "kill": host.kill9, "power cut": host.cut_power}[how]()

    def start(self, *hosts: Machine, pause_seconds: float = 0) -> None:
        """Start them in this order, and wait until all are ready."""
        members = ",".join(f"{host.name}.lan:9100" for host in self.hosts)
        with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
            starts = []
            for host in hosts:
                time.sleep(pause_seconds if starts else 0)
                self.note(f"  start: {host.name}")
                host.flags = list(self.flags)
                if self.is_cluster:
                    host.flags += ["--cluster", members, "--cluster-address", f"{host.name}.lan:9100"]
                    host.environment = {"SHALE_CLUSTER_SECRET": SECRET}
                starts.append(pool.submit(host.start))
        failures = [(host, start.exception()) for host, start in zip(hosts, starts, strict=True) if start.exception()]
        if failures:
            texts = (f"{host.name} does not start: {brief(str(error))}" for host, error in failures)
            raise Fault("\n".join(texts))

    def shale(self, *words: object, seconds: float = MOVE_SECONDS_MAX) -> tuple[int | None, str]:
        """The exit status, or None after a timeout, and the output."""
        environment = {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY}
        command = [BINARY, *map(str, words)]
        try:
            done = subprocess.run(
                command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=seconds
            )
        except subprocess.TimeoutExpired as expired:
            return None, (expired.stdout or b"").decode()
        return done.returncode, done.stdout.decode()

    def ask(self, host: Machine, *words: object, seconds: float = MOVE_SECONDS_MAX) -> tuple[int | None, str]:
        return self.shale("admin", "--address", f"{host.address}:{host.admin_port}", *words, seconds=seconds)

    def admin(self, host: Machine, *words: object) -> str:
        """Run a command of a guide, which must succeed."""
        command = f"shale admin {' '.join(map(str, words))}"
        self.note(f"  {host.name}$ {command}")
        status, output = self.ask(host, *words)
        if status != 0:
            outcome = f"takes over {MOVE_SECONDS_MAX} s" if status is None else f"exits with {status}"
            raise Fault(f"`{command}` {outcome}: {brief(output)}")
        return output

    def check_processes(self) -> None:
        for host in self.running():
            if (status := host.process.poll()) is not None:
                raise Fault(f"{host.name} exited with {status}: {brief(host.log())}")

    def describe(self) -> Iterator[str]:
        """What an operator would look at after a failure."""
        for host in self.hosts:
            for path, drive in host.drives.items():
                files = subprocess.run(["du", "-k", path], capture_output=True, text=True).stdout
                yield f"{host.name}: {path} of {drive.size_mib} MiB, in KiB:\n{files}"
        for host, command in itertools.product(self.running(), ("status", "hosts", "drives", "repair", "rebalance")):
            yield f"{host.name}$ shale admin {command}\n{self.ask(host, command, seconds=10)[1]}"


def brief(text: str) -> str:
    """The first line and the last ones."""
    lines = text.strip().splitlines()
    return "\n    ".join(line[:400] for line in lines[:1] + lines[1:][-4:])
