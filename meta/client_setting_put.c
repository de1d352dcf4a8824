/* Changing settings and the feature level; see meta/settings.h and meta/features.h. */
#include "calls.h"
#include "meta/features.h"
#include "meta/settings.h"

#include <assert.h>

static enum err propose(struct io *io, struct meta_client *client, enum setting_kind kind,
                        uint64_t id, const struct slice *expected, struct slice value)
{
    struct command command = {
        .type = COMMAND_SETTING_PUT,
        .setting = {.kind = (uint8_t)kind,
                    .id = id,
                    .value = value,
                    .has_expected = expected != NULL},
    };
    if (expected != NULL)
        command.setting.expected = *expected;
    if (value.bytes > META_SETTING_BYTES_MAX ||
        command.setting.expected.bytes > META_SETTING_BYTES_MAX)
        return FAIL(ERR_LIMIT, "setting too large kind=%d bytes=%zu", kind, value.bytes);
    return client_command(io, client, &command);
}

enum err meta_setting_put(struct io *io, struct meta_client *client, enum setting_kind kind,
                          uint64_t id, const struct slice *expected, struct slice value)
{
    assert(kind != SETTING_FEATURE_LEVEL);
    return propose(io, client, kind, id, expected, value);
}

enum err meta_feature_level_raise(struct io *io, struct meta_client *client, uint32_t level)
{
    assert(level <= FEATURE_LEVEL_LATEST);
    /* Each lost race means that another host raised the level, so the loop ends. */
    for (;;) {
        uint32_t current = 0;
        TRY(meta_feature_level(io, client, &current));
        if (current >= level)
            return OK;
        uint8_t from = (uint8_t)current;
        uint8_t to = (uint8_t)level;
        struct slice expected = slice_of(&from, current > FEATURE_LEVEL_4 ? 1 : 0);
        enum err err = propose(io, client, SETTING_FEATURE_LEVEL, 0, &expected, slice_of(&to, 1));
        if (err != OK && err != ERR_PRECONDITION)
            return err;
    }
}
