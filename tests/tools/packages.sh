# Gets packages for ./dev, which sources this file. Without apt nothing is installed, and
# CMake lists the libraries that are missing. Once everything is there, no network is needed.

has_apt() { has apt-get && has dpkg-query; }

# The C library tells the age of any derivative of Debian, even before apt has its package lists.
refuse_old_system() {
    local version
    version=$(dpkg-query -W -f '${Version}' "libc6:$(dpkg --print-architecture)")
    dpkg --compare-versions "$version" lt 2.36 || return 0
    cat >&2 <<TEXT
dev: cannot build on this system: its packages are older than those of Debian 12 and Ubuntu 24.04.
Nothing was installed. Run the tarball or the container image of a release instead, or build in a
container of Debian 12 or 13. See docs/start/installation.md.
TEXT
    exit 1
}

# A new system often runs its automatic upgrades. apt's own option waits for only one of its locks.
apt_as_root() { # ARGS of apt-get
    local sudo=() errors waited=0
    if [ "$(id -u)" -ne 0 ]; then
        sudo=(sudo)
        has sudo || die "cannot get packages: sudo is not installed; run as root: apt-get $*"
    fi
    until errors=$("${sudo[@]}" env DEBIAN_FRONTEND=noninteractive LC_ALL=C \
        apt-get -qq "$@" 2>&1 >/dev/null); do
        [[ $errors == *"Could not get lock"* && $waited -lt 900 ]] ||
            die "cannot get packages: apt-get $* failed"$'\n'"$errors"
        [ $waited -gt 0 ] || echo "waiting for up to 15 minutes for another package manager to end"
        sleep 2
        waited=$((waited + 2))
    done
}

# Install the packages that are missing. For one that has a service or a timer, use `unpack`.
need() { # PACKAGE...
    local missing=() package states
    has_apt || return 0
    refuse_old_system
    states=$(dpkg-query -W -f ' ${Package}=${db:Status-Status} ' "$@" 2>/dev/null) || true
    for package in "$@"; do
        [[ $states == *" $package=installed "* ]] || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    echo "installing: ${missing[*]}"
    if [ "$(id -u)" -eq 0 ] || has sudo; then apt_as_root update; fi
    apt_as_root install -y --no-install-recommends "${missing[@]}"
}

# The same for packages that are optional: a failure does not end the script.
want() { (need "$@") || echo "continuing without the optional packages"; }

# Extract packages into a folder, unless it has them, and install the libraries that they need.
# Their scripts do not run, so no service is enabled.
unpack() ( # FOLDER PACKAGE...
    folder=$PWD/$1
    shift
    has_apt && [ "$(cat "$folder/.packages" 2>/dev/null)" != "$*" ] || return 0
    echo "unpacking in $folder: $*"
    downloads=$(mktemp -d)
    trap 'rm -rf "$downloads"' EXIT
    cd "$downloads"
    download=(apt-get -qq -o APT::Sandbox::User="$(id -un)" "${apt_source[@]}" download "$@")
    if ! "${download[@]}" 2>/dev/null; then
        apt_as_root update # the lists are missing or outdated
        "${download[@]}"
    fi
    mkdir -p "$folder"
    for file in *.deb; do
        dpkg-deb -x "$file" "$folder"
        dpkg-deb -W --showformat '${Pre-Depends},${Depends}\n' "$file" >>dependencies
    done
    mapfile -t libraries < <(tr , '\n' <dependencies | awk '$1 ~ /^lib/ { print $1 }' | sort -u |
        grep -vxF "${@/#/-e}")
    need "${libraries[@]}"
    echo "$*" >"$folder/.packages"
)

# Options of apt-get that make `unpack` download from another release than the system's.
apt_source=()

unpack_from_debian_12() { # FOLDER PACKAGE...
    local state=$PWD/$1/apt keys=/usr/share/keyrings/debian-archive-keyring.gpg
    local apt_source=(-o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts=-
        -o Dir::State::Lists="$state/lists" -o Dir::Cache="$state")
    if [ ! -e "$1/.packages" ]; then
        need debian-archive-keyring
        mkdir -p "$state/lists/partial"
        printf "deb [signed-by=$keys] http://deb.debian.org/%s main\n" "debian bookworm" \
            "debian-security bookworm-security" >"$state/sources.list"
        apt-get -qq -o APT::Sandbox::User="$(id -un)" "${apt_source[@]}" update
    fi
    unpack "$@"
}

# Debian does not package these programs, so they come from conda-forge.
install_programs() { # [LIST in tests/e2e]
    local name=${1:-programs}
    local stamp=build/$name/.requirements
    cmp -s "tests/e2e/$name.txt" "$stamp" && return
    has micromamba || { echo "dev: this stage needs micromamba" >&2 && return 1; }
    micromamba create -y -q -p "$PWD/build/$name" -c conda-forge -f "tests/e2e/$name.txt"
    cp "tests/e2e/$name.txt" "$stamp"
}

# Put clang-format and clang-tidy 22 on the PATH. Each release of them formats and warns
# differently, so other systems get Debian 12's packages.
use_pinned_clang_tools() {
    local programs=/usr/lib/llvm-22/bin
    has_apt || return 0
    if grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
        need clang-format-22 clang-tidy-22
    else
        unpack_from_debian_12 build/llvm-22 clang-format-22 clang-tidy-22 libclang-cpp22 \
            libclang-common-22-dev libllvm22
        programs=$PWD/build/llvm-22$programs
        local libraries=("$PWD"/build/llvm-22/usr/lib/*-linux-gnu*)
        export LD_LIBRARY_PATH=${libraries[0]}${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}
    fi
    PATH=$programs:$PATH
}
