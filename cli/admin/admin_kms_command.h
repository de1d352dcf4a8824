/* `shale admin kms`. Each command returns the exit status. */
#pragma once
#include "admin_ask.h"

/* `kms [status]`: 0 only if every host has its keys and nothing remains to be rewrapped. */
int admin_kms_status(struct admin_run *run);
/* `kms key ACTION [NAME] [force]` */
int admin_kms_key(struct admin_run *run);
/* `kms rewrap [force]` */
int admin_kms_rewrap(struct admin_run *run);
/* `kms generate [NAME]`, which contacts no server. */
int admin_kms_generate(struct admin_run *run);

/* The line of `shale admin status` for a response to GET /kms. Prints nothing for NULL, or while
 * encryption is unused. Returns ADMIN_CARE if an operator must act. */
int admin_kms_summarize(const json_t *answer, FILE *out);
