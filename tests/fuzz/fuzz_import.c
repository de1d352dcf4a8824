/* What `shale import` reads from others: listings, settings, policies and MinIO's IAM export. */
#include "equivalence.h"
#include "foreign_policy.h"
#include "history.h"
#include "iam_export.h"
#include "s3/minio_policy.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static enum err same_id(void *context, const struct listed *version, struct listed *copy,
                        bool *out_same)
{
    (void)context;
    *out_same = strcmp(version->id, copy->id) == 0;
    return OK;
}

/* A page is sorted, and a history matches itself completely. */
static void check_listing(const xmlNode *root)
{
    AUTO_VALUE(listing_page) page = {0};
    AUTO_VALUE(listing_page) twin = {0};
    if (listing_page_parse(root, &page) != OK || listing_page_parse(root, &twin) != OK)
        return;
    size_t first_new = 0;
    enum err err = history_match(&page.entries, &twin.entries, same_id, NULL, &first_new);
    assert(err == OK);
    assert(first_new == page.entries.count);
    for (size_t i = 0; i < page.entries.count; i++) {
        const struct listed *entry = &page.entries.versions[i];
        assert(entry->match == &twin.entries.versions[i]);
        assert(strpbrk(entry->etag, "\r\n") == NULL);
        assert(i == 0 || strcmp(entry[-1].key, entry->key) <= 0);
    }
}

static void check_policy(const json_t *policy)
{
    json_auto_t *notes = json_array();
    json_auto_t *of_user = minio_policy_translate(policy, MINIO_POLICY_OF_IDENTITY, notes, NULL);
    assert(of_user != NULL || json_array_size(notes) > 0);
    json_decref(minio_policy_translate_v11(policy, MINIO_POLICY_OF_VERSIONED_BUCKET, notes));
    json_decref(foreign_policy_translate(policy, "b", notes, notes));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    json_auto_t *policy = json_loadb((const char *)data, bytes, 0, NULL);
    check_policy(policy);
    AUTO_VALUE(s3_reply) reply = s3_reply_parse(slice_of(data, bytes));
    check_listing(reply.root);
    assert(equivalent_xml(reply.root, reply.root));
    AUTO_VALUE(iam_export) export = {0};
    const char *cause = NULL;
    if (iam_export_parse(slice_of(data, bytes), &export, &cause) == OK)
        assert(equivalent_json(export.policies, export.policies));
    else
        assert(cause != NULL);
    return 0;
}
