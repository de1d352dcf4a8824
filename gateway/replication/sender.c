/* See sender.h. */
#include "sender.h"

#include "base/array.h"

#include <stdatomic.h>

enum {
    PROBE_TIMEOUT_MS = 10000,
    SEND_TIMEOUT_MS = 60000, /* for each piece, so a connection needs about 4 KiB/s */
    PIECE_BYTES_MAX = 256 << 10,
    PIECES_PER_SECOND_MIN = 16, /* under a rate limit */
};

const struct replication_sender *replication_sender_of(enum replication_target_kind kind)
{
    return kind == REPLICATION_TO_SHALE ? &SHALE_SENDER
           : kind == REPLICATION_TO_S3  ? &S3_SENDER
                                        : NULL;
}

struct service sender_service(const struct http_transport *transport,
                              struct replication_target *target,
                              const struct replication_credentials *credentials)
{
    struct service service = {.role = "target",
                              .address = target->address,
                              .transport = transport,
                              .https = target->https,
                              .uses_proxy = true,
                              .access_key = credentials->access_key,
                              .secret_key = credentials->secret_key,
                              .writable = true,
                              .timeout_ms = SEND_TIMEOUT_MS};
    static_assert(sizeof service.region == sizeof target->region);
    memcpy(service.region, target->region, sizeof service.region);
    return service;
}

enum err sender_probe(struct io *io, struct remote *remote, const struct replication_target *target,
                      struct slice storage_class, struct heartbeat *out_heartbeat,
                      struct explanation *out_error)
{
    const struct replication_sender *sender = replication_sender_of(target->kind);
    if (sender == NULL) {
        *out_error =
            explanation_of("this release cannot replicate to such a target; upgrade this host");
        return ERR_UNSUPPORTED;
    }
    struct service *shared = remote->service;
    struct service own = *shared;
    own.timeout_ms = PROBE_TIMEOUT_MS;
    remote->service = &own;
    enum err err = sender->probe(io, remote, target, storage_class, out_heartbeat, out_error);
    if (err != OK && strcmp(own.region, shared->region) != 0)
        err = sender->probe(io, remote, target, storage_class, out_heartbeat, out_error);
    memcpy(shared->region, own.region, sizeof own.region);
    remote->service = shared;
    return err;
}

/* --- outcomes --- */

static void add_result(struct send_job *job, const struct replication_item *item, uint64_t read_ms,
                       struct slice reason)
{
    assert(job->result_count < job->item_count);
    ARRAY_RESIZE(job->results, job->result_count + (size_t)1);
    job->results[job->result_count++] = (struct replication_result){
        .ref = item->ref,
        .counter = item->counter,
        .read_ms = read_ms,
        .reason = slice_of(reason.bytes > 0 ? slice_to_text(reason) : NULL, reason.bytes)};
}

void job_confirm(struct send_job *job, const struct replication_item *item)
{
    job->sent_versions++;
    add_result(job, item, item->cut != CUT_NONE ? QUEUE_CUT + item->cut : job->read_ms,
               slice_of(NULL, 0));
}

void job_drop(struct send_job *job, const struct replication_item *item)
{
    add_result(job, item, 0, slice_of(NULL, 0));
}

void job_refuse(struct send_job *job, const struct replication_item *item,
                struct explanation reason)
{
    struct slice text = slice_of_text(reason.text);
    assert(text.bytes > 0); /* or it would count as a confirmation */
    job->refusals++;
    bool is_deleted = strstr(reason.text, WIRE_DELETED_TEXT) != NULL;
    if (item->reason.bytes == 0 || !explanation_is_same(item->reason, text) ||
        ((is_deleted || item->is_deletion) && item->cut == CUT_NONE &&
         !position_is_at_back(item->position)))
        add_result(job, item, is_deleted ? QUEUE_BACK : job->read_ms, text);
}

enum err job_explain_remote(struct send_job *job, const struct replication_item *item)
{
    struct explanation explanation = explanation_of_remote(job->remote, job->target);
    if (explanation_is_of_item(job->remote)) {
        job_refuse(job, item, explanation);
        return OK;
    }
    job->error = explanation;
    return ERR_IO;
}

enum err job_explain_source(struct send_job *job, const struct replication_item *item, enum err err)
{
    if (err == ERR_NOT_FOUND)
        job_drop(job, item);
    else if (err == ERR_CORRUPT)
        job_refuse(job, item,
                   explanation_of("the source cannot read its data; see `shale admin unreadable`"));
    else
        return err;
    return OK;
}

/* --- rules --- */

/* It borrows from job->config. Zero if no rule applies. */
static struct replication_rule rule_for(const struct send_job *job, struct slice key,
                                        struct slice tags)
{
    struct replication_config config;
    const struct replication_rule *rule = NULL;
    if (replication_config_decode(bytes_slice(job->config), &config) == OK)
        rule = replication_rule_find(&config, job->link_id, key, tags);
    return rule != NULL ? *rule : (struct replication_rule){0};
}

/* If the rules are outdated, so is the pass, and the report will not count. */
enum err job_find_unchanged(struct io *io, const struct send_job *job,
                            const struct replication_item *item, bool *out_is_unchanged)
{
    AUTO(replication_page) page = NULL;
    struct queue_query query = {.bucket_id = job->bucket_id,
                                .link_id = job->link_id,
                                .key = item->key,
                                .from_id = item->ref.stamp,
                                .max = 1};
    TRY(meta_replication_key_queue(io, job->context->gateway->options.meta, &query, &page));
    const struct replication_item *again = &page->items[0];
    *out_is_unchanged = page->count == 1 && again->ref.stamp == item->ref.stamp &&
                        again->cut == item->cut && again->counter == item->counter;
    return OK;
}

bool job_wants_deletion(const struct send_job *job, const struct replication_item *item)
{
    return item->is_deletion && rule_for(job, item->key, slice_of(NULL, 0)).has_deletions;
}

bool job_selects(const struct send_job *job, struct slice key, struct slice tags)
{
    return rule_for(job, key, tags).is_enabled;
}

void job_storage_class(const struct send_job *job, const struct object *object,
                       char out_name[STORAGE_CLASS_NAME_BYTES_MAX + 1])
{
    struct replication_details details = {0};
    (void)replication_details_decode(rule_for(job, object->key, object->tags).details,
                                     &details); /* or none */
    if (details.storage_class.bytes > 0)
        memcpy(out_name, details.storage_class.data, details.storage_class.bytes);
    out_name[details.storage_class.bytes] = '\0';
}

/* --- the rate limit --- */

size_t job_piece_bytes(const struct send_job *job)
{
    uint64_t bytes = job->pace->bytes_per_second / PIECES_PER_SECOND_MIN;
    return bytes == 0 || bytes > PIECE_BYTES_MAX ? PIECE_BYTES_MAX : (size_t)bytes;
}

enum err job_pace(struct io *io, struct send_job *job, size_t bytes)
{
    struct link_pace *pace = job->pace;
    uint64_t now_ns = io_now_ns(io);
    job->sent_bytes += bytes;
    uint64_t rate = pace->bytes_per_second;
    if (rate == 0)
        return OK;
    uint64_t due_ns = pace->due_ns;
    uint64_t start_ns = 0;
    do
        start_ns = due_ns > now_ns ? due_ns : now_ns;
    while (!atomic_compare_exchange_weak(&pace->due_ns, &due_ns,
                                         start_ns + bytes * IO_NS_PER_S / rate));
    return start_ns > now_ns ? io_sleep_until(io, start_ns) : OK;
}
