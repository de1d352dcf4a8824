/* The queues of events; see state_events.h. */
#include "state_events.h"

#include "apply.h"
#include "base/array.h"
#include "meta/event_envelope.h"
#include "meta/features.h"
#include "read.h"
#include "state_range_work.h"
#include "state_split.h"

#include <assert.h>

/* --- appending (I68) --- */

static void add_note(struct change *change, struct event event, uint64_t version_ms)
{
    assert(change->event_count < CHANGE_EVENTS_MAX);
    if (change->event_count == change->event_capacity) {
        change->event_capacity = 2 * change->event_capacity + 1;
        ARRAY_RESIZE(change->events, change->event_capacity);
    }
    void *key = mem_copy(event.key.data, event.key.bytes);
    event.key.data = key;
    change->events[change->event_count++] =
        (struct noted_event){.event = event, .key = key, .version_ms = version_ms};
}

void event_note(struct change *change, enum event_type type, uint64_t bucket_id, struct slice key,
                const struct version_row *row)
{
    if (change->event_count > 0 &&
        slice_equal(change->events[change->event_count - 1].event.key, key))
        return;
    add_note(change,
             (struct event){.type = type,
                            .bucket_id = bucket_id,
                            .key = key,
                            .stamp = row->stamp,
                            .has_id = row->has_id,
                            .bytes = row->bytes,
                            .etag = row->etag,
                            .storage_class = row->storage_class},
             row->modified_ms);
}

void event_note_copied(struct change *change)
{
    assert(change->event_count > 0);
    change->events[change->event_count - 1].event.type = EVENT_CREATED_COPY;
}

void event_note_expired(struct change *change)
{
    if (change->event_count == 0)
        return;
    struct event *event = &change->events[0].event;
    if (event->type == EVENT_REMOVED_DELETE)
        event->type = EVENT_EXPIRED_DELETE;
    else if (event->type == EVENT_REMOVED_MARKER)
        event->type = EVENT_EXPIRED_MARKER;
}

static bool is_of_read(enum event_type type)
{
    return type == EVENT_ACCESSED_GET || type == EVENT_ACCESSED_HEAD;
}

static enum err apply_event_access(struct change *change, const struct event *event)
{
    if (!is_of_read(event->type))
        return FAIL(ERR_INVALID, "not the event of a read type=%d", event->type);
    TRY(bucket_check_open(change, event->bucket_id));
    add_note(change, *event, 0);
    return OK;
}

/* An origin can only choose among the operations that share a command. */
static enum event_type refine_type(enum event_type noted, enum event_type requested)
{
    bool is_upload = requested == EVENT_CREATED_POST || requested == EVENT_CREATED_COPY;
    if (noted == EVENT_CREATED_PUT && is_upload)
        return requested;
    if (noted == EVENT_CREATED_MULTIPART && requested == EVENT_CREATED_COPY)
        return requested; /* a copy between key ranges that keeps the parts of its source */
    return noted == EVENT_TAGGING_DELETE && requested == EVENT_TAGGING_PUT ? requested : noted;
}

static bool is_full(struct change *change, const struct event_target *target, enum event_type type)
{
    uint64_t limit = target->backlog_max;
    /* Anybody may be able to read, so reads must leave room for writes. Replicas of an earlier
     * release would still queue the event (I30). */
    if (is_of_read(type) && change_has_feature(change, FEATURE_READ_EVENT_LIMIT))
        limit /= 2;
    return target->backlog.events >= limit;
}

static bool must_not_drop(const struct event_target *target, enum event_type type)
{
    return target->when_full == EVENT_FULL_REJECT && !is_of_read(type);
}

static void append(struct change *change, struct target_row *row, const struct event_rule *rule,
                   const struct event *event)
{
    struct event_backlog *backlog = &row->target.backlog;
    if (!must_not_drop(&row->target, event->type) && is_full(change, &row->target, event->type)) {
        backlog->dropped++; /* I71 */
        return;
    }
    AUTO_VALUE(bytes) value = {.max = EVENT_ROW_BYTES_MAX};
    event_row_encode(&value, event);
    event_row_add_envelope(&value, rule);
    struct row_key key = row_key_2(TABLE_EVENT, row->target.id, ++row->last_position);
    change_put(change, &key, &value);
    if (backlog->events == 0) {
        backlog->oldest_ms = event->time_ms;
        range_work_note(change, RANGE_WORK_EVENTS); /* a delivery goes on until it finds none */
    }
    backlog->events++;
    backlog->bytes += value.bytes;
}

enum queueing { CHECK_ROOM = 1, APPEND = 2 };

/* ERR_BUSY: the queue is full, and the event must not be dropped. */
static enum err queue_for_rule(struct change *change, const struct event_rule *rule,
                               const struct event *event, unsigned steps, struct result *result)
{
    struct target_row row;
    /* A target that a rule names cannot be removed, so a missing one is damage. But another range
     * can learn of the target's removal before that of the rule. */
    enum err err = event_target_read(change, rule->target_id, &row);
    if (err == ERR_NOT_FOUND && change->bounds->range.group != META_ROOT_GROUP)
        return OK;
    TRY(change_check(change, err));
    if ((steps & CHECK_ROOM) != 0 && must_not_drop(&row.target, event->type) &&
        is_full(change, &row.target, event->type)) { /* I71 */
        result->kind = RESULT_QUEUE_FULL;
        memcpy(result->full_target, row.target.name, sizeof result->full_target);
        return FAIL(ERR_BUSY, "event queue is full target=%s", row.target.name);
    }
    if ((steps & APPEND) != 0) {
        append(change, &row, rule, event);
        event_target_write(change, &row);
    }
    return OK;
}

static enum err queue(struct change *change, struct event event, unsigned steps,
                      struct result *result)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct event_rules rules;
    TRY(event_rules_read(change, event.bucket_id, &value, &rules));
    for (uint32_t i = 0; i < rules.count; i++) {
        event.origin.bucket = rules.bucket; /* a command need not have an origin */
        event.owner = rules.owner;
        event.rule_id = rules.rules[i].id;
        if (event_rule_matches(&rules.rules[i], event.type, event.key))
            TRY(queue_for_rule(change, &rules.rules[i], &event, steps, result));
    }
    return OK;
}

enum err events_check_room(struct change *change, enum event_type type, uint64_t bucket_id,
                           struct slice key, struct result *result)
{
    return queue(change, (struct event){.type = type, .bucket_id = bucket_id, .key = key},
                 CHECK_ROOM, result);
}

static enum err commit_event(struct change *change, const struct command *command,
                             struct event *event, struct result *result)
{
    enum bucket_versioning versioning = VERSIONING_NEVER;
    TRY(bucket_versioning(change, event->bucket_id, &versioning));
    event->shows_id = versioning != VERSIONING_NEVER;
    event->origin = change->origin != NULL ? *change->origin : command->origin;
    event->type = refine_type(event->type, event->origin.type);
    event->term = change->applied.term;
    event->index = change->index;
    event->time_ms = change->wall_ms;
    bool was_checked =
        command->type == COMMAND_RENAME_END || command->type == COMMAND_PREFIX_MOVE ||
        command->type == COMMAND_PREFIX_ACROSS ||
        (command->type == COMMAND_PREFIX_CHECK && prefix_is_deleted(&command->prefix.request));
    return queue(change, *event, was_checked ? APPEND : CHECK_ROOM | APPEND, result);
}

enum err events_commit(struct change *change, const struct command *command, struct result *result)
{
    for (unsigned i = 0; i < change->event_count && !change->mutes_events; i++)
        TRY(commit_event(change, command, &change->events[i].event, result));
    return OK;
}

/* --- removing (I69) --- */

static void remove_event(struct change *change, struct event_backlog *backlog, struct slice key,
                         size_t bytes)
{
    assert(backlog->events > 0); /* I69 */
    assert(backlog->bytes >= bytes);
    backlog->events--;
    backlog->bytes -= bytes;
    change_delete_at(change, key);
}

/* Scan the events that this range has queued itself. */
static void scan_queue(struct change_scan *scan, struct change *change,
                       const struct target_row *row)
{
    struct row_key prefix = row_key_1(TABLE_EVENT, row->target.id);
    struct row_key inherited = row_key_2(TABLE_EVENT, row->target.id, row->inherited_position);
    change_scan_init(scan, change, &prefix);
    if (row->inherited_position > 0)
        change_scan_after(scan, &inherited);
}

/* Write the row of a target whose queue has become shorter. */
static enum err finish_removal(struct change *change, struct target_row *row)
{
    struct event oldest = {.time_ms = 0};
    if (row->target.backlog.events > 0) {
        struct change_scan scan;
        scan_queue(&scan, change, row);
        enum err err = change_scan_next(&scan) ? event_row_decode(scan.value, &oldest)
                                               : FAIL(ERR_CORRUPT, "a counted event is missing");
        change_scan_deinit(&scan);
        TRY(change_check(change, err));
    }
    row->target.backlog.oldest_ms = oldest.time_ms;
    event_target_write(change, row);
    return OK;
}

static void note_failures(struct event_backlog *backlog, const struct event_ack *ack,
                          uint64_t now_ms)
{
    backlog->failures += ack->failures;
    /* A late report about an empty queue would never be followed by one that clears it. */
    bool is_failing = ack->failures > 0 && backlog->events > 0;
    if (!is_failing)
        backlog->failing_since_ms = 0;
    else if (backlog->failing_since_ms == 0)
        backlog->failing_since_ms = now_ms;
    size_t bytes = is_failing ? slice_find(ack->error, 0) : 0;
    if (bytes > 0)
        memcpy(backlog->error, ack->error.data, bytes);
    backlog->error[bytes] = '\0';
}

static enum err apply_event_ack(struct change *change, const struct event_ack *ack)
{
    struct target_row row;
    TRY(event_target_read(change, ack->target_id, &row));
    for (uint32_t i = 0; i < ack->count; i++) {
        struct row_key key = row_key_2(TABLE_EVENT, ack->target_id, ack->positions[i]);
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        enum err err = change_get(change, &key, &value);
        if (err == ERR_NOT_FOUND || ack->positions[i] <= row.inherited_position)
            continue; /* another leader delivered it too, or it was discarded */
        TRY(err);
        remove_event(change, &row.target.backlog, row_key_slice(&key), value.bytes);
        row.target.backlog.delivered++;
    }
    note_failures(&row.target.backlog, ack, change->wall_ms);
    return finish_removal(change, &row);
}

/* The result's stamp is the number of discarded events. */
static enum err apply_event_discard(struct change *change, const struct command_discard *command,
                                    struct result *result)
{
    struct target_row row;
    TRY(event_target_read(change, command->target_id, &row));
    struct row_key last = row_key_2(TABLE_EVENT, command->target_id, command->through);
    struct change_scan scan;
    uint64_t count = 0;
    scan_queue(&scan, change, &row);
    while (count < EVENTS_DISCARDED_PER_ENTRY && change_scan_next(&scan) &&
           slice_compare(scan.key, row_key_slice(&last)) <= 0) {
        remove_event(change, &row.target.backlog, scan.key, scan.value.bytes);
        count++;
    }
    change_scan_deinit(&scan);
    TRY(change->broken);
    row.target.backlog.dropped += count;
    if (row.target.backlog.events == 0)
        note_failures(&row.target.backlog, &(struct event_ack){.failures = 0}, change->wall_ms);
    result_stamp(result, count, change->wall_ms);
    return finish_removal(change, &row);
}

/* --- reading --- */

enum err state_event_queue_read(struct lane *lane, struct state *state, uint64_t target_id,
                                uint32_t max, struct event_page **out_page)
{
    AUTO(event_page) page = event_page_new(max);
    struct row_key prefix = row_key_1(TABLE_EVENT, target_id);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    struct target_row row = {.inherited_position = 0};
    enum err err = state_event_target_read(lane, state, target_id, &row);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    struct row_key first = row_key_2(TABLE_EVENT, target_id, row.inherited_position + 1);
    kv_iterator_seek(iterator, row_key_slice(&first));
    for (; kv_iterator_valid(iterator) && page->count < max; kv_iterator_next(iterator)) {
        uint64_t target_and_position[2];
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_EVENT, 2, target_and_position));
        event_page_add(page, target_and_position[1], kv_iterator_value(iterator));
    }
    TRY(kv_iterator_error(iterator));
    TRY(event_page_finish(page));
    *out_page = TAKE(page);
    return OK;
}

DEFINE_APPLY(EVENT_ACK, apply_event_ack(change, &command->ack))
DEFINE_APPLY(EVENT_DISCARD, apply_event_discard(change, &command->discard, result))
DEFINE_APPLY(EVENT_ACCESS, apply_event_access(change, &command->event))
