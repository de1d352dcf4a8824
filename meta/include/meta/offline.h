/* Metadata of a node that is not running, read exactly and without changing it: for the tools that
 * look through the drives of a stopped host.
 *
 * A replica is a log and a state store that may lag behind it. So the store's files are copied to
 * a scratch directory, opened there, and what the log has beyond is applied to the copy by the
 * code that a running replica uses. The drive is only read. */
#pragma once
#include "kv/kv.h"
#include "meta/key_range.h"
#include "meta/settings.h"
#include "meta/types.h"
#include "runtime/io.h"

/* Marks a set-aside replica that is not to be offered to lost-and-found again. */
#define META_SEARCHED_FILE "searched"

/* The name of a replica's directory with this suffix is an empty file on the drives of a host that
 * is meant to have no replica. */
#define META_SPARED_SUFFIX ".none"

struct meta_offline;
struct drive_page;
struct range_directory;
struct volume_page;

enum { META_OFFLINE_VOTERS_MAX = 16 };
struct meta_offline_voters {
    uint64_t ids[META_OFFLINE_VOTERS_MAX];
    uint32_t count;
};

/* What the log of one replica says. */
struct meta_offline_log {
    uint8_t cluster_id[16];
    uint64_t replica_id;
    uint64_t group_id;
    uint64_t last_term, last_index; /* of the last intact entry */
    bool torn;                      /* a crash cut off a write that was never acknowledged */
    uint32_t bad_sector_count;      /* that parity or a second copy makes up for */
    /* Of its newest membership; `old_voters` only while that is a joint one. */
    struct meta_offline_voters voters, old_voters;
    /* Where acknowledged records are damaged: file "" when they are not. */
    char damage_file[IO_PATH_BYTES_MAX];
    uint64_t damage_offset;
    const char *damage_reason; /* static */
};

/* Read and check identity and log of the replica in `directory` (DIR/meta of a drive). Damage is
 * not an error but told in *out_log; with a damaged identity nothing else of it is known (replica
 * id 0). ERR_NOT_FOUND: no replica was made here. ERR_UNSUPPORTED: of a later release. */
enum err meta_offline_check(struct io *io, const char *directory, struct meta_offline_log *out_log);

/* Bit i: replica i belongs to a majority that lacks entries which another of these replicas knows
 * to be committed, so no server runs it (I423). */
uint64_t meta_offline_rolled_back(struct io *io, const char *const *directories, uint32_t count);

/* Whether `logs[chosen]` provably holds every committed entry: no intact log is ahead of it, and
 * the intact logs include a voter of every possible majority (Raft §5.4.1). */
bool meta_offline_is_current(const struct meta_offline_log *logs, uint32_t count, uint32_t chosen);

struct meta_offline_options {
    const char *directory; /* DIR/meta */
    const char *scratch;   /* a directory that does not exist yet; removed by close */
    struct kv_provider *kv;
    uint64_t spare_bytes; /* that the copy must leave free */
    /* For the replica of another key range: the root's, which says where blocks are stored now and
     * must stay open. Otherwise NULL. */
    struct meta_offline *root;
};
/* Everything the replica knows, its whole log applied: what it would serve if it were elected. Of
 * a damaged log the entries before the damage. ERR_CORRUPT: the store is damaged, or behind the
 * log's first entry. ERR_NO_SPACE: for the copy. */
enum err meta_offline_open(struct io *io, const struct meta_offline_options *options,
                           struct meta_offline **out_offline);
void meta_offline_close(struct io *io, struct meta_offline *offline);
/* Index of the last entry applied. */
uint64_t meta_offline_index(const struct meta_offline *offline);
/* The keys that the replica owns. Borrowed. Only the root has buckets, settings and placement. */
const struct key_range *meta_offline_range(const struct meta_offline *offline);
/* Of the root, as meta_ranges_list. */
enum err meta_offline_ranges(struct io *io, struct meta_offline *offline,
                             struct range_directory **out_directory);
/* Where the drive with the root's directory DIR/meta keeps this group. The caller frees it. */
char *meta_offline_group_path(const char *root_directory, uint64_t group);
/* Append the directories of the group's replicas that a recovery or restore has set aside on that
 * drive, each with its terminating zero. */
enum err meta_offline_superseded_paths(struct io *io, const char *root_directory, uint64_t group,
                                       struct bytes *out_paths);
/* The same for all groups on several drives, those of the root first. A drive that cannot be read
 * is skipped. *out_partial: a replica of a group that `directory`, which may be NULL, lacks has yet
 * to be set aside. */
enum err meta_offline_set_aside_paths(struct io *io, const char *const *root_directories,
                                      uint32_t count, const struct range_directory *directory,
                                      struct bytes *out_paths, bool *out_partial);
/* Whether its next start completes a split, and so creates a replica of the next range. */
bool meta_offline_is_splitting(const struct meta_offline *offline);
/* Whether a split has left it with blocks of another range, which may have freed them since. */
bool meta_offline_has_foreign_blocks(const struct meta_offline *offline);
/* Read every block of the store and compare checksums; ERR_CORRUPT names the file in the log. */
enum err meta_offline_verify(struct io *io, struct meta_offline *offline);
/* That the store's parity has made up for so far. */
uint64_t meta_offline_bad_sector_count(const struct meta_offline *offline);

/* As the calls of meta/client.h; in addition ERR_CORRUPT: the store is damaged. */
enum err meta_offline_bucket_find(struct io *io, struct meta_offline *offline, struct slice name,
                                  struct bucket *out_bucket);
enum err meta_offline_bucket_list(struct io *io, struct meta_offline *offline, struct slice after,
                                  struct bucket_page **out_page);
/* Advance to the next bucket id that the replica of any group knows. ERR_NOT_FOUND at the end. */
enum err meta_offline_next_bucket(struct io *io, struct meta_offline *offline, uint64_t *bucket_id);
enum err meta_offline_object_find(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                  struct slice key, const struct version_ref *ref,
                                  struct object **out_object);
/* All versions, from `after` on; behind its version `after_stamp`, or 0: behind all of them. */
enum err meta_offline_version_list(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                   struct slice after, uint64_t after_stamp,
                                   struct list_page **out_page);
/* The same with the copies that snapshots keep; see `with_preserved` in struct list_query. */
enum err meta_offline_stored_list(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                  struct slice after, uint64_t after_stamp,
                                  struct list_page **out_page);
/* Keys of a bucket in order, after `after`; META_LIST_MAX a page. `snapshot` is as in struct
 * list_query, and its last entry can be KEY_SKIPPED. */
enum err meta_offline_object_list(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                  uint64_t snapshot, struct slice after,
                                  struct list_page **out_page);
/* Of the root: the generation of a complete snapshot. ERR_NOT_FOUND. */
enum err meta_offline_snapshot_find(struct io *io, struct meta_offline *offline, uint64_t bucket_id,
                                    struct slice name, uint64_t *out_generation);
/* Extents of an object of either layout with blocks, from `offset` on, with physical ids
 * (meta/reencode.h). */
enum err meta_offline_extents(struct io *io, struct meta_offline *offline,
                              const struct object *object, uint64_t offset,
                              struct extent_page **out_page);
/* As meta_setting_find. */
enum err meta_offline_setting_find(struct io *io, struct meta_offline *offline,
                                   enum setting_kind kind, uint64_t id, struct bytes *out_value);
/* All drives of the cluster, including those declared lost. The page is of meta/client.h. */
enum err meta_offline_drive_list(struct io *io, struct meta_offline *offline,
                                 struct drive_page **out_page);
/* All volumes, by rising id. The page is of meta/client.h. */
enum err meta_offline_volume_list(struct io *io, struct meta_offline *offline,
                                  struct volume_page **out_page);

enum { META_OFFLINE_BLOCKS_MAX = 1024 };
struct meta_offline_block {
    struct block_id logical;
    struct block_ref ref; /* with the physical id */
    bool pending;         /* only by an upload in progress: not part of any object yet */
};
struct meta_offline_blocks {
    struct meta_offline_block blocks[META_OFFLINE_BLOCKS_MAX];
    uint32_t count;
    bool truncated; /* continue after the last one */
};
/* Blocks that something refers to, each once, by rising logical id, strictly after `after` (the
 * null id: from the start). */
enum err meta_offline_block_list(struct io *io, struct meta_offline *offline, struct block_id after,
                                 struct meta_offline_blocks *out_blocks);
