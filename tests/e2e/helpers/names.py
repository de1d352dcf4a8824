"""Names for buckets, users and policies on servers that several tests share."""

import itertools

# One counter for all fixtures: two counters would hand out the same name on the same server.
_numbers = itertools.count(1)
DOMAIN = "s3.shale.test"


def unique(stem: str) -> str:
    return f"{stem}-{next(_numbers)}"
