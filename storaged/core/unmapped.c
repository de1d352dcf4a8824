/* See unmapped.h. */
#include "unmapped.h"

#include "read_only_drives.h"
#include "runtime/visit.h"
#include <assert.h>

void unmapped_stand_in_init(struct target *stand_in, struct storage *storage, uint64_t host,
                            const struct drive_id *mapped)
{
    *stand_in = (struct target){.storage = storage,
                                .id = *mapped,
                                .host = host,
                                .is_stand_in = true,
                                .health = &stand_in->told,
                                .told.space = &stand_in->told_space};
}

static enum err ask_drive(struct io *io, const struct unmapped_query *query, struct target *target,
                          bool is_mapped)
{
    struct shard_wanted any_epoch = *query->wanted;
    struct shard_state state;
    any_epoch.epoch_min = 0;
    TRY(target_find(io, target, &any_epoch, &state));
    if (is_mapped && state.epoch >= query->wanted->epoch_min)
        return ERR_NOT_FOUND;
    if (query->out_origin != NULL)
        return target_identify(io, target, &any_epoch, query->out_origin);
    if (query->out_piece != NULL)
        return target_read(io, target, &any_epoch, query->offset, query->bytes, query->pool, NULL,
                           query->out_piece);
    *query->out_state = state;
    return OK;
}

static bool ends_the_search(enum err err)
{
    return err == OK || err == ERR_BUSY || err == ERR_CANCELED || err == ERR_INVALID;
}

static enum err ask_read_only_drives(struct io *io, void *argument)
{
    const struct unmapped_query *query = argument;
    struct storage *storage = query->stand_in->storage;
    read_only_drives_open(io, storage);
    for (uint32_t i = 0; i < storage->options.directory_count; i++) {
        struct target *target = read_only_drives_acquire(storage, i);
        if (target == NULL)
            continue;
        assert(target->drive->is_read_only); /* I443 */
        enum err err = ask_drive(io, query, target, false);
        read_only_drives_release(io, storage, i, err == OK && query->out_piece != NULL);
        if (ends_the_search(err))
            return err;
    }
    return ERR_NOT_FOUND;
}

enum err unmapped_query_run(struct io *io, struct unmapped_query query)
{
    assert(query.stand_in->is_stand_in);
    assert(query.stand_in->host == 0);
    assert((query.out_state != NULL) + (query.out_origin != NULL) + (query.out_piece != NULL) == 1);
    struct storage *storage = query.stand_in->storage;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        const struct drive_id *id = &storage->drives[i]->superblock->drive;
        enum err err = ask_drive(io, &query, targets_find(storage, id),
                                 drive_id_equal(id, &query.stand_in->id));
        if (ends_the_search(err))
            return err;
    }
    return io_visit(io, storage->home, ask_read_only_drives, &query);
}
