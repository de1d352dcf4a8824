#!/usr/bin/env bash
# The root file system of the image: rootfs.sh PROGRAM FOLDER
set -euo pipefail
[ $# -eq 2 ] || { sed -n 2p "$0" >&2; exit 2; }
program=$1 root=$2
rm -rf "$root"
install -D -m 755 "$program" "$root/usr/bin/shale"
strip "$root/usr/bin/shale"

# Packages know some files below /lib and others below /usr/lib.
package_of() { # FILE
    local file
    file=$(realpath "$1")
    { dpkg -S "$1" "$file" "${file#/usr}" 2>/dev/null || true; } | head -1 | cut -d: -f1
}

# Each library where the loader looks for it, with its licence and the name of its source package.
sources=$root/usr/share/doc/shale/bundled-sources
mkdir -p "${sources%/*}"
while read -r library; do
    install -D -m 755 "$(realpath "$library")" "$root$library"
    package=$(package_of "$library")
    install -D -m 644 "/usr/share/doc/$package/copyright" "$root/usr/share/doc/$package/copyright"
    dpkg-query -W -f '${source:Package}=${source:Version}\n' "$package"
done < <(ldd "$program" | grep -oE '/[^ ]+') | sort -u >"$sources"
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
install -d -m 700 "$root/data"
[ "$(id -u)" -ne 0 ] || chown 10001:10001 "$root/data"
