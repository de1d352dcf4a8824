# Buckets and their settings.

put_setting() { # SUBRESOURCE DOCUMENT
    s3 PUT "$bucket?$1" "$2" || refused "set the $1 of $bucket"
    say "The $1 of $bucket is set."
}

# The response is empty if the bucket lacks the setting.
get_setting() { # SUBRESOURCE
    s3 GET "$bucket?$1" && return
    [[ $status == 404 && $(element Code) != NoSuchBucket ]] || refused "read the $1 of $bucket"
    response=''
}

# What the root element of the response contains.
children() { if [[ $response =~ \<$1[^\>]*\>(.*)\</$1\> ]]; then echo "${BASH_REMATCH[1]}"; fi; } # NAME

mc_mb() { # ALIAS/BUCKET[/FOLDER] or DIRECTORY...
    local path
    for path; do
        if [[ $path == /* ]] && ! has with-lock && ! has with-versioning; then
            mkdir -p "$path"
        else
            find_prefix "$path"
            s3 PUT "$bucket" '' ${flags[with-lock]+'x-amz-bucket-object-lock-enabled: true'} ||
                { [[ -n $key || -v flags[ignore-existing] ]] && [ "$(element Code)" = BucketAlreadyOwnedByYou ]; } ||
                refused "create $path"
            ! has with-versioning || set_versioning "${path%%/*}/$bucket" Enabled >/dev/null
            find_prefix "$path"
            [ -z "$key" ] || s3 PUT "$bucket/$(escape "${key%/}/")" || refused "create $path"
        fi
        say "Created $path."
    done
}

remove_versions() {
    local targets target
    while :; do
        s3 GET "$bucket?versions&encoding-type=url" || refused "list $bucket"
        printf %s "$response" | awk -v RS='<' -F '>' '{ text[$1] = $2 }
            $1 == "/Version" || $1 == "/DeleteMarker" { print text["Key"] "?versionId=" text["VersionId"] }' | mapfile -t targets
        [ ${#targets[@]} -gt 0 ] || break
        for target in "${targets[@]}"; do
            s3 DELETE "$bucket/${target//+/%20}" || refused "empty $bucket"
        done
    done
}

mc_rb() { # ALIAS/BUCKET...
    local path
    for path; do
        find_bucket "$path"
        if has force; then
            is_folder "$path" || [ "$status" != 404 ] || continue
            remove_versions
        fi
        s3 DELETE "$bucket" || refused "remove $path"
        say "Removed $path."
    done
}

# --- anonymous access ---

# Filters of a bucket policy, for the anonymous access to the keys that start with $prefix.
ANONYMOUS='
def list: [.] | flatten;
def arn: "arn:aws:s3:::\($bucket)";
def objects: "\(arn)/\($prefix)*";
def listing: if $prefix == "" then null else {StringEquals: {"s3:prefix": [$prefix]}} end;
def is_public: .Effect == "Allow" and any(.Principal | ..; . == "*");
def names($resource): is_public and any(.Resource | list[]; . == $resource);
def allow($resource; $actions):
    {Effect: "Allow", Principal: {AWS: ["*"]}, Action: [$actions[] | "s3:\(.)"], Resource: [$resource]};
def without($action): .Action |= list - ["s3:\($action)"];
def grants($action): any(.[]; is_public and any(.Action | list[]; . == "s3:\($action)" or . == "s3:*"));
def revoke:
    map(if names(objects) then .Resource |= list - [objects] else . end
        | if names(arn) and .Condition == null and $prefix == "" then without("ListBucket")
          elif names(arn) and .Condition.StringEquals["s3:prefix"] then .Condition.StringEquals["s3:prefix"] |= list - [$prefix]
          else . end
        | select(.Resource != [] and .Condition.StringEquals["s3:prefix"] != []))
    | grants("GetObject") as $reads | grants("PutObject") as $writes
    | map(if names(arn) and ($writes | not) then without("ListBucketMultipartUploads") else . end
        | if names(arn) and ($reads or $writes | not) then without("GetBucketLocation") | without("*") else . end
        | select(.Action != []));
def download:
    allow(arn; ["GetBucketLocation"]), allow(objects; ["GetObject"]),
    (allow(arn; ["ListBucket"]) | if listing then .Condition = listing else . end);
def upload:
    allow(arn; ["GetBucketLocation", "ListBucketMultipartUploads"]),
    allow(objects; ["AbortMultipartUpload", "DeleteObject", "ListMultipartUploadParts", "PutObject"]);
def public: download, upload;
def none: empty;
def private: empty;
.Statement // [] | list |'

filter_policy() { # PATH FILTER
    find_prefix "$1"
    get_setting policy
    response=$(jq -rc --arg bucket "$bucket" --arg prefix "${key%\*}" "$ANONYMOUS $2" <<<"${response:-null}")
}

mc_anonymous_set() { # LEVEL PATH
    [[ $1 =~ ^(none|private|download|upload|public)$ ]] || unsupported "'mc anonymous set $1'"
    filter_policy "$2" "revoke + [$1] | unique"
    if [ "$response" = '[]' ]; then
        s3 DELETE "$bucket?policy" || refused "set the policy of $2"
    else
        put_setting policy "{\"Version\":\"2012-10-17\",\"Statement\":$response}" >/dev/null
    fi
    say "Anonymous access to $2 is set to $1."
}

mc_anonymous_get() { # PATH
    filter_policy "$1" 'if . == [] then "private" else map(select(names(objects)))
        | if grants("GetObject") then if grants("PutObject") then "public" else "download" end
          elif grants("PutObject") then "upload" else "custom" end end'
    echo "Access permission for \`$1\` is \`$response\`"
}

put_file() { # SUBRESOURCE ALIAS/BUCKET FILE
    local document
    document=$(cat -- "$3")
    find_bucket "$2"
    put_setting "$1" "$document"
}

mc_anonymous_set-json() { put_file policy "$2" "$1"; }

mc_anonymous_get-json() {
    find_bucket "$1"
    get_setting policy
    echo "${response:-"{}"}"
}

# --- other settings ---

mc_cors_set() { put_file cors "$@"; }

set_versioning() { # ALIAS/BUCKET STATUS
    find_bucket "$1"
    put_setting versioning "<VersioningConfiguration><Status>$2</Status></VersioningConfiguration>"
}
mc_version_enable() { set_versioning "$1" Enabled; }
mc_version_suspend() { set_versioning "$1" Suspended; }

mc_version_info() { # ALIAS/BUCKET
    local state
    find_bucket "$1"
    get_setting versioning
    state=$(element Status)
    if [ -n "$state" ]; then echo "$1 versioning is ${state,}"; else echo "$1 is un-versioned"; fi
}

flag_tag() { ! has "$2" || tag "$1" "${flags[$2]}"; }              # NAME FLAG
wrap() { [ -z "$2" ] || printf '<%s>%s</%s>' "$1" "$2" "$1"; } # NAME XML

mc_ilm_add() { # PATH
    local rule
    find_prefix "$1"
    rule="<Status>Enabled</Status><Filter>$(tag Prefix "${flags[prefix]-$key}")</Filter>"
    rule+=$(wrap Expiration "$(flag_tag Days expire-days)$(flag_tag ExpiredObjectDeleteMarker expire-delete-marker)")
    rule+=$(wrap NoncurrentVersionExpiration "$(flag_tag NoncurrentDays noncurrent-expire-days)$(flag_tag NewerNoncurrentVersions noncurrent-expire-newer)")
    # The id follows from the rule, so a script that runs at every start adds it once.
    local id
    id=$(tag ID "$(sha256sum <<<"$rule" | cut -c-20)")
    get_setting lifecycle
    [[ $response == *"$id"* ]] && rule='' || rule="<Rule>$id$rule</Rule>"
    put_setting lifecycle "$(wrap LifecycleConfiguration "$(children LifecycleConfiguration)$rule")"
}

# The JSON has the names of the XML, except that those of lists are plurals.
mc_ilm_import() { # ALIAS/BUCKET
    local document
    find_bucket "$1"
    document=$(jq -r 'def xml($name):
        if type == "array" then map(xml($name | rtrimstr("s"))) | join("")
        elif type == "object" then "<\($name)>\(to_entries | map(.key as $key | .value | values | xml($key)) | join(""))</\($name)>"
        else @html "<\($name)>\(.)</\($name)>" end;
        .Rules |= map(if .Prefix or .Filter then . else .Filter = {} end) | xml("LifecycleConfiguration")')
    put_setting lifecycle "$document"
}

# A line for each rule, with the names and values of its fields.
show_rules() { # ELEMENT
    printf %s "$response" | awk -v RS='<' -F '>' -v end="/$1" '$2 ~ /[^ \n]/ { printf "%s=%s ", $1, $2 } $1 == end { print "" }'
}

mc_ilm_ls() { # ALIAS/BUCKET
    find_bucket "$1"
    s3 GET "$bucket?lifecycle" || refused
    show_rules Rule
}

mc_event_add() { # ALIAS/BUCKET ARN
    local -A names=([put]=ObjectCreated [delete]=ObjectRemoved [get]=ObjectAccessed)
    local rule filter='' events word
    find_bucket "$1"
    rule=$(tag Queue "$2")
    IFS=, read -ra events <<<"${flags[event]-put,delete,get}"
    for word in "${events[@]}"; do
        [[ $word =~ ^(put|delete|get)$ ]] || unsupported "'mc event add --event $word'"
        rule+="<Event>s3:${names[$word]}:*</Event>"
    done
    for word in prefix suffix; do
        ! has $word || filter+="<FilterRule><Name>$word</Name>$(flag_tag Value $word)</FilterRule>"
    done
    rule+=$(wrap Filter "$(wrap S3Key "$filter")")
    get_setting notification
    if ! s3 PUT "$bucket?notification" "$(wrap NotificationConfiguration "$(children NotificationConfiguration)<QueueConfiguration>$rule</QueueConfiguration>")"; then
        has ignore-existing && [[ ${response,,} == *overlap* ]] || refused
    fi
    say "Added $2."
}

mc_event_ls() { # ALIAS/BUCKET [ARN]
    find_bucket "$1"
    get_setting notification
    show_rules QueueConfiguration | { grep -F -- "${2-}" || true; }
}

mc_encrypt_set() { # sse-s3 ALIAS/BUCKET, or sse-kms KEY ALIAS/BUCKET
    local rule
    case $#:${1,,} in
    2:sse-s3) rule=$(tag SSEAlgorithm AES256) ;;
    3:sse-kms) rule=$(tag SSEAlgorithm aws:kms)$(tag KMSMasterKeyID "$2") ;;
    *) unsupported "this form of 'mc encrypt set'" ;;
    esac
    find_bucket "${!#}"
    put_setting encryption "$(wrap ServerSideEncryptionConfiguration "<Rule>$(wrap ApplyServerSideEncryptionByDefault "$rule")</Rule>")"
}

mc_retention_set() { # MODE VALIDITY ALIAS/BUCKET
    local unit=Days
    has default && [[ ${2,,} =~ ^[0-9]+[dy]$ ]] || unsupported "this form of 'mc retention set'"
    [[ ${2,,} == *d ]] || unit=Years
    find_bucket "$3"
    put_setting object-lock "$(wrap ObjectLockConfiguration "$(tag ObjectLockEnabled Enabled)<Rule>$(wrap DefaultRetention "$(tag Mode "${1^^}")$(tag $unit "${2%?}")")</Rule>")"
}

mc_tag_set() { # PATH KEY=VALUE&...
    local pairs pair tags=''
    find_prefix "$1"
    IFS='&' read -ra pairs <<<"$2"
    for pair in "${pairs[@]}"; do
        [[ $pair == *=* ]] || pair+='='
        tags+="<Tag>$(tag Key "${pair%%=*}")$(tag Value "${pair#*=}")</Tag>"
    done
    s3 PUT "$bucket${key:+/$(escape "$key")}?tagging" "<Tagging><TagSet>$tags</TagSet></Tagging>" || refused
    say "The tags of $1 are set."
}

mc_quota_set() { # ALIAS/BUCKET
    local size=${flags[size]-}
    size=${size^^} size=${size%B}
    size=$(numfmt --from=auto -- "${size/I/i}" 2>/dev/null) || fail "cannot use --size: expected a size such as 10GiB"
    find_bucket "$1"
    admin "${1%%/*}" PUT "set-bucket-quota?bucket=$bucket" "{\"size\":$size,\"quota\":$size,\"quotatype\":\"hard\"}"
    say "The quota of $1 is set."
}
