/* What the client in this process calls on the group: a command to be made durable and applied
 * exactly once, or a read at a linearizable point. Generic over commands; their meaning is in
 * entry.h and query.h. */
#pragma once
#include "base/bytes.h"
#include "base/err.h"
#include "base/slice.h"
#include "query.h"
#include "runtime/lane.h"

struct meta_group;

/* Propose an encoded command (without session header: the group's own session adds it), wait
 * until it is durable on a quorum, applied and confirmed; its encoded result is appended to
 * *out_result. From any reactor. A change of leader within the process is not seen. The command
 * is copied or sent before the call returns; on ERR_OUTCOME_UNKNOWN it may take effect later. */
enum err meta_group_propose(struct io *io, struct meta_group *group, struct slice command,
                            struct bytes *out_result);

/* Answer a query at a linearizable point (ReadIndex; free while the process holds a quorum). With a
 * replica, it runs on this reactor from memory or else on the read lanes. Without one, the leader's
 * host answers it. From any reactor. */
enum err meta_group_query(struct io *io, struct meta_group *group, const struct query_type *type,
                          void *query);
