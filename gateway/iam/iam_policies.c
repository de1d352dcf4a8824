/* Managed policies and their versions; see iam_call.h.
 *
 * The policy's own record is its default version, however it was stored. Its *details* are in a
 * second record (POLICY_DETAILS_PREFIX): {"path", "description", "tags", "created", "default": ID,
 * "last": N, "versions": {ID: {"created": MS, "document": POLICY}}}. That is written first, and
 * brought into line with the policy whenever it is read, so an interruption leaves no
 * contradiction. The record of an entity is the details after that, with "text" and
 * "is_built_in". */
#include "iam_call.h"

#include "base/mem.h"
#include "gateway/permissions.h"
#include "s3/json_fields.h"
#include "s3/policy_dialect.h"
#include "s3/statement.h"

#include <inttypes.h>
#include <stdlib.h>

enum { VERSIONS_MAX = 5, DOCUMENT_BYTES_MAX = 6144, ATTEMPTS_MAX = 16 };

/* --- reading --- */

struct slice iam_policy_name(struct slice name)
{
    return permissions_managed(name).data != NULL ? slice_skip(name, strlen(MANAGED_POLICY_PREFIX))
                                                  : name;
}

static json_t *versions_of(const json_t *details)
{
    return json_object_get(details, "versions");
}

static const char *add_version(json_t *details, json_t *document, uint64_t now_ms)
{
    uint64_t number = number_of(details, "last") + 1;
    AUTO_STRING id = mem_format("v%" PRIu64, number);
    (void)json_object_set_new(details, "last", json_integer((json_int_t)number));
    (void)json_object_set_new(
        versions_of(details), id,
        json_pack("{s:I, s:O}", "created", (json_int_t)now_ms, "document", document));
    return json_object_iter_key(json_object_iter_at(versions_of(details), id));
}

static bool has_document(const json_t *version, const json_t *document)
{
    return json_equal(json_object_get(version, "document"), document);
}

/* The default version is the one that equals the policy. If none does, the policy is a new one. */
static json_t *reconcile(struct slice stored, struct bytes *text)
{
    json_t *details = json_loadb((const char *)stored.data, stored.bytes, 0, NULL);
    s3_policy_unmark(text);
    json_auto_t *document = json_loadb((const char *)text->data, text->bytes, 0, NULL);
    if (details == NULL)
        details = json_pack("{s:{}}", "versions");
    const char *found = NULL, *id = NULL;
    json_t *version = NULL;
    json_object_foreach(versions_of(details), id, version)
    {
        if (has_document(version, document) &&
            (found == NULL || strcmp(id, text_of(details, "default")) == 0))
            found = id;
    }
    if (found == NULL)
        found = add_version(details, document, number_of(details, "created"));
    (void)json_object_set_new(details, "default", json_string(found));
    (void)json_object_set_new(details, "text", json_stringn((const char *)text->data, text->bytes));
    return details;
}

static char *details_name(const char *stored)
{
    return mem_format(POLICY_DETAILS_PREFIX "%s", stored);
}

/* `out` stays empty if there are none. */
static enum err read_details(struct iam_call *call, const char *stored, struct bytes *out)
{
    AUTO_STRING name = details_name(stored);
    enum err err = strlen(name) > META_ACCESS_NAME_BYTES_MAX
                       ? ERR_NOT_FOUND
                       : meta_access_find(call->io, call->editor.meta, ACCESS_TENANCY,
                                          slice_of_text(name), out);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Sets the record of the policy, and fills the empty `details` with those that are stored. */
static enum err load(struct iam_call *call, struct iam_entity *policy, struct bytes *details)
{
    AUTO_VALUE(bytes) text = {.max = META_ACCESS_VALUE_BYTES_MAX};
    struct slice stored = slice_of_text(policy->stored);
    bool is_built_in = permissions_is_built_in(slice_of_text(policy->name));
    enum err err =
        stored.bytes > META_ACCESS_NAME_BYTES_MAX ? ERR_NOT_FOUND
        : is_built_in ? permissions_find_policy(call->io, call->editor.meta, stored, &text)
                      : meta_access_find(call->io, call->editor.meta, ACCESS_POLICY, stored, &text);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    if (!is_built_in)
        TRY(read_details(call, policy->stored, details));
    json_decref(policy->record);
    policy->record = err == OK ? reconcile(bytes_slice(details), &text) : NULL;
    if (is_built_in)
        (void)json_object_set_new(policy->record, "is_built_in", json_true());
    return OK;
}

enum s3_error iam_find_policy(struct iam_call *call, struct slice name, struct iam_entity *policy)
{
    AUTO_VALUE(bytes) details = {.max = META_ACCESS_VALUE_BYTES_MAX};
    *policy = (struct iam_entity){IAM_POLICY, slice_to_text(name),
                                  .stored = account_qualify(call->account, name)};
    return iam_edited(call, load(call, policy, &details));
}

enum s3_error iam_find_policy_by_arn(struct iam_call *call, struct iam_entity *policy)
{
    struct slice arn = iam_parameter(call, "PolicyArn");
    const uint8_t *slash = arn.bytes > 0 ? memrchr(arn.data, '/', arn.bytes) : NULL;
    if (!slice_starts_with(arn, SLICE_LITERAL("arn:")) || slash == NULL ||
        slash + 1 == arn.data + arn.bytes)
        return IAM_FAIL(call, S3_INVALID_INPUT,
                        "PolicyArn must have the form arn:aws:iam::ACCOUNT:policy/NAME.");
    struct slice name = slice_skip(arn, (size_t)(slash + 1 - arn.data));
    AUTO_STRING managed = mem_format(MANAGED_POLICY_PREFIX "%.*s", SLICE_PRINT(name));
    bool is_managed = slice_equal_text(s3_arn_account(arn), "aws") &&
                      permissions_managed(slice_of_text(managed)).data != NULL;
    TRY(iam_find_policy(call, is_managed ? slice_of_text(managed) : name, policy));
    /* Another spelling could evade a condition on iam:PolicyARN. */
    AUTO_STRING own = iam_arn(call, IAM_POLICY, slice_of_text(policy->name), policy->record);
    if (!slice_equal_text(arn, own))
        json_decref(TAKE(policy->record));
    return S3_OK;
}

/* --- descriptions --- */

static enum s3_error count_holder(struct iam_call *call, const struct iam_entity *holder,
                                  void *counts, bool *is_done)
{
    (void)call;
    const json_t *names = json_object_get(holder->record, "policies");
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = statement_text(names, i);
        (void)json_object_set_new(counts, name,
                                  json_integer((json_int_t)number_of(counts, name) + 1));
    }
    *is_done = false;
    return S3_OK;
}

/* Adds to the object `counts` how often each policy is attached, or at least `name`. */
static enum s3_error count_holders(struct iam_call *call, const char *name, json_t *counts)
{
    for (enum iam_type type = IAM_USER; type <= IAM_ROLE; type++) {
        struct iam_search search = {type, .list = name != NULL ? "policies" : NULL, .item = name};
        TRY(iam_visit(call, search, count_holder, counts));
    }
    return S3_OK;
}

static void write_policy(struct iam_call *call, const char *element,
                         const struct iam_entity *policy, const json_t *counts)
{
    struct xml_writer *xml = &call->xml;
    const json_t *details = policy->record;
    const char *id = text_of(details, "default");
    AUTO_STRING arn = iam_arn(call, IAM_POLICY, slice_of_text(policy->name), details);
    xml_open(xml, element);
    xml_element(xml, "PolicyName", iam_policy_name(slice_of_text(policy->name)));
    iam_write_id(call, policy);
    xml_element_text(xml, "Arn", arn);
    xml_element_text(xml, "Path", text_or(details, "path", "/"));
    xml_element_text(xml, "DefaultVersionId", id);
    xml_element_u64(xml, "AttachmentCount", number_of(counts, policy->name));
    xml_element_u64(xml, "PermissionsBoundaryUsageCount", 0);
    xml_element_bool(xml, "IsAttachable", true);
    if (text_of(details, "description")[0] != '\0')
        xml_element_text(xml, "Description", text_of(details, "description"));
    iam_write_time(call, "CreateDate", number_of(details, "created"));
    iam_write_time(call, "UpdateDate",
                   number_of(json_object_get(versions_of(details), id), "created"));
    iam_write_tags(call, details);
    xml_close(xml);
}

enum s3_error iam_get_policy(struct iam_call *call)
{
    json_auto_t *counts = json_object();
    TRY(count_holders(call, call->subject.name, counts));
    write_policy(call, "Policy", &call->subject, counts);
    return S3_OK;
}

static void write_version(struct iam_call *call, const char *element, const char *id,
                          bool with_document)
{
    const json_t *details = call->subject.record;
    const json_t *version = json_object_get(versions_of(details), id);
    bool is_default = strcmp(id, text_of(details, "default")) == 0;
    xml_open(&call->xml, element);
    if (with_document && is_default)
        iam_write_text(call, "Document", text_slice_of(details, "text"));
    else if (with_document)
        iam_write_document(call, "Document", json_object_get(version, "document"));
    xml_element_text(&call->xml, "VersionId", id);
    xml_element_bool(&call->xml, "IsDefaultVersion", is_default);
    iam_write_time(call, "CreateDate", number_of(version, "created"));
    xml_close(&call->xml);
}

/* --- lists --- */

struct listing {
    struct iam_page page;
    json_t *counts;
};

static void listing_deinit(struct listing *listing)
{
    iam_page_deinit(&listing->page);
    json_decref(listing->counts);
}

/* The key of a built-in policy is 0 and its name, and that of any other 1 and its name. */
static void add_listed(struct iam_call *call, const struct iam_entity *policy,
                       struct listing *listing)
{
    AUTO_STRING key = mem_format("%d%s", !flag_of(policy->record, "is_built_in"), policy->name);
    bool is_wanted = number_of(listing->counts, policy->name) > 0 ||
                     !slice_equal_text(iam_parameter(call, "OnlyAttached"), "true");
    if (is_wanted && iam_has_path_prefix(call, policy->record) &&
        iam_page_takes(&listing->page, key))
        write_policy(call, "member", policy, listing->counts);
}

static enum s3_error list_built_in(struct iam_call *call, struct listing *listing)
{
    json_auto_t *names = json_pack("[s, s, s]", "readonly", "readwrite", "writeonly");
    for (const char *const *name = PERMISSIONS_MANAGED; *name != NULL; name++)
        statement_add(names, *name);
    json_auto_t *sorted = iam_sorted_names(names);
    for (size_t i = 0; i < json_array_size(sorted); i++) {
        AUTO_VALUE(iam_entity) policy = {0};
        TRY(iam_find_policy(call, slice_of_text(statement_text(sorted, i)), &policy));
        add_listed(call, &policy, listing);
    }
    return S3_OK;
}

/* Both lists are in the order of the policies' names. */
static enum s3_error list_stored(struct iam_call *call, struct listing *listing)
{
    AUTO_VALUE(account_iterator)
    policies = ACCOUNT_RECORDS(call->editor.meta, call->account, ACCESS_POLICY);
    if (slice_starts_with(listing->page.marker, SLICE_LITERAL("1")))
        policies.after = slice_skip(listing->page.marker, 1);
    AUTO_STRING first = account_qualify(call->account, policies.after);
    AUTO_STRING start = details_name(first);
    AUTO_VALUE(access_iterator)
    details = {.client = call->editor.meta,
               .kind = ACCESS_TENANCY,
               .after = slice_first(slice_of_text(start), META_ACCESS_NAME_BYTES_MAX)};
    bool has_details = access_iterator_next(call->io, &details);
    while (!listing->page.is_truncated && account_iterator_next(call->io, &policies)) {
        AUTO_VALUE(bytes) text = {.max = META_ACCESS_VALUE_BYTES_MAX};
        AUTO_VALUE(iam_entity)
        policy = {IAM_POLICY, slice_to_text(policies.name),
                  .stored = slice_to_text(policies.records.name)};
        AUTO_STRING wanted = details_name(policy.stored);
        if (strchr(policy.name, '/') != NULL || permissions_is_built_in(policies.name))
            continue; /* no ARN names it, or it has been listed */
        while (has_details && slice_compare(details.name, slice_of_text(wanted)) < 0)
            has_details = access_iterator_next(call->io, &details);
        bool matches = has_details && slice_equal_text(details.name, wanted);
        bytes_append(&text, policies.records.value);
        policy.record = reconcile(matches ? details.value : SLICE_LITERAL(""), &text);
        add_listed(call, &policy, listing);
    }
    return iam_edited(call, details.err != OK ? details.err : policies.records.err);
}

enum s3_error iam_list_policies(struct iam_call *call)
{
    AUTO_VALUE(listing) listing = {.counts = json_object()};
    struct slice scope = iam_parameter(call, "Scope");
    bool is_local = slice_equal_text(scope, "Local"), is_amazons = slice_equal_text(scope, "AWS");
    TRY(iam_page_begin(call, "Policies", &listing.page));
    if (slice_equal_text(iam_parameter(call, "PolicyUsageFilter"), "PermissionsBoundary"))
        return iam_page_end(call, &listing.page);
    TRY(count_holders(call, NULL, listing.counts));
    if (!is_local)
        TRY(list_built_in(call, &listing));
    if (!is_amazons)
        TRY(list_stored(call, &listing));
    return iam_page_end(call, &listing.page);
}

enum s3_error iam_list_versions(struct iam_call *call)
{
    AUTO_VALUE(iam_page) page = {0};
    json_auto_t *ids = json_array();
    const char *id = NULL;
    json_t *version = NULL;
    json_object_foreach(versions_of(call->subject.record), id, version)
    {
        (void)json_array_insert_new(ids, 0, json_string(id)); /* the newest first */
    }
    TRY(iam_page_begin(call, "Versions", &page));
    for (size_t i = 0; i < json_array_size(ids); i++) {
        uint64_t number = strtoull(statement_text(ids, i) + strlen("v"), NULL, 10);
        AUTO_STRING key = mem_format("%" PRIu64, UINT64_MAX - number); /* of 20 digits */
        if (iam_page_takes(&page, key))
            write_version(call, "member", statement_text(ids, i), false);
    }
    return iam_page_end(call, &page);
}

/* --- changes --- */

/* ERR_STALE: they are no longer `stored`. */
static enum err store_details(struct iam_call *call, struct slice stored, json_t *details)
{
    AUTO_STRING name = details_name(call->subject.stored);
    json_auto_t *kept = json_copy(details);
    (void)json_object_del(kept, "text");
    AUTO_STRING text = json_dumps(kept, JSON_COMPACT);
    if (strlen(name) > META_ACCESS_NAME_BYTES_MAX)
        return access_refuse(&call->editor, ERR_INVALID,
                             "the name of the policy is too long by %zu characters",
                             strlen(name) - META_ACCESS_NAME_BYTES_MAX);
    if (strlen(text) > META_ACCESS_VALUE_BYTES_MAX)
        return access_refuse(&call->editor, ERR_LIMIT,
                             "the versions and tags of the policy are too large; delete some");
    enum err err = meta_access_replace(call->io, call->editor.meta, ACCESS_TENANCY,
                                       slice_of_text(name), stored, slice_of_text(text));
    return err == ERR_PRECONDITION ? ERR_STALE : err;
}

static enum s3_error refuse_built_in(struct iam_call *call)
{
    return flag_of(call->subject.record, "is_built_in")
               ? IAM_FAIL(call, S3_ACCESS_DENIED, "A built-in policy cannot be changed.")
               : S3_OK;
}

static enum err change_once(struct iam_call *call, iam_amend_fn *amend, const void *argument)
{
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(load(call, &call->subject, &stored));
    if (call->subject.record == NULL)
        return access_refuse(&call->editor, ERR_NOT_FOUND, "the policy has just been deleted");
    TRY(amend(call, call->subject.record, argument));
    return store_details(call, bytes_slice(&stored), call->subject.record);
}

static enum s3_error change_details(struct iam_call *call, iam_amend_fn *amend,
                                    const void *argument)
{
    enum err err = ERR_STALE;
    TRY(refuse_built_in(call));
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX && err == ERR_STALE; attempt++)
        err = change_once(call, amend, argument);
    return iam_edited(call, err);
}

static enum s3_error put_policy(struct iam_call *call, struct slice text)
{
    return iam_edited(call,
                      access_policy_put(&call->editor, slice_of_text(call->subject.stored), text));
}

static enum err set_tags(struct iam_call *call, json_t *details, const void *argument)
{
    (void)argument;
    return iam_apply_tags(call, details)
               ? OK
               : access_refuse(&call->editor, ERR_LIMIT,
                               "the number of tags has reached its limit");
}

enum s3_error iam_change_policy_tags(struct iam_call *call)
{
    return change_details(call, set_tags, NULL);
}

enum s3_error iam_create_policy(struct iam_call *call)
{
    struct iam_entity *policy = &call->subject;
    uint64_t now_ms = io_wall_ms(call->io);
    json_auto_t *details =
        json_pack("{s:I, s:s, s:{}}", "created", (json_int_t)now_ms, "default", "v1", "versions");
    json_auto_t *document = NULL;
    AUTO_VALUE(bytes) left = {.max = META_ACCESS_VALUE_BYTES_MAX}; /* by an interruption */
    TRY(iam_read_path(call, "Path", details));
    TRY(iam_read_description(call, details));
    TRY(iam_read_document(call, "PolicyDocument", false, DOCUMENT_BYTES_MAX, &document));
    TRY(iam_edited(call, set_tags(call, details, NULL)));
    (void)add_version(details, document, now_ms);
    TRY(iam_edited(call, load(call, policy, &left)));
    if (policy->record != NULL)
        return IAM_FAIL(call, S3_ENTITY_ALREADY_EXISTS, "A policy called %s already exists.",
                        policy->name);
    /* A concurrent creation can replace these, so the one that succeeds stores them again, and
     * differently, which makes a later replacement fail. */
    json_auto_t *pending = json_copy(details);
    (void)json_object_set_new(pending, "pending", json_true());
    TRY(iam_edited(call, store_details(call, bytes_slice(&left), pending)));
    AUTO_STRING name = details_name(policy->stored);
    AUTO_STRING text = json_dumps(details, JSON_COMPACT);
    enum err err = access_policy_add(&call->editor, slice_of_text(policy->stored),
                                     iam_parameter(call, "PolicyDocument"));
    if (err == ERR_LIMIT) /* refused requests must not accumulate records */
        (void)meta_access_put(call->io, call->editor.meta, ACCESS_TENANCY, slice_of_text(name),
                              slice_of(NULL, 0)); /* or the next attempt replaces it */
    TRY(iam_edited(call, err));
    TRY(iam_edited(call, meta_access_put(call->io, call->editor.meta, ACCESS_TENANCY,
                                         slice_of_text(name), slice_of_text(text))));
    policy->record = TAKE(details);
    write_policy(call, "Policy", policy, NULL);
    return S3_OK;
}

enum s3_error iam_delete_policy(struct iam_call *call)
{
    TRY(refuse_built_in(call));
    if (json_object_size(versions_of(call->subject.record)) > 1)
        return IAM_FAIL(
            call, S3_DELETE_CONFLICT,
            "Cannot delete the policy; delete its versions other than the default first.");
    enum err err = access_remove(&call->editor, ACCESS_POLICY, slice_of_text(call->subject.stored));
    return iam_edited(call, err == ERR_PRECONDITION ? ERR_NOT_EMPTY : err);
}

/* --- versions --- */

static bool sets_default(const struct iam_call *call)
{
    return slice_equal_text(iam_parameter(call, "SetAsDefault"), "true");
}

static enum err append_version(struct iam_call *call, json_t *details, const void *document)
{
    json_auto_t *copy = json_deep_copy(document);
    if (json_object_size(versions_of(details)) >= VERSIONS_MAX)
        return access_refuse(&call->editor, ERR_LIMIT,
                             "a policy can have at most %d versions; delete one", VERSIONS_MAX);
    const char *id = add_version(details, copy, io_wall_ms(call->io));
    if (sets_default(call))
        (void)json_object_set_new(details, "default", json_string(id));
    return OK;
}

enum s3_error iam_create_version(struct iam_call *call)
{
    json_auto_t *document = NULL;
    TRY(iam_read_document(call, "PolicyDocument", false, DOCUMENT_BYTES_MAX, &document));
    TRY(change_details(call, append_version, document));
    if (sets_default(call))
        TRY(put_policy(call, iam_parameter(call, "PolicyDocument")));
    AUTO_STRING id = mem_format("v%" PRIu64, number_of(call->subject.record, "last"));
    write_version(call, "PolicyVersion", id, false);
    return S3_OK;
}

static enum err require_version(struct iam_call *call, const json_t *details, const char *id)
{
    return json_object_get(versions_of(details), id) != NULL
               ? OK
               : access_refuse(&call->editor, ERR_NOT_FOUND, "the policy has no version '%.32s'",
                               id);
}

enum s3_error iam_get_version(struct iam_call *call)
{
    AUTO_STRING id = slice_to_text(iam_parameter(call, "VersionId"));
    TRY(iam_edited(call, require_version(call, call->subject.record, id)));
    write_version(call, "PolicyVersion", id, true);
    return S3_OK;
}

static enum err drop_version(struct iam_call *call, json_t *details, const void *id)
{
    TRY(require_version(call, details, id));
    if (strcmp(id, text_of(details, "default")) == 0)
        return access_refuse(&call->editor, ERR_NOT_EMPTY,
                             "cannot delete the default version of a policy");
    (void)json_object_del(versions_of(details), id);
    return OK;
}

enum s3_error iam_delete_version(struct iam_call *call)
{
    AUTO_STRING id = slice_to_text(iam_parameter(call, "VersionId"));
    return change_details(call, drop_version, id);
}

static enum err choose_version(struct iam_call *call, json_t *details, const void *id)
{
    TRY(require_version(call, details, id));
    (void)json_object_set_new(details, "default", json_string(id));
    return OK;
}

enum s3_error iam_set_default_version(struct iam_call *call)
{
    AUTO_STRING id = slice_to_text(iam_parameter(call, "VersionId"));
    TRY(change_details(call, choose_version, id));
    const json_t *version = json_object_get(versions_of(call->subject.record), id);
    AUTO_STRING text = json_dumps(json_object_get(version, "document"), JSON_COMPACT);
    return put_policy(call, slice_of_text(text));
}
