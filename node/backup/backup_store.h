/* Where backups are kept: a directory, or a prefix in a bucket of an S3 service.
 *
 * A store is a flat set of named files, each of which appears only when it is complete and durable.
 * One fiber uses a store at a time. After any error, `cause` has a text for the operator. */
#pragma once
#include "meta/backup.h"
#include "runtime/lane.h"

enum {
    BACKUP_LOCATION_BYTES = 768,
    BACKUP_NAME_BYTES = 96,
    BACKUP_SESSION_TOKEN_BYTES_MAX = 2048,
    BACKUP_CAUSE_BYTES = 320,
    BACKUP_READ_BYTES_MAX = 4 << 20,
    BACKUP_LISTING_BYTES_MAX = 1 << 20,
};

#define BACKUP_DEFAULT_REGION "us-east-1"

struct backup_destination {
    char location[BACKUP_LOCATION_BYTES]; /* /DIRECTORY, or http[s]://HOST[:PORT]/BUCKET[/PREFIX] */
    /* The rest is for S3 only. */
    char region[64];
    char access_key[129], secret_key[129];
    char ca_path[256];                                      /* empty: the system's authorities */
    char session_token[BACKUP_SESSION_TOKEN_BYTES_MAX + 1]; /* empty: the keys are permanent */
    /* The schedule was set before format version 11, when the proxy variables had no effect. It
     * must not start to depend on them, and has no session token. */
    bool is_direct;
};
/* Whether the location is a path rather than a URL. */
bool backup_is_directory(const char *location);
/* NULL, or a static text that says what is wrong with the destination's syntax. */
const char *backup_destination_check(const struct backup_destination *destination);

struct backup_store {
    const struct backup_store_ops *ops;
    char cause[BACKUP_CAUSE_BYTES]; /* printable ASCII */
    uint64_t expected_bytes; /* an estimate for the next file, which can be far larger; or 0 */
    uint64_t file_bytes_max; /* of the file that was begun last; 0: there is no limit */
};

struct backup_store_ops {
    /* Write one file at a time: `begin`, `append`, and then `commit` or `abandon`. `abandon` may
     * also follow any error. */
    enum err (*begin)(struct io *io, struct backup_store *store, const char *name);
    enum err (*append)(struct io *io, struct backup_store *store, struct slice data);
    enum err (*commit)(struct io *io, struct backup_store *store);
    void (*abandon)(struct io *io, struct backup_store *store);
    /* Append BACKUP_READ_BYTES_MAX bytes from `offset` on; fewer only at the end. ERR_NOT_FOUND. */
    enum err (*read)(struct io *io, struct backup_store *store, const char *name, uint64_t offset,
                     struct bytes *out);
    /* Append the names that begin with `prefix`, each followed by a NUL. */
    enum err (*list)(struct io *io, struct backup_store *store, const char *prefix,
                     struct bytes *out_names);
    /* OK also if there is no such file. */
    enum err (*remove)(struct io *io, struct backup_store *store, const char *name);
    /* Discard what interrupted writes of names with this prefix have left. */
    enum err (*sweep)(struct io *io, struct backup_store *store, const char *prefix);
    void (*free)(struct backup_store *store);
};

/* Does no I/O. The destination has passed its check, and is copied. `lane` runs what may block. */
struct backup_store *backup_store_new(const struct backup_destination *destination,
                                      struct lane *lane);
/* Accepts NULL. */
void backup_store_free(struct backup_store *store);
DEFINE_AUTO(backup_store, backup_store_free)
/* Set the store's cause, and return `err`. */
enum err backup_store_fail(struct backup_store *store, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Check that files can be written, read, listed and removed, and leave the cluster's marker. */
enum err backup_store_prepare(struct io *io, struct backup_store *store,
                              const uint8_t cluster_id[16]);
/* The name of the marker. A directory without it is not the one that was prepared: it may be an
 * empty mount point, or a directory of the same name on another host. */
void backup_marker_name(const uint8_t cluster_id[16], char out_name[BACKUP_NAME_BYTES]);
/* ERR_NOT_FOUND: the store lacks the marker. */
enum err backup_store_find_marker(struct io *io, struct backup_store *store,
                                  const uint8_t cluster_id[16]);

/* --- the backups in a store --- */

struct backup_entry {
    char name[BACKUP_NAME_BYTES]; /* shale-CLUSTER-TIME-TERM-INDEX.backup */
    uint64_t created_ms;          /* whole seconds */
    struct meta_position position;
};
/* Set the entry's name from its other fields. */
void backup_entry_set_name(struct backup_entry *entry, const uint8_t cluster_id[16]);
/* False if `name` is not that of a backup. */
bool backup_entry_parse(const char *name, struct backup_entry *out_entry);

/* A backup that does not fit in one file goes on in continuation files. Each is named after the
 * backup and the offset of its first byte. The first file is committed last and removed first, so
 * a backup that is listed has them all. The caller frees the name; offset 0 gives `backup`. */
char *backup_file_name(const char *backup, uint64_t offset);
/* False if `name` is not that of a continuation file. */
bool backup_continuation_parse(const char *name, struct backup_entry *out_backup,
                               uint64_t *out_offset);
/* Remove a backup with all its files. OK also if it has none. */
enum err backup_store_remove(struct io *io, struct backup_store *store, const char *name);
/* Read the last byte of each file of a backup of `bytes`. ERR_NOT_FOUND, ERR_CORRUPT: a file is
 * missing or has another size. */
enum err backup_store_check_size(struct io *io, struct backup_store *store, const char *name,
                                 uint64_t bytes);

struct backup_list {
    struct backup_entry *entries; /* oldest first, by position: clocks decide nothing */
    uint32_t count;
};
void backup_list_deinit(struct backup_list *list);
/* The backups of one cluster, or with NULL those of all. */
enum err backup_store_list(struct io *io, struct backup_store *store, const uint8_t *cluster_id,
                           struct backup_list *out_list);
/* Independent recoveries draw their terms at random, so the last entry can be of a history that was
 * given up. Returns the most recent backup of another incarnation if it was taken after the last
 * entry, and otherwise NULL. The list is not empty. */
const struct backup_entry *backup_list_rival(const struct backup_list *list);
/* Keep `newest`, which was just taken, and the `keep` - 1 backups before it; remove the earlier
 * ones, and sweep. Backups that sort after it are never removed, because this host cannot tell
 * which history was given up. ERR_MISMATCH: the rest is done, but some of these would mislead a
 * restore. */
enum err backup_store_prune(struct io *io, struct backup_store *store, const uint8_t cluster_id[16],
                            uint32_t keep, const char *newest);

/* --- implementations --- */

/* For backup_store_new. */
struct backup_store *store_directory_new(const char *directory);
/* For backup_store_new. */
struct backup_store *store_s3_new(const struct backup_destination *destination, struct lane *lane);

/* The size of all parts but the last of a file with this estimate. */
size_t store_s3_part_bytes(uint64_t expected_bytes);

struct store_s3_url {
    bool https;
    struct slice address, bucket, prefix; /* the prefix has no slash at either end */
};
/* The parts are borrowed. False if the location is malformed. */
bool store_s3_parse_url(const char *location, struct store_s3_url *out_url);
