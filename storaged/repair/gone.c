/* See gone.h. */
#include "gone.h"

#include "hosts.h"
#include "indexing.h"
#include "job_wire.h"
#include "peer.h"
#include "repair.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include "topology_state.h"

#define ASK_NS (2 * IO_NS_PER_S)

enum drive_prospect gone_prospect_here(const struct storage *storage, const struct drive_id *id)
{
    if (repair_drive_is_gone(storage, id))
        return DRIVE_IS_GONE;
    return indexing_is_running(storage, id) ? DRIVE_IS_INDEXING : DRIVE_MAY_RETURN;
}

enum drive_prospect gone_prospect(struct io *io, const struct storage *storage,
                                  const struct drive_record *record)
{
    if (record->node_id == storage->identity.node_id || storage->peers.find == NULL)
        return gone_prospect_here(storage, &record->id);
    /* Removed or replaced. If it rejoins, it hands its shards over (I112). */
    if (storage->peers.find(io, storage->peers.context, record->node_id) == NULL)
        return DRIVE_IS_GONE;
    AUTO_VALUE(rpc_answer) answer = {0};
    struct rpc_request request = {.kind = WIRE_DRIVE_GONE,
                                  .class = RPC_CONSENSUS,
                                  .head = slice_of(record->id.bytes, sizeof record->id.bytes)};
    enum err err = WITH_DETACHED_TIMEOUT(io, ASK_NS,
                                         peer_ask(io, storage, record->node_id, &request, &answer));
    bool is_valid = err == OK && answer.head.bytes == 1 && answer.head.data[0] <= DRIVE_IS_INDEXING;
    return is_valid ? (enum drive_prospect)answer.head.data[0] : DRIVE_MAY_RETURN;
}

bool gone_drive(struct io *io, const struct storage *storage, const struct drive_page *drives,
                const struct drive_id *id)
{
    for (uint32_t i = 0; i < drives->count; i++) {
        const struct drive_record *record = &drives->drives[i];
        if (!drive_id_equal(&record->id, id))
            continue;
        if (record->node_id == storage->identity.node_id)
            return repair_drive_is_gone(storage, id);
        return record->standing == DRIVE_LOST &&
               gone_prospect(io, storage, record) == DRIVE_IS_GONE;
    }
    return false; /* a drive that a slot names is never forgotten, so `volume` is out of date */
}

enum err gone_slots(struct io *io, struct storage *storage, const struct volume *volume,
                    uint32_t *out_slots)
{
    bool asks = storage->peers.find != NULL;
    AUTO(drive_page) drives = NULL;
    if (asks)
        TRY(meta_drive_list(io, storage->meta, &drives));
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < (unsigned)volume->data_shards + volume->parity_shards; slot++) {
        const struct drive_id *id = &volume->slots[slot];
        if (asks ? gone_drive(io, storage, drives, id) : repair_drive_is_gone(storage, id))
            slots |= 1u << slot;
    }
    *out_slots = slots;
    return OK;
}

/* The list can change during a request. What is skipped then is asked for in the next step. */
static enum err review_awaited(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    const struct expected_drives *drives = &storage->topology->expected;
    for (uint32_t i = 0; i < drives->count && !task->is_stopping; i++) {
        struct drive_record record = drives->of[i].record;
        if (!expected_drive_is_awaited(io, storage, &drives->of[i]) ||
            !hosts_is_serving(storage, record.node_id) ||
            gone_prospect(io, storage, &record) != DRIVE_IS_GONE)
            continue;
        struct expected_drive *drive = expected_drives_find(storage, &record.id);
        if (drive != NULL)
            drive->is_gone = drive->is_given_up;
    }
    return OK;
}

const struct task_type GONE_TASK = TASK("lost-drives", review_awaited, 1000);
