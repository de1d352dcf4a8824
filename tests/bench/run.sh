#!/usr/bin/env bash
# Every micro benchmark once, in a scratch directory that is removed: tests/bench/run.sh [DIRECTORY]
# Numbers on a shared machine vary by a factor of two: compare runs of one hour with each other.
#
# How fast redundancy comes back beside clients: tests/bench/repair.py. Memory over an hour:
# tests/bench/memory.py. Times that have a goal: tests/bench/goals.py.
# Against other servers: tests/bench/peers/shale.sh is Shale's file for a harness that starts one
# server a peer file and loads it with S3 requests.
set -euo pipefail
cd "$(dirname "$0")/../.."
ninja -C build/release benches >/dev/null
scratch=$(mktemp -d "${1:-/tmp}/shale-bench.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
programs=build/release/tests/bench
echo "== runtime"
"$programs/bench_runtime" "$scratch"
echo "== rpc"
"$programs/bench_rpc"
echo "== http"
"$programs/bench_http"
echo "== meta"
"$programs/bench_meta" "$scratch"
if [ -x build/venv/bin/python ]; then
    echo "== crowd"
    ninja -C build/release shale >/dev/null
    build/venv/bin/python tests/bench/crowd.py
fi
echo "== storage"
mkdir "$scratch/drive"
"$programs/bench_storage" "$scratch/drive"
echo "== volumes"
"$programs/bench_volumes" "$scratch"
