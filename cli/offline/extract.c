/* `shale extract`: see cli/offline.h.
 *
 * By the metadata: the current version, byte for byte as acknowledged. By the records alone: each
 * says of which object it is a block, in which write or upload, and at which place; so the blocks
 * of each write are put together again. What cannot be known then is where a write ended and
 * whether it was acknowledged, so that output is never verified.
 *
 * The metadata has the hash of each block, so the drives' indexes may say where it is. All segments
 * are scanned only if that fails, and at most once. */
#include "extract.h"

#include "base/array.h"
#include "base/mem.h"

#include <inttypes.h>

enum {
    NAMES_BYTES_MAX = 3072, /* of a list of hosts or drives in one message */
    WHY_BYTES_MAX = 8192,
    SUBJECT_BYTES_MAX = 8192, /* of an escaped key */
};

static void note_why(const struct extract *extract, const char *text)
{
    bytes_append_format(extract->why, "%s%s", extract->why->bytes > 0 ? "; " : "", text);
}

void extract_complain(const struct extract *extract, const char *text)
{
    AUTO_VALUE(bytes) subject = {.max = SUBJECT_BYTES_MAX};
    report_escape(&subject, extract->options->bucket);
    bytes_append_byte(&subject, '/');
    report_escape(&subject, extract->key);
    offline_complain(&extract->options->offline, "%.*s: %s\n", SLICE_PRINT(bytes_slice(&subject)),
                     text);
    note_why(extract, text);
}

/* Among many objects, it goes only to the report. */
static void doubt(const struct extract *extract, const char *text)
{
    if (extract->tree != NULL)
        note_why(extract, text);
    else
        extract_complain(extract, text);
}

void extract_begin(struct extract *extract, struct slice key)
{
    extract->key = key;
    bytes_clear(extract->why);
    extract->piece_count = 0;
    extract->bytes = extract->written_bytes = 0;
    if (extract->decryptor != NULL)
        chunk_decryptor_free(TAKE(extract->decryptor));
    extract->may_be_ciphertext = extract->is_ciphertext = extract->has_holes = false;
    extract->output_err = OK;
}

/* True when drives that were not given may hold newer metadata or further records. */
static bool may_be_outdated(const struct extract *extract)
{
    return offline_layout_scope(extract->node.layout).partial &&
           (!extract->node.root.is_current || extract->is_outdated);
}

static void tell_not_given(const struct extract *extract, const char *consequence)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    offline_layout_name_absent(extract->node.layout, &names);
    offline_complain(&extract->options->offline, "%s; not specified: %.*s\n", consequence,
                     SLICE_PRINT(bytes_slice(&names)));
}

enum offline_status extract_not_found(const struct extract *extract, const char *text)
{
    extract_complain(extract, text);
    if (!may_be_outdated(extract))
        return OFFLINE_LOST;
    tell_not_given(extract, "it may exist on other drives of the cluster");
    return OFFLINE_REFUSED;
}

enum offline_status extract_metadata_failed(const struct extract *extract, enum err err)
{
    if (err != ERR_CORRUPT)
        return OFFLINE_REFUSED;
    if (!offline_layout_scope(extract->node.layout).partial)
        return OFFLINE_LOST;
    tell_not_given(extract, "other drives of the cluster may hold an intact replica");
    return OFFLINE_REFUSED;
}

const char *extract_error_text(enum err err)
{
    return err == ERR_COMPACTED ? "a recovery of the metadata has damaged the snapshot"
                                : err_text(err);
}

/* NULL: it has everything that was acknowledged. */
static const char *doubt_about(const struct offline_group *group)
{
    if (group->is_cut)
        return "the metadata log is damaged: this may be an older version";
    return group->is_current ? NULL
                             : "the metadata may be out of date: these drives hold too few voting "
                               "replicas to verify it";
}

static void warn_of_replica(struct extract *extract, const struct offline_group *group)
{
    const char *text = doubt_about(group);
    if (text != NULL && (group->is_cut || !extract->is_outdated))
        extract_complain(extract, text);
    extract->is_outdated |= text != NULL;
}

enum offline_status extract_doubt_replicas(const struct extract *extract)
{
    const char *text = doubt_about(extract->ranges.group);
    if (text == NULL)
        text = doubt_about(&extract->node.root);
    if (text == NULL)
        return OFFLINE_WHOLE;
    note_why(extract, text); /* it was printed when the replica was opened */
    return OFFLINE_UNVERIFIED;
}

enum err extract_seek(struct extract *extract, struct key_position position)
{
    struct offline_ranges *ranges = &extract->ranges;
    if (ranges->group == NULL || !key_range_contains(&ranges->range, position)) {
        TRY(offline_ranges_seek(ranges, position));
        if (ranges->group->meta != NULL && ranges->range.group != META_ROOT_GROUP)
            warn_of_replica(extract, ranges->group);
    }
    return ranges->group->meta != NULL ? OK : ERR_NOT_LEADER;
}

void extract_tell_missing_range(const struct extract *extract)
{
    AUTO_STRING text =
        offline_node_is_given_range(&extract->node)
            ? mem_format("the replica given with --metadata holds only key range %" PRIu64
                         "; for other keys, specify a replica of their range or of the root",
                         extract->node.given_group)
            : mem_format("these drives have no readable replica of key range %" PRIu64
                         "; add the drives of a host that has one, or use --no-metadata",
                         extract->ranges.range.group);
    extract_complain(extract, text);
}

static void on_progress(void *context, uint64_t done_bytes, uint64_t total_bytes)
{
    const struct extract *extract = context;
    const struct offline_options *options = &extract->options->offline;
    if (options->progress != NULL)
        options->progress(options->context, done_bytes, total_bytes);
}

void extract_show_progress(const struct extract *extract)
{
    const struct extract_options *options = extract->options;
    if (options->copied != NULL)
        options->copied(options->offline.context, extract->done_count, extract->done_bytes);
}

/* False after a complaint. */
static bool scan_once(struct extract *extract)
{
    if (extract->scan == SCAN_NOT_BEGUN) {
        extract->looked_up = (struct block_id){0};
        extract->scan = offline_node_scan(&extract->node) ? SCAN_DONE : SCAN_FAILED;
        if (extract->scan == SCAN_DONE)
            extract_sort_candidates(extract);
    }
    return extract->scan == SCAN_DONE;
}

static bool by_records(const struct extract_options *options)
{
    return options->offline.no_metadata || options->upload_id != 0 || options->write_sequence != 0;
}

/* --- pieces --- */

/* How many bytes of the output a piece makes. */
static uint32_t output_bytes(const struct piece *piece)
{
    if (!piece->is_ciphertext)
        return piece->extent.bytes;
    return piece->is_packed ? piece->extent.ref.bytes : piece->ref.bytes;
}

void extract_add_piece(struct extract *extract, const struct piece *piece)
{
    ARRAY_APPEND(extract->pieces, extract->piece_count, extract->piece_capacity, *piece);
    extract->bytes = piece->offset + output_bytes(piece);
}

static enum err pieces_of_object(struct extract *extract, const struct object *object)
{
    uint64_t offset = 0;
    while (offset < object->bytes) {
        AUTO(extent_page) page = NULL;
        TRY(meta_offline_extents(extract->node.io, extract->ranges.group->meta, object, offset,
                                 &page));
        if (page->count == 0)
            return FAIL(ERR_CORRUPT, "object ends at offset=%" PRIu64, offset);
        for (uint32_t i = 0; i < page->count; i++) {
            const struct extent *extent = &page->extents[i];
            struct piece piece = {.offset = extract->bytes,
                                  .ref = extent->ref,
                                  .has_ref = true,
                                  .extent = *extent,
                                  .is_ciphertext =
                                      object->encryption.bytes > 0 && extract->options->ciphertext};
            if (object->layout == LAYOUT_PACKED) {
                piece.is_packed = true;
                piece.slot = object->pack;
                piece.extent = extent_of_small(object);
            }
            extract_add_piece(extract, &piece);
            offset = extent->offset + extent->bytes;
        }
    }
    return OK;
}

/* --- bytes --- */

static const struct block_ref *ref_of(const struct piece *piece)
{
    return piece->has_ref ? &piece->ref : NULL;
}

/* Say why a piece cannot be written, if it cannot. `read_failed`: it was tried. */
static void assess_piece(const struct extract *extract, struct piece *piece, bool read_failed)
{
    const struct offline_layout *layout = extract->node.layout;
    struct survey_block block = {.id = piece->ref.id};
    if (!piece->lost)
        (void)survey_find(extract->node.survey, piece->ref.id, &block); /* assessed either way */
    struct block_verdict verdict =
        offline_layout_assess(layout, &block, ref_of(piece), read_failed);
    piece->lost = !verdict.readable;
    piece->elsewhere =
        piece->lost && verdict.state != BLOCK_LOST && offline_layout_scope(layout).partial;
    if (!piece->lost)
        return;
    AUTO_STRING range = mem_format(
        "bytes %" PRIu64 " to %" PRIu64 " (block %" PRIu64 "-%" PRIu64 ")", piece->offset,
        piece->offset + output_bytes(piece) - 1, piece->ref.id.volume, piece->ref.id.sequence);
    if (!piece->elsewhere) {
        AUTO_STRING text = mem_format("lost: %s", range);
        extract_complain(extract, text);
        return;
    }
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    offline_layout_name_sources(layout, block.id, &verdict, &names);
    AUTO_STRING text =
        mem_format("not on these drives: %s need %u more %s from: %.*s", range, verdict.shortfall,
                   verdict.shortfall == 1 ? "shard" : "shards", SLICE_PRINT(bytes_slice(&names)));
    extract_complain(extract, text);
}

static enum err emit(struct extract *extract, struct buf *buf, size_t bytes)
{
    const struct extract_options *options = extract->options;
    if (extract->tree == NULL)
        return options->write(extract->node.io, options->offline.context, buf, 0, bytes);
    extract->output_err = output_tree_append(extract->tree, buf_slice(buf, 0, bytes));
    TRY(extract->output_err);
    extract->written_bytes += bytes;
    extract->done_bytes += bytes;
    extract_show_progress(extract);
    return io_yield(extract->node.io);
}

static enum err write_zeros(struct extract *extract, uint64_t bytes)
{
    enum { ZEROS_BYTES = 1 << 20 };
    AUTO(buf) buf = buf_new(ZEROS_BYTES);
    memset(buf->data, 0, ZEROS_BYTES);
    for (; bytes > 0;) {
        size_t count = bytes < ZEROS_BYTES ? (size_t)bytes : ZEROS_BYTES;
        TRY(emit(extract, buf, count));
        bytes -= count;
    }
    return OK;
}

/* Write one block, or the inline bytes. ERR_MISMATCH: it looks encrypted, without a key. */
static enum err write_stored(struct extract *extract, const struct extent *extent, struct buf *buf,
                             size_t bytes)
{
    extract->is_ciphertext |=
        extract->may_be_ciphertext && chunk_is_ciphertext(slice_of(buf->data, bytes));
    if (extract->is_ciphertext && !extract->options->ciphertext)
        return FAIL(ERR_MISMATCH, "block looks encrypted");
    extract->may_be_ciphertext = false; /* all blocks of a write are alike */
    if (extract->decryptor != NULL) {
        TRY(chunk_decrypt(extract->decryptor, extent, 0, buf->data, bytes));
        bytes = extent->bytes;
    }
    return emit(extract, buf, bytes);
}

/* All frames are checked before any is written. */
static enum err write_framed(struct extract *extract, struct slice stored, uint32_t bytes)
{
    AUTO(frame_index) index = NULL;
    TRY(frame_index_parse(stored, (uint32_t)stored.bytes, bytes, &index));
    struct frame_span span = frame_span_of(index, 0, bytes);
    AUTO(buf) plain = buf_new(bytes);
    TRY(frame_span_decode(extract->coder, index, span, slice_first(stored, span.stored_bytes),
                          plain->data));
    extract->may_be_ciphertext = false; /* I620 */
    return emit(extract, plain, bytes);
}

static bool find_block(struct extract *extract, struct block_id id, struct survey_block *out_block)
{
    struct offline_node *node = &extract->node;
    if (extract->scan != SCAN_DONE && !block_id_equal(extract->looked_up, id)) {
        survey_look_up(node->io, node->survey, id, offline_layout_volume(node->layout, id));
        extract->looked_up = id;
    }
    return survey_find(node->survey, id, out_block);
}

/* A packed object from its own cells, even if the rest of the pack is lost. ERR_CORRUPT. */
static enum err write_from_cells(struct extract *extract)
{
    const struct piece *piece = &extract->pieces[0];
    uint32_t bytes = piece->extent.ref.bytes;
    struct survey_block block;
    AUTO(buf) buf = NULL;
    if (!piece->is_packed || !find_block(extract, piece->ref.id, &block) ||
        block.bytes != piece->ref.bytes)
        return ERR_CORRUPT; /* the caller tries the whole block */
    TRY(survey_read_range(extract->node.io, extract->node.survey, &block, piece->slot.offset, bytes,
                          &buf));
    TRY(packed_bytes_check(&piece->slot, buf_slice(buf, 0, bytes)));
    return write_stored(extract, &piece->extent, buf, bytes);
}

/* ERR_CORRUPT: the block cannot be had after all. */
static enum err write_piece(struct extract *extract, const struct piece *piece)
{
    struct survey_block block;
    AUTO(buf) buf = NULL;
    if (piece->lost || !find_block(extract, piece->ref.id, &block))
        return ERR_CORRUPT; /* told by the caller */
    TRY(survey_read(extract->node.io, extract->node.survey, &block, ref_of(piece), &buf));
    if (piece->ref.framed)
        return write_framed(extract, buf_slice(buf, 0, block.bytes), piece->extent.bytes);
    if (!piece->is_packed)
        return write_stored(extract, &piece->extent, buf, block.bytes);
    struct slice stored = buf_slice(buf, piece->slot.offset, piece->extent.ref.bytes);
    TRY(packed_bytes_check(&piece->slot, stored));
    memmove(buf->data, stored.data, stored.bytes);
    return write_stored(extract, &piece->extent, buf, stored.bytes);
}

/* Some pieces cannot be read. The object is lost only if more drives would not help. */
static enum offline_status give_up(const struct extract *extract)
{
    for (uint32_t i = 0; i < extract->piece_count; i++) {
        if (extract->pieces[i].lost && !extract->pieces[i].elsewhere) {
            extract_complain(extract,
                             "no output written; use --holes to write zeros for the lost bytes");
            return OFFLINE_LOST;
        }
    }
    extract_complain(extract, "cannot rebuild the object from these drives; add the drives named "
                              "above, or use --holes to write zeros for those bytes");
    return OFFLINE_REFUSED;
}

/* The status after writing has ended with `err`. */
static enum offline_status conclude(const struct extract *extract, enum err err)
{
    if (err == OK)
        return extract->has_holes ? OFFLINE_LOST : OFFLINE_WHOLE;
    if (err == ERR_MISMATCH && extract->is_ciphertext)
        extract_complain(extract,
                         "cannot decrypt the object: it looks encrypted, and a data key is "
                         "stored only in the metadata; extract it from a metadata "
                         "replica, or use --ciphertext to write the stored bytes");
    else if (extract->output_err == OK)
        extract_complain(extract, err_text(err));
    return OFFLINE_REFUSED;
}

/* After the scan. */
static enum offline_status write_pieces(struct extract *extract, uint32_t from)
{
    bool lost = false;
    bool holes = extract->options->holes;
    for (uint32_t i = from; i < extract->piece_count; i++) {
        assess_piece(extract, &extract->pieces[i], false);
        lost = lost || extract->pieces[i].lost;
    }
    if (lost && !holes)
        return give_up(extract);
    enum err err = OK;
    for (uint32_t i = from; err == OK && i < extract->piece_count; i++) {
        struct piece *piece = &extract->pieces[i];
        err = write_piece(extract, piece);
        if (err == ERR_CORRUPT && !piece->lost)
            assess_piece(extract, piece, true);
        if (err == ERR_CORRUPT && !holes)
            return give_up(extract);
        if (err == ERR_CORRUPT) {
            extract->has_holes = true;
            err = write_zeros(extract, output_bytes(piece));
        }
    }
    return conclude(extract, err);
}

/* Before the scan. ERR_CORRUPT: the indexes do not lead to the pieces from *next on. */
static enum err write_indexed(struct extract *extract, uint32_t *next)
{
    enum err err = write_from_cells(extract);
    if (err != ERR_CORRUPT)
        return err;
    for (uint32_t i = 0; i < extract->piece_count; i++) {
        const struct block_ref *ref = &extract->pieces[i].ref;
        struct survey_block block;
        if (!find_block(extract, ref->id, &block) || survey_judge(&block, ref).state == SURVEY_LOST)
            return ERR_CORRUPT; /* the caller scans */
    }
    for (; *next < extract->piece_count; ++*next)
        TRY(write_piece(extract, &extract->pieces[*next]));
    return OK;
}

static enum err write_inline(struct extract *extract, const struct object *object)
{
    AUTO(buf) buf = buf_new(object->inline_bytes.bytes);
    memcpy(buf->data, object->inline_bytes.data, object->inline_bytes.bytes);
    struct extent extent = extent_of_small(object);
    return write_stored(extract, &extent, buf, object->inline_bytes.bytes);
}

enum offline_status extract_write(struct extract *extract, const struct object *object)
{
    if (object == NULL) {
        extract->may_be_ciphertext = true;
        return write_pieces(extract, 0);
    }
    if (object->encryption.bytes > 0 && !extract->options->ciphertext &&
        !extract_open_envelope(extract, object->encryption))
        return OFFLINE_REFUSED;
    if (object->bytes == 0)
        return OFFLINE_WHOLE;
    if (object->layout == LAYOUT_INLINE)
        return conclude(extract, write_inline(extract, object));
    uint32_t next = 0;
    enum err err = extract->scan == SCAN_DONE ? ERR_CORRUPT : write_indexed(extract, &next);
    if (err != ERR_CORRUPT)
        return conclude(extract, err);
    if (!scan_once(extract)) {
        extract_complain(extract, "cannot find the object: the drives' indexes do not lead to it, "
                                  "and the scan of the segments has failed");
        return OFFLINE_REFUSED;
    }
    err = write_from_cells(extract);
    if (err != ERR_CORRUPT)
        return conclude(extract, err);
    extract_find_copies(extract, object);
    return write_pieces(extract, next);
}

/* --- the two ways --- */

static void tell_object(const struct extract *extract, const struct object *object)
{
    struct report_line line = report_begin(&extract->report, "object");
    report_number(&line, "stamp", object->stamp);
    report_number(&line, "bytes", object->bytes);
    report_number(&line, "modified_ms", object->modified_ms);
    if (object->layout == LAYOUT_INLINE)
        report_text(&line, "where", SLICE_LITERAL("metadata"));
    if (object->layout == LAYOUT_PACKED)
        report_block(&line, "pack", object->blocks[0].id);
    if (object->encryption.bytes > 0)
        report_text(&line, "encrypted", SLICE_LITERAL("yes"));
    if (object->upload_id != 0)
        report_number(&line, "upload_id", object->upload_id);
    else if (object->layout == LAYOUT_BLOCKS)
        report_block(&line, "write_id", object->write_id);
    report_end(&line);
}

static enum err find_snapshot(struct extract *extract, uint64_t bucket_id)
{
    enum err err =
        meta_offline_snapshot_find(extract->node.io, extract->node.root.meta, bucket_id,
                                   slice_of_text(extract->options->snapshot), &extract->snapshot);
    if (err != ERR_NOT_FOUND)
        return err;
    extract_complain(extract, "the bucket has no snapshot of this name in the metadata");
    return ERR_PRECONDITION;
}

/* The root may be older than a given range, and then does not prove that a bucket never existed.
 * ERR_PRECONDITION: after a complaint. */
static enum err find_bucket(struct extract *extract, struct bucket *out_bucket)
{
    const struct offline_node *node = &extract->node;
    enum err err =
        meta_offline_bucket_find(node->io, node->root.meta, extract->options->bucket, out_bucket);
    if (err == OK && extract->options->snapshot != NULL)
        return find_snapshot(extract, out_bucket->id);
    if (err != ERR_NOT_FOUND || !offline_node_is_given_range(node))
        return err;
    extract_complain(extract, "bucket not found in the current root; if a recovery or restore has "
                              "lost it, specify a former replica of the root with --metadata");
    return ERR_PRECONDITION;
}

enum err extract_find_object(struct extract *extract, uint64_t bucket_id,
                             struct object **out_object)
{
    AUTO(object) object = NULL;
    struct version_ref version = extract_version(extract);
    TRY(meta_offline_object_find(extract->node.io, extract->ranges.group->meta, bucket_id,
                                 extract->key, &version, &object));
    if (object->layout == LAYOUT_INLINE)
        extract->bytes = object->inline_bytes.bytes;
    else
        TRY(pieces_of_object(extract, object));
    *out_object = TAKE(object);
    return OK;
}

enum offline_status extract_object_failed(const struct extract *extract, enum err err)
{
    extract_complain(extract, err == ERR_CORRUPT
                                  ? "the object's metadata is damaged; use --no-metadata to find "
                                    "its blocks by their record headers"
                                  : extract_error_text(err));
    return extract_metadata_failed(extract, err);
}

static enum err find_object(struct extract *extract, struct object **out_object)
{
    struct bucket bucket;
    TRY(find_bucket(extract, &bucket));
    TRY(extract_seek(extract, (struct key_position){bucket.id, extract->key}));
    return extract_find_object(extract, bucket.id, out_object);
}

/* List or copy the keys that begin so. */
static enum offline_status prefix_by_metadata(struct extract *extract)
{
    struct bucket bucket;
    enum err err = find_bucket(extract, &bucket);
    if (err == ERR_PRECONDITION)
        return OFFLINE_REFUSED; /* the cause has been named */
    if (err == OK)
        return extract->tree != NULL ? extract_all(extract, bucket.id)
                                     : extract_list_by_metadata(extract, bucket.id);
    if (err == ERR_NOT_FOUND)
        return extract_not_found(extract, "bucket not found in the metadata");
    extract_complain(extract, err_text(err));
    return extract_metadata_failed(extract, err);
}

/* One key, or what begins so. */
static enum offline_status list_by_metadata(struct extract *extract)
{
    AUTO(object) object = NULL;
    enum err err = extract_names_one(extract) ? find_object(extract, &object) : ERR_NOT_FOUND;
    if (err == ERR_PRECONDITION)
        return OFFLINE_REFUSED; /* the cause has been named */
    if (err != OK)
        return prefix_by_metadata(extract);
    tell_object(extract, object);
    return OFFLINE_WHOLE;
}

static enum offline_status extract_by_metadata(struct extract *extract)
{
    AUTO(object) object = NULL;
    enum err err = find_object(extract, &object);
    if (err == ERR_NOT_FOUND)
        return extract_not_found(extract, "object not found in the metadata; use --no-metadata to "
                                          "search for data of a deleted or incomplete object");
    if (err == ERR_NOT_LEADER)
        extract_tell_missing_range(extract);
    if (err == ERR_NOT_LEADER || err == ERR_PRECONDITION)
        return OFFLINE_REFUSED; /* the cause has been named */
    if (err != OK)
        return extract_object_failed(extract, err);
    enum offline_status status = extract_write(extract, object);
    return status == OFFLINE_WHOLE ? extract_doubt_replicas(extract) : status;
}

void extract_doubt_write(const struct extract *extract, const struct write *write, uint32_t others)
{
    const struct piece *last = &extract->pieces[extract->piece_count - 1];
    if (others > 0)
        doubt(extract, "found several writes of this key, using the newest, which is only the end "
                       "of the object if it was an append; list them with --list and select one "
                       "with --write-id or --upload-id");
    if (extract->candidates.blocks[write->from].upload_id != 0)
        doubt(extract, "the records do not show whether this upload was completed, or with which "
                       "parts, and a copied part may have no records under this key");
    if (extract->incomplete)
        doubt(extract, "part or block numbers have gaps: the object may be incomplete");
    if (extract->is_length_unknown)
        doubt(extract,
              "the length of a compressed block is unknown without its data: it counts as 64 MiB");
    if (last->extent.bytes == EXTRACT_FULL_BLOCK_BYTES && !(last->lost && last->ref.framed))
        doubt(extract, "the last block is full: the object may continue in a missing block");
    doubt(extract, "found by record headers: this write may not have been acknowledged, and the "
                   "object may have been extended, replaced or deleted since");
}

void extract_tell_other_drives(const struct extract *extract)
{
    if (may_be_outdated(extract))
        tell_not_given(extract, "other drives may hold more parts of it, or a newer write");
}

enum offline_status extract_no_records(const struct extract *extract)
{
    return extract_not_found(extract, "no records found on these drives; objects of up to 16 KiB "
                                      "can be found only through the metadata");
}

static enum offline_status extract_by_records(struct extract *extract)
{
    struct write write;
    uint32_t end = 0;
    if (extract->too_many) {
        extract_complain(extract,
                         "the records of these keys exceed the memory limit; raise it with "
                         "--memory MIB, or give a longer prefix");
        return OFFLINE_REFUSED;
    }
    if (extract->options->list)
        return extract_list_by_records(extract);
    if (extract->tree != NULL)
        return extract_all(extract, 0);
    uint32_t count = extract_choose_write(extract, 0, false, &end, &write);
    if (count == 0)
        return extract_no_records(extract);
    extract_pieces_of_write(extract, &write);
    extract_doubt_write(extract, &write, count - 1);
    extract_tell_other_drives(extract);
    enum offline_status status = extract_write(extract, NULL);
    return status == OFFLINE_WHOLE ? OFFLINE_UNVERIFIED : status;
}

/* Only the scan identifies a drive whose superblock is damaged. */
static bool are_drives_identified(const struct survey *survey)
{
    AUTO_FREE struct survey_drive *drives = mem_alloc_array(SURVEY_DRIVES_MAX, sizeof *drives);
    for (uint32_t i = survey_drives(survey, drives, SURVEY_DRIVES_MAX); i > 0; i--) {
        if (!drives[i - 1].identified)
            return false;
    }
    return true;
}

static enum offline_status run(struct extract *extract)
{
    const struct extract_options *options = extract->options;
    struct offline_node *node = &extract->node;
    if (extract->tree != NULL && output_tree_open(extract->tree) != OK) {
        extract_tell_output_failure(extract);
        return OFFLINE_REFUSED;
    }
    if (!by_records(options) && !offline_node_read_metadata(node, NULL))
        return OFFLINE_REFUSED;
    bool scans =
        node->root.meta == NULL || (!options->list && !are_drives_identified(node->survey));
    if ((scans && !scan_once(extract)) || !offline_node_locate(node))
        return OFFLINE_REFUSED;
    if (node->root.meta != NULL) {
        warn_of_replica(extract, &node->root);
        if (extract->tree != NULL)
            return prefix_by_metadata(extract);
        return options->list ? list_by_metadata(extract) : extract_by_metadata(extract);
    }
    if (options->snapshot != NULL) {
        extract_complain(extract, "cannot read a snapshot: these drives have no readable metadata");
        return OFFLINE_REFUSED;
    }
    if (!by_records(options))
        extract_complain(extract,
                         "no readable metadata on these drives; using record headers instead");
    return extract_by_records(extract);
}

enum offline_status extract_run(struct io *io, const struct extract_options *options)
{
    AUTO_VALUE(bytes) why = {.max = WHY_BYTES_MAX};
    struct extract *extract = mem_new(struct extract);
    extract->options = options;
    extract->key = options->key;
    extract->why = &why;
    extract->coder = frame_coder_new();
    extract->report =
        (struct report){.print = options->offline.print, .context = options->offline.context};
    if (options->directory != NULL)
        extract->tree = output_tree_new(options->directory, extract_memory_bytes(extract));
    struct survey_options survey = {.headers_only = true,
                                    .on_record = extract_on_record,
                                    .on_progress = on_progress,
                                    .context = extract};
    enum offline_status status = OFFLINE_REFUSED;
    if (offline_node_open(io, &options->offline, &survey, &extract->node)) {
        extract->ranges.node = &extract->node;
        status = run(extract);
        offline_ranges_deinit(&extract->ranges);
        offline_node_close(&extract->node);
    }
    output_tree_free(extract->tree);
    candidates_deinit(&extract->candidates);
    if (extract->decryptor != NULL)
        chunk_decryptor_free(extract->decryptor);
    explicit_bzero(extract->named_keys, sizeof extract->named_keys);
    frame_coder_free(extract->coder);
    mem_free(extract->packs);
    mem_free(extract->pieces);
    mem_free(extract);
    return status;
}
