#!/usr/bin/env bash
# Runs one test of tests/sim for ctest, and prints the command that repeats a failure.
#
#   tests/tools/run_simulation.sh PROGRAM [OPTION...] --seeds COUNT --base SEED
#   tests/tools/run_simulation.sh PROGRAM SEED [COUNT [STORY]]
#
# SHALE_SEED_BASE (default 1) shifts the seeds. A simulation has a virtual clock and may run at the
# lowest priority, so its limit is processor time.
set -euo pipefail
command=("$@") seed=1 count=2
if [ "${command[-2]}" = --base ]; then seed=$(($# - 1)) count=$(($# - 3)); fi
command[seed]=$((command[seed] + ${SHALE_SEED_BASE:-1} - 1))

status=0
output=$("$(dirname "$0")/with_fast_malloc.sh" prlimit --cpu=300 "${command[@]}" 2>&1 |
    tr '\r' '\n') || status=$?
echo "$output"
[ $status -ne 0 ] || exit 0
failed=$(sed -nE 's/^seed ([0-9]+)$/\1/p' <<<"$output" | tail -1)
[ -z "$failed" ] || command[seed]=$failed command[count]=1
echo "seed ${command[seed]} failed with status $status; repeat it with: ${command[*]}"
exit 1
