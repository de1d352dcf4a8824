/* See site_progress.h. */
#include "site_progress.h"

#include "site_links.h"
#include "site_schedules.h"

/* --- describing the buckets --- */

static enum err describe_link(struct io *io, struct site_run *run, const struct bucket *bucket,
                              struct replication_draft *draft, struct site_link link, json_t *item)
{
    struct link_status status;
    TRY(site_link_status(io, run, bucket, draft, link.id, &status));
    /* A hold has its own problem, which says what resuming means. */
    bool is_explained = link.is_held && site_role(&run->record) == SITE_STANDBY;
    if (link.is_paused && !is_explained && status.sum.backlog.versions > 0 &&
        run->record.is_settled && !site_pauses_links(run))
        site_set(item, "paused", json_true());
    site_set(item, "drained", json_boolean(status.is_drained));
    site_set(item, "marked", json_boolean(status.is_complete));
    if (link.is_awaited)
        site_set(item, "awaited", json_true());
    site_set(item, "incarnation", site_id_json(status.sum.peer.incarnation));
    site_set_number(item, "versions", status.sum.backlog.versions);
    site_set_number(item, "bytes", status.sum.backlog.bytes);
    site_set_number(item, "failed", status.sum.backlog.failed);
    /* A link that the site has paused keeps its last error, whose cause may be gone. */
    const char *error = site_pauses_links(run) ? "" : status.sum.error;
    if (status.has_skipped)
        error = "a key range is unavailable";
    if (error[0] != '\0' && !status.is_drained)
        site_set(item, "error", site_message_json(error, REPLICATION_REASON_BYTES_MAX));
    return OK;
}

static enum err describe_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                                void *items)
{
    AUTO(replication_draft) draft = NULL;
    struct site_link link;
    TRY(site_link_read(io, run, bucket, &link, &draft));
    if (link.state == LINK_DISCARDED)
        return OK;
    json_auto_t *item = json_pack("{s:s}", "name", bucket->name);
    if (link.state == LINK_ACTIVE)
        TRY(describe_link(io, run, bucket, draft, link, item));
    if (site_role(&run->record) == SITE_SWITCHING && site_flag(item, "drained"))
        TRY(site_schedules_describe(io, run, bucket, item));
    return json_array_append(items, item) == 0 ? OK : FAIL(ERR_INVALID, "invalid bucket name");
}

enum err site_serve_progress(struct site_run *run, const json_t *request, json_t *response)
{
    char last[META_BUCKET_NAME_BYTES_MAX + 1];
    json_t *items = json_array();
    site_set(response, "buckets", items);
    TRY(site_visit_page(run, site_text(request, "after"), describe_bucket, items, last));
    site_set(response, "last", json_string(last));
    return OK;
}

/* --- adding them up --- */

/* A link that has never heard of this site has had nothing confirmed. */
static enum err names_own_bucket(struct site_run *run, const json_t *item, bool *out_names)
{
    struct bucket bucket;
    uint64_t named = site_id(item, "incarnation");
    enum err err =
        meta_bucket_find(run->io, run->meta, slice_of_text(site_text(item, "name")), &bucket);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    struct gateway *gateway = run->site->options.gateway;
    *out_names =
        err == OK &&
        (named == 0 || named == replication_peer_of(gateway, &bucket, run->recoveries).incarnation);
    return OK;
}

static void add_bucket(struct site_run *run, const json_t *item, bool is_valid, const char *from,
                       struct site_progress *progress)
{
    uint64_t failed = site_number(item, "failed");
    const char *name = site_text(item, "name");
    progress->is_drained &= is_valid && site_flag(item, "drained");
    progress->is_marked &= (is_valid || site_flag(item, "awaited")) && site_flag(item, "marked");
    progress->buckets++;
    progress->backlog.versions += site_number(item, "versions");
    progress->backlog.bytes += site_number(item, "bytes");
    progress->backlog.failed += failed;
    if (site_flag(item, "paused"))
        site_problem(run,
                     "the %s cannot send bucket %s: its link is paused; run `shale admin "
                     "replication set %s --resume` at the %s",
                     from, name, name, from);
    else if (site_text(item, "error")[0] != '\0')
        site_problem(run, "the %s cannot send bucket %s: %s", from, name, site_text(item, "error"));
    else if (failed > 0)
        site_problem(run,
                     "the %s cannot send some versions of bucket %s, which can delay every "
                     "recovery point; see `shale admin replication status %s` there",
                     from, name, name);
}

typedef enum err add_fn(struct site_run *run, const json_t *item, struct site_progress *progress);

static enum err add_own(struct site_run *run, const json_t *item, struct site_progress *progress)
{
    add_bucket(run, item, true, site_role(&run->record) == SITE_STANDBY ? "standby" : "primary",
               progress);
    return OK;
}

static enum err add_of_primary(struct site_run *run, const json_t *item,
                               struct site_progress *progress)
{
    bool is_valid = false;
    TRY(names_own_bucket(run, item, &is_valid));
    if (is_valid)
        TRY(site_schedules_adopt(run, item));
    add_bucket(run, item, is_valid, "primary", progress);
    return OK;
}

/* The standby reports its problems itself. */
static enum err add_of_standby(struct site_run *run, const json_t *item,
                               struct site_progress *progress)
{
    progress->is_drained &= site_flag(item, "drained");
    return progress->is_drained ? names_own_bucket(run, item, &progress->is_drained) : OK;
}

/* `operation` is NULL for this site's own buckets. */
static enum err add_pages(struct site_run *run, const char *operation, add_fn *add,
                          struct site_progress *out_progress)
{
    struct site_progress progress = {.is_drained = true, .is_marked = true};
    AUTO_STRING after = mem_format("%s", "");
    do {
        json_auto_t *request = json_pack("{s:s}", "after", after);
        json_auto_t *page = operation == NULL ? json_object() : NULL;
        TRY(operation == NULL ? site_serve_progress(run, request, page)
                              : site_call(run, operation, json_incref(request), &page));
        const json_t *items = json_object_get(page, "buckets");
        const char *last = json_string_value(json_object_get(page, "last"));
        if (!json_is_array(items) || last == NULL || (last[0] != '\0' && strcmp(last, after) <= 0))
            return site_refuse(run, "the other site has sent a malformed page");
        for (size_t i = 0; i < json_array_size(items); i++)
            TRY(add(run, json_array_get(items, i), &progress));
        mem_free(after);
        after = mem_format("%s", last);
    } while (after[0] != '\0');
    *out_progress = progress;
    return OK;
}

enum err site_progress_of_primary(struct site_run *run, struct site_progress *out_progress)
{
    return add_pages(run, "progress", add_of_primary, out_progress);
}

enum err site_progress_of_own(struct site_run *run, struct site_progress *out_progress)
{
    return add_pages(run, NULL, add_own, out_progress);
}

enum err site_progress_of_standby(struct site_run *run, bool *out_is_drained)
{
    struct site_progress progress;
    TRY(add_pages(run, "unsent", add_of_standby, &progress));
    *out_is_drained = progress.is_drained;
    return OK;
}
