/* Reading a backup, for `shale recover`, `shale meta restore` and `shale meta check-backup`. */
#pragma once
#include "backup_store.h"
#include "base/report.h"
#include "kv/kv.h"
#include "meta/range_recovery.h"

struct restore_options {
    /* A location that ends in the name of a backup means that one, and any other the newest. */
    struct backup_destination source;
    struct slice passphrase;
    report_fn *report;
    void *context;
    /* The rest is for node_restore. */
    const char *const *directories; /* the drives of this host, locked by the caller */
    uint32_t directory_count;
    struct kv_provider *kv;
    uint64_t log_segment_bytes; /* 0: the default */
    bool accept_loss, dry_run;
    bool replaces_replicas, is_root_only, upgrades; /* as in struct meta_restore_options */
    const struct log_tail *tail;                    /* likewise */
};
/* Wipes the keys of the source. */
void restore_options_deinit(struct restore_options *options);

/* List the backups, and verify all of one with the passphrase. ERR_NOT_FOUND, ERR_CORRUPT,
 * ERR_MISMATCH (the passphrase is wrong), and errors of the source; each is reported. */
enum err node_check_backup(struct io *io, const struct restore_options *options);

/* Verify a backup, and create a metadata replica and the seal key from it and from the drives'
 * catalog. May be repeated after a crash. Refuses before it changes anything: as node_check_backup;
 * ERR_MISMATCH: the backup is of another cluster; ERR_EXISTS: the drives have a replica;
 * ERR_PRECONDITION: without `accept_loss`. */
enum err node_restore(struct io *io, const struct restore_options *options);

/* --- a verified backup --- */

struct restore;
/* As node_check_backup, for this cluster. `options` is borrowed. */
enum err restore_open(struct io *io, const struct restore_options *options,
                      const uint8_t cluster_id[16], struct restore **out_restore);
/* Accepts NULL. */
void restore_free(struct restore *restore);
DEFINE_AUTO(restore, restore_free)

/* When it was taken. */
uint64_t restore_created_ms(const struct restore *restore);
/* A location that names this very backup. ERR_LIMIT. */
enum err restore_location(const struct restore *restore, char out[BACKUP_LOCATION_BYTES]);
/* Its sections and rows, borrowed from `restore`. */
struct range_backup restore_rows(struct restore *restore);
/* Write its seal key to the drives of the options. */
enum err restore_seal_key(struct io *io, const struct restore *restore);
