/* The routes /redundancy and /classes: the erasure profile of the cluster, and the profile, tier
 * and compression of each storage class. */
#include "admin_call.h"

#include "admin_estimate.h"
#include "admin_json.h"
#include "base/mem.h"
#include "meta/class_names.h"
#include "storaged/profiles.h"
#include "storaged/topology.h"

enum { PROFILE_TEXT_BYTES_MAX = 8, RACES_MAX = 4 };

static const char *const COMPRESSION_WORDS[] = {
    [COMPRESSION_AUTO] = NULL, [COMPRESSION_ON] = "on", [COMPRESSION_OFF] = "off"};

/* --- responses --- */

static json_t *describe_profile(struct redundancy profile)
{
    return profile.data_shards == 0
               ? json_null()
               : json_sprintf("%u+%u", profile.data_shards, profile.parity_shards);
}

static json_t *describe_class(struct io *io, const struct storage *storage, uint8_t id,
                              const char *name)
{
    struct storage_policy policy = storage_usual_policy(io, storage, id);
    struct class_setting setting = storage_class_setting(storage, id);
    return json_pack("{s:s, s:o, s:o, s:i, s:s, s:b, s:s?}", "class", name, "profile",
                     describe_profile(policy.profile), "setting", describe_profile(setting.profile),
                     "host_failures", (int)policy.host_failures, "drives",
                     setting.fast ? "fast" : "ordinary", "compression",
                     (int)storage_class_compresses(storage, id), "compression_setting",
                     COMPRESSION_WORDS[setting.compression]);
}

/* --- reading --- */

static enum err load(struct io *io, struct node *node, struct class_names *out_names)
{
    TRY(storage_profiles_refresh(io, node_storage(node)));
    return meta_class_names(io, node_meta_client(node), out_names);
}

struct admin_result admin_show_redundancy(struct io *io, const struct admin_call *call)
{
    struct class_names names;
    enum err err = load(io, call->node, &names);
    if (err != OK)
        return admin_failure_of("show the redundancy", err);
    return admin_ok(describe_class(io, node_storage(call->node), STORAGE_CLASS_STANDARD,
                                   class_name(&names, STORAGE_CLASS_STANDARD)));
}

struct admin_result admin_list_classes(struct io *io, const struct admin_call *call)
{
    struct class_names names;
    enum err err = load(io, call->node, &names);
    if (err != OK)
        return admin_failure_of("list the storage classes", err);
    json_t *classes = json_array();
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        const char *name = class_name(&names, (uint8_t)id);
        if (name != NULL)
            (void)json_array_append_new(
                classes, describe_class(io, node_storage(call->node), (uint8_t)id, name));
    }
    return admin_ok(json_pack("{s:o}", "classes", classes));
}

/* --- parameters --- */

struct request {
    struct slice name;
    struct slice profile, drives, compression; /* what is absent keeps its value */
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

/* Change what the request names. */
static enum err read_setting(struct request *request, struct class_setting *setting)
{
    if (request->profile.data != NULL) {
        setting->profile = (struct redundancy){0};
        if (!read_profile(request->profile, &setting->profile))
            return reject(
                request, 400,
                "invalid profile; use K+M with K from 1 to 16 and M from 0 to 8, or auto");
    }
    if (request->drives.data != NULL)
        setting->fast = slice_equal_text(request->drives, "fast");
    if (request->compression.data != NULL)
        setting->compression = slice_equal_text(request->compression, "on")    ? COMPRESSION_ON
                               : slice_equal_text(request->compression, "off") ? COMPRESSION_OFF
                                                                               : COMPRESSION_AUTO;
    return OK;
}

/* --- changing --- */

/* A class that does not exist yet is estimated under the id that it will get. */
static enum err find_class(struct io *io, struct meta_client *meta, struct request *request,
                           struct class_setting wanted)
{
    enum err err = meta_class_find(io, meta, request->name, &request->change.storage_class);
    if (err != ERR_NOT_FOUND)
        return err;
    if (!class_name_is_valid(request->name))
        return reject(request, 400,
                      "invalid name; use up to 32 capital letters, digits and underscores, "
                      "starting with a letter");
    if (wanted.profile.data_shards == 0) /* a class cannot be deleted, so a typo must make none */
        return reject(request, 404,
                      "no such class; run `shale admin classes` to list them, or give K+M to "
                      "create one");
    struct class_names names;
    TRY(meta_class_names(io, meta, &names));
    if (STORAGE_CLASS_CUSTOM_MIN + names.custom_count == STORAGE_CLASS_COUNT)
        return reject(request, 409, "there are 32 custom classes already; reuse one of them");
    request->change.storage_class = (uint8_t)(STORAGE_CLASS_CUSTOM_MIN + names.custom_count);
    return OK;
}

static enum err check_request(struct io *io, struct meta_client *meta, struct request *request)
{
    struct class_setting wanted = {0};
    if (request->profile.data == NULL && request->drives.data == NULL &&
        request->compression.data == NULL)
        return reject(request, 400, "nothing to change; give a profile, drives or compression");
    TRY(read_setting(request, &wanted));
    return find_class(io, meta, request, wanted);
}

/* I630 */
static enum err check_tier(struct request *request, struct class_setting setting)
{
    if (setting.fast && request->change.storage_class == STORAGE_CLASS_STANDARD)
        return reject(
            request, 400,
            "STANDARD always uses the ordinary drives; give the fast drives to another "
            "class, and make it the default of a bucket with `shale admin buckets class`");
    if (setting.fast && setting.profile.data_shards == 0)
        return reject(request, 400,
                      "a class on the fast drives needs its own profile; give K+M, or "
                      "--drives ordinary");
    return OK;
}

/* ERR_PRECONDITION: another request has changed the class meanwhile. */
static enum err carry_out(struct io *io, struct node *node, struct request *request)
{
    struct meta_client *meta = node_meta_client(node);
    struct storage *storage = node_storage(node);
    struct storage_change *change = &request->change;
    TRY(check_request(io, meta, request));
    TRY(storage_profiles_refresh(io, storage));
    struct class_setting former = storage_class_setting(storage, change->storage_class);
    struct class_setting setting = former;
    TRY(read_setting(request, &setting));
    TRY(check_tier(request, setting));
    change->profile = setting.profile;
    change->fast = setting.fast;
    if (change->sets_profile)
        TRY(storage_estimate(io, storage, change, &request->estimate));
    if (request->is_dry_run)
        return OK;
    if (request->estimate.verdict != ESTIMATE_OK)
        return reject(request, 409, request->estimate.refusal);
    uint8_t estimated = change->storage_class;
    TRY(meta_class_add(io, meta, request->name, &change->storage_class));
    if (change->storage_class != estimated)
        return FAIL(ERR_PRECONDITION, "another class was added meanwhile");
    return storage_class_set(io, storage, change->storage_class, former, setting,
                             change->sets_profile && change->allows_lower_parity);
}

static struct admin_result change(struct io *io, const struct admin_call *call, const char *action)
{
    struct request request = {
        .name = admin_query_text(call->query, "class"),
        .profile = admin_query_text(call->query, "profile"),
        .drives = admin_query_text(call->query, "drives"),
        .compression = admin_query_text(call->query, "compression"),
        .is_dry_run = admin_query_switch(call->query, "dry-run"),
        .change.allows_lower_parity = admin_query_switch(call->query, "allow-lower-parity"),
    };
    /* Compression alone moves nothing, so no state of the drives is a reason to refuse it. */
    request.change.sets_profile = request.profile.data != NULL || request.drives.data != NULL;
    if (request.name.data == NULL)
        request.name = slice_of_text(storage_class_builtin_name(STORAGE_CLASS_STANDARD));
    enum err err = ERR_PRECONDITION;
    for (unsigned tries = 0; err == ERR_PRECONDITION && tries < RACES_MAX; tries++)
        err = carry_out(io, call->node, &request);
    if (request.status != 0)
        return admin_failure(request.status, action, "%s", request.cause);
    if (err != OK)
        return admin_failure_of(action, err);
    AUTO_STRING name = slice_to_text(request.name);
    json_t *body = describe_class(io, node_storage(call->node), request.change.storage_class, name);
    (void)json_object_set_new(body, "dry_run", json_boolean(request.is_dry_run));
    (void)json_object_set_new(body, "estimate",
                              request.change.sets_profile ? admin_estimate_json(&request.estimate)
                                                          : json_null());
    return admin_ok(body);
}

struct admin_result admin_set_redundancy(struct io *io, const struct admin_call *call)
{
    return change(io, call, "set the redundancy");
}

struct admin_result admin_set_class(struct io *io, const struct admin_call *call)
{
    return change(io, call, "change the storage class");
}
