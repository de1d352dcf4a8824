#!/bin/sh
# The compiler launcher of the presets: cmake/compile.sh COMPILER ARGS...
#
# It uses ccache if that is installed, so that all checkouts share their object files. It also keeps
# the warnings about each object in OBJECT.warnings. `./dev check` can then refuse them without
# -Werror, which would make its build differ from that of users.
for argument; do
    [ "${previous-}" != -o ] || warnings=$argument.warnings
    previous=$argument
done
if command -v ccache >/dev/null; then
    export CCACHE_BASEDIR="${0%/cmake/*}" CCACHE_NOHASHDIR=1
    set -- ccache "$@"
fi
"$@" 2>"${warnings:?no output file}"
status=$?
[ ! -s "$warnings" ] || cat "$warnings" >&2
exit $status
