/* Typed calls over the metadata service of this process: buckets, identities, drives, volumes. */
#include "meta/client.h"
#include "install_calls.h"
#include "meta/events.h"
#include "query_access.h"
#include "query_bucket.h"
#include "runtime/deadline.h"
#include "seal.h"

/* --- buckets --- (steps: state_bucket.c) */

static enum err bucket_step(struct io *io, struct meta_client *client, enum command_type type,
                            const struct bucket_row *row)
{
    struct command command = {
        .type = type,
        .bucket = {.name = slice_of_text(row->bucket.name),
                   .id = row->bucket.id,
                   .attempt = row->attempt},
    };
    return client_command(io, client, &command);
}

/* One attempt. The id of `bucket` is 0 unless it continues the deletion of that one. Sets
 * *has_marked once lookups can complete the deletion. ERR_STALE: another attempt was faster. */
static enum err bucket_delete_once(struct io *io, struct meta_client *client,
                                   struct command_bucket bucket, bool *has_marked)
{
    struct command mark = {.type = COMMAND_BUCKET_MARK, .bucket = bucket};
    struct result result;
    enum err err = client_propose(io, client, &mark, &result);
    if (err == OK) {
        *has_marked = true;
        err = bucket_step(io, client, COMMAND_BUCKET_CLOSE, &result.bucket);
    }
    if (err == ERR_MOVED)
        return client_delete_split_bucket(io, client, &mark.bucket);
    if (err == ERR_NOT_EMPTY)
        TRY(bucket_step(io, client, COMMAND_BUCKET_SETTLE, &result.bucket));
    TRY(err);
    return bucket_step(io, client, COMMAND_BUCKET_FORGET, &result.bucket);
}

enum err client_resume_deletion(struct io *io, struct meta_client *client,
                                const struct bucket_row *row)
{
    assert(row->state == BUCKET_DELETING);
    struct command_bucket bucket = {.name = slice_of_text(row->bucket.name), .id = row->bucket.id};
    enum err err = bucket_delete_once(io, client, bucket, &(bool){false});
    return err == ERR_NOT_FOUND || err == ERR_NOT_EMPTY || err == ERR_STALE ? OK : err;
}

/* ERR_NOT_FOUND: others have finished the bucket, and deleted it again. */
static enum err bucket_finish_create(struct io *io, struct meta_client *client,
                                     const struct new_bucket *bucket, const struct bucket_row *row)
{
    uint64_t id = row->bucket.id;
    struct command open = {.type = COMMAND_BUCKET_OPEN, .bucket = {.name = bucket->name, .id = id}};
    TRY(client_command_installed(io, client, &open, id));
    /* Before format 12 the row did not record the settings, but its owner's retry has them. */
    bool configures = row->attempt != BUCKET_ATTEMPT_CONFIGURED &&
                      slice_equal_text(bucket->owner, row->bucket.owner);
    for (unsigned kind = 1; configures && kind <= INITIAL_CONFIG_KIND_MAX; kind++) {
        if (bucket->configs[kind].bytes > 0)
            TRY(meta_bucket_config_put(io, client, id, kind, bucket->configs[kind]));
    }
    return bucket_step(io, client, COMMAND_BUCKET_SETTLE, row);
}

/* *out_result has the row of the name, also after ERR_EXISTS. */
static enum err bucket_take_name(struct io *io, struct meta_client *client,
                                 const struct new_bucket *bucket, struct result *out_result)
{
    struct command command = {.type = COMMAND_BUCKET_CREATE, .new_bucket = *bucket};
    for (unsigned i = 0; i < BUCKET_ATTEMPTS; i++) {
        enum err err = client_propose(io, client, &command, out_result);
        /* Only a refusal is repeated, so the call cannot meet its own row (I311). */
        if (err != ERR_EXISTS || out_result->bucket.state != BUCKET_DELETING)
            return err;
        TRY(client_resume_deletion(io, client, &out_result->bucket));
    }
    return FAIL(ERR_BUSY, "bucket is being created and deleted concurrently");
}

static bool text_is_valid(struct slice text, size_t bytes_max)
{
    return text.bytes <= bytes_max && slice_find(text, 0) == text.bytes;
}

enum err meta_bucket_create_with(struct io *io, struct meta_client *client,
                                 const struct new_bucket *bucket, struct bucket *out_bucket)
{
    if (bucket->name.bytes == 0 || !text_is_valid(bucket->name, META_BUCKET_NAME_BYTES_MAX) ||
        !text_is_valid(bucket->owner, OWNER_BYTES_MAX) ||
        !text_is_valid(bucket->region, OWNER_BYTES_MAX))
        return FAIL(ERR_INVALID, "invalid bucket name, owner or region");
    struct result result = {.kind = RESULT_NOTHING};
    enum err verdict = bucket_take_name(io, client, bucket, &result);
    TRY(verdict == ERR_EXISTS ? OK : verdict);
    assert(result.kind == RESULT_BUCKET);
    if (result.bucket.state == BUCKET_CREATING) {
        enum err err = bucket_finish_create(io, client, bucket, &result.bucket);
        TRY(err == ERR_NOT_FOUND ? OK : err);
    }
    *out_bucket = result.bucket.bucket;
    return verdict;
}

enum err meta_bucket_create(struct io *io, struct meta_client *client, struct slice name,
                            struct slice owner, struct slice region, struct bucket *out_bucket)
{
    struct new_bucket bucket = {.name = name, .owner = owner, .region = region};
    return meta_bucket_create_with(io, client, &bucket, out_bucket);
}

enum err meta_bucket_finish_creations(struct io *io, struct meta_client *client)
{
    enum { BUCKETS_MAX = 256, WAIT_MS = 5000 }; /* a range may be down */
    struct bucket_list_query query = {.max = BUCKETS_MAX};
    TRY(client_query(io, client, &unfinished_buckets_query, &query));
    AUTO(bucket_page) page = query.page;
    for (uint32_t i = 0; i < page->count; i++) {
        SCOPED_TIMEOUT(io, WAIT_MS * IO_NS_PER_MS);
        struct bucket_row row = {.bucket = page->buckets[i], .attempt = BUCKET_ATTEMPT_CONFIGURED};
        struct new_bucket bucket = {.name = slice_of_text(row.bucket.name)};
        enum err err = bucket_finish_create(io, client, &bucket, &row);
        TRY(err == ERR_NOT_FOUND ? OK : err);
    }
    return page->truncated ? FAIL(ERR_BUSY, "more buckets are being created") : OK;
}

enum err meta_bucket_delete(struct io *io, struct meta_client *client, struct slice name,
                            uint64_t id)
{
    if (!text_is_valid(name, META_BUCKET_NAME_BYTES_MAX))
        return FAIL(ERR_NOT_FOUND, "invalid bucket name");
    bool has_marked = false;
    for (unsigned i = 0; i < BUCKET_ATTEMPTS; i++) {
        enum err err = bucket_delete_once(
            io, client, (struct command_bucket){.name = name, .wanted_id = id}, &has_marked);
        if (err == ERR_NOT_FOUND && has_marked)
            return OK; /* a lookup has completed this very deletion (I311) */
        if (err != ERR_STALE)
            return err;
    }
    return FAIL(ERR_BUSY, "bucket is being deleted concurrently");
}

enum err meta_bucket_class_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                               uint8_t storage_class)
{
    assert(storage_class < STORAGE_CLASS_COUNT);
    struct slice value = slice_of(&storage_class, storage_class == STORAGE_CLASS_STANDARD ? 0 : 1);
    return meta_bucket_config_put(io, client, bucket_id, BUCKET_CONFIG_CLASS, value);
}

enum err meta_bucket_splits_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 enum bucket_splits *out_splits)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = meta_bucket_config_find(io, client, bucket_id, BUCKET_CONFIG_SPLITS, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    *out_splits = value.bytes > 0 ? (enum bucket_splits)value.data[0] : SPLITS_BY_DEFAULT;
    return OK;
}

enum err meta_bucket_splits_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                enum bucket_splits splits)
{
    uint8_t value = (uint8_t)splits;
    return meta_bucket_config_put(io, client, bucket_id, BUCKET_CONFIG_SPLITS,
                                  slice_of(&value, splits != SPLITS_BY_DEFAULT));
}

enum err meta_bucket_config_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                enum bucket_config_kind kind, struct slice value)
{
    if (value.bytes > META_BUCKET_CONFIG_BYTES_MAX)
        return FAIL(ERR_LIMIT, "bucket configuration too large bytes=%zu", value.bytes);
    TRY(client_require_config(io, client, kind));
    struct command command = {
        .type = COMMAND_BUCKET_CONFIG,
        .config = {.bucket_id = bucket_id, .kind = kind, .value = value},
    };
    return client_command_installed(io, client, &command, bucket_id);
}

enum err meta_bucket_config_replace(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                    enum bucket_config_kind kind, struct slice expected,
                                    struct slice value)
{
    if (value.bytes > META_BUCKET_CONFIG_BYTES_MAX || expected.bytes > META_BUCKET_CONFIG_BYTES_MAX)
        return FAIL(ERR_LIMIT, "bucket configuration too large bytes=%zu", value.bytes);
    TRY(client_require_config(io, client, kind));
    struct command command = {
        .type = COMMAND_BUCKET_CONFIG_REPLACE,
        .config = {.bucket_id = bucket_id, .kind = kind, .value = value, .expected = expected},
    };
    return client_command_installed(io, client, &command, bucket_id);
}

/* --- identities --- */

/* The secret is in the clear in *out_identity only. */
static enum err identity_open(struct meta_client *client, const struct identity *stored,
                              struct identity *out_identity)
{
    *out_identity = *stored;
    return seal_open_secret(client_seal_key(client), out_identity);
}

enum err meta_identity_find(struct io *io, struct meta_client *client, struct slice access_key,
                            struct identity *out_identity)
{
    struct identity_find_query find = {.access_key = access_key};
    enum err err = client_query(io, client, &identity_find_query, &find);
    if (err == ERR_NOT_FOUND) /* a user's? */
        err = client_access_key(io, client, access_key, &find.identity);
    TRY(err);
    return identity_open(client, &find.identity, out_identity);
}

enum err meta_identity_root(struct io *io, struct meta_client *client,
                            struct identity *out_identity)
{
    struct identity_find_query find = {.wants_root = true};
    TRY(client_query(io, client, &identity_find_query, &find));
    return identity_open(client, &find.identity, out_identity);
}

enum err meta_identity_put(struct io *io, struct meta_client *client,
                           const struct identity *identity)
{
    struct command command = {.type = COMMAND_IDENTITY_PUT, .identity = {.root = identity->root}};
    memcpy(command.identity.access_key, identity->access_key, sizeof identity->access_key);
    client_seal(io, client, identity, command.identity.secret_key);
    return client_command(io, client, &command);
}
