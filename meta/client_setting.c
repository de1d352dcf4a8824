/* Reading settings and the feature level; see meta/settings.h and meta/features.h. */
#include "meta/features.h"
#include "meta/settings.h"

#include "base/compare.h"
#include "calls.h"
#include "query_cluster.h"

enum err meta_setting_find(struct io *io, struct meta_client *client, enum setting_kind kind,
                           uint64_t id, struct bytes *out_value)
{
    struct setting_find_query query = {.kind = kind, .id = id, .value = {.out = out_value}};
    return client_query(io, client, &setting_find_query, &query);
}

enum err meta_setting_list(struct io *io, struct meta_client *client, enum setting_kind kind,
                           uint64_t from, struct setting_page **out_page)
{
    struct setting_list_query query = {.kind = kind, .from = from};
    TRY(client_query(io, client, &setting_list_query, &query));
    *out_page = query.page;
    return OK;
}

/* --- the feature level: one byte --- */

enum err meta_feature_level(struct io *io, struct meta_client *client, uint32_t *out_level)
{
    _Atomic uint32_t *known = client_known_level(client);
    if (atomic_load(known) >= FEATURE_LEVEL_LATEST) {
        *out_level = FEATURE_LEVEL_LATEST;
        return OK;
    }
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, client, SETTING_FEATURE_LEVEL, 0, &value);
    if (err == ERR_NOT_FOUND) {
        *out_level = FEATURE_LEVEL_4;
        return OK;
    }
    TRY(err);
    if (value.bytes != 1)
        return FAIL(ERR_CORRUPT, "invalid feature level row bytes=%zu", value.bytes);
    atomic_store(known,
                 value.data[0]); /* a slower reader may store a lower one; that costs a read */
    *out_level = value.data[0];
    return OK;
}

enum err client_require_level(struct io *io, struct meta_client *client, uint32_t required)
{
    uint32_t level = MAX(atomic_load(client_known_level(client)), (uint32_t)FEATURE_LEVEL_FLOOR);
    if (level < required)
        TRY(meta_feature_level(io, client, &level));
    if (level < required)
        return FAIL(ERR_UNSUPPORTED, "feature level too low level=%u required=%u", level, required);
    return OK;
}
