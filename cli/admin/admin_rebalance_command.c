/* `shale admin rebalance`. */
#include "admin_handlers.h"

#include "admin_columns.h"
#include "base/choice.h"
#include "base/mem.h"
#include "base/size.h"
#include "base/text.h"
#include "s3/json_fields.h"

#include <inttypes.h>
#include <string.h>

enum { POLL_MS = 500, REPORT_S = 10 };

/* --- output --- */

static bool is_in_state(const json_t *answer, const char *state)
{
    return strcmp(text_of(answer, "state"), state) == 0;
}

static void print_line(const json_t *answer, FILE *out)
{
    char text[TABLE_SIZE_BYTES];
    bool paused = json_is_true(json_object_get(answer, "paused"));
    admin_print_text(out, text_of(answer, "state"));
    if (is_in_state(answer, "idle"))
        fputs(": nothing to move", out);
    else
        fprintf(out, ": %s to write", table_size(number_of(answer, "bytes_left"), text));
    if (number_of(answer, "bytes_per_second") > 0)
        fprintf(out, " at %s/s", table_size(number_of(answer, "bytes_per_second"), text));
    if (number_of(answer, "seconds_left") > 0)
        fprintf(out, ", about %s remaining",
                table_duration(number_of(answer, "seconds_left"), text));
    if (is_in_state(answer, "waiting"))
        fprintf(out, ", starting in %s", table_duration(number_of(answer, "wait_seconds"), text));
    if (paused)
        fprintf(out, "; %srun `shale admin rebalance resume` to continue",
                is_in_state(answer, "paused") ? "" : "paused except for rebuilds; ");
    if (text_of(answer, "blocked")[0] != '\0') {
        fputs("; ", out);
        admin_print_text(out, text_of(answer, "blocked"));
    }
    fputc('\n', out);
}

void admin_rebalance_summarize(const json_t *answer, FILE *out)
{
    if (answer == NULL ||
        (is_in_state(answer, "idle") && !json_is_true(json_object_get(answer, "paused"))))
        return;
    fputs("moves   ", out);
    print_line(answer, out);
}

static int show_line(const json_t *answer, FILE *out)
{
    print_line(answer, out);
    return is_in_state(answer, "idle") ? 0 : ADMIN_CARE;
}

static int show_limit(const json_t *answer, FILE *out)
{
    char size[TABLE_SIZE_BYTES];
    uint64_t limit = number_of(answer, "limit_bytes_per_second");
    if (limit == 0)
        fputs("rate limit: none\n", out);
    else
        fprintf(out, "rate limit: %s/s for the whole cluster\n", table_size(limit, size));
    return 0;
}

static int show_repair_share(const json_t *answer, FILE *out)
{
    uint64_t percent = number_of(answer, "repair_share_percent");
    if (percent == 0)
        fputs("repair share: automatic\n", out);
    else
        fprintf(out, "repair share: at least %" PRIu64 "%% of the time\n", percent);
    return 0;
}

static int show_pause(const json_t *answer, FILE *out)
{
    fputs(json_is_true(json_object_get(answer, "paused"))
              ? "rebalancing is paused; lost shards are still rebuilt\n"
              : "rebalancing is resumed\n",
          out);
    return 0;
}

static void print_remaining(const json_t *remaining, FILE *out)
{
    static const struct column columns[] = {
        {"REASON", "reason", cell_text},
        {"PLACEMENT GROUPS", "volumes", cell_number},
        {"SIZE", "bytes", cell_size},
        {0},
    };
    json_auto_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(remaining); i++) {
        if (number_of(json_array_get(remaining, i), "volumes") > 0)
            (void)json_array_append(rows, json_array_get(remaining, i)); /* only memory */
    }
    if (json_array_size(rows) == 0)
        return;
    fputc('\n', out);
    columns_print(columns, rows, out);
}

static void cell_state_and_error(struct table *table, const json_t *job)
{
    const char *error = text_of(job, "error");
    table_add(table, "%s%s%s", text_of(job, "state"), error[0] != '\0' ? ": " : "", error);
}

static void print_jobs(const json_t *jobs, FILE *out)
{
    static const struct column columns[] = {
        {"PLACEMENT GROUP", "volume", cell_number}, {"JOB", "kind", cell_text},
        {"HOST", "address", cell_text_or_dash},     {"WRITTEN", "bytes_written", cell_size},
        {"STATE", NULL, cell_state_and_error},      {0},
    };
    if (json_array_size(jobs) == 0)
        return;
    fputc('\n', out);
    columns_print(columns, jobs, out);
}

static int show_all(const json_t *answer, FILE *out)
{
    int status = show_line(answer, out);
    (void)show_limit(answer, out);        /* always 0 */
    (void)show_repair_share(answer, out); /* likewise */
    print_remaining(json_object_get(answer, "remaining"), out);
    print_jobs(json_object_get(answer, "jobs"), out);
    return status;
}

/* --- commands --- */

int admin_rebalance_status(struct admin_run *run)
{
    return admin_get(run, "/rebalance", show_all);
}

static int post(struct admin_run *run, const char *target, admin_show_fn *fn)
{
    return admin_post(run, target, fn);
}

int admin_rebalance_pause(struct admin_run *run)
{
    AUTO_STRING target = mem_format("/rebalance/%s", run->words[1]);
    return post(run, target, show_pause);
}

int admin_rebalance_limit(struct admin_run *run)
{
    const char *word = run->words[2];
    if (choice_is_none(word))
        return post(run, "/rebalance/limit?bytes_per_second=none", show_limit);
    uint64_t limit = 0;
    if (size_parse_rate(word, &limit) != OK || limit == 0) {
        run->usage_error = "cannot set the rate limit: specify a positive size per second such as "
                           "50MiB or 1GB, or off";
        return ADMIN_USAGE;
    }
    AUTO_STRING target = mem_format("/rebalance/limit?bytes_per_second=%" PRIu64, limit);
    return post(run, target, show_limit);
}

int admin_rebalance_repair_share(struct admin_run *run)
{
    const char *word = run->words[2];
    if (strcmp(word, "auto") == 0)
        return post(run, "/rebalance/repair-share?percent=auto", show_repair_share);
    struct slice text = slice_of_text(word);
    if (text.bytes > 0 && word[text.bytes - 1] == '%')
        text.bytes--;
    uint64_t percent = 0;
    if (text_parse_u64(text, 100, &percent) != OK || percent < 10) {
        run->usage_error =
            "cannot set the repair share: specify a percentage from 10 to 100, or auto";
        return ADMIN_USAGE;
    }
    AUTO_STRING target = mem_format("/rebalance/repair-share?percent=%" PRIu64, percent);
    return post(run, target, show_repair_share);
}

/* Restarts and elections are waited out, but a wrong address or password is not. */
static bool may_pass(unsigned http_status, bool was_reached)
{
    return http_status == 503 || (http_status == 0 && was_reached);
}

/* Returns 0 once nothing remains to be moved, and ADMIN_CARE after run->timeout_s. */
int admin_rebalance_wait(struct admin_run *run)
{
    uint64_t begun_ns = io_now_ns(run->io);
    uint64_t report_ns = begun_ns;
    for (bool was_reached = false;; was_reached = true) {
        unsigned http_status = 0;
        json_t *answer = admin_try_get(run, "/rebalance", &http_status);
        uint64_t now_ns = io_now_ns(run->io);
        bool is_late = run->timeout_s != 0 && now_ns - begun_ns >= run->timeout_s * IO_NS_PER_S;
        if (answer != NULL && is_in_state(answer, "idle"))
            return admin_show(run, answer, show_line);
        if (is_late || (answer == NULL && !may_pass(http_status, was_reached))) {
            /* Without a response, ask once more to print the reason. */
            int status = answer != NULL ? admin_show(run, answer, show_line)
                                        : admin_get(run, "/rebalance", show_line);
            if (status != 0 && is_late)
                fprintf(stderr, "shale: the rebalance did not finish within %" PRIu32 " s\n",
                        run->timeout_s);
            return status;
        }
        if (answer != NULL && !run->json && now_ns >= report_ns) {
            print_line(answer, stdout);
            (void)fflush(stdout); /* a reader that left is found at the end */
            report_ns = now_ns + REPORT_S * IO_NS_PER_S;
        }
        json_decref(answer);
        if (io_sleep_ms(run->io, POLL_MS) != OK)
            return ADMIN_CARE;
    }
}
