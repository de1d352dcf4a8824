/* See part_reader.h. */
#include "part_reader.h"

#include "base/mem.h"
#include "confined.h"
#include "xl_block.h"

#include <errno.h>
#include <unistd.h>

static void close_shards(struct part_reader *reader)
{
    for (unsigned i = 0; i < XL_SHARDS_MAX; i++) {
        if (reader->shards[i].was_opened && reader->shards[i].file >= 0)
            (void)close(reader->shards[i].file); /* it was only read */
        reader->shards[i] = (struct shard_source){0};
    }
}

void part_reader_deinit(struct part_reader *reader)
{
    close_shards(reader);
    bytes_deinit(&reader->frames);
}

void part_reader_begin(struct part_reader *reader, const struct stored_key *stored,
                       const struct xl_choice *choice, struct xl_part part, uint64_t start)
{
    close_shards(reader);
    reader->stored = stored;
    reader->choice = choice;
    reader->part = part;
    reader->start = start;
    reader->offset = 0;
    reader->frames.max = (XL_SHARDS_MAX + (size_t)1) * (BITROT_HASH_BYTES + XL_BLOCK_BYTES_MAX);
}

static enum err open_file(struct shard_source *source, const struct minio_drive *drive,
                          const char *path)
{
    source->file = confined_open(drive->root, path);
    return source->file < 0 && err_of_errno(errno) == ERR_BUSY ? ERR_BUSY : OK;
}

static enum err open_shard(struct part_reader *reader, unsigned shard)
{
    struct shard_source *source = &reader->shards[shard];
    const struct xl_vote *vote = reader->choice->votes[shard];
    if (source->was_opened)
        return OK;
    *source = (struct shard_source){.was_opened = true, .file = -1};
    if (vote == NULL)
        return OK;
    /* Early releases did not mark inline versions. Without the mark, a part file comes first, and
     * the size must fit, because the data can stem from an earlier null version. */
    const struct xl_version *entry = reader->choice->entries[shard];
    struct slice inside = xl_meta_inline_shard(&vote->meta, entry);
    uint64_t unit_bytes = (entry->stored_bytes + entry->data_shards - 1) / entry->data_shards;
    bool is_marked = xl_version_internal(entry, "inline-data").data != NULL;
    if (reader->start == 0 && (is_marked || inside.bytes == BITROT_HASH_BYTES + unit_bytes))
        source->inside = inside;
    if (is_marked && inside.bytes > 0) /* a copy inherits the mark even if it has part files */
        return OK;
    char directory[XL_ID_CHARS + 1];
    xl_id_format(entry->data_dir, directory);
    AUTO_STRING path =
        mem_format("%s/%s/part.%u", reader->stored->path, directory, reader->part.number);
    return open_file(source, stored_key_drive(reader->stored, vote), path);
}

static bool read_frame(const struct shard_source *source, uint64_t offset, uint8_t *frame,
                       size_t bytes)
{
    if (source->file >= 0) {
        if (!confined_pread(source->file, frame, bytes, offset))
            return false;
    } else {
        struct slice rest = slice_skip(source->inside, offset);
        if (rest.bytes < bytes)
            return false;
        memcpy(frame, rest.data, bytes);
    }
    return xl_frame_is_intact(slice_of(frame, bytes));
}

struct block {
    unsigned data_shards, shard_count;
    unsigned tried_count; /* the shards below it have been read */
    uint32_t unit_bytes, present;
    uint64_t offset;                   /* of its frame in each shard */
    uint8_t *units[XL_SHARDS_MAX + 1]; /* the one after the shards is scratch space */
};

static unsigned count_of(uint32_t units)
{
    return (unsigned)__builtin_popcount(units);
}

/* Until `wanted` units are intact, or none is left. */
static enum err read_units(struct part_reader *reader, struct block *block, unsigned wanted)
{
    while (block->tried_count < block->shard_count && count_of(block->present) < wanted) {
        unsigned shard = block->tried_count++;
        TRY(open_shard(reader, shard));
        if (read_frame(&reader->shards[shard], block->offset,
                       block->units[shard] - BITROT_HASH_BYTES,
                       BITROT_HASH_BYTES + (size_t)block->unit_bytes))
            block->present |= 1U << shard;
    }
    return OK;
}

static bool units_agree(const struct block *block, uint32_t units)
{
    return count_of(units) > block->data_shards &&
           xl_block_is_consistent(block->data_shards, block->units, units, block->unit_bytes,
                                  block->units[block->shard_count]);
}

/* A unit that all the others contradict is dropped. */
static enum err check_parity(struct part_reader *reader, struct block *block)
{
    TRY(read_units(reader, block, block->data_shards + 1));
    bool has_spare = count_of(block->present) > block->data_shards;
    reader->lacked_spare |= !has_spare;
    if (!has_spare || units_agree(block, block->present))
        return OK;
    TRY(read_units(reader, block, block->shard_count));
    for (unsigned shard = 0; shard < block->shard_count; shard++) {
        if (units_agree(block, block->present & ~(1U << shard))) {
            block->present &= ~(1U << shard);
            return OK;
        }
    }
    reader->was_inconsistent = true;
    return OK;
}

static enum err read_block(struct part_reader *reader, uint32_t bytes)
{
    const struct xl_version *version = reader->choice->version;
    unsigned k = version->data_shards;
    struct block block = {.data_shards = k,
                          .shard_count = k + version->parity_shards,
                          .unit_bytes = (bytes + k - 1) / k,
                          .offset = reader->offset / version->block_bytes *
                                    (BITROT_HASH_BYTES + (version->block_bytes + k - 1) / k)};
    size_t frame_bytes = BITROT_HASH_BYTES + (size_t)block.unit_bytes;
    uint8_t *frames = bytes_extend(&reader->frames, (block.shard_count + 1) * frame_bytes);
    for (unsigned shard = 0; shard <= block.shard_count; shard++)
        block.units[shard] = frames + shard * frame_bytes + BITROT_HASH_BYTES;
    TRY(read_units(reader, &block, k));
    if (count_of(block.present) < k)
        return FAIL(ERR_CORRUPT, "only %u of %u shards are intact", count_of(block.present), k);
    TRY(check_parity(reader, &block));
    reader->rebuilt_count += count_of(block.present & ((1U << k) - 1)) < k;
    xl_block_reconstruct(k, block.units, block.present, block.unit_bytes);
    for (unsigned shard = 0; shard < k; shard++)
        memmove(frames + (size_t)shard * block.unit_bytes, block.units[shard], block.unit_bytes);
    return OK;
}

/* In the layout of plain files, the parts are concatenated and have no hashes. */
static enum err read_plain_file(struct part_reader *reader, uint32_t bytes)
{
    struct shard_source *source = &reader->shards[0];
    reader->lacked_spare = true;
    if (!source->was_opened) {
        source->was_opened = true;
        TRY(open_file(source, reader->stored->sets[0].drives, reader->stored->path));
    }
    if (source->file < 0 || !confined_pread(source->file, bytes_extend(&reader->frames, bytes),
                                            bytes, reader->start + reader->offset))
        return FAIL(ERR_CORRUPT, "cannot read a file");
    return OK;
}

enum err part_reader_next(struct part_reader *reader, struct slice *out_block)
{
    uint64_t rest = reader->part.stored_bytes - reader->offset;
    uint32_t full = reader->choice->version->block_bytes;
    uint32_t bytes = rest < full ? (uint32_t)rest : full;
    bytes_clear(&reader->frames);
    if (bytes > 0)
        TRY(reader->stored->deployment->is_fs ? read_plain_file(reader, bytes)
                                              : read_block(reader, bytes));
    reader->offset += bytes;
    *out_block = slice_first(bytes_slice(&reader->frames), bytes);
    return OK;
}
