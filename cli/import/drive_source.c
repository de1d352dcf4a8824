/* See drive_source.h. */
#include "drive_source.h"

#include "base/mem.h"
#include "drive_session.h"
#include "msgpack.h"
#include "s3/uri.h"

#include <errno.h>

static enum err call(struct io *io, struct remote *remote, const struct remote_request *request);

/* --- opening --- */

/* A drive's format.json describes only its own pool, and pool.bin lists them all. */
static enum err check_pools(struct service *service, char **out_cause)
{
    struct remote remote = remote_of(service, NULL);
    uint32_t found = drives_of(service)->deployment.pool_count, listed = 0;
    if (drive_session_system_file(&remote, "pool.bin") == OK) {
        struct decoder in = decoder_of(slice_skip(bytes_slice(&remote.body), 4));
        for (uint32_t pairs = msgpack_map(&in); pairs > 0 && listed == 0; pairs--) {
            if (slice_equal_text(msgpack_bytes(&in), "pls"))
                listed = msgpack_array(&in);
            else
                (void)msgpack_skip(&in); /* another field */
        }
    }
    remote_deinit(&remote);
    if (listed <= found)
        return OK;
    *out_cause = mem_format("MinIO has %u pools, but the drives belong to %u; name the drives of "
                            "all pools",
                            listed, found);
    return ERR_INVALID;
}

enum err drive_source_open(struct drive_source *source, const char *const *paths, uint32_t count,
                           const char *master_key, struct service *service, char **out_cause)
{
    struct deployment *deployment = &source->deployment;
    if (master_key != NULL && minio_master_key_parse(master_key, &deployment->master_key) != OK) {
        *out_cause = mem_format("MINIO_KMS_SECRET_KEY is malformed; give a name, a colon and 32 "
                                "bytes in base64");
        return ERR_INVALID;
    }
    TRY(deployment_open(deployment, paths, count, out_cause));
    char id[XL_ID_CHARS + 1];
    xl_id_format(deployment->pools[0].format.deployment, id);
    service->role = "source";
    service->address = mem_format("MinIO's deployment %s", id); /* wherever it is mounted */
    service->is_minio = true;
    source->stand_in = (struct remote_stand_in){.call = call,
                                                .header = drive_session_header,
                                                .each_header = drive_session_each_header,
                                                .free_session = drive_session_free};
    service->stand_in = &source->stand_in;
    return check_pools(service, out_cause);
}

void drive_source_deinit(struct drive_source *source)
{
    deployment_deinit(&source->deployment);
}

bool drive_source_has_changed(const struct drive_source *source)
{
    return deployment_activity_ns(&source->deployment) != source->deployment.activity_ns;
}

/* --- work on the lane --- */

struct job {
    enum err (*run)(struct job *job);
    struct remote *remote;
    const struct remote_request *request;
    const char *bucket, *key;
    struct key_walk *walk;
    struct history *history;
    json_t *names, **out_file;
    enum err err;
};

static void run_job(struct lane *lane, void *argument)
{
    (void)lane;
    struct job *job = argument;
    job->err = job->run(job);
}

static enum err on_lane(struct io *io, struct job *job)
{
    struct remote *remote = job->remote;
    if (lane_run(io, remote->lane, run_job, job) != OK)
        return remote_fail(remote, ERR_IO, "the import was interrupted");
    if (remote->session != NULL) {
        drives_of(remote->service)->rebuilt_count +=
            drive_session_of(remote)->reader.part.rebuilt_count;
        drive_session_of(remote)->reader.part.rebuilt_count = 0;
    }
    return job->err;
}

static enum err respond(struct job *job)
{
    const struct remote_request *request = job->request;
    struct slice query = slice_of_text(request->query);
    size_t equals = slice_find(query, '=');
    if (request->admin_operation != NULL) /* "bucket=NAME"; a valid name needs no decoding */
        return drive_settings_respond(job->remote, request->query + equals + 1,
                                      SLICE_LITERAL("quota"));
    if (request->key == NULL)
        return drive_settings_respond(job->remote, request->bucket, slice_first(query, equals));
    return drive_object_respond(job->remote, request);
}

static enum err call(struct io *io, struct remote *remote, const struct remote_request *request)
{
    (void)json_object_clear(drive_session_open(remote)->headers); /* it is an object */
    return on_lane(io, &(struct job){.run = respond, .remote = remote, .request = request});
}

static enum err list_buckets(struct job *job)
{
    if (deployment_list_buckets(&drives_of(job->remote->service)->deployment, job->names) != OK)
        return remote_fail(job->remote, ERR_IO, "%s", strerror(errno));
    return OK;
}

enum err drive_source_buckets(struct io *io, struct remote *remote, json_t *names)
{
    return on_lane(io, &(struct job){.run = list_buckets, .remote = remote, .names = names});
}

static enum err next_key(struct job *job)
{
    const char *cause = NULL;
    enum err err = key_walk_next(job->walk, &job->key, &cause);
    return err == OK ? OK : remote_fail(job->remote, err, "%s", cause);
}

enum err drive_source_next_key(struct io *io, struct remote *remote, struct key_walk *walk,
                               const char **out_key)
{
    struct job job = {.run = next_key, .remote = remote, .walk = walk};
    enum err err = on_lane(io, &job);
    *out_key = job.key;
    return err;
}

static void note_key_use(struct drive_source *source, enum err err)
{
    if (err == OK)
        source->key_has_matched = true;
    else if (source->deployment.master_key.name[0] != '\0')
        source->key_has_failed = true;
}

static void note_protection(const struct job *job, const struct xl_version *version)
{
    struct drive_source *source = drives_of(job->remote->service);
    /* MinIO adds parity while drives are offline. */
    if (xl_version_internal(version, "erasure-upgraded").data == NULL)
        source->parities |= UINT32_C(1) << version->parity_shards;
    enum minio_encryption encryption = minio_encryption_of(version);
    uint8_t key[AEAD_KEY_BYTES];
    if (!source->key_has_matched && (encryption == MINIO_SSE_S3 || encryption == MINIO_SSE_KMS))
        note_key_use(source, minio_object_key(&source->deployment.master_key, version, job->bucket,
                                              job->key, key));
}

static enum err list_versions(struct job *job)
{
    TRY(drive_session_load(job->remote, job->bucket, job->key));
    const struct xl_choices *choices = &drive_session_of(job->remote)->stored.choices;
    for (size_t i = 0; i < choices->count; i++) {
        const struct xl_version *version = choices->versions[i].version;
        const struct version_reader *reader =
            version->kind != XL_MARKER ? drive_session_select(job->remote, &choices->versions[i])
                                       : NULL;
        if (version->kind == XL_OBJECT)
            note_protection(job, version);
        char id[XL_ID_CHARS + 1];
        xl_id_format(version->id, id);
        struct listed listed = {.key = mem_format("%s", job->key),
                                .id = mem_format("%s", id),
                                .etag = mem_format("%s", reader != NULL ? reader->etag : ""),
                                .modified_ms = version->modified_ns / IO_NS_PER_MS,
                                .bytes = reader != NULL ? reader->bytes : 0,
                                .is_marker = reader == NULL};
        history_take(job->history, &listed);
    }
    return OK;
}

enum err drive_source_history(struct io *io, struct remote *remote, const char *bucket,
                              const char *key, struct history *history)
{
    struct job job = {
        .run = list_versions, .remote = remote, .bucket = bucket, .key = key, .history = history};
    return on_lane(io, &job);
}

size_t drive_source_remnants(const struct remote *remote)
{
    return drive_session_of(remote)->stored.choices.remnants;
}

static enum err decrypt_config(struct remote *remote, const char *path, struct bytes *out)
{
    const struct service *service = remote->service;
    struct slice file = bytes_slice(&remote->body);
    bool needs_key = minio_config_needs_master_key(file);
    enum err err =
        needs_key
            ? minio_config_decrypt(&drives_of(service)->deployment.master_key, path, file, out)
            : minio_config_decrypt_as_root(service->access_key, service->secret_key, file, out);
    if (needs_key)
        note_key_use(drives_of(service), err);
    if (err == OK)
        return OK;
    if (err == ERR_BUSY)
        return remote_fail(remote, ERR_IO, "out of memory");
    return remote_fail(remote, ERR_MISMATCH,
                       "it is encrypted; set %s as for MinIO, or import "
                       "the archive of `mc admin cluster iam export` with --iam",
                       needs_key ? "MINIO_KMS_SECRET_KEY"
                                 : "the root credentials (for `shale import`, "
                                   "SHALE_IMPORT_ACCESS_KEY and SHALE_IMPORT_SECRET_KEY)");
}

static enum err read_config_file(struct job *job)
{
    TRY(drive_session_system_file(job->remote, job->key));
    AUTO_VALUE(bytes) plain = {.max = job->remote->body.max};
    struct slice text = bytes_slice(&job->remote->body);
    if (!s3_utf8_valid(text)) { /* as MinIO decides; a salt can begin with a brace */
        TRY(decrypt_config(job->remote, job->key, &plain));
        text = bytes_slice(&plain);
    }
    *job->out_file = json_loadb((const char *)text.data, text.bytes, 0, NULL);
    return OK;
}

enum err drive_source_config_file(struct io *io, struct remote *remote, const char *path,
                                  json_t **out_file)
{
    struct job job = {.run = read_config_file, .remote = remote, .key = path, .out_file = out_file};
    return on_lane(io, &job);
}
