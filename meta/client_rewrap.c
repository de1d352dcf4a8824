/* See meta/rewrap.h. */
#include "meta/rewrap.h"

#include "base/mem.h"
#include "calls.h"
#include "install_calls.h"
#include "query_object.h"
#include "state_rewrap.h"

#include <assert.h>

enum err meta_envelopes_scan(struct io *io, struct meta_client *client, struct slice cursor,
                             struct envelope_page **out_page)
{
    if (cursor.bytes > META_REWRAP_CURSOR_BYTES_MAX)
        return FAIL(ERR_INVALID, "invalid rewrapping cursor");
    struct envelope_scan_query query = {.cursor = cursor};
    struct key_range range;
    enum err err = client_query_owner(io, client, envelope_cursor_position(cursor),
                                      &envelope_scan_query, &query, &range);
    if (err == ERR_TIMEOUT && range.group != META_ROOT_GROUP) {
        query.page = mem_new(struct envelope_page);
        query.page->has_skipped = true;
        query.page->cursor.max = META_REWRAP_CURSOR_BYTES_MAX;
        envelope_cursor_leave(cursor, &range, true, &query.page->cursor);
    } else {
        TRY(err);
    }
    *out_page = query.page;
    return OK;
}

static struct key_position position_of(const struct stored_envelope *stored)
{
    return (struct key_position){stored->bucket_id, stored->key};
}

struct replacement {
    struct command_rewrap rest;
    uint32_t done; /* by the last visit */
};

/* Replace the leading envelopes that lie in the range. Repeating that has no effect. */
static enum err replace_in_range(struct io *io, struct meta_client *client,
                                 const struct key_range *range, void *context)
{
    struct replacement *replacement = context;
    struct command command = {.type = COMMAND_REWRAP, .rewrap = replacement->rest};
    uint32_t count = 1;
    while (count < command.rewrap.count &&
           key_range_contains(range, position_of(&command.rewrap.envelopes[count])))
        count++;
    replacement->done = command.rewrap.count = count;
    for (unsigned attempts = 0;;) {
        struct result result = {.kind = RESULT_NOTHING};
        enum err err = client_propose_to(io, client, range->group, &command, &result);
        if (err != ERR_BUSY || !result_is_blocked(&result))
            return err;
        TRY(client_unblock(io, client, range->group, &result, &attempts));
    }
}

enum err meta_envelopes_replace(struct io *io, struct meta_client *client,
                                struct stored_envelope *envelopes, uint32_t count)
{
    assert(count >= 1);
    assert(count <= META_REWRAP_MAX);
    for (uint32_t i = 0; i < count;) {
        struct replacement replacement = {.rest = {.envelopes = envelopes + i, .count = count - i}};
        struct key_range range;
        TRY(client_visit(io, client, position_of(&envelopes[i]), replace_in_range, &replacement,
                         &range));
        i += replacement.done;
    }
    return OK;
}
