/* See import_run.h. All fibers share one reactor; each worker has a thread for TLS and digests. */
#include "import_run.h"

#include "base/log.h"
#include "base/mem.h"
#include "drive_config.h"
#include "drive_iam.h"
#include "drive_source.h"
#include "iam_copy.h"
#include "origin.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "s3/policy_dialect.h"

#include <unistd.h>

enum { BUCKET_PAGES_MAX = 1000, TERMINAL_INTERVAL_S = 1, LOG_INTERVAL_S = 10 };
#define USERS_SUFFIX " (users)"

struct run {
    struct import *import;
    const struct import_selection *selection;
    json_t *buckets; /* their names */
    bool is_over;
    struct signal ended;
    int status;
};

static enum err worker_init(struct io *io, struct import *import, struct worker *worker)
{
    TRY(lane_new(io, "import", 1, &worker->lane));
    worker->source = remote_of(&import->source, worker->lane);
    worker->destination = remote_of(&import->destination, worker->lane);
    worker->piece.max = worker->copy_piece.max = REMOTE_PIECE_BYTES;
    worker->digests = digest_methods_new();
    worker->cause = "an unexpected error occurred";
    return OK;
}

static void worker_deinit(struct worker *worker)
{
    remote_deinit(&worker->source);
    remote_deinit(&worker->destination);
    bytes_deinit(&worker->piece);
    bytes_deinit(&worker->copy_piece);
    if (worker->digests != NULL)
        digest_methods_free(worker->digests);
    if (worker->lane != NULL)
        lane_free(worker->lane);
}

static enum err complain(const char *action, const char *cause, const char *remedy)
{
    fprintf(stderr, "shale: cannot %s: ", action);
    admin_print_text(stderr, cause);
    fprintf(stderr, "; %s\n", remedy);
    return ERR_INVALID;
}

/* --- the first requests --- */

/* A wrong address or key is reported at once. */
static enum err first_call(struct io *io, struct remote *remote, struct remote_request request)
{
    uint32_t retries = remote->service->retries;
    remote->service->retries = 1; /* for another region */
    enum err err = remote_call(io, remote, &request);
    remote->service->retries = retries;
    if (err == ERR_IO && s3_call_is_transient(remote->status))
        err = remote_call(io, remote, &request);
    return err;
}

/* A server that ignored the import headers would write without their conditions. */
static enum err check_destination(struct io *io, struct import *import)
{
    struct remote *remote = &import->main.destination;
    struct remote_request request = {.method = "GET",
                                     .query = "max-buckets=1",
                                     .headers = SLICE_LITERAL("x-amz-shale-import: probe\r\n")};
    if (first_call(io, remote, request) != OK)
        return complain("import", remote->cause, "check --to and Shale's root credentials");
    if (!slice_equal_text(remote_header(remote, "x-amz-shale-import"), "probe"))
        return complain("import", "the destination is not Shale", "check --to");
    bool is_minios = slice_equal_text(remote_header(remote, S3_POLICY_DIALECT_HEADER), "minio");
    import->dialect = is_minios ? IMPORT_TO_MINIO : IMPORT_TO_AWS;
    import->owner =
        mem_format("%s", s3_reply_text(s3_reply_child(remote->reply.root, "Owner"), "ID"));
    return OK;
}

static enum err list_buckets(struct io *io, struct remote *remote, json_t *names)
{
    AUTO_STRING query = NULL;
    for (unsigned page = 0; page < BUCKET_PAGES_MAX; page++) {
        TRY(first_call(io, remote, (struct remote_request){.method = "GET", .query = query}));
        const xmlNode *root = remote->reply.root;
        for (const xmlNode *node = s3_reply_child(s3_reply_child(root, "Buckets"), "Bucket");
             node != NULL; node = node->next) {
            if (s3_reply_text(node, "Name")[0] != '\0')
                (void)json_array_append_new(names,
                                            json_string_nocheck(s3_reply_text(node, "Name")));
        }
        const char *token = s3_reply_text(root, "ContinuationToken");
        if (token[0] == '\0')
            return OK;
        mem_free(query);
        query = s3_call_parameter("continuation-token", token);
    }
    return remote_fail(remote, ERR_IO, "the source's list of buckets does not end");
}

static enum err select_buckets(struct io *io, struct run *run)
{
    static const char remedy[] = "check the endpoint, its region and the source's credentials";
    const struct import_selection *selection = run->selection;
    struct remote *remote = &run->import->main.source;
    if (selection->iam_only)
        return OK;
    if (drives_of(remote->service) != NULL)
        return drive_source_buckets(io, remote, run->buckets) == OK
                   ? OK
                   : complain("list MinIO's buckets", remote->cause, "check the drives");
    if (selection->bucket_count == 0 && list_buckets(io, remote, run->buckets) != OK)
        return complain("list the source's buckets", remote->cause, remedy);
    /* Credentials for single buckets often cannot list all of them. */
    for (uint32_t i = 0; i < selection->bucket_count; i++) {
        const char *name = selection->buckets[i];
        struct remote_request request = {
            .method = "GET", .bucket = name, .query = "list-type=2&max-keys=1"};
        AUTO_STRING action = mem_format("read the bucket %s", name);
        if (first_call(io, remote, request) != OK)
            return complain(action, remote->cause, remedy);
        (void)json_array_append_new(run->buckets, json_string_nocheck(name));
    }
    remote->service->is_minio =
        slice_starts_with(remote_header(remote, "Server"), SLICE_LITERAL("MinIO"));
    remote->service->is_shale = slice_equal_text(remote_header(remote, "Server"), "Shale");
    return OK;
}

/* --- the destination's status (gateway/import_notices.h) --- */

static enum err send_outcome(struct io *io, struct import *import, const char *subject,
                             const char *outcome)
{
    if (import->dry_run)
        return OK;
    AUTO_VALUE(bytes) headers = {.max = REMOTE_HEADERS_BYTES_MAX};
    bytes_append_format(&headers, IMPORT_ORIGIN ": probe\r\n" IMPORT_ORIGIN "-outcome: %s\r\n",
                        outcome);
    bytes_append_format(&headers, IMPORT_ORIGIN "-subject: %.*s\r\n", (int)strcspn(subject, "\r\n"),
                        subject);
    struct remote_request request = {
        .method = "GET", .query = "max-buckets=1", .headers = bytes_slice(&headers)};
    return remote_call(io, &import->main.destination, &request);
}

/* A run vouches only for what it was asked to import: the users of an archive, and either the
 * source or single buckets. `suffix` and `bucket` tell those apart. */
static void record(struct io *io, struct import *import, const char *suffix, const char *bucket,
                   const char *outcome)
{
    bool has_key = drives_of(&import->source) == NULL; /* another one may see fewer buckets */
    AUTO_STRING subject = mem_format("%s%s%s%s%s", has_key ? import->source.access_key : "",
                                     has_key ? "@" : "", import->source.address, suffix, bucket);
    if (!service_is_down(&import->destination) && send_outcome(io, import, subject, outcome) != OK)
        import_report_note(&import->report, FINDING_FAILED, subject, NULL,
                           "cannot record the import as %s: %s", outcome,
                           import->main.destination.cause);
}

static const char *outcome_since(const struct import *import, uint64_t missing)
{
    return import_report_missing(&import->report) > missing ? "incomplete" : "complete";
}

static bool selects_all_buckets(const struct import_selection *selection)
{
    return selection->bucket_count == 0 && !selection->iam_only;
}

static void record_beginning(struct io *io, const struct run *run)
{
    const struct import_selection *selection = run->selection;
    if (selection->iam != NULL)
        record(io, run->import, USERS_SUFFIX, "", "unfinished");
    if (selects_all_buckets(selection))
        record(io, run->import, "", "", "unfinished");
    for (uint32_t i = 0; i < selection->bucket_count; i++)
        record(io, run->import, "/", selection->buckets[i], "unfinished");
}

/* --- the run --- */

static void show_progress(struct io *io, void *argument)
{
    struct run *run = argument;
    uint64_t begun_ns = io_now_ns(io);
    bool is_seen = run->import->report.channel == REPORT_TERMINAL && isatty(STDERR_FILENO) == 1;
    uint64_t interval_s = is_seen ? TERMINAL_INTERVAL_S : LOG_INTERVAL_S;
    while (signal_wait(io, &run->ended, io_now_ns(io) + interval_s * IO_NS_PER_S) == ERR_TIMEOUT &&
           !run->is_over)
        import_report_show(&run->import->report, io_now_ns(io) - begun_ns);
}

/* MinIO's only KMS key is in its environment, so nobody has thought of creating it here. */
static void create_kms_key(struct io *io, struct import *import)
{
    const char *name = drives_of(&import->source)->deployment.master_key.name;
    if (name[0] == '\0' || import->kms_key != NULL || import->dry_run)
        return;
    AUTO_STRING parameter = s3_call_parameter("name", name);
    AUTO_STRING target = mem_format("/kms/key/create?%s", parameter);
    (void)admin_remote_call(io, import, "POST", target, NULL,
                            NULL); /* it exists, or objects fail */
}

static void copy_users(struct io *io, struct import *import, const struct iam_export *given)
{
    AUTO_VALUE(iam_export) stored = {0};
    if (given != NULL)
        iam_copy(io, import, given);
    else if (drives_of(&import->source) != NULL && drive_iam_read(io, import, &stored))
        iam_copy(io, import, &stored);
}

static void copy_bucket(struct io *io, const struct run *run, const char *name)
{
    const struct import_selection *selection = run->selection;
    struct import_report *report = &run->import->report;
    uint64_t missing = import_report_missing(report);
    if (json_object_get(selection->finished, name) != NULL) {
        report->buckets_done++;
        return;
    }
    if (selection->only_creates)
        bucket_copy_empty(io, run->import, name);
    else
        bucket_copy(io, run->import, name);
    if (selection->bucket_count > 0)
        record(io, run->import, "/", name, outcome_since(run->import, missing));
    if (selection->on_finished != NULL && import_report_missing(report) == missing)
        selection->on_finished(io, selection->context, name);
}

static void copy_all(struct io *io, struct run *run)
{
    struct import *import = run->import;
    record_beginning(io, run);
    import->report.buckets = json_array_size(run->buckets);
    if (drives_of(&import->source) != NULL) {
        drive_config_check(io, import, run->selection->iam != NULL);
        create_kms_key(io, import);
    }
    if (!run->selection->only_creates)
        copy_users(io, import, run->selection->iam);
    uint64_t missing_users =
        run->selection->iam != NULL ? import_report_missing(&import->report) : 0;
    if (run->selection->iam != NULL)
        record(io, import, USERS_SUFFIX, "", outcome_since(import, 0));
    for (size_t i = 0; i < json_array_size(run->buckets); i++)
        copy_bucket(io, run, json_string_value(json_array_get(run->buckets, i)));
    if (drives_of(&import->source) != NULL && drive_source_has_changed(drives_of(&import->source)))
        import_report_note(&import->report, FINDING_FAILED, "MinIO", NULL,
                           "it has used the drives during the import; stop it and import again "
                           "with --delete");
    if (drives_of(&import->source) != NULL)
        drive_config_compare_parity(io, import);
    if (selects_all_buckets(run->selection) && !run->selection->only_creates)
        record(io, import, "", "", outcome_since(import, missing_users));
    run->status =
        import_report_finish(&import->report, import->dry_run, import->final, &import->source);
}

static void run_with_progress(struct io *io, struct run *run)
{
    struct fiber_group display;
    fiber_group_init(&display);
    signal_init(&run->ended);
    (void)fiber_group_spawn(io, &display, show_progress, run); /* it is the second fiber */
    copy_all(io, run);
    run->is_over = true;
    signal_wake_all(io, &run->ended);
    fiber_group_wait(io, &display);
}

static void run_on_reactor(struct io *io, void *argument)
{
    struct run *run = argument;
    struct import *import = run->import;
    import->workers = mem_alloc_array(import->worker_count, sizeof *import->workers);
    enum err err = worker_init(io, import, &import->main);
    for (uint32_t i = 0; i < import->worker_count && err == OK; i++)
        err = worker_init(io, import, &import->workers[i]);
    if (err != OK)
        (void)complain("start", "out of threads", "lower --parallel"); /* the status is set */
    else if (check_destination(io, import) == OK && select_buckets(io, run) == OK)
        run_with_progress(io, run);
    for (uint32_t i = 0; i < import->worker_count; i++)
        worker_deinit(&import->workers[i]);
    worker_deinit(&import->main);
    mem_free(TAKE(import->workers));
    mem_free(TAKE(import->owner));
}

int import_run_on(struct io *io, struct import *import, const struct import_selection *selection)
{
    struct run run = {
        .import = import, .selection = selection, .buckets = json_array(), .status = IMPORT_USAGE};
    run_on_reactor(io, &run);
    json_decref(run.buckets);
    return run.status;
}

int import_run(struct import *import, const struct import_selection *selection)
{
    AUTO(runtime) runtime = NULL;
    log_set_level(LOG_ERROR);
    if (runtime_new(&(struct runtime_options){.reactor_count = 1}, &runtime) != OK) {
        (void)complain("start", "out of threads, memory or file descriptors", "check ulimit");
        return IMPORT_USAGE;
    }
    struct run run = {
        .import = import, .selection = selection, .buckets = json_array(), .status = IMPORT_USAGE};
    runtime_run(runtime, run_on_reactor, &run);
    json_decref(run.buckets);
    return run.status;
}
