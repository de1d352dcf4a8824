#!/usr/bin/env bash
# Type-checks, lints and checks the format of the console, with tools installed in build/console-tools.
# usage: check.sh [--write | --install]    --write also applies fixes; --install only installs the tools
set -euo pipefail
source=$(cd "$(dirname "$0")/.." && pwd)
tools=$source/../build/console-tools

# Lint and several test workers can get here at once, and npm begins by emptying node_modules.
mkdir -p "$tools"
(
    flock --wait 600 9
    if ! cmp -s "$source/package-lock.json" "$tools/installed"; then
        node "$source/tools/install.mjs" npm "$tools"
        cp "$source/package-lock.json" "$tools/installed"
    fi
) 9>"$tools/lock"
[ "${1:-}" != --install ] || exit 0

status=0
(cd "$source" && "$tools/node_modules/.bin/biome" check --error-on-warnings --colors=off "$@" .) || status=1
# tsc looks for node_modules above each source file, so it reads the sources through a link.
ln -sfn "$source/src" "$tools/src"
cp "$source/tsconfig.json" "$tools"
(cd "$tools" && node_modules/.bin/tsc --pretty false) || status=1
exit $status
