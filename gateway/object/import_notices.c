/* See gateway/import_notices.h. A row is the outcome as one byte, and then the subject. */
#include "gateway/import_notices.h"

#include "base/hash.h"

enum { EARLIER_ID = 0, NOTICES_MAX = 200 };
static_assert((int)NOTICES_MAX < (int)META_SETTING_LIST_MAX);

const char *import_outcome_name(enum import_outcome outcome)
{
    static const char *const names[] = {"complete", "unfinished", "incomplete", "unchecked"};
    assert((unsigned)outcome < IMPORT_OUTCOME_COUNT);
    return names[outcome];
}

struct import_notice import_notice_of(const struct setting *row)
{
    assert(row->value.bytes > 0);
    uint8_t outcome = row->value.data[0];
    return (struct import_notice){
        .id = row->id,
        .outcome = outcome < IMPORT_OUTCOME_COUNT ? outcome : IMPORT_OUTCOME_INCOMPLETE,
        .subject = slice_skip(bytes_slice(&row->value), 1)};
}

enum err import_notices_list(struct io *io, struct meta_client *meta,
                             struct setting_page **out_page)
{
    TRY(meta_setting_list(io, meta, SETTING_IMPORT_NOTICE, 0, out_page));
    struct setting_page *page = *out_page;
    if (page->count > 0 && import_notice_of(page->settings).outcome == IMPORT_OUTCOME_COMPLETE) {
        bytes_deinit(&page->settings[0].value); /* earlier releases kept the row of EARLIER_ID */
        page->settings[0] = page->settings[--page->count];
    }
    return OK;
}

static enum err store(struct io *io, struct meta_client *meta, struct import_notice notice)
{
    AUTO_VALUE(bytes) value = {.max = 1 + IMPORT_SUBJECT_BYTES_MAX};
    if (notice.outcome != IMPORT_OUTCOME_COMPLETE) {
        bytes_append_byte(&value, (uint8_t)notice.outcome);
        bytes_append(&value, notice.subject);
    }
    assert(!value.overflow);
    return meta_setting_put(io, meta, SETTING_IMPORT_NOTICE, notice.id, NULL, bytes_slice(&value));
}

static bool covers(struct slice subject, struct slice other)
{
    return slice_starts_with(other, subject) &&
           (other.bytes == subject.bytes || other.data[subject.bytes] == '/');
}

enum err import_notice_put(struct io *io, struct meta_client *meta, struct slice subject,
                           enum import_outcome outcome)
{
    if (subject.bytes == 0)
        return store(io, meta, (struct import_notice){.id = EARLIER_ID, .outcome = outcome});
    AUTO(setting_page) page = NULL;
    TRY(import_notices_list(io, meta, &page));
    /* Beyond the limit, one notice that only an operator removes stands for all others. */
    if (outcome != IMPORT_OUTCOME_COMPLETE && page->count >= NOTICES_MAX)
        subject = SLICE_LITERAL("further imports");
    uint64_t id = 1 + hash64_of(subject) % UINT32_MAX;
    if (outcome != IMPORT_OUTCOME_COMPLETE)
        return store(io, meta, (struct import_notice){id, outcome, subject});
    for (uint32_t i = 0; i < page->count; i++) {
        if (covers(subject, import_notice_of(&page->settings[i]).subject))
            TRY(store(io, meta, (struct import_notice){.id = page->settings[i].id}));
    }
    return OK;
}

enum err import_notice_acknowledge(struct io *io, struct meta_client *meta, uint64_t id)
{
    AUTO(setting_page) page = NULL;
    TRY(import_notices_list(io, meta, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        if (page->settings[i].id == id)
            return store(io, meta, (struct import_notice){.id = id});
    }
    return ERR_NOT_FOUND;
}
