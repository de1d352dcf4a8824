/* People and what they may do: users, groups, policies, and the keys of users. */
#include "base/aead.h"
#include "base/encode.h"
#include "base/hmac.h"
#include "calls.h"
#include "meta/features.h"
#include "meta/key_options.h"
#include "meta/secrets.h"
#include "query_access.h"
#include "seal.h"

/* The record of a key: name of its user, 0, secret as it is stored; and unless both ids are 0 and
 * there are no options: 0, id u64, user id u64, options. */

static enum err check_record(enum access_kind kind, struct slice name, struct slice value)
{
    if (name.bytes == 0 || slice_find(name, '\0') < name.bytes || kind == ACCESS_KEY)
        return FAIL(ERR_INVALID, "invalid access record");
    if (name.bytes > META_ACCESS_NAME_BYTES_MAX || value.bytes > META_ACCESS_VALUE_BYTES_MAX)
        return FAIL(ERR_LIMIT, "access record too large bytes=%zu", value.bytes);
    return OK;
}

static enum err put(struct io *io, struct meta_client *client, enum access_kind kind,
                    struct slice name, struct slice value)
{
    struct command command = {
        .type = COMMAND_ACCESS_PUT,
        .access = {.kind = kind, .name = name, .value = value},
    };
    return client_command(io, client, &command);
}

enum err meta_access_put(struct io *io, struct meta_client *client, enum access_kind kind,
                         struct slice name, struct slice value)
{
    if (kind != ACCESS_KEY || value.bytes > 0) /* a key may be ended like the others */
        TRY(check_record(kind, name, value));
    return put(io, client, kind, name, value);
}

static enum err replace(struct io *io, struct meta_client *client, enum access_kind kind,
                        struct slice name, struct slice expected, struct slice value)
{
    struct command command = {
        .type = COMMAND_ACCESS_REPLACE,
        .access = {.kind = kind, .name = name, .value = value, .expected = expected},
    };
    return client_command(io, client, &command);
}

enum err meta_access_replace(struct io *io, struct meta_client *client, enum access_kind kind,
                             struct slice name, struct slice expected, struct slice value)
{
    TRY(check_record(kind, name, value));
    return replace(io, client, kind, name, expected, value);
}

void client_seal(struct io *io, struct meta_client *client, const struct identity *identity,
                 char out_secret[META_SECRET_TEXT_BYTES])
{
    uint8_t nonce[SEAL_NONCE_BYTES];
    if (client_seal_key(client) == NULL || identity->secret_key[0] == '\0') {
        memcpy(out_secret, identity->secret_key, sizeof identity->secret_key);
        return;
    }
    io_random(io, nonce, sizeof nonce);
    seal_secret(client_seal_key(client), nonce, identity->access_key, identity->secret_key,
                out_secret);
}

static enum err encode_key(struct io *io, struct meta_client *client,
                           const struct identity *identity, struct slice options,
                           struct bytes *out_value)
{
    char secret[META_SECRET_TEXT_BYTES] = {0};
    if (identity->access_key[0] == '\0' || identity->secret_key[0] == '\0' ||
        identity->user[0] == '\0')
        return FAIL(ERR_INVALID, "access key without secret or user");
    client_seal(io, client, identity, secret);
    bytes_append_text(out_value, identity->user);
    bytes_append_byte(out_value, 0);
    bytes_append_text(out_value, secret);
    if (identity->id != 0 || identity->user_id != 0 || options.bytes > 0) {
        bytes_append_byte(out_value, 0);
        encode_u64(out_value, identity->id);
        encode_u64(out_value, identity->user_id);
        bytes_append(out_value, options);
    }
    return out_value->overflow ? FAIL(ERR_LIMIT, "access key record too large") : OK;
}

enum err meta_access_key_put(struct io *io, struct meta_client *client,
                             const struct identity *identity)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(encode_key(io, client, identity, slice_of(NULL, 0), &value));
    return put(io, client, ACCESS_KEY, slice_of_text(identity->access_key), bytes_slice(&value));
}

enum err meta_key_replace(struct io *io, struct meta_client *client, const struct identity *key,
                          struct slice options, struct slice expected)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(encode_key(io, client, key, options, &value));
    return replace(io, client, ACCESS_KEY, slice_of_text(key->access_key), expected,
                   bytes_slice(&value));
}

enum err meta_access_find(struct io *io, struct meta_client *client, enum access_kind kind,
                          struct slice name, struct bytes *out_value)
{
    struct access_find_query query = {.kind = kind, .name = name, .value = {.out = out_value}};
    return client_query(io, client, &access_find_query, &query);
}

/* Borrows from the record. */
struct key_record {
    struct slice user, secret, options;
    uint64_t id, user_id;
};

static enum err decode_key(struct slice record, struct key_record *out_key)
{
    enum { IDS_BYTES = 16 };
    struct key_record key = {.user = slice_first(record, slice_find(record, '\0'))};
    struct slice rest = slice_skip(record, key.user.bytes + 1);
    key.secret = slice_first(rest, slice_find(rest, '\0'));
    if (key.secret.bytes < rest.bytes) {
        rest = slice_skip(rest, key.secret.bytes + 1);
        struct decoder ids = decoder_of(slice_first(rest, IDS_BYTES));
        key.id = decode_u64(&ids);
        key.user_id = decode_u64(&ids);
        TRY(decode_finish(&ids, "access key IDs"));
        key.options = slice_skip(rest, IDS_BYTES);
    }
    *out_key = key;
    return OK;
}

enum err client_key_owner(struct slice record, struct slice *out_user, uint64_t *out_user_id)
{
    struct key_record key;
    TRY(decode_key(record, &key));
    *out_user = key.user;
    *out_user_id = key.user_id;
    return OK;
}

static enum err identity_of_key(struct slice access_key, const struct key_record *key,
                                struct identity *out_identity)
{
    if (key->user.bytes >= sizeof out_identity->user ||
        key->secret.bytes >= META_SECRET_TEXT_BYTES ||
        access_key.bytes >= sizeof out_identity->access_key)
        return FAIL(ERR_CORRUPT, "invalid access key record");
    *out_identity = (struct identity){.id = key->id, .user_id = key->user_id};
    memcpy(out_identity->access_key, access_key.data, access_key.bytes);
    memcpy(out_identity->secret_key, key->secret.data, key->secret.bytes);
    memcpy(out_identity->user, key->user.data, key->user.bytes);
    return OK;
}

enum err client_access_key(struct io *io, struct meta_client *client, struct slice access_key,
                           struct identity *out_identity)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    struct key_record key;
    TRY(meta_access_find(io, client, ACCESS_KEY, access_key, &value));
    TRY(decode_key(bytes_slice(&value), &key));
    return identity_of_key(access_key, &key, out_identity);
}

enum err meta_key_options_find(struct io *io, struct meta_client *client,
                               const struct identity *key, struct bytes *out_record,
                               struct slice *out_options)
{
    struct key_record stored;
    bytes_clear(out_record);
    TRY(meta_access_find(io, client, ACCESS_KEY, slice_of_text(key->access_key), out_record));
    TRY(decode_key(bytes_slice(out_record), &stored));
    if (stored.id != key->id || !slice_equal_text(stored.user, key->user))
        return FAIL(ERR_NOT_FOUND, "the access key was replaced");
    *out_options = stored.options;
    return OK;
}

enum err meta_access_list(struct io *io, struct meta_client *client, enum access_kind kind,
                          struct slice after, struct access_page **out_page)
{
    struct access_list_query query = {.kind = kind, .after = after};
    TRY(client_query(io, client, &access_list_query, &query));
    *out_page = query.page;
    return OK;
}

enum err meta_access_select(struct io *io, struct meta_client *client, enum access_kind kind,
                            struct selection selection, struct slice after,
                            struct access_page **out_page)
{
    enum err err = client_require_level(io, client, FEATURE_LIST_DETAILS);
    TRY(err == ERR_UNSUPPORTED ? OK : err);
    struct access_list_query query = {
        .kind = kind, .after = after, .with_options = err == OK, .selection = selection};
    TRY(client_query(io, client, &access_list_query, &query));
    *out_page = query.page;
    return OK;
}

struct slice listed_key_user(const struct access_record *listed)
{
    return slice_first(listed->value, slice_find(listed->value, '\0'));
}

enum err meta_listed_key_read(struct io *io, struct meta_client *client,
                              const struct access_record *listed, struct identity *out_key,
                              struct bytes *out_options)
{
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    struct key_record key;
    bool has_only_user = listed_key_user(listed).bytes == listed->value.bytes;
    if (has_only_user)
        TRY(meta_access_find(io, client, ACCESS_KEY, listed->name, &stored));
    TRY(decode_key(has_only_user ? bytes_slice(&stored) : listed->value, &key));
    key.secret.bytes = 0;
    TRY(identity_of_key(listed->name, &key, out_key));
    if (key.options.bytes > 0)
        bytes_append(out_options, key.options);
    return OK;
}

/* --- meta/secrets.h --- */

static_assert(META_SEAL_OVERHEAD_BYTES == 1 + SEAL_NONCE_BYTES + AEAD_TAG_BYTES);

void meta_secret_seal(struct io *io, const struct meta_client *client, struct slice name,
                      struct slice secret, struct bytes *out)
{
    uint8_t nonce[SEAL_NONCE_BYTES];
    io_random(io, nonce, sizeof nonce);
    seal_value(client_seal_key(client), nonce, name, secret, out);
}

enum err meta_secret_open(const struct meta_client *client, struct slice name, struct slice sealed,
                          struct bytes *out_secret)
{
    return seal_open_value(client_seal_key(client), name, sealed, out_secret);
}

enum err meta_secret_derive(const struct meta_client *client, struct slice name,
                            uint8_t out_secret[META_DERIVED_BYTES])
{
    if (client_seal_key(client) == NULL)
        return FAIL(ERR_MISMATCH, "the seal key is missing");
    hmac_sha256(slice_of(client_seal_key(client), META_SEAL_KEY_BYTES), name, out_secret);
    return OK;
}
