/* Which blocks the readers of all hosts still need (I27).
 *
 * A reader's guard (storaged/client.h) protects every block while it looks its object up, and only
 * its own blocks afterwards. So the collector first waits for the lookups that were under way when
 * it learned that some blocks are unwanted, which is brief, and then asks which of them are pinned.
 * Later lookups cannot find those blocks. Guards are told apart by the epoch at which they began.
 *
 * The readers of a gateway count for as long as it is registered (I80). One that registers after
 * the collector has listed the gateways begins only later lookups.
 *
 * All functions run on the home reactor. */
#pragma once
#include "storage.h"
#include "wire.h"

enum readers_state {
    READERS_SEARCHING = 0, /* some may not know their blocks yet */
    READERS_PINNING,
    READERS_ENDED,
};

/* The guards that were held at one moment, on this host (the first entry), on the others and on
 * the gateways. */
struct readers {
    uint32_t count;
    struct readers_of_host {
        uint64_t host;  /* 0: this one */
        uint64_t epoch; /* of that host's later guards; 0: it has not answered yet */
        enum readers_state state;
    } of[1 + META_HOSTS_MAX + META_GATEWAYS_MAX];
};

/* Wait until every guard held now has been narrowed, has ended or has expired, or its host has been
 * offline for too long to read. ERR_CANCELED: the storage stops. Other errors: meta/client.h. */
enum err readers_await(struct io *io, struct storage *storage, struct readers *out_readers);
/* After readers_await: set out_pinned[i] to whether one of these readers may still read the records
 * with the physical id blocks[i]. count is at most WIRE_KEYS_MAX. While a host with readers does
 * not answer, all are pinned. */
void readers_find_pinned(struct io *io, struct storage *storage, struct readers *readers,
                         const struct block_id *blocks, uint32_t count, bool *out_pinned);

/* True if a guard of this host from before `epoch` may still read a block of the range. */
bool readers_need_range(struct io *io, struct storage *storage, uint64_t epoch,
                        struct volume_range range);

/* Answer WIRE_PINS for the guards of this host. */
void readers_answer(struct io *io, struct storage *storage, const struct wire_pins *question,
                    struct wire_pinned *out_answer);
