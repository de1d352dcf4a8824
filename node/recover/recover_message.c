/* See recover_message.h. */
#include "recover_message.h"

#include "base/array.h"
#include "base/mem.h"
#include "split_rows.h"

#include <openssl/crypto.h>
#include <stdio.h>

enum { MESSAGE_VERSION = 1, WRAPPED_KEY_BYTES_MAX = 128 };

/* Walk the length of an array, which a reader allocates. */
#define WALK_LENGTH(codec, array, count, max)                                                      \
    do {                                                                                           \
        codec_count((codec), &(count), (max), 1);                                                  \
        if (codec_reading(codec))                                                                  \
            (array) = mem_alloc_array((count), sizeof *(array));                                   \
    } while (0)
#define WALK_TEXT(codec, text) codec_text((codec), (text), sizeof(text))

void recover_request_deinit(struct recover_request *request)
{
    mem_free(request->orders);
    recover_tails_deinit(&request->tails);
    OPENSSL_cleanse(request, sizeof *request);
}

void recover_response_deinit(struct recover_response *response)
{
    mem_free(response->unusable);
    mem_free(response->drives);
    mem_free(response->members);
    mem_free(response->buckets);
    mem_free(response->sources);
    mem_free(response->orders);
    mem_free(response->runs);
    bytes_deinit(&response->records);
    *response = (struct recover_response){0};
}

struct recover_source *recover_response_add_source(struct recover_response *response)
{
    uint32_t at = response->source_count++;
    ARRAY_RESIZE(response->sources, at + 1);
    response->sources[at] = (struct recover_source){0};
    return &response->sources[at];
}

bool recover_response_is_unusable(const struct recover_response *response, const char *directory)
{
    for (uint32_t i = 0; i < response->unusable_count; i++) {
        if (strncmp(response->unusable[i], directory, sizeof *response->unusable - 1) == 0)
            return true;
    }
    return false;
}

void recover_response_add_unusable(struct recover_response *response, const char *directory)
{
    if (response->unusable_count == RECOVER_UNUSABLE_MAX ||
        recover_response_is_unusable(response, directory))
        return;
    uint32_t at = response->unusable_count++;
    ARRAY_RESIZE(response->unusable, at + 1);
    (void)snprintf(response->unusable[at], RECOVER_PROBLEM_BYTES, "%s", directory); /* may be cut */
}

/* --- fields --- */

static void walk_position(struct codec *codec, struct meta_position *position)
{
    codec_number(codec, &position->term, UINT64_MAX);
    codec_number(codec, &position->index, UINT64_MAX);
}

static void walk_ids(struct codec *codec, uint64_t *ids, uint32_t *count, uint32_t max)
{
    codec_count(codec, count, max, sizeof *ids);
    for (uint32_t i = 0; i < *count; i++)
        codec_u64(codec, &ids[i]);
}

static void walk_orders(struct codec *codec, struct range_order **orders, uint32_t *count)
{
    WALK_LENGTH(codec, *orders, *count, META_RANGES_MAX);
    for (uint32_t i = 0; i < *count; i++) {
        struct range_order *order = &(*orders)[i];
        codec_number(codec, &order->group, UINT64_MAX);
        CODEC_NUMBER(codec, order->kind, RANGE_FROM_NOTHING);
        codec_number(codec, &order->source_group, UINT64_MAX);
        CODEC_NUMBER(codec, order->err, ERR_QUOTA);
        codec_number(codec, &order->successor, UINT64_MAX);
    }
}

static void walk_source(struct codec *codec, struct recover_source *source)
{
    struct range_source *of = &source->of;
    codec_key_range(codec, &of->range);
    walk_position(codec, &of->last);
    walk_position(codec, &of->stored);
    codec_number(codec, &of->tick_ms, UINT64_MAX);
    codec_u64(codec, &of->replica_id);
    walk_ids(codec, of->voters, &of->voter_count, RANGE_SOURCE_VOTERS_MAX);
    walk_ids(codec, of->old_voters, &of->old_voter_count, RANGE_SOURCE_VOTERS_MAX);
    CODEC_NUMBER(codec, of->is_aside, 1);
    CODEC_NUMBER(codec, of->is_damaged, 1);
    walk_position(codec, &of->kept_at);
    CODEC_NUMBER(codec, source->is_down, 1);
}

static void walk_run(struct codec *codec, struct log_run *run)
{
    codec_number(codec, &run->term, UINT64_MAX);
    codec_number(codec, &run->first_index, UINT64_MAX);
    codec_number(codec, &run->last_index, UINT64_MAX);
    codec_number(codec, &run->previous_term, UINT64_MAX);
    codec_number(codec, &run->bytes, LOG_RUN_BYTES_MAX);
    codec_u64(codec, &run->replica_id);
    codec_number(codec, &run->segment, UINT64_MAX);
    codec_number(codec, &run->offset, UINT32_MAX);
}

static void walk_logs(struct codec *codec, struct recover_response *response)
{
    struct slice records = bytes_slice(&response->records);
    WALK_LENGTH(codec, response->runs, response->run_count, LOG_RUNS_MAX);
    for (uint32_t i = 0; i < response->run_count; i++)
        walk_run(codec, &response->runs[i]);
    codec_slice(codec, &records, LOG_RUN_BYTES_MAX);
    if (codec_reading(codec)) {
        response->records.max = LOG_RUN_BYTES_MAX;
        bytes_append(&response->records, records);
    }
}

void recover_request_walk(struct codec *codec, struct recover_request *request)
{
    struct backup_destination *destination = &request->backup.destination;
    codec_version(codec, MESSAGE_VERSION);
    CODEC_NUMBER(codec, request->operation, RECOVER_STAGE);
    codec_u64(codec, &request->token);
    WALK_TEXT(codec, request->claim);
    CODEC_NUMBER(codec, request->root, ALL_FROM_BACKUP);
    CODEC_NUMBER(codec, request->resets_register, 1);
    CODEC_NUMBER(codec, request->wants_catalog, 1);
    walk_orders(codec, &request->orders, &request->order_count);
    WALK_TEXT(codec, destination->location);
    WALK_TEXT(codec, destination->region);
    WALK_TEXT(codec, destination->ca_path);
    WALK_TEXT(codec, destination->access_key);
    WALK_TEXT(codec, destination->secret_key);
    WALK_TEXT(codec, destination->session_token);
    WALK_TEXT(codec, request->backup.passphrase);
    codec_number(codec, &request->group, UINT64_MAX);
    walk_run(codec, &request->run);
    codec_u64(codec, &request->replica_id);
    walk_position(codec, &request->stored);
    codec_number(codec, &request->staged_bytes, LOG_TAIL_BYTES_MAX);
}

static void walk_survey(struct codec *codec, struct recover_response *response)
{
    CODEC_NUMBER(codec, response->phase, HOST_SERVING);
    codec_u64(codec, &response->token);
    codec_raw(codec, response->cluster_id, sizeof response->cluster_id);
    codec_u64(codec, &response->recovery_id);
    CODEC_NUMBER(codec, response->has_root_leader, 1);
    CODEC_NUMBER(codec, response->has_meta_role, 1);
    CODEC_NUMBER(codec, response->has_seal_key, 1);
    CODEC_NUMBER(codec, response->is_new, 1);
    CODEC_NUMBER(codec, response->has_old_format, 1);
    WALK_LENGTH(codec, response->unusable, response->unusable_count, RECOVER_UNUSABLE_MAX);
    for (uint32_t i = 0; i < response->unusable_count; i++)
        WALK_TEXT(codec, response->unusable[i]);
    WALK_TEXT(codec, response->claim);
    walk_position(codec, &response->catalog);
    register_file_walk(codec, &response->register_file);
    walk_ids(codec, response->acceptors, &response->acceptor_count, META_DRIVES_MAX);
    WALK_LENGTH(codec, response->drives, response->drive_count, RECOVER_DRIVES_MAX);
    for (uint32_t i = 0; i < response->drive_count; i++)
        codec_raw(codec, &response->drives[i], sizeof response->drives[i]);
    WALK_LENGTH(codec, response->members, response->member_count, CLUSTER_HOSTS_MAX);
    for (uint32_t i = 0; i < response->member_count; i++)
        WALK_TEXT(codec, response->members[i]);
    WALK_LENGTH(codec, response->buckets, response->bucket_count, RECOVER_BUCKETS_MAX);
    for (uint32_t i = 0; i < response->bucket_count; i++) {
        codec_number(codec, &response->buckets[i].id, UINT64_MAX);
        WALK_TEXT(codec, response->buckets[i].name);
    }
}

static void walk_result(struct codec *codec, struct recover_result *result)
{
    CODEC_NUMBER(codec, result->holds, 1);
    CODEC_NUMBER(codec, result->is_checked, 1);
    CODEC_NUMBER(codec, result->is_rescued, 1);
    codec_number(codec, &result->checked, UINT64_MAX);
    codec_number(codec, &result->unreadable, UINT64_MAX);
    codec_number(codec, &result->unknown, UINT64_MAX);
    CODEC_NUMBER(codec, result->unknown_ranges, META_RANGES_MAX);
    codec_number(codec, &result->rescued, UINT64_MAX);
    codec_number(codec, &result->not_rescued, UINT64_MAX);
    WALK_TEXT(codec, result->bucket);
}

void recover_response_walk(struct codec *codec, struct recover_response *response)
{
    codec_version(codec, MESSAGE_VERSION);
    CODEC_NUMBER(codec, response->err, ERR_QUOTA);
    WALK_TEXT(codec, response->problem);
    walk_survey(codec, response);
    WALK_TEXT(codec, response->backup_location);
    WALK_LENGTH(codec, response->sources, response->source_count, RECOVER_SOURCES_MAX);
    for (uint32_t i = 0; i < response->source_count; i++)
        walk_source(codec, &response->sources[i]);
    walk_orders(codec, &response->orders, &response->order_count);
    walk_result(codec, &response->result);
    walk_logs(codec, response);
}

/* --- encryption --- */

void recover_request_seal(struct io *io, const struct cluster *cluster,
                          struct recover_request *request, struct bytes *out)
{
    static const uint8_t nonce[BACKUP_NONCE_BYTES]; /* the key is used once */
    AUTO_VALUE(bytes) plain = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(bytes) wrapped = {.max = WRAPPED_KEY_BYTES_MAX};
    uint8_t key[BACKUP_KEY_BYTES];
    io_random(io, key, sizeof key);
    cluster_seal(io, cluster, key, &wrapped);
    struct codec codec = codec_writer(&plain);
    recover_request_walk(&codec, request);
    encode_u8(out, (uint8_t)wrapped.bytes);
    encode_raw(out, bytes_slice(&wrapped));
    backup_box_seal(key, nonce, bytes_slice(&plain), out);
    assert(!out->overflow);
    OPENSSL_cleanse(plain.data, plain.bytes);
    OPENSSL_cleanse(key, sizeof key);
}

enum err recover_request_open(const struct cluster *cluster, struct slice sealed,
                              struct recover_request *request)
{
    struct decoder in = decoder_of(sealed);
    struct slice wrapped = decode_raw(&in, decode_u8(&in));
    uint8_t key[BACKUP_KEY_BYTES];
    if (in.failed || in.rest.bytes <= BACKUP_BOX_OVERHEAD_BYTES)
        return FAIL(ERR_CORRUPT, "truncated recovery request bytes=%zu", sealed.bytes);
    TRY(cluster_unseal(cluster, wrapped, key));
    size_t bytes = in.rest.bytes - BACKUP_BOX_OVERHEAD_BYTES;
    uint8_t *plain = mem_alloc(bytes);
    enum err err = backup_box_open(key, in.rest, plain);
    if (err == OK) {
        struct codec codec = codec_reader(slice_of(plain, bytes));
        recover_request_walk(&codec, request);
        err = codec_finish(&codec, "recovery request");
    }
    OPENSSL_cleanse(key, sizeof key);
    OPENSSL_cleanse(plain, bytes);
    mem_free(plain);
    return err;
}
