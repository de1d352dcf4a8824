/* Random commands against one store and against stores that split (I90 to I93).
 *
 * After each command both have the same result and the same contents, and every block that an owner
 * or a backup needs has a referrer and is on no free list. At the end everything is deleted, and no
 * row may remain. Stamps differ between the two sides, so a version is known by its ETag. */
#include "base/crc.h"
#include "base/hash.h"
#include "meta/features.h"
#include "seeds.h"
#include "split_fixture.h"
#include "state_references.h"

#include <inttypes.h>

FIXTURE_SERVER

enum {
    KEYS_PER_BUCKET = 4,
    KEY_COUNT = BUCKET_COUNT * KEYS_PER_BUCKET,
    BLOCKS_MAX = 2048,
    BLOCK_BYTES = 100,
    INLINE_BYTES = 2000,
    FILLERS_PER_KEY = 180, /* so that a cleanup takes several steps */
    STEPS = 400,
    SEEDS_DEFAULT = 6,
};
enum side { SPLIT, SINGLE, SIDES };

struct blocks {
    bool has[BLOCKS_MAX];
};

struct model {
    uint64_t seed, random;
    struct cluster sides[SIDES];
    uint32_t serial, block_count;
    struct key {
        uint64_t uploads[SIDES];
        uint64_t parts[SIDES][3]; /* by number - 1 */
        uint64_t intents[SIDES];
        struct block_use staged;
    } keys[KEY_COUNT];
    struct {
        uint64_t intent;
        unsigned key;
        struct block_use use;
    } pack;            /* only the side that splits packs */
    bool lists_shared; /* by the feature level */
    bool copies_parts;
    uint32_t shared_part_count;
    struct blocks freed;
    struct blocks released;    /* listed as shared, and no group referred to it any more */
    struct blocks once_shared; /* by a copy or as a pack; any other block must be freed */
    struct blocks referred;    /* at some time */
    struct {
        bool is_enabled;
        unsigned next_key;
        uint64_t through[STORES_MAX];
        struct blocks taking, complete;
    } backup;
};

static unsigned draw(struct model *model, unsigned count)
{
    model->random = model->random * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(model->random >> 33) % count;
}

static struct key_position position_of(unsigned key)
{
    return (struct key_position){1 + key / KEYS_PER_BUCKET,
                                 slice_of(&"bdfh"[key % KEYS_PER_BUCKET], 1)};
}
#define AT(number) .bucket_id = position_of(number).bucket_id, .key = position_of(number).key

static struct store *owner(struct model *model, enum side side, unsigned key)
{
    return cluster_owner(&model->sides[side], position_of(key));
}

static struct store *any_store(struct model *model)
{
    return &model->sides[SPLIT].stores[draw(model, model->sides[SPLIT].count)];
}

static struct row_key rows_of(enum row_table table, unsigned key)
{
    struct row_key prefix = row_key_current(position_of(key).bucket_id, position_of(key).key);
    prefix.data[0] = (uint8_t)table;
    return prefix;
}

static struct block_use new_block(struct model *model, uint32_t bytes)
{
    assert_true(model->block_count < BLOCKS_MAX);
    return block_use_of(model->block_count++, bytes);
}

static struct object_etag new_etag(struct model *model)
{
    struct object_etag etag = {0};
    model->serial++;
    store_u32(etag.md5, model->serial);
    return etag;
}

/* --- what an owner has --- */

struct contents {
    struct bytes text; /* the same on both sides */
    struct blocks *blocks;
};

static void add_blocks(struct contents *contents, struct slice blocks, bool is_compared)
{
    for (uint32_t i = 0; i < row_block_count(blocks); i++)
        contents->blocks->has[row_block(blocks, i).id.sequence] = true;
    if (is_compared)
        bytes_append(&contents->text, blocks);
}

static void add_parts(struct contents *contents, struct store *store, uint64_t upload)
{
    FOR_EACH_ROW (store, row_key_1(TABLE_PART, upload)) {
        struct part_row part;
        EXPECT_OK(part_row_decode(kv_iterator_value(row), &part));
        add_blocks(contents, part.blocks, true);
    }
}

/* Only the parts that the manifest names: the others wait for a job. */
static void add_manifest(struct contents *contents, struct store *store, uint64_t manifest)
{
    FOR_EACH_ROW (store, row_key_1(TABLE_MANIFEST, manifest)) {
        struct manifest_row segment;
        EXPECT_OK(manifest_row_decode(kv_iterator_value(row), &segment));
        for (uint32_t i = 0; i < segment.count; i++) {
            AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
            struct row_key key = row_key_part(manifest, segment.parts[i].number);
            struct part_row part;
            EXPECT_OK(read_row(the_lane(), store->state, &key, &value));
            EXPECT_OK(part_row_decode(bytes_slice(&value), &part));
            add_blocks(contents, part.blocks, true);
        }
    }
}

static uint32_t crc_of(struct store *store, unsigned key, const struct version_row *version)
{
    if (version->layout == LAYOUT_PACKED || version->bytes == 0)
        return version->pack.crc;
    if (version->body.bytes > 0)
        return crc32c_update(0, version->body);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key at = row_key_2(TABLE_INLINE, position_of(key).bucket_id, version->stamp);
    struct slice stored;
    EXPECT_OK(read_row(the_lane(), store->state, &at, &value));
    EXPECT_OK(bytes_row_decode(bytes_slice(&value), &stored));
    return crc32c_update(0, stored);
}

static void add_versions(struct contents *contents, struct store *store, enum row_table table,
                         unsigned key)
{
    FOR_EACH_ROW (store, rows_of(table, key)) {
        struct version_row version;
        EXPECT_OK(version_row_decode(kv_iterator_value(row), &version));
        uint64_t fields[] = {table,
                             version.is_marker,
                             version.bytes,
                             version.storage_class,
                             load_u32(version.etag.md5),
                             layout_is_small(version.layout) ? crc_of(store, key, &version) : 0};
        bytes_append(&contents->text, slice_of(fields, sizeof fields));
        add_blocks(contents, version.blocks, version.layout != LAYOUT_PACKED);
        if (version.layout == LAYOUT_PARTS)
            add_manifest(contents, store, version.manifest);
    }
}

static struct bytes read_key(struct model *model, enum side side, unsigned key,
                             struct blocks *blocks)
{
    struct store *store = owner(model, side, key);
    struct contents contents = {.text = {.max = 1 << 20}, .blocks = blocks};
    add_versions(&contents, store, TABLE_CURRENT, key);
    add_versions(&contents, store, TABLE_HISTORY, key);
    FOR_EACH_ROW (store, rows_of(TABLE_UPLOAD, key)) {
        bytes_append_byte(&contents.text, TABLE_UPLOAD);
        add_parts(&contents, store, model->keys[key].uploads[side]);
    }
    return contents.text;
}

static void note_blocks(struct model *model, unsigned key, struct blocks *blocks)
{
    struct bytes text = read_key(model, SPLIT, key, blocks);
    bytes_deinit(&text);
}

/* The version at this place among those of the key, newest first. Borrows from *value. */
static bool find_version(struct store *store, unsigned key, unsigned place, struct bytes *value,
                         struct version_row *out_row)
{
    for (enum row_table table = TABLE_CURRENT; table <= TABLE_HISTORY; table++) {
        FOR_EACH_ROW (store, rows_of(table, key)) {
            if (place-- > 0)
                continue;
            bytes_append(value, kv_iterator_value(row));
            EXPECT_OK(version_row_decode(bytes_slice(value), out_row));
            return true;
        }
    }
    return false;
}

static uint64_t stamp_at(struct model *model, enum side side, unsigned key, unsigned place)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct version_row row;
    return find_version(owner(model, side, key), key, place, &value, &row) ? row.stamp : 0;
}

/* --- the checks --- */

/* As the collector, which asks every group about a shared block. */
static void collect_shared(struct model *model, struct store *store, struct free_entry entry)
{
    struct cluster *cluster = &model->sides[SPLIT];
    bool is_referenced = false;
    bool is_cleaning = false;
    for (struct store *other = cluster->stores; other < cluster->stores + cluster->count; other++) {
        struct block_references found;
        EXPECT_OK(state_references_find(the_lane(), other->state, &entry.block, 1, &found));
        is_referenced |= found.ref.bytes > 0;
        is_cleaning |= store_bounds(other)->is_cleaning;
    }
    if (is_referenced && is_cleaning)
        return;
    model->released.has[entry.block.sequence] |= !is_referenced;
    EXPECT_OK(
        store_propose(cluster, store, COMMAND(FREE_DONE, .free_done = {&entry.position, 1})).err);
}

static void collect(struct model *model, struct store *store)
{
    AUTO(free_page) page = NULL;
    EXPECT_OK(state_free_list(the_lane(), store->state, 0, BLOCKS_MAX, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        uint64_t sequence = page->entries[i].block.sequence;
        if (page->entries[i].is_shared) {
            collect_shared(model, store, page->entries[i]);
            continue;
        }
        if (model->freed.has[sequence])
            fail_msg("seed %" PRIu64 ": block %" PRIu64 " is freed twice", model->seed, sequence);
        model->freed.has[sequence] = true;
        EXPECT_OK(store_propose(&model->sides[SPLIT], store,
                                COMMAND(FREE_DONE, .free_done = {&page->entries[i].position, 1}))
                      .err);
    }
}

static void check(struct model *model)
{
    struct blocks needed = model->backup.complete;
    struct blocks unused;
    for (unsigned key = 0; key < KEY_COUNT; key++) {
        AUTO_VALUE(bytes) split = read_key(model, SPLIT, key, &needed);
        AUTO_VALUE(bytes) single = read_key(model, SINGLE, key, &unused);
        if (!slice_equal(bytes_slice(&split), bytes_slice(&single)))
            fail_msg("seed %" PRIu64 ": key %u differs", model->seed, key);
        if (model->keys[key].intents[SPLIT] != 0)
            needed.has[model->keys[key].staged.ref.id.sequence] = true;
    }
    if (model->pack.intent != 0)
        needed.has[model->pack.use.ref.id.sequence] = true;
    struct blocks referred = {0};
    struct blocks freed = model->freed;
    for (uint32_t i = 0; i < model->sides[SPLIT].count; i++) {
        struct store *store = &model->sides[SPLIT].stores[i];
        FOR_EACH_ROW (store, row_key_table(TABLE_REFERRER)) {
            uint64_t id[2];
            EXPECT_OK(row_key_read_numbers(slice_first(kv_iterator_key(row), 1 + sizeof id),
                                           TABLE_REFERRER, 2, id));
            referred.has[id[1]] = model->referred.has[id[1]] = true;
        }
        AUTO(free_page) page = NULL;
        EXPECT_OK(state_free_list(the_lane(), store->state, 0, BLOCKS_MAX, &page));
        for (uint32_t j = 0; j < page->count; j++)
            freed.has[page->entries[j].block.sequence] |= !page->entries[j].is_shared;
    }
    for (uint32_t i = 0; i < model->block_count; i++)
        if ((needed.has[i] || model->backup.taking.has[i]) && (freed.has[i] || !referred.has[i]))
            fail_msg("seed %" PRIu64 ": block %u is lost", model->seed, i);
}

/* --- commands --- */

/* Any other group must refuse it first. Returns the stamp of the result; 0 after an error. */
static uint64_t run(struct model *model, enum side side, const struct command *command)
{
    struct cluster *cluster = &model->sides[side];
    struct key_position position;
    struct store *other = any_store(model);
    assert_true(command_position(command, &position));
    if (side == SPLIT && !state_owns(other->state, position))
        assert_int_equal(store_propose(cluster, other, command).err, ERR_MOVED);
    struct result result = cluster_propose(cluster, command);
    if (result.err != OK)
        fail_msg("seed %" PRIu64 ": command %d failed with %d", model->seed, command->type,
                 result.err);
    return result.written.stamp;
}
#define FOR_EACH_SIDE for (enum side side = SPLIT; side < SIDES; side++)

static void put_inline(struct model *model, unsigned key)
{
    uint8_t data[INLINE_BYTES] = {0};
    struct command_put put = {AT(key), .etag = new_etag(model), .bytes = sizeof data,
                              .inline_bytes = slice_of(data, sizeof data)};
    store_u32(data, model->serial);
    FOR_EACH_SIDE
        run(model, side, COMMAND(OBJECT_PUT, .put = put));
}

/* Ends the key's intent, if it has one. */
static void put_blocks(struct model *model, unsigned key)
{
    struct key *state = &model->keys[key];
    struct block_use uses[] = {new_block(model, BLOCK_BYTES), state->staged};
    struct command_put put = {AT(key), .etag = new_etag(model), .uses = uses,
                              .use_count = state->intents[SPLIT] != 0 ? 2 : 1};
    put.bytes = (uint64_t)put.use_count * BLOCK_BYTES;
    FOR_EACH_SIDE {
        put.intent = state->intents[side];
        state->intents[side] = 0;
        run(model, side, COMMAND(OBJECT_PUT, .put = put));
    }
}

static uint64_t stage(struct model *model, enum side side, unsigned key, uint64_t intent,
                      struct block_use use)
{
    return run(model, side,
               COMMAND(BLOCK_STAGE_KEYED, .stage = {AT(key), .intent = intent, .use = use}));
}

static void drop(struct model *model, enum side side, unsigned key, uint64_t *intent)
{
    run(model, side, COMMAND(INTENT_DROP_KEYED, .keyed_intent = {AT(key), .intent = *intent}));
    *intent = 0;
}

static void stage_or_drop(struct model *model, unsigned key)
{
    struct key *state = &model->keys[key];
    if (state->intents[SPLIT] == 0)
        state->staged = new_block(model, BLOCK_BYTES);
    FOR_EACH_SIDE {
        if (state->intents[side] == 0)
            state->intents[side] = stage(model, side, key, 0, state->staged);
        else
            drop(model, side, key, &state->intents[side]);
    }
}

/* Only the owners renew, so the foreign copies of the intents grow old. */
static void let_time_pass(struct model *model)
{
    for (unsigned half = 0; half < 2; half++) {
        FOR_EACH_SIDE {
            for (unsigned key = 0; key < KEY_COUNT; key++)
                if (model->keys[key].intents[side] != 0)
                    run(model, side,
                        COMMAND(
                            INTENT_RENEW_KEYED,
                            .keyed_intent = {AT(key), .intent = model->keys[key].intents[side]}));
            cluster_tick(&model->sides[side], INTENT_IDLE_MS / 2);
        }
    }
    model->pack.intent = 0; /* has expired */
}

static void delete_version(struct model *model, unsigned key, unsigned place)
{
    FOR_EACH_SIDE {
        struct version_ref ref = {VERSION_STAMPED, stamp_at(model, side, key, place)};
        run(model, side, COMMAND(VERSION_DELETE, .delete = {AT(key), .ref = ref}));
    }
}

static void copy(struct model *model, unsigned from, unsigned key)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct version_row source;
    if (!find_version(owner(model, SPLIT, from), from, 0, &value, &source) || source.is_marker)
        return;
    struct command command = {.type = COMMAND_OBJECT_COPY_CLASS,
                              .copy = {AT(key), .source_bucket_id = position_of(from).bucket_id,
                                       .source_key = position_of(from).key,
                                       .source_stamp = source.stamp,
                                       .storage_class = source.storage_class}};
    if (source.storage_class == STORAGE_CLASS_STANDARD)
        command.type = COMMAND_OBJECT_COPY;
    if (owner(model, SPLIT, from) != owner(model, SPLIT, key)) {
        assert_int_equal(cluster_propose(&model->sides[SPLIT], &command).err, ERR_MOVED);
        return;
    }
    note_blocks(model, from, &model->once_shared);
    FOR_EACH_SIDE {
        command.copy.source_stamp = stamp_at(model, side, from, 0);
        run(model, side, &command);
    }
}

static void put_part(struct model *model, unsigned key)
{
    struct key *state = &model->keys[key];
    struct block_use use = new_block(model, BLOCK_BYTES);
    struct command_put put = {AT(key), .part_number = 1 + draw(model, 3), .bytes = BLOCK_BYTES,
                              .uses = &use, .use_count = 1};
    FOR_EACH_SIDE {
        if (state->uploads[side] == 0)
            state->uploads[side] = run(model, side, COMMAND(UPLOAD_CREATE, .upload = {AT(key)}));
        put.upload_id = state->uploads[side];
        state->parts[side][put.part_number - 1] = run(model, side, COMMAND(PART_PUT, .put = put));
    }
}

/* Describe the first part of the newest version of `from`, or all of one without parts. */
static bool describe_source(struct model *model, enum side side, unsigned from,
                            struct part_copy *copy, uint8_t *out_class)
{
    struct store *store = owner(model, side, from);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct version_row source;
    if (!find_version(store, from, 0, &value, &source) || !version_row_has_blocks(&source))
        return false;
    struct manifest_row segment = {.parts = {{.bytes = source.bytes}}};
    FOR_EACH_ROW (store, row_key_1(TABLE_MANIFEST, source.manifest))
        EXPECT_OK(manifest_row_decode(kv_iterator_value(row), &segment));
    copy->source_bucket_id = position_of(from).bucket_id;
    copy->source_key = position_of(from).key;
    copy->source_stamp = source.stamp;
    copy->source_serial = version_row_serial(&source);
    copy->source_part_number = segment.parts[0].number;
    copy->source_part_id = segment.parts[0].id;
    copy->bytes = segment.parts[0].bytes;
    *out_class = source.storage_class;
    return true;
}

static void copy_part(struct model *model, unsigned from, unsigned key)
{
    struct key *state = &model->keys[key];
    struct command command = {.type = COMMAND_PART_COPY,
                              .part_copy = {AT(key), .part_number = 1 + draw(model, 3)}};
    bool is_apart = owner(model, SPLIT, from) != owner(model, SPLIT, key);
    if (state->uploads[SPLIT] == 0)
        put_part(model, key);
    FOR_EACH_SIDE {
        uint8_t storage_class = 0;
        command.part_copy.upload_id = state->uploads[side];
        if (!describe_source(model, side, from, &command.part_copy, &storage_class))
            return;
        if (is_apart || storage_class != STORAGE_CLASS_STANDARD) {
            assert_int_equal(cluster_propose(&model->sides[side], &command).err,
                             is_apart ? ERR_MOVED : ERR_STALE);
            return;
        }
        state->parts[side][command.part_copy.part_number - 1] = run(model, side, &command);
    }
    note_blocks(model, from, &model->once_shared);
    model->shared_part_count++;
}

/* Part 3 is left over. Without another part the upload is aborted. */
static void end_upload(struct model *model, unsigned key)
{
    struct key *state = &model->keys[key];
    struct object_etag etag = new_etag(model);
    for (enum side side = SPLIT; side < SIDES && state->uploads[side] != 0; side++) {
        struct part_name parts[2];
        struct command_complete complete = {AT(key), .upload_id = state->uploads[side],
                                            .parts = parts, .etag = etag};
        for (uint32_t number = 1; number <= 2; number++)
            if (state->parts[side][number - 1] != 0)
                parts[complete.part_count++] =
                    (struct part_name){number, state->parts[side][number - 1]};
        if (complete.part_count > 0)
            run(model, side, COMMAND(UPLOAD_COMPLETE, .complete = complete));
        else
            run(model, side,
                COMMAND(UPLOAD_ABORT, .upload = {AT(key), .upload_id = complete.upload_id}));
        state->uploads[side] = 0;
        memset(state->parts[side], 0, sizeof state->parts[side]);
    }
}

/* Copy part 1 of a multipart version to another class. Unless that completes the move, the intent
 * keeps the copy until it is dropped or a put ends it. */
static void relocate_part(struct model *model, unsigned key)
{
    struct key *state = &model->keys[key];
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct version_row version;
    if (state->intents[SPLIT] != 0 ||
        !find_version(owner(model, SPLIT, key), key, 0, &value, &version) ||
        version.layout != LAYOUT_PARTS)
        return;
    stage_or_drop(model, key);
    struct block_use use = new_block(model, BLOCK_BYTES);
    struct relocation relocation = {
        .reason = {AT(key), .kind = EXPIRE_CURRENT, .rules_hash = hash128_of(LIFECYCLE_RULES)},
        .to_class = STORAGE_CLASS_GLACIER,
        .part_number = 1,
        .blocks = &use.ref.id,
        .block_count = 1};
    bool finishes = draw(model, 2) == 0;
    enum err errs[SIDES];
    FOR_EACH_SIDE {
        struct command command = {.type = COMMAND_RELOCATE, .relocate = relocation};
        command.relocate.intent = stage(model, side, key, state->intents[side], use);
        command.relocate.reason.stamp = stamp_at(model, side, key, 0);
        errs[side] = cluster_propose(&model->sides[side], &command).err;
        command.relocate.part_number = command.relocate.block_count = 0;
        if (finishes && cluster_propose(&model->sides[side], &command).err == OK)
            state->intents[side] = 0;
    }
    assert_int_equal(errs[SPLIT], errs[SINGLE]);
}

/* Offer the newest versions of the bucket to the open pack, as a packer that knows of no split. */
static void pack(struct model *model, unsigned key)
{
    if (model->pack.intent == 0) {
        model->pack.key = key;
        model->pack.use = new_block(model, KEYS_PER_BUCKET * INLINE_BYTES);
        model->pack.intent = stage(model, SPLIT, key, 0, model->pack.use);
        model->once_shared.has[model->pack.use.ref.id.sequence] = true;
    }
    struct pack_member members[KEYS_PER_BUCKET];
    struct pack_commit commit = {.bucket_id = position_of(model->pack.key).bucket_id,
                                 .intent = model->pack.intent,
                                 .block = model->pack.use.ref.id,
                                 .members = members};
    unsigned first = model->pack.key - model->pack.key % KEYS_PER_BUCKET;
    for (unsigned i = 0; i < KEYS_PER_BUCKET; i++) {
        unsigned member = first + (key + i) % KEYS_PER_BUCKET;
        struct store *store = owner(model, SPLIT, member);
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        struct version_row row;
        if (find_version(store, member, 0, &value, &row) && row.bytes == INLINE_BYTES)
            members[commit.count++] = (struct pack_member){position_of(member).key,
                                                           row.stamp,
                                                           INLINE_BYTES,
                                                           {.crc = crc_of(store, member, &row)},
                                                           0};
    }
    if (commit.count > 0) {
        struct cluster *cluster = &model->sides[SPLIT];
        struct key_position position = {commit.bucket_id, members[0].key};
        bool has_intent = cluster_owner(cluster, position) == owner(model, SPLIT, model->pack.key);
        assert_int_equal(cluster_propose(cluster, COMMAND(PACK_COMMIT, .pack = commit)).err,
                         has_intent ? OK : ERR_STALE_EPOCH);
    }
    if (draw(model, 3) == 0)
        drop(model, SPLIT, model->pack.key, &model->pack.intent);
}

/* Snapshot the next group of a sweep. A complete set releases the holds of its predecessor. */
static void back_up(struct model *model)
{
    struct cluster *cluster = &model->sides[SPLIT];
    struct store *store = owner(model, SPLIT, model->backup.next_key);
    model->backup.through[store - cluster->stores] = state_position(store->state).index;
    for (;
         model->backup.next_key < KEY_COUNT && owner(model, SPLIT, model->backup.next_key) == store;
         model->backup.next_key++) {
        note_blocks(model, model->backup.next_key, &model->backup.taking);
    }
    if (model->backup.next_key < KEY_COUNT)
        return;
    model->backup.complete = model->backup.taking;
    model->backup.taking = (struct blocks){0};
    model->backup.next_key = 0;
    for (uint32_t i = 0; i < cluster->count; i++)
        EXPECT_OK(store_propose(cluster, &cluster->stores[i],
                                COMMAND(HOLDS, .holds = {HOLDS_RELEASE, model->backup.through[i]}))
                      .err);
}

static void split(struct model *model, unsigned key)
{
    struct key_position at = position_of(key);
    if (key % KEYS_PER_BUCKET == 0 && draw(model, 2) == 0)
        at.key.bytes = 0;
    const struct bounds *bounds = store_bounds(cluster_owner(&model->sides[SPLIT], at));
    if (model->sides[SPLIT].count < STORES_MAX && !bounds->is_cleaning &&
        key_position_compare(at, key_bound_position(&bounds->range.start)) > 0)
        (void)cluster_split(&model->sides[SPLIT], at);
}

static void release_replaced(struct cluster *cluster, struct store *store, uint64_t through)
{
    EXPECT_OK(
        store_propose(cluster, store, COMMAND(HOLDS, .holds = {HOLDS_RELEASE_REPLACED, through}))
            .err);
}

static void maintain(struct model *model, struct store *store)
{
    struct cluster *cluster = &model->sides[SPLIT];
    unsigned choice = draw(model, 8);
    if (choice < 4 && store_bounds(store)->is_cleaning) {
        EXPECT_OK(store_propose(cluster, store, COMMAND(CLEANUP)).err);
    } else if (choice < 6) {
        EXPECT_OK(store_propose(cluster, store, COMMAND(EXPAND)).err);
    } else if (choice < 7) {
        release_replaced(cluster, store, state_position(store->state).index * 3 / 4);
        collect(model, store);
    } else {
        state_free(store->state);
        EXPECT_OK(state_open(the_lane(), store->kv, &store->state));
    }
}

/* The commands dwell on a few neighbouring keys, which a split then separates. */
static void step(struct model *model, unsigned number)
{
    unsigned key = (number / 40 * 5 + (unsigned)model->seed + draw(model, 4)) % KEY_COUNT;
    unsigned choice = draw(model, 100);
    if (choice < 8) {
        put_inline(model, key);
    } else if (choice < 15) {
        put_blocks(model, key);
    } else if (choice < 19) {
        stage_or_drop(model, key);
    } else if (choice < 22) {
        FOR_EACH_SIDE
            run(model, side, COMMAND(OBJECT_DELETE, .delete = {AT(key)}));
    } else if (choice < 28) {
        delete_version(model, key, draw(model, 2));
    } else if (choice < 46) {
        copy(model, (key + KEY_COUNT - 2 + draw(model, 5)) % KEY_COUNT, key);
    } else if (choice < 56 && model->copies_parts) {
        copy_part(model, (key + KEY_COUNT - 1 + draw(model, 3)) % KEY_COUNT, key);
    } else if (choice < 58) {
        put_part(model, key);
    } else if (choice < 65) {
        end_upload(model, key);
    } else if (choice < 69) {
        relocate_part(model, key);
    } else if (choice < 75) {
        pack(model, key);
    } else if (choice < 78) {
        if (number % 40 >= 20)
            split(model, key);
    } else if (choice < 82) {
        if (model->backup.is_enabled)
            back_up(model);
    } else if (choice < 99 || draw(model, 2) == 0) {
        maintain(model, any_store(model));
    } else {
        let_time_pass(model);
    }
}

/* --- a run --- */

static void put_or_delete_fillers(struct model *model, bool puts)
{
    for (unsigned key = 0; key < KEY_COUNT; key++) {
        for (unsigned i = 0; i < FILLERS_PER_KEY && position_of(key).bucket_id != VERSIONED_BUCKET;
             i++) {
            uint8_t name[] = {position_of(key).key.data[0], (uint8_t)(1 + i)};
            uint64_t bucket_id = position_of(key).bucket_id;
            struct slice filler = slice_of(name, sizeof name);
            run(model, SPLIT,
                puts ? COMMAND(OBJECT_PUT, .put = {.bucket_id = bucket_id, .key = filler})
                     : COMMAND(OBJECT_DELETE, .delete = {.bucket_id = bucket_id, .key = filler}));
        }
    }
}

static void delete_everything(struct model *model)
{
    if (model->pack.intent != 0)
        drop(model, SPLIT, model->pack.key, &model->pack.intent);
    for (unsigned key = 0; key < KEY_COUNT; key++) {
        if (model->keys[key].intents[SPLIT] != 0)
            stage_or_drop(model, key);
        end_upload(model, key);
        while (stamp_at(model, SPLIT, key, 0) != 0)
            delete_version(model, key, 0);
        check(model);
    }
}

static void expect_nothing_remains(struct model *model)
{
    static const enum row_table tables[] = {TABLE_CURRENT,
                                            TABLE_HISTORY,
                                            TABLE_NULL,
                                            TABLE_INLINE,
                                            TABLE_UPLOAD,
                                            TABLE_PART,
                                            TABLE_MANIFEST,
                                            TABLE_MANIFEST_REFERRER,
                                            TABLE_REFERRER,
                                            TABLE_INTENT,
                                            TABLE_INTENT_BLOCK,
                                            TABLE_FREE,
                                            TABLE_HELD,
                                            TABLE_PACK,
                                            TABLE_PACK_QUEUE,
                                            TABLE_REPACK_QUEUE,
                                            TABLE_CLEANUP,
                                            TABLE_SHARED_BLOCK,
                                            TABLE_SHARED_MANIFEST,
                                            TABLE_REPLACED};
    struct cluster *cluster = &model->sides[SPLIT];
    for (struct store *store = cluster->stores; store < cluster->stores + cluster->count; store++) {
        (void)store_clean(cluster, store);
        release_replaced(cluster, store, UINT64_MAX);
        store_run_jobs(cluster, store);
        check(model);
    }
    for (struct store *store = cluster->stores; store < cluster->stores + cluster->count; store++) {
        struct meta_holds holds = {0};
        for (bool more = true; more;) {
            EXPECT_OK(
                store_propose(cluster, store, COMMAND(HOLDS, .holds = {HOLDS_DISABLE, 0})).err);
            EXPECT_OK(state_holds_find(the_lane(), store->state, &holds, &more));
        }
        assert_int_equal(holds.blocks, 0);
        collect(model, store);
        for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++)
            if (store_count_rows(store, tables[i]) > 0)
                fail_msg("seed %" PRIu64 ": table %#x is not empty", model->seed, tables[i]);
    }
    for (uint32_t i = 0; i < model->block_count; i++) {
        bool is_excused =
            model->once_shared.has[i] && (model->released.has[i] || !model->lists_shared);
        if (model->referred.has[i] && !is_excused && !model->freed.has[i]) /* I190 */
            fail_msg("seed %" PRIu64 ": block %u was never freed", model->seed, i);
    }
}

/* Returns the number of splits. */
static uint32_t run_seed(uint64_t seed, bool copies_parts, uint32_t *shared_part_count)
{
    struct model *model = mem_new(struct model);
    model->seed = model->random = seed;
    model->copies_parts = copies_parts;
    FOR_EACH_SIDE
        cluster_init(&model->sides[side]);
    uint8_t suspended = VERSIONING_SUSPENDED; /* for the rows of "null" versions */
    for (enum side side = SPLIT; side < SIDES && seed % 4 == 1; side++)
        cluster_configure(&model->sides[side], VERSIONED_BUCKET, BUCKET_CONFIG_VERSIONING,
                          slice_of(&suspended, 1));
    uint8_t level = seed % 5 == 0 ? FEATURE_LEVEL_10 : FEATURE_LEVEL_11;
    if (copies_parts)
        level = FEATURE_SHARED_PARTS;
    model->lists_shared = level_has(level, FEATURE_INCREMENTAL_GC);
    struct command_setting setting = {.kind = SETTING_FEATURE_LEVEL, .value = slice_of(&level, 1)};
    EXPECT_OK(cluster_propose(&model->sides[SPLIT], COMMAND(SETTING_PUT, .setting = setting)).err);
    model->backup.is_enabled = seed % 2 == 0;
    if (model->backup.is_enabled)
        EXPECT_OK(
            cluster_propose(&model->sides[SPLIT], COMMAND(HOLDS, .holds = {HOLDS_ENABLE, 0})).err);
    bool has_fillers = seed % 3 == 0;
    if (has_fillers)
        put_or_delete_fillers(model, true);
    for (unsigned number = 0; number < STEPS; number++) {
        step(model, number);
        check(model);
    }
    delete_everything(model);
    if (has_fillers)
        put_or_delete_fillers(model, false);
    expect_nothing_remains(model);
    *shared_part_count += model->shared_part_count;
    uint32_t splits = model->sides[SPLIT].count - 1;
    FOR_EACH_SIDE
        cluster_deinit(&model->sides[side]);
    mem_free(model);
    return splits;
}

static void splitting_stores_behave_like_one_and_lose_no_block(void **unused)
{
    (void)unused;
    uint32_t splits = 0;
    uint32_t shared_parts = 0;
    SEEDS_EACH (seed, SEEDS_DEFAULT) {
        splits += run_seed(seed, false, &shared_parts);
        splits += run_seed(seed, true, &shared_parts);
    }
    print_message("splits=%u shared_parts=%u\n", splits, shared_parts);
    assert_true(shared_parts > 0);
    assert_true(splits > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(splitting_stores_behave_like_one_and_lose_no_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
