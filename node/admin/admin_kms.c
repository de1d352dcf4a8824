/* The routes of the admin API for encryption keys. */
#include "admin_call.h"

#include "admin_json.h"
#include "admin_kms_status.h"
#include "base/mem.h"

#include <stdlib.h>

struct call {
    struct node *node;
    struct kms *kms;
    struct slice name;
    bool force;
    struct kms_failure failure;
    json_t *response;
};
typedef enum err call_fn(struct io *io, struct call *call);

static struct admin_result refuse(const char *what, enum err err, const struct kms_failure *failure)
{
    bool is_explained = failure->message[0] != '\0';
    unsigned status = !is_explained || err == ERR_CLOSED ? 503
                      : err == ERR_INVALID               ? 400
                      : err == ERR_NOT_FOUND             ? 404
                                                         : 409;
    AUTO_STRING text =
        is_explained
            ? mem_format("%s%s%s", failure->message, failure->detail[0] != '\0' ? ": " : "",
                         failure->detail)
            : mem_format("cannot %s: %s; try again when the cluster is ready", what, err_text(err));
    return admin_error(status, text);
}

static struct admin_result serve(struct io *io, const struct admin_call *outer, const char *what,
                                 call_fn *fn)
{
    struct call call = {.node = outer->node,
                        .kms = node_kms(outer->node),
                        .name = admin_query_text(outer->query, "name"),
                        .force = admin_query_switch(outer->query, "force")};
    enum err err = fn(io, &call);
    if (err == OK)
        return admin_ok(call.response);
    return refuse(what, err, &call.failure);
}

/* --- reading --- */

static enum err show_status(struct io *io, struct call *call)
{
    return admin_kms_describe(io, call->node, &call->response);
}

struct admin_result admin_show_kms(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "show the state of the keys", show_status);
}

static enum err show_redacted(struct io *io, struct call *call)
{
    static const char withheld[] =
        "the details need credentials; run `shale admin kms status` as an administrator";
    TRY(show_status(io, call));
    const json_t *hosts = json_object_get(call->response, "hosts");
    bool redacted = json_array_size(json_object_get(call->response, "notes")) > 0;
    if (redacted)
        (void)json_object_set_new(call->response, "notes", json_pack("[s]", withheld));
    for (size_t i = 0; i < json_array_size(hosts); i++) /* this fails for null */
        redacted |=
            json_string_set(json_object_get(json_array_get(hosts, i), "problem"), withheld) == 0;
    if (redacted)
        (void)json_object_set_new(call->response, "redacted", json_true());
    return OK;
}

struct admin_result admin_show_kms_redacted(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "show the state of the keys", show_redacted);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp((*(const struct kms_key *const *)a)->name,
                  (*(const struct kms_key *const *)b)->name);
}

static enum err list_keys(struct io *io, struct call *call)
{
    AUTO_VALUE(kms_inventory) inventory = {0};
    TRY(kms_inventory_read(io, call->kms, &inventory));
    AUTO_FREE const struct kms_key **sorted =
        mem_alloc_array((size_t)inventory.key_count + 1, sizeof(void *));
    for (uint32_t i = 0; i < inventory.key_count; i++)
        sorted[i] = &inventory.keys[i];
    qsort(sorted, inventory.key_count, sizeof(void *), compare_names);
    json_t *keys = json_array();
    for (uint32_t i = 0; i < inventory.key_count; i++) /* only memory can fail */
        (void)json_array_append_new(keys, admin_kms_describe_key(&inventory, sorted[i], false));
    call->response = json_pack("{s:o}", "keys", keys);
    return OK;
}

struct admin_result admin_list_kms_keys(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "list the keys", list_keys);
}

static enum err show_key(struct io *io, struct call *call)
{
    AUTO_VALUE(kms_inventory) inventory = {0};
    TRY(kms_inventory_read(io, call->kms, &inventory));
    for (uint32_t i = 0; i < inventory.key_count; i++) {
        if (slice_equal_text(call->name, inventory.keys[i].name)) {
            call->response = admin_kms_describe_key(&inventory, &inventory.keys[i], true);
            return OK;
        }
    }
    call->failure = (struct kms_failure){.message = "cannot show the key: it does not exist"};
    return ERR_NOT_FOUND;
}

struct admin_result admin_show_kms_key(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "show the key", show_key);
}

/* --- changing --- */

static enum err create_key(struct io *io, struct call *call)
{
    TRY(kms_key_create(io, call->kms, call->name, &call->failure));
    return show_key(io, call);
}

struct admin_result admin_create_kms_key(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "create the key", create_key);
}

static enum err rotate_key(struct io *io, struct call *call)
{
    TRY(kms_key_rotate(io, call->kms, call->name, call->force, &call->failure));
    return show_key(io, call);
}

struct admin_result admin_rotate_kms_key(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "rotate the key", rotate_key);
}

static enum err disable_key(struct io *io, struct call *call)
{
    TRY(kms_key_set_disabled(io, call->kms, call->name, true, &call->failure));
    return show_key(io, call);
}

struct admin_result admin_disable_kms_key(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "disable the key", disable_key);
}

static enum err enable_key(struct io *io, struct call *call)
{
    TRY(kms_key_set_disabled(io, call->kms, call->name, false, &call->failure));
    return show_key(io, call);
}

struct admin_result admin_enable_kms_key(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "enable the key", enable_key);
}

static enum err rewrap(struct io *io, struct call *call)
{
    TRY(kms_rewrap_all(io, call->kms, call->force, &call->failure));
    return show_status(io, call);
}

struct admin_result admin_rewrap_kms(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "rewrap the keys", rewrap);
}
