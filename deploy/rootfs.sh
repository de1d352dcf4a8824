#!/usr/bin/env bash
# The root file system of the image: rootfs.sh [--minio] PROGRAM FOLDER
set -euo pipefail
tools=()
if [ "${1-}" = --minio ]; then
    # What the entry points and health checks of compose files call.
    mapfile -t tools < <(dpkg -L coreutils | sed -n 's|.*/bin/||p')
    tools+=(bash awk cmp curl diff find getent grep gzip hostname jq kill nc pgrep ps sed tar wget which xargs)
    shift
fi
[ $# -eq 2 ] || { sed -n 2p "$0" >&2; exit 2; }
program=$1 root=$2
rm -rf "$root"
install -D -m 755 "$program" "$root/usr/bin/shale"
strip "$root/usr/bin/shale"

# Packages know some files below /lib and others below /usr/lib. Each search reads the whole database.
packages_of() { # FILE...
    local names
    mapfile -t names < <(realpath "$@")
    names+=("$@" "${names[@]#/usr}")
    { dpkg -S "${names[@]//\[/\\[}" 2>/dev/null || true; } | grep -v '^diversion' | cut -d: -f1 | sort -u
}

for tool in "${tools[@]}"; do
    PATH=/usr/bin:/bin type -P "$tool" >/dev/null || { echo "cannot build the image: $tool is not installed" >&2; exit 1; }
done

# The image has no ld.so.cache, in which a newer compiler may have put its libraries before Debian's.
libraries_of() { ld.so --inhibit-cache --list "$1"; }
libraries_of "$program" >/dev/null # names a library that the image would lack

# The loader fails for a tool that is a script.
list_files() {
    local programs=("$program") tool one
    for tool in "${tools[@]}"; do
        programs+=("$(PATH=/usr/bin:/bin type -P "$tool")")
        echo "${programs[-1]}"
    done
    for one in "${programs[@]}"; do libraries_of "$one" 2>/dev/null || true; done |
        grep $'^\t' | grep -oE '/[^ ]+' | sort -u
}

# Each tool, and each library where the loader looks for it, with its licence and the name of its
# source package.
sources=$root/usr/share/doc/shale/bundled-sources
mkdir -p "${sources%/*}"
mapfile -t files < <(list_files)
for file in "${files[@]}"; do
    install -D -m 755 "$(realpath "$file")" "$root${file/#\/bin\//\/usr\/bin\/}"
done
mapfile -t packages < <(packages_of "${files[@]}")
for package in "${packages[@]}"; do
    install -D -m 644 "/usr/share/doc/$package/copyright" "$root/usr/share/doc/$package/copyright"
done
dpkg-query -W -f '${source:Package}=${source:Version}\n' "${packages[@]}" | sort -u >"$sources"
cp -r /usr/share/common-licenses "$root/usr/share/" # the copyright files refer to these texts
install -D -m 644 "$(dirname "$0")/../LICENSE" "$root/usr/share/doc/shale/copyright"

# Public CAs, for identity providers and admin listeners behind HTTPS. The machine's own bundle is
# not used: it includes whatever its administrator has added.
mkdir -p "$root/etc/ssl/certs" "$root/usr/lib/ssl"
awk 1 /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
ln -s ../../../etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem" # OpenSSL's default
install -D -m 644 {,"$root"}/usr/share/doc/ca-certificates/copyright

printf 'root:x:0:0::/:/sbin/nologin\nshale:x:10001:10001::/data:/sbin/nologin\n' >"$root/etc/passwd"
printf 'root:x:0:\nshale:x:10001:\n' >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
install -d -m 1777 "$root/tmp"
if [ ${#tools[@]} -eq 0 ]; then
    install -d -m 711 "$root/data" # any user can reach volumes below it
    [ "$(id -u)" -ne 0 ] || chown 10001:10001 "$root/data"
    exit
fi

# A new volume copies the mode of /data, and the variant runs as any user.
install -d -m 777 "$root/data"
install -d -m 755 "$root/root" "$root/opt/bitnami/scripts/minio"
sed -i 's|^root:.*|root:x:0:0::/root:/bin/bash|' "$root/etc/passwd"
install -m 755 "$(dirname "$0")"/minio/{docker-entrypoint.sh,wait-for-port} "$root/usr/bin/"
install -m 644 /etc/mime.types "$root/etc/"
install -D -m 644 {,"$root"}/usr/share/doc/media-types/copyright
ln -s shale "$root/usr/bin/mc"
ln -s usr/bin "$root/bin"
ln -s bash "$root/usr/bin/sh"
ln -s shale "$root/usr/bin/minio"
ln -s /usr/bin/docker-entrypoint.sh "$root/opt/bitnami/scripts/minio/entrypoint.sh"
ln -s /usr/bin/docker-entrypoint.sh "$root/opt/bitnami/scripts/minio/run.sh"
