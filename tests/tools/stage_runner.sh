# Runs the stages of commit_stages.sh and stages.sh, records their results and prints a summary.
# A stage NAME is the function stage_NAME, with underscores for hyphens.
#
# Each suite (test, check, full or soak) has a folder in build/logs. NAME.log there is the output of
# a stage. NAME.result is "passed" or "FAILED", the duration, the revision and the processor time.

begin_suite() { # SUITE
    suite=$1 suite_began=$SECONDS logs=build/logs/$1 left_out=""
    revision=$(git describe --always --dirty --exclude '*' 2>/dev/null || echo unknown)
    [[ ${SHALE_SEED_BASE:-1} =~ ^[1-9][0-9]{0,9}$ && ${SHALE_SEED_BASE:-1} -le 4000000000 ]] ||
        { echo "dev: SHALE_SEED_BASE must be a number from 1 to 4000000000" >&2 && exit 2; }
    [[ ${SHALE_SIM_PERCENT:-1} =~ ^[1-9][0-9]{0,4}$ ]] ||
        { echo "dev: SHALE_SIM_PERCENT must be a number from 1 to 99999" >&2 && exit 2; }
    mkdir -p "$logs"
}

has_ended() { [ -e "$logs/$1.result" ]; }
has_passed() { grep -qs '^passed ' "$logs/$1.result"; }

# A failure does not stop the caller. Never call this in a condition: bash would then ignore failing
# commands inside the stage.
run_stage() { # NAME
    local began=$SECONDS result=passed
    echo "== $1"
    rm -f "$logs/$1.result"
    set +e
    {
        (
            set -e
            "stage_${1//-/_}"
        )
        local status=$?
        LC_ALL=C times >"$logs/$1.times"
        exit $status
    } 2>&1 | tee "$logs/$1.log" | condense
    [ "${PIPESTATUS[0]}" -eq 0 ] || result=FAILED
    set -e
    echo "$result $((SECONDS - began)) $revision" \
        "$(awk -F'[ms ]+' 'NR == 2 { printf "%d", 60 * ($1 + $3) + $2 + $4 }' "$logs/$1.times")" \
        >"$logs/$1.result"
}

# Of the steps that report no fault, show every 100th of the build and every 50th of ctest.
condense() {
    grep --line-buffered -aPv \
        '^\[\d+(?<!00)/\d+\] |^ +Start +\d+: |^ *\d+(?<![05]0)/\d+ Test +#.* Passed |^SKIPPED \[' ||
        true # no line was left
}

# Run stages at the lowest priority, with their output only in their logs. They use the processor
# time that the other stages leave idle, so they must not depend on the wall clock.
in_background() { # STAGE...
    set -m # a process group of its own, so that an interrupt can end all of its processes
    (
        renice -n 19 -p "$BASHPID"
        for stage in "$@"; do run_stage "$stage"; done
    ) </dev/null >/dev/null 2>&1 &
    set +m
    background_groups+=("-$!")
    trap 'kill -- "${background_groups[@]}" 2>/dev/null || true' EXIT
}

finish_background() { # PID STAGE...
    local stage
    echo "== waiting for ${*:2} in the background"
    wait "$1"
    for stage in "${@:2}"; do
        has_passed "$stage" && continue
        echo "== $stage"
        condense <"$logs/$stage.log" | tail -200 || true
    done
}

# The numbers of passed, failed and skipped tests, from the output of pytest, ctest, the mutant
# scripts and soak.sh. A stage that reports none, or no cause of its failure, counts as one test.
totals_of() { # LOG RESULT
    awk -v result="$2" '
        /^[0-9]+ (failed|passed|skipped|errors?).* in [0-9.]+s/ {
            for (i = 2; i <= NF; i++) {
                if ($i ~ /^passed/) passed += $(i - 1)
                if ($i ~ /^(failed|error)/) failed += $(i - 1)
                if ($i ~ /^skipped/) skipped += $(i - 1)
            }
        }
        /^[0-9]+% tests passed/ { lost = /failed/ ? $4 : 0; failed += lost; passed += $NF - lost }
        /^SKIPPED .1. cmocka: / { skipped++ }
        /^[a-z_]+: [0-9]+ mutants, [0-9]+ unchanged, / { failed += $6; passed += $2 - $6 }
        /^[0-9]+ seeds from/ { failed += $5; passed += $1 - $5 }
        END {
            if (result != "passed" && !failed) failed = 1
            if (!passed && !failed && !skipped) passed = 1
            print passed + 0, failed + 0, skipped + 0
        }' "$1"
}

failures_of() { # LOG
    grep -aE '^(FAILED|ERROR) [^ ]|^\s+[0-9]+ - [^ ]+ \(|NOT CAUGHT|: error: ' "$1" |
        cut -c1-160 | head -8 | sed 's/^\s*/    /' || true
    grep -a '^seed .*; repeat it with: ' "$1" | head -8 | sed 's/^/    /' || true
}

# How many tests were skipped for each reason.
skips_of() { # LOG
    sed -nE 's/^SKIPPED \[([0-9]+)\] [^ ]+ /\1\t/p' "$1" |
        awk -F'\t' '{ n[$2] += $1 } END { for (why in n) print "    skipped " n[why] ": " why }' |
        sort -k2nr
}

# Print the results of these stages, and fail unless all have passed.
end_suite() { # STAGE...
    local stage result seconds tested processor counts verdict=passed passed=0 failed=0 skipped=0
    trap - EXIT
    echo "== summary of $revision; the logs are in $logs"
    for stage in "$@"; do
        has_passed "$stage" || verdict=FAILED
        has_ended "$stage" || { printf '%-16s not run\n' "$stage" && continue; }
        read -r result seconds tested processor <"$logs/$stage.result"
        [ "$tested" = "$revision" ] && tested="" || tested="(on $tested) "
        read -ra counts < <(totals_of "$logs/$stage.log" "$result")
        ((passed += counts[0], failed += counts[1], skipped += counts[2], 1))
        printf '%-16s %s %5d s %5d processor-s  %s%d passed, %d failed, %d skipped\n' \
            "$stage" "$result" "$seconds" "${processor:-0}" "$tested" "${counts[@]}"
        has_passed "$stage" || failures_of "$logs/$stage.log"
        skips_of "$logs/$stage.log"
    done
    [ -z "$left_out" ] || echo "not checked: $left_out"
    echo "./dev $suite: $verdict in $((SECONDS - suite_began)) s;" \
        "$passed passed, $failed failed, $skipped skipped"
    [ $verdict = passed ]
}

# The first seed of the randomized tests. It changes with the commit, to try new ones.
choose_seed_base() {
    local commit
    commit=$(git rev-parse --short=7 HEAD 2>/dev/null || echo 0)
    seed_base=${SHALE_SEED_BASE:-$(((16#$commit % 200000 + 1) * 10000))}
    echo "seeds start at $seed_base; SHALE_SEED_BASE=$seed_base repeats them"
}

# ./dev check, full and soak. The array SUITE_stages lists the stages with their descriptions.
run_suite() { # SUITE [--list | --resume | STAGE...]
    local -n described=$1_stages
    local known=("${described[@]%% *}") wanted=("${@:2}") due=()
    local first=() background=() others=() last=() stage waiting
    [ "${wanted[*]}" != --list ] || { printf '%s\n' "${described[@]}" && return; }
    require_python
    begin_suite "$1"
    if [ "${wanted[*]}" = --resume ]; then
        wanted=("${known[@]}")
        for stage in "${known[@]}"; do has_passed "$stage" || due+=("$stage"); done
    else
        [ ${#wanted[@]} -gt 0 ] || wanted=("${known[@]}")
        due=("${wanted[@]}")
    fi
    for stage in "${due[@]}"; do
        [[ " ${known[*]} " == *" $stage "* && $stage != *" "* ]] ||
            { echo "dev: unknown stage '$stage'; see ./dev $suite --list" >&2 && exit 2; }
    done
    [ "$suite" = check ] || choose_seed_base
    [ "$suite" != full ] || e2e_options=("--one-variant=$seed_base")
    prepare_tests
    need "${clang_packages[@]}"
    need_browser
    for stage in "${due[@]}"; do rm -f "$logs/$stage.result"; done
    for stage in "${due[@]}"; do
        case $stage in
        thread-shares) first+=("$stage") ;; # it needs an idle machine
        sim-* | lint | build-asan) background+=("$stage") ;;
        unit-asan) last+=("$stage") ;; # it needs build-asan, and the wall clock
        *) others+=("$stage") ;;
        esac
    done
    if [ "$suite" = check ]; then
        prepare_check
    elif [ ${#background[@]} -gt 0 ]; then
        prepare_simulations
    fi
    for stage in "${first[@]}"; do run_stage "$stage"; done
    if [[ ${#background[@]} -gt 0 && ${#others[@]} -gt 0 ]]; then
        in_background "${background[@]}"
        waiting=$!
        for stage in "${others[@]}"; do run_stage "$stage"; done
        finish_background $waiting "${background[@]}"
    else
        for stage in "${background[@]}" "${others[@]}"; do run_stage "$stage"; done
    fi
    for stage in "${last[@]}"; do run_stage "$stage"; done
    end_suite "${wanted[@]}"
}
