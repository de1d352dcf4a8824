/* shale admin tenants: the buckets and keys of Kubernetes namespaces. */
#include "admin_handlers.h"

#include "admin_columns.h"

/* Prints the entries that have a tenant. */
static void print_owned(const struct column *columns, const json_t *entries, FILE *out)
{
    json_auto_t *owned = json_array();
    for (size_t i = 0; i < json_array_size(entries); i++) {
        if (json_object_get(json_array_get(entries, i), "tenant") != NULL)
            (void)json_array_append(owned, json_array_get(entries, i)); /* only memory */
    }
    columns_print(columns, owned, out);
}

int admin_print_tenants(const json_t *response, FILE *out)
{
    static const struct column buckets[] = {
        {"BUCKET", "bucket", cell_text_or_dash},
        {"OWNER", "tenant", cell_text_or_dash},
        {"UID", "tenant_id", cell_text_or_dash},
        {0},
    };
    static const struct column grants[] = {
        {"GRANT", "id", cell_text_or_dash},
        {"NAMESPACE", "tenant", cell_text_or_dash},
        {"BUCKET", "bucket", cell_text_or_dash},
        {"ACCESS", "access", cell_text_or_dash},
        {"PREFIX", "prefix", cell_text_or_dash},
        {"ACCESS KEY", "access_key", cell_text_or_dash},
        {0},
    };
    print_owned(buckets, json_object_get(response, "buckets"), out);
    fputc('\n', out);
    print_owned(grants, json_object_get(response, "grants"), out);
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
