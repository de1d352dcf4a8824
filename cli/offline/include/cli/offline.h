/* Tools over the drives of stopped hosts of one cluster: check them, and get objects out of
 * them. They lock the drives and write nothing to them.
 *
 * Both run in the simulator too; what they print goes to a function. */
#pragma once
#include "base/slice.h"
#include "kms/config.h"
#include "kms/envelope.h"
#include "kv/kv.h"
#include "runtime/io.h"

enum { OFFLINE_DIRECTORIES_MAX = 512 };

enum offline_status {
    OFFLINE_WHOLE = 0,      /* nothing is wrong on the given drives */
    OFFLINE_DAMAGED = 1,    /* something is, and nothing is known to be lost */
    OFFLINE_UNVERIFIED = 1, /* of extract: bytes were written that may not be the whole object */
    OFFLINE_LOST = 2,       /* something cannot be had */
    OFFLINE_REFUSED = 3, /* could not look: locked, not a drive, out of space, needs other hosts */
};

struct offline_options {
    const char *const *directories;
    uint32_t directory_count;
    struct kv_provider *kv;
    struct kv_provider *indexes; /* as in struct survey_options */
    const char *scratch;         /* an empty directory for copies of the metadata */
    uint64_t memory_bytes;       /* of the table of shards; 0 = default */
    const char *metadata;        /* the replica to read in place of the drives' own; or NULL */
    bool no_metadata;            /* as if there were none */
    bool assume_lost;            /* the drives that were not given no longer exist */
    /* Whole lines: findings, and what stands in the way. */
    void (*print)(void *context, struct slice text);
    void (*complain)(void *context, struct slice text);
    void (*progress)(void *context, uint64_t done_bytes, uint64_t total_bytes); /* or NULL */
    void *context;
};

struct fsck_options {
    struct offline_options offline;
    bool json;             /* each line is a JSON object */
    bool all;              /* print every damaged block, not only the first ones */
    bool no_decode;        /* do not read the blocks of more than one data shard again */
    struct kms_config kms; /* master keys beside the generated one, which is on the drives */
};
/* Look through everything; the last line sums up. */
enum offline_status fsck_run(struct io *io, const struct fsck_options *options);

struct extract_options {
    struct offline_options offline;
    struct slice bucket;
    struct slice key;
    /* Not NULL: `key` is a prefix, and its objects become files here. Not in the simulator. */
    const char *directory;
    /* With `directory`: how many objects and bytes are done. */
    void (*copied)(void *context, uint64_t count, uint64_t bytes);
    const char *snapshot; /* its name; NULL: the current objects */
    /* Which one, by the records alone: of an upload, or with this first block. 0: the newest. */
    uint64_t upload_id;
    uint64_t write_volume, write_sequence;
    bool list;             /* only print what there is */
    bool holes;            /* zeros for what is lost, and OFFLINE_LOST */
    struct kms_config kms; /* master keys beside the generated one, which is on the drives */
    const struct kms_secret *customer_key; /* for SSE-C, or NULL */
    bool ciphertext;                       /* write an encrypted object as it is stored */
    /* Without `directory`: takes the object's bytes in order. */
    enum err (*write)(struct io *io, void *context, struct buf *buf, size_t offset, size_t bytes);
};
/* OFFLINE_WHOLE only if current metadata vouches for every byte. Without `holes`, writing ends
 * before the first block that cannot be had. With `directory`, the highest status of any object. */
enum offline_status extract_run(struct io *io, const struct extract_options *options);
