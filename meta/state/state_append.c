/* Appends (meta/append.h).
 *
 * A manifest grows only while one version refers to it (I202). Otherwise the version first gets a
 * manifest of its own, whose id is the serial that it gives up. */
#include "apply.h"
#include "meta/features.h"
#include "state_cut.h"
#include "state_replication.h"
#include "state_snapshot.h"

/* The end of a manifest. */
struct tail {
    struct row_key key; /* of the last segment */
    struct manifest_row segment;
};

static enum err read_tail(struct change *change, uint64_t manifest, struct tail *out_tail)
{
    struct row_key prefix = row_key_1(TABLE_MANIFEST, manifest);
    struct row_key end = row_key_3(TABLE_MANIFEST, manifest, UINT64_MAX, UINT64_MAX);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    if (change_get_before(change, &prefix, &end, &out_tail->key, &value) != OK ||
        manifest_row_decode(bytes_slice(&value), &out_tail->segment) != OK ||
        out_tail->segment.count == 0)
        return change_check(change, FAIL(ERR_CORRUPT, "version without its manifest"));
    return OK;
}

static void extend_tail(struct change *change, const struct version_row *old, struct tail *tail,
                        const struct part *part)
{
    if (tail->segment.count == MANIFEST_SEGMENT_PARTS) {
        tail->key = row_key_3(TABLE_MANIFEST, old->manifest, old->bytes, part->number);
        tail->segment.count = 0;
    }
    tail->segment.parts[tail->segment.count++] = *part;
    CHANGE_WRITE(change, &tail->key, manifest_row, &tail->segment);
}

/* Not if another version shares it, nor if a part that its upload left out still has the number. */
static bool can_extend(struct change *change, uint64_t manifest, uint32_t number)
{
    struct row_key prefix = row_key_1(TABLE_MANIFEST_REFERRER, manifest);
    struct row_key part = row_key_part(manifest, number);
    struct change_scan scan;
    unsigned referrers = 0;
    change_scan_init(&scan, change, &prefix);
    while (referrers < 2 && change_scan_next(&scan))
        referrers++;
    change_scan_deinit(&scan);
    return referrers == 1 && change_has(change, &part) == ERR_NOT_FOUND;
}

/* --- a manifest of its own --- */

/* Store the part under `manifest`, with its own id and references. */
static enum err share_part(struct change *change, const struct command_put *put, uint64_t manifest,
                           struct part_row row)
{
    row.part.id = change_stamp(change);
    struct row_key key = row_key_part(manifest, row.part.number);
    if (change_has(change, &key) == OK)
        return FAIL(ERR_INVALID, "repeated part number=%u", row.part.number);
    CHANGE_WRITE(change, &key, part_row, &row);
    return blocks_share(change, row.blocks, put->bucket_id, put->key,
                        (struct referrer){.kind = REFERRER_PART, .id = row.part.id});
}

static enum err share_segment(struct change *change, const struct command_put *put,
                              const struct version_row *old, uint64_t manifest,
                              struct slice encoded)
{
    struct manifest_row segment;
    TRY(manifest_row_decode(encoded, &segment));
    for (uint32_t i = 0; i < segment.count; i++) {
        struct row_key key = row_key_part(old->manifest, segment.parts[i].number);
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        struct part_row row;
        TRY(CHANGE_READ(change, &key, part_row, &value, &row));
        TRY(share_part(change, put, manifest, row));
    }
    return OK;
}

enum err manifest_share_contents(struct change *change, const struct command_put *put,
                                 const struct version_row *old, uint64_t manifest)
{
    if (old->layout == LAYOUT_BLOCKS) {
        struct part_row first = {.part = {.number = 1,
                                          .bytes = old->bytes,
                                          .modified_ms = old->modified_ms,
                                          .etag = old->etag,
                                          .checksum = old->checksum},
                                 .blocks = old->blocks,
                                 .origin = put->encrypted ? PART_WAS_OBJECT : PART_UPLOADED};
        return share_part(change, put, manifest, first);
    }
    struct row_key prefix = row_key_1(TABLE_MANIFEST, old->manifest);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    enum err err = OK;
    while (err == OK && change_scan_next(&scan))
        err = share_segment(change, put, old, manifest, scan.value);
    change_scan_deinit(&scan);
    TRY(change->broken);
    return err == ERR_INVALID ? err : change_check(change, err);
}

/* --- the command --- */

/* Numbers `row` last, because readers tell later parts by their ids. */
static enum err add_part(struct change *change, const struct command_put *put,
                         const struct version_row *old, struct version_row *row)
{
    struct tail tail = {.segment = {.count = 1, .parts = {{.number = 1}}}};
    if (old->layout == LAYOUT_PARTS)
        TRY(read_tail(change, old->manifest, &tail));
    if (layout_is_small(old->layout) || put->use_count == 0 ||
        put->part_number <= tail.segment.parts[tail.segment.count - 1].number)
        return FAIL(ERR_INVALID, "cannot append part=%u", put->part_number);
    bool extends =
        old->layout == LAYOUT_PARTS && can_extend(change, old->manifest, put->part_number);
    if (!extends)
        TRY(manifest_share_contents(change, put, old, version_row_serial(old)));
    struct part_row part = {.origin = PART_APPENDED};
    TRY(part_store(change, put, extends ? old->manifest : version_row_serial(old), &part));
    row->bytes += put->bytes;
    version_number(change, row);
    if (!extends)
        return manifest_of_all_parts(change, version_row_serial(old), row);
    extend_tail(change, old, &tail, &part.part);
    struct row_key referrer = row_key_manifest_referrer(row);
    CHANGE_WRITE(change, &referrer, bytes_row, MANIFEST_WAS_EXTENDED);
    return OK;
}

static enum err check_version(struct change *change, const struct command_append *command,
                              const struct version *old)
{
    const struct command_put *put = &command->put;
    enum bucket_versioning versioning = VERSIONING_NEVER;
    TRY(bucket_versioning(change, put->bucket_id, &versioning));
    if (!old->exists || versioning != VERSIONING_NEVER)
        return FAIL(ERR_STALE, "the object is gone, or has versions");
    TRY(version_judge(old, &put->conditions));
    if (old->row.bytes != command->offset)
        return FAIL(ERR_MISMATCH, "the offset is not the size of the object");
    if (old->row.stamp != command->stamp || old->row.storage_class != put->storage_class)
        return FAIL(ERR_STALE, "the object was replaced or moved");
    if (put->encrypted != (old->row.encryption.bytes > 0) ||
        put->conditions.kind == CONDITION_IMPORT)
        return FAIL(ERR_INVALID, "invalid append");
    return OK;
}

static enum err apply_append(struct change *change, const struct command_append *command,
                             struct result *result)
{
    const struct command_put *put = &command->put;
    TRY(put_check(put));
    TRY(bucket_check_open(change, put->bucket_id));
    AUTO_VALUE(version) old;
    TRY(version_read(change, put->bucket_id, put->key, &old));
    TRY(check_version(change, command, &old));
    snapshots_preserve(change, put->bucket_id, put->key, &old.row); /* before its manifest grows */
    TRY(version_prepare_change(change, put->bucket_id, put->key, 0));

    struct version_row row = old.row;
    AUTO_VALUE(bytes) blocks = {.max = META_OBJECT_BLOCKS_MAX * BLOCK_REF_BYTES};
    if (put->part_number != 0) {
        TRY(add_part(change, put, &old.row, &row));
    } else {
        row = put_row(change, put);
        row.attributes = old.row.attributes;
        row.tags = old.row.tags;
        row.acl = old.row.acl;
        row.encryption = old.row.encryption; /* it may have been rewrapped */
        TRY(put_contents(change, put, &row, &blocks));
    }
    row.etag = command->etag;
    row.checksum = command->checksum;
    row.upload_id = 0;
    if (change_has_feature(change, FEATURE_PATHS))
        row.first_stamp = version_row_first_stamp(&old.row);
    TRY(version_replace(change, put->bucket_id, put->key, &old, &put->conditions, &row, result));
    if (put->part_number == 0)
        return OK;
    return replication_note_base(change, put->bucket_id, put->key, &result->written, put->key,
                                 &old.row);
}

DEFINE_APPLY(APPEND, apply_append(change, &command->append, result))
