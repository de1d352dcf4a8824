/* See startup_plans.h. */
#include "startup_plans.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "node/health.h"
#include "runtime/task.h"
#include "s3/body.h"

enum { RETRY_MS = 250, LOOKUP_TIMEOUT_S = 10 };

void startup_plans_deinit(struct startup_plans *plans)
{
    directory_watch_free(plans->watch);
    bucket_directories_deinit(&plans->directories);
    json_decref(plans->minio_document);
    provision_plan_free(plans->plan);
    postponed_steps_deinit(&plans->postponed);
}

/* The document refers to no other input. */
static enum err read_document(void *document, enum input_kind kind, const char *name,
                              struct bytes *out, char **out_cause)
{
    (void)name;
    assert(kind == INPUT_FILE);
    char *text = json_dumps(document, JSON_COMPACT);
    bytes_append_text(out, text);
    secret_free(text);
    if (out->overflow)
        *out_cause = mem_format("MinIO's variables are too long");
    return out->overflow ? ERR_INVALID : OK;
}

static enum err plan_of(json_t *document, struct provision_plan **out_plan)
{
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = NULL;
    struct provision_source source = {.read = read_document, .context = document};
    if (provision_plan_read(plan, &source, "MINIO_ variables", &error) != OK) {
        log_error("provision: %s", error);
        return ERR_INVALID;
    }
    *out_plan = TAKE(plan);
    return OK;
}

enum err startup_plans_read(const struct server_options *options, struct startup_plans *out_plans)
{
    AUTO(provision_plan) checked = NULL;
    out_plans->options = options;
    out_plans->minio_document = json_deep_copy(options->minio_provision);
    if (out_plans->minio_document != NULL) {
        body_library_init();
        TRY(plan_of(out_plans->minio_document, &checked));
    }
    if (options->acts_as_minio)
        out_plans->watch = directory_watch_new(options, &out_plans->directories);
    bucket_directories_find(options, &out_plans->directories);
    struct slice unseen = bytes_slice(&out_plans->directories.unseen);
    AUTO_STRING all =
        mem_format("%.*s%s", SLICE_PRINT(unseen), options->buckets != NULL ? options->buckets : "");
    TRY(startup_provision_read(options->provision, unseen.bytes > 0 ? all : options->buckets,
                               &out_plans->plan));
    if (out_plans->plan != NULL)
        out_plans->plan->spares_presets =
            json_object_get(options->minio_provision, "buckets") != NULL;
    return OK;
}

/* Waits for the metadata, as provisioning does. */
static enum err find_bucket(struct io *io, struct node *node, const char *name)
{
    for (;;) {
        struct bucket bucket;
        uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + LOOKUP_TIMEOUT_S * IO_NS_PER_S);
        enum err err = meta_bucket_find(io, node_meta_client(node), slice_of_text(name), &bucket);
        (void)io_set_deadline(io, former_ns); /* a value, not a result */
        if (node_must_restart(node) || node_was_removed(node))
            return ERR_FENCED;
        if (!meta_err_passes(err))
            return err;
        TRY(io_sleep_ms(io, RETRY_MS));
    }
}

/* A bucket that its owner has made private must not become public again at the next start. */
static enum err spare_existing_buckets(struct io *io, struct node *node, json_t *buckets)
{
    for (void *at = json_object_iter(buckets); at != NULL;
         at = json_object_iter_next(buckets, at)) {
        enum err err = find_bucket(io, node, json_object_iter_key(at));
        if (err == OK)
            (void)json_object_clear(json_object_iter_value(at)); /* it is an object */
        else if (err != ERR_NOT_FOUND)
            return err;
    }
    return OK;
}

static enum err apply_minio(struct io *io, struct startup_plans *plans, struct admin *admin)
{
    AUTO(provision_plan) plan = NULL;
    if (!node_reads_only(admin->node))
        TRY(spare_existing_buckets(io, admin->node,
                                   json_object_get(plans->minio_document, "buckets")));
    TRY(plan_of(plans->minio_document, &plan));
    TRY(startup_provision_apply(io, &plans->postponed, admin, plan));
    json_decref(TAKE(plans->minio_document));
    return OK;
}

enum err startup_plans_apply(struct io *io, struct startup_plans *plans, struct admin *admin)
{
    /* After a restart of the node, any unseen directories are left to the watch. */
    bool covers_unseen = plans->plan != NULL || plans->directories.unseen.bytes == 0;
    if (plans->minio_document != NULL)
        TRY(apply_minio(io, plans, admin));
    if (plans->plan != NULL)
        TRY(startup_provision_apply(io, &plans->postponed, admin, plans->plan));
    provision_plan_free(TAKE(plans->plan));
    TRY(postponed_steps_start(io, &plans->postponed, admin->node));
    if (covers_unseen && !node_reads_only(admin->node))
        bucket_directories_record(io, plans->options, &plans->directories);
    return directory_watch_start(io, plans->watch, admin);
}

void startup_plans_stop(struct io *io, struct startup_plans *plans)
{
    directory_watch_stop(io, plans->watch);
    task_stop(io, NULL, &plans->postponed);
}
