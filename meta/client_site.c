/* See meta/site_fence.h. */
#include "meta/site_fence.h"

#include "base/codec.h"
#include "base/mem.h"
#include "client_core.h"
#include "meta/features.h"
#include "meta/recovery.h"
#include "meta/settings.h"

struct meta_client *meta_client_with_token(struct meta_client *client, uint64_t token)
{
    struct meta_client *child = mem_new(struct meta_client);
    client_derive(client, child);
    child->site_token = token;
    return child;
}

enum err meta_site_fence(struct io *io, struct meta_client *client, struct site_fence *out_fence)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_fence = (struct site_fence){0};
    enum err err = meta_setting_find(io, client, SETTING_SITE, SITE_ROW_FENCE, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(bytes_slice(&value));
    codec_site_fence(&codec, out_fence);
    return OK;
}

enum err meta_site_number(struct io *io, struct meta_client *client, enum site_row row,
                          uint64_t *out_number)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, client, SETTING_SITE, row, &value);
    *out_number = value.bytes == sizeof(uint64_t) ? load_u64(value.data) : 0;
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err meta_site_level(struct io *io, struct meta_client *client, uint32_t *out_level)
{
    struct site_fence fence;
    uint64_t level = 0;
    TRY(meta_site_fence(io, client, &fence));
    if (fence.token == 0)
        return meta_feature_level(io, client, out_level);
    TRY(meta_site_number(io, client, SITE_ROW_LEVEL, &level));
    *out_level = level != 0 ? (uint32_t)level : FEATURE_LEVEL_14;
    return OK;
}

enum err meta_site_root(struct io *io, struct meta_client *client, uint64_t *out_root)
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, client, &recovery));
    TRY(meta_site_number(io, client, SITE_ROW_ROLLBACK, out_root));
    *out_root ^= recovery.incarnation ^ recovery.id;
    return OK;
}

enum err meta_site_standing(struct io *io, struct meta_client *client,
                            struct site_standing *out_standing)
{
    struct site_fence fence;
    TRY(meta_site_fence(io, client, &fence));
    uint64_t root = 0;
    TRY(meta_site_root(io, client, &root));
    *out_standing = (struct site_standing){.is_standby = fence.primary[0] != '\0',
                                           .defers_versions = !site_fence_may_receive(&fence, root),
                                           .complete_in = fence.complete_in};
    return OK;
}

enum err meta_site_check_open(struct io *io, struct meta_client *client, char **out_cause)
{
    struct site_fence fence;
    enum err err = meta_site_fence(io, client, &fence);
    if (err != OK) /* the root decides at commit, so only its own ERR_FENCED must not pass */
        return err == ERR_FENCED ? OK : err;
    if (!fence.is_closed)
        return OK;
    *out_cause = site_fence_explain(&fence);
    return ERR_FENCED;
}
