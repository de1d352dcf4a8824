/* See record_list.h and storaged/drive_records.h. */
#include "record_list.h"

#include "bad_marks.h"
#include "base/mem.h"
#include "peer.h"

enum { LIST_VERSION = 1, REQUEST_BYTES_MAX = 64, STORED_PER_BYTE = 3 /* a cautious estimate */ };

struct drive_id *storage_online_drives(const struct storage *storage, uint32_t *out_count)
{
    uint32_t count = atomic_load(&storage->target_count);
    struct drive_id *drives = mem_alloc_array(count, sizeof *drives);
    *out_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (target_is_ok(storage->targets[i]))
            drives[(*out_count)++] = storage->targets[i]->id;
    }
    return drives;
}

static bool takes_shards(const struct target *target)
{
    return target_is_ok(target) && !atomic_load(&target->draining);
}

bool storage_has_headroom(const struct storage *storage, uint64_t bytes)
{
    uint32_t count = atomic_load(&storage->target_count);
    uint32_t usable = 0;
    uint32_t roomy = 0;
    for (uint32_t i = 0; i < count; i++)
        usable += takes_shards(storage->targets[i]);
    for (uint32_t i = 0; usable > 0 && i < count; i++) {
        const struct target *target = storage->targets[i];
        uint64_t share = usable > STORED_PER_BYTE ? bytes / usable * STORED_PER_BYTE : bytes;
        roomy +=
            takes_shards(target) &&
            target_has_space(target, share + atomic_load(&target->health->space->reserve_bytes));
    }
    return 2 * roomy > usable;
}

/* --- encodings --- */

static void walk_id(struct codec *codec, struct block_id *id)
{
    codec_number(codec, &id->volume, UINT64_MAX);
    codec_number(codec, &id->sequence, UINT64_MAX);
}

void record_request_walk(struct codec *codec, struct record_request *request)
{
    codec_version(codec, LIST_VERSION);
    codec_raw(codec, request->drive.bytes, sizeof request->drive.bytes);
    walk_id(codec, &request->from);
    CODEC_NUMBER(codec, request->max, RECORD_PAGE_MAX);
    if (codec_reading(codec) && request->max <= META_SHARDS_MAX)
        codec_fail(codec);
}

void record_page_walk(struct codec *codec, struct record_page *page)
{
    walk_id(codec, &page->next);
    codec_count(codec, &page->count, RECORD_PAGE_MAX, 1);
    for (uint32_t i = 0; i < page->count; i++) {
        struct listed_record *record = &page->records[i];
        walk_id(codec, &record->block);
        codec_number(codec, &record->epoch, UINT64_MAX);
        CODEC_NUMBER(codec, record->block_bytes, BLOCK_BYTES_MAX);
        CODEC_NUMBER(codec, record->slot, META_SHARDS_MAX - 1);
        CODEC_NUMBER(codec, record->data_shards, CODEC_DATA_SHARDS_MAX);
        CODEC_NUMBER(codec, record->parity_shards, CODEC_PARITY_SHARDS_MAX);
        if (codec_reading(codec) && (record->data_shards == 0 || record->block_bytes == 0))
            codec_fail(codec);
    }
}

/* --- listing --- */

static enum err add_record(struct io *io, struct drive *drive, const struct shard_key *key,
                           struct record_page *page)
{
    struct place place;
    enum err err = bad_mark_find_reviewed(io, drive, key, &place);
    if (err == OK && !place.bad)
        page->records[page->count++] = (struct listed_record){.block = key->block,
                                                              .epoch = place.epoch,
                                                              .block_bytes = place.block_bytes,
                                                              .slot = key->slot,
                                                              .data_shards = place.data_shards,
                                                              .parity_shards = place.parity_shards};
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The last block of a full page may have more records, so it begins the next one. */
static enum err list_local(struct io *io, struct drive *drive, const struct record_request *request,
                           struct record_page *page)
{
    struct block_id from = request->from;
    struct shard_key after = {.block = from.sequence > 0
                                           ? (struct block_id){from.volume, from.sequence - 1}
                                           : (struct block_id){from.volume - 1, UINT64_MAX},
                              .slot = META_SHARDS_MAX - 1};
    uint32_t count = 0;
    TRY(drive_index_drain(io, drive)); /* pages leave out pending rows */
    AUTO_FREE struct shard_key *keys = mem_alloc_array(request->max, sizeof *keys);
    enum err err =
        drive_index_page(io, drive, from.volume == 0 ? NULL : &after, keys, request->max, &count);
    page->count = 0;
    page->next = count == request->max ? keys[count - 1].block : (struct block_id){0};
    for (uint32_t i = 0; err == OK && i < count && !block_id_equal(keys[i].block, page->next); i++)
        err = add_record(io, drive, &keys[i], page);
    return err;
}

enum err storage_list_records(struct io *io, struct storage *storage, const struct drive_id *drive,
                              struct block_id from, uint32_t max, struct record_page *out_page)
{
    assert(max > META_SHARDS_MAX);
    assert(max <= RECORD_PAGE_MAX);
    struct record_request request = {.drive = *drive, .from = from, .max = max};
    const struct target *target = targets_find(storage, drive);
    if (!target_is_ok(target))
        return ERR_FENCED;
    if (target->drive != NULL)
        return list_local(io, target->drive, &request, out_page);
    AUTO_VALUE(bytes) head = {.max = REQUEST_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    record_request_walk(&codec, &request);
    struct rpc_request call = {
        .kind = WIRE_LIST_RECORDS, .class = RPC_BULK, .head = bytes_slice(&head)};
    TRY(peer_ask(io, storage, target->host, &call, &answer));
    codec = codec_reader(bytes_slice(&answer.head));
    record_page_walk(&codec, out_page);
    return codec_finish(&codec, "record page");
}

enum err record_list_serve(struct io *io, struct storage *storage, struct slice encoded,
                           struct bytes *out)
{
    struct record_request request = {0};
    struct codec codec = codec_reader(encoded);
    record_request_walk(&codec, &request);
    TRY(codec_finish(&codec, "record list request"));
    const struct target *target = targets_find(storage, &request.drive);
    if (!target_is_ok(target) || target->drive == NULL)
        return FAIL(ERR_FENCED, "the drive is not in service on this host");
    AUTO_FREE struct record_page *page = mem_new(struct record_page);
    enum err err = list_local(io, target->drive, &request, page);
    codec = codec_writer(out);
    if (err == OK)
        record_page_walk(&codec, page);
    return err;
}

enum err storage_identify_record(struct io *io, struct storage *storage,
                                 const struct drive_id *drive, const struct listed_record *record,
                                 struct block_hint *out_hint, uint8_t **out_memory)
{
    struct target *target = targets_find(storage, drive);
    struct shard_wanted wanted = {.key = {.block = record->block, .slot = record->slot},
                                  .block_bytes = record->block_bytes,
                                  .data_shards = record->data_shards,
                                  .parity_shards = record->parity_shards};
    struct shard_origin origin = {0};
    if (!target_is_ok(target))
        return ERR_FENCED;
    TRY(target_identify(io, target, &wanted, &origin));
    *out_hint = origin.hint;
    *out_memory = origin.memory;
    return OK;
}
