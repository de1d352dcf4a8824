/* See state_schedule.h. */
#include "state_schedule.h"

#include "apply.h"
#include "read.h"
#include "state_range_work.h"
#include "state_split.h"

static enum err schedule_read(struct change *change, const struct row_key *key,
                              struct lifecycle_schedule *out_schedule)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    return CHANGE_READ(change, key, lifecycle_schedule, &value, out_schedule);
}

static struct noted_change *noted_of(struct change *change, uint64_t bucket_id)
{
    return &change->open_buckets->noted[bucket_id % OPEN_BUCKETS_MAX];
}

/* --- changes of objects --- */

static bool creates_version(enum event_type event)
{
    return event == EVENT_CREATED_PUT || event == EVENT_CREATED_COPY ||
           event == EVENT_CREATED_MULTIPART || event == EVENT_REMOVED_MARKER ||
           event == EVENT_EXPIRED_MARKER;
}

/* The command's value for `changed_ms`. One that is not named here can make anything due. */
static uint64_t changed_ms_of(const struct change *change, const struct command *command)
{
    uint64_t created_ms = SCHEDULE_NEVER;
    for (unsigned i = 0; i < change->event_count; i++) {
        const struct noted_event *noted = &change->events[i];
        if (creates_version(noted->event.type) && noted->version_ms < created_ms)
            created_ms = noted->version_ms;
    }
    if (created_ms != SCHEDULE_NEVER)
        return created_ms;
    enum command_type type = command->type;
    /* A pass allows for its own work, and a plain deletion without a marker leaves no version. */
    if (type == COMMAND_EXPIRE || type == COMMAND_RELOCATE || type == COMMAND_OBJECT_DELETE ||
        type == COMMAND_UPLOAD_ABORT || type == COMMAND_PACK_COMMIT ||
        type == COMMAND_VERSION_ACL || type == COMMAND_OBJECT_ATTRIBUTES ||
        type == COMMAND_RENAME_LOCK || type == COMMAND_RENAME_END || type == COMMAND_VERSION_CRC)
        return SCHEDULE_NEVER;
    if (change_has_table(change, TABLE_CURRENT) || change_has_table(change, TABLE_HISTORY))
        return 0;
    return change_has_table(change, TABLE_UPLOAD) ? change->wall_ms : SCHEDULE_NEVER;
}

static enum err note_change(struct change *change, uint64_t bucket_id, uint64_t changed_ms)
{
    struct noted_change stored = {.bucket_id = bucket_id};
    for (enum range_work work = RANGE_WORK_EXPIRATION; work <= RANGE_WORK_TRANSITION; work++) {
        struct row_key key = row_key_schedule(bucket_id, work);
        struct lifecycle_schedule schedule;
        enum err err = schedule_read(change, &key, &schedule);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        if (schedule.changed_ms > stored.changed_ms)
            stored.changed_ms = schedule.changed_ms;
        if (changed_ms >= schedule.changed_ms)
            continue;
        schedule.changed_ms = changed_ms;
        CHANGE_WRITE(change, &key, lifecycle_schedule, &schedule);
        range_work_note(change, work);
    }
    *noted_of(change, bucket_id) = stored; /* without this entry, which may still be refused */
    return OK;
}

enum err schedules_note_command(struct change *change, const struct command *command)
{
    if (change_has_table(change, TABLE_BUCKET_CONFIG)) {
        range_work_note(change, RANGE_WORK_EXPIRATION);
        range_work_note(change, RANGE_WORK_TRANSITION);
    }
    uint64_t changed_ms = changed_ms_of(change, command);
    struct key_position position = {
        .bucket_id = change->event_count > 0 ? change->events[0].event.bucket_id : 0};
    if (changed_ms == SCHEDULE_NEVER ||
        (change->event_count == 0 && !command_position(command, &position)))
        return OK;
    const struct noted_change *noted = noted_of(change, position.bucket_id);
    if (noted->bucket_id == position.bucket_id && noted->changed_ms <= changed_ms)
        return OK;
    return note_change(change, position.bucket_id, changed_ms);
}

void schedules_drop_all(struct change *change)
{
    struct row_key prefix = row_key_table(TABLE_SCHEDULE);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan))
        change_delete_at(change, scan.key);
    change_scan_deinit(&scan);
}

/* --- the passes --- */

/* See meta_schedule_store. The result's stamp is the new revision. */
static enum err apply_schedule(struct change *change, const struct command_schedule *command,
                               struct result *result)
{
    struct lifecycle_schedule schedule;
    struct lifecycle_schedule stored = {.revision = 0};
    if (lifecycle_schedule_decode(command->row, &schedule) != OK)
        return FAIL(ERR_INVALID, "malformed lifecycle schedule");
    uint64_t bucket_id = schedule.cursor.bucket_id;
    if (!key_range_meets_scope(&change->bounds->range, bucket_id))
        return ERR_MOVED; /* the cleanup may have passed its rows */
    struct row_key key = row_key_schedule(bucket_id, command->work);
    enum err err = schedule_read(change, &key, &stored);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    /* Otherwise a deposed leader could end a pass that has missed some changes (I170). */
    if (schedule.revision != stored.revision)
        return FAIL(ERR_STALE, "the lifecycle schedule has changed");
    *noted_of(change, bucket_id) = (struct noted_change){0};
    schedule.revision = command->action == SCHEDULE_REMOVE ? 0 : change->index;
    schedule.changed_ms = command->action == SCHEDULE_BEGIN ? SCHEDULE_NEVER : stored.changed_ms;
    if (command->action == SCHEDULE_REMOVE)
        change_delete(change, &key);
    else
        CHANGE_WRITE(change, &key, lifecycle_schedule, &schedule);
    result_stamp(result, schedule.revision, change->wall_ms);
    return OK;
}

enum err state_schedule_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                             enum range_work work, struct lifecycle_schedule *out_schedule)
{
    struct row_key key = row_key_schedule(bucket_id, work);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    TRY(read_row(lane, state, &key, &value));
    return lifecycle_schedule_decode(bytes_slice(&value), out_schedule);
}

DEFINE_APPLY(SCHEDULE, apply_schedule(change, &command->schedule, result))
