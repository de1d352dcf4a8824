/* The lost-and-found bucket for the operator. */
#include "admin_call.h"

#include "admin_json.h"
#include "admin_recovery.h"
#include "base/mem.h"
#include "node/lost_found.h"

#include <inttypes.h>

struct admin_result admin_discard_lost_found(struct io *io, const struct admin_call *call)
{
    uint64_t former_ns = io_set_deadline(io, 0); /* each deletion has the default timeout */
    uint64_t locked = 0;
    enum err err = lost_found_discard(io, call->node, &locked);
    (void)io_set_deadline(io, former_ns);
    if (err == OK)
        return admin_show_recovery(io, call);
    if (err == ERR_PRECONDITION)
        return admin_error(409,
                           "cannot discard lost-and-found: a recovery is still filling it; run "
                           "`shale admin recovery accept` first");
    if (err == ERR_BUSY)
        return admin_error(503, "cannot discard lost-and-found: a key range is unavailable or "
                                "busy; see `shale admin ranges`, and try again");
    if (err == ERR_LOCKED) {
        AUTO_STRING text =
            mem_format("cannot discard all of lost-and-found: object lock protects %" PRIu64
                       " object%s, and only the others were deleted; release the legal holds with "
                       "`aws s3api put-object-legal-hold`, or wait until the retention ends",
                       locked, locked == 1 ? "" : "s");
        return admin_error(409, text);
    }
    AUTO_STRING text = mem_format("cannot discard lost-and-found: %s; try again", err_text(err));
    return admin_error(503, text);
}
