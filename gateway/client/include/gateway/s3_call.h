/* What the clients of other S3 services share: signing a request for gateway/http_client.h, when to
 * repeat it, and reading the XML of a response. */
#pragma once
#include "s3/signer.h"

#include <libxml/tree.h>

enum { S3_CALL_HASH_CHARS = 64, S3_CALL_HEADERS_MAX = S3_HEADERS_MAX - 4 };

struct s3_call {
    const char *method;
    struct slice host;  /* as in the Host header */
    const char *target; /* path and query, percent-encoded */
    /* At most S3_CALL_HEADERS_MAX lines "NAME: VALUE" with different names, each ending in CRLF. */
    struct slice headers;
    const char *payload_hash;  /* the value of x-amz-content-sha256 */
    const char *session_token; /* of temporary credentials; else NULL or "" */
};

/* Append the header lines of the signed request to `out`. All of call->headers are signed.
 * out_signing  NULL, or receives the start of the signature chain of an aws-chunked body. */
void s3_call_sign(const struct s3_signer *signer, const struct s3_call *call, struct bytes *out,
                  struct s3_chunk_signing *out_signing);
/* The payload hash of a body that is sent in one piece. */
void s3_call_hash(struct slice body, char out_hash[S3_CALL_HASH_CHARS + 1]);
/* Append the line with the Content-MD5 of `body`. */
void s3_call_md5(struct slice body, struct bytes *headers);
/* The query parameter "NAME=VALUE" with its value encoded. The caller frees it. */
char *s3_call_parameter(const char *name, const char *value);

/* Whether a request that failed with this HTTP status may succeed when it is repeated. */
bool s3_call_is_transient(unsigned status);

struct s3_reply {
    xmlDoc *xml;
    xmlNode *root; /* NULL: the response was not XML */
};
/* Loads nothing from the network and expands no entities. `text` is shorter than 2 GiB. */
struct s3_reply s3_reply_parse(struct slice text);
/* Accepts a zeroed reply. */
void s3_reply_deinit(struct s3_reply *reply);
/* Whether `node`, which can be NULL, is an element with this name in any namespace. */
bool s3_reply_is(const xmlNode *node, const char *name);
/* The first child element with this name, or NULL. Accepts NULL. */
xmlNode *s3_reply_child(const xmlNode *parent, const char *name);
/* The text of that child, or "". */
const char *s3_reply_text(const xmlNode *parent, const char *name);
/* If an error says that the request went to the wrong region, a text that names the right one as
 * far as the server does, for the caller to free. Otherwise NULL.
 * bucket_region  the value of the response's x-amz-bucket-region. */
char *s3_reply_misdirection(const struct s3_reply *reply, unsigned status,
                            struct slice bucket_region, const char *signed_region);
