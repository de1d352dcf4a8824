/* The registry of running gateways (`shale gateway`), which are not members of the cluster.
 *
 * A gateway registers before it reads or writes anything, and renews its record regularly. Every
 * change is a compare-and-swap, so a renewal and an expiry never both succeed, whichever hosts
 * propose them (I81). The rows are META_GATEWAYS_MAX numbered slots, which bounds their number.
 * Errors: meta/client.h. */
#pragma once
#include "base/codec.h"
#include "base/mem.h"
#include "meta/client.h"

enum { GATEWAY_NAME_BYTES = 264 };

struct gateway_record {
    uint32_t slot; /* the id of its row; not encoded */
    uint64_t id;
    uint64_t renewals;
    bool expired;           /* for good; the record remains until its leases are closed */
    uint8_t format_version; /* the latest that its release supports */
    uint64_t started_ms;
    char name[GATEWAY_NAME_BYTES]; /* for operators; need not be unique */
};
/* The value of a row (docs/internals/formats/hosts.md#gateways). */
void gateway_record_walk(struct codec *codec, struct gateway_record *record);

struct gateway_list {
    uint32_t count;
    struct gateway_record of[]; /* by rising slot */
};
/* Accepts NULL. */
static inline void gateway_list_free(struct gateway_list *list)
{
    mem_free(list);
}
DEFINE_AUTO(gateway_list, gateway_list_free)
/* The record of the gateway with this id, unless it has expired; else NULL. */
static inline const struct gateway_record *gateway_list_find(const struct gateway_list *list,
                                                             uint64_t id)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->of[i].id == id && !list->of[i].expired)
            return &list->of[i];
    }
    return NULL;
}

/* All records, expired ones included. A gateway that is registered throughout the call is
 * listed. */
enum err meta_gateways_list(struct io *io, struct meta_client *client,
                            struct gateway_list **out_list);

/* Store the record in a free slot, and set record->slot. After an error, call it again with the
 * same record. ERR_LIMIT: all slots are taken. ERR_PRECONDITION: another gateway was faster. */
enum err meta_gateway_register(struct io *io, struct meta_client *client,
                               struct gateway_record *record);
/* Count a renewal of a registered record. ERR_STALE: it has expired or is gone.
 * ERR_PRECONDITION: it changed meanwhile; try again. */
enum err meta_gateway_renew(struct io *io, struct meta_client *client,
                            const struct gateway_record *record);
/* Mark a record as expired. ERR_PRECONDITION: it is no longer exactly as given. */
enum err meta_gateway_expire(struct io *io, struct meta_client *client,
                             const struct gateway_record *record);
/* Close the leases of a gateway that has expired or stopped, and remove its rows. May be repeated,
 * also after its slot was reused. */
enum err meta_gateway_release(struct io *io, struct meta_client *client,
                              const struct gateway_record *record);
