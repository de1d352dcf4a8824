# The stages of `./dev full` and `./dev soak`. ./dev sources this file and provides
# need, venv, build and configure_and_build; stage_runner.sh runs the stages. Each stage of `full`
# and `soak` can run alone. A stage that both have does more when $suite is "soak".

# These run in the background, with far more seeds in a soak.
simulation_stages=(
    "sim-node         simulated hosts with one to eight drives"
    "sim-cluster      simulated clusters, checked against the documented fault tolerance"
    "sim-slow         simulated hosts and clusters with hard disks and long, narrow links"
    "sim-features     simulated clusters with versions, encryption, events, roles and packs"
    "sim-growth       simulated clusters that grow, shrink and change their profiles"
    "sim-ranges       simulated clusters whose key ranges split, move and are recovered"
    "sim-snapshots    simulated clusters with snapshots and restores of buckets"
    "sim-recovery     simulated disasters and recoveries, and mistakes with hosts"
    "sim-diagnosis    simulated clusters with one sick link, host or drive"
    "sim-sites        replication between two simulated clusters"
)

# The product's behaviour, beyond what every commit must pass, in an hour on two cores. Cheap stages
# come first.
full_stages=(
    "request-counts   instructions, allocations and system calls per request, against 0.14.0"
    "scaling          the cost of each request with 20 times the users, buckets, parts and keys"
    "e2e-roles        the S3 tests with gateway, storaged and meta apart, and splitting key ranges"
    "e2e-reactors     the tests of I/O, HTTP, durability and a cluster with 32 reactors"
    "no-io-uring      the same tests, and the unit tests of I/O, with io_uring blocked"
    "stalls           each drive, host and log stalls in turn, on ext4 and XFS (needs root)"
    "guide-histories  a minute of random steps of the guides on small drives (needs root)"
    "seeds            the seeded unit tests and the models with fresh seeds"
    "tsan             the multithreaded modules and a loaded cluster under ThreadSanitizer"
    "e2e-asan         the S3 tests and a loaded cluster under ASan and UBSan"
    "e2e-full         the end-to-end tests that are marked full"
    "sim-scenarios    a fifth of the long simulated scenarios"
    "${simulation_stages[@]}"
)

# What precedes a release: compilers, other projects' programs, containers, distributions, mutants,
# and longer runs of the product.
soak_stages=(
    "thread-shares    no thread has more than 15 % of a workload; needs an idle machine"
    "clang            everything compiled with clang, each public header alone; the tests in C"
    "compilers        no warnings from the newest GCC and Clang (needs micromamba)"
    "analyzer         the static analyzers of gcc and clang on the code without I/O"
    "arm64            the program and the unit tests, built for arm64 and run under qemu-user"
    "foreign          the third-party S3 conformance suite (needs Go)"
    "google           Google's clients and others through its APIs (Go, Maven, Node, micromamba)"
    "apps             mc, MinIO, Vault, OpenTofu and other large programs (needs micromamba, Go)"
    "minio-histories  Shale replaces MinIO after 200 random histories (needs micromamba)"
    "minio-sdks       MinIO's SDKs on MinIO and on Shale (needs Maven, Node, micromamba)"
    "rust-sdk         AWS's SDK for Rust on Shale and on MinIO (needs Rust 1.100, micromamba)"
    "hadoop           Hadoop's contract tests, Spark and fsspec through WebHDFS (needs Maven)"
    "databases        Delta Lake, Icechunk, DuckDB, Medusa and others (Maven, Go, micromamba)"
    "brokers          events to Kafka and RabbitMQ, each killed under load (Maven, micromamba)"
    "containers       the Dockerfile, and publishing to a registry (needs root and micromamba)"
    "docker           the README's container and the compose files (needs root and micromamba)"
    "debian-12        ./dev run, test and package as a new user of a fresh Debian 12 (needs root)"
    "debian-13        the same on Debian 13"
    "mutants-raft     deliberate bugs in the Raft core; a test must catch each"
    "mutants-disk     simulated disks that ignore syncs; the simulator must catch each"
    "mutants-sync     every sync removed in turn"
    "mutants-cluster  deliberate bugs in the cluster code and in the isolation of accounts"
    "fuzz             libFuzzer, 60 s per target"
    "scenarios-asan   all simulated scenarios under ASan and UBSan"
    "scenarios-fresh  the simulated scenarios of ./dev test and check with fresh seeds"
    "scenarios-long   all long simulated scenarios, with up to 128 hosts (needs 4 GiB of memory)"
    "seeds            the seeded unit tests, and 200,000 seeds of each model"
    "e2e-full         the end-to-end tests that are marked full, with all their parameters"
    "e2e-soak         those marked soak: the longest, and those of old or packaged releases"
    "e2e-asan         the quick end-to-end tests of most subjects under ASan and UBSan"
    "e2e-roles        the S3 tests with separate roles, with all their parameters"
    "stalls           every stall on each file system, with and without io_uring (needs root)"
    "e2e-reactors     all quick end-to-end tests with 32 reactors, as on a large host"
    "no-io-uring      all quick end-to-end tests with io_uring blocked"
    "guide-histories  ten minutes of random steps of the guides on small drives (needs root)"
    "${simulation_stages[@]}"
)

is_soak() { [ "$suite" = soak ]; }

fresh_system() { # SUITE
    need debootstrap
    tests/tools/fresh_system.sh "$1"
}

stage_debian_12() { fresh_system bookworm; }
stage_debian_13() { fresh_system trixie; }

stage_foreign() {
    build
    tests/foreign/run.sh
}

stage_google() {
    build
    tests/google/run.sh
}

stage_seeds() {
    local omitted=()
    is_soak || omitted=(-E '^model\..*_more$')
    build seeds_programs
    SHALE_SEED_BASE=$seed_base run_ctest release -L '^seeds$' "${omitted[@]}"
}

# Every fifth, from a first one that changes with the commit. ctest runs in the simulations' folder,
# so that it shares no log with the stages in the foreground.
stage_sim_scenarios() {
    local first=$((1 + $(cksum <<<"$seed_base" | cut -d' ' -f1) % 5))
    SHALE_SEED_BASE=1 run_ctest release/tests/sim -L '^sim_full$' -I "$first,,5"
}

stage_scenarios_fresh() {
    build sim_{test,check}_programs
    SHALE_SEED_BASE=$seed_base run_ctest release -L '^sim_(test|check)$'
}

stage_scenarios_asan() {
    configure_and_build asan sim_{check,full,soak}_programs
    SHALE_SEED_BASE=1 run_ctest asan -L '^sim_(check|full|soak)$'
}

stage_scenarios_long() {
    build sim_{full,soak}_programs
    SHALE_SEED_BASE=1 run_ctest release -L '^sim_(full|soak)$'
}

# Run end-to-end tests with the server of a sanitizer build. The reports go to files, because a test
# that kills a server, or expects it to fail, would overlook them.
e2e_sanitized() { # PRESET MARKERS AREA...
    local status=0 reports=$PWD/build/$1/reports
    build
    configure_and_build "$1" shale
    rm -rf "$reports" && mkdir -m 1777 "$reports"
    SHALE_BINARY=$PWD/build/$1/shale ASAN_OPTIONS=$asan_options:log_path=$reports/asan \
        UBSAN_OPTIONS=print_stacktrace=1:log_path=$reports/ubsan \
        TSAN_OPTIONS=suppressions=$PWD/tests/data/tsan.supp:log_path=$reports/tsan \
        e2e_parallel "${@:2}" || status=1
    [ -n "$(ls "$reports")" ] || return $status
    head -n 60 "$reports"/*
    grep -h '^SUMMARY\|runtime error' "$reports"/* | sort -u | sed 's/^/FAILED /'
    return 1
}

stage_tsan() {
    local status=0 modules=(buf fiber reactor lane file sync metrics http)
    configure_and_build tsan "${modules[@]/#/test_}"
    run_ctest tsan -R "^unit\.($(IFS='|' && echo "${modules[*]}"))\$" || status=1
    e2e_sanitized tsan full loaded_cluster large_host || status=1
    return $status
}

stage_clang() {
    configure_and_build clang all all_verify_interface_header_sets
    run_ctest clang -L '^(unit|sim)_'
}

stage_compilers() {
    local status=0
    has micromamba || die "this stage needs micromamba"
    tests/tools/newest_compiler.sh gcc || status=1
    tests/tools/newest_compiler.sh clang || status=1
    return $status
}

stage_arm64() {
    need g++-aarch64-linux-gnu qemu-user
    tests/tools/arm64.sh
}

# Lint runs the other checks of clang-tidy.
stage_analyzer() {
    local sources status=0
    local flags=(-Ibase/include -Ierasure/include -Imeta/raft/include -Igateway/s3/include)
    sources=$(git ls-files 'base/*.c' 'erasure/*.c' 'meta/raft/*.c' 'gateway/s3/*.c')
    read -ra flags <<<"${flags[*]} $(pkg-config --cflags libxml-2.0)"
    cmake --preset clang >/dev/null
    use_pinned_clang_tools
    if [ "$(uname -m)" = x86_64 ]; then
        flags+=(-mavx2) # base/hash_avx2.c requires it
    else
        sources=$(grep -v _avx2 <<<"$sources")
    fi
    xargs -P "$(nproc)" -n 1 gcc -std=gnu23 -D_GNU_SOURCE -O1 -fanalyzer -Werror \
        "${flags[@]}" -o /dev/null -c <<<"$sources" || status=1
    xargs -P "$(nproc)" -n 4 clang-tidy -p build/clang --quiet --checks='-bugprone-*,-misc-*' \
        <<<"$sources" || status=1
    return $status
}

stage_request_counts() {
    local released
    need valgrind
    build shale slow_clock
    venv e2e
    released=$(tests/tools/build_revision.sh d715903)
    build/venv/bin/python -B tests/bench/request_counts.py "$released"
}

stage_scaling() {
    need valgrind
    build shale slow_clock
    venv e2e
    build/venv/bin/python -B tests/bench/scaling.py
}

stage_thread_shares() {
    local status=0 one_range=(--layout one-drive --ranges 1)
    build
    venv e2e
    shares() { build/venv/bin/python -B tests/bench/thread_shares.py "$@" || status=1; }
    shares
    shares "${one_range[@]}" --operations backlog --connections 192
    # One thread encodes the log of each of five replicas.
    shares --layout six-drives --ranges 1 --operations backlog --connections 192 --share-max 0.22
    shares "${one_range[@]}" --operations put --connections 8 --size 16MiB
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

stage_mutants_cluster() {
    venv e2e
    tests/tools/cluster_mutants.py
}

stage_e2e_full() {
    need zsh fish procps
    local status=0 markers="full and not apps and not hadoop and not databases and not soak"
    markers+=" and not containers and not brokers and not sdks and not stalls"
    build
    e2e_parallel "$markers" || status=1
    e2e_alone "$markers" || status=1
    return $status
}

# One test at a time, because they limit the duration of requests.
stage_stalls() {
    [ "$(id -u)" -eq 0 ] || die "this stage needs root"
    need xfsprogs strace
    build shale
    venv e2e
    run_pytest -m stalls tests/e2e/clusters/test_stalled_parts.py
}

stage_e2e_soak() {
    need debootstrap
    build
    e2e_parallel soak
}

# The files that test S3 through the shared server (tests/e2e/conftest.py).
s3_areas=(acl app_defaults bucket_policy clients listing listing_markers object_lock operations
    policy_files post_policy quota request_documents service_model sessions tags_and_cors users
    versioning)

# Tests that limit or measure the server's memory, or preload a library into it, cannot run here.
stage_e2e_asan() {
    local status=0 areas=("${s3_areas[@]}" cluster hostile)
    ! is_soak || areas+=(admin admin_command admin_routes backup crash encryption https import kms
        lifecycle notification_targets packing provision gcs ranges recover_command replication
        replication_api replication_s3 replication_verify roles site snapshots webhdfs website)
    e2e_sanitized asan "not full" "${areas[@]}" || status=1
    e2e_sanitized asan full loaded_cluster || status=1
    return $status
}

stage_e2e_roles() {
    local area files=()
    for area in "${s3_areas[@]}"; do files+=(tests/e2e/*/"test_$area.py"); done
    build
    SHALE_E2E_ROLES=1 SHALE_E2E_RANGES=1 run_pytest -n 2 --dist loadfile "${files[@]}"
}

# The quick tests once more: all in a soak, and otherwise those that depend most on the runtime.
e2e_repeated() {
    local areas=()
    is_soak || areas=(cluster crash drives durability hostile https operations start)
    e2e_parallel "not full" "${areas[@]}"
}

stage_e2e_reactors() {
    build
    SHALE_E2E_REACTORS=32 e2e_repeated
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
    install_programs minio-oldest
    unpack_promtool
    unpack build/slapd slapd
    CGO_ENABLED=0 go build -C tests/madmin -gcflags=all='-N -l -dwarf=false' \
        -o "$PWD/build/madmin/bin/madmin" .
    e2e_parallel apps || status=1
    # Without promtool, these files check the alerts' conditions but do not evaluate the rules.
    PATH=$PATH:$PWD/build/promtool/usr/bin build/venv/bin/python -m pytest -q -n 2 \
        -m "full or not full" tests/e2e/monitoring/test_{alerts,metrics}.py || status=1
    return $status
}

# Release 0.11.0 corrupted objects and widened rights, so it shows that the comparisons can fail.
stage_minio_histories() (
    build
    install_programs
    install_programs minio-oldest
    released=$(tests/tools/build_revision.sh 44423d2)
    folder=$(e2e_folder)
    trap 'umount -l "$folder" 2>/dev/null || true; rm -rf "$folder"' EXIT
    e2e_mount "$folder" 2>/dev/null || true
    histories() { TMPDIR=$folder build/venv/bin/python tests/e2e/minio_histories.py "$@"; }
    status=0
    SHALE_BINARY=$released SHALE_SEED_BASE=1 SHALE_SEEDS=20 histories --expect "wrong bytes" \
        --expect "gained right after the swap" \
        --expect "gained right after the repeated set-up" || status=1
    SHALE_SEED_BASE=$seed_base SHALE_SEEDS=${SHALE_SEEDS:-200} histories || status=1
    return $status
)

stage_guide_histories() (
    build shale
    venv e2e
    folder=$(e2e_folder)
    trap 'rm -rf "$folder"' EXIT
    histories() { TMPDIR=$folder build/venv/bin/python tests/e2e/guide_histories.py "$@"; }
    is_soak || { SHALE_SEED_BASE=$seed_base histories --seconds 60; return; }
    # Release 0.13.0 cannot start after every drive was swapped, so it shows that a run can fail.
    released=$(tests/tools/build_revision.sh ba57838)
    status=0
    control=$(SHALE_BINARY=$released SHALE_SEED_BASE=3 histories --seconds 0 --layout cluster \
        --steps swap_every_drive) || true
    grep -q '^FAILED .* (end): .* does not start' <<<"$control" ||
        { echo "$control" && echo "FAILED to catch the fault of release 0.13.0" && status=1; }
    SHALE_SEED_BASE=$seed_base histories || status=1
    return $status
)

stage_minio_sdks() {
    build
    install_programs
    tests/tools/install_clients.sh sdks
    tests/tools/with_loopback_only.sh \
        build/venv/bin/python -m pytest -q -m sdks tests/e2e/minio/test_minio_sdks.py \
        tests/e2e/access/test_policy_examples.py
}

stage_rust_sdk() {
    has cargo || die "this stage needs Rust"
    build shale
    install_programs
    cargo build -q --locked --manifest-path tests/sdks/rust/Cargo.toml --target-dir build/sdks/rust
    tests/tools/with_loopback_only.sh \
        build/venv/bin/python -m pytest -q -m sdks tests/e2e/clients/test_rust_sdk.py
}

stage_hadoop() {
    build
    tests/hadoop/setup.sh
    build/venv/bin/python -m pytest -q -m hadoop tests/e2e/protocols/test_hadoop.py
}

stage_databases() {
    build
    install_programs
    tests/tools/install_clients.sh databases
    # Without optimization, the SDK compiles in a fraction of the time.
    CGO_ENABLED=0 go build -C tests/databases/cockroach -gcflags=all='-N -l -dwarf=false' \
        -o "$PWD/build/databases/cockroach" .
    tests/tools/with_loopback_only.sh \
        build/venv/bin/python -m pytest -q -m databases tests/e2e/*/test_{databases,site_apps}.py
}

stage_brokers() {
    build
    install_programs
    tests/tools/install_clients.sh brokers
    unpack build/brokers/rabbitmq rabbitmq-server erlang-{asn1,base,crypto,eldap,inets,mnesia} \
        erlang-{os-mon,parsetools,public-key,runtime-tools,ssl,syntax-tools,tools,xmerl}
    # Debian's start script ignores this variable.
    find build/brokers/rabbitmq -type f -name erl \
        -exec sed -i 's|ROOTDIR=/usr/lib/erlang|ROOTDIR=$ERL_ROOTDIR|' {} +
    tests/tools/with_loopback_only.sh \
        build/venv/bin/python -m pytest -q -m brokers tests/e2e/notifications/test_brokers.py
}

# Installing buildah would enable the services of its network plugins.
stage_containers() {
    [ "$(id -u)" -eq 0 ] || die "this stage needs root"
    build
    need debootstrap
    unpack build/containers buildah skopeo golang-github-containers-common
    install_programs helm
    build/venv/bin/python -m pytest -q -m containers tests/e2e/*/test_{publish,dockerfile}.py
}

# Installing Docker would start it.
stage_docker() {
    [ "$(id -u)" -eq 0 ] || die "this stage needs root"
    need iptables
    unpack build/docker docker.io containerd runc
    [ -x build/docker/usr/bin/docker ] || unpack build/docker docker-cli # from Debian 13 on
    install_programs compose
    build/venv/bin/pip install -q --disable-pip-version-check --no-compile --upgrade \
        --target build/docker/python -r tests/e2e/testcontainers.txt
    ./dev image
    ./dev image --minio
    tests/tools/with_docker.sh \
        build/venv/bin/python -m pytest -q -m containers tests/e2e/installation/test_docker.py
}

# A unit test that does not link the kernel's engine runs in the simulator only, and cannot notice.
stage_no_io_uring() {
    local status=0 program names=https
    e2e_wrapper=(build/venv/bin/python tests/tools/without_io_uring.py)
    build shale unit_{test,check}_programs
    for program in $(find build/release/tests/unit -type f -name 'test_*' -executable); do
        if grep -q io_uring_queue_init "$program"; then names+="|${program##*/test_}"; fi
    done
    "${e2e_wrapper[@]}" ctest --test-dir build/release --output-on-failure --no-tests=error \
        -j $(($(nproc) + 1)) -R "^unit\.($names)(_threads)?\$" || status=1
    e2e_repeated || status=1
    e2e_alone "not full" || status=1
    return $status
}

stage_fuzz() { fuzz 60; }

# The simulations run copies of the programs, because other stages rebuild build/release meanwhile.
prepare_simulations() {
    local programs=(sim_{node,cluster,diagnosis,disaster,hosts,sites}
        sim_site_{access,loss,points,cancel})
    build "${programs[@]}" sim_full_programs
    install -D -t "build/$suite-simulators" "${programs[@]/#/build/release/tests/sim/}"
}

# Each row is a number of seeds, a program and its arguments. SHALE_SIM_PERCENT of those seeds run,
# and at least one.
simulate() { # ROW...
    local status=0 row words percent=${SHALE_SIM_PERCENT:-$(is_soak && echo 1000 || echo 2)}
    for row in "$@"; do
        read -ra words <<<"$row"
        words[0]=$(((words[0] * percent + 99) / 100))
        echo "${words[*]:1}"
        tests/tools/soak.sh "build/$suite-simulators/${words[1]}" "${words[0]}" "$seed_base" \
            "${words[@]:2}" || status=1
    done
    return $status
}

stage_sim_node() {
    simulate "200 sim_node" "100 sim_node --drives 1" "3 sim_node --encrypt" "30 sim_node --splits"
}

stage_sim_cluster() {
    simulate "100 sim_cluster --promise all --faults 3" \
        "3 sim_cluster --promise default --faults 3" \
        "10 sim_cluster --fast --pack --faults 3" \
        "20 sim_cluster --outage --faults 1" \
        "10 sim_cluster --outage --splits --pack --faults 1" \
        "3 sim_cluster --faults 3"
}

stage_sim_slow() {
    simulate "20 sim_node --slow" \
        "20 sim_cluster --slow --faults 3" \
        "5 sim_cluster --slow --splits --pack --encrypt --versions --faults 3" \
        "5 sim_cluster --slow --growth --faults 3"
}

stage_sim_features() {
    simulate "10 sim_cluster --events --encrypt --versions --faults 3" \
        "3 sim_cluster --events --faults 3" \
        "10 sim_cluster --accounts --faults 3" \
        "3 sim_cluster --versions --faults 3" \
        "3 sim_cluster --encrypt --versions --faults 3" \
        "3 sim_cluster --roles --faults 3" \
        "3 sim_cluster --gateways --faults 3" \
        "3 sim_cluster --pack --encrypt --versions --faults 3" \
        "3 sim_cluster --pack --roles --gateways --faults 3"
}

stage_sim_growth() {
    simulate "100 sim_cluster --growth --faults 3" \
        "3 sim_cluster --encrypt --growth --faults 3" \
        "3 sim_cluster --pack --growth --faults 3"
}

# Only the workloads with --promise have forced recoveries.
stage_sim_ranges() {
    simulate "40 sim_cluster --splits --pack --versions --faults 3" \
        "40 sim_cluster --splits --promise all --faults 3" \
        "20 sim_cluster --splits --growth --faults 3" \
        "3 sim_cluster --splits --pack --encrypt --versions --faults 3" \
        "20 sim_cluster --splits --renames --pack --faults 3" \
        "3 sim_cluster --splits --roles --gateways --faults 3"
}

stage_sim_snapshots() {
    simulate "20 sim_cluster --snapshots --splits --renames --pack --encrypt --faults 3" \
        "10 sim_cluster --snapshots --splits --pack --versions --faults 3" \
        "15 sim_cluster --snapshots --splits --pack --growth --faults 3" \
        "5 sim_cluster --snapshots --renames --faults 3"
}

stage_sim_recovery() { simulate "50 sim_disaster" "180 sim_hosts"; }
stage_sim_sites() { simulate "50 sim_sites" "50 sim_site_"{access,loss,points,cancel}; }
stage_sim_diagnosis() { simulate "300 sim_diagnosis"; }
