/* Which drives make up the node: a pure decision from what lies in the directories given at start
 * and from the tables of drives in the superblocks found there.
 *
 * Nothing is formatted where data may be: an empty directory becomes a drive when all are empty (a
 * new node), when it is where a drive of the node was (that drive was emptied: declared lost), or
 * when no known drive was there (a drive is added). What is missing or lost beyond the parity that
 * the node promised is for the operator to decide, unless the cluster tolerates the failure of the
 * whole host. An emptied fast drive is left to the running server. A lost drive that is given again
 * returns. */
#pragma once
#include "superblock.h"

enum { ROSTER_REASON_BYTES = 2048, ROSTER_NONE = UINT32_MAX };
enum { ROSTER_KNOWN_MAX = 2 * STORAGE_DRIVES_MAX }; /* a table, and drives that it does not list */

/* What a directory was found to be. */
struct roster_found {
    const char *directory;
    const char *unfit; /* storage_options.unfit */
    bool for_metadata; /* given as a metadata drive */
    bool fast;         /* given as a fast drive */
    enum err err;      /* of the look at it; the rest but the name counts on OK only */
    enum drive_kind kind;
    bool exists; /* an empty place may also be no directory at all */
    bool is_mount_point;
    bool lacks_mount; /* it is empty, and storage_options.lacks_mount says so */
    uint64_t device, inode;
    const struct superblock *superblock; /* DRIVE_SHALE, or the result of drive_identify */
    bool lacks_superblock;               /* with ERR_CORRUPT: drive_identify has succeeded */
};

enum roster_action {
    ROSTER_OPEN = 1,
    ROSTER_FORMAT = 2,
    ROSTER_LEAVE = 3, /* at most read (read_only_drives.h) */
};

/* Why a known drive does not serve. */
enum roster_state {
    ROSTER_HERE = 1,
    ROSTER_MISSING = 2,
    ROSTER_NOT_MOUNTED = 3, /* missing; where it was a mount point there is none now */
    ROSTER_UNREADABLE = 4,  /* missing; its directory gives errors */
    ROSTER_ROLLED_BACK = 5, /* an older copy of itself: out of service, at most read */
    ROSTER_LOST = 6,        /* declared: emptied, or given up */
    ROSTER_NEVER_MADE = 7,  /* a format that was cut off: nothing was ever written there */
};

struct roster_known {
    struct superblock_drive entry;
    enum roster_state state;
    uint32_t found;    /* its directory, or ROSTER_NONE */
    bool has_returned; /* it was lost or unlisted */
    bool is_read_only; /* outdated, or without a superblock: out of service, but not absent */
};

struct roster_terms {
    bool accepts_loss;
    bool has_host_redundancy; /* as in storage_options */
};

struct roster {
    struct roster_terms terms;
    bool is_new;
    struct storage_identity node; /* unless new */
    uint64_t incarnation;
    uint64_t table_version; /* highest seen */
    uint8_t parity_floor;
    uint8_t returned_floor; /* as drives that return know it, before --accept-loss lowered it */
    uint32_t known_count;
    struct roster_known known[ROSTER_KNOWN_MAX];
    enum roster_action actions[STORAGE_DRIVES_MAX]; /* by directory */
    char reason[ROSTER_REASON_BYTES];               /* of a refusal, for the operator */
};

/* Decide; on an error *out_roster->reason says why the start is refused: ERR_EXISTS foreign files,
 * ERR_MISMATCH drives of several nodes or copies, ERR_INVALID a directory given twice or a
 * mistake in the metadata drives,
 * ERR_NOT_FOUND more is missing than the parity floor bears, ERR_LIMIT too many drives, or the
 * error of the look at a directory that no redundancy covers. The order of directories does not
 * matter. */
enum err roster_decide(const struct roster_found *found, uint32_t count, struct roster_terms terms,
                       struct roster *out_roster);
/* Known drives that do not serve, lost ones included; not those whose contents are elsewhere. */
uint32_t roster_absent(const struct roster *roster);
/* Whether the host may start without what is absent; else the reason is filled. */
bool roster_bears_absent(struct roster *roster);
/* Sets only `node`, or `reason` if the drives are not of one host and of a known format.
 * ERR_NOT_FOUND: there is no drive. */
enum err roster_identify(const struct roster_found *found, uint32_t count,
                         struct roster *out_roster);
/* The added drives that a start with these directories would lack, and still needs. Returns their
 * number; the entries point into a superblock of `found`. */
uint32_t roster_list_added(const struct roster_found *found, uint32_t count,
                           const struct superblock_drive *out_entries[STORAGE_DRIVES_MAX]);
/* What a drive's table says about the drive itself. Its counter is 0 until the first use. */
struct superblock_drive roster_own_entry(const struct superblock *superblock);
/* Whether the drive's mount point is bare, so that `found` is whatever the mount used to hide. */
bool roster_is_unmounted(const struct superblock_drive *entry, const struct roster_found *found);
/* Why a host whose table has `table_count` entries now cannot have more than
 * STORAGE_DRIVES_FORMAT_12_MAX; NULL: it can. */
const char *roster_refuse_large(uint32_t version, uint32_t table_count, size_t path_bytes_max);
/* Whether found[index] is a drive whose counter is lower than in another drive's table. */
bool roster_is_outdated(const struct roster_found *found, uint32_t count, uint32_t index);
const char *roster_state_text(enum roster_state state);
/* Same place: trailing slashes do not count. */
bool roster_same_path(const char *a, const char *b);
