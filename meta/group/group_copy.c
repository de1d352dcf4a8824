/* See group_copy.h. */
#include "group_copy.h"
#include "backup_rows.h"
#include "base/hash.h"
#include "group_core.h"
#include "group_lane.h"
#include "group_lend.h"
#include "server_core.h"
#include <assert.h>

/* --- reading --- */

void copy_reader_init(struct copy_reader *reader, struct lane *lane, struct kv *kv,
                      struct kv_snapshot *snapshot)
{
    *reader = (struct copy_reader){.lane = lane,
                                   .kv = kv,
                                   .snapshot = snapshot,
                                   .next = {.max = KV_KEY_BYTES_MAX}, /* rows' are far shorter */
                                   .rows = {.max = COPY_BATCH_BYTES_MAX}};
}

void copy_reader_deinit(struct copy_reader *reader)
{
    bytes_deinit(&reader->next);
    bytes_deinit(&reader->rows);
    kv_snapshot_free(reader->snapshot);
    *reader = (struct copy_reader){0};
}

static enum err read_on_lane(struct lane *lane, void *argument)
{
    struct copy_reader *reader = argument;
    AUTO(kv_iterator) iterator = kv_iterator_new(lane, reader->kv, reader->snapshot,
                                                 bytes_slice(&reader->next), slice_of(NULL, 0));
    kv_iterator_seek(iterator, bytes_slice(&reader->next));
    bytes_clear(&reader->rows);
    while (kv_iterator_valid(iterator) && reader->rows.bytes < COPY_BATCH_BYTES) {
        rows_append(&reader->rows, kv_iterator_key(iterator), kv_iterator_value(iterator));
        bytes_clear(&reader->next);
        bytes_append(&reader->next, kv_iterator_key(iterator));
        bytes_append_byte(&reader->next, 0);
        kv_iterator_next(iterator);
    }
    reader->ended = !kv_iterator_valid(iterator);
    assert(!reader->rows.overflow);
    return kv_iterator_error(iterator);
}

enum err copy_reader_next(struct io *io, struct copy_reader *reader)
{
    return lane_try(io, reader->lane, read_on_lane, reader);
}

/* --- taking in --- */

static bool comes_last(struct slice key)
{
    return key.bytes == 1 && (key.data[0] == TABLE_APPLIED || key.data[0] == TABLE_MEMBERSHIP);
}

/* Batches in the order of their keys, and what was in them. */
struct intake {
    struct bytes rows; /* of one batch, without those that come last */
    struct bytes last; /* these */
    struct hasher *hasher;
};

static void intake_deinit(struct intake *intake)
{
    bytes_deinit(&intake->rows);
    bytes_deinit(&intake->last);
    hasher_free(intake->hasher);
}

static enum err take_batch(struct intake *intake, struct slice batch, struct bounds *bounds)
{
    hasher_update(intake->hasher, batch);
    bytes_clear(&intake->rows);
    while (batch.bytes > 0) {
        struct slice key;
        struct slice value;
        TRY(meta_rows_next(&batch, &key, &value));
        if (key.data[0] == TABLE_BOUNDS)
            TRY(bounds_decode(value, bounds));
        rows_append(comes_last(key) ? &intake->last : &intake->rows, key, value);
    }
    return intake->last.overflow ? FAIL(ERR_CORRUPT, "final rows of a state copy are too large")
                                 : OK;
}

struct write_job {
    struct kv *kv;
    struct slice rows;
};

static enum err write_on_lane(struct lane *lane, void *argument)
{
    struct write_job *job = argument;
    AUTO(kv_batch) batch = kv_batch_new(job->kv);
    struct slice rows = job->rows;
    struct slice key;
    struct slice value;
    while (rows.bytes > 0 && meta_rows_next(&rows, &key, &value) == OK)
        kv_batch_put(batch, key, value);
    return kv_write(lane, job->kv, batch);
}

static enum err flush_on_lane(struct lane *lane, void *kv)
{
    return kv_flush(lane, kv);
}

/* --- the whole --- */

static enum err write_rows(struct io *io, struct meta_server *server, const struct bytes *rows)
{
    struct write_job job = {.kv = server->kv, .rows = bytes_slice(rows)};
    return lane_try(io, server->apply_lane, write_on_lane, &job);
}

static enum err pace(struct io *io, const struct group_copy *copy, size_t bytes)
{
    if (copy->stopping != NULL && *copy->stopping)
        return ERR_CANCELED;
    return io_sleep_ms(io, 1 + bytes * 1000 / COPY_BYTES_PER_S);
}

static enum err next_batch(struct io *io, struct group_copy *copy, struct bytes *out_rows,
                           bool *out_ended)
{
    if (copy->group != NULL)
        return group_borrow_next(io, copy, out_rows, out_ended);
    copy->source_err = copy_reader_next(io, &copy->reader);
    TRY(copy->source_err);
    bytes_append(out_rows, bytes_slice(&copy->reader.rows));
    *out_ended = copy->reader.ended;
    return OK;
}

static enum err copy_rows(struct io *io, struct group_copy *copy, struct meta_server *server,
                          struct intake *intake)
{
    AUTO_VALUE(bytes) batch = {.max = COPY_BATCH_BYTES_MAX};
    for (bool ended = false; !ended;) {
        bytes_clear(&batch);
        TRY(next_batch(io, copy, &batch, &ended));
        TRY(take_batch(intake, bytes_slice(&batch), &copy->bounds));
        TRY(write_rows(io, server, &intake->rows));
        TRY(pace(io, copy, batch.bytes));
    }
    TRY(write_rows(io, server, &intake->last));
    return lane_try(io, server->flush_lane, flush_on_lane, server->kv);
}

static enum err read_back(struct io *io, struct group_copy *copy, struct meta_server *server,
                          struct hash128 written)
{
    AUTO(hasher) hasher = hasher_new();
    AUTO_VALUE(copy_reader) reader = {0};
    copy_reader_init(&reader, server->read_lane, server->kv, NULL);
    while (!reader.ended) {
        TRY(copy_reader_next(io, &reader));
        hasher_update(hasher, bytes_slice(&reader.rows));
        TRY(pace(io, copy, reader.rows.bytes));
    }
    struct hash128 found = hasher_value(hasher);
    return hash128_equal(&written, &found) ? OK : FAIL(ERR_CORRUPT, "state copy hash mismatch");
}

/* A sole voter commits nothing without its learner, which must therefore be able to log and flush
 * deletions (I590). A copy can be larger than its source, whose tables were compacted. */
static enum err check_cycle(struct io *io, struct meta_server *server)
{
    struct budget *budget = meta_log_budget(server->log);
    TRY(budget_poll(io, budget));
    return budget_covers_cycle(budget, meta_log_unallocated_bytes(server->log))
               ? OK
               : FAIL(ERR_NO_SPACE, "the copy leaves no cycle");
}

enum err group_copy_fill(struct io *io, struct server_seed *seed, struct meta_server *server)
{
    struct group_copy *copy = CONTAINER_OF(seed, struct group_copy, seed);
    AUTO_VALUE(intake)
    intake = {.rows = {.max = COPY_BATCH_BYTES_MAX},
              .last = {.max = COPY_BATCH_BYTES_MAX},
              .hasher = hasher_new()};
    TRY(copy_rows(io, copy, server, &intake));
    if (copy->is_of_sole_voter)
        TRY(check_cycle(io, server));
    return read_back(io, copy, server, hasher_value(intake.hasher));
}

/* --- the source --- */

struct begin_job {
    struct group_copy *copy;
    struct state *state;
    struct lane *lane;
};

static void begin_on_lane(struct lane *lane, void *argument)
{
    struct begin_job *job = argument;
    struct state_position position;
    (void)lane;
    copy_reader_init(&job->copy->reader, job->lane, state_kv(job->state),
                     state_snapshot_new(job->state, &position));
    job->copy->seed.index = position.index;
    job->copy->seed.term = position.term;
    job->copy->seed.state_hash = position.hash;
}

enum err group_copy_begin(struct io *io, struct group_copy *copy, struct lane *apply_lane,
                          struct state *state, struct lane *lane)
{
    struct begin_job job = {.copy = copy, .state = state, .lane = lane};
    copy->seed.fill = group_copy_fill;
    return lane_run(io, apply_lane, begin_on_lane, &job);
}

enum err group_copy_begin_from(struct io *io, struct group_copy *copy, struct meta_server *source)
{
    copy->bytes = kv_disk_bytes(source->kv);
    TRY(group_copy_begin(io, copy, source->apply_lane, source->state, source->read_lane));
    copy->seed.membership = server_membership_at(source, copy->seed.index);
    return OK;
}

void group_copy_end(struct io *io, struct group_copy *copy)
{
    if (copy->group != NULL)
        group_borrow_end(io, copy); /* keeps source_err */
    copy_reader_deinit(&copy->reader);
}
