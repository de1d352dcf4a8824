/* See site_schedules.h. */
#include "site_schedules.h"

#include "snapshot_status.h"

enum err site_schedules_describe(struct io *io, struct site_run *run, const struct bucket *bucket,
                                 json_t *item)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err =
        meta_bucket_config_find(io, run->meta, bucket->id, BUCKET_CONFIG_SNAPSHOT_SCHEDULE, &value);
    if (err == OK)
        site_set(item, "schedules", site_bytes_json(bytes_slice(&value)));
    return err == ERR_NOT_FOUND ? OK : err;
}

static bool has_schedule(const struct snapshot_schedules *schedules, const char *name)
{
    for (uint32_t i = 0; i < schedules->count; i++) {
        if (strcmp(schedules->of[i].name, name) == 0)
            return true;
    }
    return false;
}

enum err site_schedules_adopt(struct site_run *run, const json_t *item)
{
    AUTO_VALUE(bytes) sent = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) before = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_VALUE(bytes) after = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct snapshot_schedules wanted, own;
    struct bucket bucket;
    TRY(site_bytes(item, "schedules", &sent));
    if (sent.bytes == 0)
        return OK;
    TRY(snapshot_schedules_decode(bytes_slice(&sent), &wanted));
    TRY(meta_bucket_find(run->io, run->meta, slice_of_text(site_text(item, "name")), &bucket));
    TRY(snapshot_schedules_find(run->io, run->meta, bucket.id, &own));
    snapshot_schedules_encode(&own, &before);
    for (uint32_t i = 0; i < wanted.count; i++) {
        const char *name = wanted.of[i].name;
        const char *cause = has_schedule(&own, name)
                                ? NULL
                                : snapshot_schedules_set(&own, slice_of_text(name), wanted.of[i]);
        if (cause != NULL)
            return site_refuse(run,
                               "the standby cannot take over the snapshot schedule %s of bucket "
                               "%s: %s; remove a schedule at either site",
                               name, bucket.name, cause);
    }
    snapshot_schedules_encode(&own, &after);
    if (after.bytes == before.bytes)
        return OK;
    return meta_bucket_config_replace(run->io, run->meta, bucket.id,
                                      BUCKET_CONFIG_SNAPSHOT_SCHEDULE, bytes_slice(&before),
                                      bytes_slice(&after));
}
