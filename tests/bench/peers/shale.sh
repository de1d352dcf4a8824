# Shale for the peer comparison. a: one directory, 1+0. b: four directories, 2+2. c: four hosts, one
# directory each, 2+2, without encryption between them unless BENCH_ENCRYPTED is set.
peer_layouts="a b c"
export S3_ACCESS=benchaccess S3_SECRET=benchsecretbench
peer_start() { # LAYOUT DIR
    local host=127.0.0.1 i plain=--cluster-plain binary=${SHALE_BINARY:-$BIN/shale}
    export -n SHALE_BINARY # the server would refuse it
    export SHALE_ROOT_USER=$S3_ACCESS SHALE_ROOT_PASSWORD=$S3_SECRET
    export SHALE_CLUSTER_SECRET=0123456789abcdef0123456789abcdef
    [ -z "${BENCH_NETNS:-}" ] || host=10.99.0.1
    [ -z "${BENCH_ENCRYPTED:-}" ] || plain=
    case $1 in
    a)
        mkdir -p "$2/d1"
        spawn shale "$binary" server --address $host:9000 --admin-address $host:9009 "$2/d1"
        PEER_EP=$host:9000
        ;;
    b)
        mkdir -p "$2"/d{1,2,3,4}
        spawn shale "$binary" server --address $host:9000 --admin-address $host:9009 "$2/d{1...4}"
        PEER_EP=$host:9000
        ;;
    c)
        PEER_EP=
        for i in 1 2 3 4; do
            mkdir -p "$2/n$i/d1"
            spawn shale$i "$binary" server $plain \
                --address $host:900$i --admin-address $host:920$i \
                --cluster "$host:910{1...4}" --cluster-address $host:910$i "$2/n$i/d1"
            PEER_EP=$PEER_EP${PEER_EP:+,}$host:900$i
        done
        ;;
    esac
}
