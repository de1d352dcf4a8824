# Runs the stages of stages.sh, records their results and prints a summary. A stage NAME is the
# function stage_NAME, with underscores for hyphens.
#
# Each suite (test, full or soak) has a folder in build/logs. NAME.log there is the output of a
# stage, and NAME.result is "passed" or "FAILED", the duration in seconds and the revision.

begin_suite() { # SUITE
    suite=$1 suite_began=$SECONDS logs=build/logs/$1 left_out=""
    revision=$(git describe --always --dirty --exclude '*' 2>/dev/null || echo unknown)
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
    (
        set -e
        "stage_${1//-/_}"
    ) 2>&1 | tee "$logs/$1.log" | condense
    [ "${PIPESTATUS[0]}" -eq 0 ] || result=FAILED
    set -e
    echo "$result $((SECONDS - began)) $revision" >"$logs/$1.result"
}

# Of the steps that report no fault, show every 100th of the build and every 50th of ctest.
condense() {
    grep --line-buffered -aPv \
        '^\[\d+(?<!00)/\d+\] |^ +Start +\d+: |^ *\d+(?<![05]0)/\d+ Test +#.* Passed |^SKIPPED \['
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

# The totals of pytest, ctest, the mutant scripts and soak.sh.
totals_of() { # LOG
    grep -aEo -e '^([0-9]+ failed, )?[0-9]+ passed(, [0-9]+ (skipped|errors?))*' \
        -e '^[0-9]+% tests passed.*' -e '[0-9]+ mutants, .*survived' "$1" |
        paste -sd';' | sed 's/;/; /g' | tr -d '\n' || true
    awk '/^[0-9]+ seeds from/ { n += $1 } END { if (n) printf "%d seeds", n }' "$1"
}

failures_of() { # LOG
    grep -aE '^(FAILED|ERROR) [^ ]|^\s+[0-9]+ - [^ ]+ \(|NOT CAUGHT|: error: ' "$1" |
        cut -c1-160 | head -8 | sed 's/^\s*/    /' || true
}

# How many end-to-end tests were skipped for each reason.
skips_of() { # LOG
    sed -nE 's/^SKIPPED \[([0-9]+)\] [^ ]+ /\1\t/p' "$1" |
        awk -F'\t' '{ n[$2] += $1 } END { for (why in n) print "    skipped " n[why] ": " why }' |
        sort -k2nr
}

# Print the results of these stages, and fail unless all have passed.
end_suite() { # STAGE...
    local stage result seconds tested verdict=passed
    trap - EXIT
    echo "== summary of $revision; the logs are in $logs"
    for stage in "$@"; do
        has_passed "$stage" || verdict=FAILED
        has_ended "$stage" || { printf '%-16s not run\n' "$stage" && continue; }
        read -r result seconds tested <"$logs/$stage.result"
        [ "$tested" = "$revision" ] && tested="" || tested="(on $tested) "
        printf '%-16s %s %5d s  %s%s\n' "$stage" "$result" "$seconds" "$tested" \
            "$(totals_of "$logs/$stage.log")"
        has_passed "$stage" || failures_of "$logs/$stage.log"
        skips_of "$logs/$stage.log"
    done
    [ -z "$left_out" ] || echo "not checked: $left_out"
    echo "./dev $suite: $verdict in $((SECONDS - suite_began)) s"
    [ $verdict = passed ]
}

# The first seed of the randomized tests. It changes with the commit, to try new ones.
choose_seed_base() {
    local commit
    commit=$(git rev-parse --short=7 HEAD 2>/dev/null || echo 0)
    seed_base=${SHALE_SEED_BASE:-$(((16#$commit % 200000 + 1) * 10000))}
    [[ $seed_base =~ ^[1-9][0-9]{0,9}$ ]] ||
        { echo "dev: SHALE_SEED_BASE must be a number from 1 to 9999999999" >&2 && exit 2; }
    echo "seeds start at $seed_base; SHALE_SEED_BASE=$seed_base repeats them"
}

# ./dev full and ./dev soak. The array SUITE_stages lists the stages with their descriptions.
run_suite() { # SUITE [--list | --resume | STAGE...]
    local -n described=$1_stages
    local known=("${described[@]%% *}") wanted=("${@:2}") due=() simulations=() others=()
    local stage simulating
    [ "${wanted[*]}" != --list ] || { printf '%s\n' "${described[@]}" && return; }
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
    choose_seed_base
    prepare_tests
    need "${clang_packages[@]}"
    need_browser
    for stage in "${due[@]}"; do rm -f "$logs/$stage.result"; done
    for stage in "${due[@]}"; do
        case $stage in
        test) run_stage test ;; # first and alone: its own background stages use the idle time
        sim-*) simulations+=("$stage") ;;
        *) others+=("$stage") ;;
        esac
    done
    [ ${#simulations[@]} -eq 0 ] || prepare_simulations
    if [[ ${#simulations[@]} -gt 0 && ${#others[@]} -gt 0 ]]; then
        in_background "${simulations[@]}"
        simulating=$!
        for stage in "${others[@]}"; do run_stage "$stage"; done
        finish_background $simulating "${simulations[@]}"
    else
        for stage in "${simulations[@]}" "${others[@]}"; do run_stage "$stage"; done
    fi
    end_suite "${wanted[@]}"
}
