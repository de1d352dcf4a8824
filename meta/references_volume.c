/* Questions about whole volumes, and their retirement; see references.h. */
#include "references.h"

#include "all_ranges.h"
#include "base/array.h"
#include "query_references.h"
#include "query_usage.h"
#include "query_volume.h"

#include <inttypes.h>
#include <stdlib.h>

/* A group scans a smaller share of a volume faster than it keeps counters for it. */
enum { SHARE_COUNTED_BLOCKS_MIN = 64 };

/* --- volumes with live blocks --- */

struct probe {
    struct stored_spans spans; /* of the volumes */
    const uint64_t *volumes;   /* ascending */
    uint32_t count;
    bool *is_live; /* for each volume */
};

static int compare_volumes(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

/* NULL: the root has named a volume that was not asked about. */
static bool *liveness_of(const struct probe *probe, uint64_t volume)
{
    const uint64_t *found =
        bsearch(&volume, probe->volumes, probe->count, sizeof volume, compare_volumes);
    return found != NULL ? &probe->is_live[found - probe->volumes] : NULL;
}

/* The spans of the volumes in which no live block has been seen yet. */
static struct stored_spans open_spans(const struct probe *probe)
{
    const struct stored_spans *all = &probe->spans;
    struct stored_spans open = {.spans = mem_alloc_array(all->count, sizeof *all->spans),
                                .volumes = mem_alloc_array(all->count, sizeof *all->volumes)};
    for (uint32_t i = 0; i < all->count; i++) {
        const bool *is_live = liveness_of(probe, all->volumes[i]);
        if (is_live == NULL || *is_live)
            continue;
        open.spans[open.count] = all->spans[i];
        open.volumes[open.count++] = all->volumes[i];
    }
    return open;
}

static enum err probe_range(struct io *io, struct meta_client *client,
                            const struct key_range *range, void *context)
{
    const struct probe *probe = context;
    AUTO_VALUE(stored_spans) spans = open_spans(probe);
    if (spans.count == 0)
        return ERR_EXISTS;
    for (uint32_t at = 0; at < spans.count; at += SPANS_MAX) {
        uint32_t left = spans.count - at;
        struct references_probe_query query = {
            .spans = {.of = spans.spans + at, .count = left < SPANS_MAX ? left : SPANS_MAX}};
        TRY(client_query_in(io, client, range, &references_probe_query, &query));
        for (uint32_t i = 0; i < query.spans.count; i++)
            *liveness_of(probe, spans.volumes[at + i]) |= query.is_live[i];
    }
    return OK;
}

/* Set is_live[i] if volumes[i] stores a live block. The volumes ascend. */
static enum err find_live_volumes(struct io *io, struct meta_client *client,
                                  const uint64_t *volumes, uint32_t count, bool *is_live)
{
    for (uint32_t at = 0; at < count; at += SPAN_VOLUMES_MAX) {
        uint32_t some = count - at < SPAN_VOLUMES_MAX ? count - at : SPAN_VOLUMES_MAX;
        struct stored_spans_query query = {.volumes = volumes + at, .count = some};
        TRY(client_query(io, client, &stored_spans_query, &query));
        struct probe probe = {
            .spans = query.spans, .volumes = volumes + at, .count = some, .is_live = is_live + at};
        enum err err = ranges_visit_all(io, client, probe_range, &probe);
        stored_spans_deinit(&probe.spans);
        if (err != ERR_EXISTS)
            TRY(err);
    }
    return OK;
}

/* --- usage --- */

static int compare_classes(const void *left, const void *right)
{
    const struct block_class *a = left;
    const struct block_class *b = right;
    if (a->volume != b->volume)
        return a->volume < b->volume ? -1 : 1;
    return (a->missing > b->missing) - (a->missing < b->missing);
}

/* The page stays sorted, and has each class once. */
static void add_classes(struct usage_page *page, const struct block_class *classes, uint32_t count)
{
    if (count == 0)
        return;
    uint32_t total = page->count + count;
    ARRAY_RESIZE(page->classes, total);
    memcpy(page->classes + page->count, classes, count * sizeof *classes);
    qsort(page->classes, total, sizeof *classes, compare_classes);
    page->count = 1;
    for (uint32_t i = 1; i < total; i++) {
        struct block_class *last = &page->classes[page->count - 1];
        if (compare_classes(last, &page->classes[i]) == 0)
            last->more |= page->classes[i].more;
        else
            page->classes[page->count++] = page->classes[i];
    }
}

static enum err add_incomplete(struct io *io, struct meta_client *client,
                               const struct key_range *range, void *context)
{
    struct usage_list_query query = {0};
    TRY(client_query_in(io, client, range, &incomplete_classes_query, &query));
    add_classes(context, query.page->classes, query.page->count);
    usage_page_free(query.page);
    return OK;
}

static enum err drop_empty_volumes(struct io *io, struct meta_client *client,
                                   struct usage_page *page)
{
    AUTO_FREE uint64_t *volumes = mem_alloc_array(page->count, sizeof *volumes);
    AUTO_FREE bool *is_live = mem_alloc_array(page->count, sizeof *is_live);
    uint32_t count = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        if (count == 0 || volumes[count - 1] != page->classes[i].volume)
            volumes[count++] = page->classes[i].volume;
    }
    enum err err = find_live_volumes(io, client, volumes, count, is_live);
    uint32_t kept = 0;
    for (uint32_t i = 0, at = 0; i < page->count; i++) {
        at += volumes[at] != page->classes[i].volume;
        if (is_live[at])
            page->classes[kept++] = page->classes[i];
    }
    page->count = kept;
    return err;
}

enum err references_usage(struct io *io, struct meta_client *client, const uint64_t *ids,
                          uint32_t count, struct usage_page **out_page)
{
    AUTO(usage_page) page = mem_new(struct usage_page);
    TRY(ranges_visit_all(io, client, add_incomplete, page));
    struct block_class *asked = mem_alloc_array(count, sizeof *asked);
    for (uint32_t i = 0; i < count; i++)
        asked[i].volume = ids[i];
    add_classes(page, asked, count);
    mem_free(asked);
    TRY(drop_empty_volumes(io, client, page));
    *out_page = TAKE(page);
    return OK;
}

/* --- sizes --- */

struct size_sum {
    const struct volume_range *ranges;
    uint32_t count;
    struct volume_size *sizes;
};

static bool needs_counters(struct volume_size share)
{
    return !share.counted && share.blocks >= SHARE_COUNTED_BLOCKS_MIN;
}

static enum err read_shares(struct io *io, struct meta_client *client,
                            const struct key_range *range, const struct volume_range *ranges,
                            uint32_t count, struct volume_size *out_shares)
{
    for (uint32_t at = 0; at < count; at += VOLUME_SIZES_MAX) {
        struct volume_sizes_query query = {
            .count = count - at < VOLUME_SIZES_MAX ? count - at : VOLUME_SIZES_MAX};
        memcpy(query.ranges, ranges + at, query.count * sizeof *ranges);
        TRY(client_query_in(io, client, range, &volume_sizes_query, &query));
        memcpy(out_shares + at, query.sizes, query.count * sizeof *out_shares);
    }
    return OK;
}

static enum err add_shares(struct io *io, struct meta_client *client, const struct key_range *range,
                           void *context)
{
    struct size_sum *sum = context;
    AUTO_FREE struct volume_size *shares = mem_alloc_array(sum->count, sizeof *shares);
    TRY(read_shares(io, client, range, sum->ranges, sum->count, shares));
    for (uint32_t i = 0; i < sum->count; i++) {
        volume_size_merge(&sum->sizes[i], shares[i]);
        sum->sizes[i].exact &= shares[i].exact;
        sum->sizes[i].counted &= !needs_counters(shares[i]);
    }
    return OK;
}

enum err references_sizes(struct io *io, struct meta_client *client,
                          const struct volume_range *ranges, uint32_t count,
                          struct volume_size *out_sizes)
{
    struct size_sum sum = {.ranges = ranges, .count = count, .sizes = out_sizes};
    for (uint32_t i = 0; i < count; i++)
        out_sizes[i] = (struct volume_size){.exact = true, .counted = true};
    bool is_complete = false;
    enum err err = ranges_visit_available(io, client, add_shares, &sum, &is_complete);
    for (uint32_t i = 0; !is_complete && i < count; i++) {
        if (ranges[i].from >= ranges[i].to)
            continue;
        out_sizes[i].exact = false;
        out_sizes[i].partial = true;
        out_sizes[i].blocks += out_sizes[i].blocks == 0; /* an estimate is never empty */
    }
    return err;
}

static enum err count_share(struct io *io, struct meta_client *client,
                            const struct key_range *range, void *context)
{
    const struct command *command = context;
    struct volume_size share;
    struct result result;
    TRY(read_shares(io, client, range, &command->range, 1, &share));
    return needs_counters(share) ? client_propose_to(io, client, range->group, command, &result)
                                 : OK;
}

enum err references_count(struct io *io, struct meta_client *client, struct volume_range range)
{
    struct command command = {.type = COMMAND_VOLUME_COUNT, .range = range};
    bool is_complete = false;
    return ranges_visit_available(io, client, count_share, &command, &is_complete);
}

/* --- retiring and removing --- */

struct disposal {
    struct volume_range span;
    bool forgets_counters;
};

static enum err check_remains(struct io *io, struct meta_client *client,
                              const struct key_range *range, void *context)
{
    const struct disposal *disposal = context;
    struct span_remains_query query = {.span = disposal->span};
    TRY(client_query_in(io, client, range, &span_remains_query, &query));
    if (query.remains.may_have_freed)
        return FAIL(ERR_NOT_EMPTY, "deleted blocks are not collected yet");
    if (!disposal->forgets_counters || !query.remains.has_counters)
        return OK;
    struct command forget = {.type = COMMAND_VOLUME_FORGET, .volume_id = disposal->span.origin};
    struct result result;
    return client_propose_to(io, client, range->group, &forget, &result);
}

static enum err commit_disposal(struct io *io, struct meta_client *client, enum command_type type,
                                const struct volume *volume, struct result *out_result)
{
    struct command command = {.type = type,
                              .swept_volume = {.id = volume->id, .epoch = volume->epoch}};
    return client_propose(io, client, &command, out_result);
}

/* The order makes each finding permanent (I104): a sealed volume gets no lease, without a lease it
 * gets no live block, and without a live block nothing joins a free list. */
enum err references_retire(struct io *io, struct meta_client *client, uint64_t volume,
                           struct volume *out_volume)
{
    struct volume row;
    TRY(meta_volume_find(io, client, volume, &row));
    if (row.state == VOLUME_RETIRED) {
        *out_volume = row;
        return OK;
    }
    if (row.state != VOLUME_SEALED)
        return FAIL(ERR_PRECONDITION, "volume=%" PRIu64 " is not sealed and idle", volume);
    struct lease_list_query leases = {.volume = volume};
    TRY(client_query(io, client, &lease_list_query, &leases));
    bool is_needed = leases.count > 0;
    if (!is_needed)
        TRY(find_live_volumes(io, client, &volume, 1, &is_needed));
    if (is_needed)
        return FAIL(ERR_NOT_EMPTY, "volume=%" PRIu64 " has a lease or a block", volume);
    struct disposal disposal = {.span = volume_range(&row)};
    disposal.span.from = 0; /* it may have kept stranded blocks before its range */
    TRY(ranges_visit_all(io, client, check_remains, &disposal));
    struct result result;
    TRY(commit_disposal(io, client, COMMAND_VOLUME_RETIRE_SWEPT, &row, &result));
    *out_volume = result.volume;
    return OK;
}

enum err references_remove(struct io *io, struct meta_client *client, uint64_t volume)
{
    struct volume row;
    enum err err = meta_volume_find(io, client, volume, &row);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (row.state != VOLUME_RETIRED)
        return FAIL(ERR_PRECONDITION, "volume=%" PRIu64 " is not retired", volume);
    struct disposal disposal = {.span = {volume_range(&row).origin, 0, UINT64_MAX},
                                .forgets_counters = true};
    TRY(ranges_visit_all(io, client, check_remains, &disposal));
    struct result result;
    return commit_disposal(io, client, COMMAND_VOLUME_REMOVE_SWEPT, &row, &result);
}
