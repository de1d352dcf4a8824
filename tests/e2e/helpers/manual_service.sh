# Stand-ins for sudo and for systemd's unit `shale`, in the shell that runs the manual's examples.
# $server is the process id of the running service, and /srv/shale.log its journal.

server=
: >/etc/default/shale

sudo() { "$@"; }
journalctl() { cat /srv/shale.log; }

# Like systemd, pass on only the variables of the file, and split SHALE_DRIVES at spaces.
start_service() {
    local settings
    [ -z "$server" ] || return 0
    mapfile -t settings < <(grep '^[A-Z]' /etc/default/shale)
    env -i PATH="$PATH" "${settings[@]}" sh -fc 'exec shale server $SHALE_DRIVES' \
        >>/srv/shale.log 2>&1 &
    server=$!
}

stop_service() {
    [ -n "$server" ] || return 0
    kill "$server"
    wait "$server"
    server=
}

crash_service() {
    kill -9 "$server"
    wait "$server" || true
    server=
}

systemctl() {
    case $* in
    "start shale" | "enable --now shale") start_service ;;
    "stop shale") stop_service ;;
    "restart shale") stop_service; start_service ;;
    *) echo "the tests do not imitate: systemctl $*" >&2 && return 1 ;;
    esac
}
