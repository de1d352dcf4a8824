/* See roster.h. */
#include "roster.h"

#include "base/drive_path.h"
#include "meta/features.h"
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

static enum err refuse(struct roster *roster, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static enum err refuse(struct roster *roster, enum err err, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(roster->reason, sizeof roster->reason, format, arguments); /* cut when long */
    va_end(arguments);
    return FAIL(err, "%s", roster->reason);
}

const char *roster_state_text(enum roster_state state)
{
    switch (state) {
    case ROSTER_HERE:
        return "here";
    case ROSTER_MISSING:
        return "missing";
    case ROSTER_NOT_MOUNTED:
        return "not mounted";
    case ROSTER_UNREADABLE:
        return "unreadable";
    case ROSTER_ROLLED_BACK:
        return "an outdated copy";
    case ROSTER_LOST:
        return "lost";
    case ROSTER_NEVER_MADE:
        return "not formatted";
    }
    return "unknown";
}

static size_t path_bytes(const char *path)
{
    size_t bytes = strlen(path);
    while (bytes > 1 && path[bytes - 1] == '/')
        bytes--;
    return bytes;
}

bool roster_same_path(const char *a, const char *b)
{
    size_t bytes = path_bytes(a);
    return bytes == path_bytes(b) && memcmp(a, b, bytes) == 0;
}

/* What the look at it gave, in the operator's words where there are any. */
static const char *error_of(const struct roster_found *found)
{
    if (found->lacks_superblock)
        return "its superblock is missing or damaged";
    return found->unfit != NULL ? found->unfit : err_text(found->err);
}

static bool is_shale(const struct roster_found *found)
{
    return found->err == OK && found->kind == DRIVE_SHALE;
}

static bool is_empty(const struct roster_found *found)
{
    return found->err == OK && found->kind == DRIVE_EMPTY;
}

/* --- what no redundancy helps against --- */

static enum err check_each(const struct roster_found *found, uint32_t count, struct roster *roster)
{
    for (uint32_t i = 0; i < count; i++) {
        enum err err = found[i].err;
        if (err == ERR_LOCKED || err == ERR_CANCELED || err == ERR_INVALID)
            return refuse(roster, err, "%s: %s", found[i].directory, error_of(&found[i]));
        if (err == OK && found[i].kind == DRIVE_FOREIGN && found[i].unfit != NULL)
            return refuse(roster, ERR_EXISTS, "cannot use %s: %s", found[i].directory,
                          found[i].unfit);
        if (err == OK && found[i].kind == DRIVE_FOREIGN)
            return refuse(
                roster, ERR_EXISTS,
                "%s contains files that do not belong to Shale; specify an empty directory",
                found[i].directory);
    }
    return OK;
}

static enum err check_pair(const struct roster_found *a, const struct roster_found *b,
                           struct roster *roster)
{
    bool same_inode = a->exists && b->exists && a->err == OK && b->err == OK &&
                      a->device == b->device && a->inode == b->inode;
    if (same_inode || roster_same_path(a->directory, b->directory))
        return refuse(roster, ERR_INVALID, "%s and %s are the same directory", a->directory,
                      b->directory);
    if (!is_shale(a) || !is_shale(b))
        return OK;
    const struct superblock *x = a->superblock;
    const struct superblock *y = b->superblock;
    if (memcmp(x->node.cluster_id, y->node.cluster_id, sizeof x->node.cluster_id) != 0 ||
        x->node.node_id != y->node.node_id)
        return refuse(roster, ERR_MISMATCH, "%s belongs to a different cluster or host than %s",
                      b->directory, a->directory);
    if (drive_id_equal(&x->drive, &y->drive))
        return refuse(roster, ERR_MISMATCH, "%s and %s are copies of the same drive", a->directory,
                      b->directory);
    return OK;
}

static enum err check_one_host(const struct roster_found *found, uint32_t count,
                               struct roster *roster)
{
    for (uint32_t i = 0; i < count; i++) {
        if (found[i].err == ERR_UNSUPPORTED)
            return refuse(roster, ERR_UNSUPPORTED,
                          "the format version of %s is not supported; run the newer release that "
                          "has used it",
                          found[i].directory);
        for (uint32_t j = i + 1; j < count; j++)
            TRY(check_pair(&found[i], &found[j], roster));
    }
    return OK;
}

enum err roster_identify(const struct roster_found *found, uint32_t count,
                         struct roster *out_roster)
{
    memset(out_roster, 0, sizeof *out_roster);
    TRY(check_one_host(found, count, out_roster));
    for (uint32_t i = 0; i < count; i++) {
        if (is_shale(&found[i])) {
            out_roster->node = found[i].superblock->node;
            return OK;
        }
    }
    return ERR_NOT_FOUND;
}

/* --- the drives of the node --- */

/* The highest version; of equal ones the same whatever the order of directories. */
static const struct superblock *newest_table(const struct roster_found *found, uint32_t count)
{
    const struct superblock *newest = NULL;
    for (uint32_t i = 0; i < count; i++) {
        const struct superblock *superblock = found[i].superblock;
        if (!is_shale(&found[i]))
            continue;
        if (newest == NULL || superblock->table_version > newest->table_version ||
            (superblock->table_version == newest->table_version &&
             memcmp(superblock->drive.bytes, newest->drive.bytes, 16) < 0))
            newest = superblock;
    }
    return newest;
}

static struct roster_known *find_known(struct roster *roster, const struct drive_id *id)
{
    for (uint32_t i = 0; i < roster->known_count; i++) {
        if (drive_id_equal(&roster->known[i].entry.id, id))
            return &roster->known[i];
    }
    return NULL;
}

/* What the other drives say that its counter was at least. */
static uint64_t counter_recorded(const struct roster_found *found, uint32_t count,
                                 const struct drive_id *id)
{
    uint64_t recorded = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!is_shale(&found[i]) || drive_id_equal(&found[i].superblock->drive, id))
            continue;
        for (uint32_t j = 0; j < found[i].superblock->drive_count; j++) {
            const struct superblock_drive *entry = &found[i].superblock->drives[j];
            if (drive_id_equal(&entry->id, id) && entry->mount_counter > recorded)
                recorded = entry->mount_counter;
        }
    }
    return recorded;
}

bool roster_is_outdated(const struct roster_found *found, uint32_t count, uint32_t index)
{
    const struct superblock *superblock = found[index].superblock;
    return is_shale(&found[index]) &&
           superblock->mount_counter < counter_recorded(found, count, &superblock->drive);
}

static bool is_same_place(const char *a, const char *b)
{
    AUTO_STRING first = drive_path_data_directory(a);
    AUTO_STRING second = drive_path_data_directory(b);
    return roster_same_path(first, second);
}

static bool holds(const struct roster_found *found, const struct superblock_drive *entry)
{
    return is_shale(found) && drive_id_equal(&found->superblock->drive, &entry->id);
}

uint32_t roster_list_added(const struct roster_found *found, uint32_t count,
                           const struct superblock_drive *out_entries[STORAGE_DRIVES_MAX])
{
    const struct superblock *table = newest_table(found, count);
    uint32_t added = 0;
    bool is_in_place = false;
    for (uint32_t i = 0; table != NULL && i < table->drive_count; i++) {
        const struct superblock_drive *entry = &table->drives[i];
        bool is_given = false;
        for (uint32_t j = 0; j < count; j++) {
            bool is_there = is_same_place(found[j].directory, entry->path);
            is_given |= is_there || holds(&found[j], entry);
            is_in_place |= is_there;
        }
        if (entry->added && !entry->lost && !entry->vacated && !is_given &&
            count + added < STORAGE_DRIVES_MAX)
            out_entries[added++] = entry;
    }
    /* If all drives have moved, they may be copies, and the paths those of the originals. */
    return is_in_place ? added : 0;
}

static void take_table(const struct superblock *newest, struct roster *roster)
{
    roster->node = newest->node;
    roster->incarnation = newest->incarnation;
    roster->table_version = newest->table_version;
    roster->parity_floor = newest->parity_floor;
    roster->known_count = newest->drive_count;
    for (uint32_t i = 0; i < newest->drive_count; i++)
        roster->known[i] =
            (struct roster_known){.entry = newest->drives[i],
                                  .state = newest->drives[i].lost ? ROSTER_LOST : ROSTER_MISSING,
                                  .found = ROSTER_NONE};
}

static struct roster_known *known_at(struct roster *roster, const char *directory)
{
    for (uint32_t i = 0; i < roster->known_count; i++) {
        struct roster_known *known = &roster->known[i];
        if (known->state == ROSTER_MISSING && roster_same_path(known->entry.path, directory))
            return known;
    }
    return NULL;
}

struct superblock_drive roster_own_entry(const struct superblock *superblock)
{
    for (uint32_t i = 0; i < superblock->drive_count; i++) {
        if (drive_id_equal(&superblock->drives[i].id, &superblock->drive))
            return superblock->drives[i];
    }
    return (struct superblock_drive){.id = superblock->drive};
}

bool roster_is_unmounted(const struct superblock_drive *entry, const struct roster_found *found)
{
    return found->lacks_mount || (entry->was_mount_point && !found->is_mount_point);
}

static void place_drive(const struct roster_found *found, uint32_t count, uint32_t index,
                        struct roster_known *known, struct roster *roster)
{
    const struct superblock *superblock = found[index].superblock;
    bool is_outdated = roster_is_outdated(found, count, index);
    if (superblock->parity_floor > roster->parity_floor &&
        superblock->table_version == roster->table_version)
        roster->parity_floor = superblock->parity_floor;
    if (superblock->parity_floor > roster->returned_floor)
        roster->returned_floor = superblock->parity_floor;
    if (is_outdated) /* the table that knows it is about to be overwritten */
        known->entry.mount_counter = counter_recorded(found, count, &superblock->drive);
    known->found = index;
    known->is_read_only = is_outdated;
    known->state = is_outdated ? ROSTER_ROLLED_BACK : ROSTER_HERE;
    roster->actions[index] = is_outdated ? ROSTER_LEAVE : ROSTER_OPEN;
}

/* NULL: the newest table lacks the drive, or has it as lost. */
static struct roster_known *find_member(struct roster *roster, const struct roster_found *found)
{
    struct roster_known *known = find_known(roster, &found->superblock->drive);
    return known != NULL && known->state != ROSTER_LOST ? known : NULL;
}

/* I440: a lost or unlisted drive is a member again, in place of an absent one at its path. */
static void place_returned(const struct roster_found *found, uint32_t count, uint32_t index,
                           struct roster *roster)
{
    struct superblock_drive own = roster_own_entry(found[index].superblock);
    struct roster_known *absent = known_at(roster, found[index].directory);
    if (absent != NULL && roster_is_unmounted(&absent->entry, &found[index])) {
        absent->found = index;
        absent->state = ROSTER_NOT_MOUNTED;
        roster->actions[index] = ROSTER_LEAVE;
        return;
    }
    if (absent != NULL) {
        absent->state = ROSTER_LOST;
        absent->entry.vacated |= own.mount_counter > 0; /* an unused drive makes up for nothing */
    }
    struct roster_known *known = find_known(roster, &own.id);
    if (known == NULL) {
        assert(roster->known_count < ROSTER_KNOWN_MAX);
        known = &roster->known[roster->known_count++];
        known->entry = own;
    }
    known->has_returned = true;
    place_drive(found, count, index, known, roster);
}

static enum err place_without_superblock(const struct roster_found *found, uint32_t index,
                                         struct roster *roster)
{
    if (memcmp(found->superblock->node.cluster_id, roster->node.cluster_id,
               sizeof roster->node.cluster_id) != 0)
        return refuse(roster, ERR_MISMATCH, "%s belongs to a different cluster", found->directory);
    struct roster_known *known = find_known(roster, &found->superblock->drive);
    roster->actions[index] = ROSTER_LEAVE;
    if (known == NULL || known->found != ROSTER_NONE)
        return OK;
    known->found = index;
    known->state = ROSTER_UNREADABLE;
    known->is_read_only = true;
    return OK;
}

/* A failed fast tier stops no start, so nothing here bounds how many of its drives would be
 * replaced. The running server decides that, when it knows what their classes tolerate (I652). */
static bool awaits_classes(const struct roster_known *known, const struct roster_found *found,
                           const struct roster *roster)
{
    return known->entry.fast && found->fast && !roster->terms.accepts_loss;
}

static void place_empty(const struct roster_found *found, uint32_t index, struct roster *roster)
{
    struct roster_known *known = known_at(roster, found->directory);
    roster->actions[index] = ROSTER_FORMAT;
    if (known == NULL)
        return;
    known->found = index;
    if (roster_is_unmounted(&known->entry, found))
        known->state = ROSTER_NOT_MOUNTED;
    else if (known->entry.mount_counter == 0)
        known->state = ROSTER_NEVER_MADE;
    else if (found->exists && !awaits_classes(known, found, roster))
        known->state = ROSTER_LOST;
    if (known->state != ROSTER_LOST && known->state != ROSTER_NEVER_MADE)
        roster->actions[index] = ROSTER_LEAVE;
}

/* It can only be one of those that were not found elsewhere. */
static enum err place_unreadable(const struct roster_found *found, uint32_t index,
                                 struct roster *roster)
{
    struct roster_known *known = known_at(roster, found->directory);
    for (uint32_t i = 0; known == NULL && i < roster->known_count; i++) {
        if (roster->known[i].state == ROSTER_MISSING && roster->known[i].found == ROSTER_NONE &&
            roster->known[i].entry.for_metadata == found->for_metadata &&
            roster->known[i].entry.fast == found->fast)
            known = &roster->known[i];
    }
    if (known == NULL)
        return refuse(roster, found->err, "%s is not a drive of this host and cannot be used: %s",
                      found->directory, error_of(found));
    known->found = index;
    known->state = ROSTER_UNREADABLE;
    roster->actions[index] = ROSTER_LEAVE;
    return OK;
}

/* A failed fast tier does not keep the host from starting (I651), but a forgotten flag may. */
static bool is_absent(const struct roster_known *known)
{
    if (known->entry.fast && (known->found != ROSTER_NONE || known->state == ROSTER_LOST))
        return false;
    return known->state != ROSTER_HERE && known->state != ROSTER_NEVER_MADE &&
           !known->is_read_only && !known->entry.vacated && !known->entry.for_metadata;
}

/* It took the place of one that is lost. No block has shards on both: the older one got no slot any
 * more when the newer one was made, so a place costs a block one shard however often it was
 * emptied. */
static bool is_counted_before(const struct roster *roster, uint32_t index)
{
    for (uint32_t i = 0; i < index; i++) {
        if (is_absent(&roster->known[i]) && roster->known[i].state == ROSTER_LOST &&
            roster_same_path(roster->known[i].entry.path, roster->known[index].entry.path))
            return true;
    }
    return false;
}

uint32_t roster_absent(const struct roster *roster)
{
    uint32_t absent = 0;
    for (uint32_t i = 0; i < roster->known_count; i++)
        absent += is_absent(&roster->known[i]) && !is_counted_before(roster, i);
    return absent;
}

static bool has_drive_left(const struct roster *roster)
{
    for (uint32_t i = 0; i < roster->known_count; i++) {
        if (roster->known[i].state == ROSTER_HERE)
            return true;
    }
    return false;
}

bool roster_bears_absent(struct roster *roster)
{
    uint32_t absent = roster_absent(roster);
    if (roster->terms.accepts_loss || absent <= roster->parity_floor ||
        absent <= roster->returned_floor)
        return true;
    /* A refusal would take the remaining drives from the cluster too. */
    if (roster->terms.has_host_redundancy && has_drive_left(roster))
        return true;
    char names[ROSTER_REASON_BYTES / 2] = "";
    size_t used = 0;
    for (uint32_t i = 0; i < roster->known_count && used < sizeof names; i++) {
        const struct roster_known *known = &roster->known[i];
        if (!is_absent(known))
            continue;
        int bytes = snprintf(
            names + used, sizeof names - used, "%s%s (%s)", used > 0 ? ", " : "", known->entry.path,
            known->entry.fast ? "not given with --fast-drive" : roster_state_text(known->state));
        used += bytes > 0 ? (size_t)bytes : 0;
    }
    (void)snprintf(roster->reason, sizeof roster->reason,
                   "%u of %u drives are unavailable, but the redundancy tolerates %u: %s; reattach "
                   "them, or if they are gone for good, accept the loss with --accept-loss",
                   absent, roster->known_count, roster->parity_floor, names);
    return false;
}

/* Where something is to be made, it can be. */
static enum err check_fit(const struct roster_found *found, uint32_t count, struct roster *roster)
{
    for (uint32_t i = 0; i < count; i++) {
        if (roster->actions[i] == ROSTER_FORMAT && found[i].unfit != NULL)
            return refuse(roster, ERR_INVALID, "cannot format %s as a drive: %s",
                          found[i].directory, found[i].unfit);
        if (roster->actions[i] == ROSTER_FORMAT && found[i].for_metadata && !found[i].exists)
            return refuse(roster, ERR_INVALID,
                          "the metadata drive %s does not exist; mount or create it, or correct "
                          "--metadata-drive",
                          found[i].directory);
    }
    return OK;
}

static enum err place_all(const struct roster_found *found, uint32_t count, struct roster *roster)
{
    for (uint32_t i = 0; i < count; i++) {
        struct roster_known *member = is_shale(&found[i]) ? find_member(roster, &found[i]) : NULL;
        if (member != NULL)
            place_drive(found, count, i, member, roster);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (is_shale(&found[i]) && find_member(roster, &found[i]) == NULL)
            place_returned(found, count, i, roster);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (found[i].lacks_superblock)
            TRY(place_without_superblock(&found[i], i, roster));
    }
    for (uint32_t i = 0; i < count; i++) {
        if (is_empty(&found[i]))
            place_empty(&found[i], i, roster);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (found[i].err != OK && !found[i].lacks_superblock)
            TRY(place_unreadable(&found[i], i, roster));
    }
    return check_fit(found, count, roster);
}

/* A drive keeps its purpose, and a forgotten or mistyped flag must not cost a replica. */
static enum err check_purposes(const struct roster_found *found, struct roster *roster)
{
    for (uint32_t i = 0; i < roster->known_count; i++) {
        const struct roster_known *known = &roster->known[i];
        const struct superblock_drive *entry = &known->entry;
        bool is_gone = known->state == ROSTER_LOST || known->state == ROSTER_NEVER_MADE;
        if (!is_gone && known->found != ROSTER_NONE &&
            found[known->found].for_metadata != entry->for_metadata)
            return refuse(roster, ERR_INVALID,
                          "%s is a %s; to change that, drain, remove and empty it",
                          found[known->found].directory,
                          entry->for_metadata ? "metadata drive and needs --metadata-drive"
                                              : "data drive and cannot be a --metadata-drive");
        /* The replacement of a drive too, or a wrong flag would change the profiles. */
        if (known->found != ROSTER_NONE && found[known->found].fast != entry->fast &&
            (!is_gone || (entry->mount_counter > 0 && !entry->vacated)))
            return refuse(roster, ERR_INVALID,
                          "%s is %s --fast-drive; to change that, drain it, stop the server and "
                          "empty the directory",
                          found[known->found].directory,
                          entry->fast ? "a fast drive and needs"
                                      : "an ordinary drive and cannot be a");
        if (!is_gone && known->found == ROSTER_NONE && entry->for_metadata && !entry->vacated &&
            entry->mount_counter > 0 && !roster->terms.accepts_loss)
            return refuse(
                roster, ERR_INVALID,
                "the metadata drive %s is not given; add it with --metadata-drive; to remove it, "
                "drain it first, or if it has failed, start once with --accept-loss",
                entry->path);
    }
    return OK;
}

/* An earlier release would take a metadata or fast drive for an ordinary one (I650). A new host has
 * no way back to it. */
static enum err check_version(const struct roster_found *found, uint32_t count,
                              const struct superblock *newest, struct roster *roster)
{
    bool is_allowed = level_has(newest->version, FEATURE_METADATA_DRIVES);
    for (uint32_t i = 0; i < newest->drive_count; i++)
        is_allowed |= newest->drives[i].for_metadata;
    for (uint32_t i = 0; i < count; i++) {
        if (found[i].fast ? !level_has(newest->version, FEATURE_FAST_DRIVES)
                          : found[i].for_metadata && !is_allowed)
            return refuse(roster, ERR_INVALID,
                          "%s needs format version %d; first run this release without it, until "
                          "`shale admin upgrade` shows that version",
                          found[i].fast ? "--fast-drive" : "--metadata-drive",
                          found[i].fast ? FEATURE_FAST_DRIVES : FEATURE_METADATA_DRIVES);
    }
    return OK;
}

const char *roster_refuse_large(uint32_t version, uint32_t table_count, size_t path_bytes_max)
{
    static_assert(STORAGE_DRIVES_FORMAT_12_MAX == 24 && SUPERBLOCK_SHORT_PATH_BYTES == 472);
    if (table_count <= STORAGE_DRIVES_FORMAT_12_MAX && !level_has(version, FEATURE_LARGE_HOSTS))
        return "more than 24 drives, including missing ones, need format version 13; first run "
               "this "
               "release with the former drives, until `shale admin upgrade` shows that version";
    if (path_bytes_max >= SUPERBLOCK_SHORT_PATH_BYTES)
        return "with more than 24 drives, their paths can have at most 471 bytes; use shorter ones";
    return NULL;
}

static size_t longest_of(size_t bytes, const char *path)
{
    return strlen(path) > bytes ? strlen(path) : bytes;
}

/* `version` and `table_count` are those of the newest table. */
static enum err check_count(const struct roster_found *found, uint32_t count, uint32_t version,
                            uint32_t table_count, struct roster *roster)
{
    uint32_t members = 0;
    size_t longest = 0;
    for (uint32_t i = 0; i < count; i++) {
        members += roster->actions[i] == ROSTER_FORMAT;
        longest = longest_of(longest, found[i].directory);
    }
    for (uint32_t i = 0; i < roster->known_count; i++) {
        const struct roster_known *known = &roster->known[i];
        members += known->state != ROSTER_LOST && known->state != ROSTER_NEVER_MADE;
        if (known->state != ROSTER_HERE)
            longest = longest_of(longest, known->entry.path);
    }
    if (members > STORAGE_DRIVES_MAX)
        return refuse(roster, ERR_LIMIT,
                      "more than %d drives, including missing ones; mount a replacement at the "
                      "path of the drive that it replaces",
                      STORAGE_DRIVES_MAX);
    if (members <= STORAGE_DRIVES_FORMAT_12_MAX && table_count <= STORAGE_DRIVES_FORMAT_12_MAX)
        return OK;
    const char *refusal = roster_refuse_large(version, table_count, longest);
    return refusal != NULL ? refuse(roster, ERR_LIMIT, "%s", refusal) : OK;
}

/* Nothing of the node is known: all of it is to be made, or nothing. */
static enum err decide_new(const struct roster_found *found, uint32_t count, struct roster *roster)
{
    roster->is_new = true;
    for (uint32_t i = 0; i < count; i++) {
        if (found[i].err != OK)
            return refuse(roster, found[i].err, "cannot use %s: %s", found[i].directory,
                          error_of(&found[i]));
        roster->actions[i] = ROSTER_FORMAT;
    }
    TRY(check_count(found, count, FEATURE_LEVEL_LATEST, 0, roster));
    return check_fit(found, count, roster);
}

enum err roster_decide(const struct roster_found *found, uint32_t count, struct roster_terms terms,
                       struct roster *out_roster)
{
    assert(count > 0);
    assert(count <= STORAGE_DRIVES_MAX);
    memset(out_roster, 0, sizeof *out_roster);
    out_roster->terms = terms;
    TRY(check_each(found, count, out_roster));
    TRY(check_one_host(found, count, out_roster));
    const struct superblock *newest = newest_table(found, count);
    if (newest == NULL)
        return decide_new(found, count, out_roster);
    take_table(newest, out_roster);
    TRY(check_version(found, count, newest, out_roster));
    TRY(place_all(found, count, out_roster));
    TRY(check_count(found, count, newest->version, newest->drive_count, out_roster));
    TRY(check_purposes(found, out_roster));
    if (!roster_bears_absent(out_roster))
        return FAIL(ERR_NOT_FOUND, "%s", out_roster->reason);
    return OK;
}
