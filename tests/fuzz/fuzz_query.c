/* Queries of other hosts, and their results. The input is a request, followed by pairs of a
 * distance and a byte that damage its result.
 *
 * A request that is accepted runs against a small state, in which names are the byte 1 and most
 * ids are 1. Its result, and a damaged one if it is accepted, encode again to the same bytes. */

#include "group_of_range.h"
#include "kv/memory.h"
#include "meta/event_streams.h"
#include "meta/features.h"
#include "server_calls.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

#define NAME SLICE_LITERAL("\1")

/* --- a metadata service without Raft --- */

static struct state *the_state;
static uint64_t last_index, session;
static char lane_place;
#define LANE ((struct lane *)(void *)&lane_place)

bool lane_is_current(const struct lane *lane)
{
    return lane == LANE;
}

enum err meta_group_propose(struct io *io, struct meta_group *group, struct slice command,
                            struct bytes *out_result)
{
    (void)io, (void)group;
    uint64_t sequence = session == 0 ? 0 : last_index;
    struct entry_header header = {
        .wall_ms = 1, .session = session, .sequence = sequence, .done_below = sequence};
    AUTO_VALUE(bytes) entry = {.max = ENTRY_BYTES_MAX};
    entry_header_encode(&entry, &header);
    bytes_append(&entry, command);
    return state_apply(LANE, the_state, ++last_index, 1, bytes_slice(&entry), out_result);
}

enum err group_of_range(struct io *io, struct meta_group *root, uint64_t id,
                        struct meta_group **out_group)
{
    (void)io;
    *out_group = root;
    return id == META_ROOT_GROUP ? OK : ERR_NOT_FOUND;
}

bool meta_group_ready(const struct meta_group *group)
{
    (void)group;
    return true;
}

enum err meta_group_query(struct io *io, struct meta_group *group, const struct query_type *type,
                          void *query)
{
    (void)io, (void)group;
    return query_run(LANE, the_state, type, query);
}

static enum err open_session(void)
{
    AUTO_VALUE(bytes) command = {.max = ENTRY_BYTES_MAX};
    AUTO_VALUE(bytes) encoded = {.max = RESULT_BYTES_MAX};
    struct result result;
    TRY(command_encode(&command, &(struct command){.type = COMMAND_OPEN_SESSION}));
    TRY(meta_group_propose(NULL, NULL, bytes_slice(&command), &encoded));
    TRY(result_decode(bytes_slice(&encoded), &result));
    session = result.written.stamp;
    return OK;
}

static enum err add_objects(struct meta_client *client, uint64_t bucket_id)
{
    struct drive_record drive = {.id = {{1}}, .node_id = 1};
    struct volume volume;
    struct lease lease;
    TRY(meta_drive_register(NULL, client, &drive));
    TRY(meta_volume_create(NULL, client, 1, 0, &drive.id, &volume));
    TRY(meta_lease_open(NULL, client, volume.id, 1, 2, &lease));
    uint64_t upload_id = 0;
    struct upload_create create = {.bucket_id = bucket_id, .key = NAME, .encryption = NAME};
    TRY(meta_upload_create(NULL, client, &create, &upload_id));
    struct block_ref block = {.id = {volume.id, lease.from}, .bytes = 1};
    struct object_put put = {.bucket_id = bucket_id,
                             .key = NAME,
                             .bytes = 1,
                             .blocks = &block,
                             .leases = &lease,
                             .block_count = 1};
    struct object_written written;
    TRY(meta_object_put(NULL, client, &put, &written));
    block.id.sequence++; /* the overwrite frees the first block */
    TRY(meta_object_put(NULL, client, &put, &written));
    put = (struct object_put){
        .bucket_id = bucket_id, .key = SLICE_LITERAL("\1\2"), .bytes = 1, .inline_bytes = NAME};
    return meta_object_put(NULL, client, &put, &written);
}

static enum err make_state(void)
{
    static struct kv_memory_world *world;
    struct kv *kv = NULL;
    world = kv_memory_world_new();
    TRY(kv_open(kv_memory_provider(world), LANE, "state", &(struct kv_options){.create = true},
                &kv));
    TRY(state_open(LANE, kv, &the_state));
    TRY(open_session());
    AUTO(meta_client) client = meta_client_new(NULL);
    struct bucket bucket;
    TRY(meta_feature_level_raise(NULL, client, FEATURE_LEVEL_LATEST));
    TRY(meta_bucket_create(NULL, client, NAME, NAME, NAME, &bucket));
    TRY(meta_bucket_config_put(NULL, client, bucket.id, BUCKET_CONFIG_TAGS, NAME));
    TRY(meta_access_put(NULL, client, ACCESS_USER, NAME, NAME));
    struct identity root = {.access_key = "\1", .secret_key = "\1", .root = true};
    TRY(meta_identity_put(NULL, client, &root));
    AUTO(event_watch) watch = NULL;
    TRY(meta_event_watch_open(NULL, client, 0, &watch)); /* starts the recording */
    return add_objects(client, bucket.id);
}

/* --- the input --- */

static bool result_is_accepted(struct slice request, struct slice result)
{
    AUTO_VALUE(decoded_query) asked = {0};
    enum err err = query_decode(request, &asked);
    assert(err == OK);
    if (query_decode_result(asked.type, asked.query, result) != OK)
        return false;
    struct codec writer = codec_writer(&asked.result);
    if (asked.type->results != NULL)
        asked.type->results(&writer, asked.query);
    assert(slice_equal(bytes_slice(&asked.result), result));
    return true;
}

/* Of the request at the start of the input. */
static size_t request_bytes(const struct query_type *type, struct slice input)
{
    AUTO_VALUE(decoded_query) decoded = {.type = type, .query = mem_alloc(type->bytes)};
    struct codec reader = codec_reader(slice_skip(input, 1));
    if (type->arguments != NULL)
        type->arguments(&reader, decoded.query);
    return input.bytes - reader.in.rest.bytes;
}

static void try_query(struct slice input)
{
    const struct query_type *type = query_type_of(input.data[0]);
    struct slice request = type == NULL ? input : slice_first(input, request_bytes(type, input));
    AUTO_VALUE(decoded_query) decoded = {0};
    if (query_decode(request, &decoded) != OK)
        return;
    enum err err =
        decoded.type->is_scan ? ERR_WOULD_BLOCK : query_answer(NULL, the_state, &decoded);
    if (err == ERR_WOULD_BLOCK)
        err = query_answer(LANE, the_state, &decoded);
    struct bytes *result = &decoded.result;
    struct slice damage = slice_skip(input, request.bytes);
    if (err == OK) {
        bool accepted = result_is_accepted(request, bytes_slice(result));
        assert(accepted);
    }
    for (size_t i = 0, at = 0; result->bytes > 0 && i + 1 < damage.bytes; i += 2) {
        at = (at + damage.data[i]) % result->bytes;
        result->data[at] = damage.data[i + 1];
    }
    (void)result_is_accepted(request, result->bytes > 0 ? bytes_slice(result) : damage);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    if (the_state == NULL) {
        enum err err = make_state();
        assert(err == OK);
    }
    if (bytes > 0)
        try_query(slice_of(data, bytes));
    return 0;
}
