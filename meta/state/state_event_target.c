/* Targets of events, and the rules that name them; see state_events.h. */
#include "state_events.h"

#include "apply.h"
#include "read.h"
#include "state_range_work.h"

#include <assert.h>

enum err event_target_read(struct change *change, uint64_t target_id, struct target_row *out_row)
{
    struct row_key key = row_key_1(TABLE_EVENT_TARGET, target_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    return CHANGE_READ(change, &key, target_row, &value, out_row);
}

void event_target_write(struct change *change, const struct target_row *row)
{
    struct row_key key = row_key_1(TABLE_EVENT_TARGET, row->target.id);
    CHANGE_WRITE(change, &key, target_row, row);
}

/* --- rules --- */

enum err event_rules_read(struct change *change, uint64_t bucket_id, struct bytes *value,
                          struct event_rules *out_rules)
{
    out_rules->count = 0;
    if ((atomic_load(&change->open_buckets->config_kinds) >> BUCKET_CONFIG_NOTIFICATION & 1) == 0)
        return OK;
    struct row_key key = row_key_bucket_config(bucket_id, BUCKET_CONFIG_NOTIFICATION);
    struct slice config = {0};
    enum err err = CHANGE_READ(change, &key, bytes_row, value, &config);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return change_check(change, event_rules_decode(config, out_rules));
}

static bool is_first_for_target(const struct event_rules *rules, uint32_t at)
{
    for (uint32_t i = 0; i < at; i++) {
        if (rules->rules[i].target_id == rules->rules[at].target_id)
            return false;
    }
    return true;
}

/* Add one bucket to, or take one from, each target that the rules name. */
static enum err count_bucket(struct change *change, const struct event_rules *rules, bool adds)
{
    for (uint32_t i = 0; i < rules->count; i++) {
        struct target_row row;
        if (!is_first_for_target(rules, i))
            continue;
        enum err err = event_target_read(change, rules->rules[i].target_id, &row);
        if (err == ERR_NOT_FOUND && adds)
            return FAIL(ERR_STALE, "the target of a notification rule was removed");
        TRY(change_check(change, err));
        assert(adds || row.target.backlog.buckets > 0);
        if (adds)
            row.target.backlog.buckets++;
        else
            row.target.backlog.buckets--;
        event_target_write(change, &row);
    }
    return OK;
}

enum err events_replace_rules(struct change *change, uint64_t bucket_id, struct slice value)
{
    AUTO_VALUE(bytes) old = {.max = ROW_VALUE_BYTES_MAX};
    struct event_rules rules;
    TRY(event_rules_read(change, bucket_id, &old, &rules));
    TRY(count_bucket(change, &rules, false));
    if (value.bytes == 0)
        return OK;
    if (event_rules_decode(value, &rules) != OK)
        return FAIL(ERR_INVALID, "malformed notification rules");
    return count_bucket(change, &rules, true);
}

/* --- targets --- */

static struct row_key config_key(const struct event_target *target)
{
    return row_key_bytes(TABLE_EVENT_CONFIG, slice_of_text(target->name));
}

/* ERR_NOT_FOUND. */
static enum err read_by_name(struct change *change, const struct event_target *named,
                             struct target_row *out_row)
{
    struct row_key key = config_key(named);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct target_config_row config;
    TRY(CHANGE_READ(change, &key, target_config_row, &value, &config));
    return change_check(change, event_target_read(change, config.target_id, out_row));
}

static enum err check_room_for_target(struct change *change)
{
    struct row_key prefix = row_key_table(TABLE_EVENT_TARGET);
    struct change_scan scan;
    uint32_t count = 0;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan))
        count++;
    change_scan_deinit(&scan);
    TRY(change->broken);
    return count < EVENT_TARGETS_MAX ? OK : FAIL(ERR_LIMIT, "too many event targets");
}

/* The row that a put starts from: the stored one, or that of a new target. */
static enum err begin_put(struct change *change, const struct event_target *target,
                          struct target_row *out_row)
{
    enum err err = read_by_name(change, target, out_row);
    if (target->revision != 0) {
        TRY(err);
        if (out_row->target.revision != target->revision)
            return FAIL(ERR_PRECONDITION, "the event target has changed");
        return out_row->target.type == target->type
                   ? OK
                   : FAIL(ERR_INVALID, "the type of an event target cannot change");
    }
    if (err != ERR_NOT_FOUND)
        return err == OK ? FAIL(ERR_EXISTS, "event target exists") : err;
    TRY(check_room_for_target(change));
    *out_row = (struct target_row){
        .target = {.id = change_stamp(change), .type = target->type, .created_ms = change->wall_ms},
    };
    memcpy(out_row->target.name, target->name, sizeof target->name);
    return OK;
}

static enum err apply_target_put(struct change *change, const struct command_target *command)
{
    const struct event_target *target = &command->target;
    if (target->name[0] == '\0' || target->backlog_max == 0)
        return FAIL(ERR_INVALID, "invalid event target");
    struct target_row row;
    TRY(begin_put(change, target, &row));
    row.target.when_full = target->when_full;
    row.target.backlog_max = target->backlog_max;
    row.target.revision = change_stamp(change);
    event_target_write(change, &row);
    struct row_key key = config_key(target);
    struct target_config_row config = {.target_id = row.target.id, .sealed = command->sealed};
    CHANGE_WRITE(change, &key, target_config_row, &config);
    range_work_note(change, RANGE_WORK_EVENTS);
    return OK;
}

enum err apply_target_remove(struct change *change, const struct command_target *command)
{
    struct target_row row;
    TRY(read_by_name(change, &command->target, &row));
    if (row.target.backlog.buckets > 0)
        return FAIL(ERR_LOCKED, "buckets have rules for the event target");
    if (row.target.backlog.events > 0)
        return FAIL(ERR_NOT_EMPTY, "the event target has a backlog");
    struct row_key key = config_key(&row.target);
    change_delete(change, &key);
    key = row_key_1(TABLE_EVENT_TARGET, row.target.id);
    change_delete(change, &key);
    range_work_note(change, RANGE_WORK_EVENTS);
    return OK;
}

/* --- reads --- */

enum err state_event_target_find(struct lane *lane, struct state *state, struct slice name,
                                 struct target_row *out_row, struct bytes *out_sealed)
{
    /* One point in time, so that the revision is that of the configuration. */
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    struct row_key key = row_key_bytes(TABLE_EVENT_CONFIG, name);
    AUTO(kv_iterator) configs = read_prefix(lane, state, snapshot, &key);
    kv_iterator_seek(configs, row_key_slice(&key));
    TRY(kv_iterator_error(configs));
    if (!kv_iterator_valid(configs) || !slice_equal(kv_iterator_key(configs), row_key_slice(&key)))
        return ERR_NOT_FOUND;
    struct target_config_row config;
    TRY(target_config_row_decode(kv_iterator_value(configs), &config));
    bytes_clear(out_sealed);
    bytes_append(out_sealed, config.sealed);

    key = row_key_1(TABLE_EVENT_TARGET, config.target_id);
    AUTO(kv_iterator) targets = read_prefix(lane, state, snapshot, &key);
    kv_iterator_seek(targets, row_key_slice(&key));
    TRY(kv_iterator_error(targets));
    if (!kv_iterator_valid(targets))
        return FAIL(ERR_CORRUPT, "the row of an event target is missing");
    return target_row_decode(kv_iterator_value(targets), out_row);
}

enum err state_event_target_read(struct lane *lane, struct state *state, uint64_t target_id,
                                 struct target_row *out_row)
{
    struct row_key key = row_key_1(TABLE_EVENT_TARGET, target_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    TRY(read_row(lane, state, &key, &value));
    return target_row_decode(bytes_slice(&value), out_row);
}

enum err event_targets_collect(struct kv_iterator *iterator, struct event_target_list *out_list)
{
    struct row_key prefix = row_key_table(TABLE_EVENT_TARGET);
    out_list->count = 0;
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct target_row row;
        if (out_list->count == EVENT_TARGETS_MAX)
            return FAIL(ERR_CORRUPT, "too many event targets");
        TRY(target_row_decode(kv_iterator_value(iterator), &row));
        out_list->targets[out_list->count++] = row.target;
    }
    return kv_iterator_error(iterator);
}

enum err state_event_target_list(struct lane *lane, struct state *state,
                                 struct event_target_list *out_list)
{
    struct row_key prefix = row_key_table(TABLE_EVENT_TARGET);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    return event_targets_collect(iterator, out_list);
}

enum err state_event_filter_buckets(struct lane *lane, struct state *state, uint64_t target_id,
                                    struct bucket_page *page)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
        struct event_rules rules;
        enum err err = state_bucket_config_find(lane, state, page->buckets[i].id,
                                                BUCKET_CONFIG_NOTIFICATION, &value);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        TRY(event_rules_decode(bytes_slice(&value), &rules));
        if (event_rules_name_target(&rules, target_id))
            page->buckets[kept++] = page->buckets[i];
    }
    page->count = kept;
    return OK;
}

enum err state_bucket_reports_reads(struct lane *lane, struct state *state, uint64_t bucket_id,
                                    bool *out_reports)
{
    *out_reports = false;
    if (!state_any_bucket_has(state, BUCKET_CONFIG_NOTIFICATION))
        return OK;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct event_rules rules;
    enum err err =
        state_bucket_config_find(lane, state, bucket_id, BUCKET_CONFIG_NOTIFICATION, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(event_rules_decode(bytes_slice(&value), &rules));
    uint32_t reads = EVENT_BIT(EVENT_ACCESSED_GET) | EVENT_BIT(EVENT_ACCESSED_HEAD);
    for (uint32_t i = 0; i < rules.count; i++)
        *out_reports |= (rules.rules[i].types & reads) != 0;
    return OK;
}

DEFINE_APPLY(TARGET_PUT, apply_target_put(change, &command->target))
DEFINE_APPLY(TARGET_REMOVE, apply_target_remove(change, &command->target))
