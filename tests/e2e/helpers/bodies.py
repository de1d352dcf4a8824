"""Bodies of objects. A test that fills a drive, or looks for bytes on it, needs incompressible or dense ones.

Tests of crashes and power cuts use `drawn`, whose counterpart for the simulators is tests/sim/sim_body.h.
"""

import contextlib
import ctypes
import functools
import io
import random
import sqlite3
import struct
import tarfile

from helpers.units import MIB

PAGE = 4096
CELL = 64 << 10
UNIT = 256 << 10


def incompressible(size, seed=0):
    return random.Random(seed).randbytes(size)


@functools.cache
def _log():
    generator = random.Random(0)
    lines = (f'{number:06} "GET /photos/{generator.randrange(1000)}.jpg" 200 client\n' for number in range(30_000))
    return "".join(lines).encode()[: MIB - 1]  # so that no two frames are equal


def compressible(size, seed=0):
    """Like a log file. It shrinks to less than a quarter."""
    return (f"{seed}\n".encode() + _log() * (size // len(_log()) + 1))[:size]


def mixed(size, seed=0):
    """Runs of the two other kinds, which are not aligned with frames. It begins with a compressible one."""
    body, generator = bytearray(compressible(size, seed)), random.Random(seed)
    for start in range(200_000, size, 350_000):
        body[start : start + 150_000] = generator.randbytes(min(150_000, size - start))
    return bytes(body)


KINDS = (incompressible, compressible, mixed)


# Shapes. Each function takes a size and a random generator.


@functools.cache
def _pool():
    return incompressible(13 * MIB, 5)


def _noise(size, generator):
    """Cheaper than new noise, so that the server and not the client limits the load."""
    start = generator.randrange(MIB)
    return _pool()[start : start + size] if size <= 12 * MIB else generator.randbytes(size)


def _text(size, generator):
    return generator.choice([compressible, mixed])(size, generator.getrandbits(32))


def _blank(size, generator):
    return generator.choice([b"\0", b"\0", b"\0", b"\xff"]) * size


def _run(size, generator):
    """A few bytes, about one to four pages, or any length."""
    pages = [count * PAGE + generator.randint(-1, 1) for count in range(1, 5)]
    lengths = [generator.randint(1, 64), *pages, *(generator.randint(0, size) for _ in range(3))]
    return _blank(min(generator.choice(lengths), size), generator)


def _filler(size, generator):
    """Mostly noise, which is stored as it is, so that the drives get the shape too."""
    return (_text if generator.randrange(6) == 0 else _noise)(size, generator)


def _head(size, generator):
    run = _run(size, generator)
    return run + _filler(size - len(run), generator)


def _tail(size, generator):
    run = _run(size, generator)
    return _filler(size - len(run), generator) + run


def _unit_ends(size, data_shards):
    """docs/internals/formats/drives.md#erasure-coding"""
    last_stripe = size - size % (data_shards * UNIT)
    last_unit = max(-((last_stripe - size) // (data_shards * PAGE)) * PAGE, PAGE)
    return [*range(UNIT, last_stripe + 1, UNIT), *range(last_stripe + last_unit, size, last_unit)]


def _runs(size, generator):
    """They end at the ends of pages, cells or units, begin there, or cross them. Shards and blocks end with a unit."""
    body = bytearray(_filler(size, generator))
    units = _unit_ends(size, generator.randint(1, 6))
    ends = [*generator.choice([range(PAGE, size, PAGE), range(CELL, size, CELL), units, units]), size]
    run = _run(size, generator)[: ends[0] * 3 // 16]  # a quarter would be compressed
    before = generator.choice([len(run), len(run), len(run) // 2, 0])
    for end in ends:
        body[end - before : end - before + len(run)] = run
    return bytes(body[:size])


# Files, which zeros pad to the given size. There are few of each, so they are also identical objects.


def _tar(size, generator):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        while (room := size - tarfile.RECORDSIZE - out.tell()) > 0:
            member = tarfile.TarInfo(f"file-{out.tell()}")
            member.size = min(generator.randint(1, size // 2), room)
            archive.addfile(member, io.BytesIO(_noise(member.size, generator)))
    return out.getvalue()


def _sqlite(size, generator):
    """Its last pages are free, and erased."""
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.executescript("PRAGMA secure_delete = ON; CREATE TABLE photos (data)")
        database.executemany("INSERT INTO photos VALUES (?)", ([_noise(size // 10, generator)] for _ in range(9)))
        database.execute("DELETE FROM photos WHERE rowid = 9")
        database.commit()
        return database.serialize()


def _zstd(size, generator):
    library = ctypes.CDLL("libzstd.so.1")  # Python has a module only from 3.14 on
    library.ZSTD_compress.restype = ctypes.c_size_t
    plain = _text(size // 8, generator) + _noise(size * 7 // 8, generator)
    out = ctypes.create_string_buffer(size + CELL)
    stored = library.ZSTD_compress(out, ctypes.c_size_t(len(out)), plain, ctypes.c_size_t(len(plain)), 1)
    assert stored <= len(out), "zstd reports an error"
    return out.raw[:stored] + struct.pack("<II", 0x184D2A50, max(size - stored - 8, 0))  # a skippable frame pads it


@functools.lru_cache(64)
def _file_of(write, size, variant):
    return write(size, random.Random(variant))[:size].ljust(size, b"\0")


def _file(size, generator):
    return _file_of(generator.choice([_tar, _sqlite, _zstd]), size, generator.randrange(2))


def _shared(size, generator):
    return dense(size, generator.randrange(2))


_SHAPES = (_noise, _text, _text, _blank, _head, _tail, _tail, _tail, _runs, _runs, _file, _file, _shared)


def drawn(size, seed):
    """Noise, text, zeros or 0xFF as the body, its head, its tail or runs in it, or a tar, SQLite or zstd file.

    Other seeds may give the same body, so the test must know the write by its metadata.
    """
    generator = random.Random(seed)
    return generator.choice(_SHAPES)(size, generator)


def _stamped(body, seed):
    stamp = seed.to_bytes(8, "little")[: len(body)]
    at = (len(body) - len(stamp)) // 3
    return body[:at] + stamp + body[at + len(stamp) :]


def distinct(size, seed):
    """As drawn, for a test that knows a write by its body: from 8 bytes on, no other seed gives the same."""
    return _stamped(drawn(size, seed), seed)


def dense(size, seed):
    """Distinct too, and takes its full size on the drives: noise with a short head or tail."""
    generator = random.Random(seed)
    run = _run(size, generator)[: min(size * 3 // 16, 3 * PAGE)]
    noise = _noise(size - len(run), generator)
    return _stamped(run + noise if generator.randrange(3) == 0 else noise + run, seed)


def own_file(size, seed, drives, backup):
    """A backup, or at most `size` bytes from the start of a segment or Raft log that these drives have now.

    An open segment can so become a record of itself, as when a server's directory is copied into one of its buckets.
    """
    generator = random.Random(seed)
    pattern = generator.choice(["segments/*.seg", "segments/*.seg", "meta/log/*", None])
    paths = [path for drive in drives for path in drive.glob(pattern)] if pattern else []
    if paths:
        newest = sorted(paths, key=lambda path: path.name)[-4 * len(drives) :]
        with contextlib.suppress(FileNotFoundError), generator.choice(newest).open("rb") as file:
            return file.read(size)
    return backup
