/* The protocol between two Shale clusters, as pure functions
 * (docs/internals/formats/sites.md#the-replication-protocol).
 *
 *     heartbeat     GET /BUCKET?shale-replication
 *     change        PUT /BUCKET/KEY?shale-replication     length u32 | descriptor | data | tag
 *     continuation  PUT /BUCKET/KEY?resume=ID-OFFSET&shale-replication     the rest of data and tag
 *
 * The payload hash of a change is that of its descriptor, so the signature covers it. The tag is a
 * GMAC of the data, under a key that only the holders of the secret key can derive. */
#pragma once
#include "base/aead.h"
#include "meta/replication.h"
#include "s3/chunked.h"
#include "s3/sse.h"

#define WIRE_SUBRESOURCE "shale-replication"
#define WIRE_CLASS_PARAMETER "storage-class"
#define WIRE_RESUME_PARAMETER "resume"
/* In responses: the heartbeat, or one of the results of a change. */
#define WIRE_HEADER "x-shale-replication"
#define WIRE_APPLIED "applied"
#define WIRE_NEEDS_DATA "needs-data"
#define WIRE_HAS "has"     /* followed by a number: a base has so many of the runs */
#define WIRE_LATER "later" /* the access settings of the two sites differ */
#define WIRE_OTHER_CUT "other-cut"
/* Further results of a continuation. */
#define WIRE_AT "at" /* followed by the offset at which the change waits */
#define WIRE_BUSY "busy"
#define WIRE_UNKNOWN "unknown"
/* In a request: the deletion or delete marker came to its sender from another site. */
#define WIRE_RECEIVED_HEADER "x-amz-shale-received"
/* In the message of a refusal. Senders recognize it, so it must not change. */
#define WIRE_DELETED_TEXT "this version has been deleted at the target"

enum {
    WIRE_VERSION = 2,
    WIRE_LENGTH_BYTES = 4,
    WIRE_TAG_BYTES = AEAD_TAG_BYTES,
    WIRE_DESCRIPTOR_BYTES_MAX = (64 << 10) + 100 * META_PARTS_MAX,
    WIRE_HEARTBEAT_BYTES_MAX = 128,
    WIRE_RESUMABLE_BYTES_MIN = 256 << 10,
    WIRE_RESUME_MS = 60000, /* an interrupted change waits so long for its next byte */
};

/* --- heartbeats --- */

/* A bucket at the target, and what the link's credentials may do with it. */
struct heartbeat {
    uint32_t version;             /* the latest that the target knows */
    struct replication_peer peer; /* the incarnation is 0 if the bucket does not exist */
    bool has_versioning, has_object_lock, is_read_only;
    bool may_write, may_delete, may_unlock, may_enable_versioning;
    bool has_class;          /* the storage class that the request has named, if any */
    bool may_have_lost_data; /* in any bucket */
    uint64_t created_ms;     /* only at other S3 services; 0: unknown */
};
void heartbeat_encode(struct bytes *out, const struct heartbeat *heartbeat);
/* Safe on any bytes. ERR_CORRUPT. */
enum err heartbeat_decode(struct slice text, struct heartbeat *out_heartbeat);

/* --- changes --- */

struct descriptor {
    uint8_t nonce[16];
    struct replication_peer sender;
    uint64_t incarnation; /* that the sender expects of the target */
    uint64_t read_ms;
    bool is_from_site, is_deletion, has_data;
    uint64_t site_link;          /* its id, if `is_from_site` */
    uint64_t access_digest;      /* likewise: replication_access_digest, read after the version */
    uint64_t cut;                /* likewise: as in struct replication_item */
    struct change_causes causes; /* with a cut */
    struct replicated_version version;
    struct slice attributes, tags;
    struct slice acl; /* in which an empty id is the owner of the bucket */
    struct slice storage_class;
    struct sse_settings encryption;

    /* Only with data. */
    struct slice key; /* the data key, or the envelope of SSE-C */
    struct object_checksum checksum;
    bool has_unnumbered_part; /* part 1 was encrypted as an object without parts */
    uint32_t part_count;
    struct part *parts; /* owned; without `id` and `modified_ms` */
    /* The data lacks the first runs, which one of the bases is to supply. */
    uint32_t omitted_runs;
    struct version_bases bases;
};
/* A run is a part, or all of a version that has none. */
static inline uint32_t descriptor_run_count(const struct descriptor *descriptor)
{
    return descriptor->part_count > 0 ? descriptor->part_count : 1;
}
struct part descriptor_run(const struct descriptor *descriptor, uint32_t index);
/* Frees the parts. */
void descriptor_deinit(struct descriptor *descriptor);
/* `out` has room for WIRE_DESCRIPTOR_BYTES_MAX more. */
enum err descriptor_encode(struct bytes *out, const struct descriptor *descriptor);
/* Fills a zeroed descriptor, which borrows from `encoded` and needs its deinit after a failure too.
 * Safe on any bytes. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err descriptor_decode(struct slice encoded, struct descriptor *descriptor);
/* Whether clients could have created such a version, so that every reader can rely on it (I265).
 * S3_INVALID_REQUEST. */
enum s3_error descriptor_check(const struct descriptor *descriptor, uint64_t now_ms,
                               struct s3_failure *failure);
/* The length of the data of a checked descriptor: the stored bytes of the runs that it sends. */
uint64_t descriptor_data_bytes(const struct descriptor *descriptor);
/* Whether continuations can complete its change, and what they call it. */
bool descriptor_is_resumable(const struct descriptor *descriptor);
uint64_t descriptor_id(const struct descriptor *descriptor);

/* Replace the id `from` by `to` in an encoded ACL, and append the result. ERR_CORRUPT. */
enum err wire_rename_grantee(struct slice acl, struct slice from, struct slice to,
                             struct bytes *out);

/* Begin the tag of a request with this signature. Continue with aead_associate, and end with
 * aead_finish or aead_verify. The descriptor's nonce makes the key unique. */
void wire_tag_begin(struct aead *tag, const struct s3_chunk_signing *signing, bool is_sender);
