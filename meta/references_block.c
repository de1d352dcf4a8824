/* Questions about single blocks; see references.h. */
#include "references.h"

#include "all_ranges.h"
#include "query_references.h"

#include <stdlib.h>

/* --- the search for referrers --- */

/* Logical ids, and what the groups have said about them so far. */
struct search {
    struct block_id *ids;
    uint32_t *indexes; /* of each in `found` */
    uint32_t count;
    struct block_references *found; /* is_refused: by every group so far */
    bool is_complete;
};

static struct search search_of(uint32_t capacity)
{
    return (struct search){.ids = mem_alloc_array(capacity, sizeof(struct block_id)),
                           .indexes = mem_alloc_array(capacity, sizeof(uint32_t)),
                           .found = mem_alloc_array(capacity, sizeof(struct block_references)),
                           .is_complete = true};
}

static void search_deinit(struct search *search)
{
    mem_free(search->ids);
    mem_free(search->indexes);
    mem_free(search->found);
}

static void search_add(struct search *search, uint32_t index, struct block_id logical)
{
    search->found[index].is_refused = true;
    search->ids[search->count] = logical;
    search->indexes[search->count++] = index;
}

/* Keep the ids for which no group has shown a referrer yet. */
static void drop_found(struct search *search)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < search->count; i++) {
        if (search->found[search->indexes[i]].ref.bytes > 0)
            continue;
        search->ids[kept] = search->ids[i];
        search->indexes[kept++] = search->indexes[i];
    }
    search->count = kept;
}

static enum err search_range(struct io *io, struct meta_client *client,
                             const struct key_range *range, void *context)
{
    struct search *search = context;
    AUTO_VALUE(search) own = search_of(search->count); /* `found` has this group's answers */
    own.count = search->count;
    memcpy(own.ids, search->ids, own.count * sizeof *own.ids);
    memcpy(own.indexes, search->indexes, own.count * sizeof *own.indexes);
    for (uint32_t at = 0; at < own.count; at += BLOCK_IDS_MAX) {
        struct references_find_query query = {.ids = block_ids_from(own.ids, own.count, at),
                                              .references = own.found + at};
        TRY(client_query_in(io, client, range, &references_find_query, &query));
    }
    for (uint32_t i = 0; i < own.count; i++) {
        struct block_references *found = &search->found[own.indexes[i]];
        if (found->ref.bytes == 0)
            found->ref = own.found[i].ref;
        found->is_refused &= own.found[i].is_refused;
    }
    drop_found(search);
    return search->count == 0 ? ERR_EXISTS : OK;
}

static enum err search_run(struct io *io, struct meta_client *client, struct search *search)
{
    if (search->count == 0)
        return OK;
    return ranges_visit_available(io, client, search_range, search, &search->is_complete);
}

enum err references_exist(struct io *io, struct meta_client *client, const struct block_id *ids,
                          uint32_t count, bool *out_exists, bool *out_is_complete)
{
    AUTO_VALUE(search) search = search_of(count);
    for (uint32_t i = 0; i < count; i++)
        search_add(&search, i, ids[i]);
    TRY(search_run(io, client, &search));
    for (uint32_t i = 0; i < count; i++)
        out_exists[i] = search.found[i].ref.bytes > 0;
    *out_is_complete = search.is_complete;
    return OK;
}

/* --- a head start for the search: each group lists its blocks of some runs --- */

struct sought_block {
    struct block_id id;
    uint32_t index;
};

struct listing {
    struct search *search;
    struct sought_block *blocks; /* those of the search, ascending */
    uint32_t count;
    struct volume_range *spans; /* of their runs; ascending and disjoint */
    uint32_t span_count;
};

static void listing_deinit(struct listing *listing)
{
    mem_free(listing->blocks);
    mem_free(listing->spans);
}

static int compare_sought(const void *left, const void *right)
{
    return block_id_compare(((const struct sought_block *)left)->id,
                            ((const struct sought_block *)right)->id);
}

static int compare_spans(const void *left, const void *right)
{
    const struct volume_range *a = left;
    const struct volume_range *b = right;
    return block_id_compare((struct block_id){a->origin, a->from},
                            (struct block_id){b->origin, b->from});
}

/* The drives of one host can have the same runs. */
static void find_spans(struct listing *listing, const bool *begins_run)
{
    const struct block_id *ids = listing->search->ids;
    struct volume_range *spans = listing->spans;
    uint32_t count = 0;
    for (uint32_t i = 0; i < listing->count; i++) {
        if (i == 0 || begins_run[i])
            spans[count++] = (struct volume_range){ids[i].volume, ids[i].sequence, 0};
        spans[count - 1].to = ids[i].sequence + 1;
    }
    qsort(spans, count, sizeof *spans, compare_spans);
    for (uint32_t i = 0; i < count; i++) {
        struct volume_range *last =
            listing->span_count > 0 ? &spans[listing->span_count - 1] : NULL;
        if (last == NULL || last->origin != spans[i].origin || last->to < spans[i].from)
            spans[listing->span_count++] = spans[i];
        else if (last->to < spans[i].to)
            last->to = spans[i].to;
    }
}

static void note_listed(const struct listing *listing, const struct block_ref *ref)
{
    const struct sought_block *end = listing->blocks + listing->count;
    const struct sought_block *at = bsearch(&(struct sought_block){.id = ref->id}, listing->blocks,
                                            listing->count, sizeof *at, compare_sought);
    if (at == NULL)
        return;
    while (at > listing->blocks && block_id_equal(at[-1].id, ref->id))
        at--;
    for (; at < end && block_id_equal(at->id, ref->id); at++)
        listing->search->found[at->index].ref = *ref;
}

/* A truncated page leaves its remainder to the search, which bounds the cost of a sparse run. */
static enum err list_range(struct io *io, struct meta_client *client, const struct key_range *range,
                           void *context)
{
    const struct listing *listing = context;
    for (uint32_t at = 0; at < listing->span_count; at += SPANS_MAX) {
        uint32_t left = listing->span_count - at;
        struct references_list_query query = {
            .spans = {.of = listing->spans + at, .count = left < SPANS_MAX ? left : SPANS_MAX},
            .end = UINT64_MAX,
            .max = 2 * listing->count < BLOCK_PAGE_MAX ? 2 * listing->count : BLOCK_PAGE_MAX};
        TRY(client_query_in(io, client, range, &references_list_query, &query));
        AUTO(block_page) page = query.page;
        for (uint32_t i = 0; i < page->count; i++)
            note_listed(listing, &page->blocks[i]);
    }
    return OK;
}

/* Drop the listed blocks from the search, and sort the others. That a block is not listed proves
 * nothing: the search still needs every group's refusal of it (I102). */
static enum err list_runs(struct io *io, struct meta_client *client, struct search *search,
                          const bool *begins_run)
{
    AUTO_VALUE(listing)
    listing = {.search = search,
               .blocks = mem_alloc_array(search->count, sizeof *listing.blocks),
               .count = search->count,
               .spans = mem_alloc_array(search->count, sizeof *listing.spans)};
    find_spans(&listing, begins_run);
    for (uint32_t i = 0; i < listing.count; i++)
        listing.blocks[i] = (struct sought_block){search->ids[i], search->indexes[i]};
    qsort(listing.blocks, listing.count, sizeof *listing.blocks, compare_sought);
    TRY(ranges_visit_available(io, client, list_range, &listing, &(bool){false}));
    for (uint32_t i = 0; i < listing.count; i++) {
        search->ids[i] = listing.blocks[i].id;
        search->indexes[i] = listing.blocks[i].index;
    }
    drop_found(search);
    return OK;
}

/* --- the volume map --- */

struct identities {
    struct block_identity *of;
};

static void identities_deinit(struct identities *identities)
{
    mem_free(identities->of);
}

static enum err identify(struct io *io, struct meta_client *client, const struct block_id *ids,
                         uint32_t count, struct identities *identities)
{
    identities->of = mem_alloc_array(count, sizeof *identities->of);
    for (uint32_t at = 0; at < count; at += BLOCK_IDS_MAX) {
        struct blocks_identify_query query = {.ids = block_ids_from(ids, count, at),
                                              .identities = identities->of + at};
        TRY(client_query(io, client, &blocks_identify_query, &query));
    }
    return OK;
}

enum err references_locate(struct io *io, struct meta_client *client, const struct block_id *ids,
                           uint32_t count, uint64_t *out_volumes)
{
    for (uint32_t at = 0; at < count; at += BLOCK_IDS_MAX) {
        struct blocks_locate_query query = {.ids = block_ids_from(ids, count, at),
                                            .volumes = out_volumes + at};
        TRY(client_query(io, client, &blocks_locate_query, &query));
    }
    return OK;
}

/* --- status and lookups --- */

static enum block_status status_of(const struct block_identity *identity,
                                   const struct block_references *found, bool is_complete)
{
    if (found->ref.bytes > 0)
        return identity->if_live;
    if (is_complete)
        return found->is_refused ? identity->if_refused : identity->if_open;
    bool is_certain =
        identity->if_live == identity->if_open && identity->if_live == identity->if_refused;
    return is_certain ? identity->if_live : BLOCK_UNKNOWN;
}

/* The root is read again after the groups, because a group that answers from a recovered replica
 * has had the hold turned on by then (I36). */
enum err references_status(struct io *io, struct meta_client *client, const struct block_id *ids,
                           const bool *begins_run, uint32_t count, enum block_status *out_status)
{
    AUTO_VALUE(identities) before = {0};
    AUTO_VALUE(identities) after = {0};
    AUTO_VALUE(search) search = search_of(count);
    TRY(identify(io, client, ids, count, &before));
    for (uint32_t i = 0; i < count; i++)
        search_add(&search, i, (struct block_id){before.of[i].origin, ids[i].sequence});
    if (begins_run != NULL)
        TRY(list_runs(io, client, &search, begins_run));
    TRY(search_run(io, client, &search));
    TRY(identify(io, client, ids, count, &after));
    for (uint32_t i = 0; i < count; i++) {
        out_status[i] = before.of[i].origin == after.of[i].origin
                            ? status_of(&after.of[i], &search.found[i], search.is_complete)
                            : BLOCK_UNKNOWN;
    }
    return OK;
}

enum err references_find(struct io *io, struct meta_client *client, const struct block_id *ids,
                         uint32_t count, struct block_ref *out_refs)
{
    AUTO_VALUE(identities) identities = {0};
    AUTO_VALUE(search) search = search_of(count);
    TRY(identify(io, client, ids, count, &identities));
    for (uint32_t i = 0; i < count; i++) {
        if (!identities.of[i].is_superseded)
            search_add(&search, i, (struct block_id){identities.of[i].origin, ids[i].sequence});
    }
    TRY(search_run(io, client, &search));
    if (!search.is_complete)
        return ranges_fail_unavailable();
    for (uint32_t i = 0; i < count; i++) {
        out_refs[i] = search.found[i].ref;
        out_refs[i].id = ids[i];
        if (identities.of[i].origin != ids[i].volume)
            out_refs[i].missing = 0; /* a re-encoding writes every shard */
    }
    return OK;
}

/* --- repaired shards --- */

struct repaired {
    const struct block_ref *blocks;
    struct block_id *ids; /* of the blocks */
    uint32_t count;
};

/* A shared block is on the repair list of each group that refers to it. */
static enum err repaired_in_range(struct io *io, struct meta_client *client,
                                  const struct key_range *range, void *context)
{
    const struct repaired *repaired = context;
    AUTO_FREE struct block_references *answers = mem_alloc_array(repaired->count, sizeof *answers);
    AUTO_FREE struct block_ref *listed = mem_alloc_array(repaired->count, sizeof *listed);
    struct references_find_query query = {.ids = {.of = repaired->ids, .count = repaired->count},
                                          .references = answers};
    TRY(client_query_in(io, client, range, &references_find_query, &query));
    struct command command = {.type = COMMAND_BLOCKS_REPAIRED, .repaired = {.blocks = listed}};
    for (uint32_t i = 0; i < repaired->count; i++) {
        if ((answers[i].ref.missing & repaired->blocks[i].missing) != 0)
            listed[command.repaired.count++] = repaired->blocks[i];
    }
    struct result result;
    if (command.repaired.count > 0)
        TRY(client_propose_to(io, client, range->group, &command, &result));
    return OK;
}

/* A group that is skipped still lists its blocks when it returns, and they are verified again. */
enum err references_repaired(struct io *io, struct meta_client *client,
                             const struct block_ref *blocks, uint32_t count)
{
    assert(count <= BLOCKS_REPAIRED_MAX);
    struct repaired repaired = {
        .blocks = blocks, .ids = mem_alloc_array(count, sizeof *repaired.ids), .count = count};
    for (uint32_t i = 0; i < count; i++)
        repaired.ids[i] = blocks[i].id;
    bool is_complete = false;
    enum err err = ranges_visit_available(io, client, repaired_in_range, &repaired, &is_complete);
    mem_free(repaired.ids);
    return err;
}
