/* See hash_pool.h. */
#include "hash_pool.h"

#include "base/mem.h"

#include <assert.h>

enum {
    /* Shorter pieces cost less than waiting for others. */
    PIECE_BYTES_MIN = 16 << 10,
    /* Of each body between two looks at other work: 20 to 70 us with AVX-512, at most 330 without
     * vectors to speak of. */
    TURN_BYTES = 32 << 10,
};

struct hash_pool {
    _Atomic unsigned references; /* the owner's, and the fiber's while it works */
    struct list streams;         /* with something left to hash, in order of arrival */
    bool working;
};

struct hash_pool *hash_pool_new(void)
{
    struct hash_pool *pool = mem_new(struct hash_pool);
    atomic_init(&pool->references, 1);
    list_init(&pool->streams);
    return pool;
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
    buf_unref(TAKE(stream->buf));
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
        jobs[count] = (struct md5_job){.md5 = &stream->md5, .data = stream->rest};
        streams[count++] = stream;
    }
    md5_advance(jobs, count, TURN_BYTES);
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

void hash_stream_init(struct hash_stream *stream, struct hash_pool *pool)
{
    *stream = (struct hash_stream){.pool = pool};
    md5_init(&stream->md5);
    signal_init(&stream->hashed);
}

void hash_stream_deinit(struct hash_stream *stream)
{
    drop_piece(stream);
}

static enum err wait_hashed(struct io *io, struct hash_stream *stream)
{
    while (list_linked(&stream->node))
        TRY(signal_wait(io, &stream->hashed, 0));
    return OK;
}

enum err hash_stream_update(struct io *io, struct hash_stream *stream, struct buf *buf,
                            size_t offset, size_t bytes)
{
    struct hash_pool *pool = stream->pool;
    TRY(wait_hashed(io, stream));
    if (bytes < PIECE_BYTES_MIN) {
        md5_update(&stream->md5, buf_slice(buf, offset, bytes));
        return OK;
    }
    stream->buf = buf_ref(buf);
    stream->rest = buf_slice(buf, offset, bytes);
    list_push_back(&pool->streams, &stream->node);
    if (pool->working)
        return OK;
    pool->working = true;
    atomic_fetch_add_explicit(&pool->references, 1, memory_order_relaxed);
    enum err err = io_spawn(io, work, pool);
    if (err != OK) {
        pool->working = false;
        hash_pool_unref(pool);
        md5_update(&stream->md5, stream->rest);
        drop_piece(stream);
    }
    return OK;
}

enum err hash_stream_value(struct io *io, struct hash_stream *stream, uint8_t out[MD5_BYTES])
{
    TRY(wait_hashed(io, stream));
    md5_value(&stream->md5, out);
    return OK;
}
