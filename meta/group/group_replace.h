/* The side of meta/replacement.h that builds the replacement. */
#pragma once
#include "group_survey.h"
#include "kv/kv.h"
#include "meta/replacement.h"

/* Where the replacement for `directory` is built. The caller frees the result. */
char *group_replacement_path(const char *directory);
/* Put the complete replica from that path in `directory`, durably. What was there is kept under
 * `word`: ASIDE_OLD, ASIDE_SUPERSEDED or, if both have the same id, ASIDE_REMOVED. */
enum err group_replace(struct io *io, struct kv_provider *kv, const char *directory,
                       const char *word);
