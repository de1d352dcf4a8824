/* See admin_profiles.h. */
#include "admin_profiles.h"

#include "admin_estimate.h"
#include "admin_json.h"
#include "base/mem.h"
#include "meta/class_names.h"
#include "meta/features.h"
#include "s3/uri.h"
#include "storaged/profiles.h"
#include "storaged/topology.h"

enum { PARAMETERS_MAX = 4, PROFILE_TEXT_BYTES_MAX = 8 };
#define CALL_NS (15 * IO_NS_PER_S)

/* --- responses --- */

static json_t *describe_profile(struct redundancy profile)
{
    return profile.data_shards == 0
               ? json_null()
               : json_sprintf("%u+%u", profile.data_shards, profile.parity_shards);
}

static json_t *describe_class(const struct storage *storage, uint8_t id, const char *name)
{
    struct storage_policy policy = storage_class_policy(storage, id);
    return json_pack("{s:s, s:o, s:o, s:i}", "class", name, "profile",
                     describe_profile(policy.profile), "setting",
                     describe_profile(storage_profile_setting(storage, id)), "host_failures",
                     (int)policy.host_failures);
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
    refuse(io, exchange, 503, action, cause);
}

/* --- reading --- */

static enum err load(struct io *io, struct node *node, struct class_names *out_names)
{
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err = storage_profiles_refresh(io, node_storage(node));
    if (err == OK)
        err = meta_class_names(io, node_meta_client(node), out_names);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    return err;
}

void admin_show_redundancy(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct class_names names;
    enum err err = load(io, admin->node, &names);
    if (err != OK)
        refuse_failed(io, exchange, "show the redundancy", err);
    else
        admin_respond_json(io, exchange, 200,
                           describe_class(node_storage(admin->node), STORAGE_CLASS_STANDARD,
                                          class_name(&names, STORAGE_CLASS_STANDARD)));
}

void admin_list_classes(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct class_names names;
    enum err err = load(io, admin->node, &names);
    if (err != OK) {
        refuse_failed(io, exchange, "list the storage classes", err);
        return;
    }
    json_t *classes = json_array();
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        const char *name = class_name(&names, (uint8_t)id);
        if (name != NULL)
            (void)json_array_append_new(
                classes, describe_class(node_storage(admin->node), (uint8_t)id, name));
    }
    admin_respond_json(io, exchange, 200, json_pack("{s:o}", "classes", classes));
}

/* --- parameters --- */

struct request {
    const char *action;
    struct slice name, profile; /* data is NULL if absent */
    bool is_dry_run;
    struct storage_change change;
    struct storage_estimate estimate;
    unsigned status; /* of a refusal, with `cause`; 0: none */
    const char *cause;
};

static enum err reject(struct request *request, unsigned status, const char *cause)
{
    request->status = status;
    request->cause = cause;
    return ERR_INVALID;
}

static bool read_switch(struct slice value, bool *out_on)
{
    *out_on = slice_equal_text(value, "true");
    return *out_on || slice_equal_text(value, "false") || value.data == NULL;
}

/* False: the query is malformed, repeats a parameter or has an unknown one. */
static bool read_query(const struct exchange *exchange, struct bytes *arena,
                       struct request *request)
{
    static const char *const names[PARAMETERS_MAX] = {"class", "profile", "dry-run",
                                                      "allow-lower-parity"};
    struct slice target = exchange->head.target;
    struct s3_pair pairs[PARAMETERS_MAX];
    struct slice values[PARAMETERS_MAX] = {{0}};
    uint32_t count = 0;
    if (s3_uri_split_query(slice_skip(target, slice_find(target, '?') + 1), arena, pairs,
                           PARAMETERS_MAX, &count) != S3_OK)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = 0;
        while (at < PARAMETERS_MAX && !slice_equal_text(pairs[i].name, names[at]))
            at++;
        if (at == PARAMETERS_MAX || values[at].data != NULL || pairs[i].value.bytes == 0)
            return false;
        values[at] = pairs[i].value;
    }
    request->name = values[0];
    request->profile = values[1];
    return request->profile.data != NULL && read_switch(values[2], &request->is_dry_run) &&
           read_switch(values[3], &request->change.allows_lower_parity);
}

static bool read_profile(struct slice text, struct redundancy *out_profile)
{
    uint8_t copy[PROFILE_TEXT_BYTES_MAX];
    if (text.bytes > sizeof copy)
        return false;
    for (size_t i = 0; i < text.bytes; i++) /* a "+" that was not escaped arrives as a space */
        copy[i] = text.data[i] == ' ' ? '+' : text.data[i];
    return slice_equal_text(text, "auto") ||
           storage_profile_parse(slice_of(copy, text.bytes), out_profile);
}

/* --- changing --- */

/* A class that does not exist yet is estimated under the id that it will get. */
static enum err find_class(struct io *io, struct meta_client *meta, struct request *request)
{
    enum err err = meta_class_find(io, meta, request->name, &request->change.storage_class);
    if (err != ERR_NOT_FOUND)
        return err;
    if (!class_name_is_valid(request->name))
        return reject(request, 400,
                      "invalid name; use up to 32 capital letters, digits and underscores, "
                      "starting with a letter");
    if (request->change.profile.data_shards == 0)
        return reject(request, 404, "no such class; run `shale admin classes` to list them");
    struct class_names names;
    TRY(meta_class_names(io, meta, &names));
    if (STORAGE_CLASS_CUSTOM_MIN + names.custom_count == STORAGE_CLASS_COUNT)
        return reject(request, 409, "there are 32 custom classes already; reuse one of them");
    request->change.storage_class = (uint8_t)(STORAGE_CLASS_CUSTOM_MIN + names.custom_count);
    return OK;
}

static enum err carry_out(struct io *io, struct node *node, struct request *request)
{
    struct meta_client *meta = node_meta_client(node);
    struct storage_change *change = &request->change;
    if (!read_profile(request->profile, &change->profile))
        return reject(request, 400,
                      "invalid profile; use K+M with K from 1 to 16 and M from 0 to 8, or auto");
    uint32_t level = 0;
    TRY(meta_feature_level(io, meta, &level));
    if (level < FEATURE_LEVEL_7)
        return reject(request, 409,
                      "some hosts run an older release or have not been seen since the upgrade; "
                      "finish the upgrade first");
    TRY(find_class(io, meta, request));
    TRY(storage_estimate(io, node_storage(node), change, &request->estimate));
    if (request->is_dry_run)
        return OK;
    if (request->estimate.verdict != ESTIMATE_OK)
        return reject(request, 409, request->estimate.refusal);
    TRY(meta_class_add(io, meta, request->name, &change->storage_class));
    return storage_profile_set(io, node_storage(node), change->storage_class, change->profile,
                               change->allows_lower_parity);
}

static void respond_to_change(struct io *io, struct node *node, struct exchange *exchange,
                              struct request *request)
{
    request->change.sets_profile = true;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err = carry_out(io, node, request);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (request->status != 0) {
        refuse(io, exchange, request->status, request->action, request->cause);
    } else if (err != OK) {
        refuse_failed(io, exchange, request->action, err);
    } else {
        AUTO_STRING name = slice_to_text(request->name);
        json_t *body = describe_class(node_storage(node), request->change.storage_class, name);
        (void)json_object_set_new(body, "dry_run", json_boolean(request->is_dry_run));
        (void)json_object_set_new(body, "estimate", admin_estimate_json(&request->estimate));
        admin_respond_json(io, exchange, 200, body);
    }
}

void admin_set_redundancy(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct request request = {.action = "set the redundancy"};
    if (!read_query(exchange, &arena, &request) || request.name.data != NULL) {
        refuse(io, exchange, 400, request.action,
               "specify ?profile=K+M, and optionally dry-run=true and allow-lower-parity=true");
        return;
    }
    request.name = slice_of_text(storage_class_builtin_name(STORAGE_CLASS_STANDARD));
    respond_to_change(io, admin->node, exchange, &request);
}

void admin_set_class(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct request request = {.action = "change the storage class"};
    if (read_query(exchange, &arena, &request) && request.name.data != NULL)
        respond_to_change(io, admin->node, exchange, &request);
    else
        refuse(io, exchange, 400, request.action,
               "specify ?class=NAME&profile=K+M, and optionally dry-run=true and "
               "allow-lower-parity=true");
}
