#!/usr/bin/env bash
# Build Shale and its tests with conda-forge's newest GCC or Clang, against the system's libraries,
# with warnings as errors:
#
#     tests/tools/newest_compiler.sh gcc|clang
#
# Needs micromamba. The compiler and its builds are in build/newest-gcc or build/newest-clang.
set -euo pipefail
cd "$(dirname "$0")/../.."

# By default, these compilers prefer conda's headers and libraries. Several of GCC's warnings come
# from its optimizer, but none of Clang's do.
case $* in
gcc) cxx=g++ package=gxx flags="-O2 --sysroot=/ -B/usr/lib/$(gcc -print-multiarch)" ;;
clang) cxx=clang++ package=clangxx flags="-O0 --sysroot=/ --no-default-config" ;;
*) echo "usage: $0 gcc|clang" >&2 && exit 2 ;;
esac

folder=$PWD/build/newest-$1
micromamba create -y -p "$folder/compiler" --override-channels -c conda-forge $package >/dev/null
version=$("$folder/compiler/bin/$1" -dumpversion)
echo "$1 $version"
# `./dev check` has already looked for the warnings of the system's GCC.
[[ $1 != gcc || $version != "$(gcc -dumpfullversion)" ]] || exit 0
export CCACHE_COMPILERCHECK="string:$1 $version" # the default, its mtime, changes on installation
cmake --preset release -B "$folder/$version" -DSHALE_WERROR=ON \
    -DCMAKE_C_COMPILER="$folder/compiler/bin/$1" -DCMAKE_CXX_COMPILER="$folder/compiler/bin/$cxx" \
    -DCMAKE_BUILD_TYPE=None -DCMAKE_{C,CXX}_FLAGS="$flags" >/dev/null
cmake --build "$folder/$version" --parallel "$(nproc)" -- -k 0
