/* MinIO's transitions name remote tiers. Shale has none, so each becomes a storage class, and the
 * rule keeps its other actions. */
#pragma once
#include "import_private.h"

/* If the source is MinIO and `root` a lifecycle configuration, put the name of a class in place of
 * each tier. Returns a new object that maps the tiers to those names. */
json_t *tiers_rename(const struct import *import, xmlNode *root);
/* Create the classes that the destination lacks, and report each tier. If the destination refuses
 * a class, it will refuse the rule too. */
enum err tiers_add_classes(struct io *io, struct bucket_job *job, json_t *tiers);
