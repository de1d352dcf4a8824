/* See snapshot_rows.h. */
#include "snapshot_rows.h"

#include "row_codec.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { SNAPSHOT_BYTES_MIN = 6, SNAPSHOT_BYTES_MAX = 3 * 9 + 3 + SNAPSHOT_NAME_BYTES_MAX };
static_assert(BUCKET_SNAPSHOTS_MAX * SNAPSHOT_BYTES_MAX + 32 <= META_BUCKET_CONFIG_BYTES_MAX);

/* --- names --- */

bool snapshot_name_is_valid(struct slice name)
{
    if (name.bytes == 0 || name.bytes > SNAPSHOT_NAME_BYTES_MAX)
        return false;
    for (size_t i = 0; i < name.bytes; i++) {
        uint8_t c = name.data[i];
        bool is_inner_hyphen = c == '-' && i > 0 && i + 1 < name.bytes;
        if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') && !is_inner_hyphen)
            return false;
    }
    return true;
}

enum { SUFFIX_BYTES = sizeof SNAPSHOT_ALIAS_SUFFIX - 1, HASH_CHARS = 8 };

struct snapshot_alias snapshot_alias_of(struct slice bucket, struct slice name)
{
    assert(name.bytes <= SNAPSHOT_NAME_BYTES_MAX);
    size_t room = META_BUCKET_NAME_BYTES_MAX - SUFFIX_BYTES - 1 - name.bytes;
    char hash[HASH_CHARS + 1] = "";
    if (bucket.bytes > room) {
        (void)snprintf(hash, sizeof hash, "%08" PRIx32, (uint32_t)hash64_of(bucket)); /* it fits */
        bucket = slice_first(bucket, room - HASH_CHARS);
    }
    struct snapshot_alias alias;
    int bytes = snprintf(alias.text, sizeof alias.text, "%.*s%s-%.*s" SNAPSHOT_ALIAS_SUFFIX,
                         SLICE_PRINT(bucket), hash, SLICE_PRINT(name));
    assert((size_t)bytes < sizeof alias.text);
    return alias;
}

bool alias_next_reading(struct slice alias, struct alias_reading *reading)
{
    if (alias.bytes <= SUFFIX_BYTES || alias.bytes > META_BUCKET_NAME_BYTES_MAX ||
        !slice_equal_text(slice_skip(alias, alias.bytes - SUFFIX_BYTES), SNAPSHOT_ALIAS_SUFFIX))
        return false;
    struct slice both = slice_first(alias, alias.bytes - SUFFIX_BYTES);
    for (size_t at = reading->stem.bytes + 1; at < both.bytes; at++) {
        struct slice name = slice_skip(both, at + 1);
        if (both.data[at] != '-' || !snapshot_name_is_valid(name))
            continue;
        bool may_be_short = alias.bytes == META_BUCKET_NAME_BYTES_MAX;
        *reading =
            (struct alias_reading){.stem = slice_first(both, at),
                                   .name = name,
                                   .prefix = slice_first(both, may_be_short ? at - HASH_CHARS : 0)};
        return true;
    }
    return false;
}

/* --- the root's list --- */

void snapshot_list_free(struct snapshot_list *list)
{
    mem_free(list);
}

static bool is_from_rejoin(const struct bucket_snapshot *snapshot)
{
    size_t chars = strlen(SNAPSHOT_REJOIN_PREFIX);
    const char *epoch = snapshot->name + chars;
    return snapshot->origin == SNAPSHOT_MANUAL &&
           strncmp(snapshot->name, SNAPSHOT_REJOIN_PREFIX, chars) == 0 &&
           epoch[strspn(epoch, "0123456789")] == '\0';
}

bool snapshot_list_ends_with_bucket(const struct snapshot_list *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (!is_from_rejoin(&list->of[i]) || list->of[i].locked_until_ms != 0)
            return false;
    }
    return true;
}

const struct bucket_snapshot *snapshot_list_find(const struct snapshot_list *list,
                                                 struct slice name)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (slice_equal_text(name, list->of[i].name))
            return &list->of[i];
    }
    return NULL;
}

const struct bucket_snapshot *snapshot_list_at(const struct snapshot_list *list,
                                               uint64_t generation)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->of[i].generation == generation)
            return &list->of[i];
    }
    return NULL;
}

void codec_bucket_snapshot(struct codec *codec, struct bucket_snapshot *snapshot)
{
    codec_number(codec, &snapshot->generation, STAMP_PRESERVED - 1);
    codec_number(codec, &snapshot->created_ms, INT64_MAX);
    codec_number(codec, &snapshot->locked_until_ms, INT64_MAX);
    CODEC_NUMBER(codec, snapshot->origin, SNAPSHOT_BEFORE_RESTORE);
    CODEC_NUMBER(codec, snapshot->is_complete, 1);
    codec_text(codec, snapshot->name, sizeof snapshot->name);
}

static void walk_list_head(struct codec *codec, struct snapshot_list *head)
{
    codec_version(codec, ROW_VERSION);
    codec_number(codec, &head->issued, STAMP_PRESERVED - 1);
    codec_count(codec, &head->count, BUCKET_SNAPSHOTS_MAX, SNAPSHOT_BYTES_MIN);
}

void snapshot_list_encode(struct bytes *out, const struct snapshot_list *list)
{
    struct codec codec = codec_writer(out);
    walk_list_head(&codec, &(struct snapshot_list){.issued = list->issued, .count = list->count});
    for (uint32_t i = 0; i < list->count; i++) {
        struct bucket_snapshot copy = list->of[i];
        codec_bucket_snapshot(&codec, &copy);
    }
    codec_last_number(&codec, &(uint64_t){list->uncertain_from});
}

enum err snapshot_list_decode(struct slice value, struct snapshot_list **out_list)
{
    struct codec codec = codec_reader(value);
    struct snapshot_list head = {.count = 0};
    if (value.bytes > 0)
        walk_list_head(&codec, &head);
    AUTO(snapshot_list) list = mem_alloc(sizeof head + (head.count + 1) * sizeof head.of[0]);
    *list = head;
    for (uint32_t i = 0; i < list->count; i++) {
        struct bucket_snapshot *snapshot = &list->of[i];
        codec_bucket_snapshot(&codec, snapshot);
        if (snapshot->generation <= (i > 0 ? snapshot[-1].generation : 0) ||
            snapshot->generation > list->issued ||
            !snapshot_name_is_valid(slice_of_text(snapshot->name)))
            codec_fail(&codec);
    }
    codec_last_number(&codec, &list->uncertain_from);
    if (list->uncertain_from >= STAMP_PRESERVED)
        codec_fail(&codec);
    TRY(codec_finish(&codec, "list of snapshots"));
    *out_list = TAKE(list);
    return OK;
}

/* --- the rows of a range --- */

struct known_snapshot known_snapshot_at(const struct snapshots_row *row, uint32_t index)
{
    assert(index < known_snapshot_count(row));
    uint64_t stored = load_u64(row->known.data + index * sizeof stored);
    return (struct known_snapshot){.generation = stored >> 1, .is_damaged = (stored & 1) != 0};
}

void known_snapshot_append(struct bytes *known, struct known_snapshot snapshot)
{
    encode_u64(known, snapshot.generation << 1 | snapshot.is_damaged);
}

uint32_t known_snapshot_seek(const struct snapshots_row *row, uint64_t generation)
{
    uint32_t low = 0;
    uint32_t high = known_snapshot_count(row);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (known_snapshot_at(row, middle).generation < generation)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool snapshots_need(const struct snapshots_row *row, uint64_t born, uint64_t died)
{
    if (born >= died)
        return false;
    uint32_t next = known_snapshot_seek(row, born + 1);
    return died > row->issued ||
           (next < known_snapshot_count(row) && known_snapshot_at(row, next).generation <= died);
}

enum err snapshots_check(const struct snapshots_row *row, uint64_t generation)
{
    uint32_t index = known_snapshot_seek(row, generation);
    if (index < known_snapshot_count(row)) {
        struct known_snapshot known = known_snapshot_at(row, index);
        if (known.generation == generation && !known.is_damaged)
            return OK;
    }
    return FAIL(ERR_COMPACTED, "the range lacks the snapshot generation=%" PRIu64, generation);
}

struct row_key row_key_preserved(uint64_t bucket_id, struct slice key, uint64_t stamp)
{
    return row_key_pack_queue(TABLE_PRESERVED, bucket_id, key, ~stamp);
}

static void walk_snapshots_row(struct codec *codec, struct snapshots_row *row)
{
    codec_number(codec, &row->generation, STAMP_PRESERVED - 1);
    codec_number(codec, &row->issued, STAMP_PRESERVED - 1);
    codec_slice(codec, &row->known, RANGE_SNAPSHOTS_MAX * sizeof(uint64_t));
    if (row->known.bytes % sizeof(uint64_t) != 0)
        codec_fail(codec);
}

static void walk_preserved_size_row(struct codec *codec, struct preserved_size_row *row)
{
    codec_number(codec, &row->objects, UINT64_MAX);
    codec_number(codec, &row->bytes, UINT64_MAX);
}

static void walk_preserved_index_row(struct codec *codec, struct preserved_index_row *row)
{
    codec_number(codec, &row->born, STAMP_PRESERVED - 1);
    codec_slice(codec, &row->key, META_KEY_BYTES_MAX);
    if (row->born < GENERATION_RETAINED)
        return;
    codec_u64(codec, &row->source_stamp);
    if (!codec_continues(codec, row->kind != PRESERVED_COPY))
        return;
    CODEC_NUMBER(codec, row->kind, PRESERVED_HELD);
    codec_number(codec, &row->id, UINT64_MAX);
    codec_number(codec, &row->previous, SITE_GENERATION_MAX);
    if (row->kind == PRESERVED_COPY)
        codec_fail(codec);
}

static void walk_sweep_row(struct codec *codec, struct sweep_row *row)
{
    codec_number(codec, &row->died, UINT64_MAX);
    codec_number(codec, &row->serial, UINT64_MAX);
    codec_number(codec, &row->end, UINT64_MAX);
}

#define DEFINE_ROW(type) DEFINE_ROW_CODEC(type, walk_##type)
SNAPSHOT_ROW_TYPES(DEFINE_ROW)
