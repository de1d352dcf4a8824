/* See admin_shared.h. */
#include "admin_shared.h"

#include "admin_json.h"
#include "base/mem.h"
#include "storaged/locate.h"

/* The loss of some drives of one host. */
static bool survives(const struct assessment *assessment, uint32_t drives)
{
    return assessment->tolerates.hosts > 0 || assessment->tolerates.drives >= (int32_t)drives;
}

static const char *describe_loss(const struct node_health *health, uint32_t drives, bool are_all)
{
    if (are_all)
        return "would destroy all data";
    if (!health->data.known || !health->metadata.known)
        return "cannot be assessed now";
    if (survives(&health->data, drives))
        return survives(&health->metadata, drives) ? "the store survives" : "can stop the store";
    return survives(&health->metadata, drives) ? "can destroy data"
                                               : "can destroy data and stop the store";
}

json_t *admin_describe_shared(struct io *io, struct node *node, const struct node_health *health,
                              size_t host_count)
{
    AUTO_VALUE(drive_listing) listing = storage_list_drives(io, node_storage(node), false);
    uint32_t drives = listing.shared.drives_max;
    if (listing.shared.count == 0)
        return json_null();
    const char *host = listing.shared.example->host;
    bool are_all = drives == listing.count && host_count == 1;
    AUTO_STRING others =
        mem_format("; %u file systems are shared in all", (unsigned)listing.shared.count);
    AUTO_STRING message =
        mem_format("%u drives of %s are on one file system, whose loss %s%s", (unsigned)drives,
                   host[0] != '\0' ? host : "this host", describe_loss(health, drives, are_all),
                   listing.shared.count > 1 ? others : "");
    return json_pack("{s:o, s:b}", "message", admin_json_text(message), "survives",
                     (int)(!are_all && health->data.known && health->metadata.known &&
                           survives(&health->data, drives) && survives(&health->metadata, drives)));
}
