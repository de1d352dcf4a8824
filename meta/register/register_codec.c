/* See register_codec.h. */
#include "register_codec.h"

#include "base/crc.h"

#include <assert.h>

enum { VERSION = 1, MAGIC_BYTES = 8, CRC_BYTES = 4 };
#define COUNTER_MAX (UINT64_MAX / 2) /* so that no increment wraps */
#define REGISTER_MAGIC "SHALEREG"
#define ACCEPTOR_MAGIC "SHALEACC"

static void require(struct codec *codec, bool holds)
{
    if (codec_reading(codec) && !holds)
        codec_fail(codec);
}

/* --- parts --- */

static void walk_set(struct codec *codec, struct acceptor_set *set)
{
    codec_count(codec, &set->count, REGISTER_ACCEPTORS_MAX, sizeof set->of[0]);
    for (uint32_t i = 0; i < set->count; i++) {
        codec_u64(codec, &set->of[i].id);
        codec_u64(codec, &set->of[i].host);
        require(codec, set->of[i].id != 0);
        for (uint32_t j = 0; j < i; j++)
            require(codec, set->of[j].id != set->of[i].id && set->of[j].host != set->of[i].host);
    }
}

static void walk_value(struct codec *codec, struct register_value *value)
{
    codec_u64(codec, &value->id);
    codec_number(codec, &value->sequence, COUNTER_MAX);
    codec_u64(codec, &value->incarnation);
    CODEC_NUMBER(codec, value->state, REGISTER_RETIRED);
    walk_set(codec, &value->acceptors);
    walk_set(codec, &value->joining);
    require(codec, (value->id == 0) == (value->acceptors.count == 0));
}

static void walk_ballot(struct codec *codec, struct ballot *ballot)
{
    codec_number(codec, &ballot->counter, COUNTER_MAX);
    codec_u64(codec, &ballot->proposer);
}

static void walk_state(struct codec *codec, struct acceptor_state *state)
{
    walk_ballot(codec, &state->promised);
    walk_ballot(codec, &state->accepted);
    walk_value(codec, &state->value);
}

static void walk_info(struct codec *codec, struct register_info *info)
{
    codec_u64(codec, &info->id);
    codec_number(codec, &info->generation, COUNTER_MAX);
    walk_value(codec, &info->value);
    require(codec, (info->id == 0) == (info->value.id == 0));
}

/* --- messages and the row --- */

void register_request_walk(struct codec *codec, struct register_request *request)
{
    codec_version(codec, VERSION);
    CODEC_NUMBER(codec, request->type, REGISTER_RENEW);
    codec_u64(codec, &request->acceptor);
    if (request->type != REGISTER_RENEW)
        walk_ballot(codec, &request->ballot);
    if (request->type == REGISTER_ACCEPT)
        walk_value(codec, &request->value);
    if (request->type == REGISTER_RENEW)
        codec_u64(codec, &request->value.id);
    require(codec, request->acceptor != 0);
    require(codec, request->type == REGISTER_PREPARE || request->value.id != 0);
}

void register_response_walk(struct codec *codec, struct register_response *response)
{
    codec_version(codec, VERSION);
    CODEC_NUMBER(codec, response->is_granted, 1);
    walk_state(codec, &response->state);
}

void register_record_walk(struct codec *codec, struct register_record *record)
{
    codec_version(codec, VERSION);
    walk_info(codec, &record->info);
    codec_count(codec, &record->informed_count, REGISTER_MEMBERS_MAX, sizeof record->informed[0]);
    for (uint32_t i = 0; i < record->informed_count; i++)
        codec_u64(codec, &record->informed[i]);
}

void register_file_walk(struct codec *codec, struct register_file *file)
{
    codec_version(codec, VERSION);
    codec_raw(codec, file->cluster_id, sizeof file->cluster_id);
    codec_number(codec, &file->serial, COUNTER_MAX);
    walk_info(codec, &file->info);
    CODEC_NUMBER(codec, file->is_reset, 1);
}

void acceptor_origin_walk(struct codec *codec, struct acceptor_origin *origin)
{
    codec_version(codec, VERSION);
    codec_u64(codec, &origin->register_id);
    codec_number(codec, &origin->generation, COUNTER_MAX);
    codec_u64(codec, &origin->incarnation);
    require(codec, origin->register_id != 0);
}

void sublease_request_walk(struct codec *codec, struct sublease_request *request)
{
    codec_version(codec, VERSION);
    codec_u64(codec, &request->stored_id);
    CODEC_NUMBER(codec, request->is_reset, 1);
    CODEC_NUMBER(codec, request->has_changed, 1);
}

void sublease_response_walk(struct codec *codec, struct sublease_response *response)
{
    struct register_status *status = &response->status;
    codec_version(codec, VERSION);
    codec_number(codec, &response->remainder_ns, REGISTER_LEASE_NS);
    CODEC_NUMBER(codec, response->is_reset, 1);
    CODEC_NUMBER(codec, response->is_settled, 1);
    CODEC_NUMBER(codec, status->obstacle, LEASE_OBSTACLE_SUPERSEDED);
    walk_info(codec, &status->info);
    CODEC_NUMBER(codec, status->wanted_count, REGISTER_ACCEPTORS_MAX);
    CODEC_NUMBER(codec, status->lost_mask, (1u << REGISTER_ACCEPTORS_MAX) - 1);
    CODEC_NUMBER(codec, status->is_known_to_all, 1);
}

/* --- files --- */

static struct codec begin_file(const char *magic, struct bytes *out)
{
    assert(out->bytes == 0);
    bytes_append(out, slice_of(magic, MAGIC_BYTES));
    return codec_writer(out);
}

static void end_file(struct bytes *out)
{
    encode_u32(out, crc32c_update(0, bytes_slice(out)));
    assert(!out->overflow);
}

static enum err open_file(struct slice text, const char *magic, struct codec *out_codec)
{
    if (text.bytes < MAGIC_BYTES + CRC_BYTES || memcmp(text.data, magic, MAGIC_BYTES) != 0)
        return FAIL(ERR_CORRUPT, "not a file of type=%s", magic);
    struct slice summed = slice_first(text, text.bytes - CRC_BYTES);
    if (load_u32(text.data + summed.bytes) != crc32c_update(0, summed))
        return FAIL(ERR_CORRUPT, "checksum mismatch in a file of type=%s", magic);
    *out_codec = codec_reader(slice_skip(summed, MAGIC_BYTES));
    return OK;
}

void register_file_encode(const struct register_file *file, struct bytes *out)
{
    struct register_file copy = *file;
    struct codec codec = begin_file(REGISTER_MAGIC, out);
    register_file_walk(&codec, &copy);
    end_file(out);
}

enum err register_file_decode(struct slice text, struct register_file *out_file)
{
    struct register_file file = {0};
    struct codec codec;
    TRY(open_file(text, REGISTER_MAGIC, &codec));
    register_file_walk(&codec, &file);
    TRY(codec_finish(&codec, "register file"));
    *out_file = file;
    return OK;
}

static void walk_acceptor_file(struct codec *codec, struct acceptor_file *file)
{
    acceptor_origin_walk(codec, &file->origin);
    codec_u64(codec, &file->id);
    walk_state(codec, &file->state);
    require(codec, file->id != 0);
}

void acceptor_file_encode(const struct acceptor_file *file, struct bytes *out)
{
    struct acceptor_file copy = *file;
    struct codec codec = begin_file(ACCEPTOR_MAGIC, out);
    walk_acceptor_file(&codec, &copy);
    end_file(out);
}

enum err acceptor_file_decode(struct slice text, struct acceptor_file *out_file)
{
    struct acceptor_file file = {0};
    struct codec codec;
    TRY(open_file(text, ACCEPTOR_MAGIC, &codec));
    walk_acceptor_file(&codec, &file);
    TRY(codec_finish(&codec, "acceptor file"));
    *out_file = file;
    return OK;
}
