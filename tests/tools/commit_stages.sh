# The stages that every commit must pass: those of `./dev test`, and the additional ones of
# `./dev check`. ./dev sources this file, and stage_runner.sh runs the stages.

# A small quarantine keeps memory in the processor's cache, which saves a quarter of the time.
asan_options=detect_stack_use_after_return=0:malloc_context_size=4:quarantine_size_mb=8

run_ctest() { # FOLDER_IN_BUILD [ARGS of ctest]
    local status=0
    ASAN_OPTIONS=$asan_options ctest --test-dir "build/$1" --output-on-failure --no-tests=error \
        --no-label-summary -j $(($(nproc) + 1)) "${@:2}" || status=$?
    # ctest does not know about the cases that a program skips.
    grep -aosP '^\[  SKIPPED \] \K\w+$' "build/$1/Testing/Temporary/LastTest.log" | sort -u |
        sed 's/^/SKIPPED [1] cmocka: /' || true
    return $status
}

# The tests mostly wait for processes and timers, so more files run at a time than there are cores.
# tests/e2e/helpers/server.py has ports for 12.
e2e_workers=$(($(nproc) < 8 ? $(nproc) + 4 : 12))

# The drives are kept in memory if there is enough of it, because the test servers write gigabytes.
e2e_folder() {
    local memory_kib shm_kib
    memory_kib=$(awk '/^MemAvailable/ {print $2}' /proc/meminfo)
    shm_kib=$(df -k --output=avail /dev/shm 2>/dev/null | tail -1)
    if ((memory_kib >> 20 >= 3 * e2e_workers && ${shm_kib:-0} >> 20 >= 2 * e2e_workers + 2)); then
        mktemp -d /dev/shm/shale-e2e.XXXXXX
    else
        require_space "${TMPDIR:-/tmp}" $((1024 * e2e_workers)) "run the end-to-end tests"
        mktemp -d
    fi
}

# Put ext4 over a folder in memory, where permitted. tmpfs allocates every page that a server
# preallocates, which costs five times as much as the rest of a short test.
e2e_mount() { # FOLDER
    [[ $1 == /dev/shm/* ]] && truncate -s 64G "$1/image" &&
        mkfs.ext4 -q -m 0 -O ^has_journal -E lazy_itable_init=1,nodiscard "$1/image" &&
        mount -o loop,discard,noinit_itable "$1/image" "$1"
}

# A stage may set a wrapper, and a suite the options.
e2e_wrapper=() e2e_options=()

run_pytest() { "${e2e_wrapper[@]}" build/venv/bin/python -m pytest -q "${e2e_options[@]}" "$@"; }

e2e_parallel() ( # MARKERS [AREA...]
    files=()
    for area in "${@:2}"; do files+=(tests/e2e/*/"test_$area.py"); done
    folder=$(e2e_folder) || exit
    trap 'umount -l "$folder" 2>/dev/null || true; rm -rf "$folder"' EXIT
    e2e_mount "$folder" 2>/dev/null || true
    run_pytest -n $e2e_workers --dist loadfile --no-loadscope-reorder --basetemp "$folder/tests" \
        -m "$1 and not alone" "${files[@]:-tests/e2e}"
)

# Limits on time and memory are tested with no other test running, and on a real disk.
e2e_alone() { # MARKERS
    # shellcheck disable=SC2046
    run_pytest -m "$1 and alone" $(grep -l pytest.mark.alone tests/e2e/*/test_*.py)
}

# --- ./dev test ---

stage_build() {
    local status=0
    require_build_space release
    need "${build_packages[@]}" "${test_packages[@]}"
    want "${optional_packages[@]}"
    venv e2e &
    configure release # finds mold, if that is new
    configure_and_build release shale unit_test_programs sim_test_programs || status=1
    wait $!
    return $status
}

stage_unit() { run_ctest release -L '^unit_test$'; }
stage_sim() { run_ctest release -L '^sim_test$'; }

stage_e2e() {
    local areas e2e_workers=$(($(nproc) < 5 ? $(nproc) + 1 : 6))
    mapfile -t areas < <(grep -l pytest.mark.basic tests/e2e/*/test_*.py |
        sed 's|.*/test_||; s|\.py$||')
    SHALE_E2E_PROGRAMS=optional e2e_parallel "basic and not full" "${areas[@]}"
}

run_tests() { # [--all]
    local stage status=0
    if [ "$*" = --all ]; then
        ./dev test || status=1
        ./dev check || status=1
        return $status
    fi
    [ $# -eq 0 ] || { echo "usage: ./dev test [--all]" >&2 && exit 2; }
    begin_suite test
    rm -f "$logs"/*
    run_stage build
    has_passed build || end_suite build
    for stage in unit sim e2e; do run_stage $stage; done
    left_out="lint, the sanitizers and the longer tests; ./dev check runs them"
    end_suite build unit sim e2e
}

# --- ./dev check ---

check_stages=(
    "warnings         no compiler warning in the release build, and no call to a higher layer"
    "e2e-more         the other end-to-end tests that are not marked full, also in a browser"
    "limits           the end-to-end tests that measure time or memory"
    "unit-more        the long unit tests, and the fuzz targets with seeded inputs"
    "chart            the Helm chart (needs Helm 4, or micromamba to install it)"
    "lint             ./dev lint"
    "build-asan       the tests built with ASan and UBSan"
    "sim-more         further simulations, and those that count costs"
    "sim-asan         the simulations of ./dev test under the sanitizers"
    "unit-asan        all unit tests and fuzz targets under the sanitizers"
)

sanitized_labels='^(unit_test|unit_check|fuzz|sim_test)$'

prepare_check() {
    (use_pinned_clang_tools) # in the background, sudo cannot ask for a password
    venv tools
    build all layers | condense
}

# cmake/compile.sh has kept the warnings, also those of earlier builds.
stage_warnings() {
    local file status=0
    ! has ninja || ninja -C build/release -t cleandead >/dev/null
    while read -r file; do
        if [ -e "${file%.warnings}" ] && grep -q 'warning: ' "$file"; then
            echo "FAILED ${file%.warnings}" && cat "$file"
            status=1
        fi
    done < <(find build/release -name '*.o.warnings' -size +0)
    return $status
}

stage_e2e_more() { e2e_parallel "not basic and not full"; }
stage_limits() { e2e_alone "not full"; }
stage_unit_more() { run_ctest release -L '^(unit_check|fuzz)$'; }
stage_lint() { lint; }
stage_sim_more() { run_ctest release/tests/sim -L '^sim_check$'; }

stage_chart() {
    if [[ -z ${HELM-} && $(helm version --short 2>/dev/null) != v4.* ]]; then
        has micromamba || die "cannot test the chart: Helm 4 is missing; install it or micromamba"
        install_programs helm
        export HELM=$PWD/build/helm/bin/helm
    fi
    tests/kubernetes/run.sh
}

stage_build_asan() {
    configure_and_build asan {unit_test,unit_check,fuzz,sim_test}_programs
}

stage_sim_asan() {
    stage_build_asan
    run_ctest asan -L '^sim_test$'
}

stage_unit_asan() {
    stage_build_asan
    run_ctest asan -L '^(unit_test|unit_check|fuzz)$'
}
