/* The hosts of the cluster as one of them knows them. Pure.
 *
 * Every host keeps the table on its drives, so that it finds the others after a restart, also when
 * all of them changed their addresses but one. Each host alone changes its own entry, so two tables
 * merge to what is newest about each. */
#pragma once
#include "base/codec.h"
#include "cluster/host_list.h"

enum {
    HOST_KEY_BYTES = 32, /* Ed25519 */
    CLUSTER_ID_BYTES = 16,
    MEMBER_STARTS_STEP = 256, /* by which a running host advances its count; a start adds 1 */
};

/* Zeros: of no cluster yet. */
static inline bool cluster_id_is_set(const uint8_t cluster_id[CLUSTER_ID_BYTES])
{
    static const uint8_t none[CLUSTER_ID_BYTES];
    return memcmp(cluster_id, none, sizeof none) != 0;
}

/* Zeros: a host with --cluster-plain, or a connection without TLS. */
static inline bool host_key_is_set(const uint8_t key[HOST_KEY_BYTES])
{
    static const uint8_t none[HOST_KEY_BYTES];
    return memcmp(key, none, sizeof none) != 0;
}

struct member {
    uint64_t node_id;
    uint8_t key[HOST_KEY_BYTES]; /* public; zeros unless the host requires TLS */
    /* A host that comes back empty is another member in the place of the first one: of those with
     * one seat, the node id of the first, the last one counts (member_precedes). */
    uint64_t seat;
    uint64_t number;
    /* The later pair says what is true now. `starts` are counted on the drives of the host: with
     * fewer they are an older copy. */
    uint64_t starts;
    uint64_t life;    /* random, of that start */
    uint64_t changes; /* of its seat; releases before format version 11 always write 0 */
    char address[HOST_ADDRESS_BYTES_MAX];
};

struct members {
    uint32_t count;
    struct member of[CLUSTER_HOSTS_MAX];
};

struct member *members_find(struct members *members, uint64_t node_id);
struct member *members_find_address(struct members *members, const char *address);
/* NULL: the seat is free. */
struct member *members_find_seat(struct members *members, uint64_t seat);
/* Whether `a` had their common seat before `b`. The first holder precedes all others, whatever
 * its number, until it takes the seat back. */
bool member_precedes(const struct member *a, const struct member *b);
/* Whether a process with this count of starts and this life has missed the start in `known`. */
bool member_supersedes(const struct member *known, uint64_t starts, uint64_t life);
/* Whether a host has started again between these two counts of its starts. */
bool member_has_restarted(uint64_t former_starts, uint64_t starts);
/* True if the entry could be that of a replaced host that has taken its seat back unchecked. */
bool member_is_doubtful(const struct member *member);
/* False if a doubtful entry would evict another host, unless `sender` is a third host that was a
 * member before the entry's seat was taken (I138). */
bool members_trust_claim(struct members *members, const struct member *claim, uint64_t sender);
/* Give a replaced host an unused seat, so that it can be a member beside its replacement. */
void member_leave_seat(struct member *host);
/* Make a replaced host the successor of `holder`, its replacement. */
void member_take_seat_back(struct member *host, const struct member *holder, uint64_t now_ms);
/* True if `host` has replaced another one, which it did at host->number, in milliseconds. */
bool members_is_replacement(const struct members *members, const struct member *host);
/* Seat and number of a host that joins; its node id and address are filled in. */
void members_seat(struct members *members, struct member *host, uint64_t now_ms);
/* Put a host back into its own table, from which an earlier release has dropped it in favour of
 * its replacement. It takes no seat from any other host. */
void members_reseat(struct members *members, struct member *host);
/* Take what is newer about a host, and let it have its seat. `out_changed`: the table did.
 * ERR_LIMIT: there are CLUSTER_HOSTS_MAX others. */
enum err members_put(struct members *members, const struct member *member, bool *out_changed);
/* The entry that members_put would overwrite. NULL: none. */
struct member *members_find_superseded(struct members *members, const struct member *member);
/* Record the entry in a list that has the latest of each node id, whatever their seats. A full list
 * drops the one that was recorded first. */
void members_remember(struct members *history, const struct member *member);
/* Equal for tables with the same entries, in any order. */
uint64_t members_hash(const struct members *members);
void members_walk(struct codec *codec, struct members *members);
