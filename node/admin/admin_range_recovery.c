/* See admin_range_recovery.h. */
#include "admin_range_recovery.h"

#include "admin_json.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/range_recovery.h"
#include "s3/uri.h"

#include <inttypes.h>

struct request {
    uint64_t group;
    bool is_dry_run, accepts_loss;
};

static bool parse_request(const struct exchange *exchange, struct request *request)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct slice target = exchange->head.target;
    struct s3_pair pairs[3];
    uint32_t count = 0;
    if (s3_uri_split_query(slice_skip(target, slice_find(target, '?') + 1), &arena, pairs, 3,
                           &count) != S3_OK)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        bool *flag = slice_equal_text(pairs[i].name, "dry_run")       ? &request->is_dry_run
                     : slice_equal_text(pairs[i].name, "accept_loss") ? &request->accepts_loss
                                                                      : NULL;
        if (flag != NULL && slice_equal_text(pairs[i].value, "true"))
            *flag = true;
        else if (!slice_equal_text(pairs[i].name, "id") ||
                 text_parse_u64(pairs[i].value, UINT64_MAX, &request->group) != OK)
            return false;
    }
    return request->group != 0 && (request->is_dry_run || request->accepts_loss);
}

static void refuse(struct io *io, struct exchange *exchange, uint64_t group, enum err err)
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
         "this host runs no replica of it; use a host that does, or restore a backup"},
        {ERR_STALE, 409,
         "this host's replica has missed a split; use another host, or restore a backup"},
        {ERR_MISMATCH, 409, "another recovery of it has begun meanwhile; see `shale admin ranges`"},
        {ERR_NO_SPACE, 409, "no drive of this host has room for a copy of the replica"},
    };
    size_t i = 0;
    size_t count = sizeof reasons / sizeof reasons[0];
    while (i < count && reasons[i].err != err)
        i++;
    AUTO_STRING text = mem_format("cannot recover range %" PRIu64 ": %s%s", group,
                                  i < count ? reasons[i].reason : err_text(err),
                                  i < count ? "" : "; the command can be repeated");
    admin_respond_error(io, exchange, i < count ? reasons[i].status : 503, text);
}

void admin_recover_range(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    struct meta_client *meta = node_meta_client(admin->node);
    struct meta_group *root = node_meta(admin->node);
    struct request request = {0};
    struct range_survivor survivor;
    uint64_t successor = 0;
    if (!parse_request(exchange, &request)) {
        admin_respond_error(io, exchange, 400,
                            "cannot recover a range: specify its id, and either dry_run=true or "
                            "accept_loss=true");
        return;
    }
    enum err err = request.group == META_ROOT_GROUP ? ERR_INVALID
                   : request.is_dry_run
                       ? meta_range_check_recovery(io, meta, root, request.group, &survivor)
                       : meta_range_recover(io, meta, root, request.group, &survivor, &successor);
    if (err != OK) {
        refuse(io, exchange, request.group, err);
        return;
    }
    admin_respond_json(
        io, exchange, 200,
        json_pack("{s:o, s:o, s:o, s:b, s:o}", "id", admin_json_number(request.group), "last_term",
                  admin_json_number(survivor.last.term), "last_index",
                  admin_json_number(survivor.last.index), "dry_run", (int)request.is_dry_run,
                  "successor", successor != 0 ? admin_json_number(successor) : json_null()));
}
