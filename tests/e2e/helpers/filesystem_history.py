"""Concurrent WebHDFS clients on a few paths, whose histories filesystem_model.py checks."""

import concurrent.futures
import itertools
import random
import threading

from helpers.filesystem_model import (
    DIRECTORY,
    ERRORS,
    EXISTS,
    FAILED,
    NOT_DIRECTORY,
    NOT_EMPTY,
    NOT_FOUND,
    Call,
    unexplained,
)

CALLS = 32
PATHS = ["/a", "/b", "/c"] * 3 + ["/a/a", "/a/b", "/b/a", "/b/b"] * 2 + ["/a/b/a", "/b/a/b"]
WEIGHTS = {
    "CREATE": 5,
    "MKDIRS": 3,
    "RENAME": 8,
    "DELETE": 5,
    "APPEND": 3,
    "OPEN": 2,
    "GETFILESTATUS": 1,
    "LISTSTATUS": 3,
}
EXCEPTIONS = {
    "FileNotFoundException": NOT_FOUND,
    "FileAlreadyExistsException": EXISTS,
    "AlreadyBeingCreatedException": EXISTS,
    "ParentNotDirectoryException": NOT_DIRECTORY,
    "PathIsNotEmptyDirectoryException": NOT_EMPTY,
}


def generate(rng, number, ops=tuple(WEIGHTS)):
    op = rng.choices(ops, [WEIGHTS[one] for one in ops])[0]
    call = Call(op, rng.choice(PATHS + [""] * 8 * (op == "LISTSTATUS")))
    if op == "RENAME":
        call.argument, call.flag = rng.choice(PATHS), rng.choice([None, None, False, True])
    if op in ("CREATE", "APPEND"):
        call.argument = b"%d" % number + b";" * rng.randint(1, 9)
    if op in ("CREATE", "DELETE"):
        call.flag = rng.random() < 0.6
    return call


def status_of(entry):
    return DIRECTORY if entry["type"] == "DIRECTORY" else entry["length"]


def perform(fs, root, call):
    parameters = {}
    if call.op == "RENAME":
        parameters["destination"] = root + call.argument
        if call.flag is not None:
            parameters["renameoptions"] = "OVERWRITE" if call.flag else "NONE"
    elif call.flag is not None:
        parameters["overwrite" if call.op == "CREATE" else "recursive"] = str(call.flag).lower()
    response = fs.call(call.op, root + call.path, None if call.op == "RENAME" else call.argument, **parameters)
    assert response.status < 500, (call, response)
    if response.status >= 400:
        error = EXCEPTIONS.get(response.outcome, FAILED)
        if response.outcome == "AccessControlException" and b"(is not a directory)" in response.body:
            error = False if call.op == "DELETE" else NOT_FOUND  # how HDFS reports a path below a file
        return False if call.op == "RENAME" else error
    match call.op:
        case "OPEN":
            return response.body
        case "GETFILESTATUS":
            return status_of(response.json["FileStatus"])
        case "LISTSTATUS":
            return {entry["pathSuffix"]: status_of(entry) for entry in response.json["FileStatuses"]["FileStatus"]}
    return response.outcome is not False


def record(gateways, root, seed, ops, clients):
    """Fill a new `root`, let the clients race, and read all that they have left."""
    rng, clock, history = random.Random(seed), itertools.count(), []
    barrier = threading.Barrier(clients, timeout=120)

    def run(call, number=0):
        call.start = next(clock)
        call.result = perform(gateways[number % len(gateways)], root, call)
        call.end = next(clock)
        history.append(call)
        return call.result

    def client(number, calls):
        barrier.wait()
        for call in calls:
            run(call, number)

    def read_all(path):
        listing = run(Call("LISTSTATUS", path))
        for name, status in {} if listing in ERRORS else listing.items():
            if status == DIRECTORY:
                read_all(f"{path}/{name}")
            else:
                run(Call("OPEN", f"{path}/{name}"))

    assert gateways[0].call("DELETE", root, recursive="true").status == 200
    assert gateways[0].call("MKDIRS", root).outcome is True
    numbers = itertools.count()
    for _ in range(4):
        run(generate(rng, next(numbers), ("CREATE", "MKDIRS")))
    scripts = [[generate(rng, next(numbers), ops) for _ in range(CALLS // clients)] for _ in range(clients)]
    with concurrent.futures.ThreadPoolExecutor(clients) as pool:
        list(pool.map(client, range(clients), scripts))
    read_all("")
    return history


def check_histories(gateways, root, seeds, shows_writers=False, ops=tuple(WEIGHTS), clients=4):
    """A seed fixes the calls, but not their timing."""
    raced = set()
    for seed in seeds:
        history = record(gateways, root, seed, ops, clients)
        wrong = unexplained(history, shows_writers)
        assert not wrong, "\n".join([f"seed {seed}: {wrong}", *(str(one) for one in history if one.start <= wrong.end)])
        overlapping = [one for one in history if one.end > one.start + 1 or clients == 1]
        raced.update(one.op for one in overlapping if one.result not in (False, *ERRORS))
    assert raced == set(ops), raced
