/* The records of access_cache.h: what authentication needs to know of a key, a session and a user.
 * Each result is valid until the next wait or use of the cache. */
#pragma once
#include "access_cache.h"
#include "gateway/account.h"
#include "gateway/key_options.h"

/* struct identity without its secret, which is kept out of core dumps. */
struct key_record {
    struct access_record_head head;
    char access_key[S3_ACCESS_KEY_BYTES_MAX + 1];
    char user[META_ACCESS_NAME_BYTES_MAX + 1];
    uint64_t id, user_id;
    bool is_root;
    struct cached_secret *secret;
    struct key_limits limits;
};
/* *out_key is NULL if there is no such key. */
enum s3_error key_record_find(struct io *io, struct context *context, struct slice access_key,
                              const struct key_record **out_key);
/* The same, but never from the cache. */
enum s3_error key_record_reload(struct io *io, struct context *context, struct slice access_key,
                                const struct key_record **out_key);
/* `identity` is zeroed, and gets the secret too. */
void key_record_copy(const struct key_record *key, struct identity *identity);

/* Temporary credentials, as their token describes them. */
struct session_record {
    struct access_record_head head;
    char access_key[SESSION_WORD_BYTES_MAX + 1];
    char parent[SESSION_WORD_BYTES_MAX + 1], user[SESSION_WORD_BYTES_MAX + 1];
    uint64_t parent_id, user_id;
    struct context_session claims;
    struct cached_secret *secret;
    struct s3_policy *policy; /* or NULL */
};
/* S3_EXPIRED_TOKEN, and the errors of session_token_open. */
enum s3_error session_record_find(struct io *io, struct context *context,
                                  const struct s3_credential *credential,
                                  const struct session_record **out_session);
/* The compiled form of a session's policy, which the caller releases. */
enum s3_error session_policy_find(struct io *io, const struct context *context, struct slice text,
                                  struct s3_policy **out_policy);

/* One of the records of gateway/revocations.h. */
enum s3_error revocations_find(struct io *io, struct context *context, unsigned number,
                               struct slice *out_record);

/* A reference to the permissions of `user`. S3_ACCESS_DENIED: it is no longer the user with that
 * id, or may do nothing. */
enum s3_error permissions_find(struct io *io, struct context *context, const char *user,
                               uint64_t user_id, struct permissions **out_permissions);

/* What limits the buckets of an account. One that has been removed allows the least. */
struct account_record {
    struct access_record_head head;
    json_t *settings;          /* gateway/account.h; NULL: it has been removed */
    uint8_t public_access;     /* the bits that are set, or that a former state in force has */
    struct s3_policy *ceiling; /* or NULL */
};
enum s3_error account_record_find(struct io *io, struct context *context,
                                  const struct account_id *account,
                                  const struct account_record **out_record);

/* A policy that is part of a record. It has no mark, and always the meaning of IAM. */
enum err record_policy_compile(struct cache *policies, const json_t *document,
                               struct s3_policy **out_policy);

/* Copy `word`, which fits, and end it with a NUL. */
void copy_word(char *out, size_t out_bytes, struct slice word);
