/* See pack_policy.h. */
#include "pack_policy.h"

enum { PACK_FLAGS_VERSION = 1, SHARDING_VOTERS_MIN = 3 };

void pack_flags_walk(struct codec *codec, struct pack_flags *flags)
{
    codec_version(codec, PACK_FLAGS_VERSION);
    CODEC_NUMBER(codec, flags->mode, PACK_MODE_NEVER);
    CODEC_NUMBER(codec, flags->delay_s, UINT32_MAX);
    if (flags->delay_s == 0)
        codec_fail(codec);
}

struct pack_flags pack_flags_merge(struct pack_flags a, struct pack_flags b)
{
    bool follows_b = b.mode == PACK_MODE_NEVER || a.mode == PACK_MODE_ALWAYS;
    return (struct pack_flags){.mode = follows_b ? b.mode : a.mode,
                               .delay_s = a.delay_s > b.delay_s ? a.delay_s : b.delay_s};
}

const char *pack_mode_text(enum pack_mode mode)
{
    return mode == PACK_MODE_ALWAYS ? "always" : mode == PACK_MODE_NEVER ? "never" : "auto";
}

static bool is_at_least(struct tolerance a, struct tolerance b)
{
    return a.drives >= b.drives && a.hosts >= b.hosts && a.zones >= b.zones;
}

/* The target counts too, or an outage of a replica would lower the requirement. */
static bool matches_metadata(struct tolerance tolerance, const struct assessment *metadata)
{
    return metadata->known && is_at_least(tolerance, metadata->target) &&
           is_at_least(tolerance, metadata->tolerates);
}

enum packing_state pack_policy_state(const struct pack_facts *facts)
{
    uint32_t data_shards = facts->profile.data_shards;
    if (facts->mode == PACK_MODE_NEVER)
        return PACKING_INACTIVE;
    if (facts->paused)
        return PACKING_PAUSED;
    if (facts->mode == PACK_MODE_ALWAYS)
        return PACKING_ACTIVE;
    if (data_shards + facts->profile.parity_shards >= data_shards * facts->voters)
        return PACKING_NO_SAVING;
    if (!matches_metadata(facts->data_target, &facts->metadata))
        return PACKING_LESS_TOLERANT;
    return PACKING_ACTIVE;
}

bool pack_policy_shards(const struct pack_facts *facts)
{
    struct pack_facts resumed = *facts;
    resumed.paused = false;
    return pack_policy_state(&resumed) == PACKING_ACTIVE && !facts->has_backups &&
           facts->voters >= SHARDING_VOTERS_MIN &&
           matches_metadata(facts->data_target, &facts->metadata);
}

bool pack_policy_repacks(enum packing_state state)
{
    return state != PACKING_INACTIVE && state != PACKING_PAUSED;
}

bool pack_policy_accepts(const struct pack_facts *facts, const struct assessment *block,
                         bool has_inline)
{
    enum packing_state state = pack_policy_state(facts);
    if (assessment_state(block) != REDUNDANCY_OK)
        return false;
    if (!has_inline)
        return pack_policy_repacks(state);
    return state == PACKING_ACTIVE && (facts->mode == PACK_MODE_ALWAYS ||
                                       matches_metadata(block->tolerates, &facts->metadata));
}

const char *packing_state_text(enum packing_state state)
{
    switch (state) {
    case PACKING_INACTIVE:
        break;
    case PACKING_ACTIVE:
        return "small objects are packed into blocks";
    case PACKING_PAUSED:
        return "packing is paused; use `shale admin rebalance resume` to continue";
    case PACKING_NO_SAVING:
        return "small objects stay in the metadata, because blocks would not take less space";
    case PACKING_LESS_TOLERANT:
        return "small objects stay in the metadata, because blocks tolerate fewer failures; raise "
               "the redundancy, or use --pack always";
    }
    return "this host does not pack small objects";
}
