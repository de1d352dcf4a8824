# The stages of `./dev test` and `./dev full`. ./dev sources this file and provides need, venv,
# build and configure_and_build. A stage NAME is the function stage_NAME, with underscores for
# hyphens. Each stage of `full` can run alone.

# In the order in which `./dev full` runs them: cheap stages first. The soaks run in the background.
full_stages=(
    "test             everything in ./dev test"
    "foreign          the third-party S3 conformance suite (needs Go)"
    "seeds            the randomized tests with all their seeds; more simulator seeds under ASan"
    "tsan             the multithreaded modules under ThreadSanitizer"
    "clang            the unit tests built with clang; each public header compiled alone"
    "analyzer         the static analyzers of gcc and clang on the code without I/O"
    "mutants-raft     deliberate bugs in the Raft core; a test must catch each"
    "mutants-disk     simulated disks that ignore syncs; the simulator must catch each"
    "mutants-sync     each sync removed from the source in turn; a test must catch each"
    "mutants-cluster  deliberate bugs in the cluster code; a test must catch each"
    "e2e-full         the end-to-end tests that are marked full"
    "e2e-roles        the S3 tests with gateway, storaged and meta apart, and splitting key ranges"
    "apps             mc, MinIO, Vault, OpenTofu and other large programs (needs micromamba)"
    "no-io-uring      the unit and end-to-end tests with io_uring blocked by seccomp"
    "fuzz             libFuzzer, 30 s per target"
    "soak-events      100 simulated clusters with encrypted objects and event notifications"
    "soak-recovery    500 simulated disasters, checked against the four promises of recovery"
    "soak-drive       1,000 simulator seeds of a host with one drive"
    "soak-cluster     1,000 simulated clusters, checked against the documented fault tolerance"
    "soak-growth      1,000 simulated clusters that grow, shrink and change their profiles"
    "soak-ranges      1,000 simulated clusters whose key ranges split, move and are recovered"
    "soak-node        2,000 simulator seeds of a host with one to eight drives"
)

# --- running and reporting ---

# Run a stage and record its result in $stage_results. A failure does not stop the caller. Never
# call this in a condition: bash would then ignore failing commands inside the stage.
run_stage() { # NAME
    local began=$SECONDS status result=passed
    echo "== $1"
    set +e
    (
        set -e
        "stage_${1//-/_}"
    )
    status=$?
    set -e
    [ $status -eq 0 ] || result=FAILED
    printf '%-16s %s %5d s\n' "$1" $result $((SECONDS - began)) | tee -a "$stage_results"
}

begin_stages() {
    stage_results=$(mktemp) stages_began=$SECONDS
}

# Print all results; fail if a stage failed.
end_stages() { # COMMAND
    local result=passed
    ! grep -q FAILED "$stage_results" || result=FAILED
    echo "== summary"
    cat "$stage_results"
    rm "$stage_results"
    echo "./dev $1: $result in $((SECONDS - stages_began)) s"
    [ $result = passed ]
}

run_ctest() { # FOLDER_IN_BUILD [ARGS of ctest]
    # A small quarantine keeps memory in the processor's cache, which saves a quarter of the time.
    ASAN_OPTIONS=detect_stack_use_after_return=0:malloc_context_size=4:quarantine_size_mb=8 \
        ctest --test-dir "build/$1" --output-on-failure --no-tests=error \
        -j $(($(nproc) + 1)) "${@:2}"
}

# The drives are kept in memory if there is enough of it, because the test servers write gigabytes.
e2e_folder() {
    local memory_kib shm_kib
    memory_kib=$(awk '/^MemAvailable/ {print $2}' /proc/meminfo)
    shm_kib=$(df -k --output=avail /dev/shm 2>/dev/null | tail -1)
    if [ "$memory_kib" -gt $((18 << 20)) ] && [ "${shm_kib:-0}" -gt $((14 << 20)) ]; then
        mktemp -d /dev/shm/shale-e2e.XXXXXX
    else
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

# The tests mostly wait for processes and timers, so more files run at a time than there are cores.
e2e_parallel() ( # MARKERS
    folder=$(e2e_folder)
    trap 'umount -l "$folder" 2>/dev/null || true; rm -rf "$folder"' EXIT
    e2e_mount "$folder" 2>/dev/null || true
    "${e2e_wrapper[@]}" build/venv/bin/python -m pytest -q -n 6 --dist loadfile \
        --no-loadscope-reorder --basetemp "$folder/tests" -m "$1 and not alone" tests/e2e
)

# Limits on time and memory are tested with no other test running, and on a real disk.
e2e_alone() { # MARKERS
    # shellcheck disable=SC2046
    "${e2e_wrapper[@]}" build/venv/bin/python -m pytest -q -m "$1 and alone" \
        $(grep -l pytest.mark.alone tests/e2e/*.py)
}

e2e_wrapper=()

# --- ./dev test ---

stage_build() {
    need "${build_packages[@]}" "${test_packages[@]}"
    venv
    cmake --preset release -DSHALE_WERROR=ON >/dev/null
    build shale quick
}

stage_build_asan() { configure_and_build asan; }
stage_lint() { lint; }
stage_e2e() { e2e_parallel "not full"; }
stage_unit() { run_ctest asan -LE sim; }
stage_limits() { e2e_alone "not full"; }
stage_chart() { tests/kubernetes/run.sh; }

stage_sim() {
    local status=0
    run_ctest release/tests/sim -L quick || status=1
    until grep -q '^build-asan ' "$stage_results"; do sleep 1; done
    has_passed build-asan && run_ctest asan/tests/sim -LE full || status=1
    return $status
}

# Run stages at the lowest priority, with their output in LOG. They use the processor time that the
# other tests leave idle without delaying them, so they must not depend on the wall clock.
in_background() { # LOG STAGE...
    (
        renice -n 19 -p "$BASHPID" >/dev/null
        for stage in "${@:2}"; do run_stage "$stage"; done
    ) >"$1" 2>&1 &
}

# Wait for in_background, and show its output without the compiler's progress lines.
finish_background() { # PID LOG
    wait "$1"
    grep -av '^\[[0-9]*/[0-9]*\] ' "$2"
}

has_passed() { grep -q "^$1  *passed" "$stage_results"; }

run_tests() {
    local building checking
    begin_stages
    run_stage build
    has_passed build || end_stages test
    in_background build/build-asan.log build-asan
    building=$!
    in_background build/lint-and-sim.log lint sim
    checking=$!
    run_stage e2e
    finish_background $building build/build-asan.log
    if has_passed build-asan; then run_stage unit; fi
    run_stage limits
    finish_background $checking build/lint-and-sim.log
    if has "${HELM:-helm}"; then run_stage chart; fi
    echo "(build-asan, lint and sim ran in the background)" >>"$stage_results"
    end_stages test
}

# --- ./dev full ---

stage_test() { run_tests; }

stage_foreign() {
    build
    tests/foreign/run.sh
}

stage_seeds() {
    local status=0
    build seeded
    configure_and_build asan quick sim_gateways
    run_ctest release -L seeds || status=1
    run_ctest asan -L full || status=1
    return $status
}

stage_tsan() {
    local modules=(buf fiber reactor lane file sync metrics http)
    configure_and_build tsan "${modules[@]/#/test_}"
    run_ctest tsan -R "^unit\.($(IFS='|' && echo "${modules[*]}"))\$"
}

stage_clang() {
    configure_and_build clang all all_verify_interface_header_sets
    run_ctest clang -L 'unit|sim'
}

# Lint runs the other checks of clang-tidy.
stage_analyzer() {
    local sources status=0
    local flags=(-Ibase/include -Ierasure/include -Imeta/raft/include -Igateway/s3/include)
    sources=$(git ls-files 'base/*.c' 'erasure/*.c' 'meta/raft/*.c' 'gateway/s3/*.c')
    read -ra flags <<<"${flags[*]} $(pkg-config --cflags libxml-2.0)"
    cmake --preset clang >/dev/null
    xargs -P "$(nproc)" -n 1 gcc -std=gnu2x -D_GNU_SOURCE -O1 -fanalyzer -Werror \
        "${flags[@]}" -o /dev/null -c <<<"$sources" || status=1
    xargs -P "$(nproc)" -n 4 clang-tidy -p build/clang --quiet --checks='-bugprone-*,-misc-*' \
        <<<"$sources" || status=1
    return $status
}

stage_mutants_raft() {
    build
    tests/tools/raft_mutants.sh build/release
}

stage_mutants_disk() {
    build sim_node
    tests/tools/disk_mutants.sh build/release/tests/sim/sim_node
}

stage_mutants_sync() { tests/tools/sync_mutants.py; }
stage_mutants_cluster() { tests/tools/cluster_mutants.py; }

stage_e2e_full() {
    local status=0
    build
    e2e_parallel "full and not apps" || status=1
    e2e_alone "full and not apps" || status=1
    return $status
}

# The files that test S3 through the shared server (tests/e2e/conftest.py).
stage_e2e_roles() {
    local names=(acl app_defaults bucket_policy clients listing listing_markers object_lock
        operations policy_files post_policy quota request_documents service_model sessions
        tags_and_cors users versioning)
    names=("${names[@]/#/tests/e2e/test_}")
    venv
    build
    SHALE_E2E_ROLES=1 SHALE_E2E_RANGES=1 \
        build/venv/bin/python -m pytest -q -n 2 --dist loadfile "${names[@]/%/.py}"
}

# Debian does not package these programs, so they come from conda-forge.
install_programs() {
    local stamp=build/programs/.requirements
    cmp -s tests/e2e/programs.txt $stamp && return
    has micromamba || { echo "dev: this stage needs micromamba" >&2 && return 1; }
    micromamba create -y -q -p "$PWD/build/programs" -c conda-forge -f tests/e2e/programs.txt
    cp tests/e2e/programs.txt $stamp
}

# Debian 12 has promtool in the package prometheus, which would start a server if it were installed.
unpack_promtool() (
    if has promtool || [ -x build/promtool/usr/bin/promtool ]; then return; fi
    mkdir -p build/promtool && cd build/promtool
    { apt-get download -qq promtool || apt-get download -qq prometheus; } 2>/dev/null &&
        dpkg-deb --fsys-tarfile ./*.deb | tar -x ./usr/bin/promtool && rm ./*.deb && return
    echo "dev: this stage needs promtool" >&2 && return 1
)

stage_apps() {
    local status=0
    build
    need ansible
    install_programs
    unpack_promtool
    e2e_parallel apps || status=1
    # Without promtool, these files check the alerts' conditions but do not evaluate the rules.
    PATH=$PATH:$PWD/build/promtool/usr/bin build/venv/bin/python -m pytest -q -n 2 \
        -m "full or not full" tests/e2e/test_alerts.py tests/e2e/test_metrics.py || status=1
    return $status
}

# A unit test that does not link the kernel's engine runs in the simulator only, and cannot notice.
stage_no_io_uring() {
    local status=0 program names=https
    e2e_wrapper=(build/venv/bin/python tests/tools/without_io_uring.py)
    build
    configure_and_build clang
    for program in $(find build/clang/tests/unit -type f -name 'test_*' -executable); do
        if grep -q io_uring_queue_init "$program"; then names+="|${program##*/test_}"; fi
    done
    "${e2e_wrapper[@]}" ctest --test-dir build/clang --output-on-failure --no-tests=error \
        -j $(($(nproc) + 1)) -R "^unit\.($names)(_threads)?\$" || status=1
    e2e_parallel "not full" || status=1
    e2e_alone "not full" || status=1
    return $status
}

stage_fuzz() { fuzz 30; }

# The soaks run copies of the simulators, because other stages rebuild build/release meanwhile.
prepare_soaks() {
    build sim_node sim_cluster sim_disaster
    install -D -t build/soak build/release/tests/sim/sim_{node,cluster,disaster}
}

soak() { tests/tools/soak.sh "build/soak/$1" "${@:2}"; } # PROGRAM SEEDS BASE [ARGS]

stage_soak_drive() { soak sim_node 1000 100000 --drives 1; }
stage_soak_node() { soak sim_node 2000 200000; }
stage_soak_cluster() { soak sim_cluster 1000 300000 --promise all --faults 3; }
stage_soak_growth() { soak sim_cluster 1000 400000 --growth --faults 3; }
stage_soak_recovery() { soak sim_disaster 500 700000; }
stage_soak_events() { soak sim_cluster 100 500000 --events --encrypt --versions --faults 3; }

# Only the first workload packs, and only the second has forced recoveries.
stage_soak_ranges() {
    local status=0
    soak sim_cluster 400 610000 --splits --pack --versions --faults 3 || status=1
    soak sim_cluster 400 600000 --splits --promise all --faults 3 || status=1
    soak sim_cluster 200 620000 --splits --growth --faults 3 || status=1
    return $status
}

# Run the stages, and the soaks in the processor time that the stages leave idle.
run_beside_soaks() { # SOAKS STAGE...
    local log=build/soaks.log soaking stage
    set -m # a process group of its own, so that an interrupt can end all simulators
    # shellcheck disable=SC2086
    in_background $log $1
    soaking=$!
    set +m
    # shellcheck disable=SC2064
    trap "kill -- -$soaking 2>/dev/null" EXIT
    for stage in "${@:2}"; do run_stage "$stage"; done
    echo "== waiting for the soaks; their output is in $log"
    finish_background $soaking $log
    trap - EXIT
    echo "(the soaks ran in the background)" >>"$stage_results"
}

full() { # [--list | STAGE...]
    local known=("${full_stages[@]%% *}") stage soaks=() others=()
    if [ "${1:-}" = --list ]; then
        printf '%s\n' "${full_stages[@]}"
        return
    fi
    for stage in "$@"; do
        [[ " ${known[*]} " == *" $stage "* && $stage != *" "* ]] ||
            { echo "dev: unknown stage '$stage'; see ./dev full --list" >&2 && exit 2; }
    done
    [ $# -gt 0 ] || set -- "${known[@]}"
    need "${build_packages[@]}" "${test_packages[@]}"
    venv
    begin_stages
    for stage in "$@"; do
        case $stage in
        test) run_stage test ;; # first and alone: its own background stages use the idle time
        soak-*) soaks+=("$stage") ;;
        *) others+=("$stage") ;;
        esac
    done
    [ ${#soaks[@]} -eq 0 ] || prepare_soaks
    if [[ ${#soaks[@]} -gt 0 && ${#others[@]} -gt 0 ]]; then
        run_beside_soaks "${soaks[*]}" "${others[@]}"
    else
        for stage in "${soaks[@]}" "${others[@]}"; do run_stage "$stage"; done
    fi
    end_stages full
}
