/* See admin_usage.h. */
#include "admin_usage.h"

#include "admin_json.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/quota.h"
#include "s3/uri.h"

enum { PARAMETERS_MAX = 3 };
#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)

/* --- responses --- */

static const char *state_text(enum bucket_usage_state state)
{
    switch (state) {
    case BUCKET_USAGE_UPGRADE_PENDING:
        return "upgrade_pending";
    case BUCKET_USAGE_COUNTING:
        return "counting";
    case BUCKET_USAGE_UNAVAILABLE:
        return "unavailable";
    case BUCKET_USAGE_READY:
        break;
    }
    return "ready";
}

static json_t *describe_usage(const struct bucket_usage *usage)
{
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {
        {"objects", usage->objects},
        {"object_bytes", usage->object_bytes},
        {"noncurrent_versions", usage->noncurrent_versions},
        {"noncurrent_bytes", usage->noncurrent_bytes},
        {"delete_markers", usage->delete_markers},
        {"uploads", usage->uploads},
        {"upload_bytes", usage->upload_bytes},
        {"total_objects", bucket_usage_total_objects(usage)},
        {"total_bytes", bucket_usage_total_bytes(usage)},
    };
    json_t *object = json_object();
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        (void)json_object_set_new(object, fields[i].name, admin_json_number(fields[i].value));
    return object;
}

static json_t *describe_limit(uint64_t limit)
{
    return limit == 0 ? json_null() : admin_json_number(limit);
}

static json_t *describe(const struct bucket_report *report)
{
    bool is_ready = report->state == BUCKET_USAGE_READY;
    return json_pack("{s:o, s:s, s:o, s:{s:o, s:o}}", "bucket", admin_json_text(report->name),
                     "state", state_text(report->state), "usage",
                     is_ready ? describe_usage(&report->usage) : json_null(), "quota", "bytes",
                     describe_limit(report->quota.bytes), "objects",
                     describe_limit(report->quota.objects));
}

static void refuse(struct io *io, struct exchange *exchange, unsigned status, const char *action,
                   const char *cause)
{
    AUTO_STRING text = mem_format("cannot %s: %s", action, cause);
    admin_respond_error(io, exchange, status, text);
}

static void refuse_failed(struct io *io, struct exchange *exchange, const char *action,
                          enum err err)
{
    AUTO_STRING cause = mem_format("%s; try again when the cluster is ready", err_text(err));
    if (err == ERR_NOT_FOUND)
        refuse(io, exchange, 404, action, "no such bucket");
    else
        refuse(io, exchange, 503, action, cause);
}

/* --- parameters --- */

/* The values of the parameters `names`, in that order; data is NULL for one that is absent. False:
 * the query is malformed, repeats a parameter or has another one. */
static bool read_query(const struct exchange *exchange, const char *const *names, uint32_t count,
                       struct bytes *arena, struct slice *out_values)
{
    struct slice target = exchange->head.target;
    struct s3_pair pairs[PARAMETERS_MAX];
    uint32_t pair_count = 0;
    uint32_t known = 0;
    if (s3_uri_split_query(slice_skip(target, slice_find(target, '?') + 1), arena, pairs,
                           PARAMETERS_MAX, &pair_count) != S3_OK)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        out_values[i] = slice_of(NULL, 0);
        for (uint32_t j = 0; j < pair_count && out_values[i].data == NULL; j++) {
            if (!slice_equal_text(pairs[j].name, names[i]))
                continue;
            out_values[i] = pairs[j].value.bytes > 0 ? pairs[j].value : SLICE_LITERAL("");
            known++;
        }
    }
    return known == pair_count;
}

/* Zero is refused because it means "no limit" to some products and "no writes" to others. */
static bool read_limit(struct slice text, bool *out_is_set, uint64_t *out_limit)
{
    *out_is_set = text.data != NULL;
    *out_limit = 0;
    if (text.data == NULL || slice_equal_text(text, "none"))
        return true;
    return text_parse_u64(text, META_QUOTA_MAX, out_limit) == OK && *out_limit > 0;
}

/* --- routes --- */

void admin_list_usage(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    static const char action[] = "list the usage";
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct slice after;
    if (!read_query(exchange, (const char *[]){"after"}, 1, &arena, &after) ||
        after.bytes > META_BUCKET_NAME_BYTES_MAX) {
        refuse(io, exchange, 400, action, "the only parameter is ?after=BUCKET");
        return;
    }
    AUTO(bucket_report_page) page = NULL;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    enum err err = meta_bucket_usage_list(io, node_meta_client(admin->node), after, &page);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err != OK) {
        refuse_failed(io, exchange, action, err);
        return;
    }
    json_t *buckets = json_array();
    for (uint32_t i = 0; i < page->count; i++)
        (void)json_array_append_new(buckets, describe(&page->reports[i]));
    json_t *next = page->next[0] == '\0' ? json_null() : admin_json_text(page->next);
    admin_respond_json(io, exchange, 200,
                       json_pack("{s:o, s:o}", "buckets", buckets, "next", next));
}

/* Apply `change`, unless it is NULL, and read the result. */
static enum err access_bucket(struct io *io, struct meta_client *meta, struct slice name,
                              struct quota_change *change, struct bucket_report *out_report)
{
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, name, &bucket));
    if (change != NULL) {
        change->bucket_id = bucket.id;
        TRY(meta_quota_put(io, meta, change));
    }
    return meta_bucket_usage_find(io, meta, &bucket, out_report);
}

static void respond_bucket(struct io *io, struct node *node, struct exchange *exchange,
                           struct slice name, struct quota_change *change)
{
    const char *action = change != NULL ? "set the quota" : "show the usage";
    struct bucket_report report;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    enum err err = access_bucket(io, node_meta_client(node), name, change, &report);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err == OK)
        admin_respond_json(io, exchange, 200, describe(&report));
    else if (change != NULL && err == ERR_UNSUPPORTED)
        refuse(io, exchange, 409, action,
               "quotas need format version 6; upgrade all hosts and bring them online");
    else if (change != NULL && err == ERR_PRECONDITION)
        refuse(io, exchange, 409, action,
               "the bucket is still being counted after the upgrade; try again when its usage is "
               "shown");
    else
        refuse_failed(io, exchange, action, err);
}

void admin_respond_usage(struct io *io, struct node *node, struct exchange *exchange,
                         struct slice bucket_name)
{
    respond_bucket(io, node, exchange, bucket_name, NULL);
}

void admin_show_quota(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct slice name;
    if (read_query(exchange, (const char *[]){"bucket"}, 1, &arena, &name) && name.bytes > 0)
        admin_respond_usage(io, admin->node, exchange, name);
    else
        refuse(io, exchange, 400, "show the usage", "specify ?bucket=NAME and nothing else");
}

void admin_set_quota(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    static const char action[] = "set the quota";
    enum { BUCKET, BYTES, OBJECTS };
    static const char *const names[PARAMETERS_MAX] = {"bucket", "bytes", "objects"};
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct slice values[PARAMETERS_MAX];
    struct quota_change change = {0};
    if (!read_query(exchange, names, PARAMETERS_MAX, &arena, values) || values[BUCKET].bytes == 0 ||
        (values[BYTES].data == NULL && values[OBJECTS].data == NULL))
        refuse(io, exchange, 400, action, "specify ?bucket=NAME with bytes=N, objects=N or both");
    else if (!read_limit(values[BYTES], &change.sets_bytes, &change.quota.bytes) ||
             !read_limit(values[OBJECTS], &change.sets_objects, &change.quota.objects))
        refuse(io, exchange, 400, action, "a limit is an integer from 1 to 2^53, or none");
    else
        respond_bucket(io, admin->node, exchange, values[BUCKET], &change);
}
