/* The commands of `shale admin hosts` that concern stops. */
#include "admin_handlers.h"

#include "admin_columns.h"
#include "base/duration.h"
#include "base/mem.h"
#include "meta/planned_stops.h"
#include "s3/json_fields.h"

#include <inttypes.h>

enum {
    /* The pause grows by a twentieth of the wait, since each check asks all hosts. */
    POLL_MS = 1000,
    POLL_MS_MAX = 20000,
    POLL_GROWTH = 20,
    OUTAGE_S_MAX = 60, /* of the server while a command waits: an election or a restart */
    /* For load balancers to drop the host, and for hosts that terminate with it to notice. */
    LINGER_MS = 3000,
};

static char *join_hosts(const struct admin_run *run)
{
    AUTO_VALUE(bytes) hosts = {.max = SIZE_MAX};
    for (unsigned i = 2; i < run->word_count; i++)
        bytes_append_format(&hosts, "%s%s", i > 2 ? "," : "", run->words[i]);
    return slice_to_text(bytes_slice(&hosts));
}

static void print_reasons(const json_t *verdict, const char *heading, FILE *out)
{
    const json_t *reasons = json_object_get(verdict, "reasons");
    fputs(heading, out);
    for (size_t i = 0; i < json_array_size(reasons); i++) {
        fputs("  ", out);
        admin_print_text(out, text_of(json_array_get(reasons, i), "message"));
        fputc('\n', out);
    }
}

static int show_verdict(const json_t *verdict, FILE *out)
{
    bool can_stop = flag_of(verdict, "can_stop");
    print_reasons(verdict, can_stop ? "safe to stop\n" : "not safe to stop:\n", out);
    return can_stop ? 0 : ADMIN_CARE;
}

static int show_announced(const json_t *verdict, FILE *out)
{
    if (!flag_of(verdict, "can_stop"))
        return show_verdict(verdict, out);
    fputs("the stop is announced\n", out);
    return 0;
}

/* NULL: the server has given none. *out_status is 0 without a response. */
static json_t *try_verdict(struct admin_run *run, const char *method, const char *target,
                           unsigned *out_status)
{
    AUTO_VALUE(bytes) text = {.max = ADMIN_ANSWER_BYTES_MAX};
    struct http_result result;
    enum err err = admin_call(run, method, target, &text, &result);
    *out_status = err == OK ? result.status : 0;
    if (err != OK || (result.status != 200 && result.status != 412))
        return NULL;
    return json_loadb((const char *)text.data, text.bytes, 0, NULL);
}

static uint64_t pause_ms_after(const struct admin_run *run, uint64_t waited_ms)
{
    uint64_t pause_ms = POLL_MS + waited_ms / POLL_GROWTH;
    if (run->timeout_s != 0 && waited_ms + pause_ms > run->timeout_s * UINT64_C(1000))
        pause_ms = run->timeout_s * UINT64_C(1000) - waited_ms;
    return pause_ms < POLL_MS_MAX ? pause_ms : POLL_MS_MAX;
}

/* With --wait, ask until the verdict is yes. `awaits_start`: even if the first response is 503. */
static int ask_verdict(struct admin_run *run, const char *method, const char *target,
                       admin_show_fn *show, bool awaits_start)
{
    uint64_t begun_ns = io_now_ns(run->io), answered_ns = begun_ns;
    json_t *printed = NULL, *verdict = NULL;
    for (bool is_first = true;; is_first = false) {
        unsigned status = 0;
        verdict = try_verdict(run, method, target, &status);
        uint64_t now_ns = io_now_ns(run->io);
        answered_ns = verdict != NULL ? now_ns : answered_ns;
        bool may_pass = status == 503 ? !is_first || awaits_start : status == 0 && !is_first;
        bool is_late = (run->timeout_s != 0 && now_ns - begun_ns >= run->timeout_s * IO_NS_PER_S) ||
                       now_ns - answered_ns >= OUTAGE_S_MAX * IO_NS_PER_S;
        if (!run->wait || is_late || (verdict != NULL ? flag_of(verdict, "can_stop") : !may_pass))
            break;
        if (verdict != NULL && !json_equal(verdict, printed)) {
            print_reasons(verdict, "waiting:\n", stderr);
            json_decref(printed);
            printed = json_incref(verdict);
        }
        if (io_sleep_ms(run->io, pause_ms_after(run, (now_ns - begun_ns) / IO_NS_PER_MS)) != OK)
            break;
        json_decref(verdict);
    }
    json_decref(printed);
    /* The requests are idempotent, and this one prints its error. */
    int status = verdict == NULL ? admin_ask(run, method, target, &verdict) : 0;
    return status != 0 ? status : admin_show(run, verdict, show);
}

int admin_can_stop_command(struct admin_run *run)
{
    AUTO_STRING hosts = join_hosts(run);
    AUTO_STRING target = ADMIN_URL("/hosts/can-stop", "hosts", hosts);
    return ask_verdict(run, "GET", target, show_verdict, true);
}

int admin_announce_stop_command(struct admin_run *run)
{
    uint64_t seconds = 0;
    if (run->stop_for == NULL || duration_parse(run->stop_for, &seconds) != OK ||
        seconds > PLANNED_STOP_S_MAX) {
        run->usage_error =
            "cannot announce the stop: --for needs a duration from 1s to 24h, such as 30m";
        return ADMIN_USAGE;
    }
    AUTO_STRING hosts = join_hosts(run);
    AUTO_STRING length = mem_format("%" PRIu64, seconds);
    AUTO_STRING target = ADMIN_URL("/hosts/announce-stop", "hosts", hosts, "seconds", length,
                                   "force", admin_switch(run->force));
    return ask_verdict(run, "POST", target, show_announced, true);
}

/* A host that does not serve is not held, so that a broken cluster can be restarted. */
int admin_pre_stop_command(struct admin_run *run)
{
    run->wait = true;
    int status = ask_verdict(run, "POST", "/hosts/pre-stop", show_verdict, false);
    return status == 0 && io_sleep_ms(run->io, LINGER_MS) != OK ? ADMIN_CARE : status;
}

static void cell_stop_state(struct table *table, const json_t *until)
{
    table_add(table, json_string_length(until) > 0 ? "announced" : "waiting");
}

int admin_show_stops(const json_t *answer, FILE *out)
{
    static const struct column columns[] = {
        {"HOST", "address", cell_text},
        {"STATE", "until", cell_stop_state},
        {"UNTIL", "until", cell_text_or_dash},
        {0},
    };
    const json_t *stops = json_object_get(answer, "stops");
    if (json_array_size(stops) == 0)
        fputs("no stop is planned\n", out);
    else
        columns_print(columns, stops, out);
    return 0;
}

int admin_cancel_stop_command(struct admin_run *run)
{
    AUTO_STRING hosts = join_hosts(run);
    AUTO_STRING target = ADMIN_URL("/hosts/cancel-stop", "hosts", hosts);
    return admin_post(run, target, admin_show_stops);
}
