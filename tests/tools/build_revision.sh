#!/usr/bin/env bash
# Build `shale` as of an earlier commit, once, and print its path. Needs the git history.
#
#     tests/tools/build_revision.sh e58dd16
set -euo pipefail
cd "$(dirname "$0")/../.."
revision=${1:?usage: tests/tools/build_revision.sh COMMIT}
folder=$PWD/build/revisions/$revision

# Several test files may want the same revision at once.
mkdir -p build/revisions
exec 9>"$folder.lock"
flock 9

if [ ! -x "$folder/shale" ]; then
    rm -rf "$folder"
    mkdir -p "$folder/source"
    git archive "$revision" | tar -x -C "$folder/source"
    (cd "$folder/source" && cmake --preset release && cmake --build build/release -- shale) >&2
    mv "$folder/source/build/release/shale" "$folder/shale"
    rm -rf "$folder/source"
fi
echo "$folder/shale"
