/* Applying a change that another site has sent (meta/replication.h).
 *
 * Changes can arrive late, twice and in any order, and the result is the same (I262). A version
 * goes to its place in the history. Of two null versions the higher stamp wins, and of two values
 * of a field the higher clock. A permanent deletion leaves a tombstone, which refuses its version
 * from then on. A lock that the deleting site had not seen prevails over the deletion (I263).
 *
 * Whatever changes the bucket is passed on through its links, except to the sender. */
#pragma once
#include "meta/rename.h"
#include "meta/replication.h"

struct received_change {
    uint64_t bucket_id;
    struct slice key;
    struct replicated_version version;
    struct slice attributes, tags, acl; /* empty in a deletion */
    bool is_deletion;
    uint64_t read_ms; /* when the sender read it */
    uint64_t sender;  /* its id, as in struct replication_peer */
    uint16_t site;    /* of this cluster, as in struct replication_config */
    bool may_unlock;  /* release a legal hold, or weaken GOVERNANCE retention */
    /* The sender is the other site of a pair. It may replace a null version that was written here,
     * and the quota does not apply. */
    bool is_from_site;
    /* A deletion or delete marker that a former primary has made. It is undone at the sender
     * instead of being applied (I276). Any other void version is refused if there is no trace of it
     * here (I288). */
    bool is_void;
    /* If the version has this serial here, its data is lost, and the contents replace it (I268). */
    uint64_t lost_serial;
    /* A version of this bucket whose stored bytes are shared as the start of the contents. These
     * then have only the later parts, if any. */
    struct received_base {
        struct slice key;
        uint64_t stamp, serial;
    } base;
    /* meta/cut_stage.h. The change of a cut is assigned instead of merged. ERR_FENCED: the range is
     * past that cut, or has yet to offer its own state of the version. */
    uint64_t cut;
    bool is_early; /* with a cut: it is later than that cut, and is recorded as such (I474) */
    bool records;  /* with a cut: the site has recovery points */
    struct change_causes causes; /* with a cut */
    /* With a cut: the generation after the newest point if that is set aside, or 0. */
    uint64_t aside;
};

/* `contents` is NULL for a delete marker, a deletion, and a version that may be here already.
 * Otherwise it has the bytes, checksum, storage class and envelope, as for meta_prefix_stage; parts
 * are stored with meta_prefix_begin_parts and meta_rename_part. *out_is_stored tells whether they
 * were used. If not, the caller drops their intents. For a void change, it tells whether anything
 * was undone.
 *
 * ERR_WOULD_BLOCK: the version is not here, so its contents are needed. With a base: that has
 * changed, or is in another key range or storage class.
 * ERR_MISMATCH: another version of the key has this stamp, or is an unrelated null version.
 * ERR_STALE: the version has been deleted here.
 * ERR_LOCKED: object lock protects what it would replace or weaken.
 * ERR_PRECONDITION: the bucket lacks the versioning or the object lock that the version needs.
 * ERR_FENCED: the bucket is read-only, and the sender is not the other site.
 * ERR_COMPACTED: it was read more than REPLICATION_WINDOW_MS ago.
 * ERR_INVALID: it is malformed, or has a clock that is far in the future.
 * ERR_NOT_FOUND: the bucket is gone. ERR_QUOTA, ERR_STALE_EPOCH: as for meta_object_put. */
enum err meta_replication_receive(struct io *io, struct meta_client *client,
                                  const struct received_change *change,
                                  const struct rename_copy *contents, bool *out_is_stored);
