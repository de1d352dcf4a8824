/* What would become unavailable if certain hosts stopped now. Unlike a tolerance, which is the
 * worst case over all hosts, this is about given ones. It uses no cached result (I320). On reactor
 * 0 of a process in a cluster. */
#pragma once
#include "storaged/server.h"
#include "storaged/tolerance.h"

struct impact_hosts {
    uint32_t count;
    struct impact_host {
        uint64_t id;
        bool stops;    /* set by the caller, like `id` */
        bool responds; /* set by impact_poll */
        /* It stays, and stopping it too would cost something that is available or can become so.
         * Redundancy that the layout never offers is left out: waiting would not bring it. */
        bool is_needed;
    } of[META_HOSTS_MAX]; /* all members */
};

enum impact { IMPACT_NONE, IMPACT_UNAVAILABLE, IMPACT_ALREADY_UNAVAILABLE, IMPACTS };

/* NULL: not a member. */
struct impact_host *impact_find(struct impact_hosts *hosts, uint64_t id);

/* Whether a drive of this host, such as one with a rebuilt index, has yet to find out whether it
 * lacks shards. */
bool impact_awaits_inventory(struct io *io, const struct storage *storage);

/* Ask every member for the state of its drives, and wait a few seconds at most. */
enum err impact_poll(struct io *io, struct storage *storage, struct impact_hosts *hosts);

/* The impact on something that needs `needed` of its fragments. Sets `is_needed`. Pure. */
enum impact impact_of(struct impact_hosts *hosts, const struct fragment *fragments, uint32_t count,
                      uint32_t needed);

struct storage_impact {
    bool reads[IMPACTS];  /* whether some live block has this impact */
    bool writes[IMPACTS]; /* the same for the new blocks of some storage class in use */
    bool is_degraded;     /* a block that would become unreadable lacks shards already */
    /* A bit for each storage class in which a block that is written before the stop could become
     * unreadable. */
    uint64_t exposed_classes;
};
/* After impact_poll. Sets `is_needed`. Errors as audit_open. */
enum err storage_impact(struct io *io, struct storage *storage, struct impact_hosts *hosts,
                        struct storage_impact *out_impact);
