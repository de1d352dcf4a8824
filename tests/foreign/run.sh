#!/usr/bin/env bash
# Runs versitygw's client-side tests against build/release/shale, or against SHALE_BINARY.
#
#   tests/foreign/run.sh [REGEX]
#
# Exit status 1: the results differ from the excused failures (README.md); 2: the suite did not run.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=tests/foreign work=build/foreign server=""
shale=$(realpath -m "${SHALE_BINARY:-build/release/shale}")

fail() {
    echo "tests/foreign/run.sh: $1" >&2
    exit 2
}

stop() {
    [ -z "$server" ] || { kill "$server" && wait "$server"; } 2>/dev/null || true
    [ -z "${drive:-}" ] || rm -rf "$drive" "$drive.users"
}

build_suite() {
    local module=github.com/versity/versitygw copy=$PWD/$work/module
    rm -rf "$copy"
    cp "$here"/go.{mod,sum} "$work"
    echo "replace $module => \"$copy\"" >>"$work/go.mod"
    go -C "$here" mod download $module &&
        cp -r --no-preserve=mode "$(go -C "$here" list -m -f '{{.Dir}}' $module)" "$copy" &&
        python3 "$here/instrument.py" "$copy/tests/integration" &&
        go -C "$here" build -modfile "$PWD/$work/go.mod" -o "$PWD/$work/suite" .
}

[ -x "$shale" ] || fail "cannot run $shale; build it with ./dev build"
command -v go >/dev/null || fail "cannot build the suite: Go is not installed"
mkdir -p "$work"
: >"$work/server.out" # the previous run left "ready" in it
build_suite || fail "cannot build the suite"

trap stop EXIT
drive=$(mktemp -d)
for name in $(compgen -e | grep -E '^(SHALE|AWS)_'); do unset "$name"; done
export SHALE_ROOT_USER=suite SHALE_ROOT_PASSWORD=suite-secret-0123456789
export AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null
export AWS_EC2_METADATA_DISABLED=true
"$shale" server "$drive" --address 127.0.0.1:0 --admin-address 127.0.0.1:0 \
    --website-address 127.0.0.1:0 --website-domain sites.test \
    --region us-east-1 --refuse-small-chunks >"$work/server.out" 2>"$work/server.log" &
server=$!
until grep -qx ready "$work/server.out"; do
    kill -0 "$server" 2>/dev/null || fail "the server exited: $(tail -n 3 "$work/server.log")"
    sleep 0.1
done
endpoint=$(sed -n 's/^s3: //p' "$work/server.out")
admin=$(sed -n 's/^admin: //p' "$work/server.out")
websites=$(sed -n 's/^websites: //p' "$work/server.out")
ln -sf "$PWD/$here/admin_shim.sh" "$work/versitygw"
export SHIM_SHALE=$shale SHIM_ADMIN_ADDRESS=${admin#http://} SHIM_STATE=$drive.users
mkdir "$SHIM_STATE"
(cd "$work" && ./suite "$endpoint" "$websites" results.txt "${1:-}" >suite.out 2>&1) ||
    fail "the suite exited early: $(tail -n 3 "$work/suite.out")"
[ -s "$work/results.txt" ] || fail "no test matches '${1:-}'"
python3 "$here/compare.py" tests/data/foreign_excused.txt "$work/results.txt" ${1:+--partial}
