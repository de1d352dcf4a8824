/* See probes.h. CMakeLists.txt names each wrapped function. */
#include "probes.h"

#include "meta/bucket_lookup.h"
#include "meta/chunks.h"
#include "meta/features.h"
#include "meta/manifest.h"
#include "storaged/block_parts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define WRAP(name) __typeof__(name) __real_##name, __wrap_##name
/* Marks a read point that was taken without a read guard. */
#define UNGUARDED_BOOT UINT64_MAX

enum { GUARDS_MAX = 4096 };

struct fault {
    uint32_t skip;
    uint32_t times;
    enum err err;
    fiber_fn *fn; /* may be NULL */
    void *argument;
};

/* Global, because a wrapper has no context argument. */
static struct probes {
    struct gateway *gateway; /* NULL while the node starts or stops */
    uint64_t bucket_id;
    struct fault faults[CALL_COUNT];
    const struct read_guard *guards[GUARDS_MAX];
    uint32_t guard_count;
    uint32_t demand;     /* requests that background work yields to */
    uint64_t intent_max; /* of those with a staged block */
    uint32_t intents_dropped;
    size_t body_bytes_max;
    int32_t flip_at;
    bool is_manifest_kept; /* by a guard that is not narrowed, which then stands for the pins */
} probes;

void probes_begin(struct gateway *gateway, uint64_t bucket_id)
{
    probes = (struct probes){.gateway = gateway, .bucket_id = bucket_id};
}

void probes_end(void)
{
    assert_int_equal(probes.guard_count, 0);
    assert_int_equal(probes.demand, 0);
    probes = (struct probes){0};
}

void probes_fail(enum service_call call, uint32_t skip, uint32_t times, enum err err)
{
    probes.faults[call] = (struct fault){.skip = skip, .times = times, .err = err};
}

void probes_interpose(enum service_call call, uint32_t skip, fiber_fn *fn, void *argument)
{
    probes.faults[call] = (struct fault){.skip = skip, .times = 1, .fn = fn, .argument = argument};
}

size_t probes_body_bytes_max(void)
{
    return probes.body_bytes_max;
}

uint32_t probes_intents_dropped(void)
{
    return probes.intents_dropped;
}

void probes_flip_read(int32_t at)
{
    probes.flip_at = at;
}

/* Always yields, so that concurrent requests overlap even where the service does not wait. */
static enum err inject(struct io *io, enum service_call call)
{
    if (probes.gateway == NULL)
        return OK;
    size_t body_bytes = gateway_body_bytes(probes.gateway);
    if (body_bytes > probes.body_bytes_max)
        probes.body_bytes_max = body_bytes;
    TRY(io_yield(io));
    struct fault *fault = &probes.faults[call];
    if (fault->times == 0)
        return OK;
    if (fault->skip > 0) {
        fault->skip--;
        return OK;
    }
    fault->times--;
    if (fault->fn != NULL)
        fault->fn(io, fault->argument);
    return fault->err;
}

/* --- metadata --- */

WRAP(meta_bucket_lookup);
enum err __wrap_meta_bucket_lookup(struct io *io, struct meta_client *client, struct slice name,
                                   struct slice key, uint32_t kinds, struct bucket_lookup *lookup)
{
    TRY(__real_meta_bucket_lookup(io, client, name, key, kinds, lookup));
    if (probes.guard_count == 0)
        lookup->point.group_boot = UNGUARDED_BOOT;
    return OK;
}

WRAP(meta_version_find_since);
enum err __wrap_meta_version_find_since(struct io *io, struct meta_client *client,
                                        struct meta_read_point *point, uint64_t bucket_id,
                                        struct slice key, const struct version_ref *ref,
                                        bool inline_too, struct object **out_object)
{
    assert_true(point == NULL || point->group_boot != UNGUARDED_BOOT); /* I27 */
    TRY(inject(io, CALL_OBJECT_FIND));
    return __real_meta_version_find_since(io, client, point, bucket_id, key, ref, inline_too,
                                          out_object);
}

WRAP(meta_object_extents);
enum err __wrap_meta_object_extents(struct io *io, struct meta_client *client,
                                    const struct object *object, uint64_t offset, uint32_t max,
                                    struct extent_page **out_page)
{
    TRY(inject(io, CALL_OBJECT_EXTENTS));
    return __real_meta_object_extents(io, client, object, offset, max, out_page);
}

WRAP(meta_guarded_extents);
enum err __wrap_meta_guarded_extents(struct io *io, struct meta_client *client,
                                     const struct object *object, uint64_t offset, uint32_t max,
                                     struct extent_page **out_page, bool *out_is_kept)
{
    TRY(inject(io, CALL_OBJECT_EXTENTS));
    TRY(__real_meta_guarded_extents(io, client, object, offset, max, out_page, out_is_kept));
    probes.is_manifest_kept |= *out_is_kept;
    return OK;
}

WRAP(meta_object_put);
enum err __wrap_meta_object_put(struct io *io, struct meta_client *client,
                                const struct object_put *put, struct object_written *out_written)
{
    assert_true(probes.demand > 0);
    uint64_t bytes = put->inline_bytes.bytes;
    for (uint32_t i = 0; i < put->block_count; i++)
        bytes += block_plain_bytes(&put->blocks[i], false, put->bytes - bytes);
    assert_int_equal(bytes, put->bytes);
    assert_true((put->block_count > 1) == (put->intent != 0));
    TRY(inject(io, CALL_OBJECT_PUT));
    return __real_meta_object_put(io, client, put, out_written);
}

WRAP(meta_block_stage);
enum err __wrap_meta_block_stage(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 struct slice key, const struct lease *lease,
                                 const struct block_ref *ref, uint64_t *intent)
{
    assert_true(key.bytes > 0);
    TRY(__real_meta_block_stage(io, client, bucket_id, key, lease, ref, intent));
    if (*intent > probes.intent_max)
        probes.intent_max = *intent;
    return OK;
}

WRAP(meta_intent_renew);
enum err __wrap_meta_intent_renew(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                  struct slice key, uint64_t intent)
{
    assert_true(key.bytes > 0);
    assert_in_range(intent, 1, probes.intent_max);
    return __real_meta_intent_renew(io, client, bucket_id, key, intent);
}

WRAP(meta_intent_drop);
enum err __wrap_meta_intent_drop(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 struct slice key, uint64_t intent)
{
    assert_true(key.bytes > 0);
    assert_in_range(intent, 1, probes.intent_max);
    probes.intents_dropped++;
    assert_int_equal(__real_meta_intent_drop(io, client, bucket_id, key, intent), OK);
    return OK;
}

/* --- blocks --- */

WRAP(block_writer_open);
enum err __wrap_block_writer_open(struct io *io, struct storage_client *client,
                                  const struct block_hint *hint, uint32_t bytes_expected,
                                  struct block_writer **out_writer)
{
    assert_int_equal(hint->bucket_id, probes.bucket_id);
    TRY(inject(io, CALL_BLOCK_OPEN));
    return __real_block_writer_open(io, client, hint, bytes_expected, out_writer);
}

WRAP(block_writer_append);
enum err __wrap_block_writer_append(struct io *io, struct block_writer *writer, struct buf *buf,
                                    size_t offset, size_t bytes)
{
    TRY(inject(io, CALL_BLOCK_APPEND));
    return __real_block_writer_append(io, writer, buf, offset, bytes);
}

WRAP(block_writer_finish);
enum err __wrap_block_writer_finish(struct io *io, struct block_writer *writer,
                                    struct block_ref *out_ref, struct lease *out_lease)
{
    TRY(inject(io, CALL_BLOCK_FINISH));
    return __real_block_writer_finish(io, writer, out_ref, out_lease);
}

static bool is_pinned(struct block_id id)
{
    for (uint32_t i = 0; i < probes.guard_count; i++) {
        if (probes.is_manifest_kept && !probes.guards[i]->narrowed)
            return true;
        for (uint32_t j = 0; j < probes.guards[i]->extent_count; j++) {
            if (block_id_equal(probes.guards[i]->extents[j].ref.id, id))
                return true;
        }
    }
    return false;
}

static enum err check_read(struct io *io, const struct block_ref *ref, uint32_t offset,
                           uint32_t bytes)
{
    TRY(inject(io, CALL_BLOCK_READ));
    assert_in_range(bytes, 1, BLOCK_READ_BYTES_MAX);
    assert_true(offset + bytes <= ref->bytes);
    assert_true(is_pinned(ref->id)); /* I27 */
    return OK;
}

WRAP(block_read);
enum err __wrap_block_read(struct io *io, struct storage_client *client,
                           const struct block_ref *ref, uint32_t offset, uint32_t bytes,
                           struct buf_pool *pool, struct buf **out_buf, size_t *out_offset)
{
    TRY(check_read(io, ref, offset, bytes));
    return __real_block_read(io, client, ref, offset, bytes, pool, out_buf, out_offset);
}

WRAP(block_read_joined);
enum err __wrap_block_read_joined(struct io *io, struct storage_client *client,
                                  const struct block_ref *ref, uint32_t offset, uint32_t bytes,
                                  struct buf_pool *pool, struct block_parts *parts)
{
    TRY(__real_block_read_joined(io, client, ref, offset, bytes, pool, parts));
    uint32_t at = (uint32_t)probes.flip_at + (probes.flip_at < 0 ? ref->bytes : 0);
    if (probes.flip_at != 0 && at >= offset && at - offset < bytes)
        parts->of[0].buf->data[parts->of[0].offset + at - offset] ^= 0xff;
    return OK;
}

/* Returns as many parts as are allowed, which otherwise takes a stripe over many drives. */
WRAP(block_read_parts);
enum err __wrap_block_read_parts(struct io *io, struct storage_client *client,
                                 const struct block_ref *ref, uint32_t offset, uint32_t bytes,
                                 struct buf_pool *pool, struct block_parts *out_parts)
{
    TRY(check_read(io, ref, offset, bytes));
    TRY(__real_block_read_parts(io, client, ref, offset, bytes, pool, out_parts));
    struct block_parts read = *out_parts;
    out_parts->count = 0;
    for (unsigned i = 0; i < read.count; i++) {
        for (struct io_part rest = read.of[i]; rest.bytes > 0;) {
            uint32_t room = BLOCK_PART_ALIGN_BYTES - offset % BLOCK_PART_ALIGN_BYTES;
            uint32_t taken = room < rest.bytes ? room : (uint32_t)rest.bytes;
            out_parts->of[out_parts->count++] =
                (struct io_part){buf_ref(rest.buf), rest.offset, taken};
            rest.offset += taken;
            rest.bytes -= taken;
            offset += taken;
        }
    }
    block_parts_deinit(&read);
    return OK;
}

WRAP(storage_demand_begin);
void __wrap_storage_demand_begin(struct io *io, struct storage_client *client)
{
    probes.demand++;
    __real_storage_demand_begin(io, client);
}

WRAP(storage_demand_end);
void __wrap_storage_demand_end(struct io *io, struct storage_client *client)
{
    probes.demand--;
    __real_storage_demand_end(io, client);
}

WRAP(read_guard_begin);
void __wrap_read_guard_begin(struct io *io, struct storage_client *client, struct read_guard *guard)
{
    assert_true(probes.guard_count < GUARDS_MAX);
    probes.guards[probes.guard_count++] = guard;
    __real_read_guard_begin(io, client, guard);
}

WRAP(read_guard_end);
void __wrap_read_guard_end(struct io *io, struct storage_client *client, struct read_guard *guard)
{
    uint32_t i = 0;
    while (i < probes.guard_count && probes.guards[i] != guard)
        i++;
    assert_true(i < probes.guard_count);
    probes.guards[i] = probes.guards[--probes.guard_count];
    __real_read_guard_end(io, client, guard);
}
