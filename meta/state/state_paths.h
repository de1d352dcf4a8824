/* The facts and guards of meta/paths.h, in one key range. */
#pragma once
#include "apply.h"

/* It decides which prefix locks must end before the facts can be used. */
enum path_reader {
    READER_LOOKS,  /* those that stop reads */
    READER_WRITES, /* all but its own claim */
    READER_STAGES, /* it has locked its prefixes in all ranges: those that cannot wait for it */
};

struct path_survey {
    uint64_t bucket_id;
    enum path_reader reader;
    uint64_t claim;
    struct path_status paths[PATHS_MAX]; /* facts that have been found are not looked for again */
    uint32_t count;

    /* Of the last range: */
    bool is_partial;          /* a fact that was not found may be in another range */
    struct key_bound next;    /* the first such position after this range; bucket 0: none */
    enum result_kind blocked; /* RESULT_NOTHING, or as for rename_block */
    struct key_bound locked;
};

struct path_survey path_survey_of_guard(uint64_t bucket_id, const struct path_guard *guard);
/* Up to and including the last slash. */
struct slice path_parent_prefix(struct slice key);

/* Add what this range knows. `snapshot` is NULL in the thread that applies entries. */
enum err path_survey_run(struct lane *lane, struct kv *kv, struct kv_snapshot *snapshot,
                         const struct key_range *range, struct path_survey *survey);

/* --- state_path_guard.c --- */

/* Call `apply` if the command's guard holds. Otherwise the verdict is that of rename_block, or has
 * RESULT_GUARD: ERR_PRECONDITION, or ERR_WOULD_BLOCK if the command needs a claim. */
enum err guard_apply(struct change *change, const struct command *command, apply_fn *apply,
                     struct result *result);
