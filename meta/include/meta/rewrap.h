/* Finding and replacing the envelopes (`encryption`) of versions and uploads, for key rotation.
 * Errors beside those named: meta/client.h. */
#pragma once
#include "meta/client.h"

enum {
    META_REWRAP_MAX = 64, /* envelopes of one page, and of one entry */
    META_REWRAP_CURSOR_BYTES_MAX = META_KEY_BYTES_MAX + 32,
};

/* The envelope of one version or upload. */
struct stored_envelope {
    bool is_upload;
    uint64_t bucket_id;
    struct slice key;
    uint64_t id; /* the version's stamp, or the upload id */
    struct slice envelope;
    struct slice replacement; /* for meta_envelopes_replace */
};

struct envelope_page {
    struct stored_envelope envelopes[META_REWRAP_MAX]; /* their slices belong to the page */
    uint32_t count;
    struct bytes cursor; /* to continue from; empty: the scan is complete */
    bool has_skipped;    /* the cursor has passed over a key range that is unavailable */
    void *memory[2 * META_REWRAP_MAX];
};
/* Accepts NULL. */
void envelope_page_free(struct envelope_page *page);
DEFINE_AUTO(envelope_page, envelope_page_free)

/* The envelopes among a bounded number of rows from `cursor` on (empty: from the start), so a page
 * can be empty before the end. The scan covers the uploads, current versions and noncurrent
 * versions of all buckets, in that order. It can miss an envelope that moves between two pages. */
enum err meta_envelopes_scan(struct io *io, struct meta_client *client, struct slice cursor,
                             struct envelope_page **out_page);

/* Store each replacement where the version or upload still has that envelope, and skip the others.
 * Nothing else changes, and object lock does not apply. `count` is 1..META_REWRAP_MAX. */
enum err meta_envelopes_replace(struct io *io, struct meta_client *client,
                                struct stored_envelope *envelopes, uint32_t count);
