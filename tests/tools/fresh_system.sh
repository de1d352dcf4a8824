#!/usr/bin/env bash
# Follow the README on a newly bootstrapped Debian or Ubuntu, as an ordinary user with sudo: clone
# the current commit, then run `./dev run` and `./dev test`. Fails if either does, if the compiler
# warns, or if a service has been enabled. Then build, install and run the Debian package.
#
#     tests/tools/fresh_system.sh trixie
#     tests/tools/fresh_system.sh noble http://archive.ubuntu.com/ubuntu
#
# Needs root, debootstrap and the mirror. The system is in build/fresh-SUITE, which is kept after a
# failure. Its mounts and processes are in namespaces of their own. Only the compiler's cache,
# build/fresh-SUITE.ccache, carries over to the next run; it repeats warnings too.
set -euo pipefail

bootstrap() {
    local components=main script=sid
    if [[ $mirror == *ubuntu* ]]; then components=main,universe script=gutsy; fi
    rm -rf --one-file-system "$root"
    # Every installed system has procps, which CMake needs, and whose boot script only runs sysctl.
    # A suite that this debootstrap does not know is made as the others of its kind.
    unshare --mount debootstrap --variant=minbase --components="$components" \
        --include=ca-certificates,git,procps,sudo "$suite" "$root" "$mirror" \
        "/usr/share/debootstrap/scripts/$script" | tail -n 3
    cp /etc/resolv.conf /etc/hosts "$root/etc"
    # This machine may reach the registries through a proxy with its own certificate authority.
    cp "${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" "$root/etc/authorities.crt"
    apt-config dump Acquire | sed -n '/::Proxy\|::Check-/Ip' >"$root/etc/apt/apt.conf.d/90host"
    chroot "$root" useradd --create-home --user-group newcomer
    echo 'newcomer ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/newcomer"
    git clone -q --bare "file://$PWD" "$root/srv/shale.git"
    chroot "$root" install -d -o newcomer /home/newcomer/.cache{,/ccache}
    chroot "$root" chown -R newcomer: /srv/shale.git
    mkdir -p "$root.ccache"
    chown -R --reference "$root/home/newcomer" "$root.ccache"
}

# After chroot instead of pivot_root, the kernel would refuse the tests their user namespaces.
as_newcomer() { # SCRIPT
    unshare --mount --pid --fork --kill-child bash -euc '
        mount --bind "$1" "$1"
        cd "$1"
        mount --bind "$1.ccache" home/newcomer/.cache/ccache
        mount -t proc proc proc
        mount --rbind /dev dev
        mount --rbind /sys sys
        pivot_root . mnt
        umount -l /mnt
        cd /home/newcomer
        setpriv --reuid newcomer --regid newcomer --init-groups --reset-env \
            env LANG=C.UTF-8 {NODE_EXTRA_CA_CERTS,PIP_CERT}=/etc/authorities.crt \
            bash -euo pipefail -c "$2"
        exit # this shell stays, to reap orphans
    ' _ "$root" "$1"
}

# The network is that of this machine, where the default ports may be taken.
run_until_ready() { # COMMAND...
    : >../run.log
    # Without --foreground, timeout passes a signal on twice, and the second one kills the server.
    SHALE_ADDRESS=127.0.0.1:0 SHALE_ADMIN_ADDRESS=127.0.0.1:0 \
        timeout --foreground 2h "$@" &>../run.log &
    until grep -qx ready ../run.log; do
        kill -0 $! 2>/dev/null || { tail -n 50 ../run.log && return 1; }
        sleep 1
    done
    build/release/shale admin ready --address "$(sed -n 's|^admin: http://||p' ../run.log)"
    kill $!
    wait $!
    echo "$*: passed"
}

enabled_services() { find "$root/etc" -path '*.wants/*' -o -path '*/rc?.d/S*' | sort; }

cd "$(dirname "$0")/../.."
suite=${1:?usage: tests/tools/fresh_system.sh SUITE [MIRROR]}
mirror=${2:-http://deb.debian.org/debian}
root=$PWD/build/fresh-$suite
fail() { echo "FAILED $suite: $1" >&2 && exit 1; }

[[ $suite =~ ^[a-z]+$ ]] || fail "not the code name of a release"
[ "$(id -u)" -eq 0 ] || fail "only root can bootstrap a system"
bootstrap
services=$(enabled_services)
as_newcomer "$(declare -f run_until_ready)
    git clone -q file:///srv/shale.git
    cd shale
    run_until_ready ./dev run
    ./dev test"
diff <(echo "$services") <(enabled_services) || fail "services were enabled"
! grep -E ':[0-9]+: warning: ' "$root"/home/newcomer/{run.log,shale/build/logs/test/build.log} ||
    fail "the compiler warned"
as_newcomer "$(declare -f run_until_ready)"'
    cd shale
    ./dev package
    . /etc/os-release
    sudo apt-get install -y -qq ./build/package/shale_*."$ID$VERSION_ID"_*.deb
    run_until_ready /usr/bin/shale server build/data'
rm -rf --one-file-system "$root"
