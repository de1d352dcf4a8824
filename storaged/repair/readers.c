/* See readers.h. */
#include "readers.h"

#include "base/mem.h"
#include "hosts.h"
#include "meta/gateways.h"
#include "rpc/gateway_id.h"
#include "volumes.h"
#include <assert.h>
#include <stdlib.h>

enum { POLL_MS_MAX = 200 };

/* --- the guards of this host --- */

struct asked_block {
    struct block_id id; /* physical */
    uint64_t origin;    /* of its volume; 0: this host does not know the volume */
    uint32_t index;     /* in the question */
};

struct inspection {
    struct storage *storage;
    struct asked_block *blocks; /* sorted by sequence */
    uint32_t count;
    struct wire_pinned *answer;
};

static int compare_blocks(const void *left, const void *right)
{
    struct block_id a = ((const struct asked_block *)left)->id;
    struct block_id b = ((const struct asked_block *)right)->id;
    return (a.sequence > b.sequence) - (a.sequence < b.sequence);
}

/* Guards pin logical ids. A volume that is too new or too old for this host's map may have any
 * earlier volume as its origin. */
static bool may_store(const struct asked_block *asked, struct block_id logical)
{
    return asked->origin != 0 ? asked->origin == logical.volume
                              : asked->id.volume >= logical.volume;
}

/* A sequence occurs once for each record of a block, and in several volumes. */
static void mark_block(const struct inspection *inspection, struct block_id id)
{
    struct asked_block key = {.id = id};
    const struct asked_block *first = inspection->blocks;
    const struct asked_block *found =
        bsearch(&key, first, inspection->count, sizeof key, compare_blocks);
    if (found == NULL)
        return;
    while (found > first && found[-1].id.sequence == id.sequence)
        found--;
    for (; found < first + inspection->count && found->id.sequence == id.sequence; found++) {
        if (may_store(found, id))
            inspection->answer->bits[found->index / 8] |= (uint8_t)(1u << found->index % 8);
    }
}

static void inspect_reactor(struct io *io, void *argument)
{
    struct inspection *inspection = argument;
    struct wire_pinned *answer = inspection->answer;
    uint64_t now_ns = io_now_ns(io);
    LIST_EACH(struct read_guard, guard, &storage_reactor(io, inspection->storage)->guards, node)
    {
        if (guard->epoch >= answer->epoch)
            return; /* the list is ordered by epoch */
        bool expired = guard->begun_ns + READ_GUARD_S_MAX * IO_NS_PER_S <= now_ns;
        answer->searching |= !guard->narrowed && !expired;
        answer->pinning |= guard->extent_count > 0;
        for (uint32_t i = 0; inspection->count > 0 && i < guard->extent_count; i++)
            mark_block(inspection, guard->extents[i].ref.id);
    }
}

static void inspect(struct io *io, uint64_t epoch, struct inspection *inspection)
{
    struct storage *storage = inspection->storage;
    /* An epoch from the future dates from before this host restarted. */
    if (epoch == 0 || epoch > atomic_load(&storage->guard_epoch))
        epoch = atomic_fetch_add(&storage->guard_epoch, 1) + 1;
    *inspection->answer = (struct wire_pinned){.epoch = epoch};
    for (unsigned i = 0; i < storage->reactor_count; i++)
        io_call(io, storage->reactors[i].io, inspect_reactor, inspection);
}

void readers_answer(struct io *io, struct storage *storage, const struct wire_pins *question,
                    struct wire_pinned *out_answer)
{
    struct inspection inspection = {
        .storage = storage,
        .blocks = mem_alloc_array(question->count + (size_t)1, sizeof(struct asked_block)),
        .count = question->count,
        .answer = out_answer};
    for (uint32_t i = 0; i < question->count; i++) {
        AUTO(volume_entry) entry = volumes_peek(storage, question->blocks[i].volume);
        inspection.blocks[i] =
            (struct asked_block){.id = question->blocks[i],
                                 .origin = entry != NULL ? volume_range(&entry->volume).origin : 0,
                                 .index = i};
    }
    qsort(inspection.blocks, question->count, sizeof(struct asked_block), compare_blocks);
    inspect(io, question->epoch, &inspection);
    mem_free(inspection.blocks);
}

struct range_question {
    struct storage *storage;
    uint64_t epoch;
    struct volume_range range;
    bool needed;
};

static void inspect_range(struct io *io, void *argument)
{
    struct range_question *question = argument;
    struct volume_range range = question->range;
    uint64_t now_ns = io_now_ns(io);
    LIST_EACH(struct read_guard, guard, &storage_reactor(io, question->storage)->guards, node)
    {
        if (guard->epoch >= question->epoch || question->needed)
            return;
        question->needed =
            !guard->narrowed && now_ns < guard->begun_ns + READ_GUARD_S_MAX * IO_NS_PER_S;
        for (uint32_t i = 0; i < guard->extent_count; i++) {
            struct block_id id = guard->extents[i].ref.id;
            question->needed |=
                id.volume == range.origin && range.from <= id.sequence && id.sequence < range.to;
        }
    }
}

bool readers_need_range(struct io *io, struct storage *storage, uint64_t epoch,
                        struct volume_range range)
{
    struct range_question question = {.storage = storage, .epoch = epoch, .range = range};
    for (unsigned i = 0; i < storage->reactor_count && !question.needed; i++)
        io_call(io, storage->reactors[i].io, inspect_range, &question);
    return question.needed;
}

/* --- all hosts --- */

static enum err add_gateways(struct io *io, struct storage *storage, struct readers *readers)
{
    AUTO(gateway_list) gateways = NULL;
    TRY(meta_gateways_list(io, storage->meta, &gateways));
    for (uint32_t i = 0; i < gateways->count; i++) {
        if (!gateways->of[i].expired)
            readers->of[readers->count++].host = gateways->of[i].id;
    }
    return OK;
}

/* All at once, or each gateway that has vanished would cost a timeout. */
static void drop_departed_gateways(struct io *io, struct storage *storage, struct readers *readers)
{
    AUTO(gateway_list) gateways = NULL;
    if (meta_gateways_list(io, storage->meta, &gateways) != OK)
        return;
    for (uint32_t i = 0; i < readers->count; i++) {
        uint64_t id = readers->of[i].host;
        if (node_id_is_gateway(id) && gateway_list_find(gateways, id) == NULL)
            readers->of[i].state = READERS_ENDED;
    }
}

static bool can_no_longer_read(struct io *io, struct storage *storage, struct readers *readers,
                               const struct readers_of_host *of)
{
    if (!node_id_is_gateway(of->host))
        return hosts_is_cut_off(io, storage, of->host);
    drop_departed_gateways(io, storage, readers);
    return of->state == READERS_ENDED;
}

/* Without an answer, a host's readers are taken to be searching, which protects every block. */
static void ask(struct io *io, struct storage *storage, struct readers *readers,
                struct readers_of_host *of, struct wire_pins *question,
                struct wire_pinned *out_answer)
{
    question->epoch = of->epoch;
    if (of->host == 0)
        readers_answer(io, storage, question, out_answer);
    else if (hosts_ask_pins(io, storage, of->host, question, out_answer) != OK)
        *out_answer = (struct wire_pinned){
            .epoch = of->epoch, .searching = !can_no_longer_read(io, storage, readers, of)};
    of->epoch = out_answer->epoch;
    of->state = out_answer->searching ? READERS_SEARCHING
                : out_answer->pinning ? READERS_PINNING
                                      : READERS_ENDED;
}

static bool any_searching(struct io *io, struct storage *storage, struct readers *readers)
{
    AUTO_FREE struct wire_pins *question = mem_new(struct wire_pins);
    bool searching = false;
    for (uint32_t i = 0; i < readers->count; i++) {
        struct wire_pinned answer;
        if (readers->of[i].state == READERS_SEARCHING)
            ask(io, storage, readers, &readers->of[i], question, &answer);
        searching = searching || readers->of[i].state == READERS_SEARCHING;
    }
    return searching;
}

enum err readers_await(struct io *io, struct storage *storage, struct readers *out_readers)
{
    uint64_t others[META_HOSTS_MAX];
    *out_readers = (struct readers){.count = 1 + hosts_list_serving(io, storage, others)};
    for (uint32_t i = 1; i < out_readers->count; i++)
        out_readers->of[i].host = others[i - 1];
    if (storage->peers.find != NULL)
        TRY(add_gateways(io, storage, out_readers));
    for (uint64_t poll_ms = 1; any_searching(io, storage, out_readers);
         poll_ms = 2 * poll_ms < POLL_MS_MAX ? 2 * poll_ms : POLL_MS_MAX) {
        if (atomic_load(&storage->stopping))
            return ERR_CANCELED;
        TRY(io_sleep_ms(io, poll_ms));
    }
    return OK;
}

void readers_find_pinned(struct io *io, struct storage *storage, struct readers *readers,
                         const struct block_id *blocks, uint32_t count, bool *out_pinned)
{
    assert(count <= WIRE_KEYS_MAX);
    assert(readers->count > 0); /* I27: readers_await has listed the hosts */
    AUTO_FREE struct wire_pins *question = mem_new(struct wire_pins);
    question->count = count;
    memcpy(question->blocks, blocks, count * sizeof *blocks);
    memset(out_pinned, 0, count * sizeof *out_pinned);
    for (uint32_t i = 0; i < readers->count; i++) {
        struct wire_pinned answer;
        if (readers->of[i].state == READERS_ENDED)
            continue;
        ask(io, storage, readers, &readers->of[i], question, &answer);
        for (uint32_t j = 0; j < count; j++)
            out_pinned[j] |= answer.searching || (answer.bits[j / 8] >> j % 8 & 1) != 0;
    }
}
