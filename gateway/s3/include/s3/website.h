/* Static websites as pure functions: the configuration of a bucket, the bucket and key that a
 * request addresses, redirects, and error pages. gateway/website.c serves them.
 *
 * Sources: S3 API Reference, PutBucketWebsite; S3 User Guide, "Hosting a static website". */
#pragma once
#include "base/bytes.h"
#include "base/err.h"
#include "s3/error.h"
#include "s3/head.h"
#include "s3/name.h"
#include "s3/uri.h"

enum {
    WEBSITE_DOCUMENT_BYTES_MAX = 128 << 10,
    WEBSITE_RULES_MAX = 50,
    WEBSITE_LOCATION_BYTES_MAX = 16 << 10,
    WEBSITE_PAGE_BYTES_MAX = 16 << 10,
};

/* --- configuration --- */

/* An absent element has a NULL `data` or is 0. Empty differs from absent: an empty
 * ReplaceKeyPrefixWith removes the prefix. */
struct website_redirect {
    struct slice protocol, host;
    struct slice key, key_prefix; /* at most one */
    uint16_t status;
};

struct website_rule {
    struct slice prefix;
    uint16_t error_status; /* 0: the rule applies before the object is looked up */
    struct website_redirect redirect;
};

/* It has either `index_suffix`, or `redirect_all` with a host and nothing else. */
struct website {
    struct slice index_suffix, error_key;
    struct website_redirect redirect_all;
    uint32_t rule_count;
    const struct website_rule *rules;
};

/* Append the stored form (docs/internals/formats.md) of a configuration that the XML parser
 * accepted. */
void website_encode(struct bytes *out, const struct website *website);
/* The result borrows from `stored` and `out_rules`. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err website_decode(struct slice stored, struct website_rule out_rules[WEBSITE_RULES_MAX],
                        struct website *out_website);
/* Append the response to GetBucketWebsite. */
void website_write(const struct website *website, struct bytes *out);

/* --- requests --- */

/* The base domains of websites: BUCKET.DOMAIN addresses a bucket. Borrowed. */
struct website_domains {
    const char *const *names;
    uint32_t count;
};

/* Whether `name` is a DNS name without a port or wildcard. */
bool website_domain_valid(struct slice name);
/* Whether `host`, with or without a port, is a subdomain of one of the domains. */
bool website_domains_contain(const struct website_domains *domains, struct slice host);

/* What a request addresses. The slices borrow from its head. */
struct website_target {
    char bucket[S3_BUCKET_NAME_BYTES_MAX + 1];
    struct slice host;      /* the Host header; safe to use in a URL */
    struct slice base_host; /* the part of `host` after "BUCKET."; empty for a custom host name */
    struct bytes key;       /* the decoded path without its first slash; any bytes */
    struct slice query;     /* as sent */
    bool tls;
};
/* Frees the key. */
void website_target_deinit(struct website_target *target);

/* The bucket is what precedes the longest matching domain or "localhost", and otherwise the whole
 * host name. *target is zero before, and needs website_target_deinit also after an error.
 * S3_NO_SUCH_BUCKET: that is not a bucket name. S3_INVALID_URI. */
enum s3_error website_target_parse(const struct s3_head *head,
                                   const struct website_domains *domains,
                                   struct s3_failure *failure, struct website_target *target);

/* --- responses --- */

/* The first rule for `key` and `error_status`, which is 0 before the lookup; NULL: none. */
const struct website_rule *website_find_rule(const struct website *website, struct slice key,
                                             unsigned error_status);
/* Append the absolute URL to which `rule`, which matches the target, redirects. It keeps the query,
 * and has only printable ASCII characters. */
void website_rule_location(struct bytes *out, const struct website_rule *rule,
                           const struct website_target *target);
/* Append the target's path with a trailing slash, and its query. */
void website_folder_location(struct bytes *out, const struct website_target *target);

/* Append an HTML page for the error and its details. All text is escaped and truncated so that the
 * page fits WEBSITE_PAGE_BYTES_MAX. */
void website_error_page(struct bytes *out, enum s3_error error, const struct s3_failure *failure,
                        uint64_t request_id);
