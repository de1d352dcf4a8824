/* See event_rows.h. Also the pure functions of meta/events.h. */
#include "event_rows.h"

#include "meta/event_envelope.h"

#include <assert.h>
#include <ctype.h>

/* --- targets --- */

bool event_target_name_is_valid(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++) {
        uint8_t c = name.data[i];
        if (c >= 0x80 || (!isalnum(c) && c != '-' && c != '_' && c != '.'))
            return false;
    }
    /* A name of dots alone cannot be a segment of a URL. */
    return name.bytes > 0 && name.bytes <= EVENT_TARGET_NAME_BYTES_MAX &&
           !slice_equal_text(name, ".") && !slice_equal_text(name, "..");
}

void codec_event_target(struct codec *codec, struct event_target *target)
{
    codec_text(codec, target->name, sizeof target->name);
    CODEC_NUMBER(codec, target->type, UINT8_MAX); /* apply does not interpret it */
    CODEC_NUMBER(codec, target->when_full, EVENT_FULL_DROP);
    codec_number(codec, &target->backlog_max, EVENT_BACKLOG_MAX);
    codec_number(codec, &target->revision, UINT64_MAX);
}

void codec_target_row(struct codec *codec, struct target_row *row)
{
    struct event_backlog *backlog = &row->target.backlog;
    uint64_t *numbers[] = {&row->target.id,     &row->target.created_ms,   &row->last_position,
                           &backlog->events,    &backlog->bytes,           &backlog->oldest_ms,
                           &backlog->delivered, &backlog->dropped,         &backlog->failures,
                           &backlog->buckets,   &backlog->failing_since_ms};
    codec_version(codec, ROW_VERSION);
    codec_event_target(codec, &row->target);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        codec_number(codec, numbers[i], UINT64_MAX);
    codec_text(codec, backlog->error, sizeof backlog->error);
}

static void walk_split_positions(struct codec *codec, struct target_row *row)
{
    bool are_zero = row->inherited_position == 0 && row->split_position == 0;
    if (codec_reading(codec) ? codec->in.rest.bytes == 0 : are_zero)
        return;
    codec_number(codec, &row->inherited_position, UINT64_MAX);
    codec_number(codec, &row->split_position, UINT64_MAX);
    if (row->inherited_position == 0 && row->split_position == 0)
        codec_fail(codec);
}

void target_row_encode(struct bytes *out, const struct target_row *row)
{
    struct target_row copy = *row;
    struct codec codec = codec_writer(out);
    codec_target_row(&codec, &copy);
    walk_split_positions(&codec, &copy);
}

enum err target_row_decode(struct slice value, struct target_row *out_row)
{
    struct codec codec = codec_reader(value);
    *out_row = (struct target_row){0};
    codec_target_row(&codec, out_row);
    walk_split_positions(&codec, out_row);
    return codec_finish(&codec, "event target row");
}

static void walk_config_row(struct codec *codec, struct target_config_row *row)
{
    codec_version(codec, ROW_VERSION);
    codec_number(codec, &row->target_id, UINT64_MAX);
    codec_slice(codec, &row->sealed, EVENT_SEALED_BYTES_MAX);
}

void target_config_row_encode(struct bytes *out, const struct target_config_row *row)
{
    struct target_config_row copy = *row;
    struct codec codec = codec_writer(out);
    walk_config_row(&codec, &copy);
}

enum err target_config_row_decode(struct slice value, struct target_config_row *out_row)
{
    struct codec codec = codec_reader(value);
    *out_row = (struct target_config_row){0};
    walk_config_row(&codec, out_row);
    return codec_finish(&codec, "event target configuration row");
}

void event_target_list_free(struct event_target_list *list)
{
    mem_free(list);
}

/* --- events --- */

void codec_event_origin(struct codec *codec, struct event_origin *origin)
{
    codec_slice(codec, &origin->bucket, META_BUCKET_NAME_BYTES_MAX);
    codec_slice(codec, &origin->principal, EVENT_PRINCIPAL_BYTES_MAX);
    codec_slice(codec, &origin->source, EVENT_SOURCE_BYTES_MAX);
    codec_u64(codec, &origin->request_id);
    CODEC_NUMBER(codec, origin->type, EVENT_TYPE_MAX);
}

void codec_event(struct codec *codec, struct event *event)
{
    CODEC_NUMBER(codec, event->type, EVENT_TYPE_MAX);
    codec_number(codec, &event->term, UINT64_MAX);
    codec_number(codec, &event->index, UINT64_MAX);
    codec_number(codec, &event->time_ms, UINT64_MAX);
    codec_event_origin(codec, &event->origin);
    codec_number(codec, &event->bucket_id, UINT64_MAX);
    codec_slice(codec, &event->key, META_KEY_BYTES_MAX);
    codec_slice(codec, &event->rule_id, EVENT_RULE_ID_BYTES_MAX);
    codec_slice(codec, &event->owner, OWNER_BYTES_MAX);
    codec_number(codec, &event->stamp, UINT64_MAX);
    CODEC_NUMBER(codec, event->has_id, 1);
    CODEC_NUMBER(codec, event->shows_id, 1);
    codec_number(codec, &event->bytes, UINT64_MAX);
    codec_etag(codec, &event->etag);
    CODEC_NUMBER(codec, event->storage_class, STORAGE_CLASS_COUNT - 1);
    if (codec_reading(codec) && event->type == EVENT_NONE)
        codec_fail(codec);
}
static_assert(EVENT_ROW_BYTES_MAX >= META_KEY_BYTES_MAX + EVENT_RULE_ID_BYTES_MAX +
                                         META_BUCKET_NAME_BYTES_MAX + EVENT_PRINCIPAL_BYTES_MAX +
                                         EVENT_SOURCE_BYTES_MAX + OWNER_BYTES_MAX + 128);

void event_row_encode(struct bytes *out, const struct event *event)
{
    struct event copy = *event;
    struct codec codec = codec_writer(out);
    codec_version(&codec, ROW_VERSION);
    codec_event(&codec, &copy);
}

/* Amazon's is stored by omission. */
void event_row_add_envelope(struct bytes *row, const struct event_rule *rule)
{
    if ((rule->types & EVENT_RULE_MINIO) != 0)
        bytes_append_byte(row, EVENT_ENVELOPE_MINIO);
}

static enum err decode_event_row(struct slice value, struct event *out_event,
                                 enum event_envelope *out_envelope)
{
    struct codec codec = codec_reader(value);
    *out_event = (struct event){0};
    codec_version(&codec, ROW_VERSION);
    codec_event(&codec, out_event);
    *out_envelope = EVENT_ENVELOPE_AMAZON;
    if (codec.in.rest.bytes > 0) {
        CODEC_NUMBER(&codec, *out_envelope, EVENT_ENVELOPE_MINIO);
        if (*out_envelope == EVENT_ENVELOPE_AMAZON)
            codec_fail(&codec);
    }
    return codec_finish(&codec, "event row");
}

enum err event_row_decode(struct slice value, struct event *out_event)
{
    enum event_envelope envelope;
    return decode_event_row(value, out_event, &envelope);
}

/* --- pages: `memory` holds position u64, length u32 and value of each event, and then a byte for
 * the envelope of each --- */

enum { FRAME_BYTES = 12 };

struct event_page *event_page_new(uint32_t max)
{
    struct event_page *page = mem_new(struct event_page);
    page->memory.max = (size_t)max * (FRAME_BYTES + EVENT_ROW_BYTES_MAX + 1);
    return page;
}

void event_page_add(struct event_page *page, uint64_t position, struct slice value)
{
    uint8_t frame[FRAME_BYTES];
    store_u64(frame, position);
    store_u32(frame + 8, (uint32_t)value.bytes);
    bytes_append(&page->memory, slice_of(frame, sizeof frame));
    bytes_append(&page->memory, value);
    page->count++;
}

void event_page_add_all(struct event_page *page, const struct event_page *other)
{
    struct slice memory = bytes_slice(&other->memory);
    bytes_append(&page->memory, slice_first(memory, memory.bytes - other->count));
    page->count += other->count;
}

enum err event_page_finish(struct event_page *page)
{
    /* Before decoding, since growing can move the memory that the events borrow. */
    uint8_t *envelopes = page->count > 0 ? bytes_extend(&page->memory, page->count) : NULL;
    if (page->memory.overflow)
        return FAIL(ERR_CORRUPT, "event rows are too large");
    struct slice rest = bytes_slice(&page->memory);
    page->events = mem_alloc_array(page->count, sizeof *page->events);
    for (uint32_t i = 0; i < page->count; i++) {
        struct slice value = slice_of(rest.data + FRAME_BYTES, load_u32(rest.data + 8));
        enum event_envelope envelope;
        TRY(decode_event_row(value, &page->events[i], &envelope));
        envelopes[i] = (uint8_t)envelope;
        page->events[i].position = load_u64(rest.data);
        rest = slice_skip(rest, FRAME_BYTES + value.bytes);
    }
    return OK;
}

void codec_event_page(struct codec *codec, struct event_page **page, uint32_t max)
{
    uint32_t count = codec_reading(codec) ? 0 : (*page)->count;
    codec_count(codec, &count, max, 2);
    if (codec_reading(codec))
        *page = event_page_new(count);
    const uint8_t *frame = (*page)->memory.data;
    for (uint32_t i = 0; i < count; i++) {
        uint64_t position = 0;
        struct slice value = {0};
        if (!codec_reading(codec)) {
            position = load_u64(frame);
            value = slice_of(frame + FRAME_BYTES, load_u32(frame + 8));
            frame += FRAME_BYTES + value.bytes;
        }
        codec_number(codec, &position, UINT64_MAX);
        codec_slice(codec, &value, EVENT_ROW_BYTES_MAX);
        if (codec_reading(codec))
            event_page_add(*page, position, value);
    }
    if (codec_reading(codec) && event_page_finish(*page) != OK)
        codec_fail(codec);
}

enum event_envelope event_page_envelope(const struct event_page *page, uint32_t index)
{
    assert(index < page->count);
    return (enum event_envelope)page->memory.data[page->memory.bytes - page->count + index];
}

void event_page_free(struct event_page *page)
{
    if (page == NULL)
        return;
    bytes_deinit(&page->memory);
    mem_free(page->events);
    mem_free(page);
}

/* --- rules --- */

static void walk_rules(struct codec *codec, struct event_rules *rules)
{
    codec_version(codec, ROW_VERSION);
    codec_slice(codec, &rules->bucket, META_BUCKET_NAME_BYTES_MAX);
    codec_slice(codec, &rules->owner, OWNER_BYTES_MAX);
    codec_count(codec, &rules->count, EVENT_RULES_MAX, 1);
    for (uint32_t i = 0; i < rules->count; i++) {
        struct event_rule *rule = &rules->rules[i];
        codec_number(codec, &rule->target_id, UINT64_MAX);
        CODEC_NUMBER(codec, rule->types, UINT32_MAX);
        codec_slice(codec, &rule->id, EVENT_RULE_ID_BYTES_MAX);
        for (int form = 0; form < EVENT_FILTER_FORMS; form++) {
            codec_slice(codec, &rule->prefixes[form], META_BUCKET_CONFIG_BYTES_MAX);
            codec_slice(codec, &rule->suffixes[form], META_BUCKET_CONFIG_BYTES_MAX);
        }
        codec_slice(codec, &rule->document, META_BUCKET_CONFIG_BYTES_MAX);
    }
}

enum err event_rules_encode(struct bytes *out, const struct event_rules *rules)
{
    struct event_rules copy = *rules;
    struct codec codec = codec_writer(out);
    walk_rules(&codec, &copy);
    return codec_finish(&codec, "notification rules");
}

enum err event_rules_decode(struct slice value, struct event_rules *out_rules)
{
    struct codec codec = codec_reader(value);
    out_rules->count = 0;
    walk_rules(&codec, out_rules);
    return codec_finish(&codec, "notification rules");
}

bool event_rule_matches(const struct event_rule *rule, enum event_type type, struct slice key)
{
    bool has_prefix = false;
    bool has_suffix = false;
    for (int form = 0; form < EVENT_FILTER_FORMS; form++) {
        struct slice suffix = rule->suffixes[form];
        has_prefix |= slice_starts_with(key, rule->prefixes[form]);
        has_suffix |= suffix.bytes <= key.bytes &&
                      slice_equal(slice_skip(key, key.bytes - suffix.bytes), suffix);
    }
    return (rule->types & EVENT_BIT(type)) != 0 && has_prefix && has_suffix;
}

bool event_rules_name_target(const struct event_rules *rules, uint64_t target_id)
{
    for (uint32_t i = 0; i < rules->count; i++) {
        if (rules->rules[i].target_id == target_id)
            return true;
    }
    return false;
}
