/* See rename_round.h. */
#include "rename_round.h"

#include "base/crc.h"
#include "base/mem.h"
#include "run.h"
#include "s3_calls.h"

#include <inttypes.h>

_Noreturn void round_fail(const struct round *round, const char *violation)
{
    const struct call *rival = &round->rival;
    history_print(&round->history, stderr);
    if (round->has_rival)
        fprintf(stderr,
                "  %" PRIu64 " at the new primary: status=%u %s key=%u source=%u offset=%u\n",
                rival->began_ns, rival->status, rival->kind == CALL_RENAME ? "rename" : "append",
                rival->key, rival->source, rival->offset);
    run_fail(round->site->run, "P10: %s round=%u site=%s doubted=%d", violation, round->number,
             round->site->name, round->is_doubted);
}

/* For the caller to free. The number chooses the encryption. */
static char *path_of(const struct round *round, const char *bucket, unsigned key, const char *query)
{
    return mem_format("/%s/%c/%u%s", bucket, 'a' + key, round->number, query);
}

static uint64_t now_ns(const struct round *round)
{
    return sim_now_ns(round->site->run->sim);
}

static struct value value_of(struct slice bytes)
{
    return (struct value){.crc = crc32c_update(0, bytes), .bytes = (uint32_t)bytes.bytes};
}

void round_record(struct round *round, struct call call)
{
    assert(round->history.count < HISTORY_CALLS_MAX);
    round->history.calls[round->history.count++] = call;
    round->unknown_count += call.status == 0;
}

/* --- writes --- */

/* In the version row, inline, packed or in a block. */
static uint32_t draw_bytes(struct run *run)
{
    static const uint32_t sizes[] = {8, 300, 1100, 6000, 17000, 17000};
    return sizes[run_draw(run, sizeof sizes / sizeof sizes[0])] + run_draw(run, 200);
}

static void send_rename(struct io *io, const struct round *round, struct sim_site *site,
                        const struct call *call, struct response *response)
{
    AUTO_STRING target = path_of(round, FILES_BUCKET, call->key, "?renameObject");
    AUTO_STRING source = path_of(round, FILES_BUCKET, call->source, "");
    AUTO_STRING token = mem_format("%u-%u", round->number, call->token);
    s3_send(io, site,
            (struct request){.method = "PUT",
                             .target = target,
                             .headers = {{"x-amz-rename-source", source},
                                         {"x-amz-client-token", token},
                                         {"if-none-match", call->only_if_new ? "*" : NULL}}},
            response);
}

static void send_contents(struct io *io, const struct round *round, struct sim_site *site,
                          struct call *call, struct response *response)
{
    uint32_t bytes = call->kind == CALL_DELETE ? 0 : draw_bytes(site->run);
    uint8_t *body = mem_alloc(bytes + 8);
    body_fill_distinct(body, bytes, sim_draw(site->run->sim, UINT64_MAX));
    call->value = value_of(slice_of(body, bytes));
    AUTO_STRING target = path_of(round, FILES_BUCKET, call->key, "");
    AUTO_STRING offset = call->kind == CALL_APPEND ? mem_format("%u", call->offset) : NULL;
    s3_send(io, site,
            (struct request){.method = call->kind == CALL_DELETE ? "DELETE" : "PUT",
                             .target = target,
                             .body = slice_of(body, bytes),
                             .headers = {{"x-amz-write-offset-bytes", offset}}},
            response);
    mem_free(body);
}

static void note_success(struct round *round, const struct call *call)
{
    uint64_t *totals = round->site->run->totals;
    if (call->kind == CALL_RENAME) {
        round->sizes[call->key] = round->sizes[call->source];
        round->sizes[call->source] = 0;
    } else {
        round->sizes[call->key] = call->offset + call->value.bytes;
    }
    totals[TOTAL_RENAMES] += call->kind == CALL_RENAME;
    totals[TOTAL_APPENDS] += call->kind == CALL_APPEND;
}

bool round_write(struct io *io, struct round *round, struct sim_site *site, struct call *call)
{
    AUTO_VALUE(response) response = {0};
    call->began_ns = now_ns(round);
    if (call->kind == CALL_RENAME)
        send_rename(io, round, site, call, &response);
    else
        send_contents(io, round, site, call, &response);
    call->ended_ns = now_ns(round);
    unsigned status = response.status;
    if (status == 403 || status == 503 || status == 507)
        return false;
    bool is_conditional = call->kind == CALL_RENAME || call->kind == CALL_APPEND;
    if (status / 100 == 4 && !(is_conditional && (status == 400 || status == 404 || status == 412)))
        round_fail(round, "a valid write is rejected");
    call->status = status >= 500 ? 0 : status;
    site->run->totals[TOTAL_UNKNOWN] += call->status == 0;
    if (status / 100 == 2)
        note_success(round, call);
    return true;
}

/* --- reads --- */

/* Returns whether the response is an answer. */
static bool end_read(const struct round *round, const struct response *response, struct call *call)
{
    call->ended_ns = now_ns(round);
    call->status = response->status;
    if (!response_is_ok(response))
        return slice_equal_text(element_of(response_body(response), "Code"), "NoSuchKey");
    call->value = value_of(response_body(response));
    return true;
}

void round_try_read(struct io *io, struct round *round, unsigned key)
{
    struct call call = {.kind = CALL_GET, .key = key, .began_ns = now_ns(round)};
    AUTO_STRING target = path_of(round, FILES_BUCKET, key, "");
    AUTO_VALUE(response) response = {0};
    s3_send(io, round->site, (struct request){.method = "GET", .target = target}, &response);
    if (!end_read(round, &response, &call))
        return;
    round->sizes[key] = call.value.bytes;
    round_record(round, call);
}

static bool has_written(const struct call *call, struct slice contents, uint32_t offset)
{
    if ((call->kind != CALL_PUT && call->kind != CALL_APPEND) || call->status >= 400 ||
        call->offset != offset || call->value.bytes > contents.bytes - offset)
        return false;
    struct value found = value_of(slice_first(slice_skip(contents, offset), call->value.bytes));
    return value_equal(&found, &call->value);
}

static bool consists_of_writes(const struct round *round, struct slice contents)
{
    const struct history *history = &round->history;
    for (uint32_t offset = 0; offset < contents.bytes;) {
        unsigned i = 0;
        while (i < history->count && !has_written(&history->calls[i], contents, offset))
            i++;
        if (i < history->count)
            offset += history->calls[i].value.bytes;
        else if (round->has_rival && has_written(&round->rival, contents, offset))
            offset += round->rival.value.bytes;
        else
            return false;
    }
    return contents.bytes > 0;
}

struct call round_read(struct io *io, const struct round *round, struct sim_site *site,
                       const char *bucket, unsigned key)
{
    struct call call = {.kind = CALL_GET, .key = key, .began_ns = now_ns(round)};
    AUTO_STRING target = path_of(round, bucket, key, "");
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site, (struct request){.method = "GET", .target = target}, &response);
    if (!end_read(round, &response, &call) ||
        (call.status == 200 && !consists_of_writes(round, response_body(&response)))) {
        AUTO_STRING violation =
            mem_format("GET %s at %s gives %u with %u bytes that were not written so", target,
                       site->name, call.status, call.value.bytes);
        round_fail(round, violation);
    }
    return call;
}
