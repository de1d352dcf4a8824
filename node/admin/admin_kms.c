/* See admin_kms.h. */
#include "admin_kms.h"

#include "admin_json.h"
#include "admin_kms_status.h"
#include "base/mem.h"
#include "s3/uri.h"

#include <stdlib.h>

#define READ_NS (5 * IO_NS_PER_S)
#define CHANGE_NS (20 * IO_NS_PER_S) /* several requests to Vault */

enum { TAKES_NAME = 1, TAKES_FORCE = 2, PARAMETERS_MAX = 2 };

struct call {
    struct node *node;
    struct kms *kms;
    struct slice name;
    bool force;
    struct kms_failure failure;
    json_t *response;
};
typedef enum err call_fn(struct io *io, struct call *call);

static bool read_query(const struct exchange *exchange, unsigned takes, struct bytes *arena,
                       struct call *call)
{
    struct slice target = exchange->head.target;
    struct s3_pair pairs[PARAMETERS_MAX];
    uint32_t count = 0;
    if (s3_uri_split_query(slice_skip(target, slice_find(target, '?') + 1), arena, pairs,
                           PARAMETERS_MAX, &count) != S3_OK)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if ((takes & TAKES_NAME) != 0 && slice_equal_text(pairs[i].name, "name") &&
            call->name.bytes == 0)
            call->name = pairs[i].value;
        else if ((takes & TAKES_FORCE) != 0 && slice_equal_text(pairs[i].name, "force") &&
                 slice_equal_text(pairs[i].value, "true"))
            call->force = true;
        else
            return false;
    }
    return (takes & TAKES_NAME) == 0 || call->name.bytes > 0;
}

static void refuse(struct io *io, struct exchange *exchange, const char *what, enum err err,
                   const struct kms_failure *failure)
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
    admin_respond_error(io, exchange, status, text);
}

static void serve(struct io *io, const struct admin *admin, struct exchange *exchange,
                  const char *what, unsigned takes, call_fn *fn)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct call call = {.node = admin->node, .kms = node_kms(admin->node)};
    if (!read_query(exchange, takes, &arena, &call)) {
        AUTO_STRING text = mem_format("cannot %s: expected %s%s", what,
                                      (takes & TAKES_NAME) != 0 ? "?name=NAME" : "no parameter",
                                      (takes & TAKES_FORCE) != 0 ? ", optionally force=true" : "");
        admin_respond_error(io, exchange, 400, text);
        return;
    }
    bool changes = slice_equal_text(exchange->head.method, "POST");
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + (changes ? CHANGE_NS : READ_NS));
    enum err err = fn(io, &call);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err == OK)
        admin_respond_json(io, exchange, 200, call.response);
    else
        refuse(io, exchange, what, err, &call.failure);
}

/* --- reading --- */

static enum err show_status(struct io *io, struct call *call)
{
    return admin_kms_describe(io, call->node, &call->response);
}

void admin_show_kms(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, "show the state of the keys", 0, show_status);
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
    const struct kms_key **sorted =
        mem_alloc_array((size_t)inventory.key_count + 1, sizeof(void *));
    for (uint32_t i = 0; i < inventory.key_count; i++)
        sorted[i] = &inventory.keys[i];
    qsort(sorted, inventory.key_count, sizeof(void *), compare_names);
    json_t *keys = json_array();
    for (uint32_t i = 0; i < inventory.key_count; i++) /* only memory can fail */
        (void)json_array_append_new(keys, admin_kms_describe_key(&inventory, sorted[i], false));
    mem_free(sorted);
    call->response = json_pack("{s:o}", "keys", keys);
    return OK;
}

void admin_list_kms_keys(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, "list the keys", 0, list_keys);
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

void admin_show_kms_key(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, "show the key", TAKES_NAME, show_key);
}

/* --- changing --- */

static enum err create_key(struct io *io, struct call *call)
{
    TRY(kms_key_create(io, call->kms, call->name, &call->failure));
    return show_key(io, call);
}

void admin_create_kms_key(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, "create the key", TAKES_NAME, create_key);
}

static enum err rotate_key(struct io *io, struct call *call)
{
    TRY(kms_key_rotate(io, call->kms, call->name, call->force, &call->failure));
    return show_key(io, call);
}

void admin_rotate_kms_key(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, "rotate the key", TAKES_NAME | TAKES_FORCE, rotate_key);
}

static enum err disable_key(struct io *io, struct call *call)
{
    TRY(kms_key_set_disabled(io, call->kms, call->name, true, &call->failure));
    return show_key(io, call);
}

void admin_disable_kms_key(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, "disable the key", TAKES_NAME, disable_key);
}

static enum err enable_key(struct io *io, struct call *call)
{
    TRY(kms_key_set_disabled(io, call->kms, call->name, false, &call->failure));
    return show_key(io, call);
}

void admin_enable_kms_key(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, "enable the key", TAKES_NAME, enable_key);
}

static enum err rewrap(struct io *io, struct call *call)
{
    TRY(kms_rewrap_all(io, call->kms, call->force, &call->failure));
    return show_status(io, call);
}

void admin_rewrap_kms(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    serve(io, admin, exchange, "rewrap the keys", TAKES_FORCE, rewrap);
}
