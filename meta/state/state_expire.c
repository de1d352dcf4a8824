/* Lifecycle deletions: re-check what the decision depended on (meta/expire.h, I31), then apply the
 * same deletion that a client could have asked for. */
#include "apply.h"
#include "state_events.h"
#include "state_replication.h"

static bool has_hash(struct slice bytes, const struct hash128 *expected)
{
    struct hash128 hash = hash128_of(bytes);
    return hash128_equal(&hash, expected);
}

static enum err check_rules(struct change *change, const struct expire_request *request)
{
    struct row_key key = row_key_bucket_config(request->bucket_id, BUCKET_CONFIG_LIFECYCLE);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice rules = {0};
    enum err err = CHANGE_READ(change, &key, bytes_row, &value, &rules);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    bool expects_none = request->kind == EXPIRE_IDLE_UPLOAD &&
                        hash128_equal(&request->rules_hash, &(struct hash128){0});
    if (err == ERR_NOT_FOUND ? !expects_none : !has_hash(rules, &request->rules_hash))
        return FAIL(ERR_STALE, "lifecycle configuration changed");
    return OK;
}

/* The history rows of one key, newest first, start with this. */
static struct row_key history_prefix(const struct expire_request *request)
{
    struct row_key prefix = row_key_history(request->bucket_id, request->key, 0);
    prefix.bytes -= sizeof(uint64_t);
    return prefix;
}

/* The stamp of the next newer version. ERR_PRECONDITION: there is none. */
static enum err find_successor(struct change *change, const struct expire_request *request,
                               const struct version *current, uint64_t *out_stamp)
{
    struct row_key prefix = history_prefix(request);
    struct row_key newer = row_key_history(request->bucket_id, request->key, request->stamp + 1);
    struct row_key found;
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    enum err err = change_get_before(change, &prefix, &newer, &found, &value);
    if (err == ERR_NOT_FOUND) {
        if (!current->exists || current->row.stamp == request->stamp)
            return FAIL(ERR_PRECONDITION, "version is the latest again");
        *out_stamp = current->row.stamp;
        return OK;
    }
    TRY(err);
    struct version_row row;
    TRY(change_check(change, version_row_decode_head(bytes_slice(&value), &row)));
    *out_stamp = row.stamp;
    return OK;
}

/* The number of history rows of the key with a stamp above `stamp`, at most `max`. */
static enum err count_history(struct change *change, const struct expire_request *request,
                              uint64_t stamp, uint32_t max, uint32_t *out_count)
{
    struct row_key prefix = history_prefix(request);
    struct row_key end = row_key_history(request->bucket_id, request->key, stamp);
    struct change_scan scan;
    uint32_t count = 0;
    change_scan_init(&scan, change, &prefix);
    while (count < max && change_scan_next(&scan) &&
           slice_compare(scan.key, row_key_slice(&end)) < 0)
        count++;
    change_scan_deinit(&scan);
    *out_count = count;
    return change->broken;
}

static enum err check_noncurrent(struct change *change, const struct expire_request *request,
                                 const struct version *current)
{
    uint64_t successor = 0;
    TRY(find_successor(change, request, current, &successor));
    if (successor != request->successor_stamp)
        return FAIL(ERR_PRECONDITION, "version has another successor");
    /* A latest version that is a delete marker is in the history, but is not noncurrent. */
    uint32_t needed = request->newer_min + (current->exists ? 0 : 1);
    uint32_t newer = 0;
    TRY(count_history(change, request, request->stamp, needed, &newer));
    return newer == needed ? OK : FAIL(ERR_PRECONDITION, "too few newer noncurrent versions");
}

static enum err check_lone_marker(struct change *change, const struct expire_request *request,
                                  const struct version *current, const struct version *marker)
{
    uint32_t versions = 0;
    TRY(count_history(change, request, 0, 2, &versions));
    if (current->exists || !marker->row.is_marker || versions != 1)
        return FAIL(ERR_PRECONDITION, "not a lone delete marker");
    return OK;
}

static enum err check_tags(const struct expire_request *request, const struct version *version)
{
    if (request->checks_tags && !has_hash(version->row.tags, &request->tags_hash))
        return FAIL(ERR_PRECONDITION, "tags changed");
    return OK;
}

/* The decision was about the latest version, whichever version the request deletes. */
static enum err check_expired_key(struct change *change, const struct expire_request *request,
                                  const struct version *current)
{
    AUTO_VALUE(version) marker = {.exists = false};
    if (!current->exists)
        TRY(version_read_newest_kept(change, request->bucket_id, request->key, &marker));
    const struct version *latest = current->exists ? current : &marker;
    if (!latest->exists || latest->row.stamp != request->successor_stamp)
        return FAIL(ERR_PRECONDITION, "key has another latest version");
    TRY(check_tags(request, latest));
    TRY(replication_check_expiry(change, request->bucket_id, &latest->row));
    if (request->stamp != latest->row.stamp)
        return OK;
    uint32_t kept = 0;
    TRY(count_history(change, request, 0, 2, &kept));
    return kept + current->exists == 1 ? OK : FAIL(ERR_PRECONDITION, "older versions remain");
}

enum err expire_check_version(struct change *change, const struct expire_request *request,
                              struct version *out_version, struct row_key *out_key)
{
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = request->stamp};
    AUTO_VALUE(version) current = {.exists = false};
    TRY(bucket_check_open(change, request->bucket_id));
    TRY(check_rules(change, request));
    TRY(version_find(change, request->bucket_id, request->key, &ref, out_version, out_key));
    if (!out_version->exists)
        return FAIL(ERR_NOT_FOUND, "version to expire not found");
    TRY(version_read(change, request->bucket_id, request->key, &current));
    if (request->kind == EXPIRE_WITH_KEY)
        return check_expired_key(change, request, &current);

    TRY(check_tags(request, out_version));
    if (request->kind == EXPIRE_CURRENT)
        return version_judge(
            &current, &(struct write_conditions){.kind = CONDITION_STAMP, .stamp = request->stamp});
    if (request->kind == EXPIRE_NONCURRENT)
        TRY(check_noncurrent(change, request, &current));
    else
        TRY(check_lone_marker(change, request, &current, out_version));
    return OK;
}

static enum err expire_version(struct change *change, const struct expire_request *request)
{
    struct command_delete delete = {
        .bucket_id = request->bucket_id,
        .key = request->key,
        .ref = {.choice = VERSION_STAMPED, .stamp = request->stamp},
    };
    AUTO_VALUE(version) version = {.exists = false};
    struct row_key row_key;
    struct result unused = {};
    TRY(expire_check_version(change, request, &version, &row_key));
    TRY(replication_check_expiry(change, request->bucket_id, &version.row));
    TRY(request->kind == EXPIRE_CURRENT ? apply_object_delete(change, &delete, &unused)
                                        : apply_version_delete(change, &delete, &unused));
    event_note_expired(change);
    return OK;
}

static enum err apply_expire(struct change *change, const struct expire_request *request)
{
    if (expire_is_of_version(request->kind))
        return expire_version(change, request);
    TRY(bucket_check_open(change, request->bucket_id));
    TRY(check_rules(change, request));
    struct command_upload abort = {
        .bucket_id = request->bucket_id, .key = request->key, .upload_id = request->stamp};
    if (request->kind == EXPIRE_IDLE_UPLOAD)
        TRY(upload_check_idle(change, &abort, request->idle_since_ms));
    return apply_upload_abort(change, &abort);
}

DEFINE_APPLY(EXPIRE, apply_expire(change, &command->expire))
