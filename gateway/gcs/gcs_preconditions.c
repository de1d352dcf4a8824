/* See gcs_preconditions.h. */
#include "gcs_preconditions.h"

#include "base/mem.h"
#include "encryption.h"
#include "gcs_metadata.h"
#include "meta/unchanged.h"
#include "object_find.h"
#include "version_id.h"

enum { ATTEMPTS_MAX = 8 };

enum s3_error gcs_preconditions_read(struct gcs_call *call, const char *stem,
                                     struct gcs_preconditions *out_preconditions)
{
    const struct {
        const char *suffix, *header;
        struct gcs_number *number;
    } sources[] = {
        {"GenerationMatch", "generation-match", &out_preconditions->generation},
        {"GenerationNotMatch", NULL, &out_preconditions->not_generation},
        {"MetagenerationMatch", "metageneration-match", &out_preconditions->metageneration},
        {"MetagenerationNotMatch", NULL, &out_preconditions->not_metageneration},
    };
    for (size_t i = 0; i < sizeof sources / sizeof sources[0]; i++) {
        bool is_header = call->is_xml && sources[i].header != NULL;
        const char *of = strcmp(stem, "ifSource") == 0 ? "copy-source-" : "";
        AUTO_STRING name = is_header ? mem_format("x-goog-%sif-%s", of, sources[i].header)
                                     : mem_format("%s%s", stem, sources[i].suffix);
        TRY(is_header ? gcs_number_parse(call, name, gcs_header(call, name), sources[i].number)
                      : gcs_parameter_number(call, name, sources[i].number));
    }
    return S3_OK;
}

static bool needs_object(const struct gcs_preconditions *preconditions)
{
    return preconditions->not_generation.is_set || preconditions->metageneration.is_set ||
           preconditions->not_metageneration.is_set;
}

bool gcs_preconditions_are_none(const struct gcs_preconditions *preconditions)
{
    return !preconditions->generation.is_set && !needs_object(preconditions);
}

enum s3_error gcs_preconditions_check(const struct gcs_preconditions *preconditions,
                                      const struct object *object)
{
    const struct gcs_preconditions *p = preconditions;
    uint64_t generation = object != NULL ? object->stamp : 0;
    uint64_t metageneration = object != NULL ? gcs_revision_of(object).metageneration : 0;
    if ((object == NULL && needs_object(p)) ||
        (p->generation.is_set && p->generation.value != generation) ||
        (p->metageneration.is_set && p->metageneration.value != metageneration))
        return S3_FAIL(S3_PRECONDITION_FAILED, "generation or metageneration");
    if ((p->not_generation.is_set && p->not_generation.value == generation) ||
        (p->not_metageneration.is_set && p->not_metageneration.value == metageneration))
        return S3_NOT_MODIFIED;
    return S3_OK;
}

struct write_conditions gcs_conditions_of(const struct gcs_preconditions *preconditions)
{
    struct gcs_number generation = preconditions->generation;
    return (struct write_conditions){.kind = !generation.is_set      ? CONDITION_NONE
                                             : generation.value == 0 ? CONDITION_ABSENT
                                                                     : CONDITION_STAMP,
                                     .stamp = generation.value};
}

enum s3_error gcs_preconditions_pin(struct io *io, struct context *context,
                                    const struct gcs_preconditions *preconditions, bool looks_first)
{
    if (!needs_object(preconditions) && !(looks_first && preconditions->generation.is_set))
        return S3_OK;
    AUTO(object) live = NULL;
    enum err err = meta_object_find(io, context->gateway->options.meta, context->bucket.id,
                                    s3_request_key(context->request), false, &live);
    if (err != ERR_NOT_FOUND)
        TRY(s3_error_from(err, "object lookup"));
    TRY(gcs_preconditions_check(preconditions, live));
    if (live != NULL && needs_object(preconditions))
        context->inner->conditions = unchanged_condition(live);
    return S3_OK;
}

enum s3_error gcs_written(enum s3_error error)
{
    return error == S3_NO_SUCH_KEY ? S3_PRECONDITION_FAILED : error;
}

enum s3_error gcs_repeat(struct io *io, gcs_attempt_fn *attempt, void *argument)
{
    for (unsigned i = 0; i < ATTEMPTS_MAX; i++) {
        bool has_raced = false;
        enum s3_error error = attempt(io, argument, &has_raced);
        if (!has_raced)
            return error;
    }
    return S3_FAIL(S3_SLOW_DOWN, "the object keeps changing");
}

/* --- reading a generation --- */

static enum s3_error run_once(struct io *io, struct context *context, const struct gcs_read *read,
                              const char *version_id, inner_request_fn *run, void *argument)
{
    struct inner_request request = {
        .method = read->has_content ? "GET" : "HEAD",
        .operation = read->has_content ? S3_OP_GET_OBJECT : S3_OP_HEAD_OBJECT,
        .bucket = read->bucket,
        .key = read->key,
        .query = &(struct s3_pair){SLICE_LITERAL("versionId"), .value = slice_of_text(version_id)},
        .query_count = 1,
    };
    return read->is_aside ? inner_request_run_aside(io, context, &request, run, argument)
                          : inner_request_run(io, context, &request, run, argument);
}

enum s3_error gcs_read_run(struct io *io, struct context *context, const struct gcs_read *read,
                           inner_request_fn *run, void *argument)
{
    enum s3_error of_live = run_once(io, context, read, NULL, run, argument);
    if (read->generation == 0 || (of_live != S3_NO_SUCH_KEY && of_live != S3_ACCESS_DENIED))
        return of_live;
    struct version_id id = version_id_of(true, read->generation);
    enum s3_error error = run_once(io, context, read, id.text, run, argument);
    if (error == S3_ACCESS_DENIED && of_live == S3_ACCESS_DENIED)
        return error;
    /* To a caller that may read only live versions, the others are gone. So is a delete marker. */
    if (error == S3_ACCESS_DENIED || error == S3_METHOD_NOT_ALLOWED || error == S3_NO_SUCH_VERSION)
        return S3_FAIL_SAY(&context->failure, S3_NO_SUCH_KEY, "This generation does not exist.");
    return error;
}

enum s3_error gcs_read_find(struct io *io, struct context *context, const struct gcs_read *read,
                            struct object **out_object)
{
    AUTO(object) object = NULL;
    TRY(context_find_object(io, context, read->has_content, &object));
    exchange_remove_header(context->exchange, "x-amz-version-id");
    if (read->generation != 0 && object->stamp != read->generation)
        return S3_FAIL(S3_NO_SUCH_KEY, "the live version has another generation");
    *out_object = TAKE(object);
    return S3_OK;
}

struct finding {
    const struct gcs_read *read;
    struct object **out_object;
};

static enum s3_error find(struct io *io, struct context *context, void *argument)
{
    const struct finding *finding = argument;
    AUTO(object) object = NULL;
    AUTO_VALUE(encryption) encryption = {0};
    TRY(gcs_read_find(io, context, finding->read, &object));
    TRY(encryption_open_object(io, context, object, ENCRYPTION_NEED_SETTINGS, &encryption));
    *finding->out_object = TAKE(object);
    return S3_OK;
}

enum s3_error gcs_read_object(struct io *io, struct context *context, const struct gcs_read *read,
                              struct object **out_object)
{
    return gcs_read_run(io, context, read, find, &(struct finding){read, out_object});
}

bool gcs_read_is_noncurrent(const struct context *context)
{
    return s3_request_query(context->request, "versionId").data != NULL;
}
