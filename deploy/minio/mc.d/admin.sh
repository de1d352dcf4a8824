# mc admin: users, groups, policies and access keys.

# Prints the records that the first filter makes of the response: as JSON, or through the second.
show() { # RECORDS TEXT [NAME]
    local format=$2
    ! has json || format='{status: "success"} + .'
    jq -rc --arg name "${3-}" "$1 | $format" <<<"$response"
}

mc_admin_info() { # ALIAS
    admin "$1" GET info
    show '{info: .}' '.info | (.servers[] | "\(.endpoint): \(.state)"),
        "\(.backend.onlineDisks) drives online, \(.backend.offlineDisks) drives offline"'
}

mc_admin_service_restart() { # ALIAS
    admin "$1" POST 'service?action=restart&type=2'
    mc_ready "$1" 2>/dev/null
}

# Scripts prepare a server in the background, stop it, and start it again in the foreground. No request
# stops Shale, so this works only in its own container. The dry run checks the credentials.
mc_admin_service_stop() { # ALIAS
    local pid own
    admin "$1" POST 'service?action=restart&type=2&dry-run=true'
    own=$(local_url)
    [[ $url =~ ://(localhost|127\.0\.0\.1):"${own##*:}"$ ]] && pid=$(pgrep -x minio) && [[ $pid =~ ^[0-9]+$ ]] ||
        fail "cannot stop $1: it is not the only server of this container; stop its container"
    kill "$pid"
    for _ in {1..600}; do
        [ -e "/proc/$pid/exe" ] || { say "Stopped $1." && return; }
        sleep 0.1
    done
    fail "cannot stop $1: it is still shutting down"
}

# --- users and groups ---

mc_admin_user_add() { # ALIAS [NAME [PASSWORD]]
    local name=${2-} secret=${3-}
    [ $# -ge 2 ] || read -r name || true
    [ $# -ge 3 ] || read -r secret || true
    admin_with_secret "$1" PUT "add-user?accessKey=$(escape "$name")" "$(secret=$secret jq -n '{secretKey: env.secret, status: "enabled"}')"
    say "Added user $name."
}

mc_admin_user_rm() { # ALIAS NAME
    admin "$1" DELETE "remove-user?accessKey=$(escape "$2")"
    say "Removed user $2."
}

set_user_status() { # ALIAS NAME STATUS
    admin "$1" PUT "set-user-status?accessKey=$(escape "$2")&status=$3"
    say "User $2 is $3."
}
mc_admin_user_enable() { set_user_status "$@" enabled; }
mc_admin_user_disable() { set_user_status "$@" disabled; }

mc_admin_user_ls() { # ALIAS
    admin "$1" GET list-users
    decrypt_response
    show 'to_entries[] | {accessKey: .key, policyName: .value.policyName, userStatus: .value.status}' \
        '"\(.userStatus)    \(.accessKey)    \(.policyName // "")"'
}

mc_admin_user_info() { # ALIAS NAME
    admin "$1" GET "user-info?accessKey=$(escape "$2")"
    show '{accessKey: $name, policyName, userStatus: .status, memberOf: [{name: .memberOf[]?}]}' \
        '"AccessKey: \(.accessKey)\nStatus: \(.userStatus)\nPolicyName: \(.policyName // "")\nMemberOf: [\(.memberOf | map(.name) | join(" "))]"' "$2"
}

json_list() { [ $# -eq 0 ] && echo '[]' || printf '%s\n' "$@" | jq -nR '[inputs]'; }

change_members() { # REMOVES ALIAS GROUP [USER...]
    admin "$2" PUT update-group-members "$(json_list "${@:3}" | jq "{group: .[0], members: .[1:], isRemove: $1}")"
    say "Group $3 is changed."
}
mc_admin_group_add() { change_members false "$@"; }
mc_admin_group_rm() { change_members true "$@"; }

mc_admin_group_ls() { # ALIAS
    admin "$1" GET groups
    show '{groups: .}' '.groups[]?'
}

mc_admin_group_info() { # ALIAS GROUP
    admin "$1" GET "group?group=$(escape "$2")"
    show '{groupName: .name, members, groupStatus: .status, groupPolicy: .policy}' \
        '"Group: \(.groupName)\nStatus: \(.groupStatus)\nPolicy: \(.groupPolicy)\nMembers: \(.members // [] | join(","))"'
}

# --- policies ---

mc_admin_policy_add() { # ALIAS NAME FILE
    local document
    document=$(cat -- "$3")
    admin "$1" PUT "add-canned-policy?name=$(escape "$2")" "$document"
    say "Created policy $2."
}

mc_admin_policy_rm() { # ALIAS NAME
    admin "$1" DELETE "remove-canned-policy?name=$(escape "$2")"
    say "Removed policy $2."
}

mc_admin_policy_ls() { # ALIAS
    admin "$1" GET list-canned-policies
    show '{policy: keys[]}' .policy
}

mc_admin_policy_info() { # ALIAS NAME
    admin "$1" GET "info-canned-policy?name=$(escape "$2")&v=2"
    show '{policy: $name, policyInfo: .}' .policyInfo "$2"
}

change_policies() { # VERB ALIAS POLICY...
    admin_with_secret "$2" POST "idp/builtin/policy/$1" \
        "$(json_list "${flags[user]-}" "${flags[group]-}" "${@:3}" | jq '{user: .[0], group: .[1], policies: .[2:]}')"
    say "${1^}ed ${*:3}."
}
mc_admin_policy_attach() { change_policies attach "$@"; }
mc_admin_policy_detach() { change_policies detach "$@"; }

mc_admin_policy_set() { # ALIAS POLICIES user=NAME or group=NAME
    local is_group=false
    [[ $3 =~ ^(user|group)= ]] || fail "cannot use '$3': expected user=NAME or group=NAME"
    [[ $3 == user=* ]] || is_group=true
    admin "$1" PUT "set-user-or-group-policy?policyName=$(escape "$2")&userOrGroup=$(escape "${3#*=}")&isGroup=$is_group"
    say "The policies of ${3#*=} are set."
}

# --- access keys ---

mc_admin_accesskey_add() { # ALIAS [USER]
    local policy=null expiry='' body
    ! has policy || policy=$(jq -se '.[0] | objects' <"${flags[policy]}") || fail "cannot use --policy: expected a JSON file"
    ! has expiry || expiry=$(date -ud "${flags[expiry]}" +%FT%TZ)
    body=$(secret=${flags[secret-key]-} jq -n --arg targetUser "${2-}" --arg accessKey "${flags[access-key]-}" \
        --arg name "${flags[name]-}" --arg description "${flags[description]-}" --arg expiration "$expiry" \
        --argjson policy "$policy" '$ARGS.named + {secretKey: env.secret} | with_entries(select(.value | . and . != ""))')
    admin_with_secret "$1" PUT add-service-account "$body"
    decrypt_response
    show .credentials '"Access Key: \(.accessKey)\nSecret Key: \(.secretKey)"'
}

mc_admin_accesskey_rm() { # ALIAS KEY
    admin "$1" DELETE "delete-service-account?accessKey=$(escape "$2")"
    say "Removed access key $2."
}

mc_admin_accesskey_ls() { # ALIAS [USER]
    admin "$1" GET "list-service-accounts?user=$(escape "${2-}")"
    decrypt_response
    show '.accounts[]?' .accessKey
}

mc_admin_accesskey_info() { # ALIAS KEY
    admin "$1" GET "info-service-account?accessKey=$(escape "$2")"
    decrypt_response
    show '.accessKey = $name' '"AccessKey: \(.accessKey)\nParentUser: \(.parentUser)\nStatus: \(.accountStatus)"' "$2"
}
