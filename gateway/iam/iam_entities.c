/* Users, groups and roles, their members and their tags; see iam_call.h. */
#include "iam_call.h"

#include "base/mem.h"
#include "base/text.h"
#include "gateway/permissions.h"
#include "gateway/policy_warnings.h"
#include "role.h"
#include "s3/json_fields.h"
#include "s3/statement.h"

enum { TRUST_BYTES_MAX = 4096 };

/* --- descriptions --- */

static void write_entity(struct iam_call *call, const char *element,
                         const struct iam_entity *entity, bool with_tags)
{
    struct xml_writer *xml = &call->xml;
    const json_t *record = entity->record;
    AUTO_STRING arn = iam_arn(call, entity->type, slice_of_text(entity->name), record);
    xml_open(xml, element);
    xml_element_text(xml, "Path", text_or(record, "path", "/"));
    xml_element_text(xml, IAM_WORDS[entity->type].name_field, entity->name);
    iam_write_id(call, entity);
    xml_element_text(xml, "Arn", arn);
    iam_write_time(call, "CreateDate", number_of(record, "created"));
    if (entity->type == IAM_ROLE) {
        uint64_t seconds = number_of(record, "session_seconds");
        iam_write_document(call, "AssumeRolePolicyDocument", json_object_get(record, "trust"));
        xml_element_u64(xml, "MaxSessionDuration", seconds != 0 ? seconds : ROLE_SECONDS_DEFAULT);
    }
    if (json_object_get(record, "description") != NULL)
        xml_element_text(xml, "Description", text_of(record, "description"));
    if (with_tags)
        iam_write_tags(call, record);
    xml_close(xml);
}

enum s3_error iam_get(struct iam_call *call)
{
    if (call->subject.record != NULL) {
        write_entity(call, IAM_WORDS[call->type].element, &call->subject, true);
        return S3_OK;
    }
    xml_open(&call->xml, "User"); /* root has asked about itself */
    xml_element_text(&call->xml, "UserId", S3_ACCOUNT_ID);
    xml_element_text(&call->xml, "Arn", "arn:aws:iam::" S3_ACCOUNT_ID ":root");
    iam_write_time(call, "CreateDate", 0);
    xml_close(&call->xml);
    return S3_OK;
}

static enum s3_error add_to_page(struct iam_call *call, const struct iam_entity *entity,
                                 void *argument, bool *is_done)
{
    struct iam_page *page = argument;
    if (iam_has_path_prefix(call, entity->record) && iam_page_takes(page, entity->name))
        write_entity(call, "member", entity, false);
    *is_done = page->is_truncated;
    return S3_OK;
}

static enum s3_error list(struct iam_call *call, struct iam_search search)
{
    AUTO_VALUE(iam_page) page = {0};
    TRY(iam_page_begin(call, IAM_WORDS[search.type].list, &page));
    search.after = page.marker;
    TRY(iam_visit(call, search, add_to_page, &page));
    return iam_page_end(call, &page);
}

enum s3_error iam_list(struct iam_call *call)
{
    return list(call, (struct iam_search){.type = call->type});
}

static struct iam_search members_of(const struct iam_entity *group)
{
    return (struct iam_search){.type = IAM_USER, .list = "groups", .item = group->name};
}

enum s3_error iam_get_group(struct iam_call *call)
{
    TRY(iam_get(call));
    return list(call, members_of(&call->subject));
}

/* --- creating and changing --- */

static enum err set_fields(struct iam_call *call, json_t *record, const void *fields)
{
    json_auto_t *copy = json_deep_copy(fields);
    (void)json_object_update(record, copy); /* it fails for NULL, which sets nothing */
    return iam_apply_tags(call, record) ? OK
                                        : access_refuse(&call->editor, ERR_LIMIT,
                                                        "the number of tags has reached its limit");
}

static enum s3_error read_role_fields(struct iam_call *call, json_t *fields)
{
    struct slice text = iam_parameter(call, "MaxSessionDuration");
    uint64_t seconds = 0;
    if (text.data != NULL &&
        (text_parse_u64(text, ROLE_SECONDS_MAX, &seconds) != OK || seconds < ROLE_SECONDS_DEFAULT))
        return IAM_FAIL(call, S3_VALIDATION_ERROR, "MaxSessionDuration must be between %d and %d.",
                        ROLE_SECONDS_DEFAULT, ROLE_SECONDS_MAX);
    if (text.data != NULL)
        (void)json_object_set_new(fields, "session_seconds", json_integer((json_int_t)seconds));
    return iam_read_description(call, fields);
}

enum s3_error iam_create(struct iam_call *call)
{
    struct iam_entity *entity = &call->subject;
    json_auto_t *fields = json_pack("{s:I}", "created", (json_int_t)io_wall_ms(call->io));
    if (entity->type != IAM_GROUP && !permissions_name_is_valid(slice_of_text(entity->name)))
        return IAM_FAIL(call, S3_VALIDATION_ERROR, "%s must have at most %d characters.",
                        IAM_WORDS[entity->type].name_field, PERMISSIONS_NAME_BYTES_MAX);
    TRY(iam_read_path(call, "Path", fields));
    if (entity->type == IAM_ROLE) {
        json_t *trust = NULL;
        TRY(iam_read_document(call, "AssumeRolePolicyDocument", true, TRUST_BYTES_MAX, &trust));
        (void)json_object_set_new(fields, "trust", trust);
        TRY(read_role_fields(call, fields));
    }
    TRY(iam_change(call, entity, (struct record_change){0}, set_fields, fields));
    policy_log_part_warnings(json_object_get(fields, "trust"), true, "role",
                             slice_of_text(entity->stored));
    return iam_get(call);
}

enum s3_error iam_update(struct iam_call *call)
{
    json_auto_t *fields = json_object();
    AUTO_STRING parameter = mem_format("New%s", IAM_WORDS[call->type].name_field);
    struct slice name = iam_parameter(call, parameter);
    if (name.data != NULL && !slice_equal_text(name, call->subject.name))
        return IAM_FAIL(call, S3_NOT_IMPLEMENTED,
                        "A %s cannot be renamed; create another, and delete this one.",
                        IAM_WORDS[call->type].noun);
    TRY(call->type == IAM_ROLE ? read_role_fields(call, fields)
                               : iam_read_path(call, "NewPath", fields));
    TRY(iam_change(call, &call->subject, (struct record_change){0}, set_fields, fields));
    return S3_OK;
}

enum s3_error iam_update_description(struct iam_call *call)
{
    TRY(iam_update(call));
    return iam_get(call);
}

static enum err set_trust(struct iam_call *call, json_t *record, const void *trust)
{
    role_set_trust(&call->editor, record, trust);
    return OK;
}

enum s3_error iam_update_trust(struct iam_call *call)
{
    json_auto_t *trust = NULL;
    TRY(iam_read_document(call, "PolicyDocument", true, TRUST_BYTES_MAX, &trust));
    TRY(iam_change(call, &call->subject, (struct record_change){0}, set_trust, trust));
    policy_log_part_warnings(trust, true, "role", slice_of_text(call->subject.stored));
    return S3_OK;
}

/* --- deleting --- */

static enum s3_error note_any(struct iam_call *call, const struct iam_entity *entity, void *found,
                              bool *is_done)
{
    (void)call;
    (void)entity;
    *(bool *)found = *is_done = true;
    return S3_OK;
}

enum s3_error iam_delete(struct iam_call *call)
{
    const struct iam_entity *entity = &call->subject;
    struct slice name = slice_of_text(entity->stored);
    json_auto_t *keys = json_array();
    bool has_members = false;
    if (entity->type == IAM_USER)
        TRY(iam_edited(call, access_keys_list(&call->editor, name, keys)));
    if (entity->type == IAM_GROUP)
        TRY(iam_visit(call, members_of(entity), note_any, &has_members));
    const char *step =
        has_members                 ? "remove its users"
        : json_array_size(keys) > 0 ? "delete its access keys"
        : json_array_size(json_object_get(entity->record, "groups")) > 0
            ? "remove it from all groups"
        : json_array_size(json_object_get(entity->record, "policies")) > 0 ? "detach all policies"
        : json_object_get(entity->record, "inline") != NULL ? "delete its inline policies"
                                                            : NULL;
    if (step != NULL)
        return IAM_FAIL(call, S3_DELETE_CONFLICT, "Cannot delete the %s; %s first.",
                        IAM_WORDS[entity->type].noun, step);
    enum err err = access_remove(&call->editor, IAM_WORDS[entity->type].kind, name);
    return iam_edited(call, err == ERR_PRECONDITION ? ERR_NOT_EMPTY : err);
}

/* --- members --- */

static enum s3_error change_member(struct iam_call *call, bool adds)
{
    AUTO_VALUE(iam_entity) user = {0};
    TRY(iam_require(call, IAM_USER, &user));
    const json_t *groups = json_object_get(user.record, "groups");
    if (adds && json_array_size(groups) == PERMISSIONS_NAMES_MAX &&
        !statement_contains(groups, call->subject.name))
        return IAM_FAIL(call, S3_LIMIT_EXCEEDED, "A user can be in at most %d groups.",
                        PERMISSIONS_NAMES_MAX);
    json_auto_t *names = json_pack("[s]", call->subject.name);
    struct record_change change = {.groups = {NULL, adds ? NULL : names, adds ? names : NULL}};
    return iam_change(call, &user, change, NULL, NULL);
}

enum s3_error iam_add_member(struct iam_call *call)
{
    return change_member(call, true);
}

enum s3_error iam_remove_member(struct iam_call *call)
{
    return change_member(call, false);
}

enum s3_error iam_list_groups_of_user(struct iam_call *call)
{
    AUTO_VALUE(iam_page) page = {0};
    json_auto_t *names = iam_sorted_names(json_object_get(call->subject.record, "groups"));
    TRY(iam_page_begin(call, "Groups", &page));
    for (size_t i = 0; i < json_array_size(names); i++) {
        AUTO_VALUE(iam_entity) group = {0};
        if (iam_page_takes(&page, statement_text(names, i)))
            TRY(iam_find(call, IAM_GROUP, slice_of_text(statement_text(names, i)), &group));
        if (group.record != NULL)
            write_entity(call, "member", &group, false);
    }
    return iam_page_end(call, &page);
}

/* --- tags --- */

enum s3_error iam_change_tags(struct iam_call *call)
{
    return iam_change(call, &call->subject, (struct record_change){0}, set_fields, NULL);
}

enum s3_error iam_list_tags(struct iam_call *call)
{
    AUTO_VALUE(iam_page) page = {0};
    json_t *tags = json_object_get(call->subject.record, "tags");
    json_auto_t *keys = iam_sorted_names(tags);
    json_auto_t *shown = json_pack("{s:{}}", "tags");
    TRY(iam_page_begin(call, NULL, &page));
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const char *key = statement_text(keys, i);
        if (iam_page_takes(&page, key))
            (void)json_object_set(json_object_get(shown, "tags"), key, json_object_get(tags, key));
    }
    iam_write_tags(call, shown);
    return iam_page_end(call, &page);
}
