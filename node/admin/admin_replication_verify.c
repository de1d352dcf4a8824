/* See admin_replication_verify.h. */
#include "admin_replication_verify.h"

#include "gateway/replication_verify.h"

static const char *const KIND_NAMES[] = {
    [VERIFY_MISSING] = "missing", [VERIFY_DIFFERENT] = "different",   [VERIFY_EXTRA] = "extra",
    [VERIFY_FAILED] = "failed",   [VERIFY_UNVERIFIED] = "unverified",
};

/* The target's keys and ids need not be UTF-8. */
static json_t *text_or_placeholder(const char *text)
{
    json_t *value = json_string(text);
    return value != NULL ? value : json_string("(not UTF-8)");
}

enum err admin_replication_verify_page(struct io *io, struct gateway *gateway,
                                       const struct admin_query *query, const char *target,
                                       json_t **out_response, struct bytes *out_error)
{
    struct verify_request request = {.bucket = admin_query_text(query, "bucket"),
                                     .target = target,
                                     .prefix = admin_query_text(query, "prefix"),
                                     .with_data = admin_query_switch(query, "data"),
                                     .cursor = admin_query_text(query, "cursor")};
    AUTO_VALUE(verify_page) page = {0};
    TRY(replication_verify(io, gateway, &request, &page, out_error));
    json_t *differences = json_array();
    for (uint32_t i = 0; i < page.finding_count; i++) {
        const struct verify_finding *finding = &page.findings[i];
        (void)json_array_append_new(
            differences,
            json_pack("{s:s, s:o, s:o, s:s}", "kind", KIND_NAMES[finding->kind], "key",
                      text_or_placeholder(finding->key), "version_id",
                      text_or_placeholder(finding->version_id), "detail", finding->detail));
    }
    *out_response = json_pack("{s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:s?}", "differences",
                              differences, "matching", (json_int_t)page.matching, "pending",
                              (json_int_t)page.pending, "kept", (json_int_t)page.kept, "unread",
                              (json_int_t)page.unread, "unconfirmed", (json_int_t)page.unconfirmed,
                              "compared_bytes", (json_int_t)page.compared_bytes, "next", page.next);
    return OK;
}
