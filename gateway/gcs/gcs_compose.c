/* objects.compose: a put whose body is read from the sources. Their blocks cannot be shared, since
 * they can be in other key ranges and have other data keys. */
#include "base/mem.h"
#include "context_events.h"
#include "gcs_operations.h"
#include "gcs_write.h"
#include "object_read.h"

enum { SOURCES_MAX = 32 };
static_assert((int)SOURCES_MAX <= (int)OBJECT_READS_MAX, "the record lists every source");

struct composition {
    struct context *context;
    struct source {
        struct gcs_read read;
        uint64_t bytes;
    } sources[SOURCES_MAX];
    uint32_t count;
    uint32_t index;  /* of the source that is being read */
    uint64_t offset; /* in it */
    /* The piece that the put has asked for: */
    uint8_t *dst;
    size_t bytes;
};

/* --- the request --- */

static enum s3_error check_members(struct gcs_call *call, json_t *object, const char *unsupported)
{
    const char *name = NULL;
    json_t *value = NULL;
    if (!json_is_object(object) && !gcs_is_empty(object))
        return GCS_INVALID(call, "The compose request is malformed.");
    json_object_foreach(object, name, value)
    {
        if (!gcs_is_empty(value) && gcs_list_has(unsupported, slice_of_text(name)))
            return gcs_refuse(call, "field", slice_of_text(name));
    }
    return S3_OK;
}

/* Clients send numbers as such, or as strings. */
static enum s3_error read_number(struct gcs_call *call, const json_t *object, const char *name,
                                 struct gcs_number *out_number)
{
    const json_t *value = json_object_get(object, name);
    if (json_string_length(value) > 0 || value == NULL || json_is_null(value))
        return gcs_number_parse(call, name, gcs_member(object, name), out_number);
    AUTO_STRING text = json_dumps(value, JSON_ENCODE_ANY);
    return gcs_number_parse(call, name, slice_of_text(text), out_number);
}

/* Authorize a source and fix its generation. */
static enum s3_error find_source(struct io *io, struct gcs_call *call, json_t *named,
                                 struct gcs_encryption *encryption, struct source *out_source)
{
    json_t *conditions = json_object_get(named, "objectPreconditions");
    struct gcs_preconditions preconditions = {0};
    struct gcs_number generation;
    TRY(check_members(call, named, "if*"));
    TRY(check_members(call, conditions, "ifGenerationNot* ifMetageneration*"));
    TRY(read_number(call, named, "generation", &generation));
    TRY(read_number(call, conditions, "ifGenerationMatch", &preconditions.generation));
    struct gcs_read read = {call->bucket, gcs_member(named, "name"),
                            .generation = generation.value};
    if (read.key.bytes == 0)
        return GCS_INVALID(call, "Every source object needs a name.");
    AUTO(object) object = NULL;
    TRY(gcs_read_object(io, call->context, &read, &object));
    TRY(gcs_preconditions_check(&preconditions, object));
    TRY(gcs_encryption_add_source(encryption, object, slice_equal(read.key, call->key)));
    read.generation = object->stamp;
    read.has_content = read.is_aside = true;
    *out_source = (struct source){read, object->bytes};
    return S3_OK;
}

/* --- the body --- */

static enum s3_error take_piece(struct io *io, void *argument, struct buf *buf, size_t offset,
                                size_t bytes)
{
    (void)io;
    uint8_t **dst = argument;
    memcpy(*dst, buf->data + offset, bytes);
    *dst += bytes;
    return S3_OK;
}

static enum s3_error read_range(struct io *io, struct context *context, void *argument)
{
    const struct composition *composition = argument;
    AUTO(object) object = NULL;
    AUTO_VALUE(encryption) encryption = {0};
    AUTO(object_reader) reader = NULL;
    context_guard_begin(io, context);
    TRY(gcs_read_find(io, context, &composition->sources[composition->index].read, &object));
    TRY(encryption_open_object(io, context, object, ENCRYPTION_NEED_DATA, &encryption));
    context_note_read(composition->context, s3_request_bucket(context->request), object);
    struct range range = {composition->offset, composition->bytes};
    TRY(s3_error_from(
        object_reader_open(io, context, object, &encryption, range, &context->guard, &reader),
        "source of a compose"));
    uint8_t *dst = composition->dst;
    return object_reader_run(io, reader, take_piece, &dst);
}

static enum s3_error read_sources(struct io *io, void *state, uint8_t *dst, size_t bytes,
                                  size_t *out_bytes)
{
    struct composition *composition = state;
    *out_bytes = 0;
    for (; composition->index < composition->count; composition->index++) {
        const struct source *source = &composition->sources[composition->index];
        uint64_t rest = source->bytes - composition->offset;
        if (rest > 0) {
            composition->dst = dst;
            composition->bytes = rest < bytes ? (size_t)rest : bytes;
            enum s3_error error =
                gcs_read_run(io, composition->context, &source->read, read_range, composition);
            if (error == S3_NO_SUCH_KEY)
                return S3_FAIL_SAY(&composition->context->failure, S3_SLOW_DOWN,
                                   "A source was replaced or deleted while it was being read.");
            TRY(error);
            composition->offset += composition->bytes;
            *out_bytes = composition->bytes;
            break;
        }
        composition->offset = 0;
    }
    return S3_OK;
}

enum s3_error gcs_object_compose(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(gcs_write) write = {.call = call, .bucket = call->bucket, .key = call->key};
    TRY(gcs_read_json(io, call, call->body));
    TRY(check_members(call, call->request, "deleteSourceObjects"));
    json_t *destination = json_object_get(call->request, "destination");
    const json_t *sources = json_object_get(call->request, "sourceObjects");
    if (json_array_size(sources) == 0 || json_array_size(sources) > SOURCES_MAX ||
        (!json_is_object(destination) && !gcs_is_empty(destination)))
        return GCS_INVALID(call,
                           "A compose request needs 1 to %d source objects, and an object "
                           "as its destination.",
                           SOURCES_MAX);
    TRY(gcs_write_read(&write, destination));
    /* A resource that was read before has the hashes of the content that is being replaced. */
    if (json_object_get(destination, "generation") != NULL)
        write.hashes = (struct gcs_hashes){0};
    AUTO_VALUE(gcs_encryption) encryption = {0};
    struct composition composition = {.context = call->context};
    struct body_source body = {read_sources, &composition, 0};
    for (; composition.count < json_array_size(sources); composition.count++) {
        struct source *source = &composition.sources[composition.count];
        TRY(find_source(io, call, json_array_get(sources, composition.count), &encryption, source));
        body.bytes += source->bytes;
    }
    TRY(gcs_encryption_headers(io, call->context, &encryption, write.bucket, write.headers));
    return gcs_write_put(io, &write, body);
}
