/* See admin_show_health.h. */
#include "admin_show_health.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "s3/json_fields.h"
#include "s3/uri.h"
#include <string.h>

static int count_of(const json_t *assessment, const char *field, const char *domain)
{
    return (int)json_integer_value(json_object_get(json_object_get(assessment, field), domain));
}

/* "2 drives or 1 host"; what cannot fail is left out. */
static void print_failures(const json_t *assessment, const char *field, FILE *out)
{
    int drives = count_of(assessment, field, "drives");
    int hosts = count_of(assessment, field, "hosts");
    int zones = count_of(assessment, field, "zones");
    fprintf(out, "%d drive%s", drives, drives == 1 ? "" : "s");
    if (hosts > 0)
        fprintf(out, " or %d host%s", hosts, hosts == 1 ? "" : "s");
    if (zones > 0 && count_of(assessment, "target", "zones") > 0)
        fprintf(out, " or %d zone%s", zones, zones == 1 ? "" : "s");
}

int admin_show_assessment(const json_t *assessment, FILE *out)
{
    const char *state = text_of(assessment, "state");
    bool ok = strcmp(state, "ok") == 0;
    bool serves = ok || strcmp(state, "below_target") == 0;
    if (serves && count_of(assessment, "tolerates", "drives") == 0) {
        fputs(ok ? "no redundancy: tolerates no drive failure"
                 : "BELOW TARGET: tolerates no further failure",
              out);
    } else if (serves) {
        fputs(ok ? "tolerates the loss of " : "BELOW TARGET: tolerates the loss of ", out);
        print_failures(assessment, "tolerates", out);
    } else {
        fputs(strcmp(state, "unavailable") == 0 ? "UNAVAILABLE: too many failures" : "UNKNOWN",
              out);
    }
    if (!ok && count_of(assessment, "target", "drives") > 0) {
        fputs("; the target is ", out);
        print_failures(assessment, "target", out);
    }
    fputc('\n', out);
    return ok ? 0 : ADMIN_CARE;
}

void admin_show_next_step(const json_t *assessment, const char *label, FILE *out)
{
    const char *step = text_of(assessment, "next_step");
    if (step[0] == '\0')
        return;
    fputs(label, out);
    admin_print_text(out, step);
    fputc('\n', out);
}

/* --- affected objects --- */

/* Columns have fixed widths and the name comes last, so that pages can be printed as they come. */
static void print_object(const json_t *object, bool is_first)
{
    if (is_first)
        printf("%-12s  %6s  %5s  %-16s  %s\n", "STATE", "DRIVES", "HOSTS", "VERSION", "OBJECT");
    printf("%-12.12s  %6d  %5d  %-16.16s  ", text_of(object, "state"),
           count_of(object, "tolerates", "drives"), count_of(object, "tolerates", "hosts"),
           json_is_true(json_object_get(object, "snapshots_only")) ? "(in snapshots)"
                                                                   : text_of(object, "version_id"));
    admin_print_text(stdout, text_of(object, "bucket"));
    putchar('/');
    admin_print_text(stdout, text_of(object, "key"));
    putchar('\n');
}

static void print_page(const struct admin_run *run, const json_t *page, uint64_t *count)
{
    size_t index = 0;
    json_t *object = NULL;
    json_array_foreach(json_object_get(page, "objects"), index, object)
    {
        if (run->json) {
            (void)json_dumpf(object, stdout, JSON_COMPACT); /* a reader that left ends us */
            putchar('\n');
        } else {
            print_object(object, *count == 0);
        }
        (*count)++;
    }
    (void)fflush(stdout); /* likewise */
}

/* False: the operand is not BUCKET or BUCKET/PREFIX. */
static bool make_query(const struct admin_run *run, struct bytes *out)
{
    bytes_append_text(out, "/affected?");
    if (strcmp(run->words[0], "unreadable") == 0)
        bytes_append_text(out, "state=unavailable&");
    if (run->word_count == 1)
        return true;
    struct slice operand = slice_of_text(run->words[1]);
    size_t slash = slice_find(operand, '/');
    bytes_append_text(out, "bucket=");
    s3_uri_encode(out, slice_first(operand, slash), false);
    if (slash < operand.bytes) {
        bytes_append_text(out, "&prefix=");
        s3_uri_encode(out, slice_skip(operand, slash + 1), false);
    }
    return slash > 0 && !out->overflow;
}

int admin_run_affected(struct admin_run *run)
{
    AUTO_VALUE(bytes) query = {.max = S3_TARGET_BYTES_MAX};
    AUTO_STRING marker = NULL;
    uint64_t count = 0;
    bool is_incomplete = false;
    if (!make_query(run, &query))
        return ADMIN_USAGE;
    do {
        AUTO_STRING target =
            mem_format("%.*s%s%s", SLICE_PRINT(bytes_slice(&query)),
                       marker == NULL ? "" : "&marker=", marker == NULL ? "" : marker);
        json_t *page = NULL;
        int status = admin_ask(run, "GET", target, &page);
        if (status != 0)
            return status;
        print_page(run, page, &count);
        is_incomplete |= json_is_true(json_object_get(page, "incomplete"));
        const char *next = text_of(page, "marker");
        mem_free(marker);
        marker = next[0] == '\0' ? NULL : mem_format("%s", next);
        json_decref(page);
    } while (marker != NULL);
    if (is_incomplete) {
        fputs("shale: the state of some objects is unknown: a key range is unavailable; see `shale "
              "admin ranges`\n",
              stderr);
        return ADMIN_CARE;
    }
    if (count == 0 && !run->json)
        puts(strcmp(run->words[0], "unreadable") == 0 ? "no object is known to be unreadable"
                                                      : "no object is below the target");
    return count == 0 ? 0 : ADMIN_CARE;
}
