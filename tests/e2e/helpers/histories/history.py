"""One seed: MinIO's history, the swap, and the comparisons."""

import collections
import contextlib
import random
import re

from . import matrix
from .deployment import Deployment
from .identities import Population
from .inventory import compare_bucket, inventory, unlisted_folders
from .provider import running_provider
from .rights import compare_rights
from .writes import PARENT, Writer

STEPS = 70


class History:
    def __init__(self, seed, folder):
        self.seed, self.folder = seed, folder
        self.drawn, self.compared = collections.Counter(), collections.Counter()
        self.journal = []

    def stream(self, name):
        """Each aspect has its own random numbers, so that the aspects are independent."""
        return random.Random(f"{self.seed} {name}")

    def note(self, kind, *details):
        """Add a line to the journal, and count it if it has a kind."""
        self.drawn.update([kind] if kind else [])
        self.journal.append(" ".join(map(str, [kind or " ", *details])))

    def administer(self, root, commands):
        """Like an init job, carry on after a command that fails. Returns those."""
        refused = []
        for command in commands:
            response = command(root)
            kind, cause = ("commands", "") if response.status < 300 else ("refused commands", response.body[:250])
            self.note(kind, response.headers.get("server"), str(command).partition("(")[2], cause)
            refused += [command] * (response.status >= 300)
        return refused

    def make(self, deployment, writer, population):
        schedule = self.stream("schedule")
        periods = schedule.choice([1, 2, 2, 3])
        job_at, changes_at = sorted(schedule.choices(range(periods), k=2))
        pending = []  # the newest MinIO accepts some commands that the oldest has refused
        for period in range(periods):
            with deployment.period(period == 0) as root:
                if period == 0:
                    writer.create_buckets(root)
                    matrix.fill(root)
                pending += population.job * (period == job_at) + population.changes * (period == changes_at)
                pending = self.administer(root, pending)
                writer.run(root, STEPS // periods)
        # A command that has never worked is no part of the set-up.
        population.job = [command for command in population.job if command not in pending]

    def faults(self):
        """Yields the kind and the text of each fault."""
        with running_provider() as provider, contextlib.ExitStack() as stack:
            deployment = Deployment(self.stream("drives"), self.folder, provider.variables, self.note)
            writer = Writer(self.stream("writes"), deployment, self.note)
            population, sampler = Population(self.stream("identities")), self.stream("requests")
            for identity in population.identities:
                self.note(None, identity)
            self.make(deployment, writer, population)
            drives = deployment.copy_for_shale()
            minio, expected = stack.enter_context(deployment.oracle()), {}
            for bucket in writer.buckets:
                expected[bucket] = inventory(minio, bucket)
                deployment.uncover(bucket, PARENT)
                expected[bucket] |= inventory(minio, bucket, known=expected[bucket])
                expected[bucket] |= unlisted_folders(minio, bucket, set(writer.keys) - set(expected[bucket]))
            shale, log = stack.enter_context(deployment.shale(drives))
            report = re.findall("import: differs +(.*)", log)
            for bucket in writer.buckets:
                yield from compare_bucket(minio, shale, bucket, expected[bucket], report, self.compared)

            for moment, commands in (("after the swap", []), ("after the repeated set-up", population.job)):
                self.administer(minio, commands)
                self.administer(shale, commands)
                rows = [
                    (one, matrix.draw_requests(sampler, one, deployment.is_oldest)) for one in population.identities
                ]
                for kind, text in compare_rights(minio, shale, provider, population, rows, report, self.compared):
                    yield f"{kind} {moment}", text

            # Shale's own rule then applies too, and hides more by design.
            deployment.choose_dialect_late()
            rows = [(one, matrix.VISIBILITY) for one in population.identities]
            for kind, text in compare_rights(minio, shale, provider, population, rows, report, self.compared):
                if kind.startswith("gained"):
                    yield f"{kind} with a late dialect", text
