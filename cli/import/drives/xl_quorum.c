/* See xl_quorum.h. */
#include "xl_quorum.h"

#include "base/array.h"
#include "base/hash.h"
#include "base/mem.h"
#include "msgpack.h"

#include <stdlib.h>

/* One drive's entry for one version. */
struct claim {
    const struct xl_version *version;
    uint32_t drive;
    uint64_t data_digest; /* equal if the drives have shards of the same bytes */
    uint64_t digest;      /* of the tags, locks and other metadata too */
};

static int order_of(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static uint64_t data_digest_of(const struct xl_version *version)
{
    uint64_t facts[] = {version->kind,
                        version->stored_bytes,
                        version->data_shards,
                        version->parity_shards,
                        version->block_bytes,
                        hash64_of(slice_of(version->data_dir, XL_ID_BYTES)),
                        hash64_of(slice_of(version->distribution, XL_SHARDS_MAX)),
                        hash64_of(version->part_numbers),
                        hash64_of(version->part_sizes),
                        hash64_of(msgpack_find(version->user, "etag")),
                        hash64_of(xl_version_internal(version, "transition-status"))};
    return hash64_of(slice_of(facts, sizeof facts));
}

/* Each drive writes the pairs of a map in another order, so their hashes are added. */
static uint64_t digest_of(const struct xl_version *version)
{
    uint64_t digest = data_digest_of(version);
    struct decoder in = decoder_of(version->user);
    for (uint32_t pairs = msgpack_map(&in); pairs > 0; pairs--) {
        struct slice name = msgpack_bytes(&in);
        struct slice value = msgpack_bytes(&in);
        /* Recent releases leave out the default class when they heal an older entry. */
        if (slice_equal_text(name, "x-amz-storage-class") && slice_equal_text(value, "STANDARD"))
            continue;
        uint64_t pair[] = {hash64_of(name), hash64_of(value)};
        digest += hash64_of(slice_of(pair, sizeof pair));
    }
    return digest;
}

/* By id, and for each id the newest first. 0: the same write. */
static int compare_writes(const struct xl_version *a, const struct xl_version *b)
{
    int order = memcmp(a->id, b->id, XL_ID_BYTES);
    return order != 0 ? order : order_of(b->modified_ns, a->modified_ns);
}

static int compare_claims(const void *left, const void *right)
{
    const struct claim *a = left;
    const struct claim *b = right;
    int order = compare_writes(a->version, b->version);
    return order != 0 ? order : order_of(a->digest, b->digest);
}

static unsigned count_of(uint32_t drives)
{
    return (unsigned)__builtin_popcount(drives);
}

/* The description that most drives share. They differ after an update of tags or locks. */
static const struct claim *most_common(const struct claim *claims, size_t count,
                                       unsigned *out_holders)
{
    const struct claim *best = claims;
    uint32_t drives = 0;
    *out_holders = 0;
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && claims[i].digest != claims[i - 1].digest)
            drives = 0;
        drives |= 1U << claims[i].drive;
        if (count_of(drives) > *out_holders) {
            *out_holders = count_of(drives);
            best = &claims[i];
        }
    }
    return best;
}

/* `claims` are those of one write. `silent` has a bit for each vote that is not complete. */
static void decide(struct xl_choices *choices, const struct xl_vote *votes, uint32_t drive_count,
                   uint32_t silent, const struct claim *claims, size_t count)
{
    unsigned holders = 0;
    const struct claim *best = most_common(claims, count, &holders);
    bool has_shards = best->version->kind == XL_OBJECT;
    unsigned to_read = has_shards ? best->version->data_shards : (drive_count + 1) / 2;
    unsigned to_write = to_read > drive_count / 2 ? to_read : drive_count / 2 + 1;
    struct xl_choice choice = {.version = best->version};
    uint32_t possible = silent, with_data = 0;
    for (size_t i = 0; i < count; i++) {
        const struct xl_version *entry = claims[i].version;
        uint32_t drive = claims[i].drive;
        possible |= 1U << drive;
        if (claims[i].data_digest != best->data_digest)
            continue;
        with_data |= 1U << drive;
        if (drive < (uint32_t)(entry->data_shards + entry->parity_shards)) {
            choice.votes[entry->distribution[drive]] = &votes[drive];
            choice.entries[entry->distribution[drive]] = entry;
            choice.is_outvoted[entry->distribution[drive]] = claims[i].digest != best->digest;
        }
    }
    bool is_settled =
        holders >= to_read || (2 * holders >= drive_count && 2 * (size_t)holders > count);
    choice.is_lost = !is_settled || count_of(with_data) < to_read;
    if (choice.is_lost && count_of(possible) < to_write) {
        choices->remnants++;
        return;
    }
    if ((choices->count & (choices->count - 1)) == 0) /* the capacity is the next power of two */
        ARRAY_RESIZE(choices->versions, 2 * choices->count + 1);
    choices->versions[choices->count++] = choice;
}

enum err xl_choices_add(struct xl_choices *choices, const struct xl_vote *votes,
                        uint32_t drive_count)
{
    assert(drive_count <= XL_SHARDS_MAX);
    uint32_t silent = 0;
    size_t count = 0;
    for (uint32_t drive = 0; drive < drive_count; drive++) {
        silent |= (uint32_t)!votes[drive].is_complete << drive;
        count += votes[drive].meta.count;
    }
    if (count_of(silent) > drive_count / 2)
        return FAIL(ERR_CORRUPT, "too few drives describe the key");
    AUTO_FREE struct claim *claims = mem_alloc_array(count, sizeof *claims);
    struct claim *next = claims;
    for (uint32_t drive = 0; drive < drive_count; drive++) {
        for (size_t i = 0; i < votes[drive].meta.count; i++) {
            const struct xl_version *version = &votes[drive].meta.versions[i];
            *next++ = (struct claim){version, drive, data_digest_of(version), digest_of(version)};
        }
    }
    qsort(claims, count, sizeof *claims, compare_claims);
    for (size_t begin = 0, end = 0; begin < count; begin = end) {
        while (end < count && compare_writes(claims[begin].version, claims[end].version) == 0)
            end++;
        decide(choices, votes, drive_count, silent, claims + begin, end - begin);
    }
    return OK;
}

/* Two pools have the same write while MinIO moves it from one to the other. */
static int by_id(const void *left, const void *right)
{
    const struct xl_choice *a = left;
    const struct xl_choice *b = right;
    int order = compare_writes(a->version, b->version);
    return order != 0 ? order : order_of(a->is_lost, b->is_lost);
}

/* Of two versions with the same time, MinIO treats a delete marker as older than an object. */
static int by_time(const void *left, const void *right)
{
    const struct xl_version *a = ((const struct xl_choice *)left)->version;
    const struct xl_version *b = ((const struct xl_choice *)right)->version;
    int order = order_of(a->modified_ns, b->modified_ns);
    order = order != 0 ? order : order_of(b->kind, a->kind);
    return order != 0 ? order : memcmp(a->id, b->id, XL_ID_BYTES);
}

void xl_choices_finish(struct xl_choices *choices)
{
    struct xl_choice *all = choices->versions;
    if (choices->count < 2)
        return;
    qsort(all, choices->count, sizeof *all, by_id);
    size_t kept = 1;
    for (size_t i = 1; i < choices->count; i++) {
        if (memcmp(all[i].version->id, all[kept - 1].version->id, XL_ID_BYTES) != 0)
            all[kept++] = all[i];
    }
    choices->count = kept;
    qsort(all, kept, sizeof *all, by_time);
}

void xl_choices_deinit(struct xl_choices *choices)
{
    mem_free(choices->versions);
    *choices = (struct xl_choices){0};
}
