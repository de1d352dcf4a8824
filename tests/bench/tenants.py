#!/usr/bin/env python3
"""Processor time of the server per GET of 4 KiB among many users, configured buckets and accounts.

usage: tenants.py [users | buckets | accounts]... [COUNT...]    (default: all, among 300 and 10000 users or buckets)

Each user has the same five policies of ten statements. Each bucket has its own policy of ten statements and ten
lifecycle rules, and root reads it. The accounts have ten users and a bucket each, and are compared with one user of the
default account; the target for that ratio is 1.5. Samples among one and among all alternate, and the figures are their
medians.
"""

import collections.abc
import concurrent.futures
import json
import pathlib
import random
import statistics
import sys
import tempfile

from cost import harness
from processes import processor_seconds
from scaling_store import bucket_policy, lifecycle, policy, signer_of

# isort: split
from helpers import admin_api  # on the path that cost adds
from helpers.wire import Connection, Signer

SAMPLES, REQUESTS, SETUP_THREADS = 5, 2000, 16
ACCOUNT_USERS = 10
ROWS = ["users", "buckets", "accounts"]
POLICIES = [f"team-{number}" for number in range(5)]

type Get = tuple[str, Signer | None]  # the path, and who asks if not root


def post(server: harness.Server, target: str, body: str = "") -> None:
    response = admin_api.send_locally(server, "POST", target, body, {"Content-Type": "application/json"})
    assert response.status == 200, (target, response)


def add_user(server: harness.Server, number: int) -> Get:
    signer = signer_of(number)
    post(server, f"/access/user?name=user-{number}&policies={','.join(POLICIES)}")
    key = {"access_key": signer.access_key, "secret_key": signer.secret_key}
    post(server, f"/access/key?user=user-{number}", json.dumps(key))
    return f"/{POLICIES[-1]}/9/object", signer


def add_bucket(server: harness.Server, name: str) -> Get:
    rules = lifecycle(*(f"{name}-{number}" for number in range(10)))
    steps = [("", "", ""), ("", "policy", bucket_policy(name)), ("", "lifecycle", rules), ("/9/object", "", "x" * 4096)]
    with Connection(server) as connection:
        for key, subresource, body in steps:
            query = [(subresource, "")] if subresource else []
            answer = connection.request("PUT", f"/{name}{key}", query, None, body.encode())
            assert answer.status < 300, answer
    return f"/{name}/9/object", None


def add_account(server: harness.Server, number: int) -> list[Get]:
    name = f"account-{number}"
    signers = [Signer(f"key-of-{name}-{user}", f"secret-of-{name}") for user in range(ACCOUNT_USERS)]
    post(server, f"/accounts/set?name={name}", json.dumps({"quota": 1 << 30, "block_public": True}))
    for user, signer in enumerate(signers):
        post(server, f"/access/user?name={name}/user-{user}&policies=readwrite")
        key = {"access_key": signer.access_key, "secret_key": signer.secret_key}
        post(server, f"/access/key?user={name}/user-{user}", json.dumps(key))
    with Connection(server) as connection:
        for path, body in (f"/{name}", b""), (f"/{name}/9/object", b"x" * 4096):
            answer = connection.request("PUT", path, body=body, signer=signers[0])
            assert answer.status == 200, answer
    return [(f"/{name}/9/object", signer) for signer in signers]


def add_plain_user(server: harness.Server) -> Get:
    """With the rights and the kind of bucket that the users of the accounts have."""
    signer = Signer("key-of-plain", "secret-of-plain")
    post(server, "/access/user?name=plain&policies=readwrite")
    post(
        server, "/access/key?user=plain", json.dumps({"access_key": signer.access_key, "secret_key": signer.secret_key})
    )
    with Connection(server) as connection:
        for path, body in ("/plain", b""), ("/plain/9/object", b"x" * 4096):
            assert connection.request("PUT", path, body=body, signer=signer).status == 200
    return "/plain/9/object", signer


def microseconds_each(server: harness.Server, connection: Connection, gets: list[Get]) -> float:
    before = processor_seconds(server.pid)
    for path, signer in gets:
        assert connection.request("GET", path, signer=signer).status == 200
    return 1e6 * (processor_seconds(server.pid) - before) / len(gets)


def compare(server: harness.Server, what: str, single: Get, gets: list[Get]) -> None:
    draw = random.Random(1)
    with Connection(server) as connection:
        first = microseconds_each(server, connection, gets)
        pairs = [
            [microseconds_each(server, connection, draw.choices(among, k=REQUESTS)) for among in ([single], gets)]
            for _ in range(SAMPLES)
        ]
    one, many = map(statistics.median, zip(*pairs, strict=True))
    print(f"{what:28}{one:10.0f}{many:10.0f}{many / one:8.2f}{first:14.0f}", flush=True)


def grow(server: harness.Server, what: str, counts: list[int], add: collections.abc.Callable[[int], Get]) -> None:
    gets: list[Get] = []
    for count in counts:
        with concurrent.futures.ThreadPoolExecutor(SETUP_THREADS) as pool:
            gets += pool.map(add, range(len(gets), count))
        compare(server, f"{count:6} {what}", gets[0], gets)


def grow_accounts(server: harness.Server, counts: list[int]) -> None:
    single = add_plain_user(server)
    accounts: list[list[Get]] = []
    for users in counts:
        with concurrent.futures.ThreadPoolExecutor(SETUP_THREADS) as pool:
            numbers = range(len(accounts), max(users // ACCOUNT_USERS, 1))
            accounts += pool.map(lambda number: add_account(server, number), numbers)
        compare(server, f"{len(accounts):6} accounts of ten users", single, [get for one in accounts for get in one])


def main() -> None:
    rows = [word for word in sys.argv[1:] if word in ROWS] or ROWS
    counts = sorted(int(word) for word in sys.argv[1:] if word not in ROWS) or [300, 10000]
    with tempfile.TemporaryDirectory(prefix="shale-tenants-") as folder:
        server = harness.Server(pathlib.Path(folder, "drive"), pathlib.Path(folder, "log")).start()
        try:
            for name in POLICIES:
                post(server, f"/access/policy?name={name}", policy(name))
            add_bucket(server, POLICIES[-1])
            print(f"{'us per GET':28}{'among one':>10}{'among all':>10}{'ratio':>8}{'the first time':>14}")
            if "users" in rows:
                grow(server, "users", counts, lambda number: add_user(server, number))
            if "buckets" in rows:
                grow(server, "buckets", counts, lambda number: add_bucket(server, f"bucket-{number}"))
            if "accounts" in rows:
                grow_accounts(server, counts)
        finally:
            server.kill9()


if __name__ == "__main__":
    main()
