/* `shale admin backup`. */
#include "admin_handlers.h"

#include "backup_secrets.h"
#include "base/choice.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3/json_fields.h"
#include "table.h"

#include <inttypes.h>

enum { POLL_MS_MIN = 50, POLL_MS_MAX = 1000, UNSTARTED_S_MAX = 180, BODY_BYTES_MAX = 16 << 10 };

/* --- output --- */

/* Prints nothing if the field is not a string. */
static void print_field(FILE *out, const char *lead, const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    if (text == NULL)
        return;
    fputs(lead, out);
    admin_print_text(out, text);
}

static void print_schedule(FILE *out, const json_t *schedule)
{
    uint64_t seconds = number_of(schedule, "interval_seconds");
    print_field(out, "destination: ", schedule, "destination");
    if (seconds == 0)
        fputs("\nschedule:    on request", out);
    else
        fprintf(out, "\nschedule:    every %s", duration_format(seconds).text);
    fprintf(out, ", keeping %" PRIu64 "\n", number_of(schedule, "keep"));
}

static void print_last(FILE *out, const json_t *last)
{
    char size[TABLE_SIZE_BYTES];
    if (!json_is_object(last)) {
        fputs("last backup: none\n", out);
        return;
    }
    print_field(out, "last backup: ", last, "name");
    fprintf(out, ", %s", table_size(number_of(last, "bytes"), size));
    print_field(out, ", taken ", last, "time");
    print_field(out, " by ", last, "host");
    fputc('\n', out);
    if (!json_is_true(json_object_get(last, "protected")))
        fputs("warning:     objects deleted since were reclaimed, and cannot be restored from it\n",
              out);
}

static void print_failure(FILE *out, const json_t *failure)
{
    uint64_t count = number_of(failure, "count");
    if (count == 0)
        fputs("warning:     old backups were not removed", out);
    else
        fprintf(out, "failed:      %" PRIu64 " time%s", count, count == 1 ? "" : "s");
    print_field(out, ", last at ", failure, "time");
    print_field(out, " on ", failure, "host");
    print_field(out, ": ", failure, "cause");
    fputc('\n', out);
}

static void print_restore(FILE *out, const json_t *restore)
{
    print_field(out, "restored:    from the backup of ", restore, "backup_time");
    fputs("; no backup is removed until you run `shale admin recovery accept`\n", out);
    if (!json_is_true(json_object_get(restore, "newer_catalog")))
        return;
    fputs("warning:     the restore used an outdated catalog, so moved data may be unreadable; do "
          "not accept it, but repeat it",
          out);
    print_field(out, " on ", restore, "newer_catalog_host");
    fputc('\n', out);
}

static int show(const json_t *answer, FILE *out)
{
    char size[TABLE_SIZE_BYTES];
    if (json_is_object(json_object_get(answer, "schedule"))) {
        print_schedule(out, json_object_get(answer, "schedule"));
        print_last(out, json_object_get(answer, "last"));
        fprintf(out, "held:        %s of deleted data, until the next backup\n",
                table_size(number_of(answer, "held_bytes"), size));
    } else {
        fputs("the metadata is not backed up; see `shale admin backup schedule`\n", out);
    }
    const json_t *running = json_object_get(answer, "running");
    if (json_is_object(running)) {
        print_field(out, "running:     since ", running, "time");
        print_field(out, " on ", running, "host");
        fputc('\n', out);
    }
    if (json_is_true(json_object_get(answer, "overdue")))
        fputs("overdue:     no backup has completed for two intervals\n", out);
    if (json_is_object(json_object_get(answer, "failure")))
        print_failure(out, json_object_get(answer, "failure"));
    if (json_is_object(json_object_get(answer, "restore")))
        print_restore(out, json_object_get(answer, "restore"));
    return json_is_true(json_object_get(answer, "needs_attention")) ? ADMIN_CARE : 0;
}

static int show_list(const json_t *answer, FILE *out)
{
    const json_t *backups = json_object_get(answer, "backups");
    if (json_array_size(backups) == 0)
        fputs("there are no backups\n", out);
    for (size_t i = 0; i < json_array_size(backups); i++) {
        print_field(out, "", json_array_get(backups, i), "time");
        print_field(out, "  ", json_array_get(backups, i), "name");
        fputc('\n', out);
    }
    return 0;
}

/* --- commands --- */

/* Wait for the run that serves `request`; 0: for the first one under a new schedule. */
static int await_run(struct admin_run *run, uint64_t request)
{
    uint64_t running_ns = io_now_ns(run->io);
    for (uint64_t wait_ms = POLL_MS_MIN;; wait_ms += wait_ms < POLL_MS_MAX ? POLL_MS_MIN : 0) {
        json_t *answer = NULL;
        int status = admin_ask(run, "GET", "/backup", &answer);
        if (status != 0)
            return status;
        bool has_ended = json_is_object(json_object_get(answer, "last")) ||
                         json_is_object(json_object_get(answer, "failure"));
        if (has_ended && number_of(answer, "served") >= request)
            return admin_show(run, answer, show);
        if (json_is_object(json_object_get(answer, "running")))
            running_ns = io_now_ns(run->io);
        bool is_configured = json_is_object(json_object_get(answer, "schedule"));
        json_decref(answer);
        if (!is_configured || io_now_ns(run->io) - running_ns > UNSTARTED_S_MAX * IO_NS_PER_S) {
            fprintf(stderr, "shale: cannot take a backup: %s\n",
                    is_configured ? "no host has started it; see the logs of the hosts"
                                  : "backups were disabled meanwhile");
            return ADMIN_CARE;
        }
        if (io_sleep_ms(run->io, wait_ms) != OK)
            return ADMIN_CARE;
    }
}

static int run_now(struct admin_run *run)
{
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", "/backup/now", &answer);
    uint64_t request = number_of(answer, "request");
    json_decref(answer);
    return status != 0 ? status : await_run(run, request);
}

static bool parse_interval(const char *word, uint64_t *out_seconds)
{
    *out_seconds = 0;
    if (choice_is(word, "manual") || duration_parse(word, out_seconds) == OK)
        return true;
    fputs("shale: cannot set the interval: specify one such as 15m, 6h or 1d, or manual\n", stderr);
    return false;
}

static bool add_text(json_t *body, const char *name, const char *text)
{
    if (text[0] == '\0' || json_object_set_new(body, name, json_string(text)) == 0)
        return true;
    fprintf(stderr, "shale: cannot use the %s: it is not valid UTF-8\n", name);
    return false;
}

static bool fill_schedule(const struct admin_run *run, json_t *body)
{
    AUTO_VALUE(backup_access) secrets = {0};
    const struct backup_destination *to = &secrets.destination;
    uint64_t number = 0;
    if (run->word_count > 3) {
        if (!parse_interval(run->words[3], &number))
            return false;
        (void)json_object_set_new(body, "interval_seconds", json_integer((json_int_t)number));
    }
    if (run->word_count > 4) {
        if (text_parse_u64(slice_of_text(run->words[4]), UINT32_MAX, &number) != OK) {
            fputs("shale: cannot set the number of backups to keep: specify a whole number\n",
                  stderr);
            return false;
        }
        (void)json_object_set_new(body, "keep", json_integer((json_int_t)number));
    }
    return backup_secrets_load(run->words[2], &secrets) &&
           add_text(body, "destination", to->location) &&
           add_text(body, "passphrase", secrets.passphrase) &&
           add_text(body, "access_key", to->access_key) &&
           add_text(body, "secret_key", to->secret_key) && add_text(body, "region", to->region) &&
           add_text(body, "ca", to->ca_path) && add_text(body, "session_token", to->session_token);
}

static int run_schedule(struct admin_run *run)
{
    json_t *body = json_object();
    json_t *answer = NULL;
    char text[BODY_BYTES_MAX];
    run->usage_reported = !fill_schedule(run, body);
    size_t bytes = run->usage_reported ? 0 : json_dumpb(body, text, sizeof text, JSON_COMPACT);
    json_decref(body);
    if (bytes == 0 || bytes > sizeof text)
        return ADMIN_USAGE;
    run->body = slice_of(text, bytes);
    int status = admin_ask(run, "POST", "/backup/schedule", &answer);
    run->body = slice_of(NULL, 0);
    json_decref(answer);
    return status != 0 ? status : await_run(run, 0);
}

int admin_backup(struct admin_run *run)
{
    const char *word = run->word_count > 1 ? run->words[1] : "status";
    if (strcmp(word, "now") == 0)
        return run_now(run);
    if (strcmp(word, "schedule") == 0)
        return run_schedule(run);
    if (strcmp(word, "list") == 0)
        return admin_get(run, "/backup/list", show_list);
    if (strcmp(word, "disable") != 0)
        return admin_get(run, "/backup", show);
    return admin_post(run, "/backup/disable", show);
}
