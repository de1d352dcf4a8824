/* What the logs on the drives say before any replica runs: who may go on, and what may be missing.
 *
 * An entry was acknowledged when it was durable on a majority of the voters. Of n voters it is on
 * at least one of any n - majority + 1, so where more than n - majority voters are whole nothing
 * acknowledged can be missing from all of them, and the one whose log has the highest (last term,
 * last index) has everything (Raft §5.4.1: any of the others might have voted for it). */
#pragma once
#include "meta/incarnation.h"
#include "meta/log_tail.h"
#include "offline_log.h"
#include "replica_path.h"

/* The least that a recovery adds to the term, also one by format version 4: an election a second
 * for twelve days. */
enum { RECOVERY_TERMS = 1 << META_EPOCH_TERM_BITS };

struct survey_replica {
    char *directory;
    bool found; /* a replica was made here */
    bool whole; /* identity and log are undamaged, and it is not superseded */
    bool superseded;
    bool rolled_back;
    bool diverged; /* superseded, with entries that the current incarnation may lack */
    struct offline_log log;
};

struct group_survey {
    struct survey_replica *replicas; /* one a directory */
    uint32_t count;
    uint32_t found;
    struct meta_incarnation incarnation;
    bool upgrades; /* set by the caller of a recovery, as in struct meta_recover_options */
    const struct log_tail *tail; /* likewise; precedes the entries of the recovery; may be NULL */
    /* Set by a caller that knows the last committed entry (meta/survivor.h); may be NULL. */
    const struct meta_position *committed;
    uint32_t best;                     /* the whole log that goes furthest; `count`: none */
    struct raft_membership membership; /* the newest of that log; no voter: none */
    bool quorum;                       /* the whole voters are one */
    bool complete;                     /* nothing acknowledged can be missing from the best log */
    bool standby; /* the same for what was acknowledged while the drive of this log was not away:
                     it is a learner of a single voter, which waits for its learners */
};

/* Reads only; a directory that is NULL has no replica. ERR_MISMATCH: replicas of two clusters or
 * groups. ERR_UNSUPPORTED. */
enum err group_survey_load(struct io *io, const char *const *directories, uint32_t count,
                           struct group_survey *out_survey);
/* Judge again after a replica was found damaged. */
void group_survey_judge(struct group_survey *survey);
void group_survey_deinit(struct group_survey *survey);
/* Raise the survey's incarnation to that of the drives, and mark the replicas that it supersedes.
 * A majority that lacks committed entries is not whole either. Errors as meta_incarnation_load. */
enum err group_survey_load_incarnation(struct io *io, struct group_survey *survey,
                                       const uint8_t cluster_id[16]);
/* Only the second step. */
void group_survey_mark_superseded(struct group_survey *survey);

/* Make the best replica the only voter of a new incarnation, durably; the others are put aside. */
enum err group_survey_recover(struct io *io, struct group_survey *survey, uint64_t segment_bytes);
/* Its steps. First: replace the survey's incarnation by a successor that keeps the history up to
 * (`last_term`, `last_index`), and announce it beside the best replica. */
enum err group_recovery_begin(struct io *io, struct group_survey *survey, uint64_t last_term,
                              uint64_t last_index);
/* Second: append the entries of the recovery to the log of a new replica. Once that is in the place
 * of the best one, the recovery has happened. */
enum err group_recovery_append_to_new(struct io *io, const struct group_survey *survey,
                                      const char *directory, uint64_t segment_bytes);
/* The membership with which the log of a new replica begins. It must not lead, or create the child
 * of a split, while it has yet to pass the entries of a tail. */
struct raft_membership group_recovery_membership(uint64_t replica_id, const struct log_tail *tail);
/* Last: record the incarnation on all drives. */
enum err group_recovery_end(struct io *io, const struct group_survey *survey);
/* Put all replicas but the best aside, and then do the same. */
enum err group_recovery_supersede(struct io *io, const struct group_survey *survey);
/* The name of a directory beside a replica's: "<directory>.<word>-<id>". */
char *group_aside_path(const char *directory, const char *word, uint64_t id);
/* ASIDE_SUPERSEDED if it diverged, else ASIDE_OLD. */
const char *group_aside_word(const struct survey_replica *replica);
/* Rename a replica's directory by that word, durably. */
enum err group_put_aside(struct io *io, const struct survey_replica *replica);
