/* The versions of one key at a target, as plain S3 requests show and change them.
 *
 * Another service chooses its own version ids, so each replica names its source version in user
 * metadata (docs/internals/formats/sites.md#replicas-at-other-s3-services).
 *
 * Every function that takes `io` fails with ERR_IO, and explains that in `failure`. */
#pragma once
#include "explanation.h"
#include "gateway/s3_listing.h"

#define REPLICA_LABEL_HEADER "x-amz-meta-shale-source-version"
/* In Cache-Control, if the user metadata leaves no room. Caches ignore it (RFC 9111 §5.2.3). */
#define REPLICA_LABEL_DIRECTIVE "shale-source-version="

/* Which version a replica was made from. Stamps alone repeat in other clusters. */
struct replica_label {
    uint64_t stamp, modified_ms;
    uint64_t attributes_clock; /* S3 cannot change metadata, so a change needs another replica */
};
struct replica_label replica_label_of(const struct replicated_version *version);
/* Append its text. */
void replica_label_append(struct bytes *out, struct replica_label label);
/* Safe on any bytes. Zero if `text` is no label. */
struct replica_label replica_label_parse(struct slice text);
/* Remove a label from the end of a Cache-Control value, and return it. Zero if it has none. */
struct replica_label replica_label_take(struct slice *cache_control);

enum replica_kind {
    REPLICA_UNKNOWN = 0, /* it has been listed, but not read */
    REPLICA_ABSENT,      /* or a delete marker */
    REPLICA_UNREADABLE,  /* such as one with a customer's key */
    REPLICA_PRESENT,
};
/* A remote version, as a HEAD has shown it. */
struct replica {
    enum replica_kind kind;
    struct replica_label label; /* zero: something else has written it */
    struct object_lock lock;
    bool has_tags; /* not every service tells */
};
/* Whether it was made from this version, and whether it also has the present metadata. */
bool replica_is_of(const struct replica *replica, const struct replicated_version *version);
bool replica_matches(const struct replica *replica, const struct replicated_version *version);
/* Whether it was made from a version that is older than `stamp`. */
bool replica_is_older(const struct replica *replica, uint64_t stamp);

/* Set the first four members, and zero the rest. */
struct remote_key {
    struct remote *remote;
    const struct replication_target *target;
    char *key;         /* owned */
    uint64_t until_ns; /* later requests are refused; 0: no limit */

    struct explanation failure;
    bool is_refusal; /* the failure concerns only this key */
    /* Otherwise, if not empty: the reason of a refusal, should the bucket prove to be usable. */
    struct explanation suspicion;
    enum err result; /* of the last remote_call */

    /* The part of its history that has been listed, newest first. */
    struct history history;
    struct replica *replicas; /* one for each entry */
    bool has_begun;
    bool has_read_current, has_current; /* a version or a delete marker */
    char *next_query;                   /* NULL after the last page */
};
void remote_key_deinit(struct remote_key *key);

/* Send a request about the key, or about the bucket if request.key is "". */
enum err remote_key_call(struct io *io, struct remote_key *key, struct remote_request request);
/* Set `failure` as a refusal, and return ERR_IO. */
enum err remote_key_refuse(struct remote_key *key, struct explanation reason);
/* After an ERR_IO with a suspicion: ask the bucket, which makes the failure a refusal or explains
 * it better. */
void remote_key_attribute_failure(struct io *io, struct remote_key *key);
/* Pass on the result of a function of gateway/remote_upload.h, as OK or ERR_IO. */
enum err remote_key_explain_upload(struct remote_key *key, enum err err);
/* Try for a moment, even if the fiber is canceled. It leaves `failure` as it is. */
void remote_key_abort_upload(struct io *io, const struct remote_key *key, const char *query);
/* "SUBRESOURCE=&versionId=ID", for the caller to free. Both can be NULL, and so can the result. */
char *remote_key_query(const char *subresource, const char *id);

/* Read the version with this id, or the current one if it is NULL. The response stays available. */
enum err replica_read(struct io *io, struct remote_key *key, const char *id,
                      struct replica *out_replica);

/* After a response: whether the target takes the key for another one. */
bool remote_key_is_aliased(const struct remote_key *key);

/* --- s3_history.c --- */

enum {
    REMOTE_VERSIONS_MAX = 10000, /* of one key */
    REMOTE_PAGE_MAX = 50,        /* so that a page of the longest keys fits into a response */
};

/* After a change: list again when necessary. */
void remote_key_forget(struct remote_key *key);
/* List until the history has this index, or has ended. */
enum err remote_key_list(struct io *io, struct remote_key *key, size_t index, bool *out_exists);
/* Make key->replicas[index] known. */
enum err remote_key_identify(struct io *io, struct remote_key *key, size_t index);
/* The index of the newest replica that matches `version`, or SIZE_MAX. With `wants_all`, every
 * replica of the version is known afterwards. */
enum err remote_key_find(struct io *io, struct remote_key *key,
                         const struct replicated_version *version, bool wants_all,
                         size_t *out_index);

enum { ETAG_TEXT_BYTES = 48 };
/* Without quotes. */
void replica_etag_text(const struct object_etag *etag, char out[ETAG_TEXT_BYTES]);

/* --- s3_properties.c --- */

/* Append the header lines that give a new replica its label, metadata, tags and lock. Without
 * `may_use_directive`, the label is always user metadata. */
void replica_append_headers(struct bytes *headers, const struct object *object, uint64_t now_ms,
                            bool may_use_directive);
/* Whether its user metadata leaves no room for the label, by the strictest count of any service. */
bool replica_needs_directive(const struct object *object);
/* Whether the response of replica_read has the user metadata of `object`. */
bool replica_has_metadata(const struct remote *remote, const struct object *object);
enum err replica_compare_tags(struct io *io, struct remote_key *key, const char *id,
                              const struct replica *replica, const struct object *object,
                              bool *out_are_equal);
enum err replica_update_tags(struct io *io, struct remote_key *key, const char *id,
                             const struct replica *replica, const struct object *object);
/* A stronger lock is wrong only if the source's was changed, since the target can have a default
 * retention. */
bool replica_has_lock(const struct replica *replica, const struct replicated_version *version,
                      uint64_t now_ms);
enum err replica_update_lock(struct io *io, struct remote_key *key, const char *id,
                             const struct replica *replica,
                             const struct replicated_version *version);
