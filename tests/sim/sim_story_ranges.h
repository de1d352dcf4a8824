/* Key ranges in scripted stories (sim_story.h). The keys are those of /bucket. */
#pragma once
#include "meta/ranges.h"
#include "sim_story.h"

/* Split at this key, and wait until the parent and the child have completed the split. */
void split_at(struct host *host, const char *key);
/* Only record the split. */
void begin_split_at(struct host *host, const char *key);
/* The group that the directory names for the key. */
uint64_t group_of_key(struct host *host, const char *key);
/* Of the directory. */
uint32_t count_ranges(struct host *host);
/* Wait until every range has its voters. */
void settle_ranges(struct host *host);
/* Advance the splits until the directory has so many ranges. */
void wait_for_ranges(struct host *host, uint32_t count);
/* Recover the range of this key, which has no majority, from what the host finds. */
void recover_range_of(struct host *host, const char *key);
/* Wait until the host has set aside so many replicas of key ranges, and no more. */
void wait_until_aside(struct host *host, unsigned count);
/* For `on`: destroy the replicas of all key ranges on the first drive. */
enum err remove_ranges(struct io *io, struct host *host, void *argument);
