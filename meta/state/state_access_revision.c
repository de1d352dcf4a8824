/* See state_access_revision.h. */
#include "state_access_revision.h"

#include "meta/settings.h"
#include "meta/site_fence.h"
#include "state_core.h"

uint64_t state_access_revision(struct state *state)
{
    return atomic_load(&state->access_revision);
}

static bool has_setting(const struct change *batch, enum setting_kind kind, uint64_t id)
{
    struct row_key key = row_key_2(TABLE_SETTING, kind, id);
    return change_has_row(batch, &key);
}

static bool changes_access(const struct change *batch)
{
    return change_has_table(batch, TABLE_ACCESS) || change_has_table(batch, TABLE_IDENTITY) ||
           change_has_table(batch, TABLE_ROOT) ||
           (change_has_table(batch, TABLE_SETTING) &&
            (has_setting(batch, SETTING_REVOKED_ROOTS, 0) ||
             has_setting(batch, SETTING_SITE, SITE_ROW_HORIZON)));
}

void state_access_revision_note(struct state *state, const struct change *batch)
{
    if (state_access_revision(state) == 0 || changes_access(batch))
        atomic_store(&state->access_revision, batch->applied.hash);
}
