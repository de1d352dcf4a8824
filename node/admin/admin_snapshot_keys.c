/* The differences of a snapshot, and restoring it; see admin_snapshots.h. */
#include "admin_snapshots.h"

#include "admin_audit.h"
#include "admin_json.h"
#include "base/mem.h"
#include "gateway/bucket_setting.h"
#include "s3/name.h"
#include "s3/policy.h"
#include "snapshot_restore.h"

enum { SKIPPED_KEYS_MAX = 100 };

/* A marker is one of these, followed by the last key. */
static const char PHASES[] = {
    [RESTORE_ALL] = 'a', [RESTORE_DELETIONS] = 'd', [RESTORE_COPIES] = 'c'};

/* --- both --- */

static json_t *describe_key(struct slice key)
{
    AUTO_STRING text = slice_to_text(key);
    return admin_json_text(text);
}

/* An admin action alone does not reveal keys. An administrator has no principal. */
static bool may_list(struct snapshot_request *request, const struct admin_caller *caller)
{
    static const char *const actions[] = {"s3:ListBucket", S3_READ_SNAPSHOT};
    for (size_t i = 0; caller->principal != NULL && i < sizeof actions / sizeof actions[0]; i++) {
        AUTO_VALUE(access_decision) decision = {0};
        struct access_question question = {.action = actions[i],
                                           .bucket = slice_of_text(request->bucket.name)};
        if (principal_decide(request->io, caller->principal, &question, &decision) != S3_OK) {
            snapshot_request_fail(request, ERR_TIMEOUT);
            return false;
        }
        if (!decision.allowed) {
            request->result = admin_failure(
                403, request->action, "access denied: this also requires %s on the whole bucket",
                actions[i]);
            return false;
        }
    }
    return true;
}

/* The snapshot of the request, or NULL after a response. `after` is a key from the client. */
static const struct bucket_snapshot *open_snapshot(struct snapshot_request *request,
                                                   const struct admin_caller *caller,
                                                   struct slice after)
{
    if (s3_key_prefix_check(admin_query_text(request->query, "prefix")) != S3_OK ||
        s3_key_prefix_check(after) != S3_OK) {
        request->result =
            admin_failure(400, request->action, "a prefix or key must be at most %d bytes of UTF-8",
                          S3_KEY_BYTES_MAX);
        return NULL;
    }
    return snapshot_request_open(request) && may_list(request, caller)
               ? snapshot_request_find(request, "name")
               : NULL;
}

/* Where nothing differs. A mistyped prefix must not pass for one that is restored. */
static bool knows_prefix(struct snapshot_request *request, const struct bucket_snapshot *snapshot)
{
    struct list_query query = {.bucket_id = request->bucket.id,
                               .prefix = admin_query_text(request->query, "prefix"),
                               .snapshot = snapshot->generation,
                               .max = 1};
    AUTO(list_page) page = NULL;
    if (query.prefix.bytes == 0)
        return true;
    enum err err = meta_object_list(request->io, request->meta, &query, &page);
    if (err == OK && (page->count > 0 || page->truncated))
        return true;
    if (err != OK)
        snapshot_request_fail(request, err);
    else
        request->result = admin_failure(
            404, request->action,
            "no key in the snapshot or the bucket has this prefix; check its spelling");
    return false;
}

/* --- differences --- */

static json_t *describe_differences(const struct list_page *page)
{
    static const char *const words[] = {
        [KEY_ADDED] = "added", [KEY_REMOVED] = "removed", [KEY_MODIFIED] = "modified"};
    json_t *all = json_array();
    for (uint32_t i = 0; i < page->count; i++) {
        const struct list_entry *entry = &page->entries[i];
        if (entry->change != KEY_SKIPPED)
            (void)json_array_append_new(
                all, json_pack("{s:o, s:s, s:o, s:o}", "key", describe_key(entry->key), "change",
                               words[entry->change], "bytes", admin_json_number(entry->bytes),
                               "modified", admin_json_time(entry->modified_ms))); /* only memory */
    }
    json_t *next = page->truncated ? describe_key(page->entries[page->count - 1].key) : json_null();
    return json_pack("{s:o, s:o}", "differences", all, "next", next);
}

struct admin_result admin_diff_snapshot(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(snapshot_request)
    request = snapshot_request_of(io, call, "compare the snapshot");
    struct slice after = admin_query_text(request.query, "after");
    const struct bucket_snapshot *snapshot = open_snapshot(&request, call->caller, after);
    if (snapshot == NULL)
        return request.result;
    uint64_t compared = 0;
    if (admin_query_text(request.query, "other").data != NULL) {
        const struct bucket_snapshot *other = snapshot_request_find(&request, "other");
        if (other == NULL)
            return request.result;
        compared = other->generation;
    }
    struct list_query query = {.bucket_id = request.bucket.id,
                               .prefix = admin_query_text(request.query, "prefix"),
                               .after = after,
                               .snapshot = snapshot->generation,
                               .max = META_LIST_MAX};
    AUTO(list_page) page = NULL;
    enum err err = meta_snapshot_diff(io, request.meta, &query, compared, &page);
    if (err != OK)
        snapshot_request_fail(&request, err);
    else if (page->count > 0 || after.bytes > 0 || knows_prefix(&request, snapshot))
        request.result = admin_ok(describe_differences(page));
    return request.result;
}

/* --- restores --- */

struct restore_notes {
    const struct admin_call *call;
    const char *bucket;
    json_t *skipped_keys;
    struct object_changes changes; /* that are not logged yet */
};

static void log_changes(struct restore_notes *notes)
{
    const struct admin_call *call = notes->call;
    audit_objects(call->node, admin_audit_record(call->caller, call->exchange), "RestoreSnapshot",
                  notes->bucket, &notes->changes);
    object_changes_deinit(&notes->changes);
}

static void note_changed(void *context, struct slice key, bool is_deleted)
{
    struct restore_notes *notes = context;
    object_changes_add(&notes->changes, (struct object_change){
                                            is_deleted ? LOGGED_DELETE : LOGGED_WRITE, .key = key});
    if (notes->changes.count == META_LIST_MAX)
        log_changes(notes);
}

static void note_skipped(void *context, struct slice key)
{
    json_t *keys = ((struct restore_notes *)context)->skipped_keys;
    if (json_array_size(keys) < SKIPPED_KEYS_MAX)
        (void)json_array_append_new(keys, describe_key(key)); /* only memory can fail */
}

/* Whether the request either begins a restore or continues one. */
static bool read_position(const struct admin_query *query, struct restore *restore)
{
    struct slice safety = admin_query_text(query, "safety");
    struct slice marker = admin_query_text(query, "marker");
    if (safety.data == NULL || marker.data == NULL)
        return safety.data == marker.data;
    const char *phase = memchr(PHASES, marker.data[0], sizeof PHASES);
    if (phase == NULL || !snapshot_name_is_valid(safety) || admin_query_switch(query, "dry_run"))
        return false;
    memcpy(restore->safety, safety.data, safety.bytes);
    restore->phase = (enum restore_phase)(phase - PHASES);
    key_bound_set(&restore->after, (struct key_position){.key = slice_skip(marker, 1)});
    return true;
}

static enum err continue_restore(struct io *io, struct restore *restore)
{
    AUTO_VALUE(bytes) block = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(snapshot_config_find(io, restore->meta, restore->bucket.id, BUCKET_CONFIG_PUBLIC_ACCESS,
                             &block));
    uint8_t of_account = 0;
    TRY(account_find_public_access(io, restore->meta, &restore->bucket, &of_account));
    restore->blocks_public_acls =
        bucket_setting_blocks_public_acls(bytes_slice(&block), of_account);
    return restore_step(io, restore);
}

static struct event_origin origin_of(const struct snapshot_request *request, struct node *node,
                                     const struct admin_caller *caller)
{
    const char *user = caller->principal != NULL ? principal_user(caller->principal) : "";
    struct slice peer = slice_of_text(caller->source);
    bool is_bracketed = slice_starts_with(peer, SLICE_LITERAL("["));
    return (struct event_origin){
        .bucket = slice_of_text(request->bucket.name),
        .principal = slice_of_text(user[0] != '\0' ? user : node_root_user(node)),
        .source =
            slice_skip(slice_first(peer, slice_find(peer, is_bracketed ? ']' : ':')), is_bracketed),
        .request_id = request->exchange->request_id};
}

static void refuse_restore(struct snapshot_request *request, const struct restore *restore,
                           enum err err)
{
    const char *conflict =
        err == ERR_QUOTA ? "the bucket's quota is exceeded; raise it with `shale admin quota set`"
        : err == ERR_STALE || err == ERR_PRECONDITION
            ? "the restore has ended, another one has taken its place, or its safety snapshot has "
              "been deleted"
        : err == ERR_LIMIT ? "the bucket has no room for the safety snapshot; delete a snapshot"
        : err == ERR_FENCED && restore->bucket.is_read_only
            ? "the bucket is read-only, because it receives its objects by replication"
            : NULL;
    if (conflict != NULL)
        request->result = admin_failure(409, request->action, "%s", conflict);
    else if (err == ERR_BUSY && restore->full_target[0] != '\0')
        request->result = admin_failure(
            503, request->action,
            "the backlog of notification target '%s' is full; wait until it has caught up",
            restore->full_target);
    else
        snapshot_request_fail(request, err);
}

static json_t *describe_restore(const struct restore *restore, bool is_dry_run,
                                json_t *skipped_keys)
{
    AUTO_STRING marker = mem_format("%c%.*s", PHASES[restore->phase],
                                    SLICE_PRINT(key_bound_position(&restore->after).key));
    return json_pack("{s:b, s:s?, s:b, s:o, s:o, s:o, s:O, s:o}", "dry_run", is_dry_run, "safety",
                     restore->safety[0] != '\0' ? restore->safety : NULL, "resumed",
                     restore->is_resumed, "restored", admin_json_number(restore->restored),
                     "deleted", admin_json_number(restore->deleted), "skipped",
                     admin_json_number(restore->skipped), "skipped_keys", skipped_keys, "marker",
                     restore->is_done || is_dry_run ? json_null() : admin_json_text(marker));
}

struct admin_result admin_restore_snapshot(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(snapshot_request)
    request = snapshot_request_of(io, call, "restore the snapshot");
    const struct bucket_snapshot *snapshot = open_snapshot(
        &request, call->caller, slice_skip(admin_query_text(request.query, "marker"), 1));
    if (snapshot == NULL)
        return request.result;
    json_auto_t *skipped_keys = json_array();
    struct restore_notes notes = {call, request.bucket.name, .skipped_keys = skipped_keys};
    struct restore restore = {.meta = request.meta,
                              .bucket = request.bucket,
                              .generation = snapshot->generation,
                              .prefix = admin_query_text(request.query, "prefix"),
                              .origin = origin_of(&request, call->node, call->caller),
                              .on_skipped = note_skipped,
                              .on_changed = note_changed,
                              .context = &notes};
    if (!read_position(request.query, &restore))
        return admin_failure(
            400, request.action,
            "to continue it, specify the safety and the marker of the last response, and "
            "no dry run");
    bool is_dry_run = admin_query_switch(request.query, "dry_run");
    struct budget_claim claim = {0}; /* for the safety snapshot */
    bool begins = restore.safety[0] == '\0';
    if (begins && !snapshot_request_claim(&request, &claim))
        return request.result;
    enum err err = is_dry_run ? restore_check(io, &restore)
                   : begins   ? restore_begin(io, &restore)
                              : continue_restore(io, &restore);
    budget_release(io, request.meta, &claim, err);
    log_changes(&notes);
    bool took_safety = err == OK && begins && restore.safety[0] != '\0' && !restore.is_resumed;
    if (took_safety && !snapshot_request_confirm(&request, restore.safety))
        return request.result;
    if (err != OK)
        refuse_restore(&request, &restore, err);
    else if (is_dry_run || restore.safety[0] != '\0' || knows_prefix(&request, snapshot))
        request.result = admin_ok(describe_restore(&restore, is_dry_run, skipped_keys));
    return request.result;
}
