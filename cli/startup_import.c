/* See startup_import.h. */
#include "startup_import.h"

#include "admin_connect.h"
#include "base/drive_path.h"
#include "base/log.h"
#include "base/secret_file.h"
#include "drive_config.h"
#include "gateway/http_transport.h"
#include "gateway/import_notices.h"
#include "import_run.h"
#include "kms/manage.h"
#include "meta/volumes.h"
#include "storaged/estimate.h"
#include "storaged/profiles.h"
#include "storaged/topology.h"
#include "table.h"
#include "waiting_listener.h"

#include <inttypes.h>

enum { WORKERS = 8, RETRIES = 8, METADATA_BYTES_PER_VERSION = 1024 };
#define SIZE(bytes) table_size(bytes, (char[TABLE_SIZE_BYTES]){0})

/* --- before the node serves --- */

static void close_drives(struct startup_import *startup)
{
    drive_source_deinit(&startup->drives);
    mem_free(TAKE(startup->source.address));
}

void startup_import_deinit(struct startup_import *startup)
{
    close_drives(startup);
    import_record_deinit(&startup->record);
}

/* Unless Shale has a key of its own, the parser has taken MinIO's and erased it in the environment.
 * Without a usable key, each encrypted item is reported. */
static const char *find_master_key(const struct server_options *options)
{
    const char *texts[] = {NULL, options->kms.key_text};
    AUTO_STRING problem = NULL;
    if (secret_variable("MINIO_KMS_SECRET_KEY", &texts[0], &problem) != OK)
        log_warn("import: %s", problem);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct minio_master_key key;
        bool is_usable = minio_master_key_parse(texts[i], &key) == OK;
        explicit_bzero(&key, sizeof key);
        if (is_usable)
            return texts[i];
    }
    return NULL;
}

enum err startup_import_open(struct startup_import *startup, const struct server_options *options)
{
    startup->options = options;
    TRY(import_record_decide(options, &startup->record, &startup->is_due));
    if (!startup->is_due)
        return OK;
    char *paths[OPTIONS_DIRECTORIES_MAX];
    for (uint32_t i = 0; i < options->directory_count; i++)
        paths[i] = drive_path_data_directory(options->directories[i]);
    AUTO_STRING cause = NULL;
    enum err err =
        drive_source_open(&startup->drives, (const char *const *)paths, options->directory_count,
                          find_master_key(options), &startup->source, &cause);
    if (err != OK)
        log_error("import: cannot read MinIO's drives: %s", cause);
    for (uint32_t i = 0; i < options->directory_count; i++)
        mem_free(paths[i]);
    return err;
}

/* The record can be lost, for example by a restore. Deleted objects must not return then. */
static enum err check_unused(struct io *io, struct meta_client *meta)
{
    AUTO(bucket_page) buckets = NULL;
    TRY(meta_bucket_list(io, meta, slice_of(NULL, 0), slice_of(NULL, 0), 1, &buckets));
    if (buckets->count == 0)
        return OK;
    log_error("import: cannot import MinIO's data: Shale already has buckets; start once with "
              "SHALE_IMPORT_MINIO=skip, and run `shale import --minio-drives` to add it");
    return ERR_EXISTS;
}

static enum err record_beginning(struct io *io, struct startup_import *startup, struct node *node)
{
    struct import_record *record = &startup->record;
    if (record->state == IMPORT_NOT_BEGUN)
        TRY(check_unused(io, node_meta_client(node)));
    record->state = IMPORT_BEGUN;
    if (!json_is_object(record->finished)) {
        json_decref(record->finished);
        record->finished = json_object();
    }
    return import_record_save(io, startup->options, record);
}

/* 0.11.0 ignored MinIO's parity. MinIO's files can be gone, so this assumes its default. */
static enum err add_parity_notice(struct io *io, const struct server_options *options,
                                  struct node *node)
{
    struct storage *storage = node_storage(node);
    TRY(storage_profiles_refresh(io, storage));
    if (options->data_shards != 0 || storage_policy(storage).profile.parity_shards >=
                                         drive_config_default_parity(options->directory_count))
        return OK;
    return import_notice_put(io, node_meta_client(node), SLICE_LITERAL(IMPORT_SUBJECT_PARITY),
                             IMPORT_OUTCOME_UNCHECKED);
}

/* 0.11.0 misread some objects of erasure sets, but none of a single drive. */
static enum err add_notices(struct io *io, struct startup_import *startup, struct node *node)
{
    struct meta_client *meta = node_meta_client(node);
    const struct server_options *options = startup->options;
    bool had_set = options->directory_count > 1 || options->cluster.count > 0;
    if (startup->record.missing > 0)
        TRY(import_notice_put(io, meta, SLICE_LITERAL("the first start of 0.11.0"),
                              IMPORT_OUTCOME_INCOMPLETE));
    TRY(import_notice_put(io, meta, SLICE_LITERAL(IMPORT_SUBJECT_POLICIES),
                          IMPORT_OUTCOME_UNCHECKED));
    TRY(add_parity_notice(io, options, node));
    if (had_set)
        TRY(import_notice_put(io, meta, slice_of(NULL, 0), IMPORT_OUTCOME_UNCHECKED));
    startup->record.lacks_notice = false;
    return OK;
}

/* Each start passes the record on to drives that are new. */
static enum err keep_record(struct io *io, const struct startup_import *startup)
{
    const struct import_record *record = &startup->record;
    if (record->missing > 0)
        log_warn("import: some of MinIO's data was left out; `shale import --minio-drives "
                 "--dry-run` shows what Shale lacks missing=%" PRIu64,
                 record->missing);
    if (record->state == IMPORT_COMPLETE)
        (void)import_record_save(io, startup->options, record); /* logged; reads must still work */
    return OK;
}

/* --- the listeners --- */

struct attempt {
    struct startup_import *startup;
    struct node *node;
    struct admin admin; /* has the node, unlike the server's own */
    struct http_server *waiting, *s3, *admin_listener;
};

static void serve_waiting(struct io *io, void *context, struct exchange *exchange)
{
    (void)context;
    waiting_listener_respond(io, exchange, "The server is importing MinIO's data.");
}

static void serve_import(struct io *io, void *node, struct exchange *exchange)
{
    gateway_serve(io, node_gateway(node), exchange);
}

static enum err start_listeners(struct io *io, struct attempt *attempt,
                                const struct http_options *s3_options)
{
    struct http_options options = *s3_options;
    options.handler = serve_waiting;
    TRY(http_server_start(io, &options, &attempt->waiting));
    options = (struct http_options){.address = "127.0.0.1:0",
                                    .handler = serve_import,
                                    .context = attempt->node,
                                    .metrics = s3_options->metrics,
                                    .name = "import"};
    TRY(http_server_start(io, &options, &attempt->s3));
    options.handler = admin_serve;
    options.context = &attempt->admin;
    options.only_first_reactor = true;
    options.has_local_socket = true;
    return http_server_start(io, &options, &attempt->admin_listener);
}

static void stop_listener(struct io *io, struct http_server *listener)
{
    if (listener != NULL)
        http_server_stop(io, listener, io_now_ns(io) + IO_NS_PER_S);
}

/* --- the import --- */

/* A finished bucket has its policy and quota, which could refuse the next start's requests. */
static void note_finished(struct io *io, void *context, const char *bucket)
{
    struct startup_import *startup = context;
    (void)json_object_set_new(startup->record.finished, bucket, json_true());
    (void)import_record_save(io, startup->options, &startup->record); /* it is compared again */
}

enum step { STEP_MEASURE, STEP_CREATE, STEP_COPY };

/* ERR_IO: the run did not get through MinIO's data. */
static enum err run(struct io *io, struct attempt *attempt, enum step step,
                    struct import_report *out_report)
{
    struct startup_import *startup = attempt->startup;
    bool only_counts = step == STEP_MEASURE;
    AUTO_STRING address = mem_format("%s", http_server_address(attempt->s3));
    struct import import = {.dry_run = only_counts,
                            .final = !only_counts,
                            .opaque_etags = startup->options->import_opaque_etags,
                            .has_minio_variables = true,
                            .source = startup->source,
                            .destination = {.role = "destination",
                                            .address = address,
                                            .transport = &HTTP_TRANSPORT,
                                            .access_key = node_root_user(attempt->node),
                                            .secret_key = node_root_password(attempt->node),
                                            .region = "us-east-1",
                                            .writable = !only_counts,
                                            .retries = RETRIES},
                            .worker_count = WORKERS,
                            .report = {.channel = step == STEP_COPY ? REPORT_LOG : REPORT_ESTIMATE,
                                       .expected_bytes = startup->expected_bytes}};
    const struct initial_credentials *minio = &startup->options->initial_root;
    bool has_own_root = minio->user != NULL && minio->password != NULL;
    import.source.access_key = has_own_root ? minio->user : import.destination.access_key;
    import.source.secret_key = has_own_root ? minio->password : import.destination.secret_key;
    struct admin_connect_options connection = {.address =
                                                   http_server_address(attempt->admin_listener),
                                               .user = import.destination.access_key,
                                               .password = import.destination.secret_key};
    struct import_selection selection = {.only_creates = step == STEP_CREATE,
                                         .finished = startup->record.finished,
                                         .on_finished = step == STEP_COPY ? note_finished : NULL,
                                         .context = startup};
    int status = admin_connect(&import.admin, &connection) ? import_run_on(io, &import, &selection)
                                                           : IMPORT_USAGE;
    admin_disconnect(&import.admin);
    *out_report = import.report;
    if (status != IMPORT_USAGE && !service_is_down(&import.destination) &&
        !drive_source_has_changed(&startup->drives))
        return OK;
    log_error("import: cannot go on: %s", drive_source_has_changed(&startup->drives)
                                              ? "MinIO is using the drives; stop it"
                                              : "Shale refuses the requests; see above");
    return ERR_IO;
}

static enum err check_space(struct io *io, const struct attempt *attempt,
                            const struct import_report *needs)
{
    struct storage_estimate estimate;
    TRY(storage_estimate(io, node_storage(attempt->node), &(struct storage_change){0}, &estimate));
    const struct storage_outlook *now = &estimate.before;
    double used = now->capacity_bytes > now->stored_bytes
                      ? (double)now->stored_bytes / (double)now->capacity_bytes
                      : 1;
    uint64_t room = (uint64_t)((double)now->usable_bytes * (1 - used));
    /* Without parity, a block has a header for each data shard, and up to a page of padding. */
    uint64_t framing = needs->large * (now->profile.data_shards + 1u) * VOLUME_PADDING_UNIT_BYTES;
    uint64_t needed = needs->bytes + framing + needs->copied * METADATA_BYTES_PER_VERSION;
    log_info("import: measured MinIO's data versions=%" PRIu64 " bytes=%" PRIu64
             " room_bytes=%" PRIu64,
             needs->copied, needs->bytes, room);
    if (needed <= room)
        return OK;
    log_error("import: cannot copy MinIO's data: it needs %s, and the drives have room for %s "
              "beside it; enlarge them, or start Shale on other drives and run `shale import "
              "--minio-drives`",
              SIZE(needed), SIZE(room));
    return ERR_NO_SPACE;
}

/* MinIO's key also becomes Shale's master key. Once a wrong one has wrapped a key, the right one
 * cannot replace it (I67), so this comes before anything creates a key. */
static enum err check_minio_key(const struct startup_import *startup)
{
    if (!startup->drives.key_has_failed || startup->drives.key_has_matched ||
        strcmp(startup->options->import_minio, "partial") == 0)
        return OK;
    log_error("import: cannot decrypt MinIO's data: the key fits none of it; set "
              "MINIO_KMS_SECRET_KEY as for MinIO, or set SHALE_IMPORT_MINIO=partial to serve "
              "without the encrypted objects and users");
    return ERR_MISMATCH;
}

/* What an earlier start has copied would count as present, although it cannot be decrypted. */
static enum err check_own_key(struct io *io, struct kms *kms)
{
    AUTO_VALUE(kms_inventory) inventory = {0};
    AUTO(kms_reports) reports = NULL;
    TRY(kms_inventory_read(io, kms, &inventory));
    TRY(kms_reports_read(io, kms, &reports));
    const struct kms_report *own = &reports->hosts[0].report; /* a cluster does not import */
    bool is_held = inventory.master.provider != KMS_PROVIDER_FILE;
    for (uint32_t i = 0; i < own->held_count; i++)
        is_held |= kms_master_equal(&own->held[i], &inventory.master);
    if (is_held)
        return OK;
    log_error("import: cannot resume: it began with another master key; set that key again, or "
              "delete the .shale folders, which hold only the unfinished copy");
    return ERR_MISMATCH;
}

/* I554. A stored profile outlives MinIO's files and variables. The report names any shortfall. */
static enum err keep_parity(struct io *io, const struct attempt *attempt)
{
    const struct startup_import *startup = attempt->startup;
    struct storage *storage = node_storage(attempt->node);
    uint32_t parity = drive_config_parity(&startup->drives);
    uint32_t width = drive_config_set_size(&startup->drives);
    width = width < startup->options->directory_count ? width : startup->options->directory_count;
    TRY(storage_profiles_refresh(io, storage));
    if (startup->options->data_shards != 0 ||
        storage_policy(storage).profile.parity_shards >= parity)
        return OK;
    for (; width > parity; width--) { /* some drives may be offline */
        struct storage_change change = {.sets_profile = true,
                                        .profile = {(uint8_t)(width - parity), (uint8_t)parity}};
        struct storage_estimate estimate;
        TRY(storage_estimate(io, storage, &change, &estimate));
        if (estimate.verdict != ESTIMATE_OK)
            continue;
        log_info("import: keeping MinIO's parity profile=%u+%u", width - parity, parity);
        struct class_setting former = storage_class_setting(storage, STORAGE_CLASS_STANDARD);
        struct class_setting setting = {change.profile, .compression = former.compression};
        return storage_class_set(io, storage, STORAGE_CLASS_STANDARD, former, setting, false);
    }
    return OK;
}

static enum err create_buckets(struct io *io, struct attempt *attempt)
{
    struct startup_import *startup = attempt->startup;
    const struct deployment *deployment = &startup->drives.deployment;
    log_info("import: importing MinIO's data; clients wait until that is complete drives=%" PRIu32
             " drives_missing=%" PRIu32,
             deployment->drive_count, deployment->missing_count);
    struct import_report report;
    TRY(run(io, attempt, STEP_MEASURE, &report));
    TRY(check_minio_key(startup));
    TRY(check_own_key(io, node_kms(attempt->node)));
    TRY(keep_parity(io, attempt));
    TRY(check_space(io, attempt, &report));
    startup->expected_bytes = report.bytes;
    startup->drives.remnant_count = 0; /* they are counted again */
    return run(io, attempt, STEP_CREATE, &report);
}

static enum err copy_all(struct io *io, struct attempt *attempt)
{
    struct startup_import *startup = attempt->startup;
    const struct drive_source *drives = &startup->drives;
    struct import_report report;
    TRY(run(io, attempt, STEP_COPY, &report));
    uint64_t missing = import_report_missing(&report);
    if (missing > 0 && strcmp(startup->options->import_minio, "partial") != 0) {
        log_error("import: cannot import all of MinIO's data: see the lines `failed` and `skipped` "
                  "above; remove their causes and start again, or set SHALE_IMPORT_MINIO=partial "
                  "to serve without those items missing=%" PRIu64,
                  missing);
        return ERR_CORRUPT;
    }
    startup->record.state = IMPORT_COMPLETE;
    startup->record.missing = missing;
    TRY(import_record_save(io, startup->options, &startup->record));
    log_info("import: complete; MinIO's files are unchanged, and no longer read missing=%" PRIu64
             " differences=%" PRIu64 " blocks_rebuilt=%" PRIu64 " remnants=%" PRIu64,
             missing, report.findings[FINDING_DIFFERS], drives->rebuilt_count,
             drives->remnant_count);
    return OK;
}

static enum err run_stage(struct io *io, struct startup_import *startup, struct admin *admin,
                          const struct http_options *s3_options,
                          enum err (*stage)(struct io *io, struct attempt *attempt))
{
    struct attempt attempt = {.startup = startup, .node = admin->node, .admin = *admin};
    admin_init(&attempt.admin);
    admin_release_node(io, admin);
    admin->releases_node = false;
    admin->provisioning = "importing MinIO's data; the log shows the progress";
    enum err err = start_listeners(io, &attempt, s3_options);
    if (err == OK)
        err = stage(io, &attempt);
    stop_listener(io, attempt.s3);
    stop_listener(io, attempt.admin_listener);
    stop_listener(io, attempt.waiting);
    admin->provisioning = NULL;
    admin->node = attempt.node;
    return err;
}

enum err startup_import_begin(struct io *io, struct startup_import *startup, struct admin *admin,
                              const struct http_options *s3_options)
{
    if (startup->record.lacks_notice) /* the next start tries again */
        (void)add_notices(io, startup, admin->node);
    if (!startup->is_due)
        return keep_record(io, startup);
    TRY(record_beginning(io, startup, admin->node));
    return run_stage(io, startup, admin, s3_options, create_buckets);
}

enum err startup_import_finish(struct io *io, struct startup_import *startup, struct admin *admin,
                               const struct http_options *s3_options)
{
    if (!startup->is_due)
        return OK;
    TRY(run_stage(io, startup, admin, s3_options, copy_all));
    startup->is_due = false;
    close_drives(startup);
    return OK;
}
