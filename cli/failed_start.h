/* Tells the other hosts of a cluster why this one has not started, for their status. */
#pragma once
#include "options.h"

/* Call it when no runtime exists any more. Logs nothing, and takes seconds at most. */
void failed_start_report(const struct server_options *options, const char *reason);
