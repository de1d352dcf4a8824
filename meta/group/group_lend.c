/* See group_lend.h. */
#include "group_lend.h"
#include "base/mem.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "runtime/deadline.h"
#include "server_core.h"
#include <inttypes.h>

enum { LENT_MAX = 4 };
/* Without a question in so long the borrower is gone. */
#define LENT_IDLE_NS (30 * IO_NS_PER_S)
#define BORROW_NS (20 * IO_NS_PER_S)
#define JOIN_NS (10 * IO_NS_PER_S)
#define TAKES_ANY SLICE_LITERAL("\1")

struct lent_copy {
    struct list_node node;
    uint64_t used_ns;
    uint64_t next; /* number of the batch that is asked for next */
    bool busy;     /* a batch is being read */
    bool ended;    /* with its replica */
    struct meta_server *server;
    struct group_copy copy;
};

static enum err walk_seed(struct codec *codec, struct group_copy *copy)
{
    AUTO_VALUE(bytes) encoded = {.max = LOG_BLOCK_BYTES};
    if (!codec_reading(codec))
        raft_membership_encode(&encoded, &copy->seed.membership);
    struct slice membership = bytes_slice(&encoded);
    codec_u64(codec, &copy->id);
    codec_number(codec, &copy->seed.index, UINT64_MAX);
    codec_number(codec, &copy->seed.term, UINT64_MAX);
    codec_u64(codec, &copy->seed.state_hash);
    codec_number(codec, &copy->bytes, UINT64_MAX);
    codec_slice(codec, &membership, LOG_BLOCK_BYTES);
    TRY(codec_finish(codec, "state copy seed"));
    return raft_membership_decode(membership, &copy->seed.membership);
}

/* --- the source --- */

static void give_up(struct io *io, struct meta_group *group, struct lent_copy *lent)
{
    list_remove(&group->lent, &lent->node);
    group_copy_end(io, &lent->copy);
    mem_free(lent);
    /* Until the replica that was made of it has joined. */
    if (list_empty(&group->lent))
        group->retain_until_ns = io_now_ns(io) + JOIN_NS;
}

void group_lend_expire(struct io *io, struct meta_group *group)
{
    LIST_EACH(struct lent_copy, lent, &group->lent, node)
    {
        if (!lent->busy && (lent->ended || io_now_ns(io) - lent->used_ns >= LENT_IDLE_NS))
            give_up(io, group, lent);
    }
}

void group_lend_end(struct meta_group *group, const struct meta_server *server)
{
    LIST_EACH(struct lent_copy, lent, &group->lent, node)
    {
        lent->ended |= lent->server == server;
    }
}

/* While the source is read, its replica is not closed. */
static void use_begin(struct io *io, struct lent_copy *lent)
{
    lent->busy = true;
    fiber_group_enter(&lent->server->readers[io_reactor_index(io)]);
}

static enum err use_end(struct io *io, struct meta_group *group, struct lent_copy *lent,
                        enum err err)
{
    struct fiber_group *readers = &lent->server->readers[io_reactor_index(io)];
    lent->busy = false;
    lent->used_ns = io_now_ns(io);
    if (lent->ended || err != OK) {
        give_up(io, group, lent);
        err = err != OK ? err : ERR_CLOSED;
    }
    fiber_group_leave(io, readers);
    return err;
}

/* The source keeps the entries that follow. Only the leader's state is known to be recent. */
enum err group_serve_lend(struct io *io, struct meta_group *group, struct slice fields,
                          struct bytes *out_fields)
{
    bool takes_any = slice_equal(fields, TAKES_ANY);
    struct meta_server *source = group_leads(group) ? group->leader
                                 : takes_any        ? group_reader(group)
                                                    : NULL;
    if (fields.bytes > 0 && !takes_any)
        return FAIL(ERR_INVALID, "unexpected request fields bytes=%zu", fields.bytes);
    if (source == NULL || group->draining)
        return ERR_NOT_LEADER;
    if (group->lent.count == LENT_MAX)
        return ERR_BUSY;
    struct lent_copy *lent = mem_new(struct lent_copy);
    io_random(io, &lent->copy.id, sizeof lent->copy.id);
    lent->server = source;
    list_push_back(&group->lent, &lent->node);
    group_retain(source);
    use_begin(io, lent);
    enum err err = group_copy_begin_from(io, &lent->copy, source);
    struct codec writer = codec_writer(out_fields);
    if (err == OK)
        err = walk_seed(&writer, &lent->copy);
    return use_end(io, group, lent, err);
}

static struct lent_copy *find_lent(const struct meta_group *group, uint64_t id)
{
    LIST_EACH(struct lent_copy, lent, &group->lent, node)
    {
        if (lent->copy.id == id && !lent->busy && !lent->ended)
            return lent;
    }
    return NULL;
}

enum err group_serve_lend_next(struct io *io, struct meta_group *group, struct slice fields,
                               struct bytes *out_fields)
{
    struct decoder decoder = decoder_of(fields);
    struct lent_copy *lent = find_lent(group, decode_u64(&decoder));
    uint64_t number = decode_varint(&decoder);
    TRY(decode_finish(&decoder, "state copy request"));
    if (lent == NULL || number != lent->next)
        return FAIL(ERR_STALE, "no state copy in progress for batch=%" PRIu64, number);
    lent->next++;
    use_begin(io, lent);
    enum err err = copy_reader_next(io, &lent->copy.reader);
    if (err == OK) {
        encode_u8(out_fields, lent->copy.reader.ended);
        encode_raw(out_fields, bytes_slice(&lent->copy.reader.rows));
    }
    return use_end(io, group, lent, err);
}

enum err group_serve_lend_end(struct io *io, struct meta_group *group, struct slice fields,
                              struct bytes *out_fields)
{
    (void)out_fields;
    struct decoder decoder = decoder_of(fields);
    struct lent_copy *lent = find_lent(group, decode_u64(&decoder));
    TRY(decode_finish(&decoder, "state copy request"));
    if (lent != NULL)
        give_up(io, group, lent);
    return OK;
}

/* --- the borrower --- */

struct request {
    uint64_t host;
    enum remote_kind kind;
    struct slice fields;
    struct remote_answer *answer;
};

static enum err request_at_home(struct io *io, struct meta_group *group, void *context)
{
    const struct request *request = context;
    SCOPED_DETACHED_TIMEOUT(io, BORROW_NS);
    return group_request(io, group, request->host, request->kind, request->fields, request->answer);
}

static enum err borrow(struct io *io, struct group_copy *copy, enum remote_kind kind,
                       struct slice fields, struct remote_answer *answer)
{
    struct request request = {copy->host, kind, fields, answer};
    copy->source_err = group_visit(io, copy->group, request_at_home, &request);
    return copy->source_err;
}

static enum err begin_at(struct io *io, struct group_copy *copy, struct meta_group *group,
                         uint64_t host, struct slice fields)
{
    AUTO_VALUE(remote_answer) answer = {0};
    copy->group = group;
    copy->host = host;
    copy->seed.fill = group_copy_fill;
    TRY(borrow(io, copy, REMOTE_LEND, fields, &answer));
    struct codec reader = codec_reader(bytes_slice(&answer.fields));
    return walk_seed(&reader, copy);
}

enum err group_borrow_begin(struct io *io, struct group_copy *copy, struct meta_group *group)
{
    copy->source_err = group_find_leader(group, &copy->host);
    TRY(copy->source_err);
    return begin_at(io, copy, group, copy->host, slice_of(NULL, 0));
}

enum err group_borrow_begin_from_any(struct io *io, struct meta_group *group, void *context)
{
    struct group_copy *copy = context;
    uint64_t hosts[META_HOSTS_MAX + 1] = {group->peers.own_host};
    uint32_t count = 1;
    GROUP_HOST_EACH (host, group) {
        if (host->word.replica_count > 0 && group_host_is_here(group, host))
            hosts[count++] = host->id;
    }
    enum err err = group_borrow_begin(io, copy, group);
    for (uint32_t i = 0; i < count && copy->source_err != OK; i++)
        err = begin_at(io, copy, group, hosts[i], TAKES_ANY);
    return err;
}

enum err group_borrow_next(struct io *io, struct group_copy *copy, struct bytes *out_rows,
                           bool *out_ended)
{
    AUTO_VALUE(bytes) fields = {.max = LOG_BLOCK_BYTES};
    AUTO_VALUE(remote_answer) answer = {0};
    encode_u64(&fields, copy->id);
    encode_varint(&fields, copy->batch++);
    TRY(borrow(io, copy, REMOTE_LEND_NEXT, bytes_slice(&fields), &answer));
    struct decoder decoder = decoder_of(bytes_slice(&answer.fields));
    *out_ended = decode_u8(&decoder) != 0;
    if (decoder.failed || decoder.rest.bytes > COPY_BATCH_BYTES_MAX)
        return FAIL(ERR_CORRUPT, "malformed state copy batch bytes=%zu", answer.fields.bytes);
    bytes_append(out_rows, decoder.rest);
    return OK;
}

void group_borrow_end(struct io *io, struct group_copy *copy)
{
    AUTO_VALUE(bytes) fields = {.max = LOG_BLOCK_BYTES};
    AUTO_VALUE(remote_answer) answer = {0};
    enum err source_err = copy->source_err;
    encode_u64(&fields, copy->id);
    if (copy->id != 0)
        (void)borrow(io, copy, REMOTE_LEND_END, bytes_slice(&fields), &answer); /* or in 30 s */
    copy->id = 0;
    copy->source_err = source_err;
}
