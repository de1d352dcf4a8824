/* Reads for the collector, besides those of state.h. */
#pragma once
#include "state.h"

/* The position of the job that COMMAND_EXPAND would advance; 0: there is none. Needs a lane. */
enum err state_first_job(struct lane *lane, struct state *state, uint64_t *out_position);
