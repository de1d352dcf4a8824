/* Copies of the leader's state for replicas of other hosts: the source holds a snapshot and gives a
 * batch at a time; the borrower makes its replica of them (group_copy.h). */
#pragma once
#include "group_copy.h"
#include "group_remote.h"

/* --- the source --- */
remote_serve_fn group_serve_lend, group_serve_lend_next, group_serve_lend_end;
/* Give up those that nobody asks for any more, and those that ended. */
void group_lend_expire(struct io *io, struct meta_group *group);
/* No batch of this replica's is read any more, but for those that are being read. */
void group_lend_end(struct meta_group *group, const struct meta_server *server);

/* --- the borrower --- */
/* Of the leader, on whichever host. From the group's home; the copy is then used on any reactor. */
enum err group_borrow_begin(struct io *io, struct group_copy *copy, struct meta_group *group);
/* The same, or else of any replica. For group_visit, with the copy as `context`. */
enum err group_borrow_begin_from_any(struct io *io, struct meta_group *group, void *context);
enum err group_borrow_next(struct io *io, struct group_copy *copy, struct bytes *out_rows,
                           bool *out_ended);
void group_borrow_end(struct io *io, struct group_copy *copy);
