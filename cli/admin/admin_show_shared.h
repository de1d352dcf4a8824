/* What `shale admin` says about drives that are directories of one file system. */
#pragma once
#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* The drives for data on the file system of list[index], at least 1. `list` is `drives` or `others`
 * of GET /drives. */
uint64_t admin_count_sharers(const json_t *list, size_t index);

/* The line "shared" of the status, if any file system has several drives. `drives` is the response
 * to GET /drives, and `redundancy` that field of GET /cluster. */
void admin_show_shared(const json_t *drives, const json_t *redundancy, FILE *out);
