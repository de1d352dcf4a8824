/* The commands for recovery points; see admin_site_command.h. */
#include "admin_site_command.h"

#include "admin_columns.h"
#include "base/duration.h"
#include "base/mem.h"
#include "s3/json_fields.h"
#include "table.h"

#include <inttypes.h>
#include <string.h>

enum { TIMEOUT_S = 120, LISTED_MAX = 10000 };
enum { KEEP_S_MAX = 30 * 86400 }; /* the route has the same limit, but states it in seconds */

int site_ask_points(struct admin_run *run, const char *since, json_t **out_points)
{
    AUTO_STRING url = ADMIN_URL("/site/points", "since", since);
    run->call_timeout_s = TIMEOUT_S;
    return admin_ask(run, "GET", url, out_points);
}

static bool has_changes(const json_t *points)
{
    const json_t *buckets = json_object_get(points, "buckets");
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        const json_t *bucket = json_array_get(buckets, i);
        if (number_of(bucket, "changes") > 0 || text_of(bucket, "removed")[0] != '\0')
            return true;
    }
    return false;
}

/* --- site points, site keep --- */

static void show_unreadable(const json_t *points, FILE *out)
{
    if (number_of(points, "unreadable") > 0)
        fprintf(out,
                "warning: %" PRIu64 " versions in recovery points cannot be read, and a return "
                "does not repair them; see `shale admin unreadable`\n",
                number_of(points, "unreadable"));
}

void site_show_retention(const json_t *points, FILE *out)
{
    char size[TABLE_SIZE_BYTES];
    const char *oldest = text_of(points, "oldest");
    fprintf(out, "recovery points: kept for %s%s%s, holding %s\n",
            duration_format(number_of(points, "keep_seconds")).text,
            oldest[0] != '\0' ? ", from " : "", oldest,
            table_size(number_of(points, "held_bytes"), size));
    const json_t *newest = json_object_get(points, "newest");
    const json_t *set_aside = json_object_get(points, "set_aside");
    if (json_is_object(newest))
        fprintf(out, "newest point: %s%s\n", text_of(newest, "time"),
                flag_of(newest, "exact") ? "" : " (inexact)");
    if (text_of(points, "waiting_for")[0] != '\0') {
        fputs("the next point waits for: ", out);
        admin_print_text(out, text_of(points, "waiting_for"));
        fputc('\n', out);
    }
    for (size_t i = 0; i < json_array_size(set_aside); i++)
        fprintf(out, "set aside: %s\n", text_of(json_array_get(set_aside, i), "name"));
    show_unreadable(points, out);
}

static void show_counts(const json_t *rows, const char *title, const char *name, const char *bytes,
                        FILE *out)
{
    AUTO_VALUE(table) table = {.columns = 3};
    char size[TABLE_SIZE_BYTES];
    table_add(&table, "%s", title);
    table_add(&table, "CHANGES");
    table_add(&table, "HELD");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        if (text_of(row, "removed")[0] == '\0')
            table_add(&table, "%s", text_of(row, name));
        else
            table_add(&table, "%s (%s until %s)", text_of(row, name), text_of(row, "former_name"),
                      text_of(row, "removed"));
        table_add(&table, "%" PRIu64, number_of(row, "changes"));
        table_add(&table, "%s", table_size(number_of(row, bytes), size));
    }
    fputc('\n', out);
    table_print(&table, out);
}

static int show_points(const json_t *points, FILE *out)
{
    const json_t *buckets = json_object_get(points, "buckets");
    bool is_complete = json_is_true(json_object_get(points, "complete"));
    site_show_retention(points, out);
    if (has_changes(points)) {
        show_counts(json_object_get(points, "periods"), "FROM", "from", "bytes", out);
        show_counts(buckets, "BUCKET", "name", "held_bytes", out);
    } else if (is_complete) {
        fputs("the other site has removed or replaced nothing in this time\n", out);
    }
    if (!is_complete)
        fputs("problem: a key range is unavailable, and is not counted\n", out);
    return is_complete ? 0 : ADMIN_CARE;
}

int admin_site_points(struct admin_run *run)
{
    json_t *points = NULL;
    int status = site_ask_points(run, run->words[2], &points);
    return status != 0 ? status : admin_show(run, points, show_points);
}

static int show_kept(const json_t *answer, FILE *out)
{
    fprintf(out, "this site keeps recovery points for %s\n",
            duration_format(number_of(answer, "keep_seconds")).text);
    return 0;
}

int admin_site_keep(struct admin_run *run)
{
    uint64_t seconds = 0;
    json_t *answer = NULL;
    if (duration_parse(run->words[2], &seconds) != OK) {
        run->usage_error = "DURATION must be a duration such as 15m, 6h or 7d";
        return ADMIN_USAGE;
    }
    if (seconds == 0 || seconds > KEEP_S_MAX) {
        run->usage_error = "DURATION must be at least 1 second and at most 30 days";
        return ADMIN_USAGE;
    }
    AUTO_STRING target = mem_format("/site/keep?seconds=%" PRIu64, seconds);
    int status = admin_ask(run, "POST", target, &answer);
    return status != 0 ? status : admin_show(run, answer, show_kept);
}

/* --- site changes --- */

/* Adds "keys" to the bucket. If `listed` is not NULL, it gets the first changes. */
static int read_changes(struct admin_run *run, const char *since, json_t *bucket, json_t *listed)
{
    json_auto_t *page = NULL;
    json_auto_t *last_key = NULL;
    json_int_t keys = 0;
    do {
        AUTO_STRING url =
            ADMIN_URL("/site/changes", "bucket", text_of(bucket, "name"), "since", since, "after",
                      page != NULL ? text_of(page, "next") : NULL, "after_stamp",
                      page != NULL ? text_of(page, "next_stamp") : NULL);
        json_decref(TAKE(page));
        int status = admin_ask(run, "GET", url, &page);
        if (status != 0)
            return status;
        json_t *changes = json_object_get(page, "changes");
        for (size_t i = 0; i < json_array_size(changes); i++) {
            json_t *key = json_object_get(json_array_get(changes, i), "key");
            keys += !json_equal(key, last_key);
            json_decref(last_key);
            last_key = json_incref(key);
        }
        (void)json_array_extend(listed, changes); /* it can be NULL */
    } while (text_of(page, "next")[0] != '\0' && json_array_size(listed) < LISTED_MAX);
    (void)json_object_set_new(bucket, "keys", json_integer(keys)); /* only memory can fail */
    (void)json_object_set_new(bucket, "truncated", json_boolean(text_of(page, "next")[0] != '\0'));
    return 0;
}

static int show_changes(const json_t *bucket, FILE *out)
{
    static const struct column columns[] = {
        {"UNTIL", "time", cell_text},
        {"KIND", "kind", cell_text},
        {"SIZE", "bytes", cell_size},
        {"VERSION", "version_id", cell_text_or_dash},
        {"ALIAS", "alias", cell_text_or_dash},
        {"KEY", "key", cell_text},
        {0},
    };
    columns_print(columns, json_object_get(bucket, "changes"), out);
    if (json_is_true(json_object_get(bucket, "truncated")))
        fputs("later keys are not listed; name a later time, or use GET /site/changes\n", out);
    return 0;
}

int admin_site_changes(struct admin_run *run)
{
    json_auto_t *bucket = json_pack("{s:s, s:[]}", "name", run->words[2], "changes");
    int status = read_changes(run, run->words[3], bucket, json_object_get(bucket, "changes"));
    return status != 0 ? status : admin_show(run, TAKE(bucket), show_changes);
}

/* --- site promote --- */

static void show_effect(const json_t *bucket, FILE *out)
{
    bool is_removed = text_of(bucket, "removed")[0] != '\0';
    fprintf(out, "  %s:", text_of(bucket, is_removed ? "former_name" : "name"));
    if (is_removed)
        fprintf(out, " the bucket, as restored-... if its name is taken");
    else if (json_object_get(bucket, "keys") != NULL || number_of(bucket, "changes") == 0)
        fprintf(out, " %" PRIu64 " keys", number_of(bucket, "keys"));
    else
        fputs(" its changed keys", out);
    if (number_of(bucket, "expiration_rules") > 0)
        fprintf(out, "; disables %" PRIu64 " lifecycle rules",
                number_of(bucket, "expiration_rules"));
    fputc('\n', out);
}

/* A point of format version 12. Counting keys takes long, so only the dry run does. */
static int explain_restore(struct admin_run *run, const json_t *points, FILE *out)
{
    int status = 0;
    json_t *buckets = json_object_get(points, "buckets");
    const char *since = text_of(points, "since");
    if (json_array_size(buckets) == 0 && json_is_true(json_object_get(points, "complete"))) {
        fprintf(stderr,
                "shale: the other site has removed or replaced nothing here since %s; see "
                "`shale admin site points` at the standby, or leave out --to\n",
                since);
        return ADMIN_CARE;
    }
    fprintf(out, "Returning to %s restores what the other site has removed or replaced since:\n",
            since);
    for (size_t i = 0; status == 0 && i < json_array_size(buckets); i++) {
        if (!run->accept_loss || run->dry_run)
            status = read_changes(run, since, json_array_get(buckets, i), NULL);
        show_effect(json_array_get(buckets, i), out);
    }
    return status;
}

static void show_fate(const json_t *bucket, FILE *out)
{
    const char *fate = text_of(bucket, "fate");
    if (strcmp(fate, "set_aside") == 0)
        fprintf(out, "  %s: the whole bucket\n", text_of(bucket, "name"));
    else if (strcmp(fate, "restored") == 0)
        fprintf(out, "  %s: its removal\n", text_of(bucket, "name"));
    else
        fprintf(out, "  %s: %" PRIu64 " changes\n", text_of(bucket, "name"),
                number_of(bucket, "changes"));
}

static bool is_set_aside(const json_t *points, const json_t *point)
{
    const json_t *states = json_object_get(points, "set_aside");
    for (size_t i = 0; i < json_array_size(states); i++) {
        if (strcmp(text_of(json_array_get(states, i), "time"), text_of(point, "time")) == 0)
            return true;
    }
    return false;
}

void site_show_waiting(const json_t *owner, const char *heading, FILE *out)
{
    const json_t *waiting = json_object_get(owner, "waiting");
    if (json_array_size(waiting) > 0)
        fputs(heading, out);
    for (size_t i = 0; i < json_array_size(waiting); i++) {
        const json_t *item = json_array_get(waiting, i);
        fprintf(out, "  %s %s%s\n", text_of(item, "kind"), text_of(item, "name"),
                flag_of(item, "allows_nothing")
                    ? " (too many or too large changes, so it allows nothing)"
                    : "");
    }
}

int site_explain_promotion(struct admin_run *run, const json_t *points, FILE *out)
{
    const json_t *promotion = json_object_get(points, "promotion");
    const json_t *point = json_object_get(promotion, "point");
    const json_t *buckets = json_object_get(promotion, "buckets");
    const json_t *restricted = json_object_get(promotion, "restricted");
    show_unreadable(points, out);
    site_show_waiting(promotion, SITE_AWAITS_REVIEW, out);
    for (size_t i = 0; i < json_array_size(restricted); i++)
        fprintf(out,
                "The access settings or tags of bucket %s have changed since the recovery point. "
                "After a return to it, the bucket admits only root until `site review BUCKET`.\n",
                text_of(json_array_get(restricted, i), "name"));
    if (!json_is_object(point) && run->to != NULL)
        return explain_restore(run, points, out);
    if (flag_of(points, "needs_everything") && run->to == NULL && !run->site.everything) {
        fputs("There is no point to return to, so a promotion needs --everything.\n", out);
        return 0;
    }
    if (!json_is_object(point) || run->site.everything) {
        fputs("This site keeps all that has arrived, so it can have a write without an earlier "
              "one.\n",
              out);
        if (json_is_object(point))
            fprintf(out,
                    "Deletions after the recovery point %s are undone, because they can be part of "
                    "a move.\n",
                    text_of(point, "time"));
        return 0;
    }
    /* From the point of the upgrade, retained copies lead to earlier times. */
    bool goes_further = run->to != NULL &&
                        strcmp(text_of(points, "since"), text_of(point, "time")) < 0 &&
                        has_changes(points);
    fprintf(out, "This site returns to the recovery point %s (%" PRIu64 " s ago)%s.\n",
            text_of(point, "time"), number_of(promotion, "age_seconds"),
            goes_further ? ", which is that of the upgrade, and then further back" : "");
    if (is_set_aside(points, point))
        fputs("That is a state which was set aside, so the changes that were rejected then become "
              "live again.\n",
              out);
    if (!flag_of(point, "exact"))
        fputs("The point is inexact: it can have a write without an earlier one.\n", out);
    if (!flag_of(points, "complete"))
        fputs("A key range is unavailable. It is not counted, and the promotion waits for it.\n",
              out);
    if (json_array_size(buckets) > 0)
        fputs("These later changes are undone and set aside:\n", out);
    else if (!goes_further)
        fputs("It has no later changes to set aside.\n", out);
    for (size_t i = 0; i < json_array_size(buckets); i++)
        show_fate(json_array_get(buckets, i), out);
    if (run->to != NULL)
        fputs("Lifecycle rules that expire objects are disabled.\n", out);
    return goes_further ? explain_restore(run, points, out) : 0;
}
