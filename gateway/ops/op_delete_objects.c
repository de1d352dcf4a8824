/* DeleteObjects: up to 1000 keys, each with its own outcome. */
#include "base/mem.h"
#include "context_events.h"
#include "deletion.h"
#include "memory_queue.h"
#include "object_delete.h"
#include "operations.h"
#include "rate_check.h"
#include "runtime/sync.h"
#include "version_id.h"
#include "xml_body.h"

/* Each key is deleted on a fiber, and each range commits the waiting keys together, so the number
 * of fibers decides how many rounds a request takes. A few requests at a time get many. */
enum { DELETERS_MIN = 16, DELETERS_MAX = 500, WIDE_DELETIONS_MAX = 4 };
enum { DELETER_BYTES = 32 << 10 }; /* the part of its stack that it touches */

struct batch {
    struct context *context;
    const struct body_delete *body;
    enum s3_error outcomes[BODY_DELETE_COUNT_MAX];
    struct version_deleted deleted[BODY_DELETE_COUNT_MAX];
    uint32_t next; /* to be taken by the next free fiber */
};

/* An empty version id is refused, as by DeleteObject: its sender meant a version, and would delete
 * the current one. But MinIO's JavaScript SDK sends one for every object that has none. */
static struct slice version_of(const struct context *context,
                               const struct body_delete_object *object)
{
    bool is_none = object->version_id.bytes == 0 &&
                   slice_starts_with(s3_request_header(context->request, "user-agent"),
                                     SLICE_LITERAL("MinIO ("));
    return is_none ? slice_of(NULL, 0) : object->version_id;
}

static enum s3_error delete_one(struct io *io, struct context *context,
                                const struct body_delete_object *object,
                                struct version_deleted *out_deleted)
{
    struct delete_condition condition;
    TRY(delete_condition_parse(object->etag, object->last_modified_time, slice_of(NULL, 0), NULL,
                               &condition));
    condition.has_size = object->has_size;
    condition.size = object->size;
    return delete_key(io, context, object->key, version_of(context, object), &condition,
                      out_deleted);
}

/* The status of the request is 200 all the same, and a key that timed out may be gone. */
static void note_failure(struct context *context, const struct body_delete_object *object,
                         enum s3_error error)
{
    struct object_change change = {.action = object->version_id.bytes > 0 ? LOGGED_DELETE_VERSION
                                                                          : LOGGED_DELETE,
                                   .key = slice_first(object->key, META_KEY_BYTES_MAX),
                                   .error = s3_error_code(error)};
    context_note_change(context, change);
}

static void delete_next(struct io *io, struct batch *batch)
{
    uint32_t i = batch->next++;
    const struct body_delete_object *object = &batch->body->objects[i];
    batch->outcomes[i] = delete_one(io, batch->context, object, &batch->deleted[i]);
    if (batch->outcomes[i] != S3_OK)
        note_failure(batch->context, object, batch->outcomes[i]);
}

static void run_deleter(struct io *io, void *argument)
{
    struct batch *batch = argument;
    while (batch->next < batch->body->object_count)
        delete_next(io, batch);
}

/* Takes only memory that transfers can spare, and does not wait for it. */
static size_t reserve_deleters(struct memory_reservation *stacks, size_t key_count)
{
    size_t half_bytes = memory_queue_budget_bytes(stacks->queue) / 2;
    size_t used_bytes = memory_queue_reserved_bytes(stacks->queue);
    size_t count = used_bytes < half_bytes ? (half_bytes - used_bytes) / DELETER_BYTES : 0;
    count = count < key_count ? count : key_count;
    count = count < DELETERS_MAX ? count : DELETERS_MAX;
    memory_reservation_resize(stacks, count * DELETER_BYTES);
    return count > DELETERS_MIN ? count : DELETERS_MIN;
}

static void run_deleters(struct io *io, struct batch *batch, size_t count)
{
    struct fiber_group deleters;
    fiber_group_init(&deleters);
    for (size_t i = 1; i < count && batch->next < batch->body->object_count; i++)
        if (fiber_group_spawn(io, &deleters, run_deleter, batch) != OK)
            break; /* fewer fibers do it too */
    run_deleter(io, batch);
    fiber_group_wait(io, &deleters);
}

static void run_batch(struct io *io, struct batch *batch)
{
    struct gateway *gateway = batch->context->gateway;
    while (batch->next < batch->body->object_count && rate_check_may_wait(batch->context))
        delete_next(io, batch);
    if (batch->body->object_count > DELETERS_MIN) {
        if (atomic_fetch_add(&gateway->wide_deletions, 1) < WIDE_DELETIONS_MAX) {
            AUTO_VALUE(memory_reservation) stacks = {.queue = gateway->transfer_memory};
            run_deleters(io, batch, reserve_deleters(&stacks, batch->body->object_count));
        }
        atomic_fetch_sub(&gateway->wide_deletions, 1);
    }
    run_deleters(io, batch, DELETERS_MIN); /* unless no key is left */
}

static void write_outcome(struct xml_writer *xml, struct context *context,
                          const struct body_delete_object *object, enum s3_error error,
                          const struct version_deleted *deleted)
{
    xml_open(xml, error == S3_OK ? "Deleted" : "Error");
    xml_element(xml, "Key", object->key);
    if (object->version_id.bytes > 0)
        xml_element(xml, "VersionId", object->version_id);
    if (error != S3_OK) {
        xml_element_text(xml, "Code", s3_error_code(error));
        bool is_explained = error == S3_SLOW_DOWN && context_explain_full_queue(context);
        if (error == S3_INSUFFICIENT_STORAGE) {
            (void)object_delete_fail_for_space(context, object->version_id.bytes > 0); /* `error` */
            is_explained = true;
        }
        xml_element(xml, "Message",
                    s3_failure_message(is_explained ? &context->failure : NULL, error));
    } else if (deleted->is_marker) {
        struct version_id id = version_id_of(deleted->has_id, deleted->stamp);
        xml_element_bool(xml, "DeleteMarker", true);
        xml_element_text(xml, "DeleteMarkerVersionId", id.text);
    }
    xml_close(xml);
}

static enum s3_error answer(struct io *io, const struct batch *batch)
{
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "DeleteResult", true);
    for (uint32_t i = 0; i < batch->body->object_count; i++)
        if (batch->outcomes[i] != S3_OK || !batch->body->quiet)
            write_outcome(&xml, batch->context, &batch->body->objects[i], batch->outcomes[i],
                          &batch->deleted[i]);
    xml_finish(&xml);
    return context_respond_xml(io, batch->context, 200, &document);
}

/* A list of deletions must not be a damaged one: S3 asks for a digest of it. The signed hash of the
 * body is as good. */
static enum s3_error require_digest(struct context *context)
{
    const struct s3_request *request = context->request;
    bool has = s3_request_payload(request)->mode != S3_PAYLOAD_UNSIGNED ||
               s3_request_header(request, "content-md5").data != NULL;
    for (int i = CHECKSUM_NONE + 1; i < CHECKSUM_ALGORITHM_COUNT && !has; i++)
        has = s3_request_header(request, checksum_header((enum checksum_algorithm)i)).data != NULL;
    if (has)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                       "Missing required header for this request: Content-MD5 OR "
                       "x-amz-checksum-*");
}

enum s3_error op_delete_objects(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    TRY(require_digest(context));
    AUTO(body_parser) parser = NULL;
    const struct body *body;
    TRY(xml_body_read(io, context, BODY_DELETE, &parser, &body));
    AUTO_FREE struct batch *batch = mem_new(struct batch);
    batch->context = context;
    batch->body = &body->delete;
    run_batch(io, batch);
    /* A rate limit refuses all keys, and clients retry only a request that fails as a whole. */
    enum s3_error error = rate_check_result(context);
    if (error == S3_OK)
        error = answer(io, batch);
    return error;
}
