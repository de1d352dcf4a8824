/* See admin_show_estimate.h. */
#include "admin_show_estimate.h"

#include "admin_show.h"
#include "base/mem.h"
#include "s3/json_fields.h"
#include "table.h"
#include <inttypes.h>
#include <stdbool.h>

/* Both columns of the table. */
struct sides {
    const json_t *before, *after;
};

static void add_counts(struct table *table, const char *label, struct sides sides, const char *name)
{
    table_add(table, "%s", label);
    table_add(table, "%" PRIu64, number_of(sides.before, name));
    table_add(table, "%" PRIu64, number_of(sides.after, name));
}

static void add_sizes(struct table *table, const char *label, struct sides sides, const char *name)
{
    char size[TABLE_SIZE_BYTES];
    table_add(table, "%s", label);
    table_add(table, "%s", table_size(number_of(sides.before, name), size));
    table_add(table, "%s", table_size(number_of(sides.after, name), size));
}

static void add_failures(struct table *table, const char *subject, struct sides sides,
                         const char *name)
{
    static const char *const kinds[] = {"drives", "hosts", "zones"};
    struct sides failures = {json_object_get(sides.before, name),
                             json_object_get(sides.after, name)};
    bool has_zones = number_of(failures.before, "zones") + number_of(failures.after, "zones") > 0;
    for (unsigned i = 0; i < (has_zones ? 3 : 2); i++) {
        AUTO_STRING label = mem_format("%s: %s that can fail", subject, kinds[i]);
        add_counts(table, label, failures, kinds[i]);
    }
}

int admin_show_estimate(const json_t *estimate, FILE *out)
{
    struct sides sides = {json_object_get(estimate, "before"), json_object_get(estimate, "after")};
    AUTO_VALUE(table) table = {.columns = 3};
    table_add(&table, "%s", "");
    table_add(&table, "BEFORE");
    table_add(&table, "AFTER");
    add_counts(&table, "hosts", sides, "hosts");
    add_counts(&table, "drives", sides, "drives");
    table_add(&table, "profile");
    table_add(&table, "%s", text_of(sides.before, "profile"));
    table_add(&table, "%s", text_of(sides.after, "profile"));
    add_failures(&table, "data", sides, "tolerates");
    add_failures(&table, "metadata", sides, "metadata_tolerates");
    if (number_of(sides.before, "full_drives") > 0)
        add_counts(&table, "full drives", sides, "full_drives");
    add_sizes(&table, "raw capacity", sides, "capacity_bytes");
    add_sizes(&table, "raw space used", sides, "stored_bytes");
    add_sizes(&table, "usable capacity", sides, "usable_bytes");
    table_print(&table, out);

    char moved[TABLE_SIZE_BYTES];
    char reencoded[TABLE_SIZE_BYTES];
    fprintf(out, "\n%s to move, %s to re-encode\n",
            table_size(number_of(estimate, "move_bytes"), moved),
            table_size(number_of(estimate, "reencode_bytes"), reencoded));
    if (text_of(estimate, "warning")[0] != '\0') {
        fputs("warning: ", out);
        admin_print_text(out, text_of(estimate, "warning"));
        fputc('\n', out);
    }
    const char *refusal = text_of(estimate, "refusal");
    if (refusal[0] == '\0')
        return 0;
    fputs("the change would be refused: ", out);
    admin_print_text(out, refusal);
    fputc('\n', out);
    return 1;
}
