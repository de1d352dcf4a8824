/* One search for lost objects (node/lost_found.h). Each find is copied to a key that depends only
 * on the object, so a search can be repeated at any time and on any host. The blocks are not
 * adopted: their leases are closed (I22), and the volume map may not know them. */
#pragma once
#include "node/node.h"
#include "storaged/drive_records.h"
#include "storaged/frames.h"

#define RESCUE_BUCKET "lost-and-found" /* or the start of its name */
enum { RESCUE_FAILURES_MAX = 4096 };

struct rescue {
    struct node *node;
    struct meta_client *meta;
    struct storage_client *storage;
    struct stray_reader *reader;
    struct digest_methods *methods;
    struct frame_coder *coder;
    struct bucket bucket; /* id 0: it does not exist yet */
    bool is_configured;   /* the bucket, by this search */
    bool cannot_write_blocks;
    uint64_t discard_id; /* the latest when its sources were found; see rescue_read_discard */
    bool is_discarded;   /* a later discard has ended it, except for locked versions (I139) */
    uint64_t rested_ns;  /* when it last yielded to the clients */
    uint64_t failed;
    uint64_t postponed;                     /* those of `failed` that are worth another attempt */
    uint64_t failures[RESCUE_FAILURES_MAX]; /* the first ids, so that each counts once */
};
/* Errors as in meta/client.h, as for all calls below: the search must then start again. */
enum err rescue_new(struct io *io, struct node *node, struct rescue **out_rescue);
/* Accepts NULL. */
void rescue_free(struct rescue *rescue);
DEFINE_AUTO(rescue, rescue_free)

/* The id is 0 if there is no lost-and-found bucket. */
enum err rescue_find_bucket(struct io *io, struct meta_client *meta, struct bucket *out_bucket);
/* Draw a new discard id, which ends the searches of all hosts that have an earlier one. */
enum err rescue_announce_discard(struct io *io, struct meta_client *meta);
/* The random id of the latest discard; 0 if there was none. */
enum err rescue_read_discard(struct io *io, struct meta_client *meta, uint64_t *out_id);
/* ERR_BUSY: a key range is unavailable. */
enum err rescue_check_ranges(struct io *io, struct meta_client *meta);

/* The first component of a key in the bucket. */
enum find_kind {
    FIND_COMPLETE,   /* a version from a replica */
    FIND_UNVERIFIED, /* records without a gap; their end may be missing */
    FIND_FRAGMENT,   /* one block of a write that cannot be put together */
    FIND_PACK,
};

struct find {
    enum find_kind kind;
    struct slice bucket_name;
    const char *class_name; /* of a complete version */
    /* From records it has only the bucket, key, size, layout, upload id and write id. */
    const struct object *object;
    struct extent *extents; /* owned; only `ref`, `bytes` and `part_number` are used */
    uint32_t extent_count;
    uint32_t part_number, ordinal; /* of a fragment */
    bool may_be_copy; /* its bucket may be a lost-and-found that a later recovery has lost */
};
/* Frees the extents. */
void find_deinit(struct find *find);
/* Append extents. */
void find_extend(struct find *find, const struct extent *extents, uint32_t count);

/* Whether the bucket has the find, or its complete version. */
enum err rescue_has(struct io *io, struct rescue *rescue, const struct find *find, bool *out_has);
/* Whether `lock` protects a version, now or later, in a way that `other` does not. */
bool rescue_lock_exceeds(struct io *io, const struct object_lock *lock,
                         const struct object_lock *other);
/* Give the bucket's copy of a complete version the lock of the find, where that is stronger.
 * Replicas do not tell whose lock is the later one. ERR_NOT_FOUND: there is no copy. */
enum err rescue_merge_lock(struct io *io, struct rescue *rescue, const struct find *find);
/* Point the extents of a complete version at the same bytes in the bucket, which an earlier search
 * has copied from the records. ERR_NOT_FOUND. */
enum err rescue_use_earlier_copy(struct io *io, struct rescue *rescue, struct find *find);
/* Copy a find that the bucket lacks, unless a discard has given it up. One that cannot be written
 * is counted, which is no error. ERR_CORRUPT: it cannot be read. */
enum err rescue_copy(struct io *io, struct rescue *rescue, const struct find *find);
/* Count a find as not rescued. False: it was counted before. */
bool rescue_give_up(struct rescue *rescue, const struct find *find, const char *cause);
/* Up to BLOCK_READ_BYTES_MAX of a block, as a slice of *out_buf. ERR_CORRUPT: too few shards. */
enum err rescue_read(struct io *io, struct rescue *rescue, const struct block_ref *ref,
                     uint32_t offset, uint32_t bytes, struct buf **out_buf, struct slice *out_data);
/* The index of a framed block of `plain_bytes`; 0: unknown. ERR_CORRUPT: unreadable or invalid. */
enum err rescue_read_frame_index(struct io *io, struct rescue *rescue, const struct block_ref *ref,
                                 uint32_t plain_bytes, struct frame_index **out_index);

/* Rescue the lost versions of replicas on this host. `paths` is a base/text_list.h list. */
enum err rescue_replicas(struct io *io, struct rescue *rescue, struct kv_provider *kv,
                         const struct bytes *paths);
/* Rescue what the records under the recovery hold contain, on all online drives. */
enum err rescue_records(struct io *io, struct rescue *rescue);
