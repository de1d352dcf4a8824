/* See root_lease.h. */
#include "root_lease.h"

#include "meta/settings.h"
#include "runtime/boot_clock.h"

static_assert((int)REGISTER_BYTES_MAX <= (int)META_SETTING_BYTES_MAX);
#define CALL_NS (3 * IO_NS_PER_S)
/* An acceptor that cannot write refuses every renewal. */
#define REFUSAL_INTERVAL_NS (10 * IO_NS_PER_S)

/* --- the record --- */

static void take_record(struct root_lease *lease, const struct register_record *record)
{
    const struct register_info *info = &record->info;
    lease->record = *record;
    lease->is_closed &= info->id == lease->current.id;
    if (info->id == 0 || info->id != lease->current.id ||
        info->value.sequence > lease->current.value.sequence)
        lease->current = *info;
}

enum err root_lease_load(struct io *io, struct root_lease *lease, uint64_t *out_end_ns)
{
    AUTO_VALUE(bytes) row = {.max = META_SETTING_BYTES_MAX};
    struct register_record record = {0};
    uint64_t asked_ns = boot_clock_ns(io);
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err = meta_setting_find(io, lease->meta, SETTING_REGISTER, 0, &row);
    (void)io_set_deadline(io, former_ns);
    if (err != ERR_NOT_FOUND) {
        TRY(err);
        struct codec codec = codec_reader(bytes_slice(&row));
        register_record_walk(&codec, &record);
        TRY(codec_finish(&codec, "register record"));
    }
    lease->has_row = err == OK;
    take_record(lease, &record);
    *out_end_ns = record.info.id == 0 ? asked_ns + REGISTER_LEASE_NS : 0;
    return OK;
}

static void encode_record(struct register_record record, struct bytes *out)
{
    struct codec codec = codec_writer(out);
    register_record_walk(&codec, &record);
    assert(!out->overflow);
}

enum err root_lease_store(struct io *io, struct root_lease *lease,
                          const struct register_record *record)
{
    AUTO_VALUE(bytes) before = {.max = REGISTER_BYTES_MAX};
    AUTO_VALUE(bytes) after = {.max = REGISTER_BYTES_MAX};
    if (lease->has_row)
        encode_record(lease->record, &before);
    encode_record(*record, &after);
    struct slice expected = bytes_slice(&before);
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err =
        meta_setting_put(io, lease->meta, SETTING_REGISTER, 0, &expected, bytes_slice(&after));
    (void)io_set_deadline(io, former_ns);
    TRY(err);
    lease->has_row = true;
    take_record(lease, record);
    return OK;
}

enum err root_lease_drop(struct io *io, struct root_lease *lease, uint64_t generation)
{
    if (generation < lease->record.info.generation)
        generation = lease->record.info.generation;
    struct register_record none = {
        .info = {.generation = generation + 1, .value = {.incarnation = lease->incarnation}}};
    return root_lease_store(io, lease, &none);
}

/* --- the lease --- */

static bool is_ours(const struct root_lease *lease, enum register_state state)
{
    const struct register_value *value = &lease->current.value;
    return value->incarnation == lease->incarnation && value->state == state;
}

static bool is_predecessors(const struct root_lease *lease)
{
    return succession_may_replace(&lease->succession, lease->current.value.incarnation);
}

/* A seal is never withdrawn, and the register never returns to an incarnation. */
static enum err read_register(struct io *io, struct root_lease *lease)
{
    TRY(proposer_change(io, lease->proposer, &lease->current.value, NULL));
    lease->is_closed = !is_ours(lease, REGISTER_OPEN);
    return OK;
}

static enum err renew_known(struct io *io, struct root_lease *lease, uint64_t *out_end_ns)
{
    if (!is_ours(lease, REGISTER_OPEN))
        return ERR_STALE;
    return proposer_renew(io, lease->proposer, &lease->current.value, out_end_ns);
}

static enum err renew(struct io *io, struct root_lease *lease, uint64_t *out_end_ns)
{
    enum err err = renew_known(io, lease, out_end_ns);
    bool is_outdated = err == ERR_STALE || proposer_was_refused(lease->proposer);
    if (lease->is_closed || !is_outdated)
        return err;
    if (err != OK) {
        TRY(read_register(io, lease));
        return renew_known(io, lease, out_end_ns);
    }
    if (lease->round_ns == 0 || io_now_ns(io) >= lease->round_ns + REFUSAL_INTERVAL_NS) {
        lease->round_ns = io_now_ns(io);
        (void)read_register(io, lease); /* the lease stands either way */
    }
    return OK;
}

/* A recovered or restored replica can predate the register that its incarnation has taken over, or
 * the end of the register that it names. */
static enum err load_current(struct io *io, struct root_lease *lease,
                             const struct register_info *own, uint64_t *out_end_ns)
{
    const struct register_info *recorded = &lease->record.info;
    TRY(root_lease_load(io, lease, out_end_ns));
    if (recorded->value.incarnation == lease->incarnation)
        return OK;
    if (own->id == 0 && recorded->id != 0 && own->generation > recorded->generation) {
        TRY(root_lease_drop(io, lease, own->generation));
        return root_lease_load(io, lease, out_end_ns);
    }
    if (own->id == 0 || own->value.incarnation != lease->incarnation)
        return OK;
    return root_lease_store(io, lease, &(struct register_record){.info = *own});
}

/* This incarnation has started without a takeover (takeover.h), on a host whose drives did not name
 * the register yet. It has had no lease, so it can still take its turn. */
static enum lease_obstacle succeed(struct io *io, struct root_lease *lease)
{
    struct succession *succession = &lease->succession;
    if (io_now_ns(io) < succession->wait_end_ns)
        return LEASE_OBSTACLE_SEALED;
    succession->known = lease->current.value;
    enum err err = succession_step(io, succession, lease->proposer);
    lease->current.value = succession->known;
    if (err == OK)
        return LEASE_OBSTACLE_NONE;
    if (err == ERR_WOULD_BLOCK)
        return LEASE_OBSTACLE_SEALED;
    lease->is_closed = err == ERR_EXISTS || err == ERR_STALE;
    return lease->is_closed ? LEASE_OBSTACLE_SUPERSEDED : LEASE_OBSTACLE_NO_QUORUM;
}

enum lease_obstacle root_lease_renew(struct io *io, struct root_lease *lease,
                                     const struct register_info *own, uint64_t *out_end_ns)
{
    if (load_current(io, lease, own, out_end_ns) != OK)
        return LEASE_OBSTACLE_NO_LEADER;
    if (lease->current.id == 0)
        return LEASE_OBSTACLE_NONE;
    if (!lease->is_closed && is_predecessors(lease)) {
        enum lease_obstacle obstacle = succeed(io, lease);
        if (obstacle != LEASE_OBSTACLE_NONE)
            return obstacle;
    }
    if (renew(io, lease, out_end_ns) == OK)
        return LEASE_OBSTACLE_NONE;
    if (!lease->is_closed)
        return LEASE_OBSTACLE_NO_QUORUM;
    if (!is_ours(lease, REGISTER_RETIRED))
        return is_ours(lease, REGISTER_SEALED) ? LEASE_OBSTACLE_SEALED : LEASE_OBSTACLE_SUPERSEDED;
    *out_end_ns = boot_clock_ns(io) + REGISTER_LEASE_NS;
    return root_lease_drop(io, lease, 0) == OK ? LEASE_OBSTACLE_NONE : LEASE_OBSTACLE_NO_LEADER;
}
