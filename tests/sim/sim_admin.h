/* Requests to the admin API of a simulated host, as an administrator. */
#pragma once
#include "sim_admin_call.h"
#include "sim_cluster.h"

/* Advance the simulator until the host has responded. Not from a fiber. */
struct admin_response admin_request(struct host *host, const char *method, const char *target);
