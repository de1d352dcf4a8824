/* Taking, locking and deleting snapshots, and changing their schedules; see admin_snapshots.h. */
#include "admin_snapshots.h"

#include "admin_json.h"
#include "base/duration.h"
#include "base/mem.h"
#include "s3/date.h"
#include "snapshot_status.h"

enum { DAY_MS = 86400000, ATTEMPTS_MAX = 5 };

/* --- snapshots --- */

/* Nobody can undo a lock, so a mistyped year must be refused. */
static bool read_lock(struct snapshot_request *request, uint64_t *out_until_ms)
{
    struct slice given = admin_query_text(request->query, "lock_until");
    if (given.data == NULL)
        return true;
    AUTO_STRING text = slice_to_text(given);
    uint64_t now_ms = io_wall_ms(request->io);
    uint64_t seconds = 0;
    if (duration_parse(text, &seconds) == OK)
        *out_until_ms = now_ms + seconds * 1000;
    else if (!s3_date_parse_extended(given, out_until_ms))
        return SNAPSHOT_REFUSE(
            request, 400,
            "specify the end of the lock as a duration such as 30d, or a date such as "
            "2030-01-31 or 2030-01-31T12:00:00Z");
    if (*out_until_ms <= now_ms)
        return SNAPSHOT_REFUSE(request, 400, "the end of the lock is in the past");
    return *out_until_ms - now_ms <= (uint64_t)SNAPSHOT_LOCK_DAYS_MAX * DAY_MS ||
           SNAPSHOT_REFUSE(
               request, 400,
               "the lock would last more than %d days, and not even root could end it; choose "
               "an earlier end and extend it later",
               SNAPSHOT_LOCK_DAYS_MAX);
}

static void respond_snapshot(struct snapshot_request *request,
                             const struct bucket_snapshot *snapshot)
{
    json_t *body = admin_describe_snapshot(&request->bucket, snapshot, io_wall_ms(request->io));
    request->result = admin_ok(body);
}

/* `snapshot` is as it was listed, before a change that was refused with ERR_LOCKED. */
static void refuse_locked(struct snapshot_request *request, const struct bucket_snapshot *snapshot,
                          const char *rule)
{
    char until[S3_DATE_EXTENDED_CHARS + 1] = "a later time";
    if (snapshot->locked_until_ms != 0)
        s3_date_format_extended(snapshot->locked_until_ms, until);
    (void)SNAPSHOT_REFUSE(request, 409, "it is locked until %s, and %s", until,
                          rule); /* always false */
}

struct admin_result admin_create_snapshot(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(snapshot_request)
    request = snapshot_request_of(io, call, "take the snapshot");
    struct slice name = admin_query_text(request.query, "name");
    struct bucket_snapshot snapshot = {.origin = SNAPSHOT_MANUAL};
    if (!snapshot_name_is_valid(name))
        return admin_failure(
            400, request.action,
            "its name must have 1 to %d lower-case letters, digits and inner hyphens",
            SNAPSHOT_NAME_BYTES_MAX);
    memcpy(snapshot.name, name.data, name.bytes);
    struct budget_claim claim;
    if (!read_lock(&request, &snapshot.locked_until_ms) || !snapshot_request_open(&request) ||
        !snapshot_request_claim(&request, &claim))
        return request.result;
    enum err err = meta_snapshot_create(io, request.meta, &request.bucket, &snapshot);
    budget_release(io, request.meta, &claim, err);
    if (snapshot_request_check(&request, err) && snapshot_request_confirm(&request, snapshot.name))
        respond_snapshot(&request, &snapshot);
    return request.result;
}

struct admin_result admin_lock_snapshot(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(snapshot_request)
    request = snapshot_request_of(io, call, "lock the snapshot");
    uint64_t until_ms = 0;
    if (!read_lock(&request, &until_ms) || !snapshot_request_open(&request))
        return request.result;
    const struct bucket_snapshot *found = snapshot_request_find(&request, "name");
    if (found == NULL)
        return request.result;
    struct bucket_snapshot locked = *found;
    locked.locked_until_ms = until_ms;
    enum err err =
        meta_snapshot_lock(io, request.meta, request.bucket.id, found->generation, until_ms);
    if (err == ERR_LOCKED)
        refuse_locked(&request, found, "a lock cannot be shortened");
    else if (snapshot_request_check(&request, err))
        respond_snapshot(&request, &locked);
    return request.result;
}

struct admin_result admin_delete_snapshot(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(snapshot_request)
    request = snapshot_request_of(io, call, "delete the snapshot");
    if (!snapshot_request_open(&request))
        return request.result;
    const struct bucket_snapshot *found =
        snapshot_list_find(request.list, admin_query_text(request.query, "name"));
    if (found != NULL && found->locked_until_ms != 0 && !node_time_is_confirmed(call->node))
        return admin_failure(503, request.action,
                             "its lock cannot be checked until another host confirms the time");
    enum err err =
        found != NULL ? meta_snapshot_delete(io, request.meta, request.bucket.id, found->generation)
                      : ERR_NOT_FOUND;
    if (err == ERR_LOCKED)
        refuse_locked(&request, found, "that binds root too");
    else if (snapshot_request_check(&request, err))
        respond_snapshot(&request, found);
    return request.result;
}

/* --- schedules --- */

/* Without `settings` the schedule is removed. ERR_INVALID: see *out_cause. ERR_PRECONDITION: a
 * concurrent change. */
static enum err change_schedules(struct io *io, struct snapshot_request *request,
                                 const struct snapshot_schedule *settings, const char **out_cause)
{
    struct slice name = admin_query_text(request->query, "name");
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct snapshot_schedules schedules;
    TRY(snapshot_config_find(io, request->meta, request->bucket.id, BUCKET_CONFIG_SNAPSHOT_SCHEDULE,
                             &stored));
    TRY(snapshot_schedules_decode(bytes_slice(&stored), &schedules));
    if (settings != NULL)
        *out_cause = snapshot_schedules_set(&schedules, name, *settings);
    else if (!snapshot_schedules_remove(&schedules, name))
        *out_cause = "no such schedule";
    if (*out_cause != NULL)
        return ERR_INVALID;
    snapshot_schedules_encode(&schedules, &value);
    return meta_bucket_config_replace(io, request->meta, request->bucket.id,
                                      BUCKET_CONFIG_SNAPSHOT_SCHEDULE, bytes_slice(&stored),
                                      bytes_slice(&value));
}

static void serve_schedule(struct snapshot_request *request,
                           const struct snapshot_schedule *settings)
{
    const char *cause = NULL;
    enum err err = ERR_PRECONDITION;
    if (!snapshot_request_open(request))
        return;
    for (unsigned i = 0; i < ATTEMPTS_MAX && err == ERR_PRECONDITION; i++)
        err = change_schedules(request->io, request, settings, &cause);
    if (cause != NULL)
        (void)SNAPSHOT_REFUSE(request, settings != NULL ? 400 : 404, "%s",
                              cause); /* always false */
    else if (snapshot_request_check(request, err))
        admin_respond_snapshots(request);
}

struct admin_result admin_set_snapshot_schedule(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(snapshot_request)
    request = snapshot_request_of(io, call, "set the schedule");
    struct snapshot_schedule settings = {
        .interval_s = admin_query_number(request.query, "interval_seconds"),
        .keep = admin_query_number(request.query, "keep"),
        .lock_s = admin_query_number(request.query, "lock_seconds")};
    serve_schedule(&request, &settings);
    return request.result;
}

struct admin_result admin_remove_snapshot_schedule(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(snapshot_request)
    request = snapshot_request_of(io, call, "remove the schedule");
    serve_schedule(&request, NULL);
    return request.result;
}
