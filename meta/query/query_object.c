/* See query_object.h. */
#include "query_object.h"

#include "list_builder.h"
#include "meta/chunks.h"
#include "meta/list_details.h"
#include "prefix_locks.h"
#include "state_rewrap.h"
#include "state_snapshot.h"
#include "state_split.h"

/* --- one object --- */

static bool has_rename_fields(const struct object *object)
{
    return object->renamed_ms != 0 || object->has_rename_lock;
}

static bool has_site_fields(const struct object *object)
{
    return object->serial != 0 || version_replication_is_set(&object->replication);
}

/* All but the blocks. */
static void walk_object(struct codec *codec, struct object *object)
{
    codec_slice(codec, &object->key, META_KEY_BYTES_MAX);
    codec_number(codec, &object->bucket_id, UINT64_MAX);
    codec_number(codec, &object->stamp, UINT64_MAX);
    CODEC_NUMBER(codec, object->has_id, 1);
    CODEC_NUMBER(codec, object->is_marker, 1);
    CODEC_NUMBER(codec, object->shows_id, 1);
    codec_lock(codec, &object->lock);
    codec_number(codec, &object->modified_ms, UINT64_MAX);
    codec_number(codec, &object->bytes, UINT64_MAX);
    codec_etag(codec, &object->etag);
    codec_checksum(codec, &object->checksum);
    codec_slice(codec, &object->attributes, META_ATTRIBUTES_BYTES_MAX);
    codec_slice(codec, &object->tags, META_TAGS_BYTES_MAX);
    codec_slice(codec, &object->acl, META_ACL_BYTES_MAX);
    CODEC_NUMBER(codec, object->storage_class, STORAGE_CLASS_COUNT - 1);
    codec_slice(codec, &object->encryption, META_ENCRYPTION_BYTES_MAX);
    CODEC_NUMBER(codec, object->layout, LAYOUT_PACKED);
    if (object->layout == LAYOUT_PACKED)
        codec_pack_slot(codec, &object->pack);
    codec_number(codec, &object->upload_id, UINT64_MAX);
    codec_number(codec, &object->manifest, UINT64_MAX);
    codec_number(codec, &object->write_id.volume, UINT64_MAX);
    codec_number(codec, &object->write_id.sequence, UINT64_MAX);
    codec_slice(codec, &object->inline_bytes, META_INLINE_ENCRYPTED_BYTES_MAX);
    /* Hosts of earlier releases know only the fields above; these need feature level 11. */
    if (!codec_continues(codec, has_rename_fields(object) || has_site_fields(object)))
        return;
    codec_number(codec, &object->renamed_ms, UINT64_MAX);
    CODEC_NUMBER(codec, object->has_rename_lock, 1);
    bool continues = codec_continues(codec, has_site_fields(object));
    if (continues) {
        codec_number(codec, &object->serial, UINT64_MAX);
        codec_version_replication(codec, &object->replication);
    }
    if (!(continues ? has_site_fields(object) : has_rename_fields(object)))
        codec_fail(codec);
}

/* Readers index the inline bytes, or the pack, by the size of the object. */
static bool is_consistent(const struct object *object, bool inline_too)
{
    if (object->layout == LAYOUT_PACKED)
        return object->block_count == 1 &&
               pack_slot_fits(&object->pack, object->bytes, object->encryption, &object->blocks[0]);
    if (!inline_too || object->layout != LAYOUT_INLINE || object->bytes == 0)
        return object->layout != 0;
    if (object->bytes > META_INLINE_ENCRYPTED_BYTES_MAX)
        return false;
    bool encrypted = object->encryption.bytes > 0;
    return object->inline_bytes.bytes ==
           (encrypted ? chunks_stored_bytes(object->bytes) : object->bytes);
}

static struct key_position object_find_position(const void *argument)
{
    const struct object_find_query *query = argument;
    return (struct key_position){query->bucket_id, query->key};
}

static enum err object_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct object_find_query *query = argument;
    struct prefix_locks *locks = state_prefix_locks(state);
    uint64_t begun = prefix_locks_begin_read(locks);
    enum err err = state_object_resume(lane, state, query->bucket_id, query->key, &query->ref,
                                       query->inline_too, &query->found, &query->object);
    if (prefix_locks_end_read(locks, begun, object_find_position(query), MATCH_KEY) == OK)
        return err;
    object_free(TAKE(query->object));
    return ERR_LOCKED;
}

static void object_find_arguments(struct codec *codec, void *argument)
{
    struct object_find_query *query = argument;
    codec_number(codec, &query->bucket_id, UINT64_MAX);
    query_slice(codec, &query->key);
    CODEC_NUMBER(codec, query->ref.choice, VERSION_IN_SNAPSHOT);
    codec_number(codec, &query->ref.stamp, UINT64_MAX);
    CODEC_NUMBER(codec, query->inline_too, 1);
}

static void object_find_results(struct codec *codec, void *argument)
{
    struct object_find_query *query = argument;
    uint32_t count = codec_reading(codec) ? 0 : query->object->block_count;
    codec_count(codec, &count, META_OBJECT_BLOCKS_MAX, BLOCK_REF_BYTES);
    struct block_ref *decoded = NULL;
    if (codec_reading(codec)) {
        query->object = query_own_input(codec, sizeof(struct object) + count * sizeof *decoded);
        decoded = count == 0 ? NULL : (struct block_ref *)(query->object + 1);
        query->object->block_count = count;
        query->object->blocks = decoded;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct block_ref ref = query->object->blocks[i];
        codec_block_ref(codec, decoded != NULL ? &decoded[i] : &ref);
    }
    walk_object(codec, query->object);
    if (codec_reading(codec) && !is_consistent(query->object, query->inline_too))
        codec_fail(codec);
}

static void object_find_release(void *argument)
{
    struct object_find_query *query = argument;
    object_free(TAKE(query->object));
}

static struct meta_read_point *object_find_point(const void *argument)
{
    const struct object_find_query *query = argument;
    return query->point;
}

const struct query_type object_find_query = {
    .bytes = sizeof(struct object_find_query),
    .position = object_find_position,
    .read_point = object_find_point,
    .run = object_find_run,
    .arguments = object_find_arguments,
    .results = object_find_results,
    .release = object_find_release,
};

/* --- the parts of an object --- */

/* The fields by which the state finds the parts. */
static void walk_manifest(struct codec *codec, struct object *object)
{
    codec_number(codec, &object->manifest, UINT64_MAX);
    uint64_t serial = object_serial(object);
    codec_number(codec, &serial, UINT64_MAX);
    object->serial = serial;
    codec_slice(codec, &object->encryption, META_ENCRYPTION_BYTES_MAX);
    object->layout = LAYOUT_PARTS;
}

static void walk_part(struct codec *codec, struct part *part)
{
    CODEC_NUMBER(codec, part->number, META_PARTS_MAX);
    codec_number(codec, &part->id, UINT64_MAX);
    codec_number(codec, &part->bytes, UINT64_MAX);
    codec_number(codec, &part->modified_ms, UINT64_MAX);
    codec_etag(codec, &part->etag);
    codec_checksum(codec, &part->checksum);
}

static void walk_part_page(struct codec *codec, struct part_page **page, uint32_t max)
{
    QUERY_NEW(codec, *page);
    QUERY_ARRAY(codec, (*page)->parts, (*page)->count, max, 16);
    for (uint32_t i = 0; i < (*page)->count; i++)
        walk_part(codec, &(*page)->parts[i]);
    query_truncated(codec, &(*page)->truncated, (*page)->count, max);
}

static enum err object_extents_run(struct lane *lane, struct state *state, void *argument)
{
    struct object_extents_query *query = argument;
    if (!query->is_guarded)
        return state_object_extents(lane, state, &query->object, query->offset, query->max,
                                    &query->page);
    /* The cleanup after a split runs jobs without waiting for readers. */
    query->is_kept = !state_bounds(state)->is_cleaning;
    return state_guarded_extents(lane, state, &query->object, query->offset, query->max,
                                 &query->page);
}

static void object_extents_arguments(struct codec *codec, void *argument)
{
    struct object_extents_query *query = argument;
    walk_manifest(codec, &query->object);
    codec_number(codec, &query->offset, UINT64_MAX);
    CODEC_NUMBER(codec, query->max, EXTENT_PAGE_MAX);
    codec_last_flag(codec, &query->is_guarded);
}

static void object_extents_results(struct codec *codec, void *argument)
{
    struct object_extents_query *query = argument;
    QUERY_NEW(codec, query->page);
    struct extent_page *page = query->page;
    QUERY_ARRAY(codec, page->extents, page->count, query->max, BLOCK_REF_BYTES);
    for (uint32_t i = 0; i < page->count; i++) {
        struct extent *extent = &page->extents[i];
        codec_number(codec, &extent->offset, UINT64_MAX);
        codec_block_ref(codec, &extent->ref);
        CODEC_NUMBER(codec, extent->bytes,
                     extent->ref.framed ? META_BLOCK_BYTES_MAX : extent->ref.bytes);
        CODEC_NUMBER(codec, extent->first_chunk, UINT32_MAX);
        CODEC_NUMBER(codec, extent->part_number, META_PARTS_MAX);
        CODEC_NUMBER(codec, extent->ends_part, 1);
    }
    if (query->is_guarded)
        CODEC_NUMBER(codec, query->is_kept, 1);
}

static void object_extents_release(void *argument)
{
    struct object_extents_query *query = argument;
    extent_page_free(TAKE(query->page));
}

const struct query_type object_extents_query = {
    .bytes = sizeof(struct object_extents_query),
    .is_scan = true,
    .is_swept = true,
    .run = object_extents_run,
    .arguments = object_extents_arguments,
    .results = object_extents_results,
    .release = object_extents_release,
};

static enum err object_parts_run(struct lane *lane, struct state *state, void *argument)
{
    struct object_parts_query *query = argument;
    return state_object_parts(lane, state, &query->object, query->after, query->max, &query->page);
}

static void object_parts_arguments(struct codec *codec, void *argument)
{
    struct object_parts_query *query = argument;
    walk_manifest(codec, &query->object);
    CODEC_NUMBER(codec, query->after, UINT32_MAX);
    CODEC_NUMBER(codec, query->max, UINT32_MAX);
}

static void object_parts_results(struct codec *codec, void *argument)
{
    struct object_parts_query *query = argument;
    walk_part_page(codec, &query->page, query->max);
}

static void object_parts_release(void *argument)
{
    struct object_parts_query *query = argument;
    part_page_free(TAKE(query->page));
}

const struct query_type object_parts_query = {
    .bytes = sizeof(struct object_parts_query),
    .is_scan = true,
    .is_swept = true,
    .run = object_parts_run,
    .arguments = object_parts_arguments,
    .results = object_parts_results,
    .release = object_parts_release,
};

static enum err part_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct part_find_query *query = argument;
    return state_object_part_find(lane, state, &query->object, query->number, &query->part,
                                  &query->offset);
}

static void part_find_arguments(struct codec *codec, void *argument)
{
    struct part_find_query *query = argument;
    walk_manifest(codec, &query->object);
    CODEC_NUMBER(codec, query->number, UINT32_MAX);
}

static void part_find_results(struct codec *codec, void *argument)
{
    struct part_find_query *query = argument;
    walk_part(codec, &query->part);
    codec_number(codec, &query->offset, UINT64_MAX);
}

const struct query_type part_find_query = {
    .bytes = sizeof(struct part_find_query),
    .is_scan = true,
    .is_swept = true,
    .run = part_find_run,
    .arguments = part_find_arguments,
    .results = part_find_results,
};

/* --- listings --- */

static void walk_list_entry(struct codec *codec, struct list_entry *entry)
{
    enum { PLAIN, PREFIX, RENAMED /* feature level 11 */ };
    unsigned kind = entry->is_prefix              ? PREFIX
                    : entry->change != KEY_LISTED ? RENAMED + (unsigned)entry->change
                    : entry->renamed_ms != 0      ? RENAMED
                                                  : PLAIN;
    codec_slice(codec, &entry->key, META_KEY_BYTES_MAX);
    CODEC_NUMBER(codec, kind, RENAMED + KEY_MODIFIED);
    entry->is_prefix = kind == PREFIX;
    entry->change = kind > RENAMED ? (enum key_difference)(kind - RENAMED) : KEY_LISTED;
    if (entry->is_prefix)
        return;
    if (kind == RENAMED) {
        codec_number(codec, &entry->renamed_ms, UINT64_MAX);
        if (entry->renamed_ms == 0)
            codec_fail(codec);
    }
    codec_number(codec, &entry->stamp, UINT64_MAX);
    codec_number(codec, &entry->modified_ms, UINT64_MAX);
    codec_number(codec, &entry->bytes, UINT64_MAX);
    codec_etag(codec, &entry->etag);
    CODEC_NUMBER(codec, entry->checksum_algorithm, UINT8_MAX);
    CODEC_NUMBER(codec, entry->checksum_type, UINT8_MAX);
    CODEC_NUMBER(codec, entry->storage_class, STORAGE_CLASS_COUNT - 1);
    CODEC_NUMBER(codec, entry->has_id, 1);
    CODEC_NUMBER(codec, entry->is_marker, 1);
    CODEC_NUMBER(codec, entry->is_latest, 1);
    codec_lock(codec, &entry->lock);
    codec_number(codec, &entry->upload_id, UINT64_MAX);
}

/* A snapshot does not change, so its rows can be read again once the page is known. */
static enum err list_snapshot(struct lane *lane, struct state *state,
                              const struct list_query *query, struct list_page **out_page)
{
    if (!query->with_details)
        return state_snapshot_list(lane, state, query, out_page);
    struct version_ref ref = {VERSION_IN_SNAPSHOT, query->snapshot};
    AUTO_VALUE(list_builder) builder = list_builder_empty();
    AUTO(list_page) page = NULL;
    TRY(state_snapshot_list(lane, state, query, &page));
    while (builder.count < page->count && !list_is_full(&builder)) {
        const struct list_entry *entry = &page->entries[builder.count];
        AUTO(object) object = NULL;
        enum err err =
            state_object_find(lane, state, query->bucket_id, entry->key, &ref, false, &object);
        TRY(err == ERR_NOT_FOUND ? OK : err);
        list_add_found(&builder, entry, object);
    }
    builder.has_rename_lock = page->has_rename_lock;
    *out_page = list_build(&builder, page->truncated || builder.count < page->count);
    return OK;
}

static enum err key_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct key_list_query *query = argument;
    const struct list_query *list = &query->list;
    if (query->subject == LIST_UPLOADS)
        return state_list(lane, state, list, TABLE_UPLOAD, &query->page);
    if (query->subject == LIST_OPEN_FILES)
        return state_list(lane, state, list, TABLE_OPEN_FILE, &query->page);
    if (query->subject == LIST_PRESERVED)
        return state_preserved_list(lane, state, list, &query->page);
    query->list.with_preserved = query->subject == LIST_STORED;
    struct prefix_locks *locks = state_prefix_locks(state);
    uint64_t begun = prefix_locks_begin_read(locks);
    if (query->subject == LIST_SNAPSHOT)
        TRY(list_snapshot(lane, state, list, &query->page));
    else if (query->subject == LIST_CHANGES)
        TRY(state_snapshot_diff(lane, state, list, query->compared, &query->page));
    else if (query->subject == LIST_VERSIONS || query->subject == LIST_STORED)
        TRY(state_version_list(lane, state, list, &query->page));
    else
        TRY(state_list(lane, state, list, TABLE_CURRENT, &query->page));
    if (prefix_locks_end_read(locks, begun, (struct key_position){list->bucket_id, list->prefix},
                              MATCH_PREFIX) == OK)
        return OK;
    list_page_free(TAKE(query->page));
    return ERR_LOCKED;
}

static void key_list_arguments(struct codec *codec, void *argument)
{
    struct key_list_query *query = argument;
    CODEC_NUMBER(codec, query->subject, LIST_PRESERVED);
    codec_number(codec, &query->list.bucket_id, UINT64_MAX);
    query_slice(codec, &query->list.prefix);
    query_slice(codec, &query->list.delimiter);
    query_slice(codec, &query->list.after);
    codec_number(codec, &query->list.after_upload, UINT64_MAX);
    codec_number(codec, &query->list.after_stamp, UINT64_MAX);
    CODEC_NUMBER(codec, query->list.max, META_LIST_MAX);
    if (query->subject == LIST_SNAPSHOT || query->subject == LIST_CHANGES)
        codec_number(codec, &query->list.snapshot, STAMP_PRESERVED - 1);
    if (query->subject == LIST_CHANGES)
        codec_number(codec, &query->compared, STAMP_PRESERVED - 1);
    codec_last_flag(codec, &query->list.with_details); /* FEATURE_LIST_DETAILS */
}

static void key_list_results(struct codec *codec, void *argument)
{
    struct key_list_query *query = argument;
    uint32_t count = codec_reading(codec) ? 0 : query->page->count;
    codec_count(codec, &count, query->list.max, 2);
    if (codec_reading(codec)) {
        query->page =
            query_own_input(codec, sizeof(struct list_page) + count * sizeof(struct list_entry));
        *query->page =
            (struct list_page){.entries = (struct list_entry *)(query->page + 1), .count = count};
    }
    size_t details_bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct list_entry *entry = &query->page->entries[i];
        walk_list_entry(codec, entry);
        if (details_bytes >= PAGE_DETAILS_BYTES)
            codec_fail(codec);
        if (query->list.with_details)
            codec_slice(codec, &entry->details, ENTRY_DETAILS_BYTES_MAX);
        details_bytes += entry->details.bytes;
    }
    query_truncated(codec, &query->page->truncated, count, query->list.max);
    /* Feature level 11: one more byte, only if the flag is set. */
    if (codec_reading(codec) ? codec->in.rest.bytes == 0 : !query->page->has_rename_lock)
        return;
    CODEC_NUMBER(codec, query->page->has_rename_lock, 1);
    if (!query->page->has_rename_lock)
        codec_fail(codec);
}

static void key_list_release(void *argument)
{
    struct key_list_query *query = argument;
    list_page_free(TAKE(query->page));
}

const struct query_type key_list_query = {
    .bytes = sizeof(struct key_list_query),
    .is_scan = true,
    .is_swept = true,
    .run = key_list_run,
    .arguments = key_list_arguments,
    .results = key_list_results,
    .release = key_list_release,
};

/* --- uploads --- */

static struct key_position upload_find_position(const void *argument)
{
    const struct upload_find_query *query = argument;
    return (struct key_position){query->bucket_id, query->key};
}

static enum err upload_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct upload_find_query *query = argument;
    return state_upload_find(lane, state, query->bucket_id, query->key, query->upload_id,
                             &query->upload);
}

static void upload_find_arguments(struct codec *codec, void *argument)
{
    struct upload_find_query *query = argument;
    codec_number(codec, &query->bucket_id, UINT64_MAX);
    query_slice(codec, &query->key);
    codec_number(codec, &query->upload_id, UINT64_MAX);
}

static void upload_find_results(struct codec *codec, void *argument)
{
    struct upload_find_query *query = argument;
    if (codec_reading(codec))
        query->upload = query_own_input(codec, sizeof(struct upload));
    struct upload *upload = query->upload;
    codec_number(codec, &upload->bucket_id, UINT64_MAX);
    codec_slice(codec, &upload->key, META_KEY_BYTES_MAX);
    codec_number(codec, &upload->id, UINT64_MAX);
    codec_number(codec, &upload->created_ms, UINT64_MAX);
    CODEC_NUMBER(codec, upload->checksum_algorithm, UINT8_MAX);
    CODEC_NUMBER(codec, upload->checksum_type, UINT8_MAX);
    codec_slice(codec, &upload->attributes, META_ATTRIBUTES_BYTES_MAX);
    codec_slice(codec, &upload->tags, META_TAGS_BYTES_MAX);
    codec_lock(codec, &upload->protection.lock);
    codec_slice(codec, &upload->protection.acl, META_ACL_BYTES_MAX);
    CODEC_NUMBER(codec, upload->storage_class, STORAGE_CLASS_COUNT - 1);
    codec_slice(codec, &upload->encryption, META_ENCRYPTION_BYTES_MAX);
    if (codec_continues(codec, upload->conditions.kind != CONDITION_NONE))
        codec_upload_conditions(codec, &upload->conditions);
}

static void upload_find_release(void *argument)
{
    struct upload_find_query *query = argument;
    upload_free(TAKE(query->upload));
}

const struct query_type upload_find_query = {
    .bytes = sizeof(struct upload_find_query),
    .position = upload_find_position,
    .run = upload_find_run,
    .arguments = upload_find_arguments,
    .results = upload_find_results,
    .release = upload_find_release,
};

static struct key_position part_list_position(const void *argument)
{
    const struct part_list_query *query = argument;
    return (struct key_position){query->bucket_id, query->key};
}

static enum err part_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct part_list_query *query = argument;
    return state_part_list(lane, state, query->bucket_id, query->key, query->upload_id,
                           query->after, query->max, &query->page);
}

static void part_list_arguments(struct codec *codec, void *argument)
{
    struct part_list_query *query = argument;
    codec_number(codec, &query->bucket_id, UINT64_MAX);
    query_slice(codec, &query->key);
    codec_number(codec, &query->upload_id, UINT64_MAX);
    CODEC_NUMBER(codec, query->after, UINT32_MAX);
    CODEC_NUMBER(codec, query->max, META_PARTS_MAX);
}

static void part_list_results(struct codec *codec, void *argument)
{
    struct part_list_query *query = argument;
    walk_part_page(codec, &query->page, query->max);
}

static void part_list_release(void *argument)
{
    struct part_list_query *query = argument;
    part_page_free(TAKE(query->page));
}

const struct query_type part_list_query = {
    .bytes = sizeof(struct part_list_query),
    .is_scan = true,
    .position = part_list_position,
    .run = part_list_run,
    .arguments = part_list_arguments,
    .results = part_list_results,
    .release = part_list_release,
};

/* --- key rotation --- */

static enum err envelope_scan_run(struct lane *lane, struct state *state, void *argument)
{
    struct envelope_scan_query *query = argument;
    return state_envelopes_scan(lane, state, query->cursor, &query->page);
}

static void envelope_scan_arguments(struct codec *codec, void *argument)
{
    struct envelope_scan_query *query = argument;
    codec_slice(codec, &query->cursor, META_REWRAP_CURSOR_BYTES_MAX);
}

static void envelope_scan_results(struct codec *codec, void *argument)
{
    struct envelope_scan_query *query = argument;
    if (codec_reading(codec)) {
        query->page = query_own_input(codec, sizeof(struct envelope_page));
        query->page->cursor.max = META_REWRAP_CURSOR_BYTES_MAX;
    }
    struct envelope_page *page = query->page;
    codec_count(codec, &page->count, META_REWRAP_MAX, 1);
    for (uint32_t i = 0; i < page->count; i++) {
        struct stored_envelope *stored = &page->envelopes[i];
        CODEC_NUMBER(codec, stored->is_upload, 1);
        codec_number(codec, &stored->bucket_id, UINT64_MAX);
        codec_slice(codec, &stored->key, META_KEY_BYTES_MAX);
        codec_number(codec, &stored->id, UINT64_MAX);
        codec_encryption(codec, &stored->envelope);
    }
    query_value_walk(codec, &(struct query_value){.out = &page->cursor},
                     META_REWRAP_CURSOR_BYTES_MAX);
}

static void envelope_scan_release(void *argument)
{
    struct envelope_scan_query *query = argument;
    envelope_page_free(TAKE(query->page));
}

const struct query_type envelope_scan_query = {
    .bytes = sizeof(struct envelope_scan_query),
    .is_scan = true,
    .is_swept = true,
    .run = envelope_scan_run,
    .arguments = envelope_scan_arguments,
    .results = envelope_scan_results,
    .release = envelope_scan_release,
};
