/* A few keys of the unversioned bucket, and the calls that clients make for them. Each round has
 * keys of its own, which a late request of an earlier one cannot disturb. */
#pragma once
#include "linearizability.h"
#include "sim_site.h"

#define FILES_BUCKET "files"
/* A split here separates the first key of every round from its others. */
#define FILES_BOUND "b"

enum { ROUND_KEYS = 3 };

struct round {
    struct sim_site *site; /* of its latest calls */
    unsigned number;
    struct history history;
    unsigned unknown_count, token_count;
    uint32_t sizes[ROUND_KEYS]; /* a guess */
    uint64_t ended_ms;          /* 0: its calls go on */
    bool is_doubted;            /* a recovery may have lost any of them */
    bool may_be_undone; /* its site was replaced as the primary before it had sent all deletions */
    /* After a forced promotion, one write at the new primary, which may lack some of the history
     * and is therefore not in it. */
    bool has_rival;
    struct call rival;
};

/* Send an append, a rename, a put or a deletion, and complete `call` with its value, times and
 * status. Returns false if it was refused without any effect. */
bool round_write(struct io *io, struct round *round, struct sim_site *site, struct call *call);
/* Add a call to the history. */
void round_record(struct round *round, struct call call);
/* Read a key at the round's site, and record it if that succeeds. */
void round_try_read(struct io *io, struct round *round, unsigned key);
/* Read a key of the bucket or of a snapshot's alias, until that succeeds. Its bytes must be those
 * of the round's writes, each at its offset. */
struct call round_read(struct io *io, const struct round *round, struct sim_site *site,
                       const char *bucket, unsigned key);
/* End the process with the round's calls. */
_Noreturn void round_fail(const struct round *round, const char *violation);
