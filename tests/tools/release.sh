#!/usr/bin/env bash
# Build and run the unit tests on another release of Debian or Ubuntu, in a root file system of
# its own:
#
#     tests/tools/release.sh trixie
#     tests/tools/release.sh noble http://archive.ubuntu.com/ubuntu
#
# Needs root, debootstrap and the mirror; takes some minutes and 2 GiB below build/. Its mounts are
# in a namespace of their own.
set -euo pipefail
cd "$(dirname "$0")/../.."
suite=${1:?usage: tests/tools/release.sh SUITE [MIRROR]}
mirror=${2:-http://deb.debian.org/debian}
root=$PWD/build/release-$suite

if [ ! -f "$root/ready" ]; then
    components=main script=sid
    if [[ $mirror == *ubuntu* ]]; then components=main,universe script=gutsy; fi
    # A suite that this debootstrap does not know is made as the others of its kind.
    debootstrap --variant=minbase --components="$components" "$suite" "$root" "$mirror" \
        "/usr/share/debootstrap/scripts/$script"
    touch "$root/ready"
fi
cp /etc/resolv.conf "$root/etc/resolv.conf"
# This machine may reach the npm registry through a proxy with its own certificate authority.
cp "${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" "$root/etc/host-authorities.crt"
export NODE_EXTRA_CA_CERTS=/etc/host-authorities.crt
mkdir -p "$root/source"
find "$root/source" -mindepth 1 -maxdepth 1 ! -name build -exec rm -rf {} +
git ls-files -z | tar c --null -T - | tar xm -C "$root/source"

unshare --mount bash -euo pipefail -c '
    mount -t proc proc "$1/proc"
    mount --rbind /dev "$1/dev"
    mount -t tmpfs tmpfs "$1/tmp"
    exec chroot "$1" /bin/bash -euo pipefail -c "
        cd /source
        export DEBIAN_FRONTEND=noninteractive
        apt-get update -qq
        ./dev packages | xargs apt-get install -y -qq --no-install-recommends >/dev/null
        gcc --version | head -n 1
        cmake --preset release -DSHALE_WERROR=ON >/dev/null
        ninja -k 0 -C build/release
        ctest --test-dir build/release --output-on-failure -L unit -j \$(nproc)"
' _ "$root"
