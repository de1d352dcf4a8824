/* See admin_bucket_class.h. */
#include "admin_bucket_class.h"

#include "admin_json.h"
#include "base/mem.h"
#include "meta/class_names.h"
#include "s3/uri.h"

#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)

struct parameters {
    struct slice bucket, storage_class;
};

/* False unless the query has exactly `bucket`, and `class` if `sets`, and neither is empty. */
static bool read_query(const struct exchange *exchange, bool sets, struct bytes *arena,
                       struct parameters *out)
{
    struct slice target = exchange->head.target;
    struct s3_pair pairs[2];
    uint32_t count = 0;
    *out = (struct parameters){0};
    if (s3_uri_split_query(slice_skip(target, slice_find(target, '?') + 1), arena, pairs, 2,
                           &count) != S3_OK)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (slice_equal_text(pairs[i].name, "bucket"))
            out->bucket = pairs[i].value;
        else if (slice_equal_text(pairs[i].name, "class"))
            out->storage_class = pairs[i].value;
    }
    return count == (sets ? 2 : 1) && out->bucket.bytes > 0 &&
           (out->storage_class.bytes > 0) == sets;
}

/* ERR_NOT_FOUND: no such bucket. ERR_INVALID: no such class. */
static enum err access_bucket(struct io *io, struct meta_client *meta,
                              const struct parameters *parameters, json_t **out_response)
{
    struct bucket bucket;
    struct class_names names;
    TRY(meta_bucket_find(io, meta, parameters->bucket, &bucket));
    if (parameters->storage_class.bytes > 0) {
        enum err err = meta_class_find(io, meta, parameters->storage_class, &bucket.default_class);
        if (err != OK)
            return err == ERR_NOT_FOUND ? ERR_INVALID : err;
        TRY(meta_bucket_class_put(io, meta, bucket.id, bucket.default_class));
    }
    TRY(meta_class_names(io, meta, &names));
    *out_response = json_pack("{s:o, s:s?}", "bucket", admin_json_text(bucket.name), "class",
                              class_name(&names, bucket.default_class));
    return OK;
}

static void refuse(struct io *io, struct exchange *exchange, bool sets, unsigned status,
                   const char *cause)
{
    AUTO_STRING text =
        mem_format("cannot %s the default storage class: %s", sets ? "set" : "show", cause);
    admin_respond_error(io, exchange, status, text);
}

static void serve(struct io *io, const struct admin *admin, struct exchange *exchange, bool sets)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct parameters parameters;
    if (!read_query(exchange, sets, &arena, &parameters)) {
        refuse(io, exchange, sets, 400,
               sets ? "specify ?bucket=NAME&class=NAME and nothing else"
                    : "specify ?bucket=NAME and nothing else");
        return;
    }
    json_t *response = NULL;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    enum err err = access_bucket(io, node_meta_client(admin->node), &parameters, &response);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    AUTO_STRING transient = mem_format("%s; try again when the cluster is ready", err_text(err));
    if (err == OK)
        admin_respond_json(io, exchange, 200, response);
    else if (err == ERR_NOT_FOUND)
        refuse(io, exchange, sets, 404, "no such bucket");
    else if (err == ERR_INVALID)
        refuse(io, exchange, sets, 400,
               "no such class; use one of Amazon's names, such as STANDARD_IA, or add the class "
               "with `shale admin classes set`");
    else if (err == ERR_UNSUPPORTED)
        refuse(io, exchange, sets, 409,
               "storage classes need format version 7; finish the upgrade first");
    else
        refuse(io, exchange, sets, 503, transient);
}

void admin_show_bucket_class(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, false);
}

void admin_set_bucket_class(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, true);
}
