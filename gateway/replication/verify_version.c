/* See verification.h. Both sides change meanwhile, so a difference counts only if the key has
 * nothing pending, and if a second look shows it too. */
#include "verification.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "version_id.h"

enum { LOOKS = 2 };

/* Without a `detail`, the version matches. */
struct verdict {
    enum verify_finding_kind kind;
    struct explanation detail;
    bool is_final; /* a second look that agreed would only show that one side is unreliable */
};

static enum err decide(struct verdict *verdict, enum verify_finding_kind kind, const char *detail)
{
    *verdict = (struct verdict){.kind = kind, .detail = explanation_of("%s", detail)};
    return OK;
}

static void note(struct verification *run, const char *version_id, const struct verdict *verdict)
{
    struct verify_page *page = run->page;
    ARRAY_RESIZE(page->findings, page->finding_count + (size_t)1);
    struct verify_finding *finding = &page->findings[page->finding_count++];
    *finding = (struct verify_finding){.kind = verdict->kind,
                                       .key = mem_format("%s", run->key.key),
                                       .version_id = mem_format("%s", version_id)};
    memcpy(finding->detail, verdict->detail.text, sizeof finding->detail);
}

/* --- the queue --- */

struct standing {
    bool is_busy;   /* the key has a change that is waiting for its turn */
    bool is_queued; /* this version has a change */
    struct explanation failure;
};

static enum err read_standing(struct io *io, struct verification *run, struct version_ref ref,
                              struct standing *out_standing)
{
    struct queue_query query = {.bucket_id = run->bucket.id,
                                .link_id = run->link_id,
                                .key = slice_of_text(run->key.key),
                                .max = REPLICATION_PAGE_MAX};
    AUTO(replication_page) page = NULL;
    if (meta_replication_key_queue(io, run->context.gateway->options.meta, &query, &page) != OK)
        return ERR_BUSY;
    *out_standing = (struct standing){.is_busy = page->truncated};
    for (uint32_t i = 0; i < page->count; i++) {
        const struct replication_item *item = &page->items[i];
        out_standing->is_busy |= item->reason.bytes == 0;
        if (item->ref.choice != ref.choice ||
            (ref.choice == VERSION_STAMPED && item->ref.stamp != ref.stamp))
            continue;
        out_standing->is_queued = true;
        if (item->reason.bytes > 0)
            out_standing->failure = explanation_of("%.*s", SLICE_PRINT(item->reason));
    }
    return OK;
}

/* --- a version of the source --- */

struct comparison {
    const struct object *object;
    struct replicated_version version;
    struct version_progress *progress;
    char *id; /* of the replica */
    struct replica replica;
    struct verdict verdict;
};

static void comparison_deinit(struct comparison *comparison)
{
    mem_free(comparison->id);
}

/* These two leave the replica's HEAD as the last response, and set its id if it is to be
 * compared. */
static enum err locate_at_shale(struct io *io, struct verification *run,
                                struct comparison *comparison)
{
    const struct object *object = comparison->object;
    const struct remote *remote = run->key.remote;
    struct version_id id = version_id_of(object->has_id, object->stamp);
    char etag[ETAG_TEXT_BYTES];
    replica_etag_text(&object->etag, etag);
    TRY(replica_read(io, &run->key, id.text, &comparison->replica));
    if (remote->status == 404)
        return decide(&comparison->verdict, VERIFY_MISSING,
                      object->is_marker ? "the target lacks this delete marker"
                                        : "the target lacks this version");
    if (object->is_marker != (comparison->replica.kind == REPLICA_ABSENT))
        return decide(&comparison->verdict, VERIFY_DIFFERENT,
                      "only one side has a delete marker under this id");
    run->page->unread += comparison->replica.kind == REPLICA_UNREADABLE;
    if (comparison->replica.kind != REPLICA_PRESENT)
        return OK;
    if (!slice_equal_text(listed_unquote(remote_header(remote, "ETag")), etag))
        return decide(&comparison->verdict, VERIFY_DIFFERENT, "its ETag differs");
    comparison->id = mem_format("%s", id.text);
    return OK;
}

static enum err locate_at_s3(struct io *io, struct verification *run, struct comparison *comparison)
{
    struct remote_key *key = &run->key;
    bool is_latest = !comparison->progress->is_covered;
    if (is_latest)
        TRY(replica_read(io, key, NULL, &comparison->replica));
    if (comparison->object->is_marker)
        return is_latest && comparison->replica.kind != REPLICA_ABSENT
                   ? decide(&comparison->verdict, VERIFY_MISSING,
                            "the key is deleted here, but not at the target")
                   : OK;
    if (is_latest && replica_matches(&comparison->replica, &comparison->version)) {
        struct slice id = remote_header(key->remote, "x-amz-version-id");
        comparison->id = slice_to_text(id.bytes > 0 ? id : SLICE_LITERAL("null"));
        return OK;
    }
    size_t index = SIZE_MAX;
    TRY(remote_key_find(io, key, &comparison->version, false, &index));
    if (index == SIZE_MAX)
        return decide(&comparison->verdict, VERIFY_MISSING, "the target lacks this version");
    if (is_latest)
        return decide(&comparison->verdict, VERIFY_DIFFERENT,
                      "it is the current version here, but not at the target");
    comparison->id = mem_format("%s", key->history.versions[index].id);
    return replica_read(io, key, comparison->id, &comparison->replica);
}

static enum err compare(struct io *io, struct verification *run, struct comparison *comparison)
{
    const struct object *object = comparison->object;
    const struct remote *remote = run->key.remote;
    struct verdict *verdict = &comparison->verdict;
    uint64_t bytes = 0;
    bool has_tags = false;
    TRY(verification_is_of_shale(run) ? locate_at_shale(io, run, comparison)
                                      : locate_at_s3(io, run, comparison));
    if (comparison->id == NULL) {
        comparison->progress->offset = 0;
        return OK;
    }
    if (text_parse_u64(remote_header(remote, "Content-Length"), UINT64_MAX, &bytes) == OK &&
        bytes != object->bytes)
        return decide(verdict, VERIFY_DIFFERENT, "its size differs");
    if (!replica_has_metadata(remote, object))
        return decide(verdict, VERIFY_DIFFERENT, "its metadata differs");
    if (!replica_has_lock(&comparison->replica, &comparison->version, io_wall_ms(io)))
        return decide(verdict, VERIFY_DIFFERENT,
                      "its retention or legal hold differs, or the key may not read them");
    TRY(replica_compare_tags(io, &run->key, comparison->id, &comparison->replica, object,
                             &has_tags));
    if (!has_tags)
        return decide(verdict, VERIFY_DIFFERENT, "its tags differ");
    const struct gateway_options *options = &run->context.gateway->options;
    bool is_lost = false;
    if (options->may_have_lost_data != NULL && options->may_have_lost_data(options->ready_context))
        TRY(options->find_lost(io, options->ready_context, run->bucket.name, object, &is_lost));
    if (is_lost)
        return ERR_CORRUPT;
    if (run->session.heartbeat.may_have_lost_data && !run->request->with_data)
        return decide(
            verdict, VERIFY_UNVERIFIED,
            "the target may have lost data; see `shale admin unreadable` there, or add --data");
    verdict->kind = VERIFY_DIFFERENT;
    verdict->is_final = object->has_id && strcmp(comparison->id, "null") != 0;
    return run->request->with_data ? verify_data(io, run, object, comparison->id,
                                                 comparison->progress, &verdict->detail)
                                   : OK;
}

/* A failure that concerns only this version becomes the verdict. */
static enum err judge(struct io *io, struct verification *run, const struct object *object,
                      struct version_progress *progress, struct verdict *out_verdict)
{
    AUTO_VALUE(comparison)
    comparison = {.object = object, .version = replicated_version_of(object), .progress = progress};
    enum err err = compare(io, run, &comparison);
    *out_verdict = comparison.verdict;
    if (err == ERR_MISMATCH)
        return decide(out_verdict, VERIFY_UNVERIFIED,
                      "both sides have the same data, but it does not match the ETag; restore it "
                      "from a backup");
    if (err == ERR_CORRUPT)
        return decide(out_verdict, VERIFY_UNVERIFIED,
                      "the source cannot read its data; see `shale admin unreadable`");
    if (err == ERR_IO && run->key.is_refusal && run->key.remote->status != 403)
        return decide(out_verdict, VERIFY_UNVERIFIED, run->key.failure.text);
    return err;
}

/* ERR_NOT_FOUND: the version is gone, or the rules do not select it. ERR_STALE: look again. */
static enum err look(struct io *io, struct verification *run, struct version_ref ref, bool is_last,
                     struct version_progress *progress)
{
    AUTO(object) object = NULL;
    struct standing standing = {0};
    struct verdict verdict = {0};
    TRY(source_version_find(io, &run->context, run->bucket.id, slice_of_text(run->key.key), ref,
                            &object));
    if (source_rule_of(&run->draft->config, run->link_id, object) == NULL)
        return ERR_NOT_FOUND;
    if (object->replication.status != REPLICATION_COMPLETED)
        TRY(read_standing(io, run, ref, &standing));
    if (!standing.is_queued)
        TRY(judge(io, run, object, progress, &verdict));
    bool differs = verdict.detail.text[0] != '\0';
    if (differs)
        TRY(read_standing(io, run, ref, &standing));
    if (differs || standing.is_queued)
        progress->offset = 0;
    struct version_id id = version_id_of(object->has_id, object->stamp);
    if (standing.failure.text[0] != '\0')
        note(run, id.text, &(struct verdict){.kind = VERIFY_FAILED, .detail = standing.failure});
    else if (standing.is_queued || (differs && (standing.is_busy || run->is_copying)))
        run->page->pending++;
    else if (!differs)
        run->page->matching += progress->offset == 0;
    else if (is_last || verdict.is_final)
        note(run, id.text, &verdict);
    else
        return ERR_STALE;
    return OK;
}

static bool find_newer(struct io *io, void *argument, const struct list_entry *entry,
                       enum err *out_err)
{
    (void)io, (void)out_err;
    *(uint64_t *)argument = entry->stamp;
    return true;
}

enum err verify_source_version(struct io *io, struct verification *run,
                               const struct list_entry *entry, struct version_progress *progress)
{
    struct version_ref ref = version_ref_of(entry->has_id, entry->stamp);
    const struct version_progress start = *progress;
    uint64_t newest = 0;
    enum err err = look(io, run, ref, false, progress);
    if (err == ERR_STALE) {
        remote_key_forget(&run->key);
        TRY(source_history_walk(io, &run->context, run->bucket.id, entry->key, 0, find_newer,
                                &newest));
        progress->is_covered |= entry->is_latest && newest > entry->stamp; /* since the listing */
        progress->offset = start.offset;
        progress->etags = start.etags;
        err = look(io, run, ref, true, progress);
    }
    if (err == ERR_NOT_FOUND)
        progress->offset = 0;
    progress->is_covered |= err == OK && progress->offset == 0;
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- a version of the target --- */

static bool is_in_scope(const struct verification *run)
{
    const struct replication_config *config = &run->draft->config;
    for (uint32_t i = 0; i < config->rule_count; i++) {
        const struct replication_rule *rule = &config->rules[i];
        if (rule->link_id == run->link_id && rule->is_enabled &&
            slice_starts_with(slice_of_text(run->key.key), rule->prefix))
            return true;
    }
    return false;
}

/* A replica of the null version has its stamp too. */
static enum err find_original(struct io *io, struct verification *run,
                              const struct replica *replica, struct version_ref *out_ref)
{
    const struct version_ref refs[] = {{VERSION_STAMPED, replica->label.stamp},
                                       {.choice = VERSION_NULL}};
    *out_ref = refs[0];
    for (size_t i = 0; i < 2 && replica->label.stamp != 0; i++) {
        AUTO(object) object = NULL;
        enum err err = source_version_find(io, &run->context, run->bucket.id,
                                           slice_of_text(run->key.key), refs[i], &object);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        struct replicated_version version = replicated_version_of(object);
        if (replica_is_of(replica, &version))
            return OK;
    }
    return ERR_NOT_FOUND;
}

/* ERR_NOT_FOUND: the source lacks it. */
static enum err find_at_source(struct io *io, struct verification *run, const struct listed *entry,
                               struct version_ref *out_ref)
{
    if (verification_is_of_shale(run)) {
        AUTO(object) object = NULL;
        if (version_id_parse(&run->context, slice_of_text(entry->id), out_ref) != S3_OK)
            return ERR_NOT_FOUND;
        return source_version_find(io, &run->context, run->bucket.id, slice_of_text(entry->key),
                                   *out_ref, &object);
    }
    struct replica replica;
    if (entry->is_marker) /* it matters only if it is current, which the first phase has checked */
        return OK;
    TRY(replica_read(io, &run->key, entry->id, &replica));
    return find_original(io, run, &replica, out_ref);
}

enum err verify_target_version(struct io *io, struct verification *run, const struct listed *entry)
{
    const struct remote *remote = run->key.remote;
    struct version_ref ref = {0};
    struct standing standing;
    struct replica replica;
    bool fits = strlen(entry->key) <= META_KEY_BYTES_MAX;
    enum err err = !is_in_scope(run) || !fits ? OK : find_at_source(io, run, entry, &ref);
    if (err != ERR_NOT_FOUND)
        return err;
    TRY(read_standing(io, run, ref, &standing));
    TRY(replica_read(io, &run->key, entry->id, &replica));
    if (remote->status == 404) /* it has been removed meanwhile */
        return OK;
    struct slice status = remote_header(remote, "x-amz-replication-status");
    const struct replication_rule *rule = replication_rule_find(
        &run->draft->config, run->link_id, slice_of_text(entry->key), slice_of(NULL, 0));
    bool is_replica = !verification_is_of_shale(run)    ? replica.label.stamp != 0
                      : replica.kind == REPLICA_PRESENT ? slice_equal_text(status, "REPLICA")
                                                        : !entry->is_latest;
    struct verdict verdict = {
        .kind = VERIFY_EXTRA,
        .detail = explanation_of("%s", is_replica         ? "it has been deleted here, or is lost"
                                       : entry->is_marker ? "only the target has this delete marker"
                                                          : "it was written at the target")};
    if (standing.failure.text[0] != '\0')
        note(run, entry->id, &(struct verdict){.kind = VERIFY_FAILED, .detail = standing.failure});
    else if (standing.is_queued || (is_replica && standing.is_busy) ||
             (verification_is_of_shale(run) && slice_equal_text(status, "PENDING")))
        run->page->pending++;
    else if (is_replica && (rule == NULL || !rule->has_deletions))
        run->page->kept++;
    else
        note(run, entry->id, &verdict);
    return OK;
}
