/* The side of group_query.h that answers. */
#include "group_query.h"

#include "base/mem.h"
#include "group_load.h"
#include "server_core.h"

enum {
    SERVED_QUERIES_MAX = 8192, /* at a time */
    PAGED_RESULTS_MAX = 1024,
    PAGED_BYTES_MAX = 256 << 20, /* before the last result */
};
#define PAGED_IDLE_NS (10 * IO_NS_PER_S)

/* --- large results --- */

struct paged_result {
    struct list_node node; /* in the order of expiry */
    uint64_t id;
    uint64_t expires_ns;
    struct bytes bytes;
};

static void paged_result_free(struct meta_group *group, struct paged_result *paged)
{
    list_remove(&group->paged_results, &paged->node);
    group->paged_bytes -= paged->bytes.bytes;
    bytes_deinit(&paged->bytes);
    mem_free(paged);
}

void group_expire_results(struct meta_group *group, uint64_t now_ns)
{
    LIST_EACH(struct paged_result, paged, &group->paged_results, node)
    {
        if (paged->expires_ns > now_ns)
            break;
        paged_result_free(group, paged);
    }
}

/* Takes `bytes` on success. The id is random, so that it means nothing after a restart. */
static enum err keep_result(struct io *io, struct meta_group *group, struct bytes *bytes,
                            uint64_t *out_id)
{
    if (group->paged_results.count == PAGED_RESULTS_MAX || group->paged_bytes > PAGED_BYTES_MAX)
        return FAIL(ERR_BUSY, "too many large query results");
    struct paged_result *paged = mem_new(struct paged_result);
    *paged = (struct paged_result){.expires_ns = io_now_ns(io) + PAGED_IDLE_NS, .bytes = *bytes};
    *bytes = (struct bytes){0};
    io_random(io, &paged->id, sizeof paged->id);
    paged->id |= 1;
    list_push_back(&group->paged_results, &paged->node);
    group->paged_bytes += paged->bytes.bytes;
    *out_id = paged->id;
    return OK;
}

enum err group_serve_query_page(struct io *io, struct meta_group *group, struct slice fields,
                                struct bytes *out_fields)
{
    struct decoder decoder = decoder_of(fields);
    uint64_t id = decode_varint(&decoder);
    uint64_t offset = decode_varint(&decoder);
    if (decode_finish(&decoder, "query page request") != OK)
        return ERR_INVALID;
    LIST_EACH(struct paged_result, paged, &group->paged_results, node)
    {
        if (paged->id != id || offset > paged->bytes.bytes)
            continue;
        struct slice page =
            slice_first(slice_skip(bytes_slice(&paged->bytes), offset), REMOTE_QUERY_PAGE_BYTES);
        bytes_append(out_fields, page);
        list_remove(&group->paged_results, &paged->node);
        list_push_back(&group->paged_results, &paged->node);
        paged->expires_ns = io_now_ns(io) + PAGED_IDLE_NS;
        if (page.bytes < REMOTE_QUERY_PAGE_BYTES)
            paged_result_free(group, paged);
        return OK;
    }
    return FAIL(ERR_STALE, "unknown query result");
}

/* --- batches --- */

struct served_query {
    struct meta_server *server;
    struct decoded_query decoded;
    enum err err;
};

static void answer_on_lane(struct io *io, void *argument)
{
    struct served_query *served = argument;
    served->err = group_read_state(io, served->server, query_answer, &served->decoded, false);
}

/* Those that must wait for the disk do so side by side. */
static void answer_all(struct io *io, struct meta_server *server,
                       const struct remote_queries *queries, struct served_query *all)
{
    struct fiber_group waiting;
    fiber_group_init(&waiting);
    for (uint32_t i = 0; i < queries->count; i++) {
        struct served_query *served = &all[i];
        served->server = server;
        served->err = query_decode(queries->of[i], &served->decoded);
        if (served->err != OK)
            continue;
        load_meter_note_query(io, server->group->load, served->decoded.type, served->decoded.query);
        served->err = served->decoded.type->is_scan
                          ? ERR_WOULD_BLOCK
                          : query_answer(NULL, server->state, &served->decoded);
        if (served->err == ERR_WOULD_BLOCK &&
            (i + 1 == queries->count ||
             fiber_group_spawn(io, &waiting, answer_on_lane, served) != OK))
            answer_on_lane(io, served);
    }
    fiber_group_wait(io, &waiting);
}

static void encode_results(struct io *io, struct meta_group *group, struct served_query *all,
                           uint32_t count, struct bytes *out_fields)
{
    struct remote_query_results results = {.count = count};
    size_t room = REMOTE_QUERY_PAGE_BYTES;
    for (uint32_t i = 0; i < count; i++) {
        struct remote_query_result *result = &results.of[i];
        struct bytes *bytes = &all[i].decoded.result;
        result->err = all[i].err;
        if (result->err == OK && bytes->bytes > room) {
            result->err = keep_result(io, group, bytes, &result->paged_id);
        } else if (result->err == OK) {
            result->bytes = bytes_slice(bytes);
            room -= bytes->bytes;
        }
    }
    struct codec codec = codec_writer(out_fields);
    remote_query_results_walk(&codec, &results);
}

static enum err serve(struct io *io, struct meta_group *group, const struct remote_queries *queries,
                      struct bytes *out_fields)
{
    struct meta_server *server = NULL;
    TRY(group_read_begin(io, group, &server));
    struct served_query *all = mem_alloc_array(queries->count, sizeof *all);
    answer_all(io, server, queries, all);
    encode_results(io, group, all, queries->count, out_fields);
    for (uint32_t i = 0; i < queries->count; i++)
        decoded_query_deinit(&all[i].decoded);
    mem_free(all);
    group_read_end(io, group, server);
    return OK;
}

enum err group_serve_queries(struct io *io, struct meta_group *group, struct slice fields,
                             struct bytes *out_fields)
{
    struct remote_queries queries;
    struct codec codec = codec_reader(fields);
    remote_queries_walk(&codec, &queries);
    if (codec_finish(&codec, "queries") != OK)
        return ERR_INVALID;
    if (group_reader(group) == NULL)
        return FAIL(ERR_NOT_LEADER, "query for a host without a replica");
    if (group->served_queries + queries.count > SERVED_QUERIES_MAX)
        return FAIL(ERR_BUSY, "too many queries of other hosts");
    group_expire_results(group, io_now_ns(io));
    group->served_queries += queries.count;
    enum err err = serve(io, group, &queries, out_fields);
    group->served_queries -= queries.count;
    return err;
}
