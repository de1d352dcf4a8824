/* Imported versions and delete markers (struct import_request). */
#include "apply.h"
#include "state_pack.h"
#include "state_replication.h"

enum err version_read_newest_kept(struct change *change, uint64_t bucket_id, struct slice key,
                                  struct version *out_version)
{
    struct row_key all = row_key_history(bucket_id, key, 0);
    all.bytes -= sizeof(uint64_t);
    struct change_scan scan;
    *out_version = (struct version){.value = {.max = ROW_VALUE_BYTES_MAX}};
    change_scan_init(&scan, change, &all);
    out_version->exists = change_scan_next(&scan);
    if (out_version->exists)
        bytes_append(&out_version->value, scan.value);
    change_scan_deinit(&scan);
    TRY(change->broken);
    if (!out_version->exists)
        return OK;
    return change_check(change,
                        version_row_decode(bytes_slice(&out_version->value), &out_version->row));
}

static bool is_expected(const struct version *latest, const struct import_request *import)
{
    const struct version_row *row = &latest->row;
    if (!latest->exists || import->after.choice == VERSION_CURRENT)
        return !latest->exists && import->after.choice == VERSION_CURRENT;
    if (import->after.choice == VERSION_STAMPED)
        return row->has_id && row->stamp == import->after.stamp;
    return !row->has_id && row->modified_ms / 1000 == import->after_ms / 1000 &&
           object_etag_equal(&row->etag, &import->after_etag);
}

enum err import_admit(struct change *change, uint64_t bucket_id, struct slice key,
                      const struct version *current, const struct import_request *import,
                      enum bucket_versioning *versioning)
{
    if (import->is_repair)
        return FAIL(ERR_INVALID, "a repair cannot delete");
    AUTO_VALUE(version) marker = {.value = {.max = ROW_VALUE_BYTES_MAX}};
    if (!current->exists)
        TRY(version_read_newest_kept(change, bucket_id, key, &marker));
    const struct version *latest = current->exists ? current : &marker;
    if (!is_expected(latest, import))
        return FAIL(ERR_PRECONDITION, "the latest version is not the one that the import expects");
    if (*versioning == VERSIONING_NEVER)
        return import->is_null && import->marker_attributes.bytes == 0
                   ? OK
                   : FAIL(ERR_PRECONDITION, "the bucket of the import keeps no versions");
    *versioning = import->is_null ? VERSIONING_SUSPENDED : VERSIONING_ENABLED;
    if (!import->is_null)
        return OK;
    if (latest->exists && !latest->row.has_id)
        return object_lock_holds(&latest->row.lock, change->wall_ms)
                   ? FAIL(ERR_LOCKED, "the null version is protected by object lock")
                   : OK;
    /* The write would also drop a noncurrent null version, which the import has not named. */
    struct row_key null_key = row_key_null(bucket_id, key);
    enum err err = change_has(change, &null_key);
    if (err == OK)
        return FAIL(ERR_PRECONDITION, "the key has a noncurrent null version");
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- repairs (I291) --- */

static enum err find_damaged(struct change *change, uint64_t bucket_id, struct slice key,
                             const struct import_request *import, const struct version_row *row,
                             struct version *out_version, struct row_key *out_at)
{
    const struct version_row *found = &out_version->row;
    if (import->after.choice != VERSION_STAMPED && import->after.choice != VERSION_NULL)
        return FAIL(ERR_INVALID, "the repair names no version");
    TRY(version_find(change, bucket_id, key, &import->after, out_version, out_at));
    if (!out_version->exists || found->is_marker || found->bytes != row->bytes ||
        found->modified_ms / 1000 != import->after_ms / 1000 ||
        !object_etag_equal(&found->etag, &import->after_etag) ||
        found->storage_class != row->storage_class ||
        (found->encryption.bytes > 0) != (row->encryption.bytes > 0))
        return FAIL(ERR_PRECONDITION, "the version is not the one that the repair expects");
    if (object_lock_holds(&found->lock, change->wall_ms))
        return FAIL(ERR_LOCKED, "the version is protected by object lock");
    return OK;
}

/* The stamp is a version's id and its place in the history. A current null version needs neither,
 * and with a new stamp, appends, renames and replicas treat the repair as an overwrite. */
static bool keeps_stamp(const struct version *damaged, const struct row_key *at)
{
    return damaged->row.has_id || at->data[0] != TABLE_CURRENT;
}

enum err import_repair_number(struct change *change, uint64_t bucket_id, struct slice key,
                              const struct write_conditions *conditions, struct version_row *row)
{
    if (conditions->kind != CONDITION_IMPORT || !conditions->import.is_repair)
        return OK;
    AUTO_VALUE(version) damaged = {.exists = false};
    struct row_key at;
    TRY(find_damaged(change, bucket_id, key, &conditions->import, row, &damaged, &at));
    if (keeps_stamp(&damaged, &at)) {
        row->serial = version_row_serial(row);
        row->stamp = damaged.row.stamp;
        row->replication = damaged.row.replication;
    }
    return OK;
}

enum err import_repair(struct change *change, uint64_t bucket_id, struct slice key,
                       const struct import_request *import, struct version_row *row,
                       struct result *result)
{
    AUTO_VALUE(version) damaged = {.exists = false};
    const struct version_row *old = &damaged.row;
    struct row_key at;
    TRY(find_damaged(change, bucket_id, key, import, row, &damaged, &at));
    if (keeps_stamp(&damaged, &at) && row->stamp != old->stamp)
        return FAIL(ERR_INVALID, "only an upload can repair a version");
    row->has_id = old->has_id;
    row->modified_ms = old->modified_ms;
    row->renamed_ms = old->renamed_ms;
    row->attributes = old->attributes;
    row->tags = old->tags;
    row->acl = old->acl;
    row->lock = old->lock;
    row->origin_session = change->session;
    row->origin_sequence = change->sequence;
    /* No site lets a peer change the data under a stamp, so a standby repairs its own copy. */
    if (row->stamp != old->stamp || bucket_check_writable(change, bucket_id) == OK)
        TRY(replication_note_new(change, bucket_id, key, row));
    version_store(change, bucket_id, key, &at, old, row);
    TRY(version_release(change, bucket_id, key, old));
    result_version(result, row->stamp, row->modified_ms,
                   row->has_id ? VERSIONING_ENABLED : VERSIONING_NEVER);
    return pack_enqueue_inline(change, bucket_id, key, row);
}
