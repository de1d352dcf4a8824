/* Reads and changes the register, and renews the lease, over a transport.
 *
 * Each function returns as soon as a quorum has responded; its other calls continue in the
 * background, so that slow acceptors are updated too. One fiber uses a proposer at a time. Errors
 * beside those named: ERR_CLOSED (no quorum has responded within a few seconds), ERR_CANCELED. */
#pragma once
#include "register.h"

struct register_transport {
    /* Waits at most until the fiber's deadline. Several calls run at once. */
    enum err (*call)(struct io *io, void *context, uint64_t host,
                     const struct register_request *request,
                     struct register_response *out_response);
    void *context;
};

struct proposer;

struct proposer *proposer_new(struct io *io, struct register_transport transport);
/* Cancels its calls and waits for them. Accepts NULL. */
void proposer_free(struct io *io, struct proposer *proposer);

/* Store the first value on all of its acceptors, which are new. */
enum err proposer_create(struct io *io, struct proposer *proposer,
                         const struct register_value *value);

/* Replace the chosen value *known by `desired`, if the register still holds it; NULL only reads.
 * Either way, *known becomes the value that is chosen now. After an error the change may still take
 * effect. ERR_BUSY: other proposers keep interfering. */
enum err proposer_change(struct io *io, struct proposer *proposer, struct register_value *known,
                         const struct register_value *desired);

/* Obtain a lease for a chosen value that is open (rules 8 and 9). It ends at *out_end_ns on the
 * clock of boot_clock_ns. */
enum err proposer_renew(struct io *io, struct proposer *proposer,
                        const struct register_value *value, uint64_t *out_end_ns);
/* Whether an acceptor has refused a renewal since the last successful round (rule 10). */
bool proposer_was_refused(const struct proposer *proposer);
