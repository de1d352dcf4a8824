"""icechunk_writers.py WRITERS COMMITS ACCESS_KEY SECRET_KEY URL...: commit to one Icechunk repository from racing
threads, expire its history, collect the garbage, and print what it holds at each step.
"""

import concurrent.futures
import datetime
import json
import sys
import threading
import time

import icechunk
import numpy
import zarr

CHUNK_VALUES = 50_000  # too many to be inlined, by Icechunk or by Shale
writers, commits = map(int, sys.argv[1:3])
access_key, secret_key, *urls = sys.argv[3:]
barrier = threading.Barrier(writers, timeout=300)


def storage(number):
    return icechunk.s3_storage(
        bucket="arrays",
        prefix="weather",
        endpoint_url=urls[number % len(urls)],
        allow_http=True,
        force_path_style=True,
        region="us-east-1",
        access_key_id=access_key,
        secret_access_key=secret_key,
    )


def values(writer, commit):
    return numpy.random.default_rng([writer, commit]).random(CHUNK_VALUES)


def write(writer):
    """Each commit replaces the writer's own row. Returns the ids of the snapshots."""
    repository, snapshots = icechunk.Repository.open(storage(writer)), []
    for commit in range(commits):
        session = repository.writable_session("main")
        zarr.open_array(session.store, path="rows")[writer] = values(writer, commit)
        barrier.wait()  # all writers now compete for the same parent
        snapshots.append(session.commit(f"{writer} {commit}", rebase_with=icechunk.ConflictDetector()))
        barrier.wait()
    return snapshots


def holds(repository, writer, commit, **version):
    rows = zarr.open_array(repository.readonly_session(**version).store, path="rows", mode="r")
    return numpy.array_equal(rows[writer], values(writer, commit))


def history(repository):
    return [snapshot.message for snapshot in repository.ancestry(branch="main")]


session = icechunk.Repository.create(storage(0)).writable_session("main")
zarr.create_array(session.store, name="rows", shape=(writers, CHUNK_VALUES), chunks=(1, CHUNK_VALUES), dtype="f8")
session.commit("empty")
with concurrent.futures.ThreadPoolExecutor(writers) as pool:
    snapshots = list(pool.map(write, range(writers)))

reader = icechunk.Repository.open(storage(1))
report = {"history": history(reader)}
report["intact_snapshots"] = sum(
    holds(reader, writer, commit, snapshot_id=snapshot)
    for writer in range(writers)
    for commit, snapshot in enumerate(snapshots[writer])
)

time.sleep(1)  # S3 gives times in whole seconds
now = datetime.datetime.now(datetime.UTC)
reader.expire_snapshots(now)
report["deleted_chunks"] = reader.garbage_collect(now).chunks_deleted

reader = icechunk.Repository.open(storage(2))
report["remaining_history"] = history(reader)
report["intact_rows"] = sum(holds(reader, writer, commits - 1, branch="main") for writer in range(writers))
print(json.dumps(report))
