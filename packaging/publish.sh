#!/usr/bin/env bash
# Push the images and the chart among the files of a release to a registry:
#
#     packaging/publish.sh [--latest] FOLDER VERSION REGISTRY/NAME
#
# They become NAME, NAME-minio and NAME/charts/shale, in lower case, with the tag VERSION. With
# --latest, the images also get the tag "latest". An interrupted run can be repeated.
# Needs buildah, helm, REGISTRY_USER and REGISTRY_PASSWORD.
set -euo pipefail
fail() { echo "cannot publish: $1" >&2 && exit 1; }

latest=()
if [ "${1-}" = --latest ]; then latest=(latest) && shift; fi
[[ $# -eq 3 && ${3,,} =~ ^[a-z0-9.:-]+(/[a-z0-9._-]+)+$ ]] ||
    { echo "usage: $0 [--latest] FOLDER VERSION REGISTRY/NAME" >&2 && exit 2; }
[[ ${REGISTRY_USER-} && ${REGISTRY_PASSWORD-} ]] ||
    fail "there are no credentials; set REGISTRY_USER and REGISTRY_PASSWORD"
cd "$1"
version=$2 name=${3,,} chart=shale-$2.tgz

for file in "$chart" shale{,-minio}-"$version"-image-{amd64,arm64}.tar.gz; do
    [ -f "$file" ] || fail "$file is missing; download all files of the release"
    grep -qxF "$(sha256sum "$file")" SHA256SUMS ||
        fail "$file does not match SHA256SUMS; download it again"
done

# The user's own images and logins are left alone.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export REGISTRY_AUTH_FILE=$work/auth.json HELM_REGISTRY_CONFIG=$work/auth.json
buildah=(buildah --root "$work/images" --runroot "$work/run" --storage-driver vfs)
"${buildah[@]}" login --username "$REGISTRY_USER" --password-stdin "${name%%/*}" \
    <<<"$REGISTRY_PASSWORD"

# The chart among the release's files names the image as `docker load` does.
tar -xf "$chart" -C "$work"
grep -qx '  repository: shale' "$work/shale/values.yaml" ||
    fail "the chart's default image is not 'shale'; update this script"
sed -i "s|^  repository: shale\$|  repository: $name|" "$work/shale/values.yaml"
helm package --destination "$work" "$work/shale"

for suffix in "" -minio; do
    "${buildah[@]}" manifest create "shale$suffix"
    for file in "shale$suffix-$version"-image-{amd64,arm64}.tar; do
        gunzip <"$file.gz" >"$work/$file" # the buildah of Debian 12 misreads the compressed file
        "${buildah[@]}" manifest add "shale$suffix" "docker-archive:$work/$file"
    done
done

for tag in "$version" "${latest[@]}"; do
    for suffix in "" -minio; do
        # Docker's format, because that of the OCI has no health checks.
        "${buildah[@]}" manifest push --all --format v2s2 "shale$suffix" "docker://$name$suffix:$tag"
    done
done
# Last, so that no chart refers to a missing image.
helm push "$work/$chart" "oci://$name/charts"
