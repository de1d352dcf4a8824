/* The replicas of key ranges that recoveries have set aside, for the operator. Each drive that has
 * some has one setting of the kind SETTING_SUPERSEDED_RANGES. */
#pragma once
#include "base/codec.h"
#include "meta/settings.h"

struct superseded_ranges {
    uint64_t host;
    uint32_t count;
    char directory[512]; /* DIR/ranges */
    char names[3500];    /* as many as fit, each followed by a slash */
};
/* In both directions. Safe on any bytes. */
void superseded_ranges_walk(struct codec *codec, struct superseded_ranges *row);

/* Update the setting of the drive whose root replica would be in `directory` (DIR/meta). */
enum err meta_superseded_report(struct io *io, struct meta_client *client, const char *directory,
                                const struct drive_id *drive, uint64_t host);
