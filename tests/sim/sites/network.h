/* HTTP between the sites. Each request becomes an exchange at a ready host of the other site. */
#pragma once
#include "gateway/http_transport.h"
#include "sim_site.h"

/* Of the requests of one site. */
enum route_state {
    ROUTE_OPEN,
    ROUTE_DOWN,  /* connections are refused */
    ROUTE_HUNG,  /* requests neither arrive nor end */
    ROUTE_DEAF,  /* they arrive, but no response returns */
    ROUTE_LOSSY, /* some are cut, delayed, duplicated or lose their response */
    ROUTE_STATES,
};

struct network {
    enum route_state routes[SITES];
    unsigned bytes_per_ms;  /* of each request; 0: no limit */
    bool keeps_duplicates;  /* those that wait for the sites to converge */
    unsigned courier_count; /* requests on their way */
    /* As sent by the sites, without the network's duplicates. */
    uint64_t change_count, data_bytes;
};

/* For the hosts of this site. It runs on their machines. */
struct http_transport network_transport(struct sim_site *site);
void network_set_route(struct sim_site *from, enum route_state state);
/* The same in both directions. */
void network_set_routes(struct run *run, enum route_state state);
/* Deliver the duplicates that were kept, and wait until no request is on its way. */
void network_drain(struct io *io, struct run *run);
