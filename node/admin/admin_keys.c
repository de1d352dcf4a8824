/* See admin_keys.h. */
#include "admin_keys.h"

#include "admin_json.h"
#include "gateway/key_options.h"
#include "meta/iterators.h"

#include <openssl/crypto.h>

#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)

enum err admin_key_describe(struct io *io, struct meta_client *meta, struct slice access_key,
                            json_t **out_key)
{
    if (access_key.bytes == 0 || access_key.bytes > META_ACCESS_NAME_BYTES_MAX)
        return ERR_NOT_FOUND;
    struct identity *key = OPENSSL_secure_zalloc(sizeof *key);
    if (key == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    enum err err = meta_identity_find(io, meta, access_key, key);
    if (err == OK)
        err = key->user[0] != '\0' ? key_describe(io, meta, key, out_key) : ERR_NOT_FOUND;
    OPENSSL_secure_clear_free(key, sizeof *key);
    return err;
}

static enum err add_key(struct io *io, struct meta_client *meta, struct slice access_key,
                        json_t *keys)
{
    json_t *key = NULL;
    enum err err = admin_key_describe(io, meta, access_key, &key);
    if (err == OK)
        (void)json_array_append_new(keys, key);
    return err == ERR_NOT_FOUND ? OK : err; /* removed since it was listed */
}

static enum err add_keys(struct io *io, struct meta_client *meta, struct slice user, json_t *keys)
{
    AUTO_VALUE(access_iterator) all = {.client = meta, .kind = ACCESS_KEY};
    while (access_iterator_next(io, &all)) {
        if (slice_equal(all.value, user))
            TRY(add_key(io, meta, all.name, keys));
    }
    return all.err;
}

enum err admin_keys_of(struct io *io, struct meta_client *meta, struct slice user,
                       json_t **out_keys)
{
    json_t *keys = json_array();
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    enum err err = add_keys(io, meta, user, keys);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err == OK)
        *out_keys = keys;
    else
        json_decref(keys);
    return err;
}

/* ERR_NOT_FOUND: there is no such user. */
static enum err find_keys(struct io *io, struct meta_client *meta, struct slice user,
                          json_t **out_keys)
{
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    if (user.bytes > META_ACCESS_NAME_BYTES_MAX)
        return ERR_NOT_FOUND;
    TRY(meta_access_find(io, meta, ACCESS_USER, user, &record));
    return admin_keys_of(io, meta, user, out_keys);
}

struct admin_result admin_list_keys(struct io *io, const struct admin_call *call)
{
    json_t *keys = NULL;
    enum err err = find_keys(io, call->meta, admin_query_text(call->query, "user"), &keys);
    if (err == OK)
        return admin_ok(json_pack("{s:o}", "keys", keys));
    if (err == ERR_NOT_FOUND)
        return admin_error(404, "cannot list the keys: no such user");
    return admin_error(503, "cannot list the keys: the metadata is unavailable");
}
