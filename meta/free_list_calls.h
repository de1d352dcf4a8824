/* The free list of one group; see meta_free_list and meta_free_done, which are the root's. */
#pragma once
#include "calls.h"

/* `is_logical`: return logical ids, which are all that a group without the volume map can do.
 * *out_last_job: for jobs_advance, or 0 if the group has no jobs. */
enum err free_list_read(struct io *io, struct meta_client *client, uint64_t group, bool is_logical,
                        uint64_t after, uint32_t max, struct free_page **out_page,
                        uint64_t *out_last_job);
/* Take at most `steps_max` steps of the jobs that free_list_read has found, and of no later one. */
enum err jobs_advance(struct io *io, struct meta_client *client, uint64_t group, uint64_t last_job,
                      unsigned steps_max);
enum err free_list_forget(struct io *io, struct meta_client *client, uint64_t group,
                          const uint64_t *positions, uint32_t count);
