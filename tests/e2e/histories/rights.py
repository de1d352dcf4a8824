"""Compares access decisions: no right may be gained, and the report must name the cause of each one that is lost."""

from .matrix import decide
from .report import explains


def compare_rights(minio, shale, provider, population, matrix, report, counts):
    """Yields the kind and the text of each fault."""
    for identity, rows in matrix:
        old, new = (identity.sign_in(root.url, provider) for root in (minio, shale))
        faults = {}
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
                text = f"{row} (MinIO {statuses[0]}, Shale {statuses[1] if new else 'refuses to sign in'})"
                faults.setdefault("gained right" if after else "lost right", []).append(text)
        for kind, texts in faults.items():
            more = f" and {len(texts) - 2} more" if len(texts) > 2 else ""
            yield kind, f"{identity.kind} {identity.name} {identity.sources}: {'; '.join(texts[:2])}{more}"
