/* GET /review/keys. A key is unused only if the records cover the whole period. */
#include "admin_json.h"
#include "admin_keys.h"
#include "admin_scope.h"
#include "base/compare.h"
#include "gateway/key_uses.h"
#include "node/metering.h"
#include "runtime/deadline.h"
#include "s3/date.h"
#include "s3/json_fields.h"

#define ACTION "list the unused keys"
#define DAY_MS UINT64_C(86400000)
#define STORE_NS (10 * IO_NS_PER_S)
enum { DAYS_DEFAULT = 90, EXAMINED_MAX = 2000 };

/* 0: the key has no such time. */
static uint64_t time_of(const json_t *key, const char *field)
{
    uint64_t ms = 0;
    return s3_date_parse_extended(text_slice_of(key, field), &ms) ? ms : 0;
}

/* The latest time at which the key may have been used or created. */
static uint64_t idle_since_ms(const json_t *key, uint64_t recorded_since_ms)
{
    uint64_t used_ms = time_of(key, "last_used");
    return MAX(MAX(time_of(key, "created"), recorded_since_ms),
               used_ms != 0 ? used_ms + KEY_USE_PRECISION_MS : 0);
}

static json_t *describe(const json_t *key)
{
    return json_pack("{s:O, s:O, s:O?, s:O?, s:b}", "access_key",
                     json_object_get(key, "access_key"), "user", json_object_get(key, "user"),
                     "created", json_object_get(key, "created"), "last_used",
                     json_object_get(key, "last_used"), "disabled", flag_of(key, "disabled"));
}

struct admin_result admin_review_keys(struct io *io, const struct admin_call *call)
{
    struct slice after = admin_query_text(call->query, "after");
    uint64_t days = admin_query_text(call->query, "days").data != NULL
                        ? admin_query_number(call->query, "days")
                        : DAYS_DEFAULT;
    if (after.bytes > META_ACCESS_NAME_BYTES_MAX)
        return admin_failure(400, ACTION, "?after= is too long for an access key");
    /* A use that stays in memory is unknown, so nothing may be called unused. */
    enum err err = WITH_TIMEOUT(io, STORE_NS, metering_store_everywhere(io, call->node));
    AUTO_VALUE(key_uses) uses = {0};
    json_auto_t *keys = json_array();
    if (err == ERR_NO_SPACE)
        return admin_failure(503, ACTION, "the drives are full, so uses are not recorded");
    if (err == OK || err == ERR_UNSUPPORTED)
        err = key_uses_load(io, call->meta, &uses);
    if (err == OK && uses.since_ms != 0)
        err = admin_keys_add_with(io, call->meta, admin_account(call), slice_of(NULL, 0), after,
                                  EXAMINED_MAX, &uses, keys);
    if (err != OK)
        return admin_failure_of(ACTION, err);
    json_t *unused = json_array();
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        if (idle_since_ms(key, uses.since_ms) + days * DAY_MS <= io_wall_ms(io))
            (void)json_array_append_new(unused, describe(key));
    }
    return admin_ok(
        json_pack("{s:o, s:o?, s:O?}", "keys", unused, "recorded_since",
                  uses.since_ms != 0 ? admin_json_time(uses.since_ms) : NULL, "next",
                  json_object_get(json_array_get(keys, EXAMINED_MAX - 1), "access_key")));
}
