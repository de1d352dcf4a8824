#!/usr/bin/env python3
"""Remove each sync of the source in turn: a test must then fail.

Every call in kv, meta, storaged, gateway and cli that makes something durable is a site. Each site
has a row in MUTANTS: a name and the test that catches its removal. A site without a row, a row
without a site, and a mutant that survives are failures.

The sources are copied to build/mutants/source, a mutant is one call there replaced by success, and
build/mutants/build has the tests. --changed leaves out the mutants that mutant_cache.py knows.
--check only compares the sites with the rows.

  tests/tools/sync_mutants.py [--list | --check | --changed | NAME...]
"""

import concurrent.futures
import os
import pathlib
import re
import resource
import shutil
import subprocess
import sys
import tempfile
import time

from mutant_cache import MutantCache

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPY = ROOT / "build" / "mutants" / "source"
BUILD = ROOT / "build" / "mutants" / "build"
LAYERS = ("kv", "meta", "storaged", "gateway", "node", "cli")
TEST_SECONDS_MAX = 120

# What makes something durable, and what stands for "it did" in its place. In kv/kv.c and
# kv/memory.c are the wrapper and the double of the simulator, which the tests themselves need.
CALLS = {
    "io_sync": "OK",
    "io_sync_directory": "OK",
    "io_sync_parent": "OK",
    "kv_flush": "OK",
    "fsync": "0",
    "rocksdb_flush": "(void)0",
    "WRITE_DURABLE": "0",
}
NOT_SITES = {"kv/kv.c", "kv/memory.c"}
CALL = re.compile(r"\b(" + "|".join(CALLS) + r")\b(?=(\()?)")
FUNCTION = re.compile(r"^(?:[a-z].*[ *])?([a-z_0-9]+)\(", re.MULTILINE)

# file function[#ordinal of the sites in it]: name, test program with its arguments.
MUTANTS = {
    "node/backup/store_directory.c commit#1": ("backup-file", ["sim_backup", "1", "12", "interrupted"]),
    "node/backup/store_directory.c commit#2": ("backup-name", ["sim_backup", "1", "12", "interrupted"]),
    "storaged/core/catalog.c write_content": ("catalog", ["test_catalog"]),
    "storaged/core/catalog.c write_file": ("catalog-name", ["test_catalog"]),
    "gateway/events/spool_directory.c spool_directory_sync": ("audit-name", ["test_audit_spool"]),
    "kv/parity_file.c sync_directory": ("parity-name", ["test_kv_parity"]),
    "kv/rocks_open.c rocks_flush_db": ("rocks-flush", ["test_kv_rocks"]),
    "kv/rocks_open.c rocks_sync_parent": ("rocks-parent", ["test_kv_rocks"]),
    "meta/group/group_aside.c sweep": ("removed-replica", ["sim_holds", "1", "12", "a_deleted"]),
    "meta/group/group_copy.c flush_on_lane": ("copy-flush", ["test_group"]),
    "meta/group/group_clone.c flush_on_lane": ("clone-flush", ["test_group_clone"]),
    "meta/group/group_clone.c group_clone_make_place#1": ("clone-ranges", ["test_group_clone"]),
    "meta/group/group_clone.c group_clone_make_place#2": ("clone-place", ["test_group_clone"]),
    "meta/register/acceptor_store.c replace_file#1": ("acceptor", ["test_recovery_register"]),
    "meta/register/acceptor_store.c replace_file#2": ("acceptor-name", ["test_recovery_register"]),
    "meta/log/log.c write_once": ("log-write", ["test_meta_log"]),
    "meta/log/log_files.c fill": ("log-segment", ["test_meta_log"]),
    "meta/log/log_files.c log_file_clear_rest": ("log-going-on", ["test_meta_log"]),
    "meta/log/log_files.c log_file_prepare": ("log-directory", ["test_meta_log"]),
    "meta/log/log_files.c tidy_up#1": ("log-recovered", ["test_meta_log"]),
    "meta/log/log_files.c tidy_up#2": ("log-recovered-names", ["test_meta_log"]),
    "meta/replica/server_flush.c flush_on_lane": ("state-flush", ["test_server"]),
    "meta/replica/server_open.c open_identity": ("meta-identity-name", ["test_server"]),
    "meta/replica/server_open.c server_open_store": ("state-created", ["test_server"]),
    "meta/replica/server_open.c make_directories": ("meta-parent", ["test_server"]),
    "meta/replica/server_split.c make_store": ("split-store", ["test_range_groups"]),
    "meta/group/group_replace.c move_store": ("replacement", ["test_redundancy"]),
    "meta/group/group_split.c make_durable_directory": ("range-directories", ["test_range_groups"]),
    "storaged/drive/appender.c sync_written": ("long-record-sync", ["test_storage_life"]),
    "storaged/drive/appender.c write_group": ("record-write", ["test_storage_life"]),
    "storaged/drive/drive_segments.c drive_sync_punches": ("punch", ["test_storage_cut"]),
    "storaged/drive/drive.c write_superblock": ("superblock", ["test_storage_cut"]),
    "storaged/drive/drive.c sync_parent#1": ("drive-parent", ["test_storage_cut"]),
    "storaged/drive/drive.c sync_parent#2": ("drive-parent-fallback", ["test_storage_cut"]),
    "storaged/placement/drives.c drives_make_hidden_folder": ("data-directory", ["test_storage_cut"]),
    "storaged/drive/drive.c open_segments": ("segments-directory", ["test_storage_life"]),
    "storaged/drive/index_copy.c write_batch": ("index-copy", ["test_index_copy"]),
    "storaged/drive/index_rows.c flush_job": ("index-flush", ["test_storage_cut"]),
    "storaged/drive/drive_segments.c write_header": ("segment-header", ["test_storage_cut"]),
    "storaged/drive/drive_segments.c create_segment": ("segment-name", ["test_storage_life"]),
    "storaged/drive/drive_segments.c delete_segment": ("segment-removal", ["test_compaction"]),
    "storaged/drive/drive_segments.c drive_segment_seal": ("seal", ["test_storage_life"]),
    "runtime/small_file.c overwrite": ("small-file", ["test_node"]),
    "runtime/small_file.c update": ("small-file-name", ["test_node"]),
    "node/node_metadata.c write_marker": ("marker-name", ["test_node"]),
}

# Sites without a mutant: why nothing that was acknowledged rests on them.
EXEMPT = {
    "kv/rocks_open.c flushes_despite_compaction": "it repeats the request of rocks_flush_db, which has a mutant",
    "meta/group/group_clone.c group_clone_bound_memory": "it only bounds memory; the final flush covers these rows",
    "meta/group/group_restore.c meta_restore": "storing the incarnation then syncs the same directory",
    "meta/group/group_survey.c group_put_aside": "the next start sets the replica aside again",
    "meta/group/group_retire.c rename_replica": "the next start sets the replica aside again",
    "meta/group/group_drive.c keep_diverged": "the next comparison finds the replica again",
    "meta/group/group_drive.c group_open_replica": "the split syncs the same directory, unless it is killed first",
    "meta/group/group_split.c move_in#1": "opening the replica syncs the same directory",
    "meta/group/group_split.c move_in#2": "a rename is atomic in the simulator; elsewhere it may not be",
    "meta/replica/server_split.c remove_pending": "changes of one directory keep their order in the simulator",
    "meta/replica/server_split.c server_split_recover": "applying the Split again syncs the same directory",
    "meta/client_recovery.c mark_reported": "the replica is reported again",
    "meta/replica/incarnation_file.c meta_incarnation_store#1": "the write syncs it too, unless it is killed first",
    "meta/replica/incarnation_file.c meta_incarnation_store#2": "the next start removes the file again",
    "meta/replica/incarnation_file.c incarnation_forget": "an operator runs the command again",
    "meta/group/group_recover.c reinstate": "the announcement of the recovery syncs the same directory",
    "meta/group/group_recover.c reinstate_ranges": "the range stays set aside, and the root reports it as down",
    "meta/group/group_replace.c group_replace": "storing the incarnation then syncs the same directory",
    "meta/group/group_replace.c complete": "in the simulator, move_store has synced the rename that commits",
    "runtime/small_file.c small_file_write_twice": "the next start replaces or removes the outdated copy again",
    "meta/log/log_files.c log_file_repeat_header": "the next start writes the copy again",
    "meta/log/log.c delete_segment": "changes of one directory keep their order in the simulator; others may not",
    "storaged/drive/drive_index.c drive_index_condemn": "an index that is forgotten to be damaged is found so again",
    "storaged/drive/drive_health.c drive_check_writes": "it tests the drive; nothing reads the block",
    "storaged/drive/drive.c move_aside#1": "a rename is atomic in the simulator; elsewhere it may not be",
    "storaged/drive/drive.c move_aside#2": "changes of one directory keep their order in the simulator; others may not",
    "storaged/drive/drive.c remove_notes": "changes of one directory keep their order in the simulator; others may not",
    "storaged/drive/drive_file.c drive_file_remove": "the next start removes the file again",
    "cli/offline_main.c close_output": "a copy for the operator, from drives that stay as they are",
    "cli/import/drives/minio_activity.c write_canary#1": "without its canary, the next start asks the operator",
    "cli/import/drives/minio_activity.c write_canary#2": "likewise",
}


class Site:
    def __init__(self, path, function, start, end, call):
        self.path, self.function, self.start, self.end, self.call = path, function, start, end, call
        self.key = f"{path} {function}"


def end_of_call(text, at):
    depth = 0
    while True:
        depth += {"(": 1, ")": -1}.get(text[at], 0)
        at += 1
        if depth == 0:
            return at


def without_comments(text):
    return re.sub(r"/\*.*?\*/", lambda match: re.sub(r"[^\n]", " ", match[0]), text, flags=re.DOTALL)


def sites_of(path):
    text = without_comments((ROOT / path).read_text())
    found = []
    for match in CALL.finditer(text):
        function = None
        for head in FUNCTION.finditer(text, 0, match.start()):
            function = head[1]
        if match[1] != "WRITE_DURABLE" and match[2] is None:
            continue
        end = end_of_call(text, match.end(1)) if match[2] else match.end(1)
        found.append(Site(path, function, match.start(), end, match[1]))
    for site in found:
        same = [other for other in found if other.function == site.function]
        if len(same) > 1:
            site.key += f"#{same.index(site) + 1}"
    return found


def all_sites():
    paths = [path.relative_to(ROOT) for layer in LAYERS for path in sorted((ROOT / layer).rglob("*.c"))]
    paths.append(pathlib.Path("runtime/small_file.c"))
    return [site for path in paths if str(path) not in NOT_SITES for site in sites_of(path)]


def copy_tree():
    listed = subprocess.run(
        ["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT, check=True, capture_output=True, text=True
    ).stdout.split("\n")
    wanted = {name for name in listed if name and (ROOT / name).is_file()}
    for name in wanted:
        source, target = ROOT / name, COPY / name
        if not target.exists() or target.read_bytes() != source.read_bytes():
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, target)
    for path in list(COPY.rglob("*")):
        if path.is_file() and str(path.relative_to(COPY)) not in wanted:
            path.unlink()


def run(command, **options):
    return subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False, **options
    )


def build(targets):
    if not (BUILD / "build.ninja").exists():
        made = run(
            [
                "cmake",
                "-S",
                COPY,
                "-B",
                BUILD,
                "-G",
                "Ninja",
                "-DCMAKE_BUILD_TYPE=None",  # optimized like a release, without debug information
                "-DCMAKE_C_FLAGS=-O2 -w",
                "-DCMAKE_C_COMPILER_LAUNCHER=ccache",
                "-DCMAKE_CXX_COMPILER_LAUNCHER=ccache",
                f"-DCMAKE_EXE_LINKER_FLAGS={'-fuse-ld=mold' if shutil.which('mold') else ''}",
            ]
        )
        if made.returncode != 0:
            sys.exit(made.stdout)
    made = run(["ninja", "-C", BUILD, *targets])
    if made.returncode != 0:
        sys.exit(f"sync_mutants: does not compile\n{made.stdout}")


def program_of(test):
    return next((path for path in (BUILD / "tests").rglob(test[0]) if path.is_file()), None)


def run_test(test, seconds):
    """Run a test program until its first failing case. It cannot clean up then, so it gets its own TMPDIR.

    `seconds` limits its processor time, so that a busy machine does not make a mutant look caught. The program `shale`
    stands for end-to-end tests, and its arguments are those of pytest.
    """
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    with tempfile.TemporaryDirectory() as folder:
        environment = os.environ | {"CMOCKA_TEST_ABORT": "1", "TMPDIR": folder}
        program = [program_of(test)] if test[0] != "shale" else [ROOT / "build/venv/bin/python", "-B", "-m", "pytest"]
        wrapper = [ROOT / "tests/tools/with_fast_malloc.sh"] if test[0].startswith("sim_") else []
        command = ["prlimit", f"--cpu={seconds}", *wrapper, *program, *test[1:]]
        return run(command, timeout=10 * seconds, cwd=COPY, env=environment | {"SHALE_BINARY": str(BUILD / "shale")})


def passes(test):
    try:
        return run_test(test, TEST_SECONDS_MAX).returncode == 0
    except subprocess.TimeoutExpired:
        return False


def try_mutant(site, name, test):
    """True when the test fails without the sync."""
    target = COPY / site.path
    original = target.read_text()
    begun = time.monotonic()
    try:
        target.write_text(original[: site.start] + CALLS[site.call] + original[site.end :])
        build([test[0]])
        caught = not passes(test)
    finally:
        target.write_text(original)
    print(
        f"sync.{name}: {'caught' if caught else 'NOT CAUGHT'} "
        f"({time.monotonic() - begun:.0f} s, {site.key}, {test[0]})",
        flush=True,
    )
    return caught


def chosen_names(arguments: list[str], known: list[str]) -> list[str]:
    names = [argument for argument in arguments if argument != "--changed"]
    if unknown := [name for name in names if name not in known]:
        sys.exit(f"unknown mutant or option: {' '.join(unknown)}; --list prints the mutants")
    return names or known


def open_cache() -> MutantCache:
    build(["build.ninja"])  # brings compile_commands.json up to date
    return MutantCache(COPY, BUILD)


def main(arguments):
    sites = {site.key: site for site in all_sites()}
    missing = [key for key in sites if key not in MUTANTS and key not in EXEMPT]
    stale = [key for key in (*MUTANTS, *EXEMPT) if key not in sites]
    if "--list" in arguments:
        for key in sites:
            name, test = MUTANTS.get(key, ("-", [EXEMPT.get(key, "?")]))
            print(f"{key:48} {name:24} {' '.join(test)}")
        return 0
    for key in missing:
        print(f"sync_mutants: no mutant for {key}")
    for key in stale:
        print(f"sync_mutants: no such site: {key}")
    if "--check" in arguments:
        return 1 if missing or stale else 0
    copy_tree()
    names = chosen_names(arguments, [row[0] for row in MUTANTS.values()])
    cache = open_cache()
    chosen = {key: row for key, row in MUTANTS.items() if key in sites and row[0] in names}
    if "--changed" in arguments:
        chosen = {key: row for key, row in chosen.items() if not cache.was_caught(key, sites[key].path, row[1])}
    tests = {row[1][0]: row[1] for row in chosen.values()}
    build(["build.ninja", *sorted(tests)])
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        passed = dict(zip(tests, pool.map(passes, tests.values()), strict=True))
    broken = [name for name in tests if not passed[name]]
    if broken:
        sys.exit(f"sync_mutants: fails without a mutant: {' '.join(broken)}")
    survived = []
    for key, (name, test) in chosen.items():
        caught = try_mutant(sites[key], name, test)
        cache.record(key, sites[key].path, test, caught)
        survived += [] if caught else [name]
    print(f"sync_mutants: {len(chosen)} mutants, {len(names) - len(chosen)} unchanged, {len(survived)} survived")
    return 1 if survived or missing or stale else 0


if __name__ == "__main__":
    os.chdir(ROOT)
    sys.exit(main(sys.argv[1:]))
