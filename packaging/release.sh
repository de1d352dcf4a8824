#!/usr/bin/env bash
# Build the files of a release for this machine's architecture in build/dist, and print that path.
# Run it as `./dev release`, on Debian 12. Only the package depends on that release.
set -euo pipefail
cd "$(dirname "$0")/.."
packaging/version.py --check

dist=$PWD/build/dist
stage=$PWD/build/dist-stage
rm -rf "$dist" "$stage"
mkdir -p "$dist" "$stage"
trap 'rm -rf "$stage"' EXIT

package=$(./dev package | tail -n 1)
image=$(./dev image | tail -n 1)
minio_image=$(./dev image --minio | tail -n 1)
read -r _ version _ < <(build/release/shale --version)
architecture=$(dpkg --print-architecture)
time=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}

archive() { # PARENT NAME OUT
    tar -C "$1" --sort=name --mtime="@$time" --owner=0 --group=0 --numeric-owner --mode=go=u-w \
        -c "$2" | gzip -n >"$3"
}

# The image's files, arranged for packaging/launcher.sh.
make_tarball() { # NAME
    local top=$stage/$1 root=$stage/rootfs
    deploy/rootfs.sh build/release/shale "$root"
    cmake --install build/release --component program --prefix "$top" >/dev/null
    install -m 755 packaging/launcher.sh "$top/bin/shale"
    install -D -m 755 "$root/usr/bin/shale" "$top/libexec/shale"
    mkdir "$top/lib"
    find "$root" -type f -name '*.so*' -exec cp -t "$top/lib" {} +
    # The kernel names the process after the file that it runs, which is the dynamic loader.
    mv "$top"/lib/ld-linux-*.so.* "$top/lib/shale"
    cp -r "$root/usr/share/doc" "$root/usr/share/common-licenses" "$top/share/"
    cp "$root/etc/ssl/certs/ca-certificates.crt" "$top/share/"
    archive "$stage" "$1" "$dist/$1.tar.gz"
}

cp "$package" "$dist/"
gzip -n <"$image" >"$dist/shale-$version-image-$architecture.tar.gz"
gzip -n <"$minio_image" >"$dist/shale-minio-$version-image-$architecture.tar.gz"
archive deploy/helm shale "$dist/shale-$version.tgz"
make_tarball "shale-$version-linux-$architecture"
(cd "$dist" && sha256sum -- shale* >SHA256SUMS)
echo "$dist"
