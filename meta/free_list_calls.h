/* The free list of one group; see meta_free_list and meta_free_done, which are the root's. */
#pragma once
#include "calls.h"

/* `is_logical`: return logical ids, which are all that a group without the volume map can do.
 * *out_has_jobs: a job was advanced, and may free more. */
enum err free_list_read(struct io *io, struct meta_client *client, uint64_t group, bool is_logical,
                        uint64_t after, uint32_t max, struct free_page **out_page,
                        bool *out_has_jobs);
enum err free_list_forget(struct io *io, struct meta_client *client, uint64_t group,
                          const uint64_t *positions, uint32_t count);
