/* Multipart uploads.
 *
 * A part row keeps the blocks of a part, before and after completion. Complete writes the
 * version and manifest segments {offset -> parts}; the upload's id names the manifest. A copy of
 * the object is another referrer of the manifest. When the last one is gone a job frees the
 * parts in bounded steps (state_job.c). A copy of a part is another referrer of its blocks. */
#include "apply.h"
#include "base/compare.h"
#include "meta/features.h"
#include "state_split.h"
#include "state_usage.h"
#include <assert.h>
#include <inttypes.h>

/* ERR_NOT_FOUND. The row borrows from *value. */
static enum err upload_read(struct change *change, uint64_t bucket_id, struct slice key,
                            uint64_t upload_id, struct bytes *value, struct upload_row *out_row)
{
    struct row_key row_key = row_key_upload(bucket_id, key, upload_id);
    return CHANGE_READ(change, &row_key, upload_row, value, out_row);
}

static enum err apply_upload_create(struct change *change, const struct command_upload *command,
                                    struct result *result)
{
    TRY(bucket_check_open(change, command->bucket_id));
    if (command->conditions.kind != CONDITION_NONE) {
        AUTO_VALUE(version) current;
        TRY(version_read(change, command->bucket_id, command->key, &current));
        TRY(version_judge(&current, &command->conditions));
    }
    uint64_t id = change_stamp(change);
    struct upload_row row = {.created_ms = change->wall_ms,
                             .checksum_algorithm = command->checksum_algorithm,
                             .checksum_type = command->checksum_type,
                             .attributes = command->attributes,
                             .tags = command->tags,
                             .encryption = command->encryption,
                             .storage_class = command->storage_class,
                             .protection = command->protection,
                             .conditions = command->conditions};
    struct row_key key = row_key_upload(command->bucket_id, command->key, id);
    CHANGE_WRITE(change, &key, upload_row, &row);
    usage_note_upload(change, command->bucket_id, &key, USAGE_ADD, 1, 0);
    result_stamp(result, id, row.created_ms);
    return OK;
}

enum err part_check(struct change *change, const struct command_put *command, uint32_t *out_number)
{
    TRY(put_check(command));
    bool was_object = command->part_number == 0;
    if (command->inline_bytes.bytes > 0 ||
        (was_object && !(command->encrypted && change_has_feature(change, FEATURE_APPEND))))
        return FAIL(ERR_INVALID, "invalid part number=%u", command->part_number);
    *out_number = was_object ? 1 : command->part_number;
    return OK;
}

enum err part_store(struct change *change, const struct command_put *command, uint64_t manifest,
                    struct part_row *row)
{
    if (command->part_number == 0)
        row->origin = PART_WAS_OBJECT;
    row->part = (struct part){.number = command->part_number == 0 ? 1 : command->part_number,
                              .id = change_stamp(change),
                              .bytes = command->bytes,
                              .modified_ms = change_time_ms(change, row->part.modified_ms),
                              .etag = command->etag,
                              .checksum = command->checksum};
    AUTO_VALUE(bytes) blocks = {.max = META_OBJECT_BLOCKS_MAX * BLOCK_REF_BYTES};
    blocks_encode(&blocks, command);
    struct part_row stored = *row;
    stored.blocks = bytes_slice(&blocks);
    struct row_key key = row_key_part(manifest, row->part.number);
    CHANGE_WRITE(change, &key, part_row, &stored);
    return blocks_claim(change, command,
                        (struct referrer){.kind = REFERRER_PART, .id = row->part.id});
}

/* The part that has this number now. *out_row borrows from *value, and is zero if there is none. */
static enum err part_read(struct change *change, uint64_t upload_id, uint32_t number,
                          struct bytes *value, struct part_row *out_row)
{
    struct row_key key = row_key_part(upload_id, number);
    *out_row = (struct part_row){0};
    enum err err = CHANGE_READ(change, &key, part_row, value, out_row);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Count the stored `part` instead of `old`, which is a result of part_read. */
static enum err part_supersede(struct change *change, uint64_t bucket_id,
                               const struct row_key *upload, const struct part_row *old,
                               const struct part *part, struct result *result)
{
    if (old->part.number != 0) {
        TRY(blocks_unlink(change, old->blocks,
                          (struct referrer){.kind = REFERRER_PART, .id = old->part.id}));
        usage_note_upload(change, bucket_id, upload, USAGE_REMOVE, 0, old->part.bytes);
    }
    usage_note_upload(change, bucket_id, upload, USAGE_ADD, 0, part->bytes);
    result_stamp(result, part->id, part->modified_ms);
    return OK;
}

static enum err apply_part_put(struct change *change, const struct command_put *command,
                               struct result *result)
{
    uint32_t number = 0;
    TRY(part_check(change, command, &number));
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(bytes) upload_value = {.max = ROW_VALUE_BYTES_MAX};
    struct upload_row upload;
    TRY(upload_read(change, command->bucket_id, command->key, command->upload_id, &upload_value,
                    &upload));
    if (command->encrypted != (upload.encryption.bytes > 0))
        return FAIL(ERR_INVALID, "part is not encrypted like its upload");
    AUTO_VALUE(bytes) old_value = {.max = ROW_VALUE_BYTES_MAX};
    struct part_row old;
    TRY(part_read(change, command->upload_id, number, &old_value, &old));
    if (old.part.number != 0 && command->conditions.kind == CONDITION_ABSENT)
        return FAIL(ERR_PRECONDITION, "part number=%u exists", number);
    struct part_row row = {.part = {.modified_ms = old.part.modified_ms}};
    TRY(part_store(change, command, command->upload_id, &row));
    struct row_key key = row_key_upload(command->bucket_id, command->key, command->upload_id);
    return part_supersede(change, command->bucket_id, &key, &old, &row.part, result);
}

/* The blocks to share (I515). They borrow from `source` or from *value. */
static enum err source_blocks(struct change *change, const struct part_copy *command,
                              const struct upload_row *upload, const struct version *source,
                              struct bytes *value, struct slice *out_blocks)
{
    const struct version_row *row = &source->row;
    if (!source->exists || !version_row_has_blocks(row) ||
        version_row_serial(row) != command->source_serial)
        return FAIL(ERR_STALE, "copy source was deleted or repaired");
    if (row->storage_class != upload->storage_class)
        return FAIL(ERR_STALE, "copy source is in another storage class");
    if (row->encryption.bytes > 0 || upload->encryption.bytes > 0)
        return FAIL(ERR_INVALID, "encrypted parts cannot be shared");
    struct part_row part = {.part = {.bytes = row->bytes}, .blocks = row->blocks};
    if (row->layout == LAYOUT_PARTS)
        TRY(part_read(change, row->manifest, command->source_part_number, value, &part));
    if (part.part.id != command->source_part_id || part.part.bytes != command->bytes)
        return FAIL(ERR_STALE, "copy source lacks part=%u", command->source_part_number);
    *out_blocks = part.blocks;
    return OK;
}

static enum err part_share(struct change *change, const struct part_copy *command,
                           struct slice blocks, struct result *result)
{
    AUTO_VALUE(bytes) old_value = {.max = ROW_VALUE_BYTES_MAX};
    struct part_row old;
    TRY(part_read(change, command->upload_id, command->part_number, &old_value, &old));
    struct part_row row = {.part = {.number = command->part_number,
                                    .id = change_stamp(change),
                                    .bytes = command->bytes,
                                    .modified_ms = change_time_ms(change, old.part.modified_ms),
                                    .etag = command->etag,
                                    .checksum = command->checksum},
                           .blocks = blocks};
    struct row_key key = row_key_part(command->upload_id, command->part_number);
    CHANGE_WRITE(change, &key, part_row, &row);
    TRY(blocks_share(change, row.blocks, command->bucket_id, command->key,
                     (struct referrer){.kind = REFERRER_PART, .id = row.part.id}));
    key = row_key_upload(command->bucket_id, command->key, command->upload_id);
    return part_supersede(change, command->bucket_id, &key, &old, &row.part, result);
}

static enum err apply_part_copy(struct change *change, const struct part_copy *command,
                                struct result *result)
{
    if (command->part_number == 0)
        return FAIL(ERR_INVALID, "invalid part number=0");
    if (!change_owns(change, command->source_bucket_id, command->source_key))
        return ERR_MOVED; /* I92 */
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(bytes) upload_value = {.max = ROW_VALUE_BYTES_MAX};
    struct upload_row upload;
    TRY(upload_read(change, command->bucket_id, command->key, command->upload_id, &upload_value,
                    &upload));
    AUTO_VALUE(version) source = {.exists = false};
    struct version_ref ref = version_ref_of_stored(command->source_stamp);
    struct row_key at;
    TRY(version_find(change, command->source_bucket_id, command->source_key, &ref, &source, &at));
    AUTO_VALUE(bytes) part_value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice blocks = {0};
    TRY(source_blocks(change, command, &upload, &source, &part_value, &blocks));
    return part_share(change, command, blocks, result);
}

enum err apply_upload_abort(struct change *change, const struct command_upload *command)
{
    TRY(bucket_check_open(change, command->bucket_id));
    struct row_key key = row_key_upload(command->bucket_id, command->key, command->upload_id);
    TRY(change_has(change, &key));
    change_delete(change, &key);
    usage_note_upload_end(change, command->bucket_id, &key, command->upload_id);
    struct row_key parts = row_key_1(TABLE_PART, command->upload_id);
    if (change_empty(change, &parts))
        return OK;
    TRY(change->broken);
    return job_add(change, &(struct job_row){.kind = JOB_PARTS, .id = command->upload_id});
}

/* --- activity --- */

static enum err apply_upload_renew(struct change *change, const struct command_upload *command)
{
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct upload_row row;
    TRY(upload_read(change, command->bucket_id, command->key, command->upload_id, &value, &row));
    uint64_t until_ms = MAX(command->until_ms, change->wall_ms);
    row.renewed_ms = MAX(row.renewed_ms, until_ms);
    struct row_key key = row_key_upload(command->bucket_id, command->key, command->upload_id);
    CHANGE_WRITE(change, &key, upload_row, &row);
    return OK;
}

enum err upload_check_idle(struct change *change, const struct command_upload *command,
                           uint64_t since_ms)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct upload_row upload;
    TRY(upload_read(change, command->bucket_id, command->key, command->upload_id, &value, &upload));
    /* A clock that was set back since the decision gives new parts an old time. */
    bool is_idle = change->wall_ms > since_ms && upload.created_ms <= since_ms &&
                   upload.renewed_ms <= since_ms;
    struct row_key prefix = row_key_1(TABLE_PART, command->upload_id);
    struct change_scan scan;
    struct part_row row;
    change_scan_init(&scan, change, &prefix);
    while (is_idle && change_scan_next(&scan))
        is_idle = change_check(change, part_row_decode(scan.value, &row)) == OK &&
                  row.part.modified_ms <= since_ms;
    change_scan_deinit(&scan);
    TRY(change->broken);
    return is_idle ? OK : FAIL(ERR_PRECONDITION, "upload is active");
}

/* --- complete --- */

/* What is built while the stored parts pass by. */
struct completion {
    struct change *change;
    const struct command_complete *command; /* without parts: take all */
    uint32_t next;         /* index of the part of the command that is looked for */
    uint64_t offset;       /* bytes of the parts so far */
    uint64_t stored_bytes; /* the same, with the parts that the command does not name */
    struct block_id write_id;
    bool leftover;
    uint8_t kept[META_PARTS_MAX / 8 + 1];
    uint64_t segment_offset;
    struct manifest_row segment;
};

static void segment_end(struct completion *completion)
{
    struct manifest_row *segment = &completion->segment;
    if (segment->count == 0)
        return;
    struct row_key key = row_key_3(TABLE_MANIFEST, completion->command->upload_id,
                                   completion->segment_offset, segment->parts[0].number);
    CHANGE_WRITE(completion->change, &key, manifest_row, segment);
    segment->count = 0;
    completion->segment_offset = completion->offset;
}

static enum err completion_part(struct completion *completion, const struct part_row *row)
{
    const struct command_complete *command = completion->command;
    const struct part_name own = {.number = row->part.number, .id = row->part.id};
    const struct part_name *wanted = command->part_count == 0 ? &own
                                     : completion->next < command->part_count
                                         ? &command->parts[completion->next]
                                         : NULL;
    completion->stored_bytes += row->part.bytes;
    if (wanted == NULL || row->part.number < wanted->number) {
        completion->leftover = true;
        return OK;
    }
    if (row->part.number > wanted->number || row->part.id != wanted->id)
        return FAIL(ERR_INVALID, "part number=%u is missing or was replaced", wanted->number);
    completion->next++;
    completion->kept[wanted->number / 8] |= (uint8_t)(1u << (wanted->number % 8));
    if (completion->write_id.volume == 0 && row->blocks.bytes > 0)
        completion->write_id = row_block(row->blocks, 0).id;
    completion->segment.parts[completion->segment.count++] = row->part;
    completion->offset += row->part.bytes;
    if (completion->segment.count == MANIFEST_SEGMENT_PARTS)
        segment_end(completion);
    return OK;
}

/* One pass over the stored parts, in the order of numbers. */
static enum err completion_run(struct completion *completion)
{
    struct change *change = completion->change;
    struct row_key prefix = row_key_1(TABLE_PART, completion->command->upload_id);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    enum err err = OK;
    while (err == OK && change_scan_next(&scan)) {
        struct part_row row;
        err = change_check(change, part_row_decode(scan.value, &row));
        if (err == OK)
            err = completion_part(completion, &row);
    }
    change_scan_deinit(&scan);
    TRY(change->broken);
    TRY(err);
    if (completion->next < completion->command->part_count)
        return FAIL(ERR_INVALID, "part number=%u is missing",
                    completion->command->parts[completion->next].number);
    segment_end(completion);
    return OK;
}

enum err manifest_of_all_parts(struct change *change, uint64_t manifest, struct version_row *row)
{
    struct completion completion = {.change = change,
                                    .command = &(struct command_complete){.upload_id = manifest}};
    TRY(completion_run(&completion));
    if (completion.next == 0 || completion.offset != row->bytes)
        return FAIL(ERR_INVALID, "parts do not add up bytes=%" PRIu64, completion.offset);
    row->layout = LAYOUT_PARTS;
    row->blocks = slice_of(NULL, 0);
    row->manifest = manifest;
    row->write_id = completion.write_id;
    struct row_key referrer = row_key_manifest_referrer(row);
    CHANGE_WRITE(change, &referrer, bytes_row, slice_of(NULL, 0));
    return OK;
}

static enum err names_check(const struct command_complete *command)
{
    if (command->part_count == 0)
        return FAIL(ERR_INVALID, "completion without parts");
    for (uint32_t i = 0; i < command->part_count; i++) {
        uint32_t before = i == 0 ? 0 : command->parts[i - 1].number;
        if (command->parts[i].number <= before)
            return FAIL(ERR_INVALID, "part numbers are not ascending");
    }
    return OK;
}

static enum err complete_version(struct change *change, const struct command_complete *command,
                                 const struct upload_row *upload, const struct version *old,
                                 struct result *result)
{
    struct completion completion = {.change = change, .command = command};
    TRY(completion_run(&completion));
    struct version_row row = {.bytes = completion.offset,
                              .etag = command->etag,
                              .checksum = command->checksum,
                              .layout = LAYOUT_PARTS,
                              .upload_id = command->upload_id,
                              .manifest = command->upload_id,
                              .write_id = completion.write_id,
                              .attributes = upload->attributes,
                              .tags = upload->tags,
                              .encryption = upload->encryption,
                              .storage_class = upload->storage_class,
                              .acl = upload->protection.acl};
    version_number(change, &row);
    TRY(import_repair_number(change, command->bucket_id, command->key, &command->conditions, &row));
    struct row_key referrer = row_key_manifest_referrer(&row);
    CHANGE_WRITE(change, &referrer, bytes_row, slice_of(NULL, 0));
    struct row_key key = row_key_upload(command->bucket_id, command->key, command->upload_id);
    change_delete(change, &key);
    usage_note_upload(change, command->bucket_id, &key, USAGE_REMOVE, 1, completion.stored_bytes);
    if (completion.leftover)
        TRY(job_add(change,
                    &(struct job_row){.kind = JOB_LEFTOVER,
                                      .id = command->upload_id,
                                      .kept = slice_of(completion.kept, sizeof completion.kept)}));
    TRY(version_replace(change, command->bucket_id, command->key, old, &command->conditions, &row,
                        result));
    return version_lock_new(change, command->bucket_id, command->key, row.stamp,
                            &upload->protection.lock);
}

/* The upload is gone: was it this one, of the same parts, that made what is there? */
static enum err complete_repeated(const struct command_complete *command, const struct version *old,
                                  struct result *result)
{
    if (!old->exists || old->row.upload_id != command->upload_id ||
        !object_etag_equal(&old->row.etag, &command->etag))
        return FAIL(ERR_NOT_FOUND, "upload=%" PRIu64, command->upload_id);
    result_version(result, old->row.stamp, old->row.modified_ms,
                   old->row.has_id ? VERSIONING_ENABLED : VERSIONING_NEVER);
    return OK;
}

static enum err apply_upload_complete(struct change *change, const struct command_complete *command,
                                      struct result *result)
{
    TRY(names_check(command));
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(version) old;
    TRY(version_read(change, command->bucket_id, command->key, &old));
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct upload_row upload;
    enum err err =
        upload_read(change, command->bucket_id, command->key, command->upload_id, &value, &upload);
    if (err == ERR_NOT_FOUND)
        return complete_repeated(command, &old, result);
    TRY(err);
    TRY(version_judge(&old, &upload.conditions));
    TRY(version_judge(&old, &command->conditions));
    return complete_version(change, command, &upload, &old, result);
}

DEFINE_APPLY(UPLOAD_CREATE, apply_upload_create(change, &command->upload, result))
DEFINE_APPLY(UPLOAD_CREATE_LOCK, apply_upload_create(change, &command->upload, result))
DEFINE_APPLY(UPLOAD_CREATE_PROTECTED, apply_upload_create(change, &command->upload, result))
DEFINE_APPLY(UPLOAD_CREATE_CLASS, apply_upload_create(change, &command->upload, result))
DEFINE_APPLY(UPLOAD_CREATE_ENCRYPTED, apply_upload_create(change, &command->upload, result))
DEFINE_APPLY(UPLOAD_CREATE_CONDITIONAL, apply_upload_create(change, &command->upload, result))
DEFINE_APPLY(PART_PUT, apply_part_put(change, &command->put, result))
DEFINE_APPLY(PART_PUT_ENCRYPTED, apply_part_put(change, &command->put, result))
DEFINE_APPLY(PART_COPY, apply_part_copy(change, &command->part_copy, result))
DEFINE_APPLY(UPLOAD_COMPLETE, apply_upload_complete(change, &command->complete, result))
DEFINE_APPLY(UPLOAD_ABORT, apply_upload_abort(change, &command->upload))
DEFINE_APPLY(UPLOAD_RENEW, apply_upload_renew(change, &command->upload))
