/* `shale admin snapshot diff` and `restore`. */
#include "admin_handlers.h"

#include "base/mem.h"
#include "s3/json_fields.h"
#include "s3/uri.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

enum { SKIPPED_KEYS_MAX = 100 };

/* --- differences --- */

struct tally {
    uint64_t added, others;
};

/* A dry run names what the restore would do instead of the change. */
static void print_difference(const struct admin_run *run, json_t *difference, struct tally *tally)
{
    bool is_added = strcmp(text_of(difference, "change"), "added") == 0;
    const char *action = is_added ? "delete" : "restore";
    tally->added += is_added;
    tally->others += !is_added;
    if (run->dry_run)
        (void)json_object_set_new(difference, "action", json_string(action)); /* only memory */
    if (run->json) {
        (void)json_dumpf(difference, stdout, JSON_COMPACT); /* a reader that left ends us */
    } else {
        AUTO_STRING line =
            mem_format("%-8s  %s", run->dry_run ? action : text_of(difference, "change"),
                       text_of(difference, "key"));
        admin_print_text(stdout, line);
    }
    putchar('\n');
}

/* Pages are printed as they arrive, since there can be millions of keys. */
static int print_differences(struct admin_run *run, struct tally *tally)
{
    AUTO_STRING after = NULL;
    do {
        json_auto_t *page = NULL;
        AUTO_STRING url =
            ADMIN_URL("/snapshots/diff", "bucket", run->words[2], "name", run->words[3], "prefix",
                      run->prefix, "other", run->words[4], "after", after);
        int status = admin_ask(run, "GET", url, &page);
        if (status != 0)
            return status;
        const json_t *differences = json_object_get(page, "differences");
        for (size_t i = 0; i < json_array_size(differences); i++)
            print_difference(run, json_array_get(differences, i), tally);
        mem_free(after);
        after = mem_format("%s", text_of(page, "next"));
    } while (after[0] != '\0');
    return 0;
}

int admin_snapshot_diff(struct admin_run *run)
{
    struct tally tally = {0};
    int status = print_differences(run, &tally);
    if (status == 0 && tally.added + tally.others == 0 && !run->json)
        puts("no differences");
    return status;
}

/* --- restores --- */

static int preview(struct admin_run *run)
{
    struct tally tally = {0};
    int status = print_differences(run, &tally);
    if (status == 0 && !run->json)
        printf("would restore %" PRIu64 " and delete %" PRIu64 " objects; nothing was changed\n",
               tally.others, tally.added);
    return status;
}

/* `last` is the previous response, or NULL to begin. */
static int ask_restore(struct admin_run *run, const json_t *last, json_t **out_answer)
{
    AUTO_STRING url =
        ADMIN_URL("/snapshots/restore", "bucket", run->words[2], "name", run->words[3], "prefix",
                  run->prefix, "dry_run", run->dry_run ? "true" : NULL, "safety",
                  json_string_value(json_object_get(last, "safety")), "marker",
                  json_string_value(json_object_get(last, "marker")));
    return admin_ask(run, "POST", url, out_answer);
}

static void add_step(json_t *total, const json_t *step)
{
    static const char *const counts[] = {"restored", "deleted", "skipped"};
    json_t *keys = json_object_get(total, "skipped_keys");
    const json_t *more = json_object_get(step, "skipped_keys");
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        uint64_t sum = number_of(total, counts[i]) + number_of(step, counts[i]);
        (void)json_object_set_new(total, counts[i],
                                  json_integer((json_int_t)sum)); /* only memory */
    }
    for (size_t i = 0; i < json_array_size(more) && json_array_size(keys) < SKIPPED_KEYS_MAX; i++)
        (void)json_array_append(keys, json_array_get(more, i)); /* likewise */
    (void)json_object_set_new(
        total, "marker",
        json_pack("s?", json_string_value(json_object_get(step, "marker")))); /* likewise */
}

static int show_restored(const json_t *total, FILE *out)
{
    const json_t *keys = json_object_get(total, "skipped_keys");
    if (text_of(total, "safety")[0] == '\0') {
        fputs("nothing differs from the snapshot\n", out);
        return 0;
    }
    for (size_t i = 0; i < json_array_size(keys); i++) {
        fputs("skipped   ", out);
        admin_print_text(out, json_string_value(json_array_get(keys, i)));
        fputc('\n', out);
    }
    fprintf(out,
            "restored %" PRIu64 " and deleted %" PRIu64 " objects; skipped %" PRIu64
            " that clients changed meanwhile\n",
            number_of(total, "restored"), number_of(total, "deleted"), number_of(total, "skipped"));
    return number_of(total, "skipped") > 0 ? ADMIN_CARE : 0;
}

/* As a command for a POSIX shell. */
static void print_undo(const struct admin_run *run, const json_t *total, FILE *out)
{
    AUTO_VALUE(bytes) line = {.max = S3_TARGET_BYTES_MAX};
    bytes_append_format(&line, "to undo it: shale admin snapshot restore %s %s", run->words[2],
                        text_of(total, "safety"));
    if (run->prefix != NULL) {
        bytes_append_text(&line, " --prefix='");
        for (const char *c = run->prefix; *c != '\0'; c++)
            bytes_append(&line, *c == '\'' ? SLICE_LITERAL("'\\''") : slice_of(c, 1));
        bytes_append_text(&line, "'");
    }
    AUTO_STRING text = slice_to_text(bytes_slice(&line));
    admin_print_text(out, text);
    fputc('\n', out);
}

static int continue_restore(struct admin_run *run, json_t *total)
{
    for (unsigned steps = 0; text_of(total, "marker")[0] != '\0'; steps++) {
        json_auto_t *step = NULL;
        if (steps > 0 && isatty(STDERR_FILENO) == 1)
            fprintf(stderr, "%" PRIu64 " objects so far\r",
                    number_of(total, "restored") + number_of(total, "deleted"));
        int status = ask_restore(run, total, &step);
        if (status != 0) {
            fputs("shale: the restore is incomplete; repeat the command to resume it\n", stderr);
            print_undo(run, total, stderr);
            return status;
        }
        add_step(total, step);
    }
    return 0;
}

int admin_snapshot_restore(struct admin_run *run)
{
    json_auto_t *total = NULL;
    int status = ask_restore(run, NULL, &total);
    if (status != 0 || run->dry_run)
        return status != 0 ? status : preview(run);
    bool reports = !run->json && text_of(total, "safety")[0] != '\0';
    if (reports) {
        fputs(json_is_true(json_object_get(total, "resumed"))
                  ? "resuming the restore that began with the snapshot "
                  : "saved the present objects as the snapshot ",
              stdout);
        admin_print_text(stdout, text_of(total, "safety"));
        putchar('\n');
        (void)fflush(stdout); /* a reader that left is found at the end */
    }
    status = continue_restore(run, total);
    if (status != 0)
        return status;
    (void)json_object_del(total, "marker"); /* it is there */
    status = admin_show(run, json_incref(total), show_restored);
    if (reports)
        print_undo(run, total, stdout);
    return status;
}
