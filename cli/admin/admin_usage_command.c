/* `shale admin usage` and `shale admin quota`. */
#include "admin_handlers.h"

#include "base/choice.h"
#include "base/mem.h"
#include "base/size.h"
#include "base/text.h"
#include "s3/json_fields.h"
#include "s3/uri.h"
#include "table.h"

#include <inttypes.h>
#include <string.h>

enum { COLUMNS_MIN = 7, HOLDERS = 3 };

/* What takes space unnoticed. Each has a column if it applies to any bucket. */
static const struct {
    const char *field, *heading;
} HELD[HOLDERS] = {{"snapshots", "SNAPSHOTS"},
                   {"recovery_points", "RECOVERY POINTS"},
                   {"abandoned_uploads", "ABANDONED UPLOADS"}};

/* --- output --- */

static uint64_t number_in(const json_t *bucket, const char *group, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(json_object_get(bucket, group), name));
}

static bool any_bucket_has(const json_t *answer, const char *field)
{
    const json_t *buckets = json_object_get(answer, "buckets");
    bool found = json_object_get(answer, field) != NULL;
    for (size_t i = 0; i < json_array_size(buckets); i++)
        found |= json_object_get(json_array_get(buckets, i), field) != NULL;
    return found;
}

static bool is_full(const json_t *bucket, const char *limit_name, const char *total_name)
{
    uint64_t limit = number_in(bucket, "quota", limit_name);
    return limit != 0 && number_in(bucket, "usage", total_name) >= limit;
}

static void add_quota(struct table *table, const json_t *bucket)
{
    char size[TABLE_SIZE_BYTES];
    uint64_t bytes = number_in(bucket, "quota", "bytes");
    uint64_t objects = number_in(bucket, "quota", "objects");
    bool full =
        is_full(bucket, "bytes", "total_bytes") || is_full(bucket, "objects", "total_objects");
    AUTO_STRING count = mem_format("%" PRIu64 " object%s", objects, objects == 1 ? "" : "s");
    table_add(table, "%s%s%s%s",
              bytes != 0     ? table_size(bytes, size)
              : objects != 0 ? ""
                             : "none",
              bytes != 0 && objects != 0 ? ", " : "", objects != 0 ? count : "",
              full ? " (FULL)" : "");
}

static void add_bucket(struct table *table, const json_t *bucket, const bool shows[HOLDERS])
{
    static const char *const pairs[][2] = {{"objects", "object_bytes"},
                                           {"noncurrent_versions", "noncurrent_bytes"},
                                           {"uploads", "upload_bytes"}};
    char size[TABLE_SIZE_BYTES];
    table_add(table, "%s", text_of(bucket, "bucket"));
    const char *state = text_of(bucket, "state");
    if (strcmp(state, "ready") != 0) {
        table_add(table, "%s",
                  strcmp(state, "counting") == 0          ? "still counting"
                  : strcmp(state, "upgrade_pending") == 0 ? "upgrade pending"
                                                          : state);
        for (unsigned column = 2; column < table->columns; column++)
            table_add(table, "-");
        return;
    }
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        uint64_t count = number_in(bucket, "usage", pairs[i][0]);
        if (count == 0)
            table_add(table, "0");
        else
            table_add(table, "%" PRIu64 " (%s)", count,
                      table_size(number_in(bucket, "usage", pairs[i][1]), size));
    }
    table_add(table, "%" PRIu64, number_in(bucket, "usage", "delete_markers"));
    table_add(table, "%s", table_size(number_in(bucket, "usage", "total_bytes"), size));
    add_quota(table, bucket);
    for (unsigned i = 0; i < HOLDERS; i++) {
        const json_t *held = json_object_get(bucket, HELD[i].field);
        const json_t *bytes = json_object_get(held, "bytes");
        if (shows[i])
            table_add(table, "%s%s",
                      json_is_false(json_object_get(held, "exact")) ? "at least " : "",
                      bytes != NULL ? table_size((uint64_t)json_integer_value(bytes), size) : "-");
    }
}

/* `answer` is one bucket, or has a list of them. */
static int show(const json_t *answer, FILE *out)
{
    static const char *const headings[COLUMNS_MIN] = {"BUCKET",  "OBJECTS", "NONCURRENT", "UPLOADS",
                                                      "MARKERS", "TOTAL",   "QUOTA"};
    const json_t *buckets = json_object_get(answer, "buckets");
    const bool shows[HOLDERS] = {any_bucket_has(answer, HELD[0].field),
                                 any_bucket_has(answer, HELD[1].field),
                                 any_bucket_has(answer, HELD[2].field)};
    AUTO_VALUE(table) table = {.columns = COLUMNS_MIN + shows[0] + shows[1] + shows[2]};
    if (buckets != NULL && json_array_size(buckets) == 0) {
        fputs("there are no buckets\n", out);
        return 0;
    }
    for (unsigned i = 0; i < COLUMNS_MIN; i++)
        table_add(&table, "%s", headings[i]);
    for (unsigned i = 0; i < HOLDERS; i++) {
        if (shows[i])
            table_add(&table, "%s", HELD[i].heading);
    }
    if (buckets == NULL)
        add_bucket(&table, answer, shows);
    for (size_t i = 0; i < json_array_size(buckets); i++)
        add_bucket(&table, json_array_get(buckets, i), shows);
    table_print(&table, out);
    return 0;
}

/* --- commands --- */

/* `prefix`, the encoded name, and `suffix`. The caller frees it. */
static char *target_of(const char *prefix, const char *name, const char *suffix)
{
    AUTO_VALUE(bytes) encoded = {.max = 3 * strlen(name) + 1};
    s3_uri_encode(&encoded, slice_of_text(name), false);
    AUTO_STRING text = slice_to_text(bytes_slice(&encoded));
    return mem_format("%s%s%s", prefix, text, suffix);
}

static int list_all(struct admin_run *run)
{
    json_t *answer = NULL;
    int status = admin_ask_pages(run, "/buckets/usage", "buckets", &answer);
    return status != 0 ? status : admin_show(run, answer, show);
}

int admin_usage(struct admin_run *run)
{
    if (run->word_count == 1)
        return list_all(run);
    AUTO_STRING target = target_of("/buckets/quota?bucket=", run->words[1], "");
    return admin_get(run, target, show);
}

/* Append the parameter for one limit. False after a complaint. */
static bool append_limit(struct bytes *query, const char *name, const char *word)
{
    bool is_size = strcmp(name, "bytes") == 0;
    uint64_t limit = 0;
    if (choice_is_none(word)) {
        bytes_append_format(query, "&%s=none", name);
        return true;
    }
    enum err err = is_size ? size_parse(word, &limit)
                           : text_parse_u64(slice_of_text(word), UINT64_MAX, &limit);
    if (err == OK && limit > 0) {
        bytes_append_format(query, "&%s=%" PRIu64, name, limit);
        return true;
    }
    fputs("shale: cannot set the quota to '", stderr);
    admin_print_text(stderr, word);
    fprintf(stderr, "': specify %s, or none\n",
            is_size ? "a positive size such as 10GiB, 1.5TiB or 500GB"
                    : "a positive number of objects");
    return false;
}

int admin_quota(struct admin_run *run)
{
    AUTO_VALUE(bytes) query = {.max = 128};
    if (strcmp(run->words[1], "clear") == 0)
        bytes_append_text(&query, "&bytes=none&objects=none");
    else if (!append_limit(&query, "bytes", run->words[3]) ||
             (run->word_count > 4 && !append_limit(&query, "objects", run->words[4])))
        run->usage_reported = true;
    if (run->usage_reported)
        return ADMIN_USAGE;
    AUTO_STRING limits = slice_to_text(bytes_slice(&query));
    AUTO_STRING target = target_of("/buckets/quota?bucket=", run->words[2], limits);
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", target, &answer);
    return status != 0 ? status : admin_show(run, answer, show);
}
