/* Reading blocks that the volume map may not know; see storaged/drive_records.h. A block never
 * changes (I18), so a record of any epoch serves. */
#include "base/mem.h"
#include "block_reader.h"
#include "storaged/drive_records.h"
#include "volumes.h"

struct stray_reader {
    struct storage_client *client;
    struct volume_entry *layout; /* owns its codec; may be NULL */
    struct record_page page;
};

struct stray_reader *stray_reader_new(struct storage_client *client)
{
    struct stray_reader *reader = mem_new(struct stray_reader);
    reader->client = client;
    return reader;
}

/* Abandoned shard reads may still refer to the entry, but they decode nothing. */
static void forget_layout(struct stray_reader *reader)
{
    if (reader->layout != NULL)
        codec_free(reader->layout->codec);
    volume_unref(TAKE(reader->layout));
}

void stray_reader_free(struct stray_reader *reader)
{
    if (reader != NULL)
        forget_layout(reader);
    mem_free(reader);
}

static enum err find_layout(struct io *io, struct stray_reader *reader, struct block_id id)
{
    struct storage *storage = reader->client->storage;
    const struct record_page *page = &reader->page;
    AUTO(volume_entry) entry = volume_ref(mem_new(struct volume_entry));
    entry->volume.id = id.volume;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        enum err err =
            storage_list_records(io, storage, &target->id, id, META_SHARDS_MAX + 1, &reader->page);
        if (err == ERR_CANCELED || err == ERR_BUSY || err == ERR_TIMEOUT)
            return err;
        for (uint32_t k = 0;
             err == OK && k < page->count && block_id_equal(page->records[k].block, id); k++) {
            entry->targets[page->records[k].slot] = target;
            entry->volume.data_shards = page->records[k].data_shards;
            entry->volume.parity_shards = page->records[k].parity_shards;
        }
    }
    if (entry->volume.data_shards == 0)
        return FAIL(ERR_NOT_FOUND, "no online drive has a shard of the block");
    TRY(codec_new(entry->volume.data_shards, entry->volume.parity_shards, &entry->codec));
    forget_layout(reader);
    reader->layout = TAKE(entry);
    return OK;
}

static enum err read_piece(struct io *io, struct stray_reader *reader, const struct block_ref *ref,
                           struct block_piece *piece)
{
    struct storage *storage = reader->client->storage;
    AUTO(volume_entry) physical = volumes_peek(storage, ref->id.volume);
    struct volume_entry *guesses[] = {reader->layout, physical};
    for (size_t i = 0; i < sizeof guesses / sizeof guesses[0]; i++) {
        if (guesses[i] != NULL && guesses[i]->volume.id == ref->id.volume &&
            block_read_from(io, storage, guesses[i], ref, piece) == OK)
            return OK;
    }
    AUTO(volume_entry) logical = volumes_peek_block(storage, ref->id);
    if (logical != NULL && logical != physical &&
        block_read(io, reader->client, ref, piece->offset, piece->bytes, piece->pool, &piece->buf,
                   &piece->at) == OK)
        return OK;
    TRY(find_layout(io, reader, ref->id));
    return block_read_from(io, storage, reader->layout, ref, piece);
}

enum err stray_read(struct io *io, struct stray_reader *reader, const struct block_ref *ref,
                    uint32_t offset, uint32_t bytes, struct buf **out_buf, size_t *out_offset)
{
    struct block_piece piece = {
        .offset = offset, .bytes = bytes, .pool = reader->client->storage->pool};
    TRY(read_piece(io, reader, ref, &piece));
    *out_buf = piece.buf;
    *out_offset = piece.at;
    return OK;
}

enum err block_probe(struct io *io, struct storage_client *client, const struct block_ref *ref)
{
    AUTO(buf) buf = NULL;
    size_t at = 0;
    return block_read(io, client, ref, 0, 1, client->storage->pool, &buf, &at);
}
