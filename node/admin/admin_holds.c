/* See admin_holds.h. */
#include "admin_holds.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "backup_runner.h"
#include "base/log.h"
#include "base/mem.h"

#include <inttypes.h>

void admin_describe_holds(struct node *node, json_t *response)
{
    struct replica_holds holds = backup_runner_replica_holds(node_backup(node));
    json_t *address = holds.host != 0 ? admin_describe_address(node, holds.host) : json_null();
    (void)json_object_set_new(
        response, "replica_holds",
        json_pack("{s:o, s:o, s:o}", "bytes", admin_json_number(holds.bytes), "host",
                  holds.host != 0 ? admin_describe_id(holds.host) : json_null(), "address",
                  address));
}

struct admin_result admin_release_holds(struct io *io, const struct admin_call *call)
{
    uint64_t bytes = backup_runner_replica_holds(node_backup(call->node)).bytes;
    enum err err = meta_replica_holds_give_up(io, call->meta);
    if (err != OK) {
        return admin_failure(
            503, "release all held space",
            "%s; try again when `shale admin ranges` shows every range as available",
            err_text(err));
    }
    log_info("admin: released the space held for lagging replicas bytes=%" PRIu64, bytes);
    return admin_ok(json_pack("{s:o}", "bytes", admin_json_number(bytes)));
}
