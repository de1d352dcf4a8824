/* How the leader of the root group obtains its lease (rules 8 to 10).
 *
 * The metadata names the register (struct register_record). While it names none, a linearizable
 * read of that fact is the lease. A recovery learns of a register only after its record has
 * committed, so its wait outlasts those leases too. One fiber makes all calls, and it is exempt
 * from the lease. */
#pragma once
#include "meta/client.h"
#include "register_codec.h"
#include "succession.h"

struct root_lease {
    struct meta_client *meta;
    struct proposer *proposer;
    uint64_t incarnation;          /* of this host */
    struct succession succession;  /* of that incarnation */
    struct register_record record; /* as last read or written */
    bool has_row;                  /* the metadata has a record */
    struct register_info current;  /* that of the record, with the newest chosen value known */
    bool is_closed;    /* a round has shown that this register never grants a lease again */
    uint64_t round_ns; /* when a refusal last caused a round */
};

/* Read the record. If it names no register, *out_end_ns is the end of a lease (boot_clock_ns), and
 * otherwise 0. This works on any host. */
enum err root_lease_load(struct io *io, struct root_lease *lease, uint64_t *out_end_ns);
/* Replace the record. ERR_PRECONDITION: it has changed since it was read. */
enum err root_lease_store(struct io *io, struct root_lease *lease,
                          const struct register_record *record);
/* Record that there is no register, in a generation above `generation` and the record's. */
enum err root_lease_drop(struct io *io, struct root_lease *lease, uint64_t generation);

/* Obtain a lease that ends at *out_end_ns, or return why there is none. `own` is the register that
 * this host's drives name. */
enum lease_obstacle root_lease_renew(struct io *io, struct root_lease *lease,
                                     const struct register_info *own, uint64_t *out_end_ns);
