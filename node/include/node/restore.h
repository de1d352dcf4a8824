/* `shale meta restore` and `shale meta check-backup`: reading a backup while no server runs. */
#pragma once
#include "backup_store.h"
#include "kv/kv.h"

struct restore_options {
    /* A location that ends in the name of a backup means that one, and any other the newest. */
    struct backup_destination source;
    struct slice passphrase;
    /* Receives one line of the report; `is_error`: it says why the command fails. */
    void (*report)(void *context, bool is_error, const char *line);
    void *context;
    /* The rest is for node_restore. */
    const char *const *directories; /* the drives of this host, locked by the caller */
    uint32_t directory_count;
    struct kv_provider *kv;
    uint64_t log_segment_bytes; /* 0: the default */
    bool accept_loss, dry_run;
    /* For the simulator, whose stores do not move with their directory; otherwise NULL. */
    enum err (*copy_store)(struct io *io, void *context, const char *from, const char *to);
};

/* List the backups, and verify all of one with the passphrase. ERR_NOT_FOUND, ERR_CORRUPT,
 * ERR_MISMATCH (the passphrase is wrong), and errors of the source; each is reported. */
enum err node_check_backup(struct io *io, const struct restore_options *options);

/* Verify a backup, and create a metadata replica and the seal key from it and from the drives'
 * catalog. May be repeated after a crash. Refuses before it changes anything: as node_check_backup;
 * ERR_MISMATCH: the backup is of another cluster; ERR_EXISTS: the drives have a replica;
 * ERR_PRECONDITION: without `accept_loss`. */
enum err node_restore(struct io *io, const struct restore_options *options);
