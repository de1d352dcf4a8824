/* What the two ways of applying a change from another site share: merging (state_receive.c), and
 * cuts (state_cut_receive.c). Errors: meta_replication_receive. */
#pragma once
#include "state_cut.h"

struct receipt {
    struct change *change;
    const struct received_change *sent;
    const struct replicated_version *version; /* of `sent` */
    struct pending *pending;
    struct version own; /* the version with the same id */
    struct row_key at;  /* of `own` */
};

bool version_row_is_same(const struct version_row *row, const struct replicated_version *version);
enum err receipt_check_bucket(struct change *change, const struct received_change *sent);

/* Store other fields of `own`, and pass them on. */
void receipt_store_own(struct receipt *receipt, struct version_row *row, uint64_t sender);
/* Give `own` the contents of the command. */
enum err receipt_replace_lost_data(struct receipt *receipt, const struct command_receive *command);
/* Store the version in place of `own`. */
enum err receipt_insert(struct receipt *receipt, const struct command_receive *command,
                        bool *out_is_stored);
enum err receipt_merge_version(struct receipt *receipt, const struct command_receive *command,
                               bool *out_is_stored);

/* Whether the tombstone is at least as late as what was sent. */
bool receipt_is_buried(const struct receipt *receipt);
/* Queue what undoes the change at its sender. *out_is_undone stays false if applying it would take
 * nothing from this site. */
enum err receipt_undo_at_sender(struct receipt *receipt, bool *out_is_undone);

/* A change whose `cut` is set. It also stores the links. */
enum err receipt_apply_cut(struct receipt *receipt, const struct command_receive *command,
                           bool *out_is_stored);
