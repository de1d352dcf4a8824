/* See state_removal.h. */
#include "state_removal.h"

#include "apply.h"
#include "base/array.h"
#include "base/mem.h"
#include "meta/features.h"
#include "read.h"
#include "state_recovery.h"
#include "state_split.h"

#include <assert.h>
#include <inttypes.h>

enum { REMOVAL_VERSION = 1, NUMBERS_BYTES_MAX = 32 };
static_assert(NUMBERS_BYTES_MAX +
                  META_LEAVING_MAX * (NUMBERS_BYTES_MAX + META_HOST_ADDRESS_BYTES) <=
              META_SETTING_BYTES_MAX);

/* --- encodings --- */

static void walk_host(struct codec *codec, struct departing_host *host)
{
    codec_u64(codec, &host->id);
    codec_u64(codec, &host->seat);
    codec_number(codec, &host->number, UINT64_MAX);
    codec_text(codec, host->address, sizeof host->address);
}

void host_removals_walk(struct codec *codec, struct host_removals *removals)
{
    codec_version(codec, REMOVAL_VERSION);
    codec_number(codec, &removals->generation, UINT64_MAX);
    codec_number(codec, &removals->removed_count, UINT64_MAX);
    codec_count(codec, &removals->count, META_LEAVING_MAX, 2 * sizeof(uint64_t));
    for (uint32_t i = 0; i < removals->count; i++) {
        walk_host(codec, &removals->of[i].host);
        CODEC_NUMBER(codec, removals->of[i].stopping, 1);
        CODEC_NUMBER(codec, removals->of[i].lowers_parity, 1);
    }
}

static void walk_tombstone(struct codec *codec, struct host_tombstone *tombstone)
{
    codec_version(codec, REMOVAL_VERSION);
    walk_host(codec, &tombstone->host);
    codec_number(codec, &tombstone->sequence, UINT64_MAX);
}

void host_removals_encode(const struct host_removals *removals, struct bytes *out)
{
    struct host_removals copy = *removals;
    struct codec codec = codec_writer(out);
    if (copy.generation > 0)
        host_removals_walk(&codec, &copy);
}

static enum err removals_row_decode(struct slice row, struct host_removals *out_removals)
{
    struct slice value;
    TRY(bytes_row_decode(row, &value));
    struct codec codec = codec_reader(value);
    host_removals_walk(&codec, out_removals);
    return codec_finish(&codec, "host removals");
}

enum err host_tombstone_decode(struct slice value, struct host_tombstone *out_tombstone)
{
    struct codec codec = codec_reader(value);
    walk_tombstone(&codec, out_tombstone);
    return codec_finish(&codec, "host tombstone");
}

const struct leaving_host *host_removals_find(const struct host_removals *removals, uint64_t host)
{
    for (uint32_t i = 0; i < removals->count; i++) {
        if (removals->of[i].host.id == host)
            return &removals->of[i];
    }
    return NULL;
}

static struct row_key removals_key(void)
{
    return row_key_2(TABLE_SETTING, SETTING_HOST_REMOVALS, 0);
}

static struct row_key drive_key(const struct drive_id *drive)
{
    return row_key_bytes(TABLE_DRIVE, slice_of(drive->bytes, sizeof drive->bytes));
}

/* --- sets of drives --- */

struct drive_set {
    struct drive_id *ids;
    uint32_t count, capacity;
};

static void drive_set_deinit(struct drive_set *set)
{
    mem_free(set->ids);
}

static void drive_set_add(struct drive_set *set, const uint8_t *id)
{
    ARRAY_GROW(set->ids, set->count, set->capacity);
    memcpy(set->ids[set->count++].bytes, id, sizeof set->ids->bytes);
}

static bool volume_uses(const struct volume *volume, const struct drive_set *drives)
{
    unsigned slots = (unsigned)volume->data_shards + volume->parity_shards;
    for (unsigned slot = 0; volume->state != VOLUME_RETIRED && slot < slots; slot++) {
        bool moves = (volume->repair.slots >> slot & 1) != 0;
        for (uint32_t i = 0; i < drives->count; i++) {
            if (drive_id_equal(&volume->slots[slot], &drives->ids[i]) ||
                (moves && drive_id_equal(&volume->repair.drives[slot], &drives->ids[i])))
                return true;
        }
    }
    return false;
}

/* --- applying --- */

static enum err removals_read(struct change *change, struct host_removals *out_removals)
{
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = removals_key();
    *out_removals = (struct host_removals){0};
    enum err err = change_get(change, &key, &row);
    if (err == OK)
        err = change_check(change, removals_row_decode(bytes_slice(&row), out_removals));
    return err == ERR_NOT_FOUND ? OK : err;
}

static void removals_write(struct change *change, struct host_removals *removals)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct row_key key = removals_key();
    removals->generation++;
    host_removals_encode(removals, &value);
    CHANGE_WRITE(change, &key, bytes_row, bytes_slice(&value));
}

static enum err drive_read(struct change *change, const struct drive_id *drive,
                           struct drive_row *out_row)
{
    struct row_key key = drive_key(drive);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    return CHANGE_READ(change, &key, drive_row, &value, out_row);
}

static enum err collect_drives(struct change *change, uint64_t host, struct drive_set *out_drives)
{
    struct row_key prefix = row_key_table(TABLE_DRIVE);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan)) {
        struct drive_row row;
        if (scan.key.bytes != 1 + sizeof(struct drive_id))
            return change_check(change, FAIL(ERR_CORRUPT, "invalid drive key"));
        TRY(change_check(change, drive_row_decode(scan.value, &row)));
        if (row.node_id == host)
            drive_set_add(out_drives, scan.key.data + 1);
    }
    return change->broken;
}

static enum err check_no_slot(struct change *change, const struct drive_set *drives)
{
    struct row_key prefix = row_key_table(TABLE_VOLUME);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan)) {
        struct volume_row row;
        TRY(change_check(change, volume_row_decode(scan.value, &row)));
        if (volume_uses(&row.volume, drives))
            return FAIL(ERR_NOT_EMPTY, "the host holds a slot of volume=%" PRIu64, row.volume.id);
    }
    return change->broken;
}

/* A split root finishes closing a lease without its holder, once all key ranges respond. */
static enum err check_no_lease(struct change *change, uint64_t host)
{
    bool allows_closing = !key_range_is_whole(&change->bounds->range) &&
                          change_has_feature(change, FEATURE_REPAIR_WITHOUT_RANGE);
    struct row_key prefix = row_key_table(TABLE_LEASE);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan)) {
        struct lease_row row;
        TRY(change_check(change, lease_row_decode(scan.value, &row)));
        if (row.holder == host && (row.state == LEASE_OPEN || !allows_closing))
            return FAIL(ERR_NOT_EMPTY, "the host holds a lease");
    }
    return change->broken;
}

/* I59: what both steps verify at commit. */
static enum err check_step(struct change *change, const struct command_host *command,
                           struct host_removals *out_removals, uint32_t *out_index,
                           struct drive_set *out_drives)
{
    TRY(removals_read(change, out_removals));
    const struct leaving_host *leaving = host_removals_find(out_removals, command->host);
    if (leaving == NULL)
        return FAIL(ERR_NOT_FOUND, "the host is not leaving");
    if (command->term != change->applied.term)
        return FAIL(ERR_STALE, "the votes were checked in another term");
    *out_index = (uint32_t)(leaving - out_removals->of);
    TRY(collect_drives(change, command->host, out_drives));
    return check_no_slot(change, out_drives);
}

/* See meta_host_stop. */
static enum err apply_host_stop(struct change *change, const struct command_host *command)
{
    struct host_removals removals;
    AUTO_VALUE(drive_set) drives = {0};
    uint32_t index = 0;
    TRY(check_step(change, command, &removals, &index, &drives));
    /* I36: held blocks have no referrer, so nothing has copied them off the host. */
    bool holds = false;
    TRY(recovery_holds_any(change, &holds));
    if (holds)
        return FAIL(ERR_NOT_EMPTY, "a recovery holds blocks");
    removals.of[index].stopping = true;
    removals_write(change, &removals);
    /* Repairs and re-encodings accept only drives that are in service. */
    for (uint32_t i = 0; i < drives.count; i++) {
        struct row_key key = drive_key(&drives.ids[i]);
        struct drive_row row;
        TRY(drive_read(change, &drives.ids[i], &row));
        row.standing = DRIVE_DRAINING;
        CHANGE_WRITE(change, &key, drive_row, &row);
    }
    return OK;
}

/* See meta_host_remove. */
static enum err apply_host_remove(struct change *change, const struct command_host *command)
{
    struct host_removals removals;
    AUTO_VALUE(drive_set) drives = {0};
    uint32_t index = 0;
    TRY(check_step(change, command, &removals, &index, &drives));
    if (!removals.of[index].stopping)
        return FAIL(ERR_NOT_FOUND, "the host is not stopping");
    TRY(check_no_lease(change, command->host));

    struct host_tombstone tombstone = {removals.of[index].host, ++removals.removed_count};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    walk_tombstone(&codec, &tombstone);
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_HOST_TOMBSTONE, command->host);
    CHANGE_WRITE(change, &key, bytes_row, bytes_slice(&value));

    removals.of[index] = removals.of[--removals.count];
    removals_write(change, &removals);
    key = row_key_2(TABLE_SETTING, SETTING_HOST, command->host);
    change_delete(change, &key);
    for (uint32_t i = 0; i < drives.count; i++) {
        key = drive_key(&drives.ids[i]);
        change_delete(change, &key);
    }
    return OK;
}

/* --- guards of other commands --- */

static enum err check_not_removed(struct change *change, uint64_t host)
{
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_HOST_TOMBSTONE, host);
    enum err err = change_has(change, &key);
    if (err == OK)
        return FAIL(ERR_FENCED, "the host was removed host=%016" PRIx64, host);
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err check_not_leaving(struct change *change, uint64_t host, bool allows_draining)
{
    struct host_removals removals;
    TRY(removals_read(change, &removals));
    const struct leaving_host *leaving = host_removals_find(&removals, host);
    if (leaving != NULL && (leaving->stopping || !allows_draining))
        return FAIL(ERR_FENCED, "the host is being removed host=%016" PRIx64, host);
    return OK;
}

/* Unknown drives are left to the command itself. */
static enum err check_drives(struct change *change, const struct drive_id *drives, uint32_t count,
                             bool allows_draining)
{
    for (uint32_t i = 0; i < count && i < META_SHARDS_MAX; i++) {
        struct drive_row row;
        enum err err = drive_read(change, &drives[i], &row);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        TRY(check_not_leaving(change, row.node_id, allows_draining));
    }
    return OK;
}

enum err removal_check_command(struct change *change, const struct command *command)
{
    if (command->type == COMMAND_LEASE_OPEN)
        return check_not_removed(change, command->lease.holder);
    if (command->type == COMMAND_DRIVE_REGISTER) {
        TRY(check_not_leaving(change, command->drive.node_id, true));
        return check_not_removed(change, command->drive.node_id);
    }
    if (command->type == COMMAND_DRIVE_STANDING && command->drive.standing == DRIVE_IN_SERVICE)
        return check_drives(change, &command->drive.id, 1, false);
    if (command->type == COMMAND_VOLUME_CREATE || command->type == COMMAND_VOLUME_CREATE_IN_CLASS)
        return check_drives(change, command->volume.slots,
                            (uint32_t)command->volume.data_shards + command->volume.parity_shards,
                            true);
    return OK;
}

/* --- reading --- */

enum err state_removals_find(struct lane *lane, struct state *state,
                             struct host_removals *out_removals)
{
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = removals_key();
    *out_removals = (struct host_removals){0};
    enum err err = read_row(lane, state, &key, &row);
    if (err == OK)
        err = removals_row_decode(bytes_slice(&row), out_removals);
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err state_removals_mark_drives(struct lane *lane, struct state *state,
                                    struct drive_page *drives)
{
    struct host_removals removals;
    TRY(state_removals_find(lane, state, &removals));
    for (uint32_t i = 0; i < drives->count; i++) {
        struct drive_record *drive = &drives->drives[i];
        if (drive->standing == DRIVE_IN_SERVICE &&
            host_removals_find(&removals, drive->node_id) != NULL)
            drive->standing = DRIVE_DRAINING;
    }
    return OK;
}

enum err state_removals_next_volume(struct lane *lane, struct state *state, uint64_t from,
                                    uint64_t *out_volume)
{
    struct host_removals removals;
    AUTO(drive_page) page = NULL;
    AUTO_VALUE(drive_set) drives = {0};
    TRY(state_removals_find(lane, state, &removals));
    TRY(state_drive_list(lane, state, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        if (host_removals_find(&removals, page->drives[i].node_id) != NULL)
            drive_set_add(&drives, page->drives[i].id.bytes);
    }
    struct row_key prefix = row_key_table(TABLE_VOLUME);
    struct row_key start = row_key_1(TABLE_VOLUME, from);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&start));
    for (; drives.count > 0 && kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct volume_row row;
        TRY(volume_row_decode(kv_iterator_value(iterator), &row));
        if (volume_uses(&row.volume, &drives)) {
            *out_volume = row.volume.id;
            return OK;
        }
    }
    TRY(kv_iterator_error(iterator));
    return ERR_NOT_FOUND;
}

DEFINE_APPLY(HOST_STOP, apply_host_stop(change, &command->host))
DEFINE_APPLY(HOST_REMOVE, apply_host_remove(change, &command->host))
