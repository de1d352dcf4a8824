/* See succession.h. */
#include "succession.h"

struct succession succession_of(const struct meta_incarnation *incarnation)
{
    struct succession succession = {.incarnation = incarnation->lineage[0].id};
    /* The entry after the first recovery is zero, which stands for the original metadata. */
    for (uint32_t i = 1; i <= incarnation->number && i < META_LINEAGE_MAX; i++)
        succession.predecessors[succession.predecessor_count++] = incarnation->lineage[i].id;
    return succession;
}

bool succession_may_replace(const struct succession *succession, uint64_t incarnation)
{
    for (uint32_t i = 0; i < succession->predecessor_count; i++) {
        if (succession->predecessors[i] == incarnation)
            return true;
    }
    return false;
}

static bool has_waited(struct io *io, const struct succession *succession)
{
    return succession->known.id == succession->sealed_id &&
           io_now_ns(io) >= succession->wait_end_ns;
}

/* Seal the known value, replace it after the wait, or else only read. */
static enum err propose(struct io *io, struct succession *succession, struct proposer *proposer)
{
    struct register_value *known = &succession->known;
    uint64_t random = 0;
    io_random(io, &random, sizeof random);
    struct register_value next = register_value_next(known, random);
    if (has_waited(io, succession)) {
        next.state = REGISTER_OPEN;
        next.incarnation = succession->incarnation;
    } else if (known->state == REGISTER_OPEN &&
               succession_may_replace(succession, known->incarnation)) {
        next.state = REGISTER_SEALED;
    } else {
        return proposer_change(io, proposer, known, NULL);
    }
    return proposer_change(io, proposer, known, &next);
}

enum err succession_step(struct io *io, struct succession *succession, struct proposer *proposer)
{
    const struct register_value *known = &succession->known;
    TRY(propose(io, succession, proposer));
    if (known->incarnation == succession->incarnation)
        return OK;
    if (!succession_may_replace(succession, known->incarnation))
        return ERR_EXISTS;
    if (known->state == REGISTER_RETIRED)
        return ERR_STALE;
    if (known->state == REGISTER_OPEN)
        return ERR_BUSY; /* the acceptors have changed since the value that was known */
    if (succession->sealed_id != known->id) {
        succession->sealed_id = known->id;
        succession->wait_end_ns = io_now_ns(io) + REGISTER_WAIT_NS;
    }
    return ERR_WOULD_BLOCK;
}
