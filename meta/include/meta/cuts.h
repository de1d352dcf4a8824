/* Consistent cuts of a primary site, and the undo records of recovery points
 * (docs/internals/site-cuts.md). Errors: meta/client.h.
 *
 * Cut N consists of the changes of all generations below N, in every range and bucket. No change
 * has a lower generation than one that it can depend on (I465). While the cut is open, each marked
 * version is sent as it was at the cut (I466), and the standby records what that replaces
 * (I467). Beside a slow cut, changes of the generation N can be sent early, under the number N + 1
 * (I474). */
#pragma once
#include "meta/client.h"
#include "meta/cut_stage.h"
#include "meta/key_range.h"

/* --- generations --- */

struct cut_entry {
    uint64_t generation;
    enum cut_stage stage; /* not CUT_OPEN */
    bool records;
};
/* Begin a generation in the ranges of a bucket, or for the id 0 in all ranges. It ends any open
 * cut. ERR_TIMEOUT: it has reached only the available ones. ERR_STALE: one has a later
 * generation. */
enum err meta_cut_enter(struct io *io, struct meta_client *client, uint64_t bucket_id,
                        struct cut_entry entry);

/* Open a cut in the available ranges. It is consistent only if *out_is_whole. Never repeat the call
 * with the same number. ERR_STALE: as above. */
enum err meta_cut_open(struct io *io, struct meta_client *client, uint64_t cut, bool *out_is_whole);

/* Send the later changes that are smaller than `bytes` beside the open cut. Its survey must have
 * found every range, and no rename. ERR_STALE: the cut has ended. */
enum err meta_cut_allow_early(struct io *io, struct meta_client *client, uint64_t cut,
                              uint64_t bytes);

/* The sizes of what remains. Only the heads of the queues are examined. */
struct cut_weight {
    struct key_bound largest; /* the key of the largest version that the cut has yet to send */
    uint64_t largest_bytes;
    uint64_t arrival_ms;    /* as estimated by its sender; 0: unknown */
    uint64_t deleted_bytes; /* that it has to send, and that deletions or overwrites have freed */
    uint64_t backlog_bytes; /* of all marks, including those of later changes */
    uint64_t early_bytes;   /* the lowest of any range */
};

enum { CUT_BUCKETS_LISTED = 32 };
struct cut_survey {
    uint64_t generation;          /* the highest of any range */
    uint64_t last_bucket_id;      /* that has been issued */
    bool is_partial;              /* a range is unavailable, and is missing from the rest */
    bool is_closed;               /* a range does not have this cut open */
    bool is_announced, is_broken; /* as in struct range_cuts */
    bool is_renaming;             /* a rename that may be part of the cut has not ended */
    bool has_later;               /* changes that need another cut */
    bool has_failed, has_skipped; /* changes of this cut that cannot be sent */
    uint32_t sending_count;       /* buckets that have others to send, counted in each range */
    uint64_t sending[CUT_BUCKETS_LISTED];
    struct cut_weight weight; /* only from meta_cut_weigh */
};
/* What remains of a cut. It also helps the renames that hold it back to end. With
 * SITE_GENERATION_MAX, `is_renaming` covers all renames. */
enum err meta_cut_survey(struct io *io, struct meta_client *client, uint64_t cut,
                         struct cut_survey *out_survey);
/* The same with `weight`. */
enum err meta_cut_weigh(struct io *io, struct meta_client *client, uint64_t cut,
                        struct cut_survey *out_survey);
/* The next page of `sending`, whose ids ascend. The other fields are incomplete. */
enum err meta_cut_survey_after(struct io *io, struct meta_client *client, uint64_t cut,
                               uint64_t after_bucket, struct cut_survey *out_survey);

/* --- undo records --- */

/* The numbers are stored. */
enum undo_action {
    /* In a read-only bucket: return to the point `from`, and record the former state in the
     * generation `to` + 1. Locked versions stay. Other buckets are left alone. */
    UNDO_RETURN = 0,
    UNDO_COVER = 1,     /* afterwards: make those that stayed noncurrent */
    UNDO_SET_ASIDE = 2, /* record every marked version in the generation `to` + 1 */
    UNDO_SET_ASIDE_FAILED = 3,
    UNDO_THIN = 4,    /* drop what no point needs, given that `from` and `to` are adjacent ones */
    UNDO_RELEASE = 5, /* drop the rows that are held for a cut that is no longer open */
};
/* It concerns the records of the generations above `from`, up to and including `to`. */
struct undo_request {
    enum undo_action action;
    uint64_t bucket_id;
    uint64_t from, to;
    bool drops_acls;   /* UNDO_RETURN: of the versions that it brings back */
    bool keeps_writes; /* UNDO_RETURN: it undoes only deletions and delete markers */
    /* UNDO_RETURN: it also undoes locks, which then last only in the new records (I469). For
     * meta_undo_count: report those. */
    bool cancels;
    uint64_t done; /* for meta_undo_run: it skips the generations up to this one */
};
/* In every range of the bucket, in bounded steps. It can be repeated. */
enum err meta_undo_run(struct io *io, struct meta_client *client,
                       const struct undo_request *request);

struct undo_count {
    uint64_t records;
    uint64_t versions;   /* that differ from the point `from`, or have differed since */
    bool has_other_tags; /* one of them exists in both states, and its tags differ */
    /* With `cancels`: the last end of a COMPLIANCE retention that only a record has, or 0. */
    uint64_t retained_ms;
};
/* Examines at most `records_max` in each range. */
enum err meta_undo_count(struct io *io, struct meta_client *client,
                         const struct undo_request *request, uint32_t records_max,
                         struct undo_count *out_count);

/* The time in the stamp of a version's record exceeds its generation by less than this. */
enum { UNDO_STAMP_SPREAD = 512 };

struct point_version {
    uint64_t bucket_id;
    struct slice key;
    uint64_t stamp;
    uint64_t snapshot; /* in which the alias of the point reads */
};
/* The stamp of the record that the point reads, or 0 for the live version. ERR_LIMIT. */
enum err meta_undo_find(struct io *io, struct meta_client *client,
                        const struct point_version *version, uint64_t *out_record);
/* The version as the point has it. ERR_NOT_FOUND, also for a delete marker. */
enum err meta_point_version_find(struct io *io, struct meta_client *client,
                                 const struct point_version *version, bool inline_too,
                                 struct object **out_object);

/* The generation under which held rows are indexed. */
#define GENERATION_HELD (SITE_GENERATION_MAX + (UINT64_C(1) << 40))

/* The stamp of the version of which this may be an undo record or a held row. Those have no upload
 * of their own, and store it in that field. */
static inline uint64_t object_source_stamp(const struct object *object)
{
    return stamp_is_preserved(object->stamp) ? object->upload_id : object->stamp;
}
