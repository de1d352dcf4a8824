/* See meta/retained.h. The listing is in client_list.c. */
#include "install_calls.h"
#include "meta/settings.h"
#include "meta/site_fence.h"
#include "query_snapshot.h"

enum { EXPIRE_STEPS_MAX = 32, SETTINGS_VERSION = 1 };

enum err meta_retained_restore(struct io *io, struct meta_client *client, uint64_t bucket_id,
                               struct slice key, uint64_t stamp, bool drops_acl)
{
    TRY(client_check_key(key));
    struct command command = {.type = COMMAND_RETAINED_RESTORE,
                              .restore = {.bucket_id = bucket_id,
                                          .key = key,
                                          .generation = stamp & (STAMP_PRESERVED - 1),
                                          .drops_acl = drops_acl}};
    return client_command(io, client, &command);
}

enum err meta_bucket_rename(struct io *io, struct meta_client *client, const struct bucket *bucket,
                            struct slice name)
{
    struct command command = {
        .type = COMMAND_BUCKET_RENAME,
        .bucket = {.name = slice_of_text(bucket->name), .id = bucket->id, .new_name = name}};
    return client_command(io, client, &command);
}

/* --- in all ranges --- */

struct retained_sweep {
    uint64_t bucket_id, before_ms;
    bool has_more;
    struct retained_usage usage;
};

static void skip_range(const struct key_range *range, void *context)
{
    (void)range;
    ((struct retained_sweep *)context)->usage.has_skipped = true;
}

static enum err sweep_ranges(struct io *io, struct meta_client *client, client_visit_fn *visit,
                             struct retained_sweep *sweep)
{
    return client_sweep_available(io, client, scope_start(sweep->bucket_id),
                                  scope_end(sweep->bucket_id), visit, skip_range, sweep);
}

static enum err count_range(struct io *io, struct meta_client *client,
                            const struct key_range *range, void *context)
{
    struct retained_sweep *sweep = context;
    struct retained_usage_query query = {
        sweep->bucket_id, {.from_ms = sweep->usage.from_ms, .period_ms = sweep->usage.period_ms}};
    TRY(client_query_in(io, client, range, &retained_usage_query, &query));
    retained_usage_add(&sweep->usage, &query.usage);
    return OK;
}

enum err meta_retained_usage(struct io *io, struct meta_client *client, uint64_t bucket_id,
                             struct retained_usage *usage)
{
    struct retained_sweep sweep = {
        .bucket_id = bucket_id,
        .usage = {.from_ms = usage->from_ms, .period_ms = usage->period_ms}};
    TRY(sweep_ranges(io, client, count_range, &sweep));
    retained_usage_add(usage, &sweep.usage);
    return OK;
}

static enum err expire_range(struct io *io, struct meta_client *client,
                             const struct key_range *range, void *context)
{
    struct retained_sweep *sweep = context;
    struct command command = {.type = COMMAND_RETAINED_EXPIRE,
                              .expire_retained = {sweep->bucket_id, sweep->before_ms}};
    struct result result = {.deleted = true};
    TRY(count_range(io, client, range, sweep)); /* only a query finds that the range has split */
    for (unsigned i = 0; i < EXPIRE_STEPS_MAX && result.deleted; i++)
        TRY(client_propose_to(io, client, range->group, &command, &result));
    sweep->has_more |= result.deleted;
    return OK;
}

enum err meta_retained_expire(struct io *io, struct meta_client *client, uint64_t bucket_id,
                              uint64_t before_ms, bool *out_has_more)
{
    struct retained_sweep sweep = {.bucket_id = bucket_id, .before_ms = before_ms};
    TRY(sweep_ranges(io, client, expire_range, &sweep));
    *out_has_more = sweep.has_more;
    return OK;
}

/* --- the settings --- */

static void walk_settings(struct codec *codec, struct point_settings *settings)
{
    uint64_t *numbers[] = {&settings->keep_s,       &settings->oldest_ms,    &settings->clock_ms,
                           &settings->shortened_ms, &settings->held_bytes,   &settings->restore_ms,
                           &settings->restore_role, &settings->restore_stage};
    codec_version(codec, SETTINGS_VERSION);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        codec_number(codec, numbers[i], INT64_MAX);
}

enum err meta_point_settings_find(struct io *io, struct meta_client *client,
                                  struct point_settings *out_settings)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_settings = (struct point_settings){0};
    enum err err = meta_setting_find(io, client, SETTING_SITE, SITE_ROW_POINTS, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(bytes_slice(&value));
    walk_settings(&codec, out_settings);
    return codec_finish(&codec, "settings of recovery points");
}

static struct slice encode_settings(struct bytes *out, struct point_settings settings)
{
    struct codec codec = codec_writer(out);
    if (memcmp(&settings, &(struct point_settings){0}, sizeof settings) != 0)
        walk_settings(&codec, &settings);
    return bytes_slice(out);
}

enum err meta_point_settings_replace(struct io *io, struct meta_client *client,
                                     struct point_settings before, struct point_settings after)
{
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct slice expected = encode_settings(&stored, before);
    return meta_setting_put(io, client, SETTING_SITE, SITE_ROW_POINTS, &expected,
                            encode_settings(&value, after));
}
