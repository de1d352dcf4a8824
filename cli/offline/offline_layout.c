/* See offline_layout.h. */
#include "offline_layout.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "cluster/host_file.h"
#include "meta/client.h"
#include "storaged/drive_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum presence {
    PRESENCE_GIVEN,
    PRESENCE_REMOTE,  /* on a member none of whose drives was given: its shards are unchecked */
    PRESENCE_OMITTED, /* of a given or a replaced host: its shards are missing, but may exist */
    PRESENCE_GONE,
};

struct layout_host {
    uint64_t node_id;
    char name[HOST_ADDRESS_BYTES_MAX];
    bool member; /* not replaced by another host */
    bool given;  /* at least one of its drives */
};

struct layout_drive {
    struct drive_id id;
    uint64_t node_id; /* 0: unknown */
    const char *path; /* NULL: unknown */
    bool given;
    bool declared_lost;
    enum presence presence;
};

/* Bit per slot whose drive was not given. */
struct absent_slots {
    uint32_t remote, omitted;
};

struct offline_layout {
    const struct survey *survey;
    struct layout_scope scope;
    bool assume_lost;
    /* Without current metadata, a shard that is missing may have been moved or deleted. */
    bool absence_is_proof;
    struct layout_host *hosts;
    struct layout_drive *drives;
    uint32_t host_count, drive_count;
    struct volume_page *volumes; /* NULL without metadata */
    struct absent_slots *absent; /* one for each volume */
};

/* --- hosts --- */

static struct layout_host *find_host(const struct offline_layout *layout, uint64_t node_id)
{
    for (uint32_t i = 0; i < layout->host_count; i++)
        if (layout->hosts[i].node_id == node_id)
            return &layout->hosts[i];
    return NULL;
}

static struct layout_host *add_host(struct offline_layout *layout, uint64_t node_id)
{
    struct layout_host *host = find_host(layout, node_id);
    if (host != NULL)
        return host;
    ARRAY_RESIZE(layout->hosts, layout->host_count + (size_t)1);
    host = &layout->hosts[layout->host_count++];
    *host = (struct layout_host){.node_id = node_id};
    snprintf(host->name, sizeof host->name, "%016" PRIx64, node_id);
    return host;
}

static enum err read_members(struct io *io, const char *directory, struct members *out)
{
    uint8_t *text = mem_alloc(DRIVE_FILE_BYTES_MAX);
    size_t bytes = 0;
    enum err err = drive_file_read(io, directory, "host", text, DRIVE_FILE_BYTES_MAX, &bytes);
    if (err == OK)
        err = host_file_members(slice_of(text, bytes), out);
    explicit_bzero(text, DRIVE_FILE_BYTES_MAX); /* it holds the host's private key */
    mem_free(text);
    return err;
}

/* Tables of different ages merge as they do between running hosts, which drops replaced members.
 * Returns false when no drive has a table. */
static bool load_members(struct io *io, const struct offline_options *options,
                         struct offline_layout *layout)
{
    AUTO_FREE struct members *merged = mem_new(struct members);
    AUTO_FREE struct members *table = mem_new(struct members);
    for (uint32_t i = 0; i < options->directory_count; i++) {
        if (read_members(io, options->directories[i], table) != OK)
            continue;
        for (uint32_t j = 0; j < table->count; j++) {
            const struct member *member = &table->of[j];
            bool changed = false;
            struct layout_host *host = add_host(layout, member->node_id);
            snprintf(host->name, sizeof host->name, "%s", member->address);
            if (members_put(merged, member, &changed) == ERR_LIMIT)
                host->member = true; /* when in doubt, it may hold data */
        }
    }
    for (uint32_t i = 0; i < merged->count; i++) {
        struct layout_host *host = add_host(layout, merged->of[i].node_id);
        snprintf(host->name, sizeof host->name, "%s", merged->of[i].address);
        host->member = true;
    }
    return merged->count > 0;
}

static bool is_remote(const struct offline_layout *layout, const struct layout_host *host)
{
    return layout->scope.cluster && !layout->assume_lost && host->member && !host->given;
}

/* --- drives --- */

static struct layout_drive *find_drive(const struct offline_layout *layout,
                                       const struct drive_id *id)
{
    for (uint32_t i = 0; i < layout->drive_count; i++)
        if (drive_id_equal(&layout->drives[i].id, id))
            return &layout->drives[i];
    return NULL;
}

static struct layout_drive *add_drive(struct offline_layout *layout, const struct drive_id *id,
                                      uint64_t node_id)
{
    struct layout_drive *drive = find_drive(layout, id);
    if (drive == NULL) {
        ARRAY_RESIZE(layout->drives, layout->drive_count + (size_t)1);
        drive = &layout->drives[layout->drive_count++];
        *drive = (struct layout_drive){.id = *id};
    }
    if (drive->node_id == 0)
        drive->node_id = node_id;
    return drive;
}

static void load_superblocks(struct offline_layout *layout)
{
    struct survey_drive *given = mem_alloc_array(SURVEY_DRIVES_MAX, sizeof *given);
    uint32_t count = survey_drives(layout->survey, given, SURVEY_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++)
        add_drive(layout, &given[i].id, given[i].node_id)->given = true;
    mem_free(given);
    AUTO_FREE struct survey_absent_drive *absent =
        mem_alloc_array(SURVEY_DRIVES_MAX, sizeof *absent);
    count = survey_absent(layout->survey, absent, SURVEY_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++)
        add_drive(layout, &absent[i].id, absent[i].node_id)->path = absent[i].path;
}

static enum err load_metadata(struct io *io, struct meta_offline *meta,
                              struct offline_layout *layout)
{
    AUTO(drive_page) page = NULL;
    TRY(meta_offline_drive_list(io, meta, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        const struct drive_record *record = &page->drives[i];
        add_drive(layout, &record->id, record->node_id)->declared_lost =
            record->standing == DRIVE_LOST;
    }
    return meta_offline_volume_list(io, meta, &layout->volumes);
}

static enum presence presence_of(const struct offline_layout *layout,
                                 const struct layout_drive *drive)
{
    const struct layout_host *host = find_host(layout, drive->node_id);
    if (drive->given)
        return PRESENCE_GIVEN;
    if (!layout->scope.cluster || layout->assume_lost)
        return PRESENCE_GONE;
    /* The cluster also declares the drives of a member lost that is merely offline for long. */
    if (host != NULL && is_remote(layout, host))
        return PRESENCE_REMOTE;
    return drive->declared_lost && drive->path == NULL ? PRESENCE_GONE : PRESENCE_OMITTED;
}

static void classify(struct offline_layout *layout, bool has_members)
{
    for (uint32_t i = 0; i < layout->drive_count; i++) {
        const struct layout_drive *drive = &layout->drives[i];
        if (drive->node_id == 0)
            continue;
        struct layout_host *host = add_host(layout, drive->node_id);
        host->given |= drive->given;
        host->member |= !has_members;
    }
    layout->scope.cluster = layout->host_count > 1;
    for (uint32_t i = 0; i < layout->host_count; i++)
        layout->scope.remote_hosts |= is_remote(layout, &layout->hosts[i]);
    layout->scope.partial = layout->scope.remote_hosts;
    for (uint32_t i = 0; i < layout->drive_count; i++) {
        layout->drives[i].presence = presence_of(layout, &layout->drives[i]);
        layout->scope.partial |= layout->drives[i].presence == PRESENCE_OMITTED;
    }
}

/* --- volumes --- */

static void locate_slots(struct offline_layout *layout)
{
    layout->absent = mem_alloc_array(layout->volumes->count + (size_t)1, sizeof *layout->absent);
    for (uint32_t i = 0; i < layout->volumes->count; i++) {
        const struct volume *volume = &layout->volumes->volumes[i];
        for (uint32_t slot = 0; slot < (uint32_t)volume->data_shards + volume->parity_shards;
             slot++) {
            const struct layout_drive *drive = find_drive(layout, &volume->slots[slot]);
            enum presence presence = drive != NULL ? drive->presence : PRESENCE_GONE;
            layout->absent[i].remote |= (uint32_t)(presence == PRESENCE_REMOTE) << slot;
            layout->absent[i].omitted |= (uint32_t)(presence == PRESENCE_OMITTED) << slot;
        }
    }
}

static int compare_volume(const void *key, const void *element)
{
    uint64_t id = *(const uint64_t *)key, other = ((const struct volume *)element)->id;
    return id < other ? -1 : id > other;
}

static const struct volume *find_volume(const struct offline_layout *layout, uint64_t id)
{
    if (layout->volumes == NULL || layout->volumes->count == 0)
        return NULL;
    return bsearch(&id, layout->volumes->volumes, layout->volumes->count, sizeof(struct volume),
                   compare_volume);
}

const struct volume *offline_layout_volume(const struct offline_layout *layout,
                                           struct block_id block)
{
    return find_volume(layout, block.volume);
}

/* --- life cycle --- */

void offline_layout_set_current(struct offline_layout *layout, bool meta_is_current)
{
    layout->absence_is_proof = !layout->scope.cluster || layout->assume_lost ||
                               (meta_is_current && layout->volumes != NULL);
}

enum err offline_layout_new(struct io *io, const struct offline_options *options,
                            const struct survey *survey, struct meta_offline *meta,
                            bool meta_is_current, struct offline_layout **out_layout)
{
    struct offline_layout *layout = mem_new(struct offline_layout);
    layout->survey = survey;
    layout->assume_lost = options->assume_lost;
    bool has_members = load_members(io, options, layout);
    load_superblocks(layout);
    enum err err = meta != NULL ? load_metadata(io, meta, layout) : OK;
    if (err != OK && err != ERR_CORRUPT) { /* damaged tables leave the records to go by */
        offline_layout_free(layout);
        return err;
    }
    classify(layout, has_members);
    offline_layout_set_current(layout, meta_is_current);
    if (layout->volumes != NULL)
        locate_slots(layout);
    *out_layout = layout;
    return OK;
}

void offline_layout_free(struct offline_layout *layout)
{
    if (layout == NULL)
        return;
    if (layout->volumes != NULL)
        volume_page_free(layout->volumes);
    mem_free(layout->absent);
    mem_free(layout->drives);
    mem_free(layout->hosts);
    mem_free(layout);
}

/* --- names --- */

struct layout_scope offline_layout_scope(const struct offline_layout *layout)
{
    return layout->scope;
}

const char *offline_layout_host_name(const struct offline_layout *layout, uint64_t node_id)
{
    const struct layout_host *host = find_host(layout, node_id);
    return layout->scope.cluster && host != NULL ? host->name : NULL;
}

bool offline_layout_next_remote_host(const struct offline_layout *layout, uint32_t *cursor,
                                     const char **out_name)
{
    while (*cursor < layout->host_count) {
        const struct layout_host *host = &layout->hosts[(*cursor)++];
        if (is_remote(layout, host)) {
            *out_name = host->name;
            return true;
        }
    }
    return false;
}

static void name_drive(const struct offline_layout *layout, const struct layout_drive *drive,
                       struct bytes *out)
{
    const struct layout_host *host = find_host(layout, drive->node_id);
    char id[2 * sizeof drive->id.bytes + 1];
    text_hex(slice_of(drive->id.bytes, sizeof drive->id.bytes), id);
    bytes_append_format(out, "%s%shost %s drive %s", out->bytes > 0 ? ", " : "",
                        host != NULL && !host->member ? "replaced " : "",
                        host != NULL ? host->name : "?", id);
}

void offline_layout_name_absent(const struct offline_layout *layout, struct bytes *out)
{
    const char *name = NULL;
    for (uint32_t cursor = 0; offline_layout_next_remote_host(layout, &cursor, &name);)
        bytes_append_format(out, "%shost %s", out->bytes > 0 ? ", " : "", name);
    for (uint32_t i = 0; i < layout->drive_count; i++)
        if (layout->drives[i].presence == PRESENCE_OMITTED)
            name_drive(layout, &layout->drives[i], out);
}

void offline_layout_name_sources(const struct offline_layout *layout, struct block_id block,
                                 const struct block_verdict *verdict, struct bytes *out)
{
    const struct volume *volume = find_volume(layout, block.volume);
    if (volume == NULL || (uint32_t)__builtin_popcount(verdict->sources) < verdict->shortfall) {
        offline_layout_name_absent(layout, out); /* the placement is unknown or out of date */
        return;
    }
    for (uint32_t slot = 0; slot < META_SHARDS_MAX; slot++) {
        const struct layout_drive *drive = find_drive(layout, &volume->slots[slot]);
        if ((verdict->sources >> slot & 1) != 0 && drive != NULL)
            name_drive(layout, drive, out);
    }
}

/* --- verdicts --- */

static uint32_t count_of(uint32_t slots)
{
    return (uint32_t)__builtin_popcount(slots);
}

/* The block's volume, unless its records describe another profile. */
static const struct volume *volume_of(const struct offline_layout *layout,
                                      const struct survey_block *block)
{
    const struct volume *volume = find_volume(layout, block->id.volume);
    if (volume == NULL || block->bytes == 0)
        return volume;
    bool same =
        volume->data_shards == block->data_shards && volume->parity_shards == block->parity_shards;
    return same ? volume : NULL;
}

/* Without a volume, any slot that has no record may be on any drive that was not given. */
static struct absent_slots absent_slots_of(const struct offline_layout *layout,
                                           const struct volume *volume, uint32_t unseen)
{
    if (volume != NULL)
        return layout->absent[volume - layout->volumes->volumes];
    if (layout->scope.remote_hosts)
        return (struct absent_slots){.remote = unseen};
    return (struct absent_slots){.omitted = layout->scope.partial ? unseen : 0};
}

struct block_verdict offline_layout_assess(const struct offline_layout *layout,
                                           const struct survey_block *block,
                                           const struct block_ref *ref, bool read_failed)
{
    const struct volume *volume = volume_of(layout, block);
    struct block_verdict verdict = {
        .data_shards = volume != NULL ? volume->data_shards : block->data_shards,
        .parity_shards = volume != NULL ? volume->parity_shards : block->parity_shards,
        .shortfall = 1};
    uint32_t k = verdict.data_shards;
    if (k == 0) {
        verdict.state = layout->absence_is_proof ? BLOCK_LOST : BLOCK_UNDETERMINED;
        return verdict;
    }
    uint32_t all = (UINT32_C(1) << (k + verdict.parity_shards)) - 1;
    struct absent_slots absent = absent_slots_of(layout, volume, all & ~(block->good | block->bad));
    verdict.verified =
        volume != NULL ? survey_placed_slots(layout->survey, block, volume->slots) : block->good;
    verdict.unchecked = absent.remote;
    uint32_t faulty = all & ~verdict.verified & ~verdict.unchecked;
    verdict.missing = faulty & ~block->bad;

    struct survey_verdict found = survey_judge(block, ref);
    if (found.state != SURVEY_LOST && !read_failed) {
        verdict.readable = true;
        verdict.spare = found.spare;
        verdict.state = faulty != 0              ? BLOCK_DEGRADED
                        : verdict.unchecked != 0 ? BLOCK_UNCHECKED
                                                 : BLOCK_HEALTHY;
        return verdict;
    }

    /* Records that pass their own checksums may still not be the acknowledged block. One of them
     * is then wrong, and any further shard might replace it. */
    uint32_t usable = block->good | survey_empty_slots(verdict.data_shards,
                                                       ref != NULL ? ref->bytes : block->bytes);
    bool wrong =
        count_of(usable) >= k || (ref != NULL && block->good != 0 && ref->bytes != block->bytes);
    if (count_of(usable) < k)
        verdict.shortfall = k - count_of(usable);
    verdict.sources = (absent.remote | absent.omitted) & ~(wrong ? 0 : usable);
    uint32_t possible =
        verdict.sources | (layout->absence_is_proof ? 0 : verdict.missing & ~usable);
    verdict.state = count_of(possible) < verdict.shortfall ? BLOCK_LOST
                    : faulty != 0 || wrong                 ? BLOCK_UNDETERMINED
                                                           : BLOCK_UNCHECKED;
    return verdict;
}

enum block_state offline_layout_assess_map(const struct offline_layout *layout,
                                           const struct survey_block *block,
                                           const struct block_verdict *verdict)
{
    const struct volume *volume = volume_of(layout, block);
    if (volume != NULL && volume->state != VOLUME_RETIRED) {
        /* The server searches all drives for the shards of a volume that is in use (I442). */
        uint32_t slots = block->good | verdict->unchecked |
                         absent_slots_of(layout, volume, 0).omitted |
                         survey_empty_slots(volume->data_shards, block->bytes);
        if (count_of(slots) >= volume->data_shards)
            return BLOCK_HEALTHY;
    }
    return layout->absence_is_proof ? BLOCK_LOST : BLOCK_UNDETERMINED;
}
