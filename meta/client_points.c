/* See meta/recovery_points.h. */
#include "meta/recovery_points.h"

#include "base/array.h"
#include "base/codec.h"
#include "base/mem.h"
#include "meta/settings.h"
#include "meta/site_fence.h"

enum { CUTS_VERSION = 1 };

/* --- points --- */

static enum err decode_point(const struct bytes *value, struct recovery_point *out_point)
{
    struct codec codec = codec_reader(bytes_slice(value));
    *out_point = (struct recovery_point){0};
    codec_recovery_point(&codec, out_point);
    return codec_finish(&codec, "recovery point");
}

static struct slice encode_point(struct bytes *out, const struct recovery_point *point)
{
    struct codec codec = codec_writer(out);
    if (point != NULL) {
        struct recovery_point copy = *point;
        codec_recovery_point(&codec, &copy);
    }
    return bytes_slice(out);
}

void point_list_deinit(struct point_list *list)
{
    mem_free(list->of);
}

enum err meta_point_list(struct io *io, struct meta_client *client, struct point_list *list)
{
    for (uint64_t from = 0;;) {
        AUTO(setting_page) page = NULL;
        TRY(meta_setting_list(io, client, SETTING_SITE_POINT, from, &page));
        if (page->count > 0)
            ARRAY_RESIZE(list->of, (size_t)list->count + page->count);
        for (uint32_t i = 0; i < page->count; i++) {
            TRY(decode_point(&page->settings[i].value, &list->of[list->count++]));
            from = page->settings[i].id + 1;
        }
        if (!page->truncated)
            return OK;
    }
}

const struct recovery_point *point_list_at(const struct point_list *list, uint64_t time_ms)
{
    const struct recovery_point *found = NULL;
    for (uint32_t i = list->count; i-- > 0;) {
        const struct recovery_point *point = &list->of[i];
        if (point->time_ms == time_ms && (!point->is_cancelled || point->is_pinned))
            return point;
        if (point->time_ms < time_ms && !point->is_cancelled && found == NULL)
            found = point;
    }
    return found;
}

const struct recovery_point *point_list_from(const struct point_list *list, uint32_t index)
{
    while (index < list->count && list->of[index].is_cancelled)
        index++;
    return index < list->count ? &list->of[index] : NULL;
}

bool point_list_misses(const struct point_list *list, const struct site_cuts *cuts,
                       uint64_t time_ms)
{
    const struct recovery_point *point = point_list_at(list, time_ms);
    if (point == NULL || point->time_ms == time_ms)
        return false;
    const struct recovery_point *next = point_list_from(list, (uint32_t)(point - list->of) + 1);
    if (next == NULL)
        return !cuts->is_standby && time_ms > cuts->former.time_ms;
    return next->primary_ms != 0 && time_ms > next->primary_ms;
}

enum err meta_point_find(struct io *io, struct meta_client *client, uint64_t generation,
                         struct recovery_point *out_point)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    TRY(meta_setting_find(io, client, SETTING_SITE_POINT, generation, &value));
    return decode_point(&value, out_point);
}

enum err meta_point_replace(struct io *io, struct meta_client *client,
                            const struct recovery_point *before, const struct recovery_point *after)
{
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct slice expected = encode_point(&stored, before);
    assert(before != NULL || after != NULL);
    return meta_setting_put(io, client, SETTING_SITE_POINT,
                            (before != NULL ? before : after)->generation, &expected,
                            encode_point(&value, after));
}

/* --- discarded buckets --- */

enum err meta_discarded_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                             struct discarded_bucket *out_discarded)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_discarded = (struct discarded_bucket){0};
    enum err err = meta_setting_find(io, client, SETTING_SITE_DISCARD, bucket_id, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(bytes_slice(&value));
    codec_discarded_bucket(&codec, out_discarded);
    return codec_finish(&codec, "record of a discarded bucket");
}

enum err meta_discarded_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                            struct discarded_bucket discarded)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    if (discarded.time_ms != 0 || discarded.gap_count > 0)
        codec_discarded_bucket(&codec, &discarded);
    return meta_setting_put(io, client, SETTING_SITE_DISCARD, bucket_id, NULL, bytes_slice(&value));
}

/* One that was discarded without a gap precedes all points. */
bool point_has_bucket(const struct recovery_point *point, uint64_t bucket_id,
                      const struct discarded_bucket *discarded)
{
    for (uint32_t i = 0; i < discarded->gap_count; i++) {
        if (point->generation >= discarded->gaps[i].first &&
            point->generation <= discarded->gaps[i].last)
            return false;
    }
    return bucket_id <= point->last_bucket_id &&
           (discarded->time_ms == 0 || discarded->gap_count > 0);
}

/* --- the state --- */

static void walk_cuts(struct codec *codec, struct site_cuts *cuts)
{
    struct site_return *wanted = &cuts->wanted;
    uint64_t *numbers[] = {&cuts->pair_id,      &cuts->generation,   &cuts->copies_end_ms,
                           &cuts->swept_from,   &cuts->role_ms,      &cuts->incarnation,
                           &wanted->role_ms,    &wanted->point,      &wanted->last_bucket_id,
                           &cuts->peer_history, &cuts->peer_buckets, &cuts->offered_in,
                           &cuts->superseded_ms};
    codec_version(codec, CUTS_VERSION);
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        codec_number(codec, numbers[i], UINT64_MAX);
    CODEC_FLAGS(codec, &cuts->records, &cuts->is_standby, &cuts->is_entering, &cuts->keeps_former,
                &cuts->merges, &cuts->has_exposed, &cuts->has_lost);
    CODEC_FLAGS(codec, &wanted->stops_expiry, &wanted->merges, &wanted->has_lost,
                &wanted->keeps_writes);
    codec_recovery_point(codec, &cuts->former);
    codec_recovery_point(codec, &cuts->cut);
}

enum err meta_site_cuts_find(struct io *io, struct meta_client *client, struct site_cuts *out_cuts)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_cuts = (struct site_cuts){0};
    enum err err = meta_setting_find(io, client, SETTING_SITE, SITE_ROW_CUTS, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(bytes_slice(&value));
    walk_cuts(&codec, out_cuts);
    return codec_finish(&codec, "cuts of a site");
}

static struct slice encode_cuts(struct bytes *out, struct site_cuts cuts)
{
    struct codec codec = codec_writer(out);
    if (cuts.generation != 0)
        walk_cuts(&codec, &cuts);
    return bytes_slice(out);
}

enum err meta_site_cuts_replace(struct io *io, struct meta_client *client,
                                const struct site_cuts *before, const struct site_cuts *after)
{
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct slice expected = encode_cuts(&stored, *before);
    assert(after->generation >= before->generation); /* I465 */
    return meta_setting_put(io, client, SETTING_SITE, SITE_ROW_CUTS, &expected,
                            encode_cuts(&value, *after));
}
