/* What is known to keep a server from starting before anything was touched: limits, credentials,
 * addresses, certificates. Called before the runtime runs. */
#pragma once
#include "options.h"

struct recent_log;

/* An error is logged with what to do. */
struct preflight_check {
    const char *name;
    enum err (*run)(const struct server_options *options);
};
enum { PREFLIGHT_CHECKS = 6 };
extern const struct preflight_check preflight_checks[PREFLIGHT_CHECKS];

/* All of them. On an error one line on standard error, and in `log`, says what is wrong and what to
 * do. */
enum err preflight(const struct server_options *options, struct recent_log *log);
/* The number of open files that the minimum limit allows for the drives. */
uint32_t preflight_drive_files(const struct server_options *options);
