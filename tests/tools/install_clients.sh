#!/usr/bin/env bash
# install_clients.sh NAME: download what these files in tests/NAME list, unless they are unchanged.
#
#   pom.xml           build/NAME/classpath
#   requirements.txt  build/NAME/python
#   package.json      build/NAME/node_modules
#   environment.yml   build/NAME/programs, for programs that need an older Python or Java
set -euo pipefail
cd "$(dirname "$0")/../.."
here=tests/$1 out=$PWD/build/$1

require() { # PROGRAM OLDEST_VERSION
    local found
    found=$("$1" --version 2>/dev/null | grep -oE '[0-9][0-9.]*' | sed -n 1p) || true
    printf '%s\n' "$2" "$found" | sort -CV && return
    echo "dev: this stage needs $1 $2 or later, and found ${found:-none}" >&2 && exit 1
}

is_due() { [ -f "$here/$1" ] && ! cmp -s "$here/$1" "$out/$1.installed"; }
record() { cp "$here/$1" "$out/$1.installed"; }

require javac 25
require mvn 3.10
mkdir -p "$out"
if is_due pom.xml; then
    mvn -B -q -f "$here/pom.xml" -Dmaven.repo.local="$out/repository" \
        org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath \
        -Dmdep.outputFile="$out/classpath"
    record pom.xml
fi
# A new venv may have another version of Python.
if is_due requirements.txt || [ build/venv/pyvenv.cfg -nt "$out/requirements.txt.installed" ]; then
    rm -rf "$out/python"
    build/venv/bin/pip install -q --disable-pip-version-check --no-compile --target "$out/python" \
        -r "$here/requirements.txt"
    record requirements.txt
fi
if is_due package.json; then
    require node 26
    cp "$here/package.json" "$out"
    npm install --prefix "$out" --silent --ignore-scripts --no-audit --no-fund
    record package.json
fi
if is_due environment.yml; then
    require micromamba 1
    rm -rf "$out/programs"
    PIP_ROOT_USER_ACTION=ignore \
        micromamba create -y -q -p "$out/programs" -c conda-forge -f "$here/environment.yml"
    record environment.yml
fi
