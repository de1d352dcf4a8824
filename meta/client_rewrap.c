/* See meta/rewrap.h. */
#include "meta/rewrap.h"

#include "calls.h"
#include "meta/features.h"
#include "query_object.h"

#include <assert.h>

enum err meta_envelopes_scan(struct io *io, struct meta_client *client, struct slice cursor,
                             struct envelope_page **out_page)
{
    if (cursor.bytes > META_REWRAP_CURSOR_BYTES_MAX)
        return FAIL(ERR_INVALID, "invalid rewrapping cursor");
    struct envelope_scan_query query = {.cursor = cursor};
    TRY(client_query(io, client, &envelope_scan_query, &query));
    *out_page = query.page;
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
