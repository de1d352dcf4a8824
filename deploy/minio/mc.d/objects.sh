# Listing, copying and removing objects.

# Prints "SIZE TIME KEY" and a NUL for each entry. What is not an object has the time "-".
list_keys() { # PREFIX [DELIMITER]
    local token='' size time name
    while :; do
        s3 GET "$bucket?list-type=2&encoding-type=url&prefix=$(escape "$1")${2:+&delimiter=/}$token" || refused "list $bucket"
        printf %s "$response" | awk -v RS='<' -F '>' '{ text[$1] = $2 }
            $1 == "/Contents" { print text["Size"], text["LastModified"], text["Key"] }
            $1 == "/CommonPrefixes" { print 0, "-", text["Prefix"] }' |
            while read -r size time name; do
                name=${name//+/ }
                printf '%s %s %b\0' "$size" "$time" "${name//%/\\x}"
            done
        [ "$(element IsTruncated)" = true ] || break
        token="&continuation-token=$(escape "$(element NextContinuationToken)")"
    done
}

# The same for what is in a directory, an alias, a bucket or a folder, with relative names.
list_folder() { # PATH [DELIMITER]
    local entry folder
    if ! is_remote "$1"; then
        find "$(realpath -- "$1")" -mindepth 1 -xtype f -printf '%s - %P\0'
        return
    fi
    find_path "$1"
    if [ -n "$bucket" ]; then
        folder=${key:+${key%/}/}
        list_keys "$folder" "${2-}" | while read_entry; do printf '%s %s %s\0' "$size" "$time" "${name#"$folder"}"; done
        return
    fi
    s3 GET '' || refused "list $1"
    for entry in $(printf %s "$response" | awk -v RS='<' -F '>' '$1 == "Name" { print $2 }'); do
        printf '0 - %s/\0' "$entry"
        [ -n "${2-}" ] || bucket=$entry list_keys '' | while read_entry; do printf '%s %s %s\0' "$size" "$time" "$entry/$name"; done
    done
}

# Sets size, time and name.
read_entry() {
    IFS= read -rd '' name || return
    size=${name%% *} name=${name#* }
    time=${name%% *} name=${name#* }
}

# For an object, response has its headers afterwards.
is_file() { # PATH
    is_remote "$1" || { [ -e "$1" ] && [ ! -d "$1" ]; return; }
    find_path "$1"
    [[ -n $key && $key != */ ]] || return
    s3 HEAD "$bucket/$(escape "$key")" && return
    if [ "$status" = 400 ]; then # only a response with a body names the server's region
        s3 GET "$bucket?max-keys=0" || true
        s3 HEAD "$bucket/$(escape "$key")" && return
    fi
    [ "$status" = 404 ] || refused "read $1"
    return 1
}

is_folder() { # PATH
    is_remote "$1" || { [ -d "$1" ]; return; }
    find_path "$1"
    [ -n "$bucket" ] || return 0
    s3 GET "$bucket?list-type=2&max-keys=1&prefix=$(escape "${key:+${key%/}/}")" && [[ -z $key || $response == *'<Contents>'* ]]
}

header() { sed -n "s/\r//; s/^$1: //Ip" <<<"$response"; } # NAME

show_entry() {
    local type=file
    [[ $name != */ ]] || type=folder
    [ "$time" != - ] || time=$(date -u +%FT%TZ)
    if has json; then
        jq -nc --arg type $type --arg lastModified "$time" --argjson size "$size" --arg key "$name" '{status: "success"} + $ARGS.named'
    else
        printf '[%s %s UTC] %6s %s%s\n' "${time:0:10}" "${time:11:8}" "$(numfmt --to=iec-i --suffix=B "$size")" "$([ $type = folder ] || echo 'STANDARD ')" "$name"
    fi
}

show_object() {
    size=$(header Content-Length) time=$(date -ud "$(header Last-Modified)" +%FT%TZ) name=${key##*/}
    show_entry
}

mc_ls() { # PATH...
    local path delimiter=/
    ! has recursive || delimiter=''
    for path; do
        find_path "$path"
        if is_file "$path"; then
            show_object
        else
            list_folder "$path" $delimiter | while read_entry; do show_entry; done
        fi
    done
}

mc_stat() { # PATH...
    local path
    for path; do
        find_prefix "$path"
        if is_file "$path"; then
            printf '%-10s: %s\n' Name "${key##*/}" Size "$(header Content-Length) B" ETag "$(header ETag | tr -d '"')" Type file
        else
            is_folder "$path" || fail "cannot find $path"
            printf '%-10s: %s\n' Name "${key:-$bucket}" Type folder
        fi
    done
}

mc_find() { # PATH
    find_path "$1"
    # shellcheck disable=SC2053 # it is a pattern
    list_folder "$1" | while read_entry; do [[ ${name##*/} != ${flags[name]-*} ]] || echo "${1%/}/$name"; done
}

mc_cat() { # OBJECT...
    local path
    for path; do
        find_prefix "$path"
        is_file "$path" || fail "cannot read $path: there is no such object"
        send GET "$bucket/$(escape "$key")" --fail || exit 1
    done
}

# --- copying ---

upload_file() { # FILE OBJECT NAME
    local -A fields=()
    local pairs pair field lines=()
    [[ ${3##*/} != *.* ]] || fields[content-type]=$(extension=${3##*.} awk '!/^#/ {
        for (i = 2; i <= NF; i++) if ($i == tolower(ENVIRON["extension"])) { print $1; exit } }' /etc/mime.types)
    : "${fields[content-type]:=application/octet-stream}"
    IFS=';' read -ra pairs <<<"${flags[attr]-}"
    for pair in "${pairs[@]}"; do
        [[ ${pair,,} =~ ^([a-z0-9_-]+)= ]] || fail "cannot use --attr: expected NAME=VALUE;..."
        field=${BASH_REMATCH[1]}
        [[ $field =~ ^(content-(type|encoding|language|disposition)|cache-control|expires|x-amz-.*)$ ]] || field=x-amz-meta-$field
        fields[$field]=${pair#*=}
    done
    ! has tags || fields[x-amz-tagging]=${flags[tags]}
    for field in "${!fields[@]}"; do lines+=("$field: ${fields[$field]}"); done
    find_prefix "$2"
    [[ -n $key && $key != */ ]] || fail "cannot write $2: expected ALIAS/BUCKET/KEY"
    upload=$1 s3 PUT "$bucket/$(escape "$key")" '' "${lines[@]}" || refused "write $2"
}

mc_pipe() { # OBJECT
    temporary=$(mktemp)
    cat >"$temporary"
    upload_file "$temporary" "$1" "$1"
    rm "$temporary"
}

copy_file() { # SOURCE TARGET
    if ! is_remote "$1"; then
        if [ -f "$1" ]; then upload_file "$1" "$2" "$1"; else mc_pipe "$2" <"$1"; fi
    elif has attr || has tags; then
        unsupported "'mc $command' from a server with --attr or --tags"
    elif ! is_remote "$2"; then
        mkdir -p -- "$(dirname -- "$2")"
        if [[ -e $2 && ! -f $2 ]]; then
            mc_cat "$1" >"$2"
        else
            temporary=$2.part.$$
            mc_cat "$1" >"$temporary"
            mv -- "$temporary" "$2"
        fi
    else
        [ "${1%%/*}" = "${2%%/*}" ] || unsupported "'mc $command' between two aliases"
        find_prefix "$2"
        s3 PUT "$bucket/$(escape "$key")" '' "x-amz-copy-source: $(escape "/${1#*/}")" &&
            [[ $response != *'<Error>'* ]] || refused "write $2"
    fi
    say "$1 -> $2"
}

# The listing is complete before the first copy, because the target can be inside the source.
copy_folder() { # SOURCE TARGET
    local names=() one
    is_folder "$1" || fail "cannot find $1"
    list_folder "$1" | while read_entry; do [[ /$name == */ ]] || names+=("$name"); done
    for one in "${names[@]}"; do
        [[ /$one/ != */../* ]] || fail "cannot copy '$one': its name leads out of the target"
        if [ "$command" != mirror ] || has overwrite || ! is_file "${2%/}/$one"; then
            copy_file "${1%/}/$one" "${2%/}/$one"
        fi
    done
}

mc_cp() { # SOURCE... TARGET
    local source target=${!#}
    for source in "${@:1:$#-1}"; do
        is_remote "$source" || find_prefix "$target"
        if is_file "$source"; then
            if [[ $# -gt 2 || $target == */ || $(is_remote "$target" && echo "${target//[^\/]/}") == / ]] || is_folder "$target"; then
                copy_file "$source" "${target%/}/${source##*/}"
            else
                copy_file "$source" "$target"
            fi
        elif ! has recursive; then
            fail "cannot copy $source: there is no such file; a folder needs --recursive"
        elif [[ /$source =~ /\.{1,2}$ ]] && ! is_remote "$source"; then # unlike cp, mc keeps the folder's name
            copy_folder "$source" "${target%/}/$(CDPATH='' cd -- "$source" && printf %s "${PWD##*/}")"
        elif [[ /$source =~ /\.{0,2}$ ]]; then
            copy_folder "$source" "$target"
        else
            copy_folder "$source" "${target%/}/${source##*/}"
        fi
    done
}

mc_mirror() { # SOURCE TARGET
    is_remote "$1" || find_prefix "$2"
    copy_folder "$1" "$2"
}

# --- removing ---

remove_key() { # KEY
    s3 DELETE "$bucket/$(escape "$1")" || refused "remove $bucket/$1"
    say "Removed $bucket/$1."
}

mc_rm() { # PATH...
    local path
    ! has recursive || has force || fail "cannot remove recursively without --force"
    for path; do
        find_prefix "$path"
        if is_file "$path"; then
            remove_key "$key"
        elif has recursive; then
            list_keys "${key:+${key%/}/}" | while read_entry; do remove_key "$name"; done
        else
            has force && [ -n "$key" ] || fail "cannot remove $path: there is no such object"
        fi
    done
}
