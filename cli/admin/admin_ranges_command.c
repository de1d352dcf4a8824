/* `shale admin ranges`. */
#include "admin_handlers.h"

#include "base/mem.h"
#include "base/size.h"
#include "base/text.h"
#include "s3/json_fields.h"
#include "table.h"

#include <inttypes.h>
#include <string.h>

/* --- output --- */

static int show_thresholds(const json_t *answer, FILE *out)
{
    char size[TABLE_SIZE_BYTES];
    uint64_t bytes = number_of(answer, "split_bytes");
    uint64_t operations = number_of(answer, "split_operations");
    fputs(bytes + operations == 0 ? "automatic splits are off" : "a range splits above ", out);
    if (bytes != 0)
        fprintf(out, "%s of metadata%s", table_size(bytes, size), operations != 0 ? " or " : "");
    if (operations != 0)
        fprintf(out, "%" PRIu64 " operations per second", operations);
    if (bytes + operations != 0 && !flag_of(answer, "can_split"))
        fputs(", once there are three hosts with the meta role", out);
    fputc('\n', out);
    return 0;
}

static void add_start(struct table *table, const json_t *start)
{
    const char *bucket = text_of(start, "bucket");
    if (!json_is_object(start))
        table_add(table, "(first)");
    else
        table_add(table, "%s/%s", bucket[0] != '\0' ? bucket : "(deleted bucket)",
                  text_of(start, "key"));
}

static void add_voters(struct table *table, const json_t *voters)
{
    const char *leader = "-";
    size_t online = 0;
    for (size_t i = 0; i < json_array_size(voters); i++) {
        const json_t *voter = json_array_get(voters, i);
        const char *address = text_of(voter, "address");
        online += flag_of(voter, "online");
        if (flag_of(voter, "leads"))
            leader = address[0] != '\0' ? address : "this host";
    }
    table_add(table, "%zu of %zu", online, json_array_size(voters));
    table_add(table, "%s", leader);
}

/* False if the range needs attention. */
static bool add_range(struct table *table, const json_t *range)
{
    char size[TABLE_SIZE_BYTES];
    const char *state = text_of(range, "state");
    bool is_available = strcmp(state, "unavailable") != 0;
    table_add(table, "%" PRIu64, number_of(range, "id"));
    table_add(table, "%s", state);
    if (is_available) {
        table_add(table, "%s", table_size(number_of(range, "bytes"), size));
        table_add(table, "%" PRIu64, number_of(range, "operations_per_second"));
        add_voters(table, json_object_get(range, "voters"));
    }
    while (table->filled % table->columns < table->columns - 1)
        table_add(table, "-");
    add_start(table, json_object_get(range, "start"));
    return is_available && strcmp(state, "degraded") != 0;
}

static int show_ranges(const json_t *answer, FILE *out)
{
    static const char *const headings[] = {"RANGE",  "STATE",  "SIZE",     "OPS/S",
                                           "VOTERS", "LEADER", "STARTS AT"};
    AUTO_VALUE(table) table = {.columns = sizeof headings / sizeof headings[0]};
    const json_t *ranges = json_object_get(answer, "ranges");
    bool is_well = true;
    for (unsigned i = 0; i < table.columns; i++)
        table_add(&table, "%s", headings[i]);
    for (size_t i = 0; i < json_array_size(ranges); i++)
        is_well &= add_range(&table, json_array_get(ranges, i));
    table_print(&table, out);
    fputc('\n', out);
    (void)show_thresholds(answer, out); /* always 0 */
    return is_well ? 0 : ADMIN_CARE;
}

static int show_split(const json_t *answer, FILE *out)
{
    fprintf(out, "range %" PRIu64 " %s\n", number_of(answer, "id"),
            flag_of(answer, "pending")   ? "will start there; the split continues in the background"
            : flag_of(answer, "created") ? "now starts there"
                                         : "already starts there");
    return 0;
}

static int show_bucket(const json_t *answer, FILE *out)
{
    uint64_t ranges = number_of(answer, "ranges");
    fprintf(out, "keep-together is %s; the bucket is in %" PRIu64 " key range%s\n",
            text_of(answer, "keep_together"), ranges,
            ranges == 1 ? "" : "s, and a rename between two of them copies the data");
    return 0;
}

/* --- commands --- */

int admin_ranges(struct admin_run *run)
{
    return admin_get(run, "/ranges", show_ranges);
}

int admin_ranges_split(struct admin_run *run)
{
    struct slice path = slice_of_text(run->words[2]);
    size_t slash = slice_find(path, '/');
    AUTO_STRING bucket = slice_to_text(slice_first(path, slash));
    AUTO_STRING key = slice_to_text(slice_skip(path, slash + 1));
    AUTO_STRING text = ADMIN_URL("/ranges/split", "bucket", bucket, "key", key);
    return admin_post(run, text, show_split);
}

int admin_ranges_threshold(struct admin_run *run)
{
    bool is_size = strcmp(run->words[1], "split-size") == 0;
    const char *name = is_size ? "split_bytes" : "split_operations";
    const char *word = run->words[2];
    uint64_t value = 0;
    if (strcmp(word, "off") == 0 || strcmp(word, "default") == 0) {
        AUTO_STRING target = mem_format("/ranges/settings?%s=%s", name, word);
        return admin_post(run, target, show_thresholds);
    }
    if ((is_size ? size_parse(word, &value)
                 : text_parse_u64(slice_of_text(word), UINT64_MAX, &value)) != OK) {
        run->usage_error =
            is_size ? "cannot set the split threshold: specify a size such as 4GiB, off or default"
                    : "cannot set the split threshold: specify a number of operations per second, "
                      "off or default";
        return ADMIN_USAGE;
    }
    AUTO_STRING target = mem_format("/ranges/settings?%s=%" PRIu64, name, value);
    return admin_post(run, target, show_thresholds);
}

int admin_ranges_keep_together(struct admin_run *run)
{
    bool sets = run->word_count > 3;
    AUTO_STRING text =
        ADMIN_URL("/ranges/bucket", "bucket", run->words[2], "keep_together", run->words[3]);
    return sets ? admin_post(run, text, show_bucket) : admin_get(run, text, show_bucket);
}
