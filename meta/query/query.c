/* See query.h. */
#include "query.h"

#include "query_access.h"
#include "query_block.h"
#include "query_bounded.h"
#include "query_bucket.h"
#include "query_cluster.h"
#include "query_cut.h"
#include "query_event.h"
#include "query_install.h"
#include "query_object.h"
#include "query_pack.h"
#include "query_paths.h"
#include "query_prefix_rename.h"
#include "query_range_work.h"
#include "query_references.h"
#include "query_refused.h"
#include "query_rename.h"
#include "query_replication.h"
#include "query_snapshot.h"
#include "query_split.h"
#include "query_usage.h"
#include "query_volume.h"
#include "query_witness.h"

#include <assert.h>

static enum err run_probe(struct lane *lane, struct state *state, void *query)
{
    (void)lane, (void)state, (void)query;
    return OK;
}

const struct query_type probe_query = {
    .is_group_local = true, .tests_root_replica = true, .run = run_probe};

/* The numbers travel between hosts: never reuse one. */
static const struct query_type *const types[] = {
    [1] = &probe_query,

    [10] = &bucket_find_query,
    [11] = &bucket_list_query,
    [12] = &bucket_config_query,
    [13] = &bucket_usage_query,
    [14] = &bucket_usage_list_query,
    [15] = &usage_counted_query,
    [16] = &quota_check_query,
    [17] = &bucket_lookup_query,
    [18] = &snapshot_buckets_query,
    [19] = &bucket_lookups_query,

    [20] = &object_find_query,
    [21] = &object_extents_query,
    [22] = &object_parts_query,
    [23] = &key_list_query,
    [24] = &upload_find_query,
    [25] = &part_list_query,
    [26] = &envelope_scan_query,
    [27] = &part_find_query,

    [30] = &identity_find_query,
    [31] = &access_find_query,
    [32] = &access_list_query,
    [39] = &access_revision_query,

    [40] = &lease_list_query,
    [41] = &has_jobs_query,
    [42] = &free_list_query,
    [43] = &block_status_query,
    [44] = &block_find_query,
    [45] = &block_list_query,
    [46] = &block_locate_query,
    [47] = &usage_list_query,
    [48] = &temporary_blocks_query,

    [50] = &drive_list_query,
    [51] = &volume_list_query,
    [52] = &volume_find_query,
    [53] = &volume_removed_query,
    [54] = &volume_changes_query,
    [55] = &volume_sizes_query,

    [60] = &setting_find_query,
    [61] = &setting_list_query,
    [62] = &removals_query,
    [63] = &removal_volume_query,
    [64] = &recovery_query,
    [65] = &holds_query,
    [66] = &catalog_query,

    [70] = &target_find_query,
    [71] = &target_list_query,
    [72] = &target_buckets_query,
    [73] = &event_queue_query,
    [74] = &event_feed_query,

    [90] = &pack_queue_query,
    [91] = &packs_query,
    [190] = &range_buckets_query,
    [191] = &schedule_query,

    [177] = &witness_query,

    [100] = &bounds_query,
    [101] = &directory_query,
    [102] = &size_query,

    [115] = &bounded_scan_query,
    [116] = &bounded_point_query,

    [140] = &references_find_query,
    [141] = &references_list_query,
    [142] = &references_probe_query,
    [143] = &span_remains_query,
    [144] = &collection_query,
    [145] = &incomplete_classes_query,
    [146] = &freed_list_query,

    [150] = &blocks_identify_query,
    [151] = &blocks_locate_query,
    [152] = &stored_spans_query,
    [153] = &leases_in_state_query,

    [125] = &scope_find_query,
    [126] = &scope_version_query,
    [127] = &pending_scopes_query,
    [128] = &bucket_shares_query,
    [129] = &quota_growth_query,
    [130] = &target_row_query,

    [160] = &refused_list_query,

    [200] = &rename_token_query,
    [201] = &rename_lock_query,
    [202] = &rename_outcome_query,
    [203] = &rename_receipt_query,
    [204] = &prefix_page_query,
    [205] = &prefix_lock_count_query,
    [206] = &next_rename_lock_query,
    [207] = &prefix_lock_query,
    [208] = &paths_query,

    [220] = &snapshot_usage_query,
    [221] = &own_links_query,
    [222] = &swept_links_query,
    [223] = &own_queue_query,
    [224] = &swept_queue_query,
    [228] = &retained_usage_query,
    [229] = &range_cuts_query,
    [230] = &cut_survey_query,
    [231] = &undo_count_query,
    [232] = &undo_find_query,
    [233] = &unfinished_buckets_query,
};
enum { KIND_END = sizeof types / sizeof types[0] };
static_assert(KIND_END <= UINT8_MAX + 1);

const struct query_type *query_type_of(uint8_t kind)
{
    return kind < KIND_END ? types[kind] : NULL;
}

uint8_t query_kind_of(const struct query_type *type)
{
    unsigned kind = 0;
    while (kind < KIND_END && types[kind] != type)
        kind++;
    assert(kind < KIND_END);
    return (uint8_t)kind;
}

/* --- asking --- */

enum err query_encode(const struct query_type *type, void *query, struct bytes *out)
{
    struct codec codec = codec_writer(out);
    encode_u8(out, query_kind_of(type));
    if (type->arguments != NULL)
        type->arguments(&codec, query);
    return codec_finish(&codec, "query");
}

enum err query_decode_result(const struct query_type *type, void *query, struct slice result)
{
    struct codec codec = codec_reader(result);
    if (type->results != NULL)
        type->results(&codec, query);
    if (codec_finish(&codec, "query result") == OK)
        return OK;
    if (type->release != NULL)
        type->release(query);
    return ERR_CORRUPT;
}

/* --- answering --- */

void decoded_query_deinit(struct decoded_query *decoded)
{
    if (decoded->query != NULL && decoded->type->release != NULL)
        decoded->type->release(decoded->query);
    mem_free(TAKE(decoded->query));
    bytes_deinit(&decoded->result);
}

enum err query_decode(struct slice request, struct decoded_query *decoded)
{
    if (request.bytes == 0)
        return FAIL(ERR_CORRUPT, "empty query");
    const struct query_type *type = query_type_of(request.data[0]);
    if (type == NULL)
        return FAIL(ERR_UNSUPPORTED, "unsupported query kind=%u", request.data[0]);
    *decoded = (struct decoded_query){
        .type = type, .query = mem_alloc(type->bytes), .result = {.max = QUERY_RESULT_BYTES_MAX}};
    struct codec codec = codec_reader(slice_skip(request, 1));
    if (type->arguments != NULL)
        type->arguments(&codec, decoded->query);
    return codec_finish(&codec, "query");
}

enum err query_answer(struct lane *lane, struct state *state, void *query)
{
    struct decoded_query *decoded = query;
    TRY(query_run(lane, state, decoded->type, decoded->query));
    struct codec codec = codec_writer(&decoded->result);
    if (decoded->type->results != NULL)
        decoded->type->results(&codec, decoded->query);
    return codec_finish(&codec, "query result");
}

enum err query_run_encoded(struct lane *lane, struct state *state, const struct query_type *type,
                           void *query)
{
    AUTO_VALUE(bytes) request = {.max = QUERY_REQUEST_BYTES_MAX};
    AUTO_VALUE(decoded_query) decoded = {0};
    TRY(query_encode(type, query, &request));
    TRY(query_decode(bytes_slice(&request), &decoded));
    TRY(query_answer(lane, state, &decoded));
    return query_decode_result(type, query, bytes_slice(&decoded.result));
}

/* --- for the definitions of queries --- */

void *query_own_input(struct codec *codec, size_t bytes)
{
    assert(codec_reading(codec));
    struct slice rest = codec->in.rest;
    uint8_t *memory = mem_alloc(bytes + rest.bytes);
    if (rest.bytes > 0)
        memcpy(memory + bytes, rest.data, rest.bytes);
    codec->in.rest = slice_of(memory + bytes, rest.bytes);
    return memory;
}

void query_truncated(struct codec *codec, bool *truncated, uint32_t count, uint32_t max)
{
    CODEC_NUMBER(codec, *truncated, count > 0 || max == 0);
}

void query_value_prepare(struct codec *codec, struct query_value *value, size_t bytes_max)
{
    if (codec_reading(codec))
        *value = (struct query_value){.out = &value->own, .own = {.max = bytes_max}};
}

void query_value_walk(struct codec *codec, struct query_value *value, size_t bytes_max)
{
    struct slice bytes = bytes_slice(value->out);
    codec_slice(codec, &bytes, bytes_max);
    if (codec_reading(codec) && !codec->in.failed && codec->in.rest.bytes == 0)
        bytes_append(value->out, bytes);
}
