/* How many reads and writes of keys a group serves, and where its load divides in two.
 *
 * A host counts what its own replicas do: the reads that they answer, and the writes that they
 * append as the leader. It samples one operation in eight, and keeps a few of the sampled keys for
 * each period of five seconds. */
#pragma once
#include "base/codec.h"
#include "meta/key_range.h"
#include "query.h"

struct meta_group;

enum { LOAD_PERIOD_S = 5, LOAD_PERIODS = 2, LOAD_SAMPLES_MAX = 48 };

struct load_period {
    uint64_t operations;
    uint32_t count;
    struct key_bound samples[LOAD_SAMPLES_MAX]; /* drawn uniformly from the operations */
};
/* The last complete periods of one host. */
struct host_load {
    struct load_period periods[LOAD_PERIODS];
};
void host_load_walk(struct codec *codec, struct host_load *load);

/* The position inside `range` that divides the load most evenly. It must leave a good share on each
 * side in every period, which rules out a single hot key and keys that only ascend.
 * ERR_NOT_FOUND. */
enum err load_split_point(const struct host_load *loads, uint32_t count,
                          const struct key_range *range, struct key_bound *out_position);

/* --- counting; from any reactor --- */

struct load_meter;
struct load_meter *load_meter_new(unsigned reactor_count);
/* Accepts NULL. */
void load_meter_free(struct load_meter *meter);
/* These accept NULL, for a group that does not count. Operations without a key are ignored. */
void load_meter_note_query(struct io *io, struct load_meter *meter, const struct query_type *type,
                           const void *query);
void load_meter_note_command(struct io *io, struct load_meter *meter, struct slice command);
/* Forget everything, after a split has taken keys away. */
void load_meter_reset(struct load_meter *meter);
void load_meter_read(struct io *io, struct load_meter *meter, bool with_samples,
                     struct host_load *out_load);
