/* Listing, taking, locking and deleting snapshots, and their schedules. */
#include "admin_handlers.h"

#include "admin_site_command.h"
#include "base/duration.h"
#include "base/mem.h"
#include "s3/json_fields.h"
#include "table.h"

#include <inttypes.h>
#include <string.h>

/* --- requests --- */

/* `bucket` NULL: all of them. */
static int show_buckets(struct admin_run *run, const char *bucket, admin_show_fn *show)
{
    json_auto_t *buckets = json_array();
    AUTO_STRING after = NULL;
    do {
        json_auto_t *page = NULL;
        AUTO_STRING url = ADMIN_URL("/snapshots", "bucket", bucket, "after", after);
        int status = admin_ask(run, "GET", url, &page);
        if (status != 0)
            return status;
        (void)json_array_extend(buckets, json_object_get(page, "buckets")); /* only memory */
        mem_free(after);
        after = mem_format("%s", text_of(page, "next"));
    } while (after[0] != '\0');
    return admin_show(run, json_pack("{s:O}", "buckets", buckets), show);
}

/* --- snapshots --- */

static void add_titles(struct table *table, const char *const *titles)
{
    for (unsigned i = 0; i < table->columns; i++)
        table_add(table, "%s", titles[i]);
}

/* Without the milliseconds, which are always zero. */
static void add_time(struct table *table, const char *time)
{
    table_add(table, "%.19s%s", time, time[0] != '\0' ? "Z" : "-");
}

/* Returns whether it needs attention. */
static bool add_snapshot(struct table *table, const json_t *snapshot)
{
    char size[TABLE_SIZE_BYTES];
    const char *state = text_of(snapshot, "state");
    table_add(table, "%s", text_of(snapshot, "bucket"));
    table_add(table, "%s", text_of(snapshot, "name"));
    add_time(table, text_of(snapshot, "created"));
    table_add(table, "%s", text_of(snapshot, "origin"));
    table_add(table, "%s", state);
    table_add(table, "%s", table_size(number_of(json_object_get(snapshot, "held"), "bytes"), size));
    add_time(table, flag_of(snapshot, "locked") ? text_of(snapshot, "locked_until") : "");
    table_add(table, "%s", text_of(snapshot, "alias"));
    return strcmp(state, "damaged") == 0 || strcmp(state, "unavailable") == 0;
}

static void print_summary(const json_t *bucket, FILE *out)
{
    char size[TABLE_SIZE_BYTES];
    const json_t *held = json_object_get(bucket, "held");
    const json_t *restore = json_object_get(bucket, "restore");
    if (json_array_size(json_object_get(bucket, "snapshots")) == 0 && !flag_of(bucket, "freeing"))
        return;
    admin_print_text(out, text_of(bucket, "bucket"));
    fprintf(out, ": snapshots hold %s%s in %" PRIu64 " replaced or deleted objects%s\n",
            flag_of(bucket, "ranges_unavailable") ? "at least " : "",
            table_size(number_of(held, "bytes"), size), number_of(held, "objects"),
            flag_of(bucket, "freeing") ? "; deleted snapshots are still being freed" : "");
    if (flag_of(bucket, "ranges_unavailable"))
        fputs("  a key range is unavailable; see `shale admin ranges`\n", out);
    if (!json_is_object(restore))
        return;
    AUTO_STRING line = mem_format(
        "  the restore of %s%s%s has not finished; if it was interrupted, repeat it to resume",
        text_of(restore, "name"), text_of(restore, "prefix")[0] != '\0' ? " with the prefix " : "",
        text_of(restore, "prefix"));
    admin_print_text(out, line);
    fputc('\n', out);
}

static int show_snapshots(const json_t *answer, FILE *out)
{
    static const char *const titles[] = {"BUCKET", "NAME", "CREATED",      "ORIGIN",
                                         "STATE",  "HELD", "LOCKED UNTIL", "ALIAS"};
    AUTO_VALUE(table) table = {.columns = sizeof titles / sizeof titles[0]};
    const json_t *buckets = json_object_get(answer, "buckets");
    bool needs_care = false;
    add_titles(&table, titles);
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        const json_t *snapshots = json_object_get(json_array_get(buckets, i), "snapshots");
        for (size_t k = 0; k < json_array_size(snapshots); k++)
            needs_care |= add_snapshot(&table, json_array_get(snapshots, k));
    }
    if (table.filled == table.columns)
        fputs("there are no snapshots\n", out);
    else
        table_print(&table, out);
    for (size_t i = 0; i < json_array_size(buckets); i++)
        print_summary(json_array_get(buckets, i), out);
    return needs_care ? ADMIN_CARE : 0;
}

int admin_snapshot_list(struct admin_run *run)
{
    int status = show_buckets(run, run->words[2], show_snapshots);
    if (status == 0 && !run->json)
        site_show_set_aside(run, run->words[2], stdout);
    return status;
}

int admin_snapshot_show(struct admin_run *run)
{
    static const struct admin_selection by_name = {.lists = {"snapshots"}, .fields = {"name"}};
    AUTO_STRING url = ADMIN_URL("/snapshots", "bucket", run->words[2]);
    json_auto_t *page = NULL;
    TRY(admin_ask(run, "GET", url, &page));
    json_t *bucket = json_array_get(json_object_get(page, "buckets"), 0);
    json_auto_t *found = admin_select(&by_name, "snapshot", run->words[3], bucket);
    return found != NULL ? admin_show(run, json_pack("{s:[O]}", "buckets", bucket), show_snapshots)
                         : ADMIN_CARE;
}

static int show_snapshot(const json_t *snapshot, FILE *out)
{
    fputs("read the snapshot as the bucket ", out);
    admin_print_text(out, text_of(snapshot, "alias"));
    if (flag_of(snapshot, "locked")) {
        fputs("\nnobody, not even root, can delete it until ", out);
        admin_print_text(out, text_of(snapshot, "locked_until"));
    }
    fputc('\n', out);
    return 0;
}

static int show_deleted(const json_t *snapshot, FILE *out)
{
    (void)snapshot;
    fputs("deleted the snapshot; its space is freed in the background\n", out);
    return 0;
}

int admin_snapshot_change(struct admin_run *run)
{
    const char *verb = run->words[1];
    json_t *answer = NULL;
    AUTO_STRING path = mem_format("/snapshots/%s", verb);
    AUTO_STRING url = ADMIN_URL(path, "bucket", run->words[2], "name", run->words[3], "lock_until",
                                run->word_count > 4 ? run->words[4] : run->lock_until);
    int status = admin_ask(run, "POST", url, &answer);
    return status != 0 ? status
                       : admin_show(run, answer,
                                    strcmp(verb, "delete") == 0 ? show_deleted : show_snapshot);
}

/* --- schedules --- */

static bool add_schedule(struct table *table, const json_t *bucket, const json_t *schedule)
{
    uint64_t lock_s = number_of(schedule, "lock_seconds");
    table_add(table, "%s", text_of(bucket, "bucket"));
    table_add(table, "%s", text_of(schedule, "name"));
    table_add(table, "%s", duration_format(number_of(schedule, "interval_seconds")).text);
    table_add(table, "%" PRIu64, number_of(schedule, "keep"));
    table_add(table, "%s", lock_s != 0 ? duration_format(lock_s).text : "-");
    add_time(table, text_of(schedule, "last"));
    add_time(table, text_of(schedule, "next"));
    table_add(table, "%s", text_of(schedule, "state"));
    return strcmp(text_of(schedule, "state"), "overdue") == 0;
}

static int show_schedules(const json_t *answer, FILE *out)
{
    static const char *const titles[] = {"BUCKET", "SCHEDULE", "INTERVAL", "KEEP",
                                         "LOCK",   "LAST",     "NEXT",     "STATE"};
    AUTO_VALUE(table) table = {.columns = sizeof titles / sizeof titles[0]};
    const json_t *buckets = json_object_get(answer, "buckets");
    bool is_overdue = false;
    add_titles(&table, titles);
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        const json_t *bucket = json_array_get(buckets, i);
        const json_t *schedules = json_object_get(bucket, "schedules");
        for (size_t k = 0; k < json_array_size(schedules); k++)
            is_overdue |= add_schedule(&table, bucket, json_array_get(schedules, k));
    }
    if (table.filled == table.columns)
        fputs("there are no schedules\n", out);
    else
        table_print(&table, out);
    if (is_overdue)
        fputs("the log of the leader in `shale admin hosts` has the cause\n", out);
    return is_overdue ? ADMIN_CARE : 0;
}

/* False: it is no duration. Without a word, *out_seconds stays NULL. */
static bool read_seconds(const char *word, char **out_seconds)
{
    uint64_t seconds = 0;
    if (word != NULL && duration_parse(word, &seconds) == OK)
        *out_seconds = mem_format("%" PRIu64, seconds);
    return word == NULL || *out_seconds != NULL;
}

int admin_snapshot_schedule(struct admin_run *run)
{
    const char *const *operands = run->words + 3; /* up to a NULL */

    if (strcmp(run->words[2], "show") == 0)
        return show_buckets(run, operands[0], show_schedules);
    bool sets = strcmp(run->words[2], "set") == 0;
    json_t *answer = NULL;
    AUTO_STRING interval = NULL;
    AUTO_STRING lock = NULL;
    if (!read_seconds(operands[2], &interval) || !read_seconds(operands[4], &lock)) {
        run->usage_error = "INTERVAL and LOCK must be durations such as 15m, 6h or 7d";
        return ADMIN_USAGE;
    }
    AUTO_STRING url = ADMIN_URL(sets ? "/snapshots/schedule" : "/snapshots/schedule/remove",
                                "bucket", operands[0], "name", operands[1], "keep", operands[3],
                                "interval_seconds", interval, "lock_seconds", lock);
    int status = admin_ask(run, "POST", url, &answer);
    if (status == 0)
        (void)admin_show(run, answer, show_schedules); /* the change has succeeded */
    return status;
}
