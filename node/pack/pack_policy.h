/* Whether small objects may leave the metadata, which holds their only other copy (I86). Pure. */
#pragma once
#include "base/codec.h"
#include "pack_options.h"
#include "storaged/server.h"
#include "storaged/tolerance.h"

/* What a host publishes (SETTING_PACK_FLAGS). */
struct pack_flags {
    enum pack_mode mode;
    uint32_t delay_s; /* never 0 */
};
/* Encode or decode; decoding is safe on any bytes. */
void pack_flags_walk(struct codec *codec, struct pack_flags *flags);
/* The more cautious mode (never, then auto, then always) and the longer delay. */
struct pack_flags pack_flags_merge(struct pack_flags a, struct pack_flags b);
/* The value of --pack. */
const char *pack_mode_text(enum pack_mode mode);

/* The numbers are the values of the metric shale_packing_state. */
enum packing_state {
    PACKING_INACTIVE = 0, /* on this host, or --pack never */
    PACKING_ACTIVE = 1,
    PACKING_PAUSED = 2,
    PACKING_NO_SAVING = 3,
    PACKING_LESS_TOLERANT = 4,
};

struct pack_facts {
    enum pack_mode mode;
    bool paused;               /* by `shale admin rebalance pause` */
    struct redundancy profile; /* of new blocks */
    struct tolerance data_target;
    uint32_t voters;
    bool has_backups; /* of the metadata */
    struct assessment metadata;
};

/* Inline objects are packed only in PACKING_ACTIVE. */
enum packing_state pack_policy_state(const struct pack_facts *facts);

/* Whether objects above PACK_BLOCK_BYTES_MIN should be written as blocks instead of inline, because
 * many replicas would each write them three times. They are packed all the same. Never with
 * backups: packing frees such a block, which only the newest backup would keep. */
bool pack_policy_shards(const struct pack_facts *facts);

/* Rewriting a sparse pack takes nothing out of the metadata, so fewer states prevent it. */
bool pack_policy_repacks(enum packing_state state);

/* Whether a block that has been written may become the only copy of its members. `has_inline`: some
 * of them are inline now. */
bool pack_policy_accepts(const struct pack_facts *facts, const struct assessment *block,
                         bool has_inline);

/* A line for the log, with the cause and the remedy. */
const char *packing_state_text(enum packing_state state);
