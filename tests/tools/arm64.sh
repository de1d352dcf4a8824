#!/usr/bin/env bash
# Cross-compile Shale for arm64 and run its unit tests under qemu-user:
#
#     tests/tools/arm64.sh                  the program and all unit tests
#     tests/tools/arm64.sh fiber crc        only test_fiber and test_crc
#
# Needs Debian with the packages g++-aarch64-linux-gnu and qemu-user. The arm64 libraries are
# unpacked in build/arm64-sysroot; the machine's own packages and apt state are not changed.
#
# The emulator has no io_uring, so the tests use the thread pool. It also keeps the memory ordering
# of the machine that it runs on, so a missing barrier shows only on real arm64 hardware.
set -euo pipefail
cd "$(dirname "$0")/../.."
target=aarch64-linux-gnu
sysroot=$PWD/build/arm64-sysroot

for tool in apt-get $target-g++ qemu-aarch64; do
    command -v $tool >/dev/null ||
        { echo "cannot build: no $tool; install g++-$target and qemu-user" >&2 && exit 1; }
done

make_sysroot() { # PACKAGE...
    local apt=$sysroot/apt package link
    rm -rf "$sysroot"
    mkdir -p "$apt"/{lists,archives}/partial
    touch "$apt/status"
    local options=(-qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State="$apt"
        -o Dir::State::status="$apt/status" -o Dir::Cache="$apt" -o APT::Sandbox::User="$(id -un)")
    apt-get "${options[@]}" update
    apt-get "${options[@]}" install -y --download-only --no-install-recommends "$@"
    for package in "$apt"/archives/*.deb; do dpkg-deb -x "$package" "$sysroot"; done
    rm -rf "$apt"
    # Absolute links would lead to the machine's own files.
    find "$sysroot" -type l -lname '/*' | while read -r link; do
        ln -sfn "$sysroot$(readlink "$link")" "$link"
    done
    # Since Debian 13, packages leave it to the system to link /lib to /usr/lib.
    [ -e "$sysroot/lib" ] || ln -s usr/lib "$sysroot/lib"
    echo "$*" >"$sysroot/packages"
}

mapfile -t libraries < <(./dev packages | tr ' ' '\n' | grep '^lib.*-dev$')
[ "$(cat "$sysroot/packages" 2>/dev/null)" = "${libraries[*]}" ] || make_sysroot "${libraries[@]}"

export PKG_CONFIG_SYSROOT_DIR=$sysroot
export PKG_CONFIG_LIBDIR=$sysroot/usr/lib/$target/pkgconfig:$sysroot/usr/share/pkgconfig
cmake --preset release -B build/arm64 -DSHALE_WERROR=ON -DSHALE_CONSOLE=OFF \
    -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_SYSROOT="$sysroot" \
    -DCMAKE_C_COMPILER=$target-gcc -DCMAKE_CXX_COMPILER=$target-g++ \
    -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER \
    -DCMAKE_EXE_LINKER_FLAGS="-Wl,-rpath-link,$sysroot/usr/lib/$target:$sysroot/lib/$target" \
    -DCMAKE_CROSSCOMPILING_EMULATOR="qemu-aarch64;-L;$sysroot" >/dev/null

selection=(-R "^unit\.($(IFS='|' && echo "$*"))\$")
if [ $# -eq 0 ]; then
    selection=(-L ^unit_)
    mapfile -t names < <(ninja -C build/arm64 -t targets all |
        sed -n 's/^test_\(\w*\): phony$/\1/p')
    ninja -C build/arm64 shale
    qemu-aarch64 -L "$sysroot" build/arm64/shale --version
    set -- "${names[@]}"
fi
ninja -C build/arm64 "${@/#/test_}"
ctest --test-dir build/arm64 --output-on-failure --no-tests=error -j "$(nproc)" "${selection[@]}"
