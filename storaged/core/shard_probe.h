/* Asking the indexes of drives about many shards at once. No record is read. */
#pragma once
#include "storage.h"

/* The RPC kind: a count and so many wire_shard, returns one enum shard_presence for each. */
enum { WIRE_PROBE = 0x244 };

enum shard_presence { SHARD_UNKNOWN, SHARD_PRESENT, SHARD_ABSENT };

struct shard_probe {
    struct target *target;
    struct shard_wanted wanted;
    uint8_t *out_presence; /* left as it is if the drive does not respond in time */
};

/* Ask all drives in parallel. Reorders the probes. All targets are stand-ins, or none. */
void shard_probes_run(struct io *io, struct shard_probe *probes, uint32_t count);

/* Append the response to WIRE_PROBE. */
enum err shard_probes_serve(struct io *io, struct storage *storage, struct slice request,
                            struct bytes *out);
