/* See admin_tenants_command.h. */
#include "admin_tenants_command.h"

#include "table.h"

struct column {
    const char *heading, *field;
};

/* Prints the entries that have a tenant. */
static void print_table(const json_t *entries, const struct column *columns, unsigned count,
                        FILE *out)
{
    AUTO_VALUE(table) table = {.columns = count};
    for (unsigned i = 0; i < count; i++)
        table_add(&table, "%s", columns[i].heading);
    for (size_t row = 0; row < json_array_size(entries); row++) {
        const json_t *entry = json_array_get(entries, row);
        for (unsigned i = 0; i < count && json_object_get(entry, "tenant") != NULL; i++) {
            const char *text = json_string_value(json_object_get(entry, columns[i].field));
            table_add(&table, "%s", text != NULL && text[0] != '\0' ? text : "-");
        }
    }
    table_print(&table, out);
}

int admin_print_tenants(const json_t *response, FILE *out)
{
    static const struct column buckets[] = {
        {"BUCKET", "bucket"}, {"OWNER", "tenant"}, {"UID", "tenant_id"}};
    static const struct column grants[] = {{"GRANT", "id"},      {"NAMESPACE", "tenant"},
                                           {"BUCKET", "bucket"}, {"ACCESS", "access"},
                                           {"PREFIX", "prefix"}, {"ACCESS KEY", "access_key"}};
    print_table(json_object_get(response, "buckets"), buckets, sizeof buckets / sizeof buckets[0],
                out);
    fputc('\n', out);
    print_table(json_object_get(response, "grants"), grants, sizeof grants / sizeof grants[0], out);
    return 0;
}

int admin_print_owner(const json_t *response, FILE *out)
{
    const char *tenant = json_string_value(json_object_get(response, "tenant"));
    fputs("The bucket belongs to ", out);
    admin_print_text(out, tenant != NULL ? tenant : "no namespace");
    fputs(". The keys that namespaces had for it are revoked.\n", out);
    return 0;
}

int admin_print_revoked(const json_t *response, FILE *out)
{
    bool revoked = json_is_true(json_object_get(response, "revoked"));
    fputs(revoked ? "The grant is revoked.\n" : "There is no such grant.\n", out);
    return revoked ? 0 : ADMIN_CARE;
}
