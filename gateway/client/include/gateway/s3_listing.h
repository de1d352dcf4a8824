/* Versions as the listings of another S3 service show them. Pure functions. */
#pragma once
#include "base/err.h"
#include "gateway/s3_call.h"

enum {
    HISTORY_VERSIONS_MAX = 1000 * 1000, /* of one key */
    HISTORY_KEY_BYTES_MAX = 2048,       /* above S3's limit, so that the destination refuses it */
    HISTORY_TEXT_BYTES_MAX = 1024,      /* of a version id or an ETag */
};

/* An object version or a delete marker. It owns its texts. */
struct listed {
    char *key;
    char *id;   /* "null" for the version without an id */
    char *etag; /* without quotes; empty for a delete marker */
    uint64_t modified_ms, bytes;
    bool is_marker, is_latest;
    size_t position;            /* in its page */
    const struct listed *match; /* the same version on the other side, or NULL */
    char *origin;               /* of a destination version, once it has been read */
};

/* Release the texts. */
void listed_deinit(struct listed *version);
/* Whether this is the version without an id. */
bool listed_is_null(const struct listed *version);
/* An ETag without its quotes. */
struct slice listed_unquote(struct slice etag);

struct history {
    struct listed *versions;
    size_t count, capacity;
};
/* Release the versions, and leave the history empty. */
void history_deinit(struct history *history);
/* Append `version`, which is taken and zeroed. */
void history_take(struct history *history, struct listed *version);
/* Reverse the order of the versions. */
void history_reverse(struct history *history);

struct listing_request {
    bool versions;        /* false: ListObjectsV2, which every service has */
    bool one_level;       /* group the keys at the delimiter "/" */
    unsigned max_keys;    /* 0: the server's default */
    const char *prefix;   /* or NULL */
    const char *position; /* the `next_query` of the page before; NULL or empty for the first */
};
/* The query of the GET that asks for one page, with encoded keys. The caller frees it. */
char *listing_query(struct listing_request request);

/* One response of ListObjectVersions or ListObjectsV2. */
struct listing_page {
    struct history entries; /* by key, and for each key the newest first */
    char *next_query;       /* the parameters that request the next page; NULL in the last one */
};
/* Release the page, and leave it empty. */
void listing_page_deinit(struct listing_page *page);
/* Fill an empty page, which must be released even after an error. ERR_CORRUPT. */
enum err listing_page_parse(const xmlNode *root, struct listing_page *page);

/* A key of a listing, which is percent-encoded if `encoded`. The caller frees it. ERR_CORRUPT. */
enum err listing_decode_key(const char *text, bool encoded, char **out_key);
