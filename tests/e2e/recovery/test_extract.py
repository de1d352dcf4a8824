"""shale extract: what its exit status promises, what it reads, and --recursive (docs/operate/offline-tools.md)."""

import fcntl
import json
import os
import random
import re
import resource
import shutil
import signal
import subprocess
import types

import pytest
from helpers import packing
from helpers.commands import admin, run_shale, shale, shale_bytes
from helpers.damage import flip
from helpers.offline import files_below, fingerprint
from helpers.server import BINARY, Server
from helpers.units import MIB
from helpers.wire import request


def content(seed, size):
    """No two have a run of bytes in common, so that a test can find one on the drives."""
    return random.Random(seed).randbytes(size)


ENCRYPTED = {"x-amz-server-side-encryption": "AES256"}
PLAIN = {
    "empty": b"",
    "inline": b"a few bytes",
    "docs/block": content(1, 70_000),
    "docs/100% \u00e9t\u00e9 *?.txt": content(2, 20_000),
    "docs/compressed": b"a line of a log\n" * 40_000,
    "docs/zeros at the end": content(3, 700_000) + bytes(16 << 10),
    **{f"packed/{number:02}": content(10 + number, 16_000) for number in range(20)},
}
SECRET = {"secret/inline": b"hidden", "secret/packed": content(4, 8000), "secret/block": content(5, 200_000)}
PARTS = [content(6, 5 * MIB), content(7, 30_000)]
OBJECTS = PLAIN | SECRET | {"parts": b"".join(PARTS)}
AWKWARD_KEYS = [
    *("..", ".", "../escaped", "../../../../escaped", "x/../../../../../escaped", "x/./y", "x/y", "x//y", "/x/y"),
    *("/", "//", "a", "a.txt", "a/b", "a/b/c", "a/", "folder/", "folder/file", "A", "-rf", "report.jsonl"),
    *("line\nbreak", "line_break", "line\tbreak", "\x1b[2J", "\u009b", "\x7f", "back\\slash", 'quote"'),
    *("n" * 255, "n" * 256, "n" * 257, "\u20ac" * 300, "n" * 300 + "/file", "d/" * 511 + "f", "/" * 1024),
]


def put(server, bucket, key, body, headers=None):
    assert request(server, "PUT", bucket, key, body=body, headers=headers).status == 200, key


def upload(s3, bucket, key, parts, completes=True):
    name = {"Bucket": bucket, "Key": key}
    name["UploadId"] = s3.create_multipart_upload(**name)["UploadId"]
    tags = [
        {"PartNumber": number, "ETag": s3.upload_part(**name, PartNumber=number, Body=part)["ETag"]}
        for number, part in enumerate(parts, 1)
    ]
    if completes:
        s3.complete_multipart_upload(**name, MultipartUpload={"Parts": tags})


def awkward_body(key):
    return b"" if key == "folder/" else content(key, 20_000)


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    folder = tmp_path_factory.mktemp("extract")
    server = Server([folder / f"drive-{index}" for index in range(3)], folder / "server.log", packing.SOON)
    try:
        s3 = server.start().client()
        admin(server, "rebalance", "pause")
        for bucket in ("data", "names", "history"):
            s3.create_bucket(Bucket=bucket)
        for key, body in (PLAIN | SECRET).items():
            put(server, "data", key, body, ENCRYPTED if key in SECRET else None)
        packing.resume(server)
        upload(s3, "data", "parts", PARTS)
        for key in AWKWARD_KEYS:
            put(server, "names", key, awkward_body(key))

        s3.put_bucket_versioning(Bucket="history", VersioningConfiguration={"Status": "Enabled"})
        for key in ("small now", "deleted", "retried"):
            put(server, "history", key, content(8, 40_000))
        admin(server, "snapshot", "create", "history", "nightly")
        put(server, "history", "small now", b"the current contents")
        s3.delete_object(Bucket="history", Key="deleted")
        upload(s3, "history", "retried", [content(9, 30_000)], completes=False)
        packing.wait_until_packed([server], 21)
        server.stop()
    finally:
        server.kill9()
    return server.directories


@pytest.fixture
def drives(original, tmp_path):
    """Tests change segments and indexes only; the logs are large."""
    copies = [tmp_path / drive.name for drive in original]
    for source, target in zip(original, copies, strict=True):
        shutil.copytree(source, target, copy_function=os.link, ignore=shutil.ignore_patterns("segments"))
        shutil.copytree(source / "segments", target / "segments")
    return copies


def extract(drives, prefix, output, *flags, status=0):
    """The numbers of the summary, the messages, and the lines that the run added to the report."""
    report = output / "report.jsonl"
    start = report.stat().st_size if report.exists() else 0
    code, out, errors = shale_bytes("extract", "--recursive", *flags, *drives, prefix, "-o", output)
    assert code == status, errors
    numbers = {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", out.decode())}
    lines = [json.loads(line) for line in report.read_bytes()[start:].splitlines()]
    return types.SimpleNamespace(**numbers, errors=errors, lines=lines)


def destroy(drives, body):
    """Damage two of the three shards of a block of one stripe."""
    for needle in (body[:1000], body[-1000:]):
        [(path, at)] = [
            (path, at)
            for drive in drives
            for path in drive.glob("segments/*")
            if (at := path.read_bytes().find(needle)) >= 0
        ]
        flip(path, at)


def test_a_bucket_with_objects_of_every_kind_is_copied(original, tmp_path):
    before = [fingerprint(drive / name) for drive in original for name in ("index", "segments")]
    run = extract(original, "data", tmp_path / "out")
    assert files_below(tmp_path / "out/verified/data") == OBJECTS
    assert (run.verified, run.unverified, run.renamed, run.unchanged) == (len(OBJECTS), 0, 0, 0)
    assert {line["key"]: line["file"] for line in run.lines} == {key: f"verified/data/{key}" for key in OBJECTS}
    assert "extracting: " in run.errors
    assert [fingerprint(drive / name) for drive in original for name in ("index", "segments")] == before


@pytest.mark.parametrize("prefix", ["docs/", "docs/block", "p"])
def test_a_prefix_is_copied(original, tmp_path, prefix):
    extract(original[1:], f"data/{prefix}", tmp_path / "out")
    wanted = {key: body for key, body in OBJECTS.items() if key.startswith(prefix)}
    assert files_below(tmp_path / "out/verified/data") == wanted


def test_the_segments_are_scanned_only_if_the_indexes_fail(drives, tmp_path):
    obstacle = drives[0] / "segments" / f"{0xFFFF:016x}.seg"
    obstacle.mkdir()  # which no scan gets past
    for key in ("docs/block", "packed/07", "parts", "secret/block", "inline"):
        assert shale_bytes("extract", "-o", "-", *drives, f"data/{key}") == (0, OBJECTS[key], "")
    extract(drives, "data", tmp_path / "indexed")
    for drive in drives[:2]:
        shutil.rmtree(drive / "index")
    run = extract(drives, "data/docs/", tmp_path / "scanned", status=3)
    assert run.failed >= 3 and (run.lost, run.errors.count("cannot complete the scan")) == (0, 1)
    obstacle.rmdir()
    extract(drives, "data", tmp_path / "scanned")
    assert files_below(tmp_path / "scanned/verified/data") == OBJECTS


def test_an_index_that_names_other_records_is_not_believed(drives, tmp_path):
    first, second = (next(drive.glob("index/*/")) for drive in drives[:2])
    first.rename(tmp_path / "swap")
    second.rename(first)
    (tmp_path / "swap").rename(second)
    extract(drives, "data", tmp_path / "out")
    assert files_below(tmp_path / "out/verified/data") == OBJECTS


def test_a_second_run_writes_only_what_is_missing_or_different(drives, tmp_path):
    output = tmp_path / "out"
    extract(drives, "data", output)
    folder = output / "verified/data"
    (folder / "inline").unlink()
    os.truncate(folder / "parts", 5 * MIB)
    times = (folder / "docs/compressed").stat()
    flip(folder / "docs/compressed", 1000)
    os.utime(folder / "docs/compressed", ns=(times.st_atime_ns, times.st_mtime_ns))
    shutil.copy2(folder / "packed/01", folder / "packed/02")
    (output / ".shale-partial").write_bytes(b"left by a kill")
    with open(output / ".shale-receipts", "ab") as receipts:
        receipts.write(b"torn")
    destroy(drives, OBJECTS["docs/block"])  # so it cannot have been read again

    run = extract(drives, "data", output)
    assert {line["key"] for line in run.lines} == {"inline", "parts", "docs/compressed", "packed/02"}
    assert files_below(folder) == OBJECTS and not (output / ".shale-partial").exists()
    run = extract(drives, "data", output)
    assert (run.verified, run.unchanged, run.lines) == (len(OBJECTS), len(OBJECTS), [])


def test_a_file_of_an_earlier_version_is_not_taken_for_done(new_server, tmp_path):
    server = new_server()
    for version in range(2):
        request(server.start(), "PUT", "data")
        put(server, "data", "key", content(version, 30_000))
        server.stop()
        extract(server.directories, "data", tmp_path / "out")
        assert files_below(tmp_path / "out/verified/data") == {"key": content(version, 30_000)}


@pytest.mark.parametrize("is_killed", [False, True])
def test_a_write_that_is_cut_off_leaves_no_file_under_the_key(original, tmp_path, is_killed):
    def limit_files():
        signal.signal(signal.SIGXFSZ, signal.SIG_DFL if is_killed else signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        resource.setrlimit(resource.RLIMIT_FSIZE, (5 * MIB + 100, 5 * MIB + 100))

    output = tmp_path / "out"
    words = [BINARY, "extract", "--tmp", tmp_path, "-r", *original, "data", "-o", output]
    done = subprocess.run(words, capture_output=True, preexec_fn=limit_files, check=False)
    assert done.returncode == (-signal.SIGXFSZ if is_killed else 3), done.stderr
    copies = files_below(output / "verified/data")
    assert "parts" not in copies and copies.items() < OBJECTS.items()
    assert extract(original, "data", output).unchanged == len(copies) > 0
    assert files_below(output / "verified/data") == OBJECTS


def test_a_lost_object_is_reported_and_the_others_are_copied(drives, tmp_path):
    destroy(drives, OBJECTS["docs/block"])
    output, others = tmp_path / "out", {key: body for key, body in OBJECTS.items() if key != "docs/block"}
    run = extract(drives, "data", output, status=2)
    [line] = (line for line in run.lines if line["kind"] != "verified")
    assert (line["kind"], line["key"]) == ("lost", "docs/block") and "lost: bytes 0 to 69999" in line["why"]
    assert "data/docs/block: lost" in run.errors
    for _ in range(2):
        assert extract(drives, "data", output, "--holes", status=2).lost == 1
    assert files_below(output / "incomplete/data") == {"docs/block": bytes(70_000)}
    assert files_below(output / "verified/data") == others


def test_ciphertext_never_takes_the_place_of_an_object(original, tmp_path):
    output = tmp_path / "out"
    extract(original, "data/secret/", output)
    extract(original, "data/secret/", output, "--ciphertext")
    assert extract(original, "data/secret/", output, "--ciphertext").unchanged == len(SECRET)
    assert files_below(output / "verified/data") == SECRET
    stored = files_below(output / "ciphertext/data")
    assert stored.keys() == SECRET.keys() and all(len(stored[key]) > len(SECRET[key]) for key in SECRET)

    output = tmp_path / "by records"
    [line] = extract(original, "data/secret/", output, "--no-metadata", status=3).lines
    assert (line["kind"], line["key"]) == ("failed", "secret/block") and "--ciphertext" in line["why"]
    extract(original, "data/secret/", output, "--no-metadata", "--ciphertext", status=1)
    assert files_below(output / "ciphertext/data") == {"secret/block": stored["secret/block"]}


def test_without_metadata_every_file_is_unverified(drives, tmp_path):
    for drive in drives:
        shutil.rmtree(drive / "meta")
    output = tmp_path / "out"
    wanted = {key: body for key, body in OBJECTS.items() if key.startswith("docs/")}
    for unchanged in (0, len(wanted)):
        run = extract(drives, "data/docs/", output, status=1)
        assert (run.verified, run.unverified, run.unchanged) == (0, len(wanted), unchanged)
        assert all("found by record headers" in line["why"] for line in run.lines)
        assert "up to 16 KiB are omitted" in run.errors
    assert files_below(output / "unverified/data") == wanted and not (output / "verified").exists()


def test_only_the_metadata_proves_which_write_is_the_object(original, tmp_path):
    output, old = tmp_path / "out", content(8, 40_000)
    extract(original, "history", output)
    extract(original, "history", output, "--snapshot", "nightly")
    assert files_below(output / "verified/history") == {"small now": b"the current contents", "retried": old}
    assert files_below(output / "verified/history@nightly") == {"small now": old, "deleted": old, "retried": old}
    assert shale_bytes("extract", "-o", "-", *original, "history/deleted")[:2] == (2, b"")

    for key in ("small now", "deleted", "retried"):
        said = shale("extract", "--no-metadata", "-o", tmp_path / key, *original, f"history/{key}", status=1)
        assert "replaced or deleted since" in said and (tmp_path / key).exists()
    assert extract(original, "history", output, "--no-metadata", status=1).other_writes == 1
    [other] = (output / "other-writes/history/retried").iterdir()
    assert {other.read_bytes(), (output / "unverified/history/retried").read_bytes()} == {old, content(9, 30_000)}


def test_metadata_without_a_majority_proves_nothing(drives, tmp_path):
    for drive in drives[1:]:
        shutil.rmtree(drive / "meta")
    status, out, errors = shale_bytes("extract", "-o", "-", *drives, "data/inline")
    assert (status, out) == (1, OBJECTS["inline"]) and "may be out of date" in errors
    run = extract(drives, "data", tmp_path / "out", status=1)
    assert all("may be out of date" in line["why"] for line in run.lines)
    assert files_below(tmp_path / "out/unverified/data") == OBJECTS


@pytest.mark.parametrize("flags", [(), ("--no-metadata",)])
@pytest.mark.parametrize("first", ["names", "names/a/b/"])
def test_every_key_gets_a_file_of_its_own_inside_the_directory(original, tmp_path, flags, first):
    output = tmp_path / "1/2/3/4/out"
    output.parent.mkdir(parents=True)
    status, folder = (1, "unverified") if flags else (0, "verified")
    places = {}
    for prefix in (first, "names"):
        run = extract(original, prefix, output, *flags, status=status)
        for line in run.lines:
            if line["kind"] == "moved":
                [key] = (key for key, place in places.items() if place == line["from"])
            else:
                key = line["key"]
            places[key] = line["file"]
    if not flags:
        assert (output / places.pop("folder/")).is_dir()
    assert places.keys() == set(AWKWARD_KEYS) - {"folder/"}
    for key, place in places.items():
        assert (output / place).read_bytes() == awkward_body(key), key
    kept = {key for key, place in places.items() if place == f"{folder}/names/{key}"}
    assert kept >= {"x/y", "a/b/c", "a.txt", "A", "-rf", "line_break", "back\\slash", "n" * 255, "d/" * 511 + "f"}
    assert run.renamed == len(places) - len(kept)
    assert all(place.isprintable() for place in places.values())

    files = subprocess.run(["find", tmp_path, "-type", "f"], capture_output=True, text=True, check=True).stdout
    assert sorted(files.splitlines()) == sorted(
        str(output / name) for name in [*places.values(), "report.jsonl", ".shale-receipts"]
    )
    assert extract(original, "names", output, *flags, status=status).lines == []
    subprocess.run(["rm", "-r", output], check=True)


def test_a_key_that_equals_a_substitute_does_not_overwrite_it(new_server, tmp_path):
    server = new_server()
    server.start().client().create_bucket(Bucket="data")
    put(server, "data", "..", b"first")
    server.stop()
    [line] = extract(server.directories, "data", tmp_path / "out").lines
    put(server.start(), "data", line["file"].rpartition("/")[2], b"second")
    server.stop()
    extract(server.directories, "data", tmp_path / "out")
    assert sorted(files_below(tmp_path / "out/verified/data").values()) == [b"first", b"second"]


def test_links_in_the_directory_are_not_followed(original, tmp_path):
    folder, outside = tmp_path / "out/verified/names", tmp_path / "outside"
    folder.mkdir(parents=True)
    outside.mkdir()
    (folder / "x").symlink_to(outside)
    (folder / "A").symlink_to(outside / "file")
    run = extract(original, "names/x/y", tmp_path / "out", status=3)
    assert [(line["kind"], line["key"]) for line in run.lines] == [("failed", "x/y")]
    extract(original, "names/A", tmp_path / "out")
    assert not list(outside.iterdir()) and (folder / "A").read_bytes() == awkward_body("A")


def test_a_key_reaches_the_terminal_escaped(drives, tmp_path):
    destroy(drives, awkward_body("\x1b[2J"))
    run = extract(drives, "names/\x1b", tmp_path / "out", status=2)
    assert "names/\\u001b[2J: lost" in run.errors and "\x1b" not in run.errors


def test_a_directory_that_cannot_be_used_is_refused(original, tmp_path):
    (tmp_path / "file").touch()
    with open(tmp_path / ".shale-receipts", "wb") as receipts:
        fcntl.flock(receipts, fcntl.LOCK_EX)
        for output, cause in [(tmp_path, "another run"), (tmp_path / "file", "Not a directory")]:
            done = run_shale("extract", "-r", *original, "data", "-o", output)
            assert done.returncode == 3 and f"cannot write to {output}: {cause}" in done.stderr


@pytest.mark.parametrize("make", [os.mkfifo, os.mkdir, lambda path: os.symlink("elsewhere", path)])
def test_an_output_that_is_not_a_regular_file_is_left_alone(original, tmp_path, make):
    make(output := tmp_path / "output")
    before = output.lstat()
    done = run_shale("extract", *original, "names/\x1b[2J", "-o", output)
    assert done.returncode == 3 and "it is not a regular file" in done.stderr
    assert output.lstat() == before and list(tmp_path.glob("output*")) == [output]
