#!/usr/bin/env bash
# Download the clients that test_hadoop.py runs into build/hadoop (1.5 GB), and compile
# the Java sources of this folder.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=tests/hadoop out=$PWD/build/hadoop
tests/tools/install_clients.sh hadoop
javac -proc:none -nowarn -cp "$(cat "$out/classpath")" -d "$out/classes" $here/*.java
