/* See hash_pool.h. */
#include "hash_pool.h"

#include "base/mem.h"

#include <assert.h>

enum {
    /* Shorter pieces cost less than waiting for others. */
    PIECE_BYTES_MIN = 16 << 10,
    /* Of each body between two looks at other work. MD5 takes 20 to 70 us for that with AVX-512, at
     * most 330 without vectors to speak of; SHA-256 about three times as long. */
    TURN_BYTES = 32 << 10,
    /* Shorter ones are hashed in the time that a drive takes to write them. */
    DISTANT_BYTES_MIN = 128 << 10,
    /* So many adjacent reactors share their pools, up to so many lanes. More would make one
     * processor the limit for bodies that have several. */
    NEIGHBOURS_MAX = 8,
    SHARED_LANES_MAX = 8,
};

struct hash_pool {
    _Atomic unsigned references; /* the owner's, and the fiber's while it works */
    struct list streams;         /* with something left to hash, in order of arrival */
    bool working;
    /* Other reactors use only what follows. */
    struct io *reactor;
    struct hash_pool *neighbour; /* a ring */
    _Atomic unsigned md5_count;  /* of the pieces that are here or on their way */
};

void hash_pools_new(struct io *io, struct hash_pool **out_pools)
{
    for (unsigned i = 0; i < io_reactor_count(io); i++) {
        struct hash_pool *pool = out_pools[i] = mem_new(struct hash_pool);
        atomic_init(&pool->references, 1);
        list_init(&pool->streams);
        pool->reactor = io_reactor(io, i);
        pool->neighbour = out_pools[i - i % NEIGHBOURS_MAX];
        if (pool->neighbour != pool)
            out_pools[i - 1]->neighbour = pool;
    }
}

void hash_pool_unref(struct hash_pool *pool)
{
    if (pool == NULL || atomic_fetch_sub_explicit(&pool->references, 1, memory_order_acq_rel) > 1)
        return;
    assert(list_empty(&pool->streams));
    mem_free(pool);
}

static void drop_piece(struct hash_stream *stream)
{
    if (!list_linked(&stream->node))
        return;
    list_remove(&stream->pool->streams, &stream->node);
    stream->pool->md5_count -= stream->pools_md5;
    buf_unref(TAKE(stream->buf));
}

static void hash_alone(struct hash_stream *stream, struct slice data)
{
    if (stream->pools_md5)
        md5_update(&stream->md5, data);
    if (stream->pools_sha256)
        sha256_update(&stream->sha256, data);
}

/* SHA-256 takes the bytes that MD5 has just brought into the processor's cache. */
static void follow_md5(struct hash_stream *const *streams, const struct md5_job *advanced,
                       unsigned count)
{
    static_assert((int)MD5_LANES_MAX <= (int)SHA256_LANES_MAX);
    struct sha256_job jobs[SHA256_LANES_MAX] = {0};
    unsigned job_count = 0;
    for (unsigned i = 0; i < count; i++) {
        struct hash_stream *stream = streams[i];
        struct slice data = slice_first(stream->rest, stream->rest.bytes - advanced[i].data.bytes);
        if (stream->pools_sha256)
            jobs[job_count++] = (struct sha256_job){&stream->sha256, data};
    }
    sha256_update_all(jobs, job_count);
}

/* One turn for the streams that came first. */
static void hash_some(struct io *io, struct hash_pool *pool)
{
    struct hash_stream *streams[MD5_LANES_MAX];
    struct md5_job jobs[MD5_LANES_MAX];
    unsigned count = 0;
    LIST_EACH(struct hash_stream, stream, &pool->streams, node)
    {
        if (count == MD5_LANES_MAX)
            break;
        jobs[count] =
            (struct md5_job){.md5 = &stream->md5,
                             .data = slice_first(stream->rest, stream->pools_md5 ? SIZE_MAX : 0)};
        streams[count++] = stream;
    }
    md5_advance(jobs, count, TURN_BYTES);
    for (unsigned i = 0; i < count; i++) {
        if (!streams[i]->pools_md5)
            jobs[i].data = slice_skip(streams[i]->rest, TURN_BYTES);
    }
    follow_md5(streams, jobs, count);
    for (unsigned i = 0; i < count; i++) {
        streams[i]->rest = jobs[i].data;
        if (jobs[i].data.bytes > 0)
            continue;
        drop_piece(streams[i]);
        signal_wake_all(io, &streams[i]->hashed);
    }
}

static void work(struct io *io, void *argument)
{
    struct hash_pool *pool = argument;
    while (!list_empty(&pool->streams)) {
        (void)io_yield(io); /* canceled: the streams end soon, without rest until then */
        hash_some(io, pool);
    }
    pool->working = false;
    hash_pool_unref(pool);
}

static void finish_alone(struct hash_stream *stream)
{
    hash_alone(stream, stream->rest);
    drop_piece(stream);
}

/* The caller has counted the piece in `md5_count`. */
static void enqueue(struct io *io, struct hash_stream *stream, struct buf *buf, struct slice piece)
{
    struct hash_pool *pool = stream->pool;
    assert(pool->reactor == io);
    stream->buf = buf_ref(buf);
    stream->rest = piece;
    list_push_back(&pool->streams, &stream->node);
    if (pool->working)
        return;
    pool->working = true;
    atomic_fetch_add_explicit(&pool->references, 1, memory_order_relaxed);
    if (io_spawn(io, work, pool) == OK)
        return;
    pool->working = false;
    finish_alone(stream);
    hash_pool_unref(pool);
}

/* --- on another reactor --- */

/* The other reactor works on copies of the hashes, and never touches `stream`. */
struct distant_hash {
    struct hash_stream *stream; /* NULL: gone meanwhile */
    struct io *reactor;
    struct hash_pool *pool; /* for the MD5; NULL: this is the SHA-256 */
    struct buf *buf;
    struct slice rest;
    struct md5 md5;
    struct sha256 sha256;
};

static void sha256_there(struct io *io, void *argument)
{
    struct distant_hash *distant = argument;
    for (;;) {
        sha256_update(&distant->sha256, slice_first(distant->rest, TURN_BYTES));
        distant->rest = slice_skip(distant->rest, TURN_BYTES);
        if (distant->rest.bytes == 0)
            return;
        (void)io_yield(io); /* canceled: the rest without a pause */
    }
}

static void md5_there(struct io *io, void *argument)
{
    struct distant_hash *distant = argument;
    struct hash_stream guest = {.md5 = distant->md5, .pool = distant->pool, .pools_md5 = true};
    signal_init(&guest.hashed);
    enqueue(io, &guest, distant->buf, distant->rest);
    if (list_linked(&guest.node))
        (void)signal_wait(io, &guest.hashed, UINT64_MAX); /* canceled: it is still in the pool */
    if (list_linked(&guest.node))
        finish_alone(&guest);
    distant->md5 = guest.md5;
}

static void await_distant(struct io *io, void *argument)
{
    struct distant_hash distant = *(const struct distant_hash *)argument;
    AUTO(buf) buf = buf_ref(distant.buf);
    distant.stream->distant = &distant;
    distant.md5 = distant.stream->md5;
    distant.sha256 = distant.stream->sha256;
    if (distant.pool != NULL)
        distant.pool->md5_count++;
    io_call(io, distant.reactor, distant.pool != NULL ? md5_there : sha256_there, &distant);
    if (distant.stream == NULL)
        return;
    if (distant.pool != NULL) {
        assert(distant.md5.bytes == distant.stream->md5.bytes + distant.rest.bytes);
        distant.stream->md5 = distant.md5;
    } else {
        assert(distant.rest.bytes == 0);
        distant.stream->sha256 = distant.sha256;
    }
    distant.stream->distant = NULL;
    signal_wake_all(io, &distant.stream->hashed);
}

/* The fullest pool that has a spare lane. A lane is little more than half as fast as a processor of
 * its own, so a piece stays where it is until pieces outnumber the reactors. */
static struct hash_pool *choose_pool(struct hash_pool *own)
{
    struct hash_pool *best = own;
    unsigned best_count = own->md5_count;
    unsigned piece_count = best_count + 1;
    unsigned reactor_count = 1;
    for (struct hash_pool *pool = own->neighbour; pool != own; pool = pool->neighbour) {
        unsigned count = pool->md5_count;
        piece_count += count;
        reactor_count++;
        if (count > best_count && count < SHARED_LANES_MAX) {
            best = pool;
            best_count = count;
        }
    }
    return piece_count > reactor_count ? best : own;
}

/* Leave one hash of the piece to another reactor, if that helps. SHA-256 never joins a pool there,
 * because with SHA instructions it gains nothing from lanes. */
static void hand_over(struct io *io, struct hash_stream *stream, struct buf *buf,
                      struct slice piece, struct io *idle)
{
    struct distant_hash distant = {.stream = stream, .reactor = idle, .buf = buf, .rest = piece};
    struct hash_pool *pool = choose_pool(stream->pool);
    if (pool != stream->pool) {
        distant.pool = pool;
        distant.reactor = pool->reactor;
        stream->pools_md5 = fiber_group_spawn(io, stream->fibers, await_distant, &distant) != OK;
    } else if (stream->wants_sha256 && idle != NULL) {
        stream->pools_sha256 = fiber_group_spawn(io, stream->fibers, await_distant, &distant) != OK;
    }
}

/* --- streams --- */

void hash_stream_init(struct hash_stream *stream, struct hash_pool *pool,
                      struct fiber_group *fibers, bool wants_sha256)
{
    *stream = (struct hash_stream){.pool = pool, .fibers = fibers, .wants_sha256 = wants_sha256};
    sha256_init(&stream->sha256);
    md5_init(&stream->md5);
    signal_init(&stream->hashed);
}

void hash_stream_deinit(struct hash_stream *stream)
{
    drop_piece(stream);
    if (stream->distant != NULL)
        TAKE(stream->distant)->stream = NULL;
}

static enum err wait_hashed(struct io *io, struct hash_stream *stream)
{
    while (list_linked(&stream->node) || stream->distant != NULL)
        TRY(signal_wait(io, &stream->hashed, 0));
    return OK;
}

enum err hash_stream_update(struct io *io, struct hash_stream *stream, struct buf *buf,
                            size_t offset, size_t bytes, struct io *idle)
{
    TRY(wait_hashed(io, stream));
    struct slice piece = buf_slice(buf, offset, bytes);
    stream->pools_md5 = true;
    stream->pools_sha256 = stream->wants_sha256;
    if (bytes >= DISTANT_BYTES_MIN)
        hand_over(io, stream, buf, piece, idle);
    if (bytes < PIECE_BYTES_MIN) {
        hash_alone(stream, piece);
    } else if (stream->pools_md5 || stream->pools_sha256) {
        stream->pool->md5_count += stream->pools_md5;
        enqueue(io, stream, buf, piece);
    }
    return OK;
}

enum err hash_stream_value(struct io *io, struct hash_stream *stream, uint8_t out_md5[MD5_BYTES],
                           uint8_t out_sha256[SHA256_BYTES])
{
    TRY(wait_hashed(io, stream));
    md5_value(&stream->md5, out_md5);
    if (stream->wants_sha256)
        sha256_value(&stream->sha256, out_sha256);
    return OK;
}
