/* See orphan_batch.h. */
#include "orphan_batch.h"

#include "base/mem.h"
#include "collector.h"
#include "meta/collection.h"
#include "volumes.h"

/* What a batch has of one source. */
struct portion {
    uint32_t from, to;   /* its keys */
    uint32_t span_count; /* that it covers */
    bool is_cut;         /* it also covers the next span, up to the block of its last key */
    enum err err;
};

struct batch {
    struct shard_key keys[META_RUN_BLOCKS_MAX];
    struct block_id ids[META_RUN_BLOCKS_MAX];
    bool begins_run[META_RUN_BLOCKS_MAX];
    enum block_status status[META_RUN_BLOCKS_MAX];
    uint32_t count;
    struct portion portions[STORAGE_DRIVES_LIFE_MAX];
};

static void batch_free(struct batch *batch)
{
    mem_free(batch);
}
DEFINE_AUTO(batch, batch_free)

/* A page must end in a later block than it begins, or the next would repeat it. */
static bool has_room(const struct batch *batch)
{
    return META_RUN_BLOCKS_MAX - batch->count > UINT8_MAX + 1;
}

/* Spans of successive leases count as one run: few blocks lie between them. */
static void add_keys(struct batch *batch, const struct portion *portion, uint32_t count)
{
    for (uint32_t at = batch->count; at < batch->count + count; at++) {
        struct block_id id = batch->keys[at].block;
        batch->ids[at] = id;
        batch->begins_run[at] =
            at == portion->from || batch->ids[at - 1].volume != id.volume ||
            (at == batch->count &&
             block_lease_number(id) > block_lease_number(batch->ids[at - 1]) + 1);
    }
    batch->count += count;
}

static void read_source(struct io *io, struct batch *batch, const struct orphan_source *source,
                        struct portion *portion)
{
    *portion = (struct portion){.from = batch->count};
    while (portion->span_count < source->spans->count && has_room(batch) && portion->err == OK) {
        uint32_t max = META_RUN_BLOCKS_MAX - batch->count;
        uint32_t count = 0;
        portion->err = drive_index_span(io, source->drive, source->spans->of[portion->span_count],
                                        batch->keys + batch->count, max, &count);
        add_keys(batch, portion, count);
        portion->is_cut = count == max;
        portion->span_count += !portion->is_cut;
    }
    portion->to = batch->count;
}

static enum err judge_portion(struct io *io, struct storage *storage, const struct batch *batch,
                              struct orphan_source *source, const struct portion *portion)
{
    for (uint32_t at = portion->from; at < portion->to; at += COLLECTOR_PAGE) {
        if (atomic_load(&storage->stopping))
            return ERR_CANCELED;
        uint32_t count = portion->to - at < COLLECTOR_PAGE ? portion->to - at : COLLECTOR_PAGE;
        TRY(orphans_collect(io, storage, source->drive, batch->keys + at, batch->status + at, count,
                            &source->left));
    }
    return OK;
}

/* Remove what the portion covers from its source. `is_done` false: leave it for another attempt. */
static void finish_portion(const struct batch *batch, struct orphan_source *source,
                           const struct portion *portion, bool is_done)
{
    struct block_spans *spans = source->spans;
    for (uint32_t i = 0; !is_done && i < portion->span_count; i++)
        block_spans_add(source->left.soon, spans->of[i]);
    block_spans_drop(spans, portion->span_count);
    if (portion->is_cut) {
        struct block_span covered = {spans->of[0].first, batch->ids[portion->to - 1]};
        if (!is_done)
            block_spans_add(source->left.soon, covered);
        spans->of[0].first = covered.last;
    }
    if (!is_done)
        source->left.count += portion->to - portion->from;
}

enum err orphan_batch_run(struct io *io, struct storage *storage, struct orphan_source *sources,
                          uint32_t source_count, uint32_t *out_count)
{
    AUTO(batch) batch = mem_new(struct batch);
    for (uint32_t i = 0; i < source_count; i++) {
        struct drive *drive = sources[i].drive;
        /* Pages leave out pending rows. A drive that is too full to store them is searched all the
         * same, and again later. */
        bool is_drained = drive_index_is_idle(drive) || drive_index_drain(io, drive) == OK;
        read_source(io, batch, &sources[i], &batch->portions[i]);
        if (!is_drained && batch->portions[i].err == OK)
            batch->portions[i].err = ERR_BUSY;
    }
    *out_count = batch->count;
    if (batch->count > 0) {
        TRY(meta_block_status_runs(io, storage->meta, batch->ids, batch->begins_run, batch->count,
                                   batch->status));
        TRY(volumes_refresh(io, storage));
    }
    enum err worst = OK;
    for (uint32_t i = 0; i < source_count; i++) {
        const struct portion *portion = &batch->portions[i];
        enum err err = judge_portion(io, storage, batch, &sources[i], portion);
        finish_portion(batch, &sources[i], portion, err == OK && portion->err == OK);
        if (err == OK && portion->err != ERR_BUSY)
            err = portion->err;
        if (err != OK && err != ERR_FENCED)
            worst = err;
    }
    return worst;
}
