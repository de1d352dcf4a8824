"""One `shale server` process of the release build, or one of a single role, and the disks it may stand on."""

import contextlib
import ctypes
import errno
import fcntl
import http.client
import itertools
import os
import pathlib
import re
import signal
import socket
import struct
import subprocess
import time

import boto3
import botocore.config

from helpers import wire

ROOT = pathlib.Path(__file__).resolve().parents[3]
BINARY = pathlib.Path(os.environ.get("SHALE_BINARY", ROOT / "build/release/shale"))
ACCESS_KEY = "e2e-access-key"
SECRET_KEY = "e2e-secret-key-0123456789"
START_SECONDS_MAX = 120 if "TSAN_OPTIONS" in os.environ else 30  # the sanitizer stages set it
STOP_SECONDS_MAX = 40
# Zeroing three log segments of the default 64 MiB on each drive would cost more than most tests do.
SMALL_SEGMENTS = {"SHALE_RAFT_SEGMENT_SIZE": "8"}


# A wrapper that runs `minio server`.
NAMED_MINIO = ["env", "SHALE_CONSOLE_ADDRESS=127.0.0.1:0", "bash", "-c", 'exec -a minio "$@"', "bash"]


class NotStarted(Exception):
    """The process ended before it was ready; the text is its log."""


def own_ports():
    """Ports of this test process. They lie below those that the kernel hands out, so that no other
    test gets one while its server restarts."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    first, count = 20000 + worker % 12 * 1000, 1000
    return (first + number % count for number in itertools.count(os.getpid()))


PORTS = own_ports()


class AdminConnection(http.client.HTTPConnection):
    """To the admin socket of a host, or to its port if it is in another network or runs a release without one."""

    def __init__(self, host, timeout=60):
        super().__init__(host.address, host.admin_port, timeout=timeout)

    def connect(self):
        for bound in [self.host, "0.0.0.0", "[::]"] if self.host.startswith("127.") else [self.host]:
            local = socket.socket(socket.AF_UNIX)
            local.settimeout(self.timeout)
            if local.connect_ex(f"\0shale/admin/{bound}:{self.port}") == 0:
                self.sock = local
                return
            local.close()
        super().connect()


class Server:
    """Life: start -> (stop | kill9) -> start again on the same directory and ports."""

    made = []  # all of this process, for the report of a failure
    small_segments = True  # never on a LoopDisk, where tests depend on the real use of space

    def __init__(self, directory, log, flags=()):
        self.directories = [directory] if isinstance(directory, (str, pathlib.Path)) else list(directory)
        self.log_path = pathlib.Path(log)
        self.role = "server"  # the command: or "gateway", "storaged", "meta"
        self.flags = list(flags)
        self.wrapper = []  # a command that runs the server's in its place, such as prlimit
        self.environment = {}
        self.address = "127.0.0.1"
        self.scheme = "http"
        self.ca = None  # the certificate that clients trust, with HTTPS
        self.port = 0
        self.admin_port = 0
        self.process = None
        self.was_up = False
        self.exit_status = None
        self.signer = wire.Signer(ACCESS_KEY, SECRET_KEY)
        Server.made.append(self)

    def start(self, ready=True):
        """Returns when /health/ready says so; without `ready`, when the S3 port is open. NotStarted: it ended."""
        may_move = self.was_up or self.port == self.admin_port == 0
        self.admin_port = self.admin_port or next(PORTS)
        if self.serves_s3:
            self.port = self.port or next(PORTS)
        try:
            self._start(ready)
        except NotStarted as error:
            if not may_move or "in use by another program" not in str(error):
                raise
            self.port = self.admin_port = 0  # such as by another run of the tests
            self._start(ready)
        self.was_up = True
        return self

    def _start(self, ready):
        assert self.process is None
        command = [*self.wrapper, str(BINARY), self.role, "--admin-address", f"{self.address}:{self.admin_port}"]
        if self.role != "gateway":
            command += map(str, self.directories)
        if self.serves_s3:
            command += ["--address", f"{self.address}:{self.port}"]
        environment = {n: v for n, v in os.environ.items() if not n.startswith("SHALE_")}
        if self.small_segments and self.role in ("server", "meta") and not any(map(LoopDisk.holds, self.directories)):
            environment |= SMALL_SEGMENTS
        if reactors := os.environ.get("SHALE_E2E_REACTORS"):  # as on a host with that many processors
            environment["SHALE_REACTORS"] = reactors
        environment |= {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY} | self.environment
        out_path = self.log_path.with_suffix(".out")
        with open(self.log_path, "ab") as log, open(out_path, "wb") as out:
            self.process = subprocess.Popen(command + self.flags, stdout=out, stderr=log, env=environment)
        try:
            self._wait_for_lines(out_path, ready)
        except BaseException:
            self.kill9()
            raise

    def _wait_for_lines(self, out_path, ready):
        until = time.monotonic() + START_SECONDS_MAX
        while "ready\n" not in (text := out_path.read_text()):
            if (status := self.process.poll()) is not None:
                self.exit_status = status
                self.process = None
                raise NotStarted(f"exit status {status}\n{self.log()[-4000:]}")
            if time.monotonic() > until:
                raise TimeoutError(f"not ready after {START_SECONDS_MAX} s:\n{text}\n{self.log()[-4000:]}")
            time.sleep(0.005)
        if self.serves_s3:
            self.scheme, port = re.search(r"^s3: (https?)://[\d.]+:(\d+)$", text, re.M).groups()
            self.port = int(port)
        self.admin_port = int(re.search(r"^admin: https?://[\d.]+:(\d+)$", text, re.M)[1])
        while ready and not self.is_ready():
            assert time.monotonic() < until, "printed ready, but /health/ready does not say so"
            time.sleep(0.005)

    def stop(self):
        """SIGTERM: it must drain and end with 0."""
        self.process.send_signal(signal.SIGTERM)
        status = self.process.wait(STOP_SECONDS_MAX)
        self.process = None
        assert status == 0, f"exit status {status} after SIGTERM\n{self.log()[-4000:]}"

    def kill9(self):
        if self.process is not None:
            self._await_log()
            self.process.kill()
            self.process.wait()
            self.process = None

    def restart(self):
        self.stop()
        return self.start()

    @property
    def serves_s3(self):
        return self.role in ("server", "gateway")

    @property
    def pid(self):
        return self.process.pid

    @property
    def url(self):
        return f"{self.scheme}://{self.address}:{self.port}"

    def admin(self, path, method="GET", timeout=10):
        """Status and text of the admin API."""
        with contextlib.closing(AdminConnection(self, timeout)) as connection:
            connection.request(method, path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def is_ready(self):
        try:
            return self.admin("/health/ready")[0] == 200
        except OSError:
            return False

    def metrics(self):
        """{name, with labels as printed: value}."""
        lines = self.admin("/metrics")[1].splitlines()
        return {line.rsplit(" ", 1)[0]: float(line.rsplit(" ", 1)[1]) for line in lines if line and line[0] != "#"}

    def threads(self):
        """{id: name}"""
        names = {}
        for task in pathlib.Path(f"/proc/{self.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                names[int(task.name)] = (task / "comm").read_text().strip()
        return names

    def reactor_threads(self):
        return [self.pid, *sorted(thread for thread, name in self.threads().items() if name.startswith("reactor "))]

    def _await_log(self):
        """A line may still be queued when the response arrives. The thread that writes it is then not asleep."""
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            for thread in [thread for thread, name in self.threads().items() if name == "log"]:
                path, until = pathlib.Path(f"/proc/{self.pid}/task/{thread}/stat"), time.monotonic() + 2
                while path.read_text().split()[2] in "RD" and time.monotonic() < until:
                    time.sleep(0.001)

    def log(self):
        if self.process is not None:
            self._await_log()
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def bench(self, **flags):
        """`shale bench --json` against it, running; of this tree, whichever build serves."""
        command = [ROOT / "build/release/shale", "bench", "--json"]
        command += [word for name, value in flags.items() for word in (f"--{name}", str(value))]
        environment = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
        return subprocess.Popen([*command, self.url], env=environment, stdout=subprocess.PIPE)

    def status_kib(self, field):
        """A line of /proc/PID/status in KiB, such as VmHWM."""
        text = pathlib.Path(f"/proc/{self.pid}/status").read_text()
        return int(re.search(rf"^{field}:\s+(\d+) kB$", text, re.M)[1])

    def descriptors(self):
        """(sockets, other descriptors) that the process has open."""
        sockets = others = 0
        for entry in pathlib.Path(f"/proc/{self.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                if os.readlink(entry).startswith("socket:"):
                    sockets += 1
                else:
                    others += 1
        return sockets, others

    def client(self, **config):
        """boto3 at its defaults; retries off, so that an error is seen and not repeated away."""
        config = {"retries": {"total_max_attempts": 1}, "read_timeout": 120} | config
        return boto3.client(
            "s3",
            endpoint_url=self.url,
            region_name="us-east-1",
            aws_access_key_id=ACCESS_KEY,
            aws_secret_access_key=SECRET_KEY,
            config=botocore.config.Config(**config),
            verify=None if self.ca is None else str(self.ca),
        )


class LoopDisk:
    """A file system of its own in a file: for full disks, power cuts and the device's flush counter. Needs root."""

    EXT4_IOC_SHUTDOWN = 0x8004587D
    NO_LOG_FLUSH = 2

    MAKE = {
        "ext4": ["mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0"],
        "ext3": ["mkfs.ext3", "-q", "-m", "0"],  # no extents, so no fallocate
        "btrfs": ["mkfs.btrfs", "-q"],
        "xfs": ["mkfs.xfs", "-q"],
    }

    mount_points = set()  # of all that this process made

    @classmethod
    def holds(cls, path):
        return any(pathlib.Path(path).is_relative_to(point) for point in cls.mount_points)

    def __init__(self, folder, size_mib, kind="ext4"):
        self.kind = kind
        self.image = pathlib.Path(folder) / "disk.img"
        self.mount_point = pathlib.Path(folder) / "mnt"
        self.mount_point.mkdir(parents=True)
        self.mount_points.add(self.mount_point)
        with open(self.image, "wb") as image:
            image.truncate(size_mib << 20)
        self.device = None
        run(*self.MAKE[kind], self.image)
        self.device = self.attach()
        self.mount()

    def attach(self):
        return run("losetup", "--find", "--show", self.image)

    def mount(self):
        options = ["-o", "commit=5"] if self.kind == "btrfs" else []  # freed space is told then
        run("mount", "-t", self.kind, *options, self.device, self.mount_point)

    def unmount(self):
        # A process that was just killed may keep it busy for a moment, one with mounts of its own for longer.
        assert wire.eventually(lambda: try_run("umount", self.mount_point), seconds=20), "umount"
        assert wire.eventually(self.is_free, seconds=60), "mounted elsewhere"

    def is_free(self):
        try:
            os.close(os.open(self.device, os.O_RDONLY | os.O_EXCL))
        except OSError:
            return False
        return True

    def close(self):
        with contextlib.suppress(Exception):
            self.unmount()
        if self.device is not None:
            try_run("losetup", "--detach", self.device)
        self.image.unlink(missing_ok=True)

    def flushes(self):
        """Flush requests completed (Documentation/block/stat.rst, the 16th field)."""
        name = pathlib.Path(self.device).name
        return int(pathlib.Path(f"/sys/block/{name}/stat").read_text().split()[15])

    def cut_power(self):
        """From here on nothing reaches the device, not even the file system's own log."""
        descriptor = os.open(self.mount_point, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, self.EXT4_IOC_SHUTDOWN, struct.pack("I", self.NO_LOG_FLUSH))
        finally:
            os.close(descriptor)


# For scripts in a mount namespace of their own: what other tests have mounted must not be held there, or they wait
# when they unmount it. The folder of the whole run (tests/tools/commit_stages.sh) stays.
LEAVE_DISKS = "awk '$1 ~ /^.dev.loop/ && $2 !~ /shale-e2e[.][^/]*$/ {print $2}' /proc/mounts | xargs -r umount -l"


def run(*command):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout.strip()


def make_artifact(*command):
    """Run `./dev package` or `./dev image`, and return the path of its result. They share a build directory."""
    return run("flock", "--wait", 600, ROOT / "build", "timeout", 600, ROOT / "dev", *command).splitlines()[-1]


def try_run(*command):
    return subprocess.run(list(map(str, command)), capture_output=True).returncode == 0


def io_uring_refused():
    """Whether the system forbids it here, as containers do."""
    io_uring_setup = 425
    libc = ctypes.CDLL(None, use_errno=True)
    libc.syscall(io_uring_setup, 0, None)  # 0 entries: always an error
    return ctypes.get_errno() in (errno.EPERM, errno.ENOSYS)


def loop_disks_missing():
    """Why a LoopDisk cannot be made here; None when it can."""
    if os.geteuid() != 0:
        return "loop mounts need root"
    if not os.path.exists("/dev/loop-control"):
        return "no loop devices"
    return None
