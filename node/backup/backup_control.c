/* The operator's requests of backup_runner.h. */
#include "backup_runner_private.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "runtime/task.h"

#include <stdio.h>

enum { DEPTH_MAX = 64 };

static enum err refuse(char out_cause[BACKUP_CAUSE_BYTES], const char *cause)
{
    (void)snprintf(out_cause, BACKUP_CAUSE_BYTES, "%s", cause); /* it fits */
    return FAIL(ERR_INVALID, "%s", cause);
}

/* --- checking a destination --- */

static bool is_same_file(const struct file_info *a, const struct file_info *b)
{
    return a->device == b->device && a->inode == b->inode;
}

/* Walks up through "..", so that links do not hide a drive. */
static bool is_inside_drive(struct io *io, const char *directory)
{
    struct file_info below = {0};
    AUTO_STRING path = mem_format("%s", directory);
    for (unsigned depth = 0; depth < DEPTH_MAX; depth++) {
        AUTO_STRING superblock = mem_format("%s/superblock", path);
        AUTO_STRING segments = mem_format("%s/segments", path);
        struct file_info info;
        if (io_stat(io, superblock, &info) == OK && io_stat(io, segments, &info) == OK)
            return true;
        if (io_stat(io, path, &info) != OK || is_same_file(&info, &below))
            return false;
        below = info;
        char *parent = mem_format("%s/..", path);
        mem_free(path);
        path = parent;
    }
    return false;
}

/* The marker that was just written appears in this cluster's own metadata. */
static bool is_own_bucket(struct io *io, const struct backup_runner *runner, const char *location)
{
    struct store_s3_url url;
    struct bucket bucket;
    char marker[BACKUP_NAME_BYTES];
    AUTO(object) object = NULL;
    if (!store_s3_parse_url(location, &url))
        return false;
    backup_marker_name(runner->identity->cluster_id, marker);
    AUTO_STRING key =
        mem_format("%.*s%s%s", SLICE_PRINT(url.prefix), url.prefix.bytes > 0 ? "/" : "", marker);
    struct meta_client *meta = runner->options.meta;
    return meta_bucket_find(io, meta, url.bucket, &bucket) == OK &&
           meta_object_find(io, meta, bucket.id, slice_of_text(key), false, &object) == OK;
}

static enum err check_destination(struct io *io, struct backup_runner *runner,
                                  const struct backup_destination *destination,
                                  char out_cause[BACKUP_CAUSE_BYTES])
{
    const char *location = destination->location;
    const char *fault = backup_destination_check(destination);
    if (fault != NULL)
        return refuse(out_cause, fault);
    if (backup_is_directory(location)) {
        struct file_info info;
        if (io_stat(io, location, &info) != OK || !info.is_directory)
            return refuse(out_cause, "this host has no such directory; create it first");
        if (is_inside_drive(io, location))
            return refuse(out_cause, "the directory is inside a Shale drive; choose another one");
    }
    AUTO(backup_store) store = NULL;
    TRY(backup_runner_store(io, runner, destination, &store));
    enum err err = backup_store_prepare(io, store, runner->identity->cluster_id);
    if (err != OK)
        return refuse(out_cause, store->cause[0] != '\0' ? store->cause : err_text(err));
    if (!is_own_bucket(io, runner, location))
        return OK;
    char marker[BACKUP_NAME_BYTES];
    backup_marker_name(runner->identity->cluster_id, marker);
    (void)store->ops->remove(io, store, marker); /* it would only be clutter */
    return refuse(out_cause, "the bucket is in this cluster, and would be lost with its metadata; "
                             "choose another S3 service");
}

/* --- requests --- */

struct wrap_job {
    struct slice passphrase;
    const struct backup_keys *keys;
    struct backup_wrapped_key *key;
    enum err err;
};

static void wrap_on_lane(struct lane *lane, void *argument)
{
    (void)lane;
    struct wrap_job *job = argument;
    job->err = backup_key_wrap(job->passphrase, job->keys, job->key);
}

static void backup_destination_deinit(struct backup_destination *destination)
{
    explicit_bzero(destination, sizeof *destination);
}

enum err backup_runner_configure(struct io *io, struct backup_runner *runner,
                                 const struct backup_plan *plan, char out_cause[BACKUP_CAUSE_BYTES])
{
    static_assert(BACKUP_PASSPHRASE_BYTES_MIN == 12 && BACKUP_PASSPHRASE_BYTES_MAX == 1024);
    static_assert(BACKUP_KEEP_MAX == 1000);
    struct slice passphrase = secret_trim(plan->passphrase);
    if (passphrase.bytes < BACKUP_PASSPHRASE_BYTES_MIN ||
        passphrase.bytes > BACKUP_PASSPHRASE_BYTES_MAX)
        return refuse(
            out_cause,
            "the passphrase must have 12 to 1024 bytes, not counting white space around it");
    if (plan->keep == 0 || plan->keep > BACKUP_KEEP_MAX)
        return refuse(out_cause, "the number of backups to keep must be 1 to 1000");
    if (plan->interval_s > BACKUP_INTERVAL_S_MAX)
        return refuse(out_cause, "the interval must be at most 366 days");
    AUTO_VALUE(backup_destination) destination = plan->destination;
    destination.is_direct = false;
    TRY(check_destination(io, runner, &destination, out_cause));

    struct backup_config config = {
        .since_ms = io_wall_ms(io),
        .interval_s = plan->interval_s,
        .keep = plan->keep,
        .key = {.cost_log2 = plan->cost_log2 != 0 ? plan->cost_log2 : BACKUP_COST_LOG2},
    };
    uint8_t nonce[BACKUP_NONCE_BYTES];
    io_random(io, &config.id, sizeof config.id);
    io_random(io, config.key.salt, sizeof config.key.salt);
    io_random(io, config.key_seed, sizeof config.key_seed);
    io_random(io, nonce, sizeof nonce);
    config.id |= 1; /* never 0 */
    AUTO_VALUE(backup_keys) keys = {0};
    backup_config_keys(&config, runner->options.seal_key, &keys);
    struct wrap_job job = {.passphrase = passphrase, .keys = &keys, .key = &config.key};
    TRY(lane_run(io, runner->lane, wrap_on_lane, &job));
    TRY(job.err);
    backup_config_seal(&config, &destination, runner->options.seal_key, nonce);
    TRY(backup_config_put(io, runner->options.meta, &config));
    log_info("backup: schedule set destination=%s interval_s=%u keep=%u", config.location,
             config.interval_s, config.keep);
    task_wake(io, NULL, runner);
    return OK;
}

enum err backup_runner_disable(struct io *io, struct backup_runner *runner)
{
    struct backup_config config;
    TRY(backup_config_find(io, runner->options.meta, &config));
    if (config.id == 0)
        return OK;
    TRY(backup_config_publish(io, runner->options.meta, ""));
    TRY(backup_config_put(io, runner->options.meta, NULL));
    task_wake(io, NULL, runner);
    return meta_holds_disable(io, runner->options.meta);
}

static enum err find_config(struct io *io, const struct backup_runner *runner,
                            struct backup_config *out_config)
{
    TRY(backup_config_find(io, runner->options.meta, out_config));
    return out_config->id != 0 ? OK : FAIL(ERR_NOT_FOUND, "backups are not configured");
}

static enum err edit_request(struct backup_status *status, void *context)
{
    uint64_t *request = context;
    *request = ++status->requested;
    return OK;
}

enum err backup_runner_request(struct io *io, struct backup_runner *runner, uint64_t *out_request)
{
    struct backup_config config;
    TRY(find_config(io, runner, &config));
    TRY(backup_status_update(io, runner->options.meta, config.id, edit_request, out_request));
    task_wake(io, NULL, runner);
    return OK;
}

enum err backup_runner_list(struct io *io, struct backup_runner *runner,
                            struct backup_list *out_list, char out_cause[BACKUP_CAUSE_BYTES])
{
    struct backup_config config;
    AUTO(backup_store) store = NULL;
    TRY(find_config(io, runner, &config));
    enum err err = backup_runner_open(io, runner, &config, &store, out_cause);
    if (err == ERR_NOT_FOUND && runner->options.has_peers)
        return refuse(out_cause,
                      "this host does not have the directory; ask the host that took the "
                      "last backup");
    if (err != OK)
        return ERR_INVALID;
    err = backup_store_list(io, store, runner->identity->cluster_id, out_list);
    return err == OK ? OK
                     : refuse(out_cause, store->cause[0] != '\0' ? store->cause : err_text(err));
}
