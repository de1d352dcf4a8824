/* The inside of a request, shared by the files that parse, route and verify it. */
#pragma once
#include "base/bytes.h"
#include "s3/chunked.h"
#include "s3/minio_request.h"
#include "s3/request.h"
#include "s3/sigv4.h"

#define UNSUPPORTED_MECHANISM                                                                      \
    "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256."

enum { RESTORED_HEADERS_MAX = 2 }; /* signed ones that a proxy has removed */

/* All headers of one name. Signatures are computed from this table and handlers read from it, so
 * the two cannot see different requests. */
struct view_header {
    struct slice name;  /* lower case */
    struct slice value; /* of repeated headers: joined by commas in wire order */
    bool is_repeated;
    bool is_signed;  /* named by SignedHeaders; V2: part of its string to sign */
    bool is_hoisted; /* a parameter of a presigned URL that stands for a header */
    bool is_ignored; /* takes part in the signature and means nothing */
};

/* The signature that the request claims to carry; slices point into the head or the decoded
 * query. */
struct claim {
    struct slice scope;        /* YYYYMMDD/region/s3/aws4_request */
    struct slice signed_names; /* SignedHeaders as sent */
    struct slice signature;    /* as sent */
    struct slice date;         /* as sent: X-Amz-Date, x-amz-date or Date */
    uint64_t time_ms;          /* `date` as a time */
    uint64_t expires_seconds;  /* V4 query: after `date`; V2 query: since 1970 */
    struct slice policy;       /* forms: the string to sign */
};

struct s3_request {
    const struct s3_head *head;
    const struct s3_config *config;
    enum s3_method method;
    enum s3_operation operation;
    struct bytes arena;    /* holds the path, the query and the headers, and never moves */
    struct slice path;     /* decoded, starts with '/' */
    struct slice raw_path; /* as sent */
    struct slice bucket;
    bool bucket_from_host; /* virtual-host style */
    struct slice key;
    bool has_bad_escape; /* in the query */
    uint32_t query_count;
    uint32_t header_count;
    struct s3_credential credential;
    struct claim claim;
    struct s3_payload payload;
    struct slice payload_line;              /* last line of the canonical request */
    char body_sha256[65];                   /* of a token request: what that line is */
    struct s3_chunk_signing *chunk_signing; /* in memory that core dumps leave out; or NULL */
    struct s3_form *form; /* of a browser's upload; the view above is made of it */
    struct s3_minio_meaning minio;
    bool is_verified;
    bool ignores_age; /* of the signature */
    /* These come last because they are large and are not zeroed. The names in each are distinct. */
    struct s3_pair query[S3_QUERY_PAIRS_MAX];
    struct view_header headers[S3_HEADERS_MAX + S3_QUERY_PAIRS_MAX + RESTORED_HEADERS_MAX];
};

/* NULL when absent. */
const struct view_header *view_find(const struct s3_request *request, const char *name);
const struct s3_pair *query_find(const struct s3_request *request, const char *name);
/* For X-Amz-* parameters, whose letter case S3 ignores. */
const struct s3_pair *query_find_nocase(const struct s3_request *request, const char *name);
/* Lower-case copy in an arena that has room for it. */
struct slice append_lower(struct bytes *arena, struct slice text);

/* request.c: the origin form of the target. The absolute form (RFC 9112 §3.2.2) must name the host
 * that is signed. */
enum s3_error origin_form(const struct s3_head *head, struct slice *out_target);
/* Host without port, and without the dot that ends a full domain name; brackets of an IPv6 address
 * stay. */
struct slice host_name(struct slice host);
/* The labels of `host` before the domain, in their original case; empty if it is not below it. */
struct slice host_subdomain(struct slice host, const char *domain_text);

/* request.c: a request to the Security Token Service, which has another scope, and signs its body
 * without a header that says so. */
bool is_token_request(const struct s3_request *request);

static inline bool is_write(const struct s3_request *request)
{
    return request->method == S3_PUT || request->method == S3_POST || request->method == S3_DELETE;
}

/* request.c: "GET". */
extern const char *const method_names[S3_OPTIONS + 1];

/* route.c: a preflight, GetObject or HeadObject. Pages append anything to such a URL, and to ignore
 * a subresource of a newer API changes nothing there. */
bool ignores_unknown_parameters(const struct s3_request *request);
/* route.c: set request->operation. */
enum s3_error route_request(struct s3_request *request, struct s3_failure *failure);
/* refused_headers.c: fails if request->operation cannot honour a header. */
enum s3_error refuse_headers(const struct s3_request *request, struct s3_failure *failure);
/* credential.c: set credential, claim, payload; mark the signed headers. */
enum s3_error credential_parse(struct s3_request *request, struct s3_failure *failure);
/* post_request.c: the field is there; `name` in S3's letter case. S3_INVALID_ARGUMENT names it. */
enum s3_error form_require(const struct s3_form *form, const char *name,
                           struct s3_failure *failure);
/* The same from the fields of a browser's upload; leaves the credential anonymous when there are
 * none. */
enum s3_error credential_parse_form(struct s3_request *request, const struct s3_form *form,
                                    struct s3_failure *failure);
/* payload.c: set payload and payload_line. */
enum s3_error payload_parse(struct s3_request *request, struct s3_failure *failure);
/* request.c: refuse repeated headers that are unsigned and have meaning. */
enum s3_error check_repeated(const struct s3_request *request, struct s3_failure *failure);
