/* When a backup is due, and what the state of the backups means, as pure functions. */
#pragma once
#include "backup_config.h"

enum {
    BACKUP_RUN_LEASE_MS = 90 * 1000, /* a run that is not renewed for so long is taken over */
    BACKUP_RUN_RENEW_MS = 5 * 1000,
};

/* What the metadata says, at `now_ms`. */
struct backup_view {
    uint64_t now_ms;
    struct backup_config config;
    struct backup_status status;
    struct meta_holds holds;
    bool releasing;            /* as in meta_holds_find */
    uint64_t key_change_index; /* of the last change of the root credentials or a key */
    /* Only while the loss of a restore has not been accepted. */
    bool restored;
    uint64_t restored_backup_ms;
    uint64_t newer_catalog_host; /* the host with the newest unused catalog; 0: none */
};

enum backup_space {
    BACKUP_SPACE_AMPLE,
    BACKUP_SPACE_TIGHT, /* a drive is nearly full */
    BACKUP_SPACE_NONE,  /* writes are refused */
};

/* Whether some host is taking a backup. */
bool backup_is_running(const struct backup_view *view);
/* Whether a backup should begin, given that none is running. */
bool backup_is_due(const struct backup_view *view, enum backup_space space);
/* Whether the held blocks must be released although no backup has replaced the last one: writes are
 * refused for lack of space, and the attempt to free it with a new backup has failed. */
bool backup_must_give_up_holds(const struct backup_view *view, enum backup_space space);
/* Whether every block of the last backup is still stored. */
bool backup_is_protected(const struct backup_view *view);
/* Whether the file of the last backup was found missing or damaged, and none has replaced it. */
bool backup_is_lost(const struct backup_view *view);
/* Whether no backup has completed for two intervals. */
bool backup_is_overdue(const struct backup_view *view);
/* NULL, or a static sentence that says what needs the operator's attention. */
const char *backup_problem(const struct backup_view *view);
