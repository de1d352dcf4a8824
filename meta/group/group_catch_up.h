/* A voter that needs entries which the leader's log no longer has restarts from a copy of the
 * state. It keeps its id, term and vote (I700), because the group may be unable to commit a change
 * of membership without it.
 *
 *     leader   tells the voter where its log begins, until the voter has caught up
 *     voter    builds the copy beside its replica, which goes on voting meanwhile
 *     voter    stops that replica, stores its term and vote in the copy, and switches to the copy
 *              in one step (meta/replacement.h)
 *
 * The copy may contain a Split that the voter has never applied. Its voter of the child then has
 * never run, so it is created from a copy of any replica of the child (I94). It is built as a
 * pending directory inside the parent's copy, and so exists exactly if the switch has happened.
 *
 * A learner has no vote to keep, and is made anew (group_remake.h). So is a voter that cannot make
 * the copy, if the others do without it. */
#pragma once
#include "group_reconcile.h"
#include "group_remote.h"

/* At each look of the leader's reconciler; waits for other hosts. */
void group_help_stranded(struct io *io, struct reconciler *r);
/* For REMOTE_CATCH_UP. An error is that of the last attempt, until the next one is due. */
remote_serve_fn group_serve_catch_up;
/* At each look of any reconciler: make the copies that were asked for. A replica that a failure
 * has left closed is opened like one whose drive has come back. */
void group_catch_up(struct io *io, struct reconciler *r);
