#!/usr/bin/env bash
# Runs Google's clients against build/release/shale; the arguments are passed to pytest.
#
# The tests run in a network namespace that has only loopback, so no client can reach Google.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=tests/google work=$PWD/build/google

tests/tools/install_clients.sh google
# Without optimization and the gRPC extras, it compiles in a fraction of the time.
CGO_ENABLED=0 go build -C $here/goclient -tags disable_grpc_modules \
    -gcflags=all='-N -l -dwarf=false' -o "$work/goclient" .

PATH+=:$PWD/build/unpacked/usr/sbin # nginx and haproxy
exec tests/tools/with_loopback_only.sh \
    env -i PATH="$PATH" HOME="$work" PYTHONPATH="$work/python:tests/e2e" \
    ${SHALE_BINARY:+"SHALE_BINARY=$SHALE_BINARY"} NO_GCE_CHECK=true DO_NOT_TRACK=1 \
    METADATA_SERVER_DETECTION=none AWS_EC2_METADATA_DISABLED=true \
    FETCH_RAW_TOKEN_EXPIRY=false GCSFS_EXPERIMENTAL_ZB_HNS_SUPPORT=false \
    build/venv/bin/python -m pytest -q -p no:cacheprovider $here/test_clients.py "$@"
