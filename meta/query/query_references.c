/* See query_references.h. */
#include "query_references.h"

#include "state_range.h"
#include "state_split.h"

static void walk_span(struct codec *codec, struct volume_range *span)
{
    codec_number(codec, &span->origin, UINT64_MAX);
    codec_number(codec, &span->from, UINT64_MAX);
    codec_number(codec, &span->to, UINT64_MAX);
}

static void walk_spans(struct codec *codec, struct span_list *spans)
{
    QUERY_ARRAY(codec, spans->own, spans->count, SPANS_MAX, 3);
    if (codec_reading(codec))
        spans->of = spans->own;
    for (uint32_t i = 0; i < spans->count; i++) {
        struct volume_range span = spans->of[i];
        walk_span(codec, codec_reading(codec) ? &spans->own[i] : &span);
    }
}

/* --- swept --- */

static enum err find_run(struct lane *lane, struct state *state, void *argument)
{
    struct references_find_query *query = argument;
    return state_references_find(lane, state, query->ids.of, query->ids.count, query->references);
}

static void find_arguments(struct codec *codec, void *argument)
{
    struct references_find_query *query = argument;
    query_block_ids(codec, &query->ids);
    if (codec_reading(codec))
        query->references = query->own = mem_alloc_array(query->ids.count, sizeof *query->own);
}

static void find_results(struct codec *codec, void *argument)
{
    struct references_find_query *query = argument;
    for (uint32_t i = 0; i < query->ids.count; i++) {
        query_block_found(codec, query->ids.of[i], &query->references[i].ref);
        CODEC_NUMBER(codec, query->references[i].is_refused, 1);
    }
}

static void find_release(void *argument)
{
    struct references_find_query *query = argument;
    mem_free(TAKE(query->ids.own));
    mem_free(TAKE(query->own));
}

const struct query_type references_find_query = {
    .bytes = sizeof(struct references_find_query),
    .is_scan = true,
    .is_swept = true,
    .run = find_run,
    .arguments = find_arguments,
    .results = find_results,
    .release = find_release,
};

static enum err list_run(struct lane *lane, struct state *state, void *argument)
{
    struct references_list_query *query = argument;
    return state_references_list(lane, state, query->spans.of, query->spans.count, query->end,
                                 query->max, &query->page);
}

static void list_arguments(struct codec *codec, void *argument)
{
    struct references_list_query *query = argument;
    walk_spans(codec, &query->spans);
    codec_number(codec, &query->end, UINT64_MAX);
    CODEC_NUMBER(codec, query->max, BLOCK_PAGE_MAX);
}

static void list_results(struct codec *codec, void *argument)
{
    struct references_list_query *query = argument;
    query_block_page(codec, &query->page, query->max);
}

static void list_release(void *argument)
{
    struct references_list_query *query = argument;
    mem_free(TAKE(query->spans.own));
    block_page_free(TAKE(query->page));
}

const struct query_type references_list_query = {
    .bytes = sizeof(struct references_list_query),
    .is_scan = true,
    .is_swept = true,
    .run = list_run,
    .arguments = list_arguments,
    .results = list_results,
    .release = list_release,
};

static enum err probe_run(struct lane *lane, struct state *state, void *argument)
{
    struct references_probe_query *query = argument;
    return state_references_probe(lane, state, query->spans.of, query->spans.count, query->is_live);
}

static void probe_arguments(struct codec *codec, void *argument)
{
    struct references_probe_query *query = argument;
    walk_spans(codec, &query->spans);
}

static void probe_results(struct codec *codec, void *argument)
{
    struct references_probe_query *query = argument;
    for (uint32_t i = 0; i < query->spans.count; i++)
        CODEC_NUMBER(codec, query->is_live[i], 1);
}

static void probe_release(void *argument)
{
    struct references_probe_query *query = argument;
    mem_free(TAKE(query->spans.own));
}

const struct query_type references_probe_query = {
    .bytes = sizeof(struct references_probe_query),
    .is_scan = true,
    .is_swept = true,
    .run = probe_run,
    .arguments = probe_arguments,
    .results = probe_results,
    .release = probe_release,
};

static enum err remains_run(struct lane *lane, struct state *state, void *argument)
{
    struct span_remains_query *query = argument;
    return state_span_remains(lane, state, query->span, &query->remains);
}

static void remains_arguments(struct codec *codec, void *argument)
{
    struct span_remains_query *query = argument;
    walk_span(codec, &query->span);
}

static void remains_results(struct codec *codec, void *argument)
{
    struct span_remains_query *query = argument;
    CODEC_NUMBER(codec, query->remains.may_have_freed, 1);
    CODEC_NUMBER(codec, query->remains.has_counters, 1);
}

const struct query_type span_remains_query = {
    .bytes = sizeof(struct span_remains_query),
    .is_scan = true,
    .is_swept = true,
    .run = remains_run,
    .arguments = remains_arguments,
    .results = remains_results,
};

static enum err collection_run(struct lane *lane, struct state *state, void *argument)
{
    (void)lane;
    struct collection_query *query = argument;
    query->has_foreign_rows = state_bounds(state)->is_cleaning;
    return OK;
}

static void collection_results(struct codec *codec, void *argument)
{
    struct collection_query *query = argument;
    codec_number(codec, &query->unused, 1);
    CODEC_NUMBER(codec, query->has_foreign_rows, 1);
}

const struct query_type collection_query = {
    .bytes = sizeof(struct collection_query),
    .is_scan = true,
    .is_swept = true,
    .run = collection_run,
    .results = collection_results,
};

/* --- of the root --- */

static enum err identify_run(struct lane *lane, struct state *state, void *argument)
{
    struct blocks_identify_query *query = argument;
    return state_blocks_identify(lane, state, query->ids.of, query->ids.count, query->identities);
}

static void identify_arguments(struct codec *codec, void *argument)
{
    struct blocks_identify_query *query = argument;
    query_block_ids(codec, &query->ids);
    if (codec_reading(codec))
        query->identities = query->own = mem_alloc_array(query->ids.count, sizeof *query->own);
}

static void identify_results(struct codec *codec, void *argument)
{
    struct blocks_identify_query *query = argument;
    for (uint32_t i = 0; i < query->ids.count; i++) {
        struct block_identity *identity = &query->identities[i];
        codec_number(codec, &identity->origin, UINT64_MAX);
        CODEC_NUMBER(codec, identity->is_superseded, 1);
        CODEC_NUMBER(codec, identity->if_live, BLOCK_HELD);
        CODEC_NUMBER(codec, identity->if_refused, BLOCK_HELD);
        CODEC_NUMBER(codec, identity->if_open, BLOCK_HELD);
    }
}

static void identify_release(void *argument)
{
    struct blocks_identify_query *query = argument;
    mem_free(TAKE(query->ids.own));
    mem_free(TAKE(query->own));
}

const struct query_type blocks_identify_query = {
    .bytes = sizeof(struct blocks_identify_query),
    .is_scan = true,
    .run = identify_run,
    .arguments = identify_arguments,
    .results = identify_results,
    .release = identify_release,
};

static enum err locate_run(struct lane *lane, struct state *state, void *argument)
{
    struct blocks_locate_query *query = argument;
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    struct range_view view = {.lane = lane, .kv = state_kv(state), .snapshot = snapshot};
    for (uint32_t i = 0; i < query->ids.count; i++) {
        struct block_id physical;
        TRY(range_locate(&view, query->ids.of[i], &physical));
        query->volumes[i] = physical.volume;
    }
    return OK;
}

static void locate_arguments(struct codec *codec, void *argument)
{
    struct blocks_locate_query *query = argument;
    query_block_ids(codec, &query->ids);
    if (codec_reading(codec))
        query->volumes = query->own = mem_alloc_array(query->ids.count, sizeof *query->own);
}

static void locate_results(struct codec *codec, void *argument)
{
    struct blocks_locate_query *query = argument;
    for (uint32_t i = 0; i < query->ids.count; i++)
        codec_number(codec, &query->volumes[i], UINT64_MAX);
}

static void locate_release(void *argument)
{
    struct blocks_locate_query *query = argument;
    mem_free(TAKE(query->ids.own));
    mem_free(TAKE(query->own));
}

const struct query_type blocks_locate_query = {
    .bytes = sizeof(struct blocks_locate_query),
    .is_scan = true,
    .run = locate_run,
    .arguments = locate_arguments,
    .results = locate_results,
    .release = locate_release,
};

static enum err spans_run(struct lane *lane, struct state *state, void *argument)
{
    struct stored_spans_query *query = argument;
    enum err err = state_stored_spans(lane, state, query->volumes, query->count, &query->spans);
    if (err != OK)
        stored_spans_deinit(&query->spans);
    return err;
}

static void spans_arguments(struct codec *codec, void *argument)
{
    struct stored_spans_query *query = argument;
    QUERY_ARRAY(codec, query->own, query->count, SPAN_VOLUMES_MAX, 1);
    if (codec_reading(codec))
        query->volumes = query->own;
    for (uint32_t i = 0; i < query->count; i++) {
        uint64_t id = query->volumes[i];
        codec_number(codec, codec_reading(codec) ? &query->own[i] : &id, UINT64_MAX);
    }
}

static void spans_results(struct codec *codec, void *argument)
{
    struct stored_spans *spans = &((struct stored_spans_query *)argument)->spans;
    QUERY_ARRAY(codec, spans->spans, spans->count, UINT32_MAX, 4);
    if (codec_reading(codec))
        spans->volumes = mem_alloc_array(spans->count, sizeof *spans->volumes);
    for (uint32_t i = 0; i < spans->count; i++) {
        codec_number(codec, &spans->volumes[i], UINT64_MAX);
        walk_span(codec, &spans->spans[i]);
    }
}

static void spans_release(void *argument)
{
    struct stored_spans_query *query = argument;
    mem_free(TAKE(query->own));
    stored_spans_deinit(&query->spans);
}

const struct query_type stored_spans_query = {
    .bytes = sizeof(struct stored_spans_query),
    .is_scan = true,
    .run = spans_run,
    .arguments = spans_arguments,
    .results = spans_results,
    .release = spans_release,
};

static enum err leases_run(struct lane *lane, struct state *state, void *argument)
{
    struct leases_in_state_query *query = argument;
    return state_leases_in_state(lane, state, query->filter, query->state, LEASE_BATCH_MAX,
                                 query->leases, &query->count);
}

static void leases_arguments(struct codec *codec, void *argument)
{
    struct leases_in_state_query *query = argument;
    codec_number(codec, &query->filter.volume, UINT64_MAX);
    CODEC_NUMBER(codec, query->filter.by_holder, 1);
    codec_number(codec, &query->filter.holder, UINT64_MAX);
    codec_number(codec, &query->filter.boot, UINT64_MAX);
    CODEC_NUMBER(codec, query->state, LEASE_CLOSING);
}

static void leases_results(struct codec *codec, void *argument)
{
    struct leases_in_state_query *query = argument;
    query_leases(codec, query->leases, &query->count, LEASE_BATCH_MAX);
}

const struct query_type leases_in_state_query = {
    .bytes = sizeof(struct leases_in_state_query),
    .is_scan = true,
    .run = leases_run,
    .arguments = leases_arguments,
    .results = leases_results,
};
