#!/bin/bash
# The entry point of the image that replaces MinIO's. It takes the arguments of `minio`, with or
# without that word, or any other program of the image. Without arguments, it starts a server.
set -eu

is_mounted() { cut -d' ' -f5 /proc/self/mountinfo | grep -qxE "$1"; }
has_data() { [ -d "$1/.shale" ] || [ -d "$1/.minio.sys" ]; }

# /data is always a volume, if only an anonymous one, so Bitnami's path counts if it is mounted.
find_volume() {
    local bitnami=/bitnami/minio/data
    if has_data $bitnami || { is_mounted '/bitnami(/minio(/data)?)?' && ! has_data /data; }; then
        echo $bitnami
    else
        echo /data
    fi
}

# Bitnami's list has either hosts, or hosts with their directories.
start_cluster() {
    local nodes node urls=()
    IFS=',; ' read -ra nodes <<<"$MINIO_DISTRIBUTED_NODES"
    for node in "${nodes[@]#*://}"; do
        [[ $node == */* ]] || node+=${MINIO_DATA_DIR:-$(find_volume)}
        urls+=("${MINIO_SCHEME:-http}://$node")
    done
    exec env -u MINIO_DISTRIBUTED_NODES -u MINIO_DATA_DIR minio server "${urls[@]}"
}

case "${1-}" in /opt/bitnami/scripts/minio/*.sh) shift ;; esac
if [ $# -eq 0 ]; then
    [[ -z ${MINIO_DISTRIBUTED_NODES-} || ! ${MINIO_DISTRIBUTED_MODE_ENABLED-} =~ ^(yes|true|on|1)$ ]] || start_cluster
    [ -z "${MINIO_DATA_DIR-}${MINIO_DATA_DIR_FILE-}" ] || exec minio server
    exec minio server "$(find_volume)"
fi
case $1 in
-*) exec minio "$@" ;;
*) type -P "$1" >/dev/null || exec minio "$@" ;;
esac
exec "$@"
