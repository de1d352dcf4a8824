/* See upgrade_decision.h. The row is one byte: the finalized level, or 0 for a hold. */
#include "upgrade_decision.h"

#include "meta/settings.h"

#include <assert.h>

enum err upgrade_decision_find(struct io *io, struct meta_client *meta,
                               struct upgrade_decision *out_decision)
{
    AUTO_VALUE(bytes) row = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, meta, SETTING_UPGRADE, 0, &row);
    if (err == ERR_NOT_FOUND) {
        *out_decision = (struct upgrade_decision){0};
        return OK;
    }
    TRY(err);
    if (row.bytes != 1)
        return FAIL(ERR_CORRUPT, "invalid upgrade row bytes=%zu", row.bytes);
    *out_decision =
        (struct upgrade_decision){.is_held = row.data[0] == 0, .finalized_level = row.data[0]};
    return OK;
}

static struct slice encode(const struct upgrade_decision *decision)
{
    assert(!decision->is_held || decision->finalized_level == 0);
    bool is_stored = decision->is_held || decision->finalized_level > 0;
    return slice_of(&decision->finalized_level, is_stored ? 1 : 0);
}

enum err upgrade_decision_replace(struct io *io, struct meta_client *meta,
                                  struct upgrade_decision former, struct upgrade_decision next)
{
    struct slice expected = encode(&former);
    return meta_setting_put(io, meta, SETTING_UPGRADE, 0, &expected, encode(&next));
}
