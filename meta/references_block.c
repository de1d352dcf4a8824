/* Questions about single blocks; see references.h. */
#include "references.h"

#include "all_ranges.h"
#include "query_references.h"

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
    struct references_find_query query = {.ids = {.of = own.ids, .count = own.count},
                                          .references = own.found};
    if (own.count > 0)
        TRY(client_query_in(io, client, range, &references_find_query, &query));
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
    struct blocks_identify_query query = {.ids = {.of = ids, .count = count},
                                          .identities = identities->of};
    return client_query(io, client, &blocks_identify_query, &query);
}

enum err references_locate(struct io *io, struct meta_client *client, const struct block_id *ids,
                           uint32_t count, uint64_t *out_volumes)
{
    for (uint32_t at = 0; at < count; at += BLOCK_IDS_MAX) {
        uint32_t some = count - at < BLOCK_IDS_MAX ? count - at : BLOCK_IDS_MAX;
        struct blocks_locate_query query = {.ids = {.of = ids + at, .count = some},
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
                           uint32_t count, enum block_status *out_status)
{
    AUTO_VALUE(identities) before = {0};
    AUTO_VALUE(identities) after = {0};
    AUTO_VALUE(search) search = search_of(count);
    TRY(identify(io, client, ids, count, &before));
    for (uint32_t i = 0; i < count; i++)
        search_add(&search, i, (struct block_id){before.of[i].origin, ids[i].sequence});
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
    struct block_references *answers = mem_alloc_array(repaired->count, sizeof *answers);
    struct block_ref *listed = mem_alloc_array(repaired->count, sizeof *listed);
    struct references_find_query query = {.ids = {.of = repaired->ids, .count = repaired->count},
                                          .references = answers};
    enum err err = client_query_in(io, client, range, &references_find_query, &query);
    struct command command = {.type = COMMAND_BLOCKS_REPAIRED, .repaired = {.blocks = listed}};
    for (uint32_t i = 0; err == OK && i < repaired->count; i++) {
        if ((answers[i].ref.missing & repaired->blocks[i].missing) != 0)
            listed[command.repaired.count++] = repaired->blocks[i];
    }
    struct result result;
    if (command.repaired.count > 0)
        err = client_propose_to(io, client, range->group, &command, &result);
    mem_free(listed);
    mem_free(answers);
    return err;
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
