/* The route /buckets/class: the storage class of objects that are written without one. */
#include "admin_call.h"

#include "admin_json.h"
#include "admin_scope.h"
#include "meta/class_names.h"

/* ERR_NOT_FOUND: no such bucket. ERR_INVALID: no such class. */
static enum err access_bucket(struct io *io, const struct admin_call *call, json_t **out_response)
{
    struct meta_client *meta = call->meta;
    const struct admin_query *query = call->query;
    struct slice class = admin_query_text(query, "class");
    struct bucket bucket;
    struct class_names names;
    TRY(admin_find_bucket(io, meta, admin_account(call), admin_query_text(query, "bucket"),
                          &bucket));
    if (class.bytes > 0) {
        enum err err = meta_class_find(io, meta, class, &bucket.default_class);
        if (err != OK)
            return err == ERR_NOT_FOUND ? ERR_INVALID : err;
        TRY(meta_bucket_class_put(io, meta, bucket.id, bucket.default_class));
    }
    TRY(meta_class_names(io, meta, &names));
    *out_response = json_pack("{s:o, s:s?}", "bucket", admin_json_text(bucket.name), "class",
                              class_name(&names, bucket.default_class));
    return OK;
}

static struct admin_result serve(struct io *io, const struct admin_call *call, const char *action)
{
    json_t *response = NULL;
    enum err err = access_bucket(io, call, &response);
    if (err == OK)
        return admin_ok(response);
    if (err == ERR_NOT_FOUND)
        return admin_failure(404, action, "no such bucket");
    if (err == ERR_INVALID)
        return admin_failure(
            400, action,
            "no such class; use one of Amazon's names, such as STANDARD_IA, or add the class "
            "with `shale admin classes set`");
    return admin_failure_of(action, err);
}

struct admin_result admin_show_bucket_class(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "show the default storage class");
}

struct admin_result admin_set_bucket_class(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "set the default storage class");
}
