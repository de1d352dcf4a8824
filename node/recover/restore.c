/* See node/restore.h. */
#include "node/restore.h"

#include "backup_transfer.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/catalog.h"
#include "meta/features.h"
#include "s3/date.h"
#include "seal_key.h"
#include "storaged/catalog.h"
#include "storaged/server.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>

struct restore {
    const struct restore_options *options;
    struct lane *lane;
    struct backup_store *store;
    char name[BACKUP_NAME_BYTES];
    bool is_named; /* by the location */
    struct backup_header header;
    struct backup_keys keys;
    struct backup_reader reader;
    struct meta_census census;
    struct meta_snapshot_info root; /* the header's, at the position of the root's section */
    struct meta_catalog catalog;
};

static void restore_deinit(struct restore *restore)
{
    meta_catalog_deinit(&restore->catalog);
    meta_census_deinit(&restore->census);
    backup_reader_deinit(&restore->reader);
    backup_store_free(restore->store);
    lane_free(restore->lane);
    backup_keys_deinit(&restore->keys);
}

void restore_free(struct restore *restore)
{
    if (restore != NULL)
        restore_deinit(restore);
    mem_free(restore);
}

void restore_options_deinit(struct restore_options *options)
{
    OPENSSL_cleanse(&options->source, sizeof options->source);
}

static enum err check_store(const struct restore *restore, enum err err)
{
    const char *cause = restore->store->cause;
    return err == OK ? OK
                     : REPORT(restore->options, err, "cannot read the backup: %s%s",
                              cause[0] != '\0' ? cause : err_text(err),
                              err == ERR_CORRUPT ? "; name another backup" : "");
}

/* --- finding and verifying a backup --- */

static enum err open_store(struct io *io, struct restore *restore)
{
    struct backup_destination source = restore->options->source;
    char *slash = strrchr(source.location, '/');
    const char *extension = slash != NULL ? strrchr(slash, '.') : NULL;
    if (extension != NULL && strcmp(extension, ".backup") == 0 &&
        strlen(slash + 1) < sizeof restore->name) {
        memcpy(restore->name, slash + 1, strlen(slash + 1) + 1);
        slash[slash == source.location] = '\0';
        restore->is_named = true;
    }
    const char *fault = backup_destination_check(&source);
    enum err err = fault == NULL ? lane_new(io, "restore", 1, &restore->lane) : ERR_INVALID;
    if (err == OK)
        restore->store = backup_store_new(&source, restore->lane);
    OPENSSL_cleanse(&source, sizeof source);
    return err == OK ? OK
                     : REPORT(restore->options, err, "cannot use the source of the backup: %s",
                              fault != NULL ? fault : err_text(err));
}

/* `cluster_id` NULL: of the only cluster that has backups there. */
static enum err choose_newest(struct io *io, struct restore *restore, const uint8_t *cluster_id)
{
    AUTO_VALUE(backup_list) list = {0};
    TRY(check_store(restore, backup_store_list(io, restore->store, cluster_id, &list)));
    if (list.count == 0)
        return REPORT(restore->options, ERR_NOT_FOUND, "cannot find a backup%s in %s",
                      cluster_id != NULL ? " of this cluster" : "",
                      restore->options->source.location);
    const char *newest = list.entries[list.count - 1].name;
    size_t cluster_chars = (size_t)(strchr(strchr(newest, '-') + 1, '-') - newest);
    bool mixed = false;
    for (uint32_t i = 0; i < list.count; i++) {
        (void)REPORT(restore->options, OK, "found %s", list.entries[i].name);
        mixed |= strncmp(list.entries[i].name, newest, cluster_chars) != 0;
    }
    if (mixed)
        return REPORT(restore->options, ERR_INVALID,
                      "cannot choose a backup: these belong to several clusters; name one");
    const struct backup_entry *rival = backup_list_rival(&list);
    if (rival != NULL)
        return REPORT(
            restore->options, ERR_INVALID,
            "cannot choose a backup: %s was taken later than %s, but they are from different "
            "recoveries; name the one of the side that stayed in use",
            rival->name, newest);
    memcpy(restore->name, newest, sizeof restore->name);
    return OK;
}

static enum err open_reader(struct io *io, struct restore *restore)
{
    backup_reader_deinit(&restore->reader);
    return check_store(restore,
                       backup_reader_open(io, &restore->reader, restore->store, restore->name));
}

struct unwrap_job {
    struct restore *restore;
    enum err err;
};

/* scrypt would stall the reactor of a running host. */
static void unwrap_on_lane(struct lane *lane, void *argument)
{
    struct unwrap_job *job = argument;
    struct restore *restore = job->restore;
    (void)lane;
    job->err =
        backup_key_unwrap(restore->options->passphrase, &restore->header.key, &restore->keys);
}

static enum err verify(struct io *io, struct restore *restore, const uint8_t *cluster_id)
{
    const struct backup_header *header = &restore->header;
    TRY(open_store(io, restore));
    if (restore->name[0] == '\0')
        TRY(choose_newest(io, restore, cluster_id));
    TRY(open_reader(io, restore));
    restore->header = restore->reader.header;
    if (cluster_id != NULL &&
        memcmp(cluster_id, header->snapshot.cluster_id, sizeof header->snapshot.cluster_id) != 0)
        return REPORT(restore->options, ERR_MISMATCH,
                      "cannot restore %s: it is a backup of another cluster than these drives",
                      restore->name);
    struct unwrap_job job = {.restore = restore};
    TRY(lane_run(io, restore->lane, unwrap_on_lane, &job));
    enum err err = job.err;
    if (err != OK)
        return REPORT(restore->options, err, "cannot decrypt %s: %s", restore->name,
                      err == ERR_MISMATCH
                          ? "the passphrase is wrong; use the one that was set when "
                            "this backup was taken"
                          : "out of memory");
    struct meta_census *census = &restore->census;
    char time[S3_DATE_EXTENDED_CHARS + 1];
    backup_reader_unlock(&restore->reader, restore->keys.backup);
    TRY(check_store(restore, backup_reader_verify(io, &restore->reader, NULL, NULL, census)));
    const struct meta_section *root = &census->sections[census->section_count - 1];
    restore->root = header->snapshot;
    restore->root.position = root->position;
    restore->root.state_hash = root->state_hash;
    if (census->section_count > 1)
        (void)REPORT(restore->options, OK, "key ranges: %" PRIu32, census->section_count);
    s3_date_format_extended(header->created_ms, time);
    return REPORT(restore->options, OK,
                  "verified %s: taken %s at term %" PRIu64 ", index %" PRIu64 "; buckets %" PRIu64
                  ", objects %" PRIu64 ", multipart uploads %" PRIu64,
                  restore->name, time, header->snapshot.position.term,
                  header->snapshot.position.index, census->buckets, census->objects,
                  census->uploads);
}

enum err node_check_backup(struct io *io, const struct restore_options *options)
{
    AUTO_VALUE(restore) restore = {.options = options};
    return verify(io, &restore, NULL);
}

/* --- a verified backup --- */

enum err restore_open(struct io *io, const struct restore_options *options,
                      const uint8_t cluster_id[16], struct restore **out_restore)
{
    AUTO(restore) restore = mem_new(struct restore);
    restore->options = options;
    TRY(verify(io, restore, cluster_id));
    *out_restore = TAKE(restore);
    return OK;
}

uint64_t restore_created_ms(const struct restore *restore)
{
    return restore->header.created_ms;
}

enum err restore_location(const struct restore *restore, char out[BACKUP_LOCATION_BYTES])
{
    const char *given = restore->options->source.location;
    bool has_slash = restore->is_named || given[strlen(given) - 1] == '/';
    int length = snprintf(out, BACKUP_LOCATION_BYTES, "%s%s%s", given, has_slash ? "" : "/",
                          restore->is_named ? "" : restore->name);
    return length < BACKUP_LOCATION_BYTES
               ? OK
               : REPORT(restore->options, ERR_LIMIT, "cannot use the backup: its path is too long");
}

static enum err rewind_rows(struct io *io, void *context)
{
    struct restore *restore = context;
    TRY(open_reader(io, restore));
    if (memcmp(restore->reader.header.salt, restore->header.salt, BACKUP_SALT_BYTES) != 0)
        return REPORT(restore->options, ERR_STALE, "cannot restore: %s was replaced meanwhile",
                      restore->name);
    backup_reader_unlock(&restore->reader, restore->keys.backup);
    return OK;
}

static enum err next_rows(struct io *io, void *context, struct bytes *out_rows, bool *out_ended)
{
    struct restore *restore = context;
    return check_store(restore, backup_reader_next(io, &restore->reader, out_rows, out_ended));
}

struct range_backup restore_rows(struct restore *restore)
{
    return (struct range_backup){
        .census = &restore->census, .rewind = rewind_rows, .next = next_rows, .context = restore};
}

enum err restore_seal_key(struct io *io, const struct restore *restore)
{
    const struct restore_options *options = restore->options;
    return seal_key_spread(io, options->directories, options->directory_count, restore->keys.seal);
}

/* --- restoring --- */

/* *out_catalog stays NULL if the backup's own map is the newest. */
static enum err choose_map(struct io *io, struct restore *restore,
                           const struct meta_catalog **out_catalog)
{
    const struct meta_snapshot_info *snapshot = &restore->header.snapshot;
    const struct restore_options *options = restore->options;
    struct meta_catalog *catalog = &restore->catalog;
    enum err err = catalog_load(io, options->directories, options->directory_count,
                                snapshot->cluster_id, catalog);
    if (err == ERR_NOT_FOUND || err == ERR_CORRUPT)
        return REPORT(restore->options, OK,
                      "warning: these drives have no %scatalog, so data that was moved after the "
                      "backup will be found only if another host has one",
                      err == ERR_CORRUPT ? "intact " : "");
    if (err != OK)
        return REPORT(restore->options, err, "cannot read the catalog on the drives: %s",
                      err_text(err));
    bool is_newer = meta_position_before(restore->root.position, catalog->position);
    if (is_newer)
        *out_catalog = catalog;
    (void)REPORT(restore->options, OK, "catalog: term %" PRIu64 ", index %" PRIu64 "; %s",
                 catalog->position.term, catalog->position.index,
                 is_newer ? "it replaces the backup's drives and placement groups"
                          : "the backup is at least as new");
    if (is_newer && catalog->released_through > snapshot->position.index)
        (void)REPORT(restore->options, OK,
                     "warning: the data of objects that were deleted after this backup has been "
                     "reclaimed; `shale admin unreadable` will list them");
    return OK;
}

/* The backups of this restore must sort after those of an earlier attempt that was set aside. */
static uint64_t find_term_max(struct io *io, struct restore *restore)
{
    AUTO_VALUE(backup_list) list = {0};
    if (backup_store_list(io, restore->store, restore->header.snapshot.cluster_id, &list) != OK)
        (void)REPORT(restore->options, OK, "warning: cannot list the other backups: %s",
                     restore->store->cause);
    return list.count > 0 ? list.entries[list.count - 1].position.term : 0;
}

static enum err explain(const struct restore *restore, enum err err)
{
    if (err == ERR_EXISTS)
        return REPORT(
            restore->options, err,
            "cannot restore: these drives have a metadata replica, which may be newer than "
            "the backup; start the server or run `shale meta recover`, or give the replica "
            "up with `shale meta set-aside`. If only a key range has lost its replicas, "
            "`shale recover` restores it alone");
    if (err == ERR_MISMATCH)
        return REPORT(
            restore->options, err,
            "cannot restore: the drives and the backup went through different recoveries; "
            "run `shale meta set-aside` on all hosts first");
    return err == OK ? OK
                     : REPORT(restore->options, err,
                              "cannot restore: %s; the command can be repeated", err_text(err));
}

static enum err write_replica(struct io *io, struct restore *restore,
                              struct meta_restore_options *with, uint64_t *out_incarnation)
{
    TRY(rewind_rows(io, restore));
    with->dry_run = false;
    /* The key first: a server that started on the replica without it could not use it. */
    enum err err = restore_seal_key(io, restore);
    return explain(restore, err == OK ? meta_restore(io, with, out_incarnation) : err);
}

static enum err restore_to(struct io *io, struct restore *restore, const char *const *replicas)
{
    const struct restore_options *options = restore->options;
    struct storage_identity identity;
    enum err err = storage_identify(io, options->directories, options->directory_count, &identity);
    if (err != OK)
        return REPORT(restore->options, err, "cannot identify the drives: %s", err_text(err));
    TRY(verify(io, restore, identity.cluster_id));
    struct meta_restore_options with = {.directories = replicas,
                                        .count = options->directory_count,
                                        .kv = options->kv,
                                        .log_segment_bytes = options->log_segment_bytes,
                                        .dry_run = true,
                                        .replaces_replicas = options->replaces_replicas,
                                        .is_root_only = options->is_root_only,
                                        .upgrades = options->upgrades,
                                        .tail = options->tail,
                                        .snapshot = restore->root,
                                        .census = &restore->census,
                                        .backup_ms = restore->header.created_ms,
                                        .term_max = find_term_max(io, restore),
                                        .next = next_rows,
                                        .context = restore};
    uint64_t incarnation = 0;
    char time[S3_DATE_EXTENDED_CHARS + 1];
    TRY(choose_map(io, restore, &with.catalog));
    with.lacks_catalog = restore->catalog.position.index == 0;
    TRY(explain(restore, meta_restore(io, &with, &incarnation)));
    s3_date_format_extended(with.backup_ms, time);
    (void)REPORT(restore->options, OK,
                 "lost: every change to objects, quotas and settings, including the backup "
                 "passphrase, after index %" PRIu64
                 " (%s). Objects that were deleted since return. Newer objects above 16 KiB can be "
                 "saved with `shale extract --no-metadata` until you accept the recovery",
                 restore->header.snapshot.position.index, time);
    (void)REPORT(restore->options, OK, "users, access keys, policies and bucket configurations: %s",
                 with.catalog != NULL &&
                         level_has(meta_catalog_level(with.catalog), FEATURE_CATALOG_MERGE)
                     ? "as in the newest catalog, so revoked ones stay revoked"
                     : "as in the backup, unless another host has a newer catalog of format "
                       "version 11; repeat later revocations");
    if (options->dry_run)
        return REPORT(restore->options, OK, "dry run, nothing was changed");
    if (!options->accept_loss)
        return REPORT(
            restore->options, ERR_PRECONDITION,
            "cannot restore without --accept-loss; if the root and every key range still "
            "have a replica on some host, use `shale meta recover` or `shale admin ranges "
            "recover` instead, which lose less");
    TRY(write_replica(io, restore, &with, &incarnation));
    return REPORT(restore->options, OK,
                  "done: the next start continues as incarnation %" PRIu64
                  "; no older data is reclaimed until you run `shale admin recovery accept`",
                  incarnation);
}

enum err node_restore(struct io *io, const struct restore_options *options)
{
    AUTO_VALUE(restore) restore = {.options = options};
    char **replicas = (char **)mem_alloc_array(options->directory_count, sizeof(char *));
    for (uint32_t i = 0; i < options->directory_count; i++)
        replicas[i] = mem_format("%s/meta", options->directories[i]);
    enum err err = restore_to(io, &restore, (const char *const *)replicas);
    for (uint32_t i = 0; i < options->directory_count; i++)
        mem_free(replicas[i]);
    mem_free((void *)replicas);
    return err;
}
