/* See recover_tails.h. */
#include "recover_tails.h"

#include "base/array.h"
#include "base/mem.h"
#include "recover_message.h"

#include <inttypes.h>

void recover_tails_deinit(struct recover_tails *tails)
{
    for (uint32_t i = 0; i < tails->count; i++)
        log_tail_deinit(&tails->of[i].tail);
    mem_free(tails->of);
    *tails = (struct recover_tails){0};
}

static enum err check_staged(struct recover_tails *tails, const struct recover_request *request)
{
    if (request->staged_bytes == 0)
        recover_tails_deinit(tails);
    if (request->staged_bytes != tails->bytes)
        return FAIL(ERR_STALE, "other log entries are staged bytes=%" PRIu64, tails->bytes);
    return OK;
}

enum err recover_tails_stage(struct recover_tails *tails, const struct recover_request *request)
{
    TRY(check_staged(tails, request));
    bool is_first = tails->count == 0 || tails->of[tails->count - 1].group != request->group;
    if (request->records.bytes > LOG_TAIL_BYTES_MAX - tails->bytes ||
        (is_first && tails->count == META_RANGES_MAX))
        return FAIL(ERR_LIMIT, "too many log entries are staged bytes=%" PRIu64, tails->bytes);
    if (is_first) {
        ARRAY_RESIZE(tails->of, ++tails->count);
        tails->of[tails->count - 1].group = request->group;
        log_tail_init(&tails->of[tails->count - 1].tail, request->replica_id, request->stored);
    }
    TRY(log_tail_append(&tails->of[tails->count - 1].tail, request->records));
    tails->bytes += request->records.bytes;
    return OK;
}

enum err recover_tails_take(struct recover_tails *tails, struct recover_request *request)
{
    TRY(check_staged(tails, request));
    recover_tails_deinit(&request->tails);
    request->tails = *tails;
    *tails = (struct recover_tails){0};
    return OK;
}

const struct log_tail *recover_tails_find(const struct recover_tails *tails, uint64_t group)
{
    for (uint32_t i = 0; i < tails->count; i++) {
        if (tails->of[i].group == group)
            return &tails->of[i].tail;
    }
    return NULL;
}
