/* The process of `shale server`, or of one of its roles. */
#pragma once
#include "options.h"

enum { SERVER_EXIT_REMOVED = 3 };

/* Runs until SIGTERM or SIGINT; returns the exit status: 0 after an orderly end, 1 after a
 * failure that was logged, or SERVER_EXIT_REMOVED. */
int server_main(const struct server_options *options);
