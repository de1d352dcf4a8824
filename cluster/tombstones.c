/* See cluster/tombstones.h. */
#include "cluster/tombstones.h"

#include "base/crc.h"

#include <assert.h>

enum { TOMBSTONES_VERSION = 1, HEAD_BYTES_MAX = 16, CRC_BYTES = 4 };
static_assert(HEAD_BYTES_MAX + TOMBSTONES_MAX * sizeof(struct tombstone) + CRC_BYTES <=
              TOMBSTONES_BYTES_MAX);

static uint64_t hash_address(const char *address)
{
    return load_u64(hash128_of(slice_of_text(address)).bytes);
}

void tombstones_put(struct tombstones *tombstones, uint64_t sequence, const struct member *member)
{
    if (sequence > tombstones->count || tombstones->count - sequence >= TOMBSTONES_MAX)
        return;
    tombstones->of[sequence % TOMBSTONES_MAX] = (struct tombstone){
        member->node_id, member->seat, member->number, hash_address(member->address)};
}

bool tombstones_have_id(const struct tombstones *tombstones, uint64_t node_id)
{
    for (uint32_t i = 0; node_id != 0 && i < TOMBSTONES_MAX; i++) {
        if (tombstones->of[i].node_id == node_id)
            return true;
    }
    return false;
}

bool tombstones_have_address(const struct tombstones *tombstones, const char *address)
{
    uint64_t hash = hash_address(address);
    for (uint32_t i = 0; i < TOMBSTONES_MAX; i++) {
        if (tombstones->of[i].node_id != 0 && tombstones->of[i].address_hash == hash)
            return true;
    }
    return false;
}

bool tombstones_cover(const struct tombstones *tombstones, const struct member *member)
{
    for (uint32_t i = 0; i < TOMBSTONES_MAX; i++) {
        const struct tombstone *tombstone = &tombstones->of[i];
        bool is_predecessor = tombstone->seat == member->seat && member->number < tombstone->number;
        if (tombstone->node_id != 0 && (tombstone->node_id == member->node_id || is_predecessor))
            return true;
    }
    return false;
}

bool tombstones_prune(const struct tombstones *tombstones, struct members *members, uint64_t own)
{
    uint32_t former_count = members->count;
    members->count = 0;
    for (uint32_t i = 0; i < former_count; i++) {
        if (members->of[i].node_id == own || !tombstones_cover(tombstones, &members->of[i]))
            members->of[members->count++] = members->of[i];
    }
    return members->count < former_count;
}

static void walk(struct codec *codec, struct tombstones *tombstones)
{
    codec_version(codec, TOMBSTONES_VERSION);
    codec_u64(codec, &tombstones->count);
    for (uint32_t i = 0; i < TOMBSTONES_MAX && i <= tombstones->count; i++) {
        codec_u64(codec, &tombstones->of[i].node_id);
        codec_u64(codec, &tombstones->of[i].seat);
        codec_u64(codec, &tombstones->of[i].number);
        codec_u64(codec, &tombstones->of[i].address_hash);
    }
}

void tombstones_encode(const struct tombstones *tombstones, struct bytes *out)
{
    struct tombstones copy = *tombstones;
    struct codec codec = codec_writer(out);
    walk(&codec, &copy);
    encode_u32(out, crc32c_update(0, bytes_slice(out)));
}

enum err tombstones_decode(struct slice text, struct tombstones *out_tombstones)
{
    if (text.bytes < CRC_BYTES)
        return FAIL(ERR_CORRUPT, "malformed list of removed hosts bytes=%zu", text.bytes);
    struct slice summed = slice_first(text, text.bytes - CRC_BYTES);
    if (load_u32(text.data + summed.bytes) != crc32c_update(0, summed))
        return FAIL(ERR_CORRUPT, "checksum mismatch in the list of removed hosts");
    struct tombstones tombstones = {0};
    struct codec codec = codec_reader(summed);
    walk(&codec, &tombstones);
    TRY(codec_finish(&codec, "list of removed hosts"));
    *out_tombstones = tombstones;
    return OK;
}
