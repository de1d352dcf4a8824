/* What a version has apart from its data, in the form of request headers for the destination. */
#pragma once
#include "import_private.h"

struct properties {
    struct bytes content;    /* header lines: content headers and user metadata */
    struct bytes encryption; /* header lines */
    struct bytes grants;     /* header lines; empty: private */
    struct bytes tags;       /* the value of x-amz-tagging */
    struct bytes tagging;    /* the same as a document */
    struct checksum checksum;
    char storage_class[64]; /* empty: STANDARD */
    bool etag_is_opaque;    /* SSE-KMS: the ETag is not a digest of the data */
    bool hold, compliance;
    uint64_t retain_until_ms; /* 0: no retention, or an expired one */
};

/* Accepts zeroed properties. */
void properties_deinit(struct properties *properties);

/* The query that selects `version` on `remote`, after `subresource`, which can be NULL. NULL if the
 * query is empty; the caller frees it. */
char *properties_query(const struct worker *worker, const struct remote *remote,
                       const struct listed *version, const char *subresource);

/* The header line that makes a read fail if `version` has been replaced. The caller frees it. */
char *properties_condition(const struct remote *remote, const struct listed *version);

/* Fill zeroed properties. With `data`, the version is read into it by the same request.
 * It fails unless the source's lock, tags and ACL could all be read.
 * ERR_PRECONDITION, ERR_NOT_FOUND: the version has changed since it was listed.
 * ERR_LOCKED: it is encrypted with a customer's key, or `data` is given and it is archived. */
enum err properties_read(struct io *io, struct worker *worker, struct remote *remote,
                         const struct listed *version, struct bytes *data,
                         struct properties *properties);

/* The same with only what the headers show. */
enum err properties_read_head(struct io *io, struct worker *worker, struct remote *remote,
                              const struct listed *version, struct properties *properties);

/* Give `copy` the ACL of `version` if that is public. */
enum err properties_add_acl(struct io *io, struct worker *worker, const struct listed *version,
                            const struct listed *copy);
/* For a dry run: report the version if its ACL must be listed as public. From drives, where that
 * is cheap to know, it fails as properties_read would. */
enum err properties_preview(struct io *io, struct worker *worker, const struct listed *version);

/* Append the headers of the request that creates the version. ERR_INVALID: they do not fit. */
enum err properties_to_headers(struct worker *worker, const struct properties *properties,
                               struct bytes *headers);

/* Give `copy` the tags and the ACL that `version` has now, and strengthen its lock to match. */
enum err properties_update(struct io *io, struct worker *worker, const struct listed *version,
                           const struct listed *copy);

/* Append the grants of the ACL in remote->reply to `out` as header lines, or nothing if the ACL is
 * private. Grants of the source that cannot be carried over are reported for `key`. */
void properties_grants(struct worker *worker, const struct remote *remote, const char *key,
                       struct bytes *out);

/* The name of the destination's key for a key id or ARN of the source. Borrows from both. */
const char *properties_kms_key(const struct import *import, const char *source_key);
