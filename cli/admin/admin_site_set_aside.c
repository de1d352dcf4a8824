/* The states that a change of roles has set aside; see admin_site_command.h. */
#include "admin_site_command.h"

#include "base/mem.h"
#include "meta/bucket_snapshots.h"
#include "s3/json_fields.h"

#include <inttypes.h>
#include <string.h>

enum { LISTED_MAX = 10000 };

static const json_t *set_aside_of(const json_t *site)
{
    return json_object_get(json_object_get(site, "recovery_points"), "set_aside");
}

/* --- snapshot list --- */

static void show_aliases(struct admin_run *run, const json_t *point, const char *bucket, FILE *out)
{
    json_auto_t *points = NULL;
    (void)site_ask_points(run, text_of(point, "time"), &points); /* it prints the error */
    const json_t *buckets = json_object_get(points, "buckets");
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        const char *name = text_of(json_array_get(buckets, i), "name");
        if (flag_of(json_array_get(buckets, i), "in_point") &&
            (bucket == NULL || strcmp(bucket, name) == 0))
            fprintf(
                out, "set aside by a promotion: %s\n",
                snapshot_alias_of(slice_of_text(name), slice_of_text(text_of(point, "name"))).text);
    }
}

void site_show_set_aside(struct admin_run *run, const char *bucket, FILE *out)
{
    json_auto_t *site = admin_try_get(run, "/site", &(unsigned){0});
    for (size_t i = 0; i < json_array_size(set_aside_of(site)); i++)
        show_aliases(run, json_array_get(set_aside_of(site), i), bucket, out);
}

/* --- site merge --- */

/* Text is printed at once, so that an interrupted merge has listed what it did. */
static void note_change(const struct admin_run *run, const char *bucket, json_t *change,
                        json_t *report)
{
    const char *result = text_of(change, "result");
    json_t *counts = json_object_get(report, "counts"),
           *listed = json_object_get(report, "changes");
    json_t *count = json_integer((json_int_t)number_of(counts, result) + 1);
    (void)json_object_set_new(counts, result, count); /* only memory can fail, also below */
    if (!run->json) {
        AUTO_STRING line = mem_format("%-8s  %s/%s", result, bucket, text_of(change, "key"));
        admin_print_text(stdout, line);
        fputc('\n', stdout);
    } else if (json_array_size(listed) < LISTED_MAX) {
        (void)json_object_set_new(change, "bucket", json_string(bucket));
        (void)json_array_append(listed, change);
    } else {
        (void)json_object_set_new(report, "truncated", json_true());
    }
}

static int merge_bucket(struct admin_run *run, const char *bucket, json_t *report)
{
    json_auto_t *page = NULL;
    do {
        AUTO_STRING url = ADMIN_URL("/site/merge", "point", run->words[2], "bucket", bucket,
                                    "dry_run", admin_switch(run->dry_run), "after",
                                    page != NULL ? text_of(page, "next") : NULL);
        json_decref(TAKE(page));
        TRY(admin_ask(run, "POST", url, &page));
        const json_t *changes = json_object_get(page, "changes");
        for (size_t i = 0; i < json_array_size(changes); i++)
            note_change(run, bucket, json_array_get(changes, i), report);
    } while (text_of(page, "next")[0] != '\0');
    return 0;
}

static bool is_catching_up(const json_t *site)
{
    const json_t *newest = json_object_get(json_object_get(site, "recovery_points"), "newest");
    return strcmp(text_of(site, "role"), "standby") == 0 && flag_of(newest, "set_aside");
}

static int ask_changed_buckets(struct admin_run *run, json_t **out_points)
{
    json_auto_t *site = NULL;
    TRY(admin_ask(run, "GET", "/site", &site));
    /* The server refuses too, but it is asked only for the buckets that are listed as changed. */
    if (is_catching_up(site)) {
        fputs("shale: cannot merge: this site has not caught up with the primary, so it does not "
              "know yet which objects differ; see `shale admin site status`\n",
              stderr);
        return ADMIN_CARE;
    }
    for (size_t i = 0; i < json_array_size(set_aside_of(site)); i++) {
        const json_t *point = json_array_get(set_aside_of(site), i);
        if (strcmp(text_of(point, "name"), run->words[2]) == 0)
            return site_ask_points(run, text_of(point, "time"), out_points);
    }
    fputs("shale: cannot merge: this site has set aside no state of that name; see `shale admin "
          "site status`\n",
          stderr);
    return ADMIN_CARE;
}

/* The live bucket of that name, if any, is another one, so the operator must copy by hand.
 * Returns whether there is such a bucket. */
static bool warn_of_removed(const struct admin_run *run, const json_t *buckets, const char *name)
{
    bool has_any = false;
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        const json_t *bucket = json_array_get(buckets, i);
        if (!flag_of(bucket, "in_point") || text_of(bucket, "removed")[0] == '\0' ||
            (name != NULL && strcmp(name, text_of(bucket, "former_name")) != 0))
            continue;
        fprintf(
            stderr, "shale: the removed bucket %s is not merged; copy what you need from %s\n",
            text_of(bucket, "former_name"),
            snapshot_alias_of(slice_of_text(text_of(bucket, "name")), slice_of_text(run->words[2]))
                .text);
        has_any = true;
    }
    return has_any;
}

/* `name` NULL: all buckets. */
static int merge(struct admin_run *run, const char *name, json_t *report)
{
    json_auto_t *points = NULL;
    TRY(ask_changed_buckets(run, &points));
    const json_t *buckets = json_object_get(points, "buckets");
    bool has_removed = warn_of_removed(run, buckets, name), has_merged = false;
    if (name != NULL)
        return has_removed ? ADMIN_CARE : merge_bucket(run, name, report);
    if (!flag_of(points, "complete")) {
        fputs("shale: cannot merge: a key range is unavailable; see `shale admin ranges`\n",
              stderr);
        return ADMIN_CARE;
    }
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        const json_t *bucket = json_array_get(buckets, i);
        if (!flag_of(bucket, "in_point") || text_of(bucket, "removed")[0] != '\0')
            continue;
        TRY(merge_bucket(run, text_of(bucket, "name"), report));
        has_merged = true;
    }
    return has_removed && !has_merged ? ADMIN_CARE : 0;
}

static int show_merged(const json_t *report, FILE *out)
{
    const json_t *counts = json_object_get(report, "counts");
    fprintf(out,
            "%s %" PRIu64 " objects; not applied: %" PRIu64 " conflicts, %" PRIu64 " deletions\n",
            flag_of(report, "dry_run") ? "would merge" : "merged", number_of(counts, "merged"),
            number_of(counts, "conflict"), number_of(counts, "deletion"));
    return 0;
}

int admin_site_merge(struct admin_run *run)
{
    json_auto_t *report =
        json_pack("{s:b, s:{s:i, s:i, s:i}, s:[], s:b}", "dry_run", run->dry_run, "counts",
                  "merged", 0, "conflict", 0, "deletion", 0, "changes", "truncated", false);
    TRY(merge(run, run->words[3], report));
    return admin_show(run, TAKE(report), show_merged);
}
