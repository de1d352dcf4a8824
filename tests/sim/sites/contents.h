/* The client and the oracle of sim_site_loss. Each body is written under a number and can then move
 * between keys and buckets. A site is judged by the bodies that it can return under any name, so
 * agreement between the sites proves nothing. */
#pragma once
#include "sim_site.h"

enum { CONTENTS_MAX = 200, HOLDINGS_MAX = 400, CONTENT_BUCKETS_MAX = 12 };

struct contents {
    struct content {
        uint32_t bytes;
        uint64_t written_ms; /* the true wall time of its acknowledgement */
        bool is_given_up;    /* a client has deleted it without writing it elsewhere */
        bool is_locked;
        bool is_displaced; /* it has moved, and another body has taken its key */
    } of[CONTENTS_MAX];
    unsigned count, key_count, bucket_count;
};

/* The current objects of a site. */
struct holdings {
    struct holding {
        unsigned bucket, key, content;
        char id[REQUEST_VERSION_BYTES];
        bool is_encrypted;
    } of[HOLDINGS_MAX];
    unsigned count, unreadable_count;
    bool has_bucket[CONTENT_BUCKETS_MAX];
    bool has_content[CONTENTS_MAX];
};
void holdings_free(struct holdings *holdings);
DEFINE_AUTO(holdings, holdings_free)

/* Read every object, and check its bytes. */
struct holdings *contents_survey(struct io *io, struct sim_site *site,
                                 const struct contents *contents);
/* Fail unless the site has every body from before this time that was not given up. Unless the
 * time is UINT64_MAX, a displaced one may be in an alias that `site changes` lists. */
void contents_expect(struct io *io, struct sim_site *site, const struct contents *contents,
                     uint64_t before_ms, const char *violation);
/* Create and remove buckets, and write, rename, move, replace and delete objects. */
void contents_change(struct io *io, struct sim_site *site, struct contents *contents,
                     unsigned steps);
/* Delete whatever is not locked, by requests or lifecycle rules, without giving it up. */
void contents_wipe(struct io *io, struct sim_site *site, const struct contents *contents);
/* Overwrite some objects, wipe the others, and remove buckets, without giving anything up. */
void contents_destroy(struct io *io, struct sim_site *site, struct contents *contents);
