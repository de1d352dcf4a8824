/* The forced recovery of a key range for the operator. */
#include "admin_call.h"

#include "admin_json.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/range_recovery.h"

#include <inttypes.h>

enum { ERRORS_BYTES_MAX = 256 * META_RANGES_MAX };

struct request {
    struct range_order orders[META_RANGES_MAX];
    uint32_t count;
    bool is_dry_run, accepts_loss, abandons;
};

/* Numbers that are separated by commas. Repetitions are dropped. */
static bool parse_ids(struct slice text, struct request *request)
{
    for (;;) {
        size_t end = slice_find(text, ',');
        uint64_t id = 0;
        if (text_parse_u64(slice_first(text, end), UINT64_MAX, &id) != OK || id == 0 ||
            request->count == META_RANGES_MAX)
            return false;
        uint32_t at = 0;
        while (at < request->count && request->orders[at].group != id)
            at++;
        request->orders[at].group = id;
        request->count += at == request->count;
        if (end >= text.bytes)
            return true;
        text = slice_skip(text, end + 1);
    }
}

static bool parse_request(const struct admin_call *call, struct request *request)
{
    request->is_dry_run = admin_query_switch(call->query, "dry_run");
    request->accepts_loss = admin_query_switch(call->query, "accept_loss");
    request->abandons = admin_query_switch(call->query, "abandon");
    if (!parse_ids(admin_query_text(call->query, "id"), request))
        return false;
    for (uint32_t i = 0; i < request->count; i++)
        request->orders[i].kind = request->abandons ? RANGE_FROM_NOTHING : RANGE_FROM_REPLICA;
    return request->count > 0 && (request->is_dry_run || request->accepts_loss);
}

/* The caller frees the text. */
static char *explain(uint64_t group, enum err err, unsigned *out_status)
{
    static const struct {
        enum err err;
        unsigned status;
        const char *reason;
    } reasons[] = {
        {ERR_INVALID, 409, "it is the root; stop the server and run `shale meta recover`"},
        {ERR_NOT_FOUND, 404, "it does not exist; see `shale admin ranges`"},
        {ERR_EXISTS, 409, "it is available, so there is nothing to recover"},
        {ERR_PRECONDITION, 409,
         "this host runs no replica with its keys; use a host that does, or `shale recover`"},
        {ERR_MISMATCH, 409, "another recovery of it has begun meanwhile; see `shale admin ranges`"},
        {ERR_NO_SPACE, 409, "no drive of this host has room for a copy of the replica"},
    };
    size_t i = 0;
    size_t count = sizeof reasons / sizeof reasons[0];
    while (i < count && reasons[i].err != err)
        i++;
    *out_status = i < count ? reasons[i].status : 503;
    return mem_format("cannot recover range %" PRIu64 ": %s%s", group,
                      i < count ? reasons[i].reason : err_text(err),
                      i < count ? "" : "; the command can be repeated");
}

static json_t *describe(const struct range_order *order, bool is_dry_run)
{
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:b, s:o}", "id", admin_json_number(order->group), "source",
        order->source_group != 0 ? admin_json_number(order->source_group) : json_null(),
        "last_term", admin_json_number(order->last.term), "last_index",
        admin_json_number(order->last.index), "dry_run", (int)is_dry_run, "successor",
        order->successor != 0 ? admin_json_number(order->successor) : json_null());
}

/* The first range that succeeded is the answer, and carries the others. */
static struct admin_result respond(const struct request *request, uint32_t named_count)
{
    json_t *answer = NULL;
    json_t *others = json_array();
    AUTO_VALUE(bytes) errors = {.max = ERRORS_BYTES_MAX};
    unsigned status = 0;
    for (uint32_t i = 0; i < request->count; i++) {
        const struct range_order *order = &request->orders[i];
        if (order->err == OK && answer == NULL) {
            answer = describe(order, request->is_dry_run);
        } else if (order->err == OK) {
            json_array_append_new(others, describe(order, request->is_dry_run));
        } else if (order->err != ERR_EXISTS || i < named_count) {
            AUTO_STRING line = explain(order->group, order->err, &status);
            bytes_append_format(&errors, "%s%s", errors.bytes > 0 ? "\n" : "", line);
        }
    }
    bytes_append_byte(&errors, 0);
    assert(!errors.overflow);
    if (answer == NULL) {
        json_decref(others);
        return admin_error(status, (const char *)errors.data);
    }
    json_object_set_new(answer, "others", others);
    if (status != 0)
        json_object_set_new(answer, "failures", json_string((const char *)errors.data));
    return admin_ok(answer);
}

static void carry_out(struct io *io, struct node *node, struct request *request)
{
    struct meta_client *meta = node_meta_client(node);
    if (request->is_dry_run) { /* each order has its result */
        (void)meta_ranges_check_recovery(io, meta, node_meta(node), request->orders,
                                         request->count);
        return;
    }
    uint64_t former_ns = io_set_deadline(io, 0);
    enum err err =
        meta_ranges_recover_with_parts(io, meta, node_meta(node), request->orders, &request->count);
    (void)io_set_deadline(io, former_ns);
    for (uint32_t i = 0; i < request->count; i++) {
        struct range_order *order = &request->orders[i];
        if (order->err == OK && order->successor == 0)
            order->err = err;
    }
}

struct admin_result admin_recover_range(struct io *io, const struct admin_call *call)
{
    AUTO_FREE struct request *request = mem_new(struct request);
    struct admin_result result;
    if (parse_request(call, request)) {
        uint32_t named_count = request->count;
        carry_out(io, call->node, request);
        result = respond(request, named_count);
    } else {
        result =
            admin_error(400, "cannot recover a range: specify its id, and either dry_run=true or "
                             "accept_loss=true");
    }
    return result;
}
