/* Objects of which only the records are left; see rescue.h. */
#include "rescue.h"

#include "base/encode.h"
#include "base/mem.h"
#include "gateway/chunk_cipher.h"
#include "meta/reencode.h"
#include "meta/witness.h"
#include "storaged/writes.h"

enum {
    RECORDS_MAX = 1 << 21, /* in memory at a time; the largest object has fewer */
    NAMES_BYTES_MAX = 64 << 20,
    SHARE_BITS_MAX = 16,
    COMMIT_WAIT_MS = 500, /* for writes of clients whose records were just listed */
};

/* The objects whose names hash to `share` in the highest `share_bits`. */
struct search {
    struct io *io;
    struct rescue *rescue;
    uint32_t share, share_bits;
    struct candidates all; /* named by bucket id u64, bucket name, '/' and key */
    uint64_t names_bytes;
    bool is_at_copies; /* they come last, when their originals have made them needless */
    struct record_page page;
    struct block_id ids[RECORD_PAGE_MAX];
    enum block_status status[RECORD_PAGE_MAX];
};

static void search_free(struct search *search)
{
    if (search != NULL)
        candidates_deinit(&search->all);
    mem_free(search);
}
DEFINE_AUTO(search, search_free)

static bool is_damage(enum err err)
{
    return err == ERR_CORRUPT || err == ERR_IO || err == ERR_MISMATCH || err == ERR_NOT_FOUND;
}

/* --- gathering --- */

/* ERR_LIMIT: the share is too large. */
static enum err gather_record(struct io *io, struct search *search, const struct drive_id *drive,
                              const struct listed_record *record)
{
    struct block_hint hint;
    uint8_t *memory = NULL;
    enum err err = storage_identify_record(io, node_storage(search->rescue->node), drive, record,
                                           &hint, &memory);
    if (err != OK)
        return is_damage(err) ? OK : err; /* the other shards name the block too */
    AUTO_VALUE(bytes) name = {.max = 2 * META_KEY_BYTES_MAX};
    encode_u64(&name, hint.bucket_id);
    bytes_append(&name, hint.bucket_name);
    bytes_append_byte(&name, '/');
    bytes_append(&name, hint.key);
    uint32_t key_count = search->all.key_count;
    if (hash64_of(bytes_slice(&name)) >> 32 >> (32 - search->share_bits) == search->share)
        candidates_add(&search->all, bytes_slice(&name),
                       &(struct survey_record){.block = record->block,
                                               .block_bytes = record->block_bytes,
                                               .hint = &hint});
    mem_free(memory);
    if (search->all.key_count > key_count)
        search->names_bytes += name.bytes;
    return search->all.count < RECORDS_MAX && search->names_bytes < NAMES_BYTES_MAX ? OK
                                                                                    : ERR_LIMIT;
}

/* An unknown status belongs to a write in progress, unless a key range has failed meanwhile. */
static enum err judge_page(struct io *io, struct search *search)
{
    struct meta_client *meta = search->rescue->meta;
    uint32_t count = search->page.count;
    for (uint32_t i = 0; i < count; i++)
        search->ids[i] = search->page.records[i].block;
    TRY(meta_block_status(io, meta, search->ids, count, search->status));
    for (uint32_t i = 0; i < count; i++) {
        if (search->status[i] != BLOCK_UNKNOWN)
            continue;
        TRY(rescue_check_ranges(io, meta));
        return meta_block_status(io, meta, search->ids, count, search->status);
    }
    return OK;
}

static enum err gather_drive(struct io *io, struct search *search, const struct drive_id *drive)
{
    struct record_page *page = &search->page;
    page->next = (struct block_id){0};
    do {
        enum err err = storage_list_records(io, node_storage(search->rescue->node), drive,
                                            page->next, RECORD_PAGE_MAX, page);
        if (err != OK)
            return is_damage(err) ? OK : err; /* as if the drive were offline */
        if (page->count > 0)
            TRY(judge_page(io, search));
        for (uint32_t i = 0; i < page->count; i++) {
            if (search->status[i] == BLOCK_HELD)
                TRY(gather_record(io, search, drive, &page->records[i]));
        }
    } while (page->next.volume != 0);
    return OK;
}

static enum err gather(struct io *io, struct search *search)
{
    uint32_t count = 0;
    struct drive_id *drives = storage_online_drives(node_storage(search->rescue->node), &count);
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < count; i++)
        err = gather_drive(io, search, &drives[i]);
    mem_free(drives);
    return err;
}

/* --- writes that are not lost --- */

/* The block begins a write that was deleted, or that is live and readable in another volume. */
static enum err is_accounted_for(struct io *io, struct rescue *rescue, const struct object *object,
                                 const struct candidate *first, bool *out_is)
{
    struct key_position position = {object->bucket_id, object->key};
    TRY(meta_block_was_released(io, rescue->meta, position, first->write, out_is));
    if (*out_is || first->ordinal > 0)
        return OK;
    struct block_id physical;
    struct block_ref ref;
    TRY(meta_block_locate(io, rescue->meta, first->write, &physical));
    TRY(meta_block_find(io, rescue->meta, &physical, 1, &ref));
    ref.id = first->write;
    *out_is = ref.bytes > 0 && block_probe(io, rescue->storage, &ref) == OK;
    return OK;
}

static bool has_content(struct io *io, struct rescue *rescue, const struct block_ref *found,
                        const struct block_ref *listed)
{
    if (found->framed != listed->framed)
        return false;
    AUTO(hasher) hasher = hasher_new();
    for (uint32_t offset = 0; offset < found->bytes; offset += BLOCK_READ_BYTES_MAX) {
        AUTO(buf) buf = NULL;
        struct slice data;
        if (rescue_read(io, rescue, found, offset, BLOCK_READ_BYTES_MAX, &buf, &data) != OK)
            return false;
        hasher_update(hasher, data);
    }
    struct hash128 hash = hasher_value(hasher);
    return hash128_equal(&hash, &listed->hash);
}

/* Whether a listed version is readable, and is the same write or has the same bytes, as after a
 * transition. In doubt it is not. */
static bool is_twin(struct io *io, struct rescue *rescue, const struct find *find, uint64_t stamp)
{
    const struct object *found = find->object;
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = stamp};
    AUTO(object) listed = NULL;
    if (meta_version_find(io, rescue->meta, found->bucket_id, found->key, &ref, false, &listed) !=
            OK ||
        listed->layout == LAYOUT_INLINE)
        return false;
    if (listed->layout == LAYOUT_PACKED) /* it may have had a block of its own */
        return found->upload_id == 0 && block_id_equal(listed->write_id, found->write_id) &&
               block_probe(io, rescue->storage, &listed->blocks[0]) == OK;
    bool is_same_write = found->upload_id != 0 ? listed->upload_id == found->upload_id
                                               : block_id_equal(listed->write_id, found->write_id);
    if (!is_same_write && chunks_bytes_of(listed->bytes, listed->encryption) != found->bytes)
        return false;
    for (uint64_t i = 0, offset = 0; offset < listed->bytes; i++) {
        AUTO(extent_page) page = NULL;
        if (meta_object_extents(io, rescue->meta, listed, offset, 1, &page) != OK ||
            page->count == 0 || block_probe(io, rescue->storage, &page->extents[0].ref) != OK)
            return false;
        if (!is_same_write &&
            (i == find->extent_count ||
             !has_content(io, rescue, &find->extents[i].ref, &page->extents[0].ref)))
            return false;
        offset += page->extents[0].bytes;
    }
    return true;
}

/* Only the newest versions are compared; a needless copy is harmless. */
static enum err has_twin(struct io *io, struct rescue *rescue, const struct find *find,
                         bool *out_has)
{
    struct slice key = find->object->key;
    struct list_query query = {.bucket_id = find->object->bucket_id, .prefix = key, .max = 16};
    AUTO(list_page) page = NULL;
    enum err err = meta_version_list(io, rescue->meta, &query, &page);
    *out_has = false;
    for (uint32_t i = 0; err == OK && !*out_has && i < page->count; i++)
        *out_has = slice_equal(page->entries[i].key, key) &&
                   is_twin(io, rescue, find, page->entries[i].stamp);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Whether the write is accounted for, or was rescued before. The find needs no extents yet. */
static enum err is_known(struct io *io, const struct search *search, const struct write *write,
                         const struct find *find, bool *out_is)
{
    const struct candidate *blocks = search->all.blocks;
    *out_is = true;
    for (uint32_t i = write->from; *out_is && i < write->to; i++) {
        if (i == write->from || !block_id_equal(blocks[i].write, blocks[i - 1].write))
            TRY(is_accounted_for(io, search->rescue, find->object, &blocks[i], out_is));
    }
    return *out_is ? OK : rescue_has(io, search->rescue, find, out_is);
}

/* --- offering --- */

static struct block_ref ref_of(const struct candidate *candidate)
{
    return (struct block_ref){
        .id = candidate->block, .bytes = candidate->bytes, .framed = candidate->is_framed};
}

/* ERR_CORRUPT: the block is framed, and its index is unreadable. */
static enum err extent_of(struct io *io, struct rescue *rescue, const struct candidate *block,
                          struct extent *out_extent)
{
    struct block_ref ref = ref_of(block);
    AUTO(frame_index) index = NULL;
    if (ref.framed)
        TRY(rescue_read_frame_index(io, rescue, &ref, 0, &index));
    *out_extent = (struct extent){.ref = ref, .bytes = ref.framed ? index->plain_bytes : ref.bytes};
    return OK;
}

/* ERR_CORRUPT: unreadable. ERR_LOCKED: ciphertext, whose key only the lost metadata had. */
static enum err copy_plaintext(struct io *io, struct rescue *rescue, const struct find *find)
{
    AUTO(buf) buf = NULL;
    struct slice data;
    TRY(rescue_read(io, rescue, &find->extents[0].ref, 0, CHUNK_BYTES, &buf, &data));
    if (find->kind != FIND_PACK && !find->extents[0].ref.framed && chunk_is_ciphertext(data))
        return ERR_LOCKED;
    return rescue_copy(io, rescue, find);
}

static enum err offer_fragment(struct io *io, struct rescue *rescue, const struct find *whole,
                               const struct candidate *block)
{
    struct extent extent;
    enum err err = extent_of(io, rescue, block, &extent);
    if (err != OK)
        return err == ERR_CORRUPT ? OK : err;
    struct object object = {.bucket_id = whole->object->bucket_id,
                            .key = whole->object->key,
                            .bytes = extent.bytes,
                            .layout = LAYOUT_BLOCKS,
                            .write_id = block->block};
    AUTO_VALUE(find)
    find = {.kind = FIND_FRAGMENT,
            .bucket_name = whole->bucket_name,
            .object = &object,
            .part_number = block->part_number,
            .ordinal = block->ordinal};
    find_extend(&find, &extent, 1);
    bool has = false;
    TRY(rescue_has(io, rescue, &find, &has));
    err = has ? OK : copy_plaintext(io, rescue, &find);
    return err == ERR_CORRUPT || err == ERR_LOCKED ? OK : err; /* the caller counts the object */
}

struct assembly {
    struct io *io;
    struct rescue *rescue;
    struct find *find;
    struct object *object;
    bool has_gap;
    enum err err;
};

static void assemble(void *context, const struct candidate *block)
{
    struct assembly *assembly = context;
    struct find *find = assembly->find;
    struct extent extent;
    if (assembly->err != OK)
        return;
    enum err err =
        block != NULL ? extent_of(assembly->io, assembly->rescue, block, &extent) : ERR_CORRUPT;
    if (err != OK) {
        assembly->has_gap = true;
        assembly->err = err == ERR_CORRUPT ? OK : err;
        return;
    }
    if (block->ordinal > 0 && !assembly->has_gap) /* only the last block of a write is short */
        assembly->has_gap = find->extents[find->extent_count - 1].bytes != BLOCK_BYTES_MAX;
    extent.part_number = (uint16_t)block->part_number;
    find_extend(find, &extent, 1);
    assembly->object->bytes += extent.bytes;
}

/* Records do not tell which upload of a repeated part was the last, so the others are kept too. */
static enum err offer_alternatives(struct io *io, const struct search *search,
                                   const struct write *write, const struct find *find)
{
    for (uint32_t i = write->from, used = 0; i < write->to; i++) {
        const struct candidate *block = &search->all.blocks[i];
        if (used < find->extent_count && block_id_equal(block->block, find->extents[used].ref.id))
            used++;
        else
            TRY(offer_fragment(io, search->rescue, find, block));
    }
    return OK;
}

static enum err offer_write(struct io *io, const struct search *search, const struct write *write)
{
    const struct candidate *first = &search->all.blocks[write->from];
    struct slice name = candidates_key(&search->all, first->key);
    struct slice path = slice_skip(name, sizeof(uint64_t));
    size_t slash = slice_find(path, '/');
    struct object object = {.bucket_id = load_u64(name.data),
                            .key = slice_skip(path, slash + 1),
                            .layout = first->upload_id != 0 ? LAYOUT_PARTS : LAYOUT_BLOCKS,
                            .upload_id = first->upload_id,
                            .write_id = first->write};
    AUTO_VALUE(find)
    find = {.kind = object.key.bytes > 0 ? FIND_UNVERIFIED : FIND_PACK,
            .bucket_name = slice_first(path, slash),
            .object = &object};
    find.may_be_copy = slice_starts_with(path, SLICE_LITERAL(RESCUE_BUCKET));
    if (find.may_be_copy != search->is_at_copies)
        return OK;
    bool needless = false;
    TRY(is_known(io, search, write, &find, &needless));
    if (needless)
        return OK;
    struct assembly assembly = {
        .io = io, .rescue = search->rescue, .find = &find, .object = &object};
    bool is_whole =
        candidates_walk_write(&search->all, write, assemble, &assembly) && !assembly.has_gap;
    TRY(assembly.err);
    if (find.kind != FIND_PACK)
        TRY(has_twin(io, search->rescue, &find, &needless));
    if (needless)
        return OK;
    TRY(offer_alternatives(io, search, write, &find));
    enum err err = is_whole ? copy_plaintext(io, search->rescue, &find) : ERR_CORRUPT;
    if (err != ERR_CORRUPT && err != ERR_LOCKED)
        return err;
    (void)rescue_give_up(search->rescue, &find, /* each write comes once */
                         err == ERR_LOCKED ? "its data key is lost" : "data is missing");
    for (uint32_t i = write->from; err == ERR_CORRUPT && i < write->to; i++)
        TRY(offer_fragment(io, search->rescue, &find, &search->all.blocks[i]));
    return OK;
}

static enum err offer_writes(struct io *io, const struct search *search)
{
    const struct candidates *all = &search->all;
    struct write write;
    for (uint32_t at = 0; !search->rescue->is_discarded && at < all->count &&
                          candidates_next_write(all, all->blocks[at].key, &at, &write);)
        TRY(offer_write(io, search, &write));
    return OK;
}

static bool is_readable(void *context, const struct candidate *candidate)
{
    const struct search *search = context;
    struct block_ref ref = ref_of(candidate);
    for (uint32_t offset = 0; offset < ref.bytes; offset += BLOCK_READ_BYTES_MAX) {
        AUTO(buf) buf = NULL;
        struct slice data;
        if (rescue_read(search->io, search->rescue, &ref, offset, BLOCK_READ_BYTES_MAX, &buf,
                        &data) != OK)
            return false;
    }
    return true;
}

static enum err search_share(struct io *io, struct rescue *rescue, uint32_t share,
                             uint32_t share_bits)
{
    AUTO(search) search = mem_new(struct search);
    search->io = io;
    search->rescue = rescue;
    search->share = share;
    search->share_bits = share_bits;
    TRY(gather(io, search));
    if (search->all.count > 0)
        TRY(io_sleep_ms(io, COMMIT_WAIT_MS));
    candidates_sort(&search->all, is_readable, search);
    TRY(offer_writes(io, search));
    search->is_at_copies = true;
    return offer_writes(io, search);
}

/* A share that does not fit into memory is halved, and so are all later ones. */
enum err rescue_records(struct io *io, struct rescue *rescue)
{
    for (uint32_t share = 0, bits = 0; share < 1u << bits && !rescue->is_discarded;) {
        enum err err = search_share(io, rescue, share, bits);
        if (err == ERR_LIMIT && bits < SHARE_BITS_MAX) {
            bits++;
            share *= 2;
            continue;
        }
        TRY(err);
        share++;
    }
    return OK;
}
