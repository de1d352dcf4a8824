/* Scopes in the state machine (meta/install.h, install_rows.h).
 *
 * An install carries the whole state of a scope, so installs can be repeated, reordered and
 * skipped: a group keeps the highest version. The root stores its own version in the same row as
 * the other groups, so that its children inherit the version together with the rows.
 *
 * Deleting a bucket (rules 16 and 17 of tests/models/split.h, I99):
 *
 *     BEGIN -> each range installs with `freezes` -> COMMIT -> each range installs, and closes
 *              not empty, or a writer needs a range -> ABORT -> each range installs, and thaws
 *
 * A range freezes only if it has no version of the bucket, and thaws only on a version from after
 * the decision. So while an attempt is undecided, the ranges that it froze are still empty. */
#pragma once
#include "change.h"
#include "entry.h"
#include "state.h"

enum {
    INSTALL_MARKS_PER_ENTRY = 256,
    /* For so long after a mark, its proposer is left to finish before a quota round can begin. */
    QUOTA_ROUND_MS = 5000,
};

/* The clocks of two hosts differ, so a mark can lie in the future. */
static inline uint64_t mark_age_ms(uint64_t marked_ms, uint64_t now_ms)
{
    return now_ms > marked_ms ? now_ms - marked_ms : marked_ms - now_ms;
}

/* --- the root: state_scope.c --- */

/* Zeros if there is no row. */
enum err scope_read(struct change *change, uint64_t scope, struct scope_row *out_row);
void scope_write(struct change *change, uint64_t scope, const struct scope_row *row);
/* After a command has succeeded: if the root has split and the command concerns a scope, mark that.
 * A result that was empty becomes the new version, as a stamp. */
enum err scopes_commit(struct change *change, const struct command *command, struct result *result);
/* The same for COMMAND_RECOVERED, which changes the recovery record. */
enum err scopes_note_recovered(struct change *change);
/* The same for a bucket that COMMAND_CATALOG_MERGE has changed. */
enum err scopes_note_bucket(struct change *change, uint64_t bucket_id);

/* --- reads: state_scope_read.c --- */

struct scope_status {
    struct scope_row row;
    bool is_pending;
    uint64_t marked_ms; /* if it is pending */
};
/* In the root: the status of a scope, and the encoded command that installs this version of it,
 * which replaces the contents of *out_command. Needs a lane. */
enum err state_scope_find(struct lane *lane, struct state *state, uint64_t scope,
                          struct scope_status *out_status, struct bytes *out_command);
/* In any group: the version that it has, or 0. */
enum err state_scope_version(struct lane *lane, struct state *state, uint64_t scope,
                             uint64_t *out_version);
/* Up to `max` pending scopes from `first` on, ascending. Needs a lane. */
enum err state_scope_list_pending(struct lane *lane, struct state *state, uint64_t first,
                                  uint32_t max, uint64_t *out_scopes, uint32_t *out_count);
