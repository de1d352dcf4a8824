/* docs/reference/authorization.md prints the tables that the server uses. */
#include "base/bytes.h"
#include "s3/policy_operation.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { MANUAL_BYTES_MAX = 64 << 10 };

/* By bit number of enum s3_key_group. */
static const char *const group_names[] = {
    "listing",       "version",    "existing tags", "object tags", "bucket tags",        "ACL",
    "retention",     "legal hold", "storage",       "copy source", "metadata directive", "if-match",
    "if-none-match", "creation",   "new bucket",    "assume role",
};
enum { GROUP_COUNT = sizeof group_names / sizeof group_names[0] };
static_assert(1 << (GROUP_COUNT - 1) == S3_KEYS_LAST);

static const char *const triggers[] = {
    [S3_WHEN_ALWAYS] = "",
    [S3_WHEN_ACL] = " with an ACL",
    [S3_WHEN_TAGS] = " with tags",
    [S3_WHEN_RETENTION] = " with a retention",
    [S3_WHEN_LEGAL_HOLD] = " with a legal hold",
    [S3_WHEN_BYPASS] = " with the bypass header",
    [S3_WHEN_OBJECT_LOCK] = " with object lock",
    [S3_WHEN_OWNERSHIP] = " with an ownership",
};

/* `table` must be a paragraph of the manual, from its first row on. */
static void assert_in_manual(struct bytes *table)
{
    static char manual[MANUAL_BYTES_MAX];
    FILE *file = fopen(AUTHORIZATION_MANUAL, "re");
    assert_non_null(file);
    manual[fread(manual, 1, sizeof manual - 1, file)] = '\0';
    assert_int_equal(fclose(file), 0);
    bytes_append(table, slice_of("\n", 2));
    assert_false(table->overflow);
    if (strstr(manual, (const char *)table->data) == NULL) {
        fputs((const char *)table->data, stdout);
        fail_msg("the manual lacks the table above");
    }
}

static void append_operation(struct bytes *out, enum s3_operation operation)
{
    const struct s3_operation_policy *row = s3_operation_policy(operation);
    const char *separator = " ";
    bytes_append_format(out, "| %s | `%s` |", s3_operation_name(operation), row->action);
    if (row->reads_source) {
        bytes_append_format(out, " `s3:GetObject`%s on the source",
                            row->deletes_source ? " and `s3:DeleteObject`" : "");
        separator = "; ";
    }
    for (unsigned i = 0; i < S3_EXTRA_ACTIONS_MAX && row->extra[i].action != NULL; i++) {
        bytes_append_format(out, "%s`%s`%s%s", separator, row->extra[i].action,
                            row->extra[i].deny_only ? " must not be denied" : "",
                            triggers[row->extra[i].trigger]);
        separator = "; ";
    }
    bytes_append_text(out, " |");
    separator = " ";
    for (unsigned i = 0; i < GROUP_COUNT; i++) {
        if ((row->keys & 1u << i) == 0)
            continue;
        bytes_append_format(out, "%s%s", separator, group_names[i]);
        separator = ", ";
    }
    bytes_append_text(out, " |\n");
}

static void the_manual_lists_each_operation(void **state)
{
    (void)state;
    AUTO_VALUE(bytes) table = {.max = MANUAL_BYTES_MAX};
    bytes_append_text(&table, "|---|---|---|---|\n");
    for (enum s3_operation i = S3_OP_NONE + 1; i < S3_OP_END; i++)
        if (s3_operation_policy(i)->action != NULL)
            append_operation(&table, i);
    assert_in_manual(&table);
}

static void append_keys(struct bytes *out, const char *name, unsigned group, bool absent)
{
    const struct s3_policy_key *key;
    const char *separator = " ";
    bytes_append_format(out, "| %s |", name);
    for (uint32_t i = 0; (key = s3_policy_key_at(i)) != NULL; i++) {
        if (key->group != group || (key->source == S3_KEY_ABSENT) != absent)
            continue;
        bool has_tag = key->name[strlen(key->name) - 1] == '/';
        bytes_append_format(out, "%s`%s%s`", separator, key->name, has_tag ? "TAG" : "");
        separator = ", ";
    }
    bytes_append_text(out, " |\n");
}

static void the_manual_lists_each_condition_key(void **state)
{
    (void)state;
    AUTO_VALUE(bytes) table = {.max = MANUAL_BYTES_MAX};
    bytes_append_text(&table, "|---|---|\n");
    append_keys(&table, "every request", S3_KEYS_GLOBAL, false);
    for (unsigned i = 0; i < GROUP_COUNT; i++)
        append_keys(&table, group_names[i], 1u << i, false);
    append_keys(&table, "no request", S3_KEYS_GLOBAL, true);
    assert_in_manual(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_manual_lists_each_operation),
        cmocka_unit_test(the_manual_lists_each_condition_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
