/* Requests to the admin API of a simulated host, as an administrator. */
#pragma once
#include "sim_cluster.h"

#include <jansson.h>

struct admin_response {
    unsigned status; /* 0: the host did not respond */
    json_t *body;    /* owned; NULL unless it is JSON */
};
void admin_response_deinit(struct admin_response *response);

/* Advance the simulator until the host has responded. Not from a fiber. */
struct admin_response admin_request(struct host *host, const char *method, const char *target);
