/* See meta/rewrap.h. */
#include "meta/rewrap.h"

#include "calls.h"
#include "meta/features.h"
#include "state_rewrap.h"

#include <assert.h>

struct scan {
    struct slice cursor;
    struct envelope_page *page;
};

static enum err scan_read(struct lane *lane, struct state *state, void *argument)
{
    struct scan *scan = argument;
    envelope_page_free(TAKE(scan->page)); /* of an earlier attempt */
    return state_envelopes_scan(lane, state, scan->cursor, &scan->page);
}

enum err meta_envelopes_scan(struct io *io, struct meta_client *client, struct slice cursor,
                             struct envelope_page **out_page)
{
    struct scan scan = {.cursor = cursor};
    enum err err = client_read(io, client, scan_read, &scan, false);
    AUTO(envelope_page) page = scan.page;
    TRY(err);
    *out_page = TAKE(page);
    return OK;
}

enum err meta_envelopes_replace(struct io *io, struct meta_client *client,
                                struct stored_envelope *envelopes, uint32_t count)
{
    assert(count >= 1);
    assert(count <= META_REWRAP_MAX);
    TRY(client_require_level(io, client, FEATURE_LEVEL_8));
    struct command command = {.type = COMMAND_REWRAP,
                              .rewrap = {.envelopes = envelopes, .count = count}};
    return client_command(io, client, &command);
}
