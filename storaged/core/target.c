/* See target.h. */
#include "target.h"

#include "base/compare.h"
#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "error_log.h"
#include "peer.h"
#include "record_check.h"
#include "storage.h"
#include "unmapped.h"
#include <assert.h>
#include <inttypes.h>

enum { READ_TRIES = 4 };

/* --- reading --- */

static struct shard_state state_of(const struct place *place)
{
    return (struct shard_state){.epoch = place->epoch,
                                .payload_bytes = place->payload_bytes,
                                .unit_bytes = place->unit_bytes};
}

static bool stands_in_here(const struct target *target)
{
    return target->is_stand_in && target->host == 0;
}

/* After a failed read. Compaction moves records under their readers, which then try again. A record
 * that is still in its place becomes a suspect. */
static bool tries_again(struct io *io, struct target *target, const struct shard_wanted *wanted,
                        const struct place *place, enum err err, unsigned *tries)
{
    if ((err != ERR_CORRUPT && err != ERR_NOT_FOUND && err != ERR_IO) || place->epoch == 0)
        return false;
    struct suspect suspect = {record_at(&wanted->key, place), place->epoch};
    struct place now;
    if (shard_find(io, target->drive, wanted, &now) != OK)
        return false;
    if (!place_is_at(&now, &suspect.record))
        return ++*tries < READ_TRIES;
    if (err == ERR_IO && target->errors != NULL &&
        error_log_count(target->errors, &suspect.record, err))
        log_error("drive: cannot read a stored record directory=%s segment=%" PRIu64
                  " offset=%" PRIu64,
                  target->name, place->segment, place->offset);
    if (err == ERR_CORRUPT && target->errors != NULL) {
        counter_add(target->storage->suspect_reads, 1);
        error_log_add_suspect(target->errors, &suspect);
    }
    return false;
}

enum err target_find(struct io *io, struct target *target, const struct shard_wanted *wanted,
                     struct shard_state *out_state)
{
    struct place place = {.epoch = 0};
    *out_state = (struct shard_state){.epoch = 0};
    if (!target_is_ok(target))
        return ERR_FENCED;
    if (stands_in_here(target))
        return unmapped_query_run(io,
                                  (struct unmapped_query){target, wanted, .out_state = out_state});
    if (target->drive == NULL)
        return peer_find(io, target, wanted, false, out_state);
    enum err err = shard_find(io, target->drive, wanted, &place);
    *out_state = state_of(&place);
    return err;
}

enum err target_check(struct io *io, struct target *target, const struct shard_wanted *wanted,
                      struct shard_state *out_state)
{
    struct place place = {.epoch = 0};
    *out_state = (struct shard_state){.epoch = 0};
    if (!target_is_ok(target))
        return ERR_FENCED;
    if (target->drive == NULL)
        return peer_find(io, target, wanted, true, out_state);
    enum err err = OK;
    unsigned tries = 0;
    do {
        err = shard_find_afresh(io, target->drive, wanted, &place);
        *out_state = state_of(&place);
        TRY(err);
        struct index_record record = record_at(&wanted->key, &place);
        err = record_check(io, target->drive, &record);
    } while (tries_again(io, target, wanted, &place, err, &tries));
    return err;
}

static enum err identify(struct io *io, struct target *target, const struct shard_wanted *wanted,
                         struct place *place, struct shard_origin *out_origin)
{
    TRY(shard_find(io, target->drive, wanted, place));
    struct index_record at = record_at(&wanted->key, place);
    AUTO(buf) memory = buf_new(RECORD_HEADER_BYTES + RECORD_FOOTER_BYTES_MAX);
    AUTO_FREE struct record *record = mem_new(struct record);
    enum err err = record_identify(io, target->drive, &at, memory, record);
    if (err == OK) {
        out_origin->memory = record_copy_hint(&record->hint, &out_origin->hint);
        out_origin->payload_hash = record->payload_hash;
    }
    return err;
}

enum err target_identify(struct io *io, struct target *target, const struct shard_wanted *wanted,
                         struct shard_origin *out_origin)
{
    if (stands_in_here(target))
        return unmapped_query_run(
            io, (struct unmapped_query){target, wanted, .out_origin = out_origin});
    if (target->drive == NULL)
        return peer_identify(io, target, wanted, out_origin);
    struct place place;
    enum err err = OK;
    unsigned tries = 0;
    do {
        err = identify(io, target, wanted, &place, out_origin);
    } while (tries_again(io, target, wanted, &place, err, &tries));
    return err;
}

static enum err read_piece(struct io *io, struct shard_reader *reader, uint32_t offset,
                           uint32_t bytes, struct buf_pool *pool, struct shard_piece *out)
{
    if (offset + bytes > reader->place.payload_bytes) /* another host may ask for anything */
        return FAIL(ERR_INVALID, "range exceeds the shard offset=%u bytes=%u", offset, bytes);
    struct cell_range range = shard_reader_cover(reader, offset, bytes);
    AUTO(buf) buf = NULL;
    TRY(buf_pool_get(pool, range.to - range.from, &buf));
    TRY(shard_reader_read(io, reader, range, buf));
    *out = (struct shard_piece){
        .buf = TAKE(buf), .at = offset - range.from, .state = state_of(&reader->place)};
    out->has_crc = range.from == offset && range.to == offset + bytes;
    if (out->has_crc)
        out->crc = shard_reader_crc(reader, range);
    return OK;
}

enum err target_read(struct io *io, struct target *target, const struct shard_wanted *wanted,
                     uint32_t offset, uint32_t bytes, struct buf_pool *pool, const bool *given_up,
                     struct shard_piece *out_piece)
{
    struct shard_reader reader;
    if (target->is_stand_in) {
        struct unmapped_query query = {target, wanted, .out_piece = out_piece, offset, bytes, pool};
        enum err err = stands_in_here(target)
                           ? unmapped_query_run(io, query)
                           : peer_read(io, target, wanted, offset, bytes, pool, out_piece);
        if (err != ERR_NOT_FOUND || !target_is_ok(target->fallback))
            return err;
        target = target->fallback;
    }
    if (target->drive == NULL)
        return peer_read(io, target, wanted, offset, bytes, pool, out_piece);
    enum err err = OK;
    unsigned tries = 0;
    uint64_t begun_ns = io_now_ns(io);
    do {
        err = shard_reader_open(io, target->drive, wanted, &reader);
        reader.given_up = given_up;
        if (err == OK)
            err = read_piece(io, &reader, offset, bytes, pool, out_piece);
        shard_reader_deinit(&reader);
    } while (tries_again(io, target, wanted, &reader.place, err, &tries));
    if (err == OK && target->errors != NULL)
        error_log_time_read(target->errors, io_now_ns(io) - begun_ns);
    return err;
}

/* --- writing --- */

struct shard_writer {
    struct target *target;
    struct shard *shard;      /* on a drive here, */
    struct peer_writer *peer; /* or of another host */
};

enum err shard_writer_open(struct io *io, struct storage *storage, struct target *target,
                           const struct shard_options *options, struct shard_writer **out_writer)
{
    struct shard_writer opened = {.target = target};
    struct shard_options local = *options;
    local.space_comes = storage_space_comes;
    local.storage = storage;
    if (target->drive == NULL)
        opened.peer = peer_writer_new(io, target, options);
    else
        TRY(shard_open(io, storage_appender(io, storage, target->drive), &local, &opened.shard));
    struct shard_writer *writer = mem_new(struct shard_writer);
    *writer = opened;
    atomic_fetch_add(&target->load, 1);
    *out_writer = writer;
    return OK;
}

/* The host reports a full drive only up to a second later, and a retry must avoid it now. */
static enum err note_peer_result(struct io *io, const struct shard_writer *writer, enum err err)
{
    if (err == ERR_NO_SPACE)
        budget_note_denied(io, writer->target->health->space);
    return err;
}

enum err shard_writer_append(struct io *io, struct shard_writer *writer, struct buf *buf,
                             size_t offset, size_t bytes)
{
    return writer->peer != NULL
               ? note_peer_result(io, writer,
                                  peer_writer_append(io, writer->peer, buf, offset, bytes))
               : shard_append(io, writer->shard, buf, offset, bytes);
}

enum err shard_writer_append_summed(struct io *io, struct shard_writer *writer, struct io_part part,
                                    const uint32_t *cell_crcs)
{
    assert(writer->shard != NULL);
    return shard_append_summed(io, writer->shard, part, cell_crcs);
}

enum err shard_writer_flush(struct io *io, struct shard_writer *writer)
{
    return writer->peer != NULL ? note_peer_result(io, writer, peer_writer_flush(io, writer->peer))
                                : shard_flush(io, writer->shard);
}

enum err shard_writer_keep_open(struct io *io, struct shard_writer *writer)
{
    return writer->peer != NULL
               ? note_peer_result(io, writer, peer_writer_keep_open(io, writer->peer))
               : OK;
}

enum err shard_writer_finish(struct io *io, struct shard_writer *writer, uint32_t block_bytes)
{
    return writer->peer != NULL
               ? note_peer_result(io, writer, peer_writer_finish(io, writer->peer, block_bytes))
               : shard_finish(io, writer->shard, block_bytes);
}

enum err shard_writer_wait(struct io *io, struct shard_writer *writer)
{
    return writer->peer != NULL ? OK : shard_wait(io, writer->shard);
}

struct hash128 shard_writer_hash(const struct shard_writer *writer)
{
    return writer->peer != NULL ? peer_writer_hash(writer->peer) : shard_hash(writer->shard);
}

void shard_writer_free(struct shard_writer *writer)
{
    if (writer == NULL)
        return;
    atomic_fetch_sub(&writer->target->load, 1);
    if (writer->peer != NULL)
        peer_writer_free(writer->peer);
    else
        shard_free(writer->shard);
    mem_free(writer);
}

/* --- all of them --- */

/* The slot of the hash table that holds the id, or the free one where it belongs. Entries are never
 * removed, so readers need no lock. */
static uint32_t probe(const struct storage *storage, const struct drive_id *id, uint16_t *out_entry)
{
    enum { SLOTS = sizeof storage->target_slots / sizeof storage->target_slots[0] };
    for (uint32_t slot = load_u32(id->bytes) % SLOTS;; slot = (slot + 1) % SLOTS) {
        *out_entry = atomic_load(&storage->target_slots[slot]);
        if (*out_entry == 0 || drive_id_equal(&storage->targets[*out_entry - 1]->id, id))
            return slot;
    }
}

struct target *targets_find(const struct storage *storage, const struct drive_id *id)
{
    uint16_t entry = 0;
    (void)probe(storage, id, &entry);
    return entry != 0 ? storage->targets[entry - 1] : NULL;
}

static struct target *add(struct storage *storage, struct target *target)
{
    uint32_t index = atomic_load(&storage->target_count);
    assert(index < STORAGE_TARGETS_MAX);
    storage->targets[index] = target;
    atomic_store(&storage->target_count, index + 1);
    uint16_t entry = 0;
    uint32_t slot = probe(storage, &target->id, &entry);
    if (entry == 0)
        atomic_store(&storage->target_slots[slot], (uint16_t)(index + 1));
    return target;
}

static uint32_t number_file_system(const struct storage *storage, const struct drive *drive)
{
    uint32_t highest = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *other = storage->targets[i];
        if (other->drive == NULL)
            continue;
        /* Another disk may have got the device number of a released drive. */
        if (!other->drive->is_released && other->health->space->pool == drive->health.space->pool)
            return other->file_system;
        highest = MAX(other->file_system, highest);
    }
    return highest + 1;
}

struct target *targets_add_drive(struct storage *storage, struct drive *drive)
{
    const struct superblock *superblock = drive->superblock;
    uint64_t half = drive->segment_bytes / 2; /* a record is never larger than a segment */
    struct target *target = targets_find(storage, &superblock->drive);
    if (target != NULL && target->drive != NULL) {
        assert(target->drive->is_released);  /* I451 */
        mem_free(TAKE(target->write_speed)); /* its totals begin again */
        target->registered = false;
        target->file_system = number_file_system(storage, drive);
        target->name = drive->directory;
        target->drive = drive;
        target->health = &drive->health; /* last, because it admits requests */
        return target;
    }
    target = mem_new(struct target);
    target->storage = storage;
    target->id = superblock->drive;
    target->fast = roster_own_entry(superblock).fast;
    target->file_system = number_file_system(storage, drive);
    target->errors = error_log_new(storage->metrics, &target->id);
    target->name = drive->directory;
    target->drive = drive;
    target->health = &drive->health;
    target->block_bytes_max =
        half < superblock->block_bytes_max ? (uint32_t)half : superblock->block_bytes_max;
    return add(storage, target);
}

void target_resolve_name(struct target *target)
{
    const struct storage_peers *peers = &target->storage->peers;
    char address[STORAGE_HOST_NAME_BYTES] = "";
    if (target->name == target->id_name && peers->name != NULL)
        peers->name(peers->context, target->host, address);
    if (address[0] != '\0')
        target->name = mem_format("%s", address);
}

enum err targets_add_remote(struct storage *storage, const struct drive_record *record)
{
    if (atomic_load(&storage->target_count) == STORAGE_TARGETS_MAX)
        return FAIL(ERR_LIMIT, "too many drives opened since startup");
    struct target *target = mem_new(struct target);
    target->storage = storage;
    target->id = record->id;
    target->host = record->node_id;
    target->fast = record->fast;
    target->id_name = mem_format("%016" PRIx64, target->host);
    target->name = target->id_name;
    target_resolve_name(target);
    target->health = &target->told;
    target->told.space = &target->told_space;
    target->block_bytes_max = BLOCK_BYTES_MAX;
    target->registered = true;
    atomic_store(&target->told.hangs, true); /* until it is heard */
    (void)add(storage, target);
    return OK;
}

void targets_deinit(struct storage *storage)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        if (storage->targets[i]->host != 0 &&
            storage->targets[i]->name != storage->targets[i]->id_name)
            mem_free(storage->targets[i]->name);
        mem_free(storage->targets[i]->id_name);
        mem_free(storage->targets[i]->write_speed);
        error_log_free(storage->targets[i]->errors);
        mem_free(storage->targets[i]);
    }
}
