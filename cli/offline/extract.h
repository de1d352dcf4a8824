/* What the files of `shale extract` share. */
#pragma once
#include "gateway/chunk_cipher.h"
#include "offline_ranges.h"
#include "output_tree.h"
#include "storaged/frames.h"
#include "storaged/writes.h"

enum { EXTRACT_FULL_BLOCK_BYTES = META_BLOCK_BYTES_MAX, EXTRACT_NAMED_KEYS_MAX = 64 };

/* A piece of the object, in order; `lost`: it cannot be had. */
struct piece {
    uint64_t offset;
    struct block_ref ref;
    bool has_ref;         /* with hash and length, from the metadata */
    struct extent extent; /* without `has_ref`, only its length */
    bool is_packed;       /* `ref` is a pack, and `extent` describes the bytes at `slot` */
    struct pack_slot slot;
    bool is_ciphertext; /* the metadata says that it is encrypted, and it is written as stored */
    bool lost;
    bool elsewhere; /* `lost` on these drives only: others may have it */
};

/* The result of unwrapping a named key, which may have taken a request to Vault. */
struct named_key {
    char name[KMS_NAME_BYTES_MAX + 1];
    uint32_t version;
    bool is_available;
    struct kms_secret secret;
};

enum scan_state { SCAN_NOT_BEGUN, SCAN_DONE, SCAN_FAILED };

struct extract {
    const struct extract_options *options;
    struct report report;
    struct offline_node node;
    struct offline_ranges ranges; /* at the key that is read */
    bool is_outdated;             /* a replica that was read may be */
    uint64_t snapshot;            /* the generation of options->snapshot, or 0 */
    struct frame_coder *coder;
    struct named_key named_keys[EXTRACT_NAMED_KEYS_MAX]; /* the latest */
    uint64_t named_key_count;

    /* What the scan of all segments has found. Until it is done, blocks are looked up. */
    enum scan_state scan;
    struct block_id looked_up; /* the block that the survey has until then */
    struct candidates candidates;
    uint64_t candidate_bytes; /* of memory */
    bool too_many;            /* candidates */
    struct block_id *packs;   /* of the bucket */
    uint32_t pack_count, pack_capacity;
    uint64_t unrelated_bytes; /* that were read in search of copies */

    /* With options->directory. */
    struct output_tree *tree;
    enum err output_err;
    uint64_t done_count, done_bytes;

    /* The current object; see extract_begin. */
    struct slice key;
    struct bytes *why; /* the complaints and doubts about it */
    struct piece *pieces;
    uint32_t piece_count, piece_capacity;
    uint64_t bytes, written_bytes;
    bool is_length_unknown;            /* of a piece, which then counts as a full block */
    bool incomplete;                   /* gaps in what the records number */
    struct chunk_decryptor *decryptor; /* NULL: the stored bytes are written */
    bool may_be_ciphertext;            /* nothing has shown yet that it is not */
    bool is_ciphertext;                /* its first block looks so */
    bool has_holes;
};

/* Forget the last object. `key` is borrowed until the next call. */
void extract_begin(struct extract *extract, struct slice key);
/* Of the current key in the open range, with its pieces. */
enum err extract_find_object(struct extract *extract, uint64_t bucket_id,
                             struct object **out_object);
/* Complain of an error of that search. */
enum offline_status extract_object_failed(const struct extract *extract, enum err err);
/* OFFLINE_UNVERIFIED, with the reason, unless the open replicas are known to be current. */
enum offline_status extract_doubt_replicas(const struct extract *extract);
/* Say why the pieces of a write may not be the object. `others`: further writes of its key. */
void extract_doubt_write(const struct extract *extract, const struct write *write, uint32_t others);
/* Name the drives that may hold further records, if there are any. */
void extract_tell_other_drives(const struct extract *extract);
enum offline_status extract_no_records(const struct extract *extract);
/* Write the pieces, which are those of `object` unless that is NULL. OFFLINE_WHOLE: all of them
 * were written, which does not say that they are the object. */
enum offline_status extract_write(struct extract *extract, const struct object *object);
void extract_show_progress(const struct extract *extract);

void extract_complain(const struct extract *extract, const char *text);
/* Complain that something was not found. In a cluster that proves nothing while other hosts may
 * know more: then they are named and the result is OFFLINE_REFUSED instead of OFFLINE_LOST. */
enum offline_status extract_not_found(const struct extract *extract, const char *text);
/* The status for an error of the metadata: damage is a loss only if no other replica can exist. */
enum offline_status extract_metadata_failed(const struct extract *extract, enum err err);
/* Open the key range that has this position, and warn if its replica may lack changes.
 * ERR_NOT_LEADER: there is no replica of it to read. ERR_PRECONDITION: after a complaint. */
enum err extract_seek(struct extract *extract, struct key_position position);
/* Explain the ERR_NOT_LEADER of the last seek. */
void extract_tell_missing_range(const struct extract *extract);
void extract_add_piece(struct extract *extract, const struct piece *piece);
static inline struct slice extract_key(const struct extract *extract, uint32_t key)
{
    return candidates_key(&extract->candidates, key);
}

static inline struct version_ref extract_version(const struct extract *extract)
{
    return (struct version_ref){extract->snapshot != 0 ? VERSION_IN_SNAPSHOT : VERSION_CURRENT,
                                extract->snapshot};
}
/* The cause of an error of the metadata. Static. */
const char *extract_error_text(enum err err);

/* The last argument may be the key of one object; a bucket or a folder is not. */
static inline bool extract_names_one(const struct extract *extract)
{
    struct slice key = extract->options->key;
    return key.bytes > 0 && key.data[key.bytes - 1] != '/';
}

static inline uint64_t extract_memory_bytes(const struct extract *extract)
{
    uint64_t bytes = extract->options->offline.memory_bytes;
    return bytes != 0 ? bytes : SURVEY_MEMORY_BYTES;
}

/* --- extract_all.c --- */

/* Copy the objects of the prefix to extract->tree. `bucket_id` is unused without metadata. */
enum offline_status extract_all(struct extract *extract, uint64_t bucket_id);
/* Complain of the last error of extract->tree. */
void extract_tell_output_failure(const struct extract *extract);

/* --- extract_copies.c --- */

/* Point each piece whose block cannot be read at an identical block, if the drives have one. The
 * pieces are those of `object`. A packed one may instead be found in another pack. */
void extract_find_copies(struct extract *extract, const struct object *object);

/* --- extract_key.c --- */

/* Set extract->decryptor from the object's envelope. False after a complaint. */
bool extract_open_envelope(struct extract *extract, struct slice encoded);

/* --- extract_records.c: what the records say --- */

/* A survey_options.on_record; `context` is the extract. */
void extract_on_record(void *context, const struct survey_record *record);
/* After the scan: each block once, by key, upload, write and place; and each pack once. */
void extract_sort_candidates(struct extract *extract);

/* The newest write that is wanted, of the key whose candidates begin at `from`; returns how many
 * there are. *out_end: where those of the next key begin. With `tells` each is printed. */
uint32_t extract_choose_write(const struct extract *extract, uint32_t from, bool tells,
                              uint32_t *out_end, struct write *out_write);
/* The field that gives the length of a write: "bytes", or "bytes_at_most" if that is unknown. */
void extract_report_bytes(struct report_line *line, uint64_t bytes, bool is_exact);
/* Put its blocks in order into extract->pieces. */
void extract_pieces_of_write(struct extract *extract, const struct write *write);

/* --- extract_list.c: the keys of a bucket or a prefix --- */

/* `extract->options->key` is the prefix. The entry's key range is open while `visit` runs. Its only
 * error is ERR_CANCELED, which ends the walk. */
typedef enum err extract_key_fn(void *context, const struct list_entry *entry);
enum offline_status extract_each_key(struct extract *extract, uint64_t bucket_id,
                                     extract_key_fn *visit, void *context);
enum offline_status extract_list_by_metadata(struct extract *extract, uint64_t bucket_id);
enum offline_status extract_list_by_records(struct extract *extract);
