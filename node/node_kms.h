/* Connects the key service to its host. */
#pragma once
#include "node/node.h"

/* Create and start the service. `directories` are those of the drives in service. *out_kms is set
 * even after an error; stop and free it. */
enum err node_kms_start(struct io *io, struct node *node, const struct node_options *options,
                        const char *const *directories, uint32_t directory_count,
                        struct kms **out_kms);
