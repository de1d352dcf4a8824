/* The client behind a reverse proxy, from Forwarded (RFC 7239) or X-Forwarded-For and
 * X-Forwarded-Proto. Pure functions.
 *
 * Each proxy appends the address of its own peer, so a list is reliable only from its right end up
 * to the first address that is not a trusted proxy. That address is the client. Whatever lies to
 * its left came from the client and is never parsed.
 *
 * A proxy usually sets one header family and passes the other through, and nothing in a request
 * says which is which. If both are present they must therefore agree: a client that forges the
 * other family can get its request rejected, but cannot change the result. */
#pragma once
#include "base/err.h"
#include "base/slice.h"
#include "s3/head.h"

enum {
    TRUSTED_PROXIES_MAX = 128,
    FORWARDED_PEER_BYTES = 56, /* "[IPv6]:65535" and a NUL */
};

enum forwarded_header {
    FORWARDED_STANDARD = 1 << 0,
    FORWARDED_X_FOR = 1 << 1,
    FORWARDED_X_PROTO = 1 << 2,
};

/* All zero: no proxy is trusted. */
struct trusted_proxies {
    struct address_range {
        uint8_t address[16]; /* IPv4 is stored as ::ffff:a.b.c.d */
        uint8_t prefix_bits;
    } ranges[TRUSTED_PROXIES_MAX];
    uint32_t range_count;
    unsigned ignored_headers; /* set of enum forwarded_header that the proxies do not write */
};

/* Add a comma-separated list of addresses and CIDR ranges. ERR_INVALID: *out_item is the malformed
 * item. ERR_LIMIT: more than TRUSTED_PROXIES_MAX. `proxies` is unchanged after an error. */
enum err trusted_proxies_add(struct trusted_proxies *proxies, struct slice list,
                             struct slice *out_item);
/* Read only the headers named in a comma-separated list. ERR_INVALID: an unknown name, or none of
 * them carries an address. */
enum err trusted_proxies_set_headers(struct trusted_proxies *proxies, struct slice list);
/* Whether `peer`, "ADDRESS:PORT" or "[ADDRESS]:PORT", is a trusted proxy. */
bool trusted_proxies_contain(const struct trusted_proxies *proxies, struct slice peer);

/* Whether such a peer has a loopback address. */
bool peer_is_loopback(struct slice peer);

struct forwarded_client {
    /* In the form of exchange.peer, with port 0 if the proxy reports none. "unknown:0" if the proxy
     * withholds the address, so that the client never inherits the proxy's privileges. */
    char peer[FORWARDED_PEER_BYTES];
    bool tls; /* true only if the proxy reports https */
};

/* Identify the client of a request that arrived from `peer`.
 * ERR_NOT_FOUND: `peer` is not trusted or reports no client; the connection's values apply.
 * ERR_INVALID: the part that trusted proxies wrote is malformed.
 * ERR_MISMATCH: the two header families disagree. */
enum err forwarded_find_client(const struct trusted_proxies *proxies, struct slice peer,
                               const struct s3_head *head, struct forwarded_client *out_client);

#define FORWARDED_REAL_IP "x-real-ip"

struct forwarded_claims {
    char text[512];
};
/* Every hop of X-Forwarded-For, X-Real-IP and Forwarded in this order, without ports and separated
 * by commas, or "unknown" if they exceed `room`. The first is the client's address as MinIO reads
 * it. Anybody can forge them, so they may only restrict what a request can do. */
struct slice forwarded_claimed_addresses(const struct s3_head *head, struct forwarded_claims *room);
