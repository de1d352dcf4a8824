/* The client itself, and the calls that carry its commands and queries to a group; see calls.h. */
#include "calls.h"

#include "meta/events.h"
#include "meta/features.h"

#include <assert.h>

struct meta_client {
    struct meta_group *group;
    const uint8_t *seal_key; /* NULL: secrets are stored as they are */
    _Atomic uint32_t known_level;
    /* Of meta_client_with_origin; otherwise `parent` is NULL. */
    struct meta_client *parent;
    struct event_origin origin;
    char full_target[EVENT_TARGET_NAME_BYTES_MAX + 1];
};

struct meta_client *meta_client_new(struct meta_group *group)
{
    struct meta_client *client = mem_new(struct meta_client);
    client->group = group;
    return client;
}

void meta_client_seal(struct meta_client *client, const uint8_t *key)
{
    client->seal_key = key;
}

const uint8_t *client_seal_key(const struct meta_client *client)
{
    return client->seal_key;
}

_Atomic uint32_t *client_known_level(struct meta_client *client)
{
    return client->parent != NULL ? &client->parent->known_level : &client->known_level;
}

struct meta_client *meta_client_with_origin(struct meta_client *client,
                                            const struct event_origin *origin)
{
    assert(client->parent == NULL);
    assert(origin->bucket.bytes <= META_BUCKET_NAME_BYTES_MAX);
    struct meta_client *child = meta_client_new(client->group);
    child->seal_key = client->seal_key;
    child->parent = client;
    child->origin = *origin;
    child->origin.principal = slice_first(origin->principal, EVENT_PRINCIPAL_BYTES_MAX);
    child->origin.source = slice_first(origin->source, EVENT_SOURCE_BYTES_MAX);
    return child;
}

const char *meta_client_full_target(const struct meta_client *client)
{
    return client->full_target[0] != '\0' ? client->full_target : NULL;
}

/* The level is not read for this: a host learns of an upgrade within moments, and until then an
 * event only lacks its origin. */
static enum err encode_command(struct bytes *out, struct meta_client *client,
                               const struct command *command)
{
    if (client->parent == NULL || atomic_load(client_known_level(client)) < FEATURE_LEVEL_8)
        return command_encode(out, command);
    struct command wrapped = *command;
    wrapped.has_origin = true;
    wrapped.origin = client->origin;
    return command_encode(out, &wrapped);
}

void meta_client_free(struct meta_client *client)
{
    mem_free(client);
}

enum err client_propose(struct io *io, struct meta_client *client, const struct command *command,
                        struct result *out_result)
{
    AUTO_VALUE(bytes) encoded = {.max = ENTRY_BYTES_MAX};
    AUTO_VALUE(bytes) answer = {.max = RESULT_BYTES_MAX};
    TRY(encode_command(&encoded, client, command));
    TRY(meta_group_propose(io, client->group, bytes_slice(&encoded), &answer));
    TRY(result_decode(bytes_slice(&answer), out_result));
    if (out_result->kind == RESULT_QUEUE_FULL && client->parent != NULL)
        memcpy(client->full_target, out_result->full_target, sizeof client->full_target);
    switch (out_result->outcome) {
    case RESULT_APPLIED:
        return out_result->err;
    case RESULT_STALE:
    case RESULT_SESSION_CLOSED:
        break;
    }
    /* This proposal changed nothing, but an earlier one of the same sequence may have. */
    return FAIL(ERR_OUTCOME_UNKNOWN, "unexpected proposal result outcome=%d", out_result->outcome);
}

enum err client_command(struct io *io, struct meta_client *client, const struct command *command)
{
    struct result result;
    return client_propose(io, client, command, &result);
}

enum err client_query(struct io *io, struct meta_client *client, const struct query_type *type,
                      void *query)
{
    return meta_group_query(io, client->group, type, query);
}

/* --- key ranges: the root owns them all --- */

enum err client_propose_to(struct io *io, struct meta_client *client, uint64_t group,
                           const struct command *command, struct result *out_result)
{
    assert(group == META_ROOT_GROUP);
    return client_propose(io, client, command, out_result);
}

enum err client_query_at(struct io *io, struct meta_client *client, uint64_t group,
                         const struct query_type *type, void *query)
{
    assert(group == META_ROOT_GROUP);
    return client_query(io, client, type, query);
}

enum err client_query_in(struct io *io, struct meta_client *client, const struct key_range *range,
                         const struct query_type *type, void *query)
{
    assert(type->is_swept);
    assert(key_range_is_whole(range));
    return client_query(io, client, type, query);
}

static const struct key_range whole = {.group = META_ROOT_GROUP, .end = {.bucket_id = UINT64_MAX}};

enum err client_sweep(struct io *io, struct meta_client *client, struct key_position from,
                      struct key_position to, client_visit_fn *visit, void *context)
{
    return key_position_compare(from, to) < 0 ? visit(io, client, &whole, context) : OK;
}

enum err client_ranges(struct io *io, struct meta_client *client,
                       struct range_directory **out_directory)
{
    (void)io, (void)client;
    struct range_directory *directory = mem_new(struct range_directory);
    *directory = (struct range_directory){.entries = mem_new(struct range_entry), .count = 1};
    directory->entries[0].range = whole;
    *out_directory = directory;
    return OK;
}

bool client_group_is_ready(struct meta_client *client, uint64_t group)
{
    (void)client;
    return group == META_ROOT_GROUP;
}
