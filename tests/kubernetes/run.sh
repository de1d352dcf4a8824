#!/usr/bin/env bash
# The chart: `run.sh` checks what it makes; `run.sh live` also installs it into the Kubernetes that
# kubectl reaches, scales, kills and rolls it under clients, and declares buckets. That needs the
# image docker.io/library/shale:latest there (./dev image), one node, which is this machine, and
# services that it reaches. It must enforce RBAC and publish its CA certificate to pods, and
# should have the admission plugin OwnerReferencesPermissionEnforcement, as OpenShift does.
# KUBECTL and HELM name the programs where they are not in PATH.
set -euo pipefail
cd "$(dirname "$0")/../.."
export KUBECTL=${KUBECTL:-kubectl} HELM=${HELM:-helm}
build/venv/bin/pip install -q --disable-pip-version-check -r tests/kubernetes/requirements.txt
exec build/venv/bin/python -m pytest -q -p no:cacheprovider -x \
    tests/kubernetes/test_chart.py $([ "${1:-}" != live ] || echo tests/kubernetes/test_life.py)
