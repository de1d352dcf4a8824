"""Compares access decisions: no right may be gained, and the report must name the cause of each one that is lost."""

from .identities import PUBLIC
from .matrix import decide
from .report import explains

REFUSED = "refuses to sign in"


def compare_rights(minio, shale, provider, population, matrix, report, counts):
    """Yields the kind and the text of each fault."""
    for identity, rows in matrix:
        if (old := identity.sign_in(minio.url, provider)) is None and identity.limit:
            # The newest MinIO rejects NotAction, and the oldest NotResource. The caller is free to omit the policy.
            identity = identity.without_limit()
            old = identity.sign_in(minio.url, provider)
        new, faults = identity.sign_in(shale.url, provider), {}
        for row in rows:
            statuses = decide(minio, old, row), decide(shale, new, row)
            before, after = (status != 403 for status in statuses)
            counts["decisions"] += 1
            counts["allowed by MinIO"] += before
            if before == after:
                continue
            if before and any(explains(line, population, identity, row) for line in report):
                counts["reported losses"] += 1
            else:
                text = f"{row} (MinIO {statuses[0] if old else REFUSED}, Shale {statuses[1] if new else REFUSED})"
                # The bucket with a policy has a kind of its own, so that it cannot satisfy --expect for the others.
                kind = ("gained right" if after else "lost right") + " in the public bucket" * (row.bucket == PUBLIC)
                faults.setdefault(kind, []).append(text)
        for kind, texts in faults.items():
            more = f" and {len(texts) - 2} more" if len(texts) > 2 else ""
            yield kind, f"{identity.kind} {identity.name} {identity.sources}: {'; '.join(texts[:2])}{more}"
