#!/usr/bin/env bash
# Runs many seeds of a simulator, on all cores.
#
#   tests/tools/soak.sh BINARY SEEDS BASE [ARGS of the simulator]
#
# Continues after a failed seed, prints each failure and the totals, and fails if any seed did.
# A seed also fails if it uses more than SOAK_SEED_SECONDS (default 120) of processor time, or is
# blocked for as long, which ends a deadlock. Neither limit depends on the machine's load.
set -uo pipefail
binary=$1 seeds=$2 base=$3
shift 3
# Short runs are divided too, so that they use all cores.
chunk=$((seeds / (4 * $(nproc)) + 1))
[ $chunk -le 25 ] || chunk=25
seed_seconds=${SOAK_SEED_SECONDS:-120}
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null; rm -rf "$work"' EXIT
touch "$work/sums"

lines() { tr '\r' '\n' <"$1"; }
last_seed() { lines "$1" | grep -ao '^seed [0-9]*' | tail -1 | cut -d' ' -f2; }

# Wait for a simulator, and kill it if its current seed exceeds a limit.
supervise() { # PID OUTPUT
    local ticks_max=$((seed_seconds * $(getconf CLK_TCK))) stat ticks now
    local seed="" blocked_seconds=0 ticks_before=0
    while sleep 1 && read -ra stat 2>/dev/null <"/proc/$1/stat"; do
        ticks=$((stat[13] + stat[14])) now=$(last_seed "$2")
        [ "$now" = "$seed" ] || seed=$now blocked_seconds=0 ticks_before=$ticks
        [ "${stat[2]}" = R ] || blocked_seconds=$((blocked_seconds + 1))
        if [ $((ticks - ticks_before)) -gt $ticks_max ] ||
            [ $blocked_seconds -gt "$seed_seconds" ]; then
            kill -9 "$1"
            printf '\nexceeded the time limit\n' >>"$2"
        fi
    done
    wait "$1"
}

run_chunk() { # BASE COUNT
    local at=$1 end=$(($1 + $2)) out="$work/$1"
    while [ "$at" -lt "$end" ]; do
        "$(dirname "$0")/with_fast_malloc.sh" \
            "$binary" --seeds $((end - at)) --base "$at" "${arguments[@]}" >"$out" 2>&1 &
        trap "kill $! 2>/dev/null" EXIT
        supervise $! "$out" 2>/dev/null
        local status=$?
        trap - EXIT
        if [ $status -eq 0 ]; then
            lines "$out" | grep -a ' seeds, ' | sed -E 's/, (scenarios|faults):.*//' >>"$work/sums"
            return
        fi
        local seed
        seed=$(last_seed "$out")
        # The indented lines that follow the cause are the state of each host.
        echo "FAILED ${binary##*/} --seeds 1 --base $seed ${arguments[*]}:" \
            "$(lines "$out" | grep -aEv '^(seed)? ' | tail -2 | tr '\n' ' ')" |
            tee -a "$work/failed"
        at=$((${seed:-$end} + 1))
    done
}

arguments=("$@")
for ((at = base; at < base + seeds; at += chunk)); do
    left=$((base + seeds - at))
    # One more job than cores, because a job is idle until its supervisor notices that it ended.
    while [ "$(jobs -rp | wc -l)" -gt "$(nproc)" ]; do wait -n; done
    run_chunk "$at" $((left < chunk ? left : chunk)) &
done
wait
# "sim_node: 25 seeds, 13 writes acknowledged, ...": the number of each part, summed.
awk -F': |, ' '{ for (i = 2; i <= NF; i++) { n = $i; sub(/^[0-9]+ /, "", n); sum[n] += $i } }
    END { for (n in sum) printf "%d %s; ", sum[n], n; print "" }' "$work/sums"
failed=$(cat "$work/failed" 2>/dev/null | wc -l)
echo "$seeds seeds from $base, $failed failed"
[ "$failed" -eq 0 ]
