/* What the commands of site.h share. */
#pragma once
#include "site_copy.h"

typedef enum err site_command_fn(struct site_run *run, const void *argument);
/* Run it on the present record, and again if that changes meanwhile. Errors: site.h. */
enum err site_command(struct io *io, struct site *site, site_command_fn *command,
                      const void *argument, char **out_cause);

/* A standby that has just been upgraded from before cuts has no point until its task has made one
 * of its state. Wait a few seconds for that. Errors: meta/client.h. */
enum err site_await_first_point(struct io *io, struct site *site);

/* At a primary. ERR_INVALID, with run->cause: a planned switch cannot begin, even after waiting so
 * long for a problem of the standby to end. */
enum err site_check_switch(struct site_run *run, uint64_t wait_ms);

/* site_pairing.c: the two operations that need no pair. */
site_operation_fn site_serve_identify, site_serve_pair;
