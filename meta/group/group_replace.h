/* The side of meta/replacement.h that recoveries and restores use. */
#pragma once
#include "group_survey.h"
#include "kv/kv.h"
#include "meta/replacement.h"

/* Where the replacement for `directory` is built. The caller frees the result. */
char *group_replacement_path(const char *directory);
/* Put the complete replica `id` from that path in the place of `place`, durably. What was there is
 * kept as by group_put_aside. */
enum err group_replace(struct io *io, struct kv_provider *kv, const struct survey_replica *place,
                       uint64_t id);
