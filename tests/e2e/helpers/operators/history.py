"""One history: random steps of the guides in docs/operate, and the ending that every store must survive."""

import itertools
import json
import pathlib
import random
import signal
import time
from collections.abc import Callable, Sequence

from helpers.operators.client import MIB, PART_BYTES, ROOM_BYTES, Bucket, Client, in_parallel
from helpers.operators.deployment import MOVE_SECONDS_MAX, Deployment, Drive, Fault, Machine, wait_until

STEP_COUNT = 7
FILL_OBJECTS_MAX = 60_000
CLUSTER_SIZES_MIB = (64, 64, 96, 128)
STOPS = ("stop", "kill", "power cut")
EXPIRY = b"""<LifecycleConfiguration><Rule><ID>all</ID><Status>Enabled</Status><Filter/>
<Expiration><Days>1</Days></Expiration>
<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>
<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>
</Rule><Rule><ID>markers</ID><Status>Enabled</Status><Filter/>
<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration></Rule></LifecycleConfiguration>"""


def default_profile(drive_counts: Sequence[int]) -> str:
    """By docs/reference/placement.md, for one, three or four hosts with at least three drives in all."""
    parity = 1 if sum(drive_counts) == 3 else 2
    width = drive_counts[0] if len(drive_counts) == 1 else sum(min(count, parity) for count in drive_counts)
    return f"{min(width, 6) - parity}+{parity}"


class History:
    """The seed decides the steps and their arguments. No draw depends on a response or on the timing."""

    def __init__(self, layout: str, seed: int, folder: pathlib.Path, script: Sequence[str]) -> None:
        self.seed = f"{layout} {seed}"
        self.script = script
        self.random = random.Random(self.seed)
        self.site = Deployment(folder, layout == "cluster", machines_max=3 + (len(script) or STEP_COUNT))
        self.hosts = self.site.hosts
        self.client = Client(self.site)
        self.filled: Bucket | None = None  # the bucket that has filled the drives
        self.steps: list[str] = []

    def run(self) -> None:
        self.take(self.install)
        for name in self.script or [None] * STEP_COUNT:
            weights = self.possible_steps()
            step = getattr(self, name) if name else self.random.choices(list(weights), list(weights.values()))[0]
            self.take(step)
        self.take(self.end)

    def take(self, step: Callable[[], None]) -> None:
        self.random.seed(f"{self.seed} {len(self.steps)}")
        self.steps.append(step.__name__)
        self.site.note(step.__name__)
        step()
        self.site.check_processes()
        self.random.seed(f"{self.seed} after {len(self.steps)}")

    def possible_steps(self) -> dict[Callable[[], None], int]:
        """The weights of the steps that stay within the documented tolerance."""
        drive_count = sum(len(host.drives) for host in self.hosts)
        is_cluster = self.site.is_cluster
        if self.filled:  # `status` and `can-stop` fail now, so the guides allow little else
            return {
                self.restart_all: 2,
                self.crash_host: 1,
                self.write: 1,
                self.delete_keys: 4,
                self.empty_bucket: 3,
                self.expire_bucket: 2,
                self.add_drive: drive_count < 8,
            }
        return {
            self.write: 1,
            self.stream: 2,
            self.upload_parts: 2,
            self.expire_bucket: 1,
            self.fill_with_large_objects: 1 if is_cluster else 2,
            self.fill_with_small_objects: (2 if is_cluster else 6) * ("fill_with_small_objects" not in self.steps),
            self.split_range: is_cluster and "split_range" not in self.steps,
            self.restart_all: 2,
            self.crash_host: 2,
            self.swap_drive: 3 * (drive_count > 2),
            self.lose_half_of_the_drives: 4 * (not is_cluster and drive_count in (2, 4)),
            self.swap_every_drive: 2 * (drive_count > 2),
            self.undo_drive_swap: 2 < drive_count < 8,
            self.add_drive: drive_count < 8,
            self.drain_drive: drive_count > (4 if is_cluster else 3),
            self.restart_in_turn: is_cluster,
            self.replace_host: 2 * is_cluster,
            self.replace_host_after_power_failure: 2 * is_cluster,
            self.replace_hung_host: 2 * is_cluster,
            self.undo_host_replacement: 2 * is_cluster,
            self.add_host: 2 * (len(self.hosts) == 3),
            self.remove_host: 5 * (len(self.hosts) == 4),
        }

    def draw_size_mib(self) -> int:
        return self.random.choice(CLUSTER_SIZES_MIB) if self.site.is_cluster else 64

    def draw_host(self, but: Machine | None = None) -> Machine:
        return self.random.choice([host for host in self.hosts if host is not but])

    def draw_bucket(self) -> Bucket:
        return self.client.buckets[self.random.choice(["plain", "versioned", "encrypted"])]

    def shuffled_hosts(self) -> list[Machine]:
        return self.random.sample(self.hosts, len(self.hosts))

    def settle(self) -> None:
        """Wait until the next failure is tolerated."""
        if not self.filled:
            self.site.admin(self.draw_host(), "status", "--wait")

    def install(self) -> None:
        self.site.open()
        counts = self.random.sample([1, 2, 3], 3) if self.site.is_cluster else [self.random.choice([1, 1, 2, 2, 3, 4])]
        if self.random.random() < 0.3:
            self.site.flags += ["--pack-delay", "2"]
        for count in counts:
            self.site.new_host([self.draw_size_mib() for _ in range(count)])
        self.site.start(*self.shuffled_hosts())
        self.settle()
        self.client.create(Bucket("plain"))
        self.client.create(Bucket("versioned", is_versioned=True))
        self.client.create(Bucket("encrypted", is_encrypted=True))
        locked = self.client.create(Bucket("locked", is_versioned=True, is_locked=True))
        for size in (100, 200_000):
            self.client.put(locked, str(size), size)
        self.write()

    # What clients do.

    def write(self) -> None:
        for _ in range(12):
            bucket, key = self.draw_bucket(), f"key{self.random.randrange(10)}"
            if self.random.random() < 0.2:
                self.client.delete_keys(bucket, [key])
            else:
                self.client.put(bucket, key, self.random.choice([0, 700, 16_000, 40_000, 300_000]))

    def stream(self) -> None:
        bucket, size = self.client.buckets[self.random.choice(["plain", "encrypted"])], self.random.choice([1, 2]) * MIB
        self.wait_for_space()
        for _ in range(8 * MIB // size):
            self.client.put(bucket, "stream", size, "chunked")

    def upload_parts(self) -> None:
        bucket = self.client.buckets[self.random.choice(["plain", "encrypted"])]
        self.client.put(bucket, "parts", PART_BYTES + 1000, "multipart")
        self.client.put(self.draw_bucket(), "abandoned", 500_000, "abandoned")

    def fill_with_large_objects(self) -> None:
        self.fill(self.random.choice([20, 900]), self.random.choice([100_000, MIB]))

    def fill_with_small_objects(self) -> None:
        sizes = [3000, 16_000] if self.site.is_cluster else [700, 700, 3000]  # the cluster's drives take more
        self.fill(self.random.choice([200, 900, 1020]), self.random.choice(sizes))

    def fill(self, key_bytes: int, size: int) -> None:
        is_versioned, is_encrypted = self.random.random() < 0.5, self.random.random() < 0.25
        self.wait_for_space()
        bucket = self.filled = self.client.create(Bucket(f"fill{len(self.steps)}", is_versioned, is_encrypted))
        self.site.note(f"  keys of {key_bytes} bytes, objects of {size}, {is_versioned=}, {is_encrypted=}")

        keys = (self.random.randbytes(key_bytes // 2).hex() for _ in range(FILL_OBJECTS_MAX))
        in_parallel(lambda key: self.client.put(bucket, key, size), keys)
        self.site.note(f"  {len(bucket.versions)} objects fit")

    def delete_keys(self) -> None:
        """In a versioned bucket this frees nothing, and must not block the deletions in other buckets."""
        bucket = self.filled
        self.client.delete_keys(bucket, sorted({key for key, _ in bucket.versions}), self.random.choice([100, 1000]))
        self.client.empty(self.client.buckets["plain"])
        if not bucket.is_versioned:
            self.empty_bucket()

    def empty_bucket(self) -> None:
        self.client.empty(self.filled, self.random.choice([100, 1000]))
        self.resume_writes()

    def expire_bucket(self) -> None:
        bucket, client = self.filled or self.draw_bucket(), self.client
        rules = {"lifecycle": ""}
        if client.send("PUT", bucket, query=rules, body=EXPIRY, allowed=client.refusals()).status == 507:
            self.site.note("  no space for the rule")
        else:
            wait_until(
                lambda: not next(client.pages(bucket)) and not client.uploads(bucket),
                f"everything in {bucket.name} has expired",
                MOVE_SECONDS_MAX,
            )
            bucket.versions.clear()
            client.send("DELETE", bucket, query=rules)
        client.empty(bucket)
        self.resume_writes()

    def split_range(self) -> None:
        """The drives get a second log and a second metadata store."""
        self.site.admin(self.draw_host(), "ranges", "split", self.random.choice(["locked", "plain/key5"]))
        self.settle()

    def wait_for_space(self) -> None:
        """By the file systems' figures. A drive may hold a copy of everything, besides its logs and reserve files."""
        stored_bytes = sum(bucket.stored_bytes() for bucket in self.client.buckets.values())

        range_count = 1 + self.steps.count("split_range")

        def excess_bytes(drive: Drive) -> int:
            return drive.used_bytes() - (stored_bytes + 8 * MIB + range_count * drive.size_mib * MIB // 8)

        drives = [drive for host in self.hosts for drive in host.drives.values()]
        wait_until(lambda: max(map(excess_bytes, drives)) <= 0, f"the space has returned; {stored_bytes} bytes remain")
        self.site.note(f"  {stored_bytes >> 10} KiB stored, {[drive.used_bytes() >> 10 for drive in drives]} KiB used")
        # Hosts learn of each other's space a little later.
        wait_until(lambda: self.client.put(self.client.buckets["plain"], "probe", 100_000), "writes have resumed")
        self.client.sent_bytes = stored_bytes + 100_000

    def resume_writes(self) -> None:
        self.filled = None
        self.wait_for_space()
        self.settle()

    # docs/operate/drives.md

    def serving_ids(self, host: Machine, path: pathlib.Path) -> set[str]:
        output = self.site.ask(host, "drives", "show", path, "--json")[1]
        drives = json.loads(output).get("drives", []) if output.startswith("{") else []
        return {drive["id"] for drive in drives if drive["state"] == "ok"}

    def replace_drive(self, host: Machine, path: pathlib.Path) -> Drive:
        """Step 1 of "Replacing a drive", until the new drive is listed. Returns the old one."""
        self.site.note(f"  swap {path} of {host.name}")
        known = self.serving_ids(host, path)
        new = self.site.new_drive(host.drives[path].size_mib)
        old = host.detach(path)
        host.attach(new, path)
        wait_until(lambda: self.serving_ids(host, path) - known, f"the new drive at {path} is listed")
        return old

    def swap_drive(self) -> None:
        host = self.draw_host()
        path = self.random.choice(host.directories)
        if self.random.random() < 0.5:
            self.site.note(f"  {path} fails")
            host.drives[path].cut_power()
            self.write()
            self.client.read_everything()
        self.replace_drive(host, path)
        self.site.admin(host, "repair", "--wait")
        self.settle()

    def lose_half_of_the_drives(self) -> None:
        """One of two, or two of four. Reads continue, and if writes stop, the status names the command for them."""
        (host,) = self.hosts
        paths = self.random.sample(host.directories, len(host.drives) // 2)
        for path in paths:
            self.site.note(f"  {path} fails")
            host.drives[path].cut_power()
        self.client.read_everything()
        wait_until(lambda: not any(self.serving_ids(host, path) for path in paths), "the failure is listed")
        time.sleep(6)  # readiness follows within five seconds
        self.client.read_everything()
        if "shale admin recovery resume" in self.site.ask(host, "status")[1]:
            self.site.admin(host, "recovery", "resume")
        self.client.put(self.client.buckets["plain"], "small", 700)
        for path in paths:
            self.replace_drive(host, path)
        self.site.admin(host, "status", "--wait")

    def swap_every_drive(self) -> None:
        for host in self.shuffled_hosts():
            for path in list(host.directories):
                self.replace_drive(host, path)
                self.site.admin(host, "repair", "--wait")
                self.settle()

    def undo_drive_swap(self) -> None:
        host = self.draw_host()
        path = self.random.choice(host.directories)
        original = self.replace_drive(host, path)
        self.write()
        self.site.stop(host, "stop")
        host.attach(host.detach(path))
        host.attach(original, path)
        self.site.start(host)
        self.site.admin(host, "repair", "--wait")
        self.settle()

    def add_drive(self) -> None:
        host = self.draw_host()
        path = host.attach(self.site.new_drive(self.draw_size_mib()))
        if self.random.random() < 0.7:
            self.site.admin(host, "drives", "add", path)
        else:
            self.site.stop(host, "stop")
            self.site.start(host)
        self.settle()

    def drain_drive(self) -> None:
        host = self.random.choice([host for host in self.hosts if len(host.drives) > 1])
        path = self.random.choice(host.directories)
        profile = default_profile([len(one.drives) - (one is host) for one in self.hosts])
        is_narrower = profile != default_profile([len(one.drives) for one in self.hosts])
        if is_narrower:
            self.site.admin(host, "redundancy", "set", profile, "--allow-lower-parity")
            self.site.admin(host, "rebalance", "wait")
        self.site.admin(host, "status", "--wait")  # it may be the last to see a restarted host
        self.site.admin(host, "drives", "drain", path, "--wait")
        self.site.stop(host, "stop")
        host.detach(path)
        self.site.start(host)
        self.site.admin(host, "status", "--wait")
        if is_narrower:
            self.site.admin(host, "redundancy", "set", "auto")
            self.settle()

    # docs/operate/maintenance.md

    def stop_all(self) -> None:
        how = self.random.choice([*STOPS, None])
        for host in self.shuffled_hosts():
            self.site.stop(host, how or self.random.choice(STOPS))

    def start_all(self) -> None:
        self.site.start(*self.shuffled_hosts(), pause_seconds=self.random.choice([0, 0.5, 3]))

    def restart_all(self) -> None:
        self.stop_all()
        self.start_all()
        self.settle()

    def restart_in_turn(self) -> None:
        for host in self.shuffled_hosts():
            check = self.random.choice([["can-stop", host.name], ["announce-stop", host.name, "--for", "30m"]])
            self.site.admin(host, "hosts", *check, "--wait")
            self.site.stop(host, "stop")
            self.write()
            self.site.start(host)
        self.settle()

    # docs/operate/clusters.md

    def crash_host(self) -> None:
        host = self.draw_host()
        self.site.stop(host, self.random.choice(["kill", "power cut"]))
        if self.site.is_cluster and not self.filled:
            self.write()
            self.client.read_everything()
        self.site.start(host)
        self.settle()

    def replacement_of(self, old: Machine) -> Machine:
        return self.site.new_host([drive.size_mib for drive in old.drives.values()], replaces=old)

    def wait_for_rebuild(self, host: Machine) -> None:
        self.site.admin(host, "hosts", "--wait")
        self.site.admin(host, "repair", "--wait")
        self.settle()

    def wait_until_offline(self, host: Machine) -> None:
        other = self.draw_host(but=host)
        wait_until(lambda: "offline" in self.site.ask(other, "hosts")[1], f"{host.name} is shown as offline")

    def replace_host(self) -> None:
        old = self.draw_host()
        self.site.stop(old, "kill")
        self.write()
        self.site.start(new := self.replacement_of(old))
        self.wait_for_rebuild(new)

    def replace_host_after_power_failure(self) -> None:
        for host in self.hosts:
            self.site.stop(host, "power cut")
        new = self.replacement_of(self.draw_host())
        self.start_all()
        self.wait_for_rebuild(new)

    def replace_hung_host(self) -> None:
        """The old machine resumes after the rebuild, and is still running when its replacement restarts."""
        old = self.draw_host()
        self.site.note(f"  pause: {old.name}")
        old.process.send_signal(signal.SIGSTOP)
        self.site.set_link(old, "down")
        self.wait_until_offline(old)
        self.site.start(new := self.replacement_of(old))
        self.wait_for_rebuild(new)
        self.write()
        self.site.note(f"  resume: machine{old.number}")
        self.site.set_link(old, "up")
        old.process.send_signal(signal.SIGCONT)
        if self.random.random() < 0.5:
            other = self.draw_host(but=new)
            wait_until(lambda: "replaced_host_running" in self.site.ask(other, "status")[1], "the status warns of it")
        self.site.stop(new, self.random.choice(STOPS))
        self.write()
        time.sleep(15)  # a reboot, which leaves the old machine time to claim the place
        self.site.start(new)
        self.client.read_everything()
        self.site.note(f"  kill: machine{old.number}")
        old.kill9()
        self.settle()

    def undo_host_replacement(self) -> None:
        """The host starts without its volumes, and later with them."""
        host = self.draw_host()
        self.site.stop(host, "stop")
        volumes = {path: host.detach(path) for path in list(host.directories)}
        for path, drive in volumes.items():
            host.attach(self.site.new_drive(drive.size_mib), path)
        self.site.note("  its volumes are not mounted")
        self.site.start(host)
        self.write()
        if self.random.random() < 0.5:
            self.wait_for_rebuild(host)
        self.site.stop(host, "stop")
        for path, drive in volumes.items():
            host.detach(path)
            host.attach(drive, path)
        self.site.start(host)
        self.site.admin(host, "status", "--wait")

    def add_host(self) -> None:
        host = self.site.new_host([self.draw_size_mib() for _ in range(self.random.randint(1, 2))])
        self.site.start(host)
        self.site.admin(host, "ready", "--wait")
        if self.random.random() < 0.5:
            self.site.admin(host, "rebalance", "wait")
        self.settle()

    def remove_host(self) -> None:
        host = self.draw_host()
        other = self.draw_host(but=host)
        if self.random.random() < 0.3:
            self.site.stop(host, "kill")
            self.wait_until_offline(host)
        self.hosts.remove(host)
        flags = ["--allow-lower-parity"] if self.random.random() < 0.5 else []
        self.site.admin(other, "hosts", "remove", host.name, *flags, "--dry-run")
        self.site.admin(other, "hosts", "remove", host.name, *flags, "--wait")
        if host.process:
            wait_until(lambda: host.process.poll() == 3, f"{host.name} has exited with status 3")
        self.settle()

    def end(self) -> None:
        client = self.client
        self.stop_all()
        self.start_all()
        self.site.note("  read everything")
        client.read_everything()
        self.site.note("  delete everything")
        for bucket in client.buckets.values():
            if bucket.is_locked:
                if set(client.delete(bucket, locked := list(bucket.versions))) != set(locked):
                    raise Fault("a locked version was deleted")
                continue
            if self.random.random() < 0.5:
                client.delete_keys(bucket, sorted({key for key, _ in bucket.versions}))
            client.empty(bucket)
        self.resume_writes()
        self.site.note("  write again")
        bucket = client.create(Bucket("afterwards"))
        for number, size in enumerate(itertools.cycle([700, 40_000, MIB])):
            if client.sent_bytes + size + 100 > ROOM_BYTES:
                break
            client.put(bucket, str(number), size)
        client.read_everything()
