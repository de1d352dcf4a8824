/* What `shale admin` prints for --dry-run. */
#pragma once
#include <jansson.h>
#include <stdio.h>

/* Print the "estimate" object of a response: the cluster before and after the change, and the bytes
 * to write. Returns 1, after printing the reason, if the change would be refused; otherwise 0. */
int admin_show_estimate(const json_t *estimate, FILE *out);
