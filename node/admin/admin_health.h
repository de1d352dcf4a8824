/* Assessments (storaged/tolerance.h) for the admin listener: of objects, and in JSON. */
#pragma once
#include "node/health.h"
#include "storaged/audit.h"
#include <jansson.h>

/* {"state", "tolerates", "target", "next_step"}; `advice` may be NULL. */
json_t *admin_describe_assessment(const struct assessment *assessment, const char *advice);

/* {"state", "data", "metadata"}. `is_inline`: the data is an object inside the metadata. */
json_t *admin_describe_health(const struct node_health *health, bool is_inline);

/* Called for each block of an object, in order. */
typedef void admin_block_fn(void *context, const struct extent *extent,
                            const struct block_audit *block);

/* The worst block of the object, or the metadata if the object is stored inline.
 * ERR_STALE or ERR_NOT_FOUND: the object was deleted meanwhile. */
enum err admin_assess_object(struct io *io, struct node *node, const struct audit *audit,
                             const struct object *object, admin_block_fn *fn, void *context,
                             struct assessment *out_worst);
