/* See state_added_keys.h. */
#include "state_added_keys.h"

#include "read.h"

void added_keys_deinit(struct added_keys *added)
{
    bytes_deinit(&added->encoded);
}

/* Extend it by a stored cover, which it does not borrow. */
static enum err merge(struct added_keys *added, struct slice stored)
{
    struct prefix_cover other = {0};
    TRY(prefix_cover_decode(stored, &other));
    for (uint32_t i = 0; i < other.count; i++)
        (void)prefix_cover_add(&added->cover, other.of[i]); /* new or not */
    struct bytes encoded = {.max = ROW_VALUE_BYTES_MAX};
    prefix_cover_encode(&encoded, &added->cover);
    bytes_deinit(&added->encoded);
    added->encoded = encoded;
    return prefix_cover_decode(bytes_slice(&added->encoded), &added->cover);
}

/* --- applying --- */

void added_keys_begin(struct change *change, uint64_t bucket_id, uint64_t generation)
{
    struct row_key at = row_key_2(TABLE_ADDED_KEYS, bucket_id, generation);
    if (change_has_feature(change, FEATURE_ADDED_KEYS))
        CHANGE_WRITE(change, &at, prefix_cover, &(struct prefix_cover){0});
}

static bool may_be_compared(const struct snapshots_row *snapshots)
{
    return snapshots != NULL && snapshots_need(snapshots, 0, snapshots->generation);
}

enum err added_keys_note(struct change *change, uint64_t bucket_id, struct slice key,
                         uint64_t generation, const struct snapshots_row *snapshots)
{
    if (!may_be_compared(snapshots))
        return OK;
    struct row_key prefix = row_key_1(TABLE_ADDED_KEYS, bucket_id);
    struct row_key at = row_key_2(TABLE_ADDED_KEYS, bucket_id, generation);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct prefix_cover cover = {0};
    enum err err = OK;
    /* A rename that began earlier. The present generation has its own cover if any has. */
    if (generation != snapshots->generation) {
        struct row_key born = at;
        err = change_get_before(change, &prefix, &born, &at, &value);
        bytes_clear(&value);
    }
    if (err == OK)
        err = CHANGE_READ(change, &at, prefix_cover, &value, &cover);
    if (err == OK && prefix_cover_add(&cover, key))
        CHANGE_WRITE(change, &at, prefix_cover, &cover);
    return err == ERR_NOT_FOUND ? OK : err;
}

static bool keeps_cover(const struct snapshots_row *snapshots, uint64_t generation)
{
    return may_be_compared(snapshots) && (generation == snapshots->generation ||
                                          snapshots_need(snapshots, generation - 1, generation));
}

static enum err join(struct change *change, const struct row_key *earlier, struct slice later)
{
    AUTO_VALUE(added_keys) joined = {.encoded = {.max = ROW_VALUE_BYTES_MAX}};
    TRY(CHANGE_READ(change, earlier, prefix_cover, &joined.encoded, &joined.cover));
    TRY(change_check(change, merge(&joined, later)));
    change_put(change, earlier, &joined.encoded);
    return OK;
}

enum err added_keys_prune(struct change *change, uint64_t bucket_id,
                          const struct snapshots_row *snapshots)
{
    struct row_key prefix = row_key_1(TABLE_ADDED_KEYS, bucket_id);
    struct row_key kept = {.bytes = 0};
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan)) {
        uint64_t numbers[2];
        TRY(change_check(change, row_key_read_numbers(scan.key, TABLE_ADDED_KEYS, 2, numbers)));
        if (keeps_cover(snapshots, numbers[1])) {
            kept = scan.last;
            continue;
        }
        if (kept.bytes > 0)
            TRY(join(change, &kept, scan.value));
        change_delete_at(change, scan.key);
    }
    return change->broken;
}

/* --- reading --- */

enum err added_keys_read(struct lane *lane, struct state *state, struct kv_snapshot *point,
                         uint64_t bucket_id, uint64_t generation, struct added_keys *added)
{
    struct row_key prefix = row_key_1(TABLE_ADDED_KEYS, bucket_id);
    struct row_key later = row_key_2(TABLE_ADDED_KEYS, bucket_id, generation + 1);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, point, &prefix);
    kv_iterator_seek_before(iterator, row_key_slice(&later));
    if (!kv_iterator_valid(iterator))
        (void)prefix_cover_add(&added->cover, SLICE_LITERAL("")); /* it was empty */
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator))
        TRY(merge(added, kv_iterator_value(iterator)));
    return kv_iterator_error(iterator);
}
