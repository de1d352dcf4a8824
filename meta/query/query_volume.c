/* See query_volume.h. */
#include "query_volume.h"

#include "state_removal.h"
#include "state_volume.h"
#include "volume_feed.h"

enum { VOLUME_BYTES_MIN = 16 }; /* encoded */

static enum err drive_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct drive_list_query *query = argument;
    AUTO(drive_page) drives = NULL;
    TRY(state_drive_list(lane, state, &drives));
    TRY(state_removals_mark_drives(lane, state, drives));
    query->page = TAKE(drives);
    return OK;
}

static void drive_list_results(struct codec *codec, void *argument)
{
    enum { FAST_BIT = 4 }; /* beside the standing */
    struct drive_list_query *query = argument;
    QUERY_NEW(codec, query->page);
    struct drive_page *page = query->page;
    QUERY_ARRAY(codec, page->drives, page->count, UINT32_MAX, sizeof(struct drive_id));
    for (uint32_t i = 0; i < page->count; i++) {
        struct drive_record *drive = &page->drives[i];
        codec_raw(codec, drive->id.bytes, sizeof drive->id.bytes);
        codec_u64(codec, &drive->node_id);
        codec_number(codec, &drive->capacity_bytes, UINT64_MAX);
        codec_number(codec, &drive->mount_counter, UINT64_MAX);
        codec_u64(codec, &drive->boot);
        uint64_t state = codec_reading(codec) ? 0 : drive->standing | (drive->fast ? FAST_BIT : 0);
        codec_number(codec, &state, FAST_BIT | DRIVE_LOST);
        drive->standing = (enum drive_standing)(state % FAST_BIT);
        drive->fast = state >= FAST_BIT;
        if (drive->standing == 0)
            codec_fail(codec);
    }
}

static void drive_list_release(void *argument)
{
    struct drive_list_query *query = argument;
    drive_page_free(TAKE(query->page));
}

const struct query_type drive_list_query = {
    .bytes = sizeof(struct drive_list_query),
    .is_scan = true,
    .run = drive_list_run,
    .results = drive_list_results,
    .release = drive_list_release,
};

static enum err volume_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct volume_list_query *query = argument;
    if (query->all)
        return state_volume_list(lane, state, &query->page);
    return state_volume_page(lane, state, query->after, &query->page);
}

static void volume_list_arguments(struct codec *codec, void *argument)
{
    struct volume_list_query *query = argument;
    CODEC_NUMBER(codec, query->all, 1);
    codec_number(codec, &query->after, UINT64_MAX);
}

static void volume_list_results(struct codec *codec, void *argument)
{
    struct volume_list_query *query = argument;
    QUERY_NEW(codec, query->page);
    struct volume_page *page = query->page;
    QUERY_ARRAY(codec, page->volumes, page->count, query->all ? UINT32_MAX : META_VOLUME_PAGE_MAX,
                VOLUME_BYTES_MIN);
    for (uint32_t i = 0; i < page->count; i++)
        codec_volume(codec, &page->volumes[i]);
}

static void volume_list_release(void *argument)
{
    struct volume_list_query *query = argument;
    volume_page_free(TAKE(query->page));
}

const struct query_type volume_list_query = {
    .bytes = sizeof(struct volume_list_query),
    .is_scan = true,
    .run = volume_list_run,
    .arguments = volume_list_arguments,
    .results = volume_list_results,
    .release = volume_list_release,
};

static enum err volume_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct volume_find_query *query = argument;
    return state_volume_find(lane, state, query->id, &query->volume);
}

static void volume_find_arguments(struct codec *codec, void *argument)
{
    struct volume_find_query *query = argument;
    codec_number(codec, &query->id, UINT64_MAX);
}

static void volume_find_results(struct codec *codec, void *argument)
{
    struct volume_find_query *query = argument;
    codec_volume(codec, &query->volume);
}

const struct query_type volume_find_query = {
    .bytes = sizeof(struct volume_find_query),
    .run = volume_find_run,
    .arguments = volume_find_arguments,
    .results = volume_find_results,
};

static enum err volume_removed_run(struct lane *lane, struct state *state, void *argument)
{
    struct volume_removed_query *query = argument;
    return state_volume_is_removed(lane, state, query->id, &query->removed);
}

static void volume_removed_arguments(struct codec *codec, void *argument)
{
    struct volume_removed_query *query = argument;
    codec_number(codec, &query->id, UINT64_MAX);
}

static void volume_removed_results(struct codec *codec, void *argument)
{
    struct volume_removed_query *query = argument;
    CODEC_NUMBER(codec, query->removed, 1);
}

const struct query_type volume_removed_query = {
    .bytes = sizeof(struct volume_removed_query),
    .is_scan = true,
    .run = volume_removed_run,
    .arguments = volume_removed_arguments,
    .results = volume_removed_results,
};

static enum err volume_changes_run(struct lane *lane, struct state *state, void *argument)
{
    struct volume_changes_query *query = argument;
    return state_volume_changes(lane, state, query->cursor, &query->changes);
}

static void volume_changes_arguments(struct codec *codec, void *argument)
{
    struct volume_changes_query *query = argument;
    codec_number(codec, &query->cursor, UINT64_MAX);
}

static void volume_changes_results(struct codec *codec, void *argument)
{
    struct volume_changes_query *query = argument;
    QUERY_NEW(codec, query->changes);
    struct volume_changes *changes = query->changes;
    codec_number(codec, &changes->cursor, UINT64_MAX);
    CODEC_NUMBER(codec, changes->overflow, 1);
    QUERY_ARRAY(codec, changes->volumes, changes->count, VOLUME_FEED_MAX, VOLUME_BYTES_MIN);
    for (uint32_t i = 0; i < changes->count; i++)
        codec_volume(codec, &changes->volumes[i]);
    QUERY_ARRAY(codec, changes->removed, changes->removed_count, VOLUME_FEED_MAX, 1);
    for (uint32_t i = 0; i < changes->removed_count; i++)
        codec_number(codec, &changes->removed[i], UINT64_MAX);
}

static void volume_changes_release(void *argument)
{
    struct volume_changes_query *query = argument;
    volume_changes_free(TAKE(query->changes));
}

const struct query_type volume_changes_query = {
    .bytes = sizeof(struct volume_changes_query),
    .run = volume_changes_run,
    .arguments = volume_changes_arguments,
    .results = volume_changes_results,
    .release = volume_changes_release,
};

static enum err volume_sizes_run(struct lane *lane, struct state *state, void *argument)
{
    struct volume_sizes_query *query = argument;
    TRY(state_has_feature(lane, state, FEATURE_PADDED_SIZES, &query->has_padding));
    return state_volume_sizes(lane, state, query->ranges, query->count, query->has_padding,
                              query->sizes);
}

static void volume_sizes_arguments(struct codec *codec, void *argument)
{
    struct volume_sizes_query *query = argument;
    codec_count(codec, &query->count, VOLUME_SIZES_MAX, 3);
    for (uint32_t i = 0; i < query->count; i++) {
        codec_number(codec, &query->ranges[i].origin, UINT64_MAX);
        codec_number(codec, &query->ranges[i].from, UINT64_MAX);
        codec_number(codec, &query->ranges[i].to, UINT64_MAX);
    }
}

static void volume_sizes_results(struct codec *codec, void *argument)
{
    struct volume_sizes_query *query = argument;
    bool has_savings = false; /* then no host of an older release can ask */
    for (uint32_t i = 0; i < query->count; i++) {
        if (codec_reading(codec))
            query->sizes[i].saved_bytes = 0;
        has_savings |= query->sizes[i].saved_bytes > 0;
        codec_number(codec, &query->sizes[i].bytes, UINT64_MAX);
        codec_number(codec, &query->sizes[i].blocks, UINT64_MAX);
        CODEC_NUMBER(codec, query->sizes[i].exact, 1);
        CODEC_NUMBER(codec, query->sizes[i].counted, 1);
    }
    bool continues = codec_continues(codec, has_savings || query->has_padding);
    for (uint32_t i = 0; continues && i < query->count; i++) {
        codec_number(codec, &query->sizes[i].saved_bytes, UINT64_MAX);
        has_savings |= query->sizes[i].saved_bytes > 0;
    }
    query->has_padding = codec_continues(codec, query->has_padding);
    if (continues && !has_savings && !query->has_padding)
        codec_fail(codec); /* no writer ends with savings that are all 0 */
    for (uint32_t i = 0; i < query->count; i++) {
        if (query->has_padding) {
            codec_number(codec, &query->sizes[i].padded_bytes, UINT64_MAX);
            codec_number(codec, &query->sizes[i].padded_saved_bytes, UINT64_MAX);
        } else if (codec_reading(codec)) {
            volume_size_estimate_padding(&query->sizes[i]);
        }
    }
}

const struct query_type volume_sizes_query = {
    .bytes = sizeof(struct volume_sizes_query),
    .is_scan = true,
    .is_swept = true,
    .run = volume_sizes_run,
    .arguments = volume_sizes_arguments,
    .results = volume_sizes_results,
};
