# Aliases, and signed requests to their servers.

# --- aliases ---

# Any user can run the image, and most have no home.
aliases=${MC_CONFIG_DIR:-${HOME:-}/.mc}
[ -w "$aliases" ] || [ -w "${aliases%/*}/" ] || aliases=/tmp/.mc-$UID
aliases=${flags[config-dir]-$aliases}

found_alias='' region=us-east-1 agent=mc payload='' upload='' encrypts=false headers=() options=()
if has insecure || [[ ${MC_INSECURE-} =~ ^(1|true)$ ]]; then options=(--insecure); fi

# The first of these variables that is set, from where the server reads it.
setting() { # NAME...
    local name value file
    for name in "$@"; do
        value='' file=${name}_FILE
        file=${!file-}
        if [ -f "${MINIO_CONFIG_ENV_FILE-}" ]; then
            value=$(tr '\r' '\n' <"$MINIO_CONFIG_ENV_FILE" | sed -En "s/^\s*(export\s+)?$name\s*=\s*//p" |
                tail -n 1 | sed -E "s/\s+$//; s/^([\"'])(.*)\1$/\2/")
        fi
        value=${value:-${!name-}}
        [ -f "$file" ] || file=/run/secrets/$file
        [ -n "$value" ] || [ ! -f "$file" ] || value=$(tr -d '\r\n' <"$file")
        [ -z "$value" ] || break
    done
    printf %s "$value"
}

# The server of this container, whatever its port and scheme.
local_url() {
    local address=${SHALE_ADDRESS:-${MINIO_ADDRESS:-:${MINIO_API_PORT_NUMBER:-9000}}} file line
    for file in /proc/[0-9]*/cmdline; do
        line=$(tr '\0' ' ' 2>/dev/null <"$file") || continue
        if [[ $line =~ ^([^ ]*/)?minio\ (.*\ )?--?address[\ =]([^ ]+) ]]; then
            address=${BASH_REMATCH[3]}
        fi
    done
    [[ ! $address =~ ^(0\.0\.0\.0|\[::\])?: ]] || address=localhost:${address##*:}
    if curl -sk --max-time 2 --noproxy '*' -o /dev/null "https://$address/minio/health/live"; then
        echo "https://$address"
    else
        echo "http://$address"
    fi
}

# Sets url, user and password. A certificate seldom names localhost, so `local` skips its check.
find_alias() { # NAME
    local variable=MC_HOST_$1
    [[ $1 =~ ^[A-Za-z][A-Za-z0-9_-]*$ ]] || fail "cannot use '$1': expected an alias"
    [ "$1" != "$found_alias" ] || return 0
    found_alias=$1 user='' password='' own_options=()
    if url=$(printenv "$variable"); then
        if [[ $url =~ ^(https?://)([^:]*):(.*)@(.*)$ ]]; then
            url=${BASH_REMATCH[1]}${BASH_REMATCH[4]} user=${BASH_REMATCH[2]} password=${BASH_REMATCH[3]}
        fi
    elif [ -f "$aliases/$1.alias" ]; then
        { read -r url && read -r user && read -r password; } <"$aliases/$1.alias"
    elif [ "$1" = local ]; then
        url=$(local_url) own_options=(--insecure --noproxy '*')
        user=$(setting MINIO_ROOT_USER MINIO_ACCESS_KEY) password=$(setting MINIO_ROOT_PASSWORD MINIO_SECRET_KEY)
    else
        fail "cannot use '$1': there is no such alias; run mc alias set"
    fi
    url=${url%/}
}

# --- requests ---

http() { curl -sS --globoff --path-as-is --connect-timeout 10 --speed-time 120 "${options[@]}" "${own_options[@]}" "$@"; }

helper() { AWS_ACCESS_KEY_ID=$user AWS_SECRET_ACCESS_KEY=$password shale __mc "$@"; }

escape() { # TEXT
    local i character
    for ((i = 0; i < ${#1}; i++)); do
        character=${1:i:1}
        if [[ $character == [A-Za-z0-9._~/-] ]]; then printf %s "$character"; else printf %%%02X "'$character"; fi
    done
}

tag() { printf '<%s>%s</%s>' "$1" "$(sed 's/&/\&amp;/g; s/</\&lt;/g; s/>/\&gt;/g' <<<"$2")" "$1"; } # NAME TEXT

element() { if [[ $response =~ \<$1\>([^\<]*) ]]; then echo "${BASH_REMATCH[1]}"; fi; } # NAME

# Prints the response. The body is the file `upload`, or else `payload`, which is in Base64 because a
# variable cannot hold a NUL. There are no temporary files, since the root can be read-only.
send() { # METHOD TARGET [CURL_ARGUMENT...]
    local hash lines signed=("${headers[@]}") how=(-X "$1")
    if [ -n "$upload" ]; then
        hash=$(sha256sum <"$upload") || exit
        how=(-T "$upload")
    else
        hash=$(base64 -d <<<"$payload" | sha256sum)
        [[ $1 != P* ]] || how+=(--data-binary @- -H Content-Type:)
        [ "$1" != HEAD ] || how=(--head)
    fi
    if [ -n "$user" ]; then
        lines=$(helper sign "$region" "$1" "${url#*://}" "/$2" "${hash%% *}" "${headers[@]}") || exit
        mapfile -t signed <<<"${lines//$'\r'/}"
    fi
    base64 -d <<<"$payload" | http "${how[@]}" -H "Host: ${url#*://}" "${signed[@]/#/-H}" "${@:3}" "$url/$2"
}

# Sets status, response, and raw to the response in Base64. Fails unless it is a success.
request() { # METHOD TARGET
    local attempt
    for attempt in {1..10}; do
        raw=$(send "$1" "$2" -A "$agent" -w '%{http_code}' | base64) || exit 1
        response=$(base64 -d <<<"$raw" | tr -d '\0')
        status=${response: -3} response=${response%???}
        if [[ $status == 400 && $(element Code) == AuthorizationHeaderMalformed && $(element Region) ]]; then
            region=$(element Region)
        elif [[ $status == 503 && $attempt -lt 10 ]]; then
            sleep 1
        else
            break
        fi
    done
    [[ $status == 2* ]]
}

refused() {
    local message
    message=$(jq -r .Message <<<"$response" 2>/dev/null) || message=$(element Message)
    fail "cannot ${1:-run mc $command}: ${message:-status $status}"
}

s3() { # METHOD TARGET [BODY [HEADER...]]
    local payload='' headers=("${@:4}") digest
    if [ -n "${3-}" ]; then
        payload=$(printf %s "$3" | base64)
        digest=$(printf %s "$3" | md5sum | cut -c-32 | tr a-f A-F | basenc -d --base16 | base64)
        headers+=("content-md5: $digest")
    fi
    request "$1" "$2"
}

# These two exit if the request fails.
admin() { # ALIAS METHOD OPERATION [BODY]
    find_alias "${1%/}"
    local payload region='' agent=madmin
    payload=$(printf %s "${4-}" | if $encrypts; then helper encrypt; else cat; fi | base64)
    request "$2" "minio/admin/v3/$3" || refused
}
admin_with_secret() { encrypts=true admin "$@"; }

decrypt_response() { response=$(base64 -d <<<"$raw" | head -c -3 | helper decrypt); }

is_remote() { [[ $1 == [A-Za-z]* ]] && { [[ ${1%%/*} == local || -f $aliases/${1%%/*}.alias ]] || printenv "MC_HOST_${1%%/*}" >/dev/null; }; }

# Sets bucket and key, which can be empty, and what find_alias sets.
find_path() { # ALIAS[/BUCKET[/KEY]]
    [[ $1 =~ ^[^/]+(/+([A-Za-z0-9._-]+)(/+(.*))?|/*)$ ]] || fail "cannot use '$1': expected ALIAS/BUCKET"
    bucket=${BASH_REMATCH[2]} key=${BASH_REMATCH[4]}
    find_alias "${1%%/*}"
}

find_prefix() { # ALIAS/BUCKET[/KEY]
    find_path "$1"
    [ -n "$bucket" ] || fail "cannot use '$1': expected ALIAS/BUCKET"
}

find_bucket() { # ALIAS/BUCKET
    find_prefix "$1"
    [ -z "$key" ] || unsupported "'mc $command' on a part of a bucket"
}

# --- commands ---

probe() { # ALIAS PATH
    find_alias "${1%/}"
    http --max-time 30 --fail -o /dev/null "$url/minio/health/$2"
}

mc_ready() { # ALIAS
    until probe "$1" "cluster${flags[cluster-read]+/read}"; do
        echo "The cluster '$1' is not ready" >&2
        sleep 1
        found_alias='' # the server may have started since
    done
    say "The cluster '$1' is ready"
}

mc_ping() { # ALIAS
    probe "$1" live
    say "$1 is online"
}

mc_alias_set() { # NAME URL [USER PASSWORD [API]]
    [[ ${1%/} =~ ^[A-Za-z][A-Za-z0-9_-]*$ ]] || fail "cannot use '$1' as the name of an alias"
    [[ $2 =~ ^https?://[^/@]+/?$ ]] || fail "cannot add $1: expected a URL such as http://localhost:9000"
    url=${2%/} user=${3-} password=${4-} own_options=()
    [ $# -ge 3 ] || read -r user || true
    [ $# -ge 4 ] || read -r password || true
    # Given the API, MinIO's client does not ask the server, which need not run yet.
    has api || s3 GET '' || [ "$(element Code)" = AccessDenied ] || refused "add $1"
    (umask 077 && mkdir -p "$aliases" && printf '%s\n' "$url" "$user" "$password" >"$aliases/${1%/}.alias")
    say "Added $1."
}

mc_alias_ls() { # [NAME]
    local name
    [ $# -eq 1 ] || [ -f "$aliases/local.alias" ] || echo local
    [ $# -eq 1 ] || set -- "$aliases"/*.alias
    for name in "${@##*/}"; do
        find_alias "${name%.alias}"
        printf '%s\n  URL       : %s\n  AccessKey : %s\n' "${name%.alias}" "$url" "$user"
    done
}

mc_alias_rm() { # NAME
    find_alias "$1"
    rm -f "$aliases/$1.alias"
    say "Removed $1."
}
