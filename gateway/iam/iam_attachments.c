/* The attached and the inline policies of users, groups and roles; see iam_call.h. */
#include "iam_call.h"

#include "base/mem.h"
#include "gateway/permissions.h"
#include "gateway/policy_warnings.h"
#include "s3/json_fields.h"
#include "s3/statement.h"

enum { INLINE_BYTES_MAX = 10'240 }; /* of all together; Amazon's limit for a role */

static size_t policy_count(const json_t *record)
{
    return json_array_size(json_object_get(record, "policies")) +
           json_object_size(json_object_get(record, "inline"));
}

static enum err refuse_count(struct iam_call *call)
{
    return access_refuse(&call->editor, ERR_LIMIT, "a %s can have at most %d policies",
                         IAM_WORDS[call->type].noun, PERMISSIONS_NAMES_MAX);
}

/* --- attached --- */

static enum s3_error require_policy(struct iam_call *call, struct iam_entity *policy)
{
    TRY(iam_find_policy_by_arn(call, policy));
    return policy->record != NULL
               ? S3_OK
               : iam_refuse_missing(call, "policy", iam_parameter(call, "PolicyArn"));
}

static bool is_attached(const struct iam_call *call, const struct iam_entity *policy)
{
    return statement_contains(json_object_get(call->subject.record, "policies"), policy->name);
}

enum s3_error iam_attach(struct iam_call *call)
{
    AUTO_VALUE(iam_entity) policy = {0};
    TRY(require_policy(call, &policy));
    if (!is_attached(call, &policy) && policy_count(call->subject.record) >= PERMISSIONS_NAMES_MAX)
        return iam_edited(call, refuse_count(call));
    json_auto_t *names = json_pack("[s]", policy.name);
    return iam_change(call, &call->subject, (struct record_change){.policies.added = names}, NULL,
                      NULL);
}

enum s3_error iam_detach(struct iam_call *call)
{
    AUTO_VALUE(iam_entity) policy = {0};
    TRY(require_policy(call, &policy));
    if (!is_attached(call, &policy))
        return IAM_FAIL(call, S3_NO_SUCH_ENTITY, "The policy %s is not attached to the %s.",
                        policy.name, IAM_WORDS[call->type].noun);
    json_auto_t *names = json_pack("[s]", policy.name);
    return iam_change(call, &call->subject, (struct record_change){.policies.removed = names}, NULL,
                      NULL);
}

enum s3_error iam_list_attached(struct iam_call *call)
{
    AUTO_VALUE(iam_page) page = {0};
    json_auto_t *names = iam_sorted_names(json_object_get(call->subject.record, "policies"));
    TRY(iam_page_begin(call, "AttachedPolicies", &page));
    for (size_t i = 0; i < json_array_size(names) && !page.is_truncated; i++) {
        AUTO_VALUE(iam_entity) policy = {0};
        struct slice name = slice_of_text(statement_text(names, i));
        TRY(iam_find_policy(call, name, &policy));
        if (policy.record == NULL || !iam_has_path_prefix(call, policy.record) ||
            !iam_page_takes(&page, policy.name))
            continue;
        AUTO_STRING arn = iam_arn(call, IAM_POLICY, name, policy.record);
        xml_open(&call->xml, "member");
        xml_element(&call->xml, "PolicyName", iam_policy_name(name));
        xml_element_text(&call->xml, "PolicyArn", arn);
        xml_close(&call->xml);
    }
    return iam_page_end(call, &page);
}

/* The key of a holder is its type, as a digit, and its name. */
static enum s3_error add_holder(struct iam_call *call, const struct iam_entity *holder,
                                void *argument, bool *is_done)
{
    struct iam_page *page = argument;
    AUTO_STRING key = mem_format("%d%s", holder->type, holder->name);
    if (iam_has_path_prefix(call, holder->record) && iam_page_takes(page, key)) {
        xml_open(&call->xml, "member");
        xml_element_text(&call->xml, IAM_WORDS[holder->type].name_field, holder->name);
        iam_write_id(call, holder);
        xml_close(&call->xml);
    }
    *is_done = page->is_truncated;
    return S3_OK;
}

enum s3_error iam_list_holders(struct iam_call *call)
{
    static const char *const lists[] = {
        [IAM_USER] = "PolicyUsers", [IAM_GROUP] = "PolicyGroups", [IAM_ROLE] = "PolicyRoles"};
    AUTO_VALUE(iam_page) page = {0};
    struct slice filter = iam_parameter(call, "EntityFilter");
    bool asks_for_boundaries =
        slice_equal_text(iam_parameter(call, "PolicyUsageFilter"), "PermissionsBoundary");
    TRY(iam_page_begin(call, NULL, &page));
    for (enum iam_type type = IAM_USER; type <= IAM_ROLE; type++) {
        struct iam_search search = {type, .list = "policies", .item = call->subject.name};
        xml_open(&call->xml, lists[type]);
        if (!asks_for_boundaries && !page.is_truncated &&
            (filter.data == NULL || slice_equal_text(filter, IAM_WORDS[type].element)))
            TRY(iam_visit(call, search, add_holder, &page));
        xml_close(&call->xml);
    }
    return iam_page_end(call, &page);
}

/* --- inline --- */

struct inline_policy {
    struct slice name;
    json_t *document; /* NULL: it is to be deleted */
};

static enum s3_error read_name(struct iam_call *call, struct slice *out_name)
{
    return iam_read_name(call, "PolicyName", META_ACCESS_NAME_BYTES_MAX, out_name);
}

static enum err set_inline(struct iam_call *call, json_t *record, const void *argument)
{
    const struct inline_policy *policy = argument;
    AUTO_STRING name = slice_to_text(policy->name);
    if (json_object_get(record, "inline") == NULL)
        (void)json_object_set_new(record, "inline", json_object());
    json_t *all = json_object_get(record, "inline");
    if (policy->document == NULL) {
        if (json_object_del(all, name) != 0)
            return access_refuse(&call->editor, ERR_NOT_FOUND, "the %s has no inline policy '%s'",
                                 IAM_WORDS[call->type].noun, name);
        if (json_object_size(all) == 0)
            (void)json_object_del(record, "inline");
        return OK;
    }
    (void)json_object_set(all, name, policy->document);
    size_t bytes = 0;
    const char *each = NULL;
    json_t *document = NULL;
    json_object_foreach(all, each, document)
    {
        bytes += json_dumpb(document, NULL, 0, JSON_COMPACT);
    }
    if (bytes > INLINE_BYTES_MAX)
        return access_refuse(&call->editor, ERR_LIMIT,
                             "the inline policies of a %s can have at most %d characters together",
                             IAM_WORDS[call->type].noun, INLINE_BYTES_MAX);
    return policy_count(record) <= PERMISSIONS_NAMES_MAX ? OK : refuse_count(call);
}

enum s3_error iam_put_inline(struct iam_call *call)
{
    struct slice name;
    json_auto_t *document = NULL;
    TRY(read_name(call, &name));
    TRY(iam_read_document(call, "PolicyDocument", false, INLINE_BYTES_MAX, &document));
    TRY(iam_change(call, &call->subject, (struct record_change){0}, set_inline,
                   &(struct inline_policy){name, document}));
    policy_log_part_warnings(document, false, IAM_WORDS[call->type].noun,
                             slice_of_text(call->subject.stored));
    return S3_OK;
}

enum s3_error iam_delete_inline(struct iam_call *call)
{
    struct inline_policy policy = {0};
    TRY(read_name(call, &policy.name));
    return iam_change(call, &call->subject, (struct record_change){0}, set_inline, &policy);
}

enum s3_error iam_get_inline(struct iam_call *call)
{
    struct slice name;
    TRY(read_name(call, &name));
    const json_t *document = json_object_getn(json_object_get(call->subject.record, "inline"),
                                              (const char *)name.data, name.bytes);
    if (document == NULL)
        return iam_refuse_missing(call, "inline policy", name);
    xml_element_text(&call->xml, IAM_WORDS[call->type].name_field, call->subject.name);
    xml_element(&call->xml, "PolicyName", name);
    iam_write_document(call, "PolicyDocument", document);
    return S3_OK;
}

enum s3_error iam_list_inline(struct iam_call *call)
{
    AUTO_VALUE(iam_page) page = {0};
    json_auto_t *names = iam_sorted_names(json_object_get(call->subject.record, "inline"));
    TRY(iam_page_begin(call, "PolicyNames", &page));
    for (size_t i = 0; i < json_array_size(names); i++) {
        if (iam_page_takes(&page, statement_text(names, i)))
            xml_element_text(&call->xml, "member", statement_text(names, i));
    }
    return iam_page_end(call, &page);
}
