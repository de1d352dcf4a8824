/* Encryption keys as the admin API describes them. No function reveals a secret. */
#pragma once
#include "kms/manage.h"
#include "node/node.h"

#include <jansson.h>

/* The response to GET /kms. */
enum err admin_kms_describe(struct io *io, struct node *node, json_t **out_status);
/* One key; with `versions` also each of its versions. */
json_t *admin_kms_describe_key(const struct kms_inventory *inventory, const struct kms_key *key,
                               bool versions);
