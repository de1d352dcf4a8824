/* What extract.c and its listings share. */
#pragma once
#include "gateway/chunk_cipher.h"
#include "offline_ranges.h"
#include "storaged/frames.h"
#include "storaged/writes.h"

enum { EXTRACT_FULL_BLOCK_BYTES = META_BLOCK_BYTES_MAX };

/* A piece of the object, in order; `lost`: it cannot be had. */
struct piece {
    uint64_t offset;
    struct block_ref ref;
    bool has_ref;         /* with hash and length, from the metadata */
    struct extent extent; /* without `has_ref`, only its length */
    bool is_packed;       /* `ref` is a pack, and `extent` describes the bytes at `slot` */
    struct pack_slot slot;
    bool lost;
    bool elsewhere; /* `lost` on these drives only: others may have it */
};

struct extract {
    const struct extract_options *options;
    struct report report;
    struct offline_node node;
    struct offline_ranges ranges; /* at the key that is read */
    bool is_outdated;             /* a replica that was read may be */
    uint64_t snapshot;            /* the generation of options->snapshot, or 0 */
    struct candidates candidates;
    bool too_many;          /* candidates */
    struct block_id *packs; /* of the bucket, once for each record */
    uint32_t pack_count, pack_capacity;
    struct piece *pieces;
    uint32_t piece_count, piece_capacity;
    uint64_t bytes;                    /* of the object */
    bool is_length_unknown;            /* of a piece, which then counts as a full block */
    bool incomplete;                   /* gaps in what the records number */
    struct chunk_decryptor *decryptor; /* NULL: the stored bytes are written */
    struct frame_coder *coder;
    bool may_be_ciphertext; /* nothing has shown yet that it is not */
};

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
/* Each block once, by key, upload, write and place. */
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

/* `extract->options->key` is the prefix. */
enum offline_status extract_list_by_metadata(struct extract *extract, uint64_t bucket_id);
enum offline_status extract_list_by_records(struct extract *extract);
