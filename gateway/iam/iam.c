/* See iam.h. Source: AWS IAM API Reference; Service Authorization Reference, "Actions defined by
 * AWS Identity and Access Management". */
#include "iam.h"

#include "base/array.h"
#include "base/mem.h"
#include "caller.h"
#include "decision.h"
#include "iam_call.h"
#include "rate_check.h"
#include "read_only.h"
#include "s3/json_fields.h"
#include "s3/statement.h"
#include "s3/tagging.h"

enum { LOGGED_BYTES_MAX = 700, CHANGE_BYTES_MAX = 16 << 10 };

/* How an action finds its subject. */
enum subject {
    NAMED,
    NEW,
    ALL,         /* it has none */
    NAMED_OR_ME, /* without UserName, the caller */
    OF_KEY,      /* the user of AccessKeyId */
};

struct action {
    const char *name;
    iam_action_fn *run; /* NULL: it lists what Shale never has */
    enum iam_type type;
    enum subject subject;
    const char *parameters; /* beside the subject's name, each followed by a space; ! if required */
    const char *list;       /* the element of that empty list */
};

static enum s3_error refuse_absent(struct iam_call *call)
{
    return IAM_FAIL(call, S3_NO_SUCH_ENTITY, "The %s %s has none; Shale does not implement them.",
                    IAM_WORDS[call->type].noun, call->subject.name);
}

static enum s3_error list_aliases(struct iam_call *call)
{
    AUTO_VALUE(iam_page) page = {0};
    TRY(iam_page_begin(call, "AccountAliases", &page));
    if (account_is_team(call->account))
        xml_element_text(&call->xml, "member", call->account->name);
    return iam_page_end(call, &page);
}

/* clang-format off */
#define PAGE "Marker MaxItems "
#define POLICIES_OF(Type, TYPE)                                                                    \
    {"Attach" Type "Policy", iam_attach, TYPE, NAMED, .parameters = "PolicyArn "},                 \
    {"Detach" Type "Policy", iam_detach, TYPE, NAMED, .parameters = "PolicyArn "},                 \
    {"ListAttached" Type "Policies", iam_list_attached, TYPE, NAMED,                               \
     .parameters = PAGE "PathPrefix "},                                                            \
    {"Put" Type "Policy", iam_put_inline, TYPE, NAMED, .parameters = "PolicyName PolicyDocument "},\
    {"Get" Type "Policy", iam_get_inline, TYPE, NAMED, .parameters = "PolicyName "},               \
    {"Delete" Type "Policy", iam_delete_inline, TYPE, NAMED, .parameters = "PolicyName "},         \
    {"List" Type "Policies", iam_list_inline, TYPE, NAMED, .parameters = PAGE}
#define TAGS_OF(Type, TYPE, change)                                                                \
    {"Tag" Type, change, TYPE, NAMED, .parameters = "!Tags "},                                     \
    {"Untag" Type, change, TYPE, NAMED, .parameters = "!TagKeys "},                                \
    {"List" Type "Tags", iam_list_tags, TYPE, NAMED, .parameters = PAGE}

static const struct action ACTIONS[] = {
    {"CreateUser", iam_create, IAM_USER, NEW, .parameters = "Path Tags "},
    {"GetUser", iam_get, IAM_USER, NAMED_OR_ME, .parameters = ""},
    {"UpdateUser", iam_update, IAM_USER, NAMED, .parameters = "NewPath NewUserName "},
    {"DeleteUser", iam_delete, IAM_USER, NAMED, .parameters = ""},
    {"ListUsers", iam_list, IAM_USER, ALL, .parameters = PAGE "PathPrefix "},
    {"ListGroupsForUser", iam_list_groups_of_user, IAM_USER, NAMED, .parameters = PAGE},
    POLICIES_OF("User", IAM_USER),
    TAGS_OF("User", IAM_USER, iam_change_tags),

    {"CreateAccessKey", iam_create_key, IAM_USER, NAMED_OR_ME, .parameters = ""},
    {"ListAccessKeys", iam_list_keys, IAM_USER, NAMED_OR_ME, .parameters = PAGE},
    {"UpdateAccessKey", iam_update_key, IAM_USER, NAMED_OR_ME,
     .parameters = "!AccessKeyId !Status "},
    {"DeleteAccessKey", iam_delete_key, IAM_USER, NAMED_OR_ME, .parameters = "!AccessKeyId "},
    {"GetAccessKeyLastUsed", iam_get_key_use, IAM_USER, OF_KEY, .parameters = "!AccessKeyId "},

    {"CreateGroup", iam_create, IAM_GROUP, NEW, .parameters = "Path "},
    {"GetGroup", iam_get_group, IAM_GROUP, NAMED, .parameters = PAGE},
    {"UpdateGroup", iam_update, IAM_GROUP, NAMED, .parameters = "NewPath NewGroupName "},
    {"DeleteGroup", iam_delete, IAM_GROUP, NAMED, .parameters = ""},
    {"ListGroups", iam_list, IAM_GROUP, ALL, .parameters = PAGE "PathPrefix "},
    {"AddUserToGroup", iam_add_member, IAM_GROUP, NAMED, .parameters = "UserName "},
    {"RemoveUserFromGroup", iam_remove_member, IAM_GROUP, NAMED, .parameters = "UserName "},
    POLICIES_OF("Group", IAM_GROUP),

    {"CreateRole", iam_create, IAM_ROLE, NEW,
     .parameters = "Path Tags AssumeRolePolicyDocument Description MaxSessionDuration "},
    {"GetRole", iam_get, IAM_ROLE, NAMED, .parameters = ""},
    {"UpdateRole", iam_update, IAM_ROLE, NAMED, .parameters = "Description MaxSessionDuration "},
    {"UpdateRoleDescription", iam_update_description, IAM_ROLE, NAMED,
     .parameters = "!Description "},
    {"UpdateAssumeRolePolicy", iam_update_trust, IAM_ROLE, NAMED, .parameters = "PolicyDocument "},
    {"DeleteRole", iam_delete, IAM_ROLE, NAMED, .parameters = ""},
    {"ListRoles", iam_list, IAM_ROLE, ALL, .parameters = PAGE "PathPrefix "},
    POLICIES_OF("Role", IAM_ROLE),
    TAGS_OF("Role", IAM_ROLE, iam_change_tags),

    {"CreatePolicy", iam_create_policy, IAM_POLICY, NEW,
     .parameters = "Path Tags PolicyDocument Description "},
    {"GetPolicy", iam_get_policy, IAM_POLICY, NAMED, .parameters = ""},
    {"DeletePolicy", iam_delete_policy, IAM_POLICY, NAMED, .parameters = ""},
    {"ListPolicies", iam_list_policies, IAM_POLICY, ALL,
     .parameters = PAGE "PathPrefix Scope OnlyAttached PolicyUsageFilter "},
    {"ListEntitiesForPolicy", iam_list_holders, IAM_POLICY, NAMED,
     .parameters = PAGE "PathPrefix EntityFilter PolicyUsageFilter "},
    {"CreatePolicyVersion", iam_create_version, IAM_POLICY, NAMED,
     .parameters = "PolicyDocument SetAsDefault "},
    {"GetPolicyVersion", iam_get_version, IAM_POLICY, NAMED, .parameters = "!VersionId "},
    {"DeletePolicyVersion", iam_delete_version, IAM_POLICY, NAMED, .parameters = "!VersionId "},
    {"ListPolicyVersions", iam_list_versions, IAM_POLICY, NAMED, .parameters = PAGE},
    {"SetDefaultPolicyVersion", iam_set_default_version, IAM_POLICY, NAMED,
     .parameters = "!VersionId "},
    TAGS_OF("Policy", IAM_POLICY, iam_change_policy_tags),

    {"ListAccountAliases", list_aliases, IAM_ACCOUNT, ALL, .parameters = PAGE},

    /* Tools look for these before they delete a user or a role. */
    {"GetLoginProfile", refuse_absent, IAM_USER, NAMED_OR_ME, .parameters = ""},
    {"DeleteLoginProfile", refuse_absent, IAM_USER, NAMED_OR_ME, .parameters = ""},
    {"DeleteUserPermissionsBoundary", refuse_absent, IAM_USER, NAMED, .parameters = ""},
    {"DeleteRolePermissionsBoundary", refuse_absent, IAM_ROLE, NAMED, .parameters = ""},
    {"ListInstanceProfilesForRole", NULL, IAM_ROLE, NAMED, PAGE, "InstanceProfiles"},
    {"ListMFADevices", NULL, IAM_USER, NAMED_OR_ME, PAGE, "MFADevices"},
    {"ListVirtualMFADevices", NULL, IAM_ACCOUNT, ALL, PAGE "AssignmentStatus ",
     "VirtualMFADevices"},
    {"ListSSHPublicKeys", NULL, IAM_USER, NAMED_OR_ME, PAGE, "SSHPublicKeys"},
    {"ListSigningCertificates", NULL, IAM_USER, NAMED_OR_ME, PAGE, "Certificates"},
    {"ListServiceSpecificCredentials", NULL, IAM_USER, NAMED_OR_ME, PAGE "ServiceName ",
     "ServiceSpecificCredentials"},
};
/* clang-format on */

static const struct action *find_action(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(ACTIONS); i++) {
        if (slice_equal_text(name, ACTIONS[i].name))
            return &ACTIONS[i];
    }
    return NULL;
}

static bool changes(const struct action *action)
{
    return strncmp(action->name, "Get", 3) != 0 && strncmp(action->name, "List", 4) != 0;
}

/* --- parameters --- */

static const char *subject_parameter(const struct action *action)
{
    if (action->subject == ALL || action->subject == OF_KEY)
        return "";
    return action->type == IAM_POLICY && action->subject == NAMED
               ? "PolicyArn"
               : IAM_WORDS[action->type].name_field;
}

static bool takes(const struct action *action, struct slice name)
{
    AUTO_STRING all =
        mem_format("Action Version %s%s", action->parameters, subject_parameter(action));
    for (struct slice rest = slice_of_text(all); rest.bytes > 0;) {
        struct slice word = slice_take_field(&rest, ' ');
        if (slice_equal(slice_skip(word, slice_starts_with(word, SLICE_LITERAL("!"))), name))
            return true;
    }
    return false;
}

/* A list is sent as NAME.member.N, or as NAME without a value if it is empty. */
static struct slice list_name(struct slice name)
{
    bool is_member = slice_starts_with(name, SLICE_LITERAL("Tags.member.")) ||
                     slice_starts_with(name, SLICE_LITERAL("TagKeys.member."));
    return is_member ? slice_first(name, slice_find(name, '.')) : name;
}

/* XML cannot carry the other control characters. */
static bool is_text(struct slice value)
{
    for (size_t i = 0; i < value.bytes; i++) {
        uint8_t c = value.data[i];
        if (c < ' ' && c != '\t' && c != '\n' && c != '\r')
            return false;
    }
    return s3_utf8_valid(value);
}

static enum s3_error check_choice(struct iam_call *call, struct s3_pair pair)
{
    static const struct {
        const char *name, *values;
    } choices[] = {
        {"AssignmentStatus", "Any Assigned Unassigned"},
        {"EntityFilter", "User Role Group LocalManagedPolicy AWSManagedPolicy"},
        {"OnlyAttached", "true false"},
        {"PolicyUsageFilter", "PermissionsPolicy PermissionsBoundary"},
        {"Scope", "All AWS Local"},
        {"SetAsDefault", "true false"},
        {"Status", "Active Inactive"},
    };
    for (size_t i = 0; i < COUNT_OF(choices); i++) {
        bool is_valid = !slice_equal_text(pair.name, choices[i].name);
        for (struct slice rest = slice_of_text(choices[i].values); !is_valid && rest.bytes > 0;)
            is_valid = slice_equal(slice_take_field(&rest, ' '), pair.value);
        if (!is_valid)
            return IAM_FAIL(call, S3_VALIDATION_ERROR, "%s must be one of: %s.", choices[i].name,
                            choices[i].values);
    }
    return S3_OK;
}

static enum s3_error check_required(struct iam_call *call, const struct action *action)
{
    for (struct slice rest = slice_of_text(action->parameters); rest.bytes > 0;) {
        struct slice word = slice_take_field(&rest, ' ');
        bool is_met = !slice_starts_with(word, SLICE_LITERAL("!"));
        for (uint32_t i = 0; !is_met && i < call->form->count; i++)
            is_met = slice_equal(list_name(call->form->pairs[i].name), slice_skip(word, 1));
        if (!is_met)
            return IAM_FAIL(call, S3_VALIDATION_ERROR, "%.*s is required.",
                            SLICE_PRINT(slice_skip(word, 1)));
    }
    return S3_OK;
}

/* An ignored parameter, such as a permissions boundary, would grant more than was meant. */
static enum s3_error check_parameters(struct iam_call *call, const struct action *action)
{
    const struct query_form *form = call->form;
    struct slice target = call->context->exchange->head.target;
    if (slice_find(target, '?') + 1 < target.bytes)
        return IAM_FAIL(call, S3_VALIDATION_ERROR, "Send the parameters in the body, not the URL.");
    for (uint32_t i = 0; i < form->count; i++) {
        struct slice name = form->pairs[i].name, value = form->pairs[i].value;
        bool is_list = slice_equal_text(name, "Tags") || slice_equal_text(name, "TagKeys");
        bool is_repeated = false;
        for (uint32_t k = 0; k < i; k++)
            is_repeated |= slice_equal(form->pairs[k].name, name);
        if (slice_equal_text(name, "PermissionsBoundary"))
            return IAM_FAIL(call, S3_NOT_IMPLEMENTED,
                            "Permissions boundaries are not implemented; attach a policy that "
                            "denies the rest instead.");
        const char *fault = !takes(action, list_name(name)) ? "is unknown"
                            : is_repeated                   ? "is repeated"
                            : !is_text(value)               ? "is not UTF-8 text"
                            : is_list && value.bytes > 0    ? "must be a list"
                                                            : NULL;
        if (fault != NULL)
            return IAM_FAIL(call, S3_VALIDATION_ERROR, "The parameter %.*s of %s %s.",
                            SLICE_PRINT(slice_first(name, META_ACCESS_NAME_BYTES_MAX)),
                            action->name, fault);
        TRY(check_choice(call, form->pairs[i]));
    }
    return check_required(call, action);
}

static enum s3_error read_tags(struct iam_call *call)
{
    struct tag tags[TAG_BUCKET_COUNT_MAX + 1];
    uint32_t count = 0, used = 0, given = 0;
    bool removes = iam_parameter(call, "TagKeys.member.1").data != NULL;
    for (; count < COUNT_OF(tags); count++) {
        AUTO_STRING key =
            mem_format(removes ? "TagKeys.member.%u" : "Tags.member.%u.Key", count + 1);
        AUTO_STRING value = mem_format("Tags.member.%u.Value", count + 1);
        tags[count] = (struct tag){iam_parameter(call, key), iam_parameter(call, value)};
        if (tags[count].key.data == NULL)
            break;
        used += 1 + (tags[count].value.data != NULL);
    }
    for (uint32_t i = 0; i < call->form->count; i++)
        given += slice_find(call->form->pairs[i].name, '.') < call->form->pairs[i].name.bytes;
    AUTO_VALUE(s3_failure) failure = {0};
    enum s3_error error = tags_check(tags, count, TAG_BUCKET_COUNT_MAX, &failure);
    if (error != S3_OK)
        return IAM_FAIL(call, count > TAG_BUCKET_COUNT_MAX ? S3_LIMIT_EXCEEDED : S3_INVALID_INPUT,
                        "%.*s", SLICE_PRINT(s3_failure_message(&failure, error)));
    if (used != given)
        return IAM_FAIL(call, S3_VALIDATION_ERROR, "Tags must be numbered from 1, and have a Key.");
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING key = slice_to_text(tags[i].key);
        AUTO_STRING value = slice_to_text(tags[i].value);
        (void)json_object_set_new(call->tags, key, removes ? json_null() : json_string(value));
    }
    return S3_OK;
}

/* For the audit. Documents are left out, as in the admin API. */
static void describe_change(const struct iam_call *call, const struct action *action)
{
    struct bytes *out = &call->context->change;
    out->max = CHANGE_BYTES_MAX;
    bytes_append_format(out, "/iam/%s?account=%s", action->name, call->account->number);
    for (const struct s3_pair *pair = call->form->pairs;
         pair < call->form->pairs + call->form->count; pair++) {
        if (!takes(action, pair->name) || slice_equal_text(pair->name, "Action") ||
            slice_equal_text(pair->name, "Version") ||
            slice_equal_text(pair->name, "PolicyDocument") ||
            slice_equal_text(pair->name, "AssumeRolePolicyDocument") ||
            out->bytes + 4 * LOGGED_BYTES_MAX > out->max)
            continue;
        bytes_append_format(out, "&%.*s=", SLICE_PRINT(pair->name));
        s3_uri_encode(out, slice_first(pair->value, LOGGED_BYTES_MAX), true);
    }
}

/* --- the subject --- */

static enum s3_error find_subject(struct iam_call *call, const struct action *action)
{
    const char *parameter = subject_parameter(action);
    struct iam_entity *subject = &call->subject;
    AUTO_STRING user = NULL;
    struct slice name;
    if (action->subject == OF_KEY) {
        TRY(iam_find_key_user(call, &user));
        return user != NULL ? iam_find(call, IAM_USER, slice_of_text(user), subject) : S3_OK;
    }
    if (action->subject == NAMED_OR_ME && iam_parameter(call, parameter).data == NULL) {
        if (call->context->is_root && action->run == iam_get)
            return S3_OK;
        if (call->context->is_root || caller_has_role(call->context))
            return IAM_FAIL(call, S3_VALIDATION_ERROR,
                            "UserName is required when the caller is root or a role.");
        return iam_find(call, IAM_USER, caller_name(call->context), subject);
    }
    if (action->subject == ALL)
        return S3_OK;
    if (action->type == IAM_POLICY && action->subject == NAMED)
        return iam_find_policy_by_arn(call, subject);
    TRY(iam_read_name(call, parameter, META_ACCESS_NAME_BYTES_MAX, &name));
    if (action->subject != NEW)
        return iam_find(call, action->type, name, subject);
    *subject = (struct iam_entity){action->type, slice_to_text(name),
                                   .stored = account_qualify(call->account, name)};
    return strlen(subject->stored) <= META_ACCESS_NAME_BYTES_MAX
               ? S3_OK
               : IAM_FAIL(call, S3_VALIDATION_ERROR, "%s is too long.", parameter);
}

/* --- authorization --- */

static bool optional_text(const char *text, uint32_t index, struct slice *out_value)
{
    *out_value = slice_of_text(text);
    return index == 0 && text != NULL;
}

/* The condition keys of IAM. */
static bool iam_value(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    const struct iam_call *call = context;
    struct slice stem = slice_first(name, slice_find(name, '/') + 1);
    AUTO_STRING tag = slice_to_text(slice_skip(name, stem.bytes));
    if (slice_equal_text(name, "iam:policyarn")) {
        *out_value = iam_parameter(call, "PolicyArn");
        return index == 0 && out_value->data != NULL;
    }
    if (slice_equal_text(stem, "iam:resourcetag/") || slice_equal_text(stem, "aws:resourcetag/"))
        return optional_text(text_or(json_object_get(call->subject.record, "tags"), tag, NULL),
                             index, out_value);
    if (slice_equal_text(stem, "aws:requesttag/"))
        return optional_text(text_or(call->tags, tag, NULL), index, out_value);
    void *at = slice_equal_text(name, "aws:tagkeys") ? json_object_iter(call->tags) : NULL;
    for (; at != NULL && index > 0; index--)
        at = json_object_iter_next(call->tags, at);
    return at != NULL && optional_text(json_object_iter_key(at), 0, out_value);
}

static enum s3_error require(struct iam_call *call, const char *name, struct slice arn)
{
    struct context *context = call->context;
    struct bucket none = {0};
    struct request_details details = {.value = iam_value, .value_context = call};
    AUTO_VALUE(policy_values)
    values = decision_values(call->io, context, &none, S3_KEYS_GLOBAL, &details);
    AUTO_STRING action = mem_format("iam:%s", name);
    struct s3_policy_question question = decision_question(&values, action);
    struct decision decision;
    question.arn = arn;
    TRY(decision_make(&question, &decision));
    if (decision.allowed)
        return S3_OK;
    if (decision.denied_by != NULL || decision.is_waiting)
        return decision_refuse(&question, &decision);
    return IAM_FAIL(call, S3_ACCESS_DENIED,
                    "User: %s is not authorized to perform: %s, because no policy allows it.%s",
                    context->is_root ? "root" : context->user, action,
                    account_is_team(call->account)
                        ? ""
                        : " A policy must name an action of iam:, and one from before format "
                          "version 15 must be stored again.");
}

/* With the path that it has, or that `parameter` gives it. */
static enum s3_error require_on_subject(struct iam_call *call, const char *action,
                                        const char *parameter)
{
    const struct iam_entity *subject = &call->subject;
    json_auto_t *record = subject->record != NULL ? json_copy(subject->record) : json_object();
    TRY(iam_read_path(call, parameter, record));
    AUTO_STRING arn = subject->name != NULL
                          ? iam_arn(call, subject->type, slice_of_text(subject->name), record)
                          : mem_format("arn:aws:iam::%s:%s/", call->account->number,
                                       call->type != IAM_ACCOUNT ? IAM_WORDS[call->type].noun : "");
    return require(call, action, slice_of_text(arn));
}

static enum s3_error authorize(struct iam_call *call, const struct action *action)
{
    TRY(require_on_subject(call, action->name, "Path"));
    if (iam_parameter(call, "NewPath").data != NULL)
        TRY(require_on_subject(call, action->name, "NewPath"));
    if (action->subject != NEW || json_object_size(call->tags) == 0)
        return S3_OK;
    AUTO_STRING tagging = mem_format("Tag%s", IAM_WORDS[action->type].element);
    return require_on_subject(call, tagging, "Path");
}

/* As at Amazon, a session that a key has requested with its own rights cannot call IAM, where it
 * could create access that outlasts it. Nor does a misspelled role then act as the caller. */
static enum s3_error refuse_session(struct iam_call *call)
{
    enum session_kind kind = call->context->session.kind;
    if (kind == SESSION_NONE || kind == SESSION_ASSUMED || kind == SESSION_WEB_IDENTITY)
        return S3_OK;
    return IAM_FAIL(call, S3_ACCESS_DENIED,
                    "These temporary credentials cannot call IAM; use an access key, or assume a "
                    "role that exists.");
}

/* --- requests --- */

static void iam_call_deinit(struct iam_call *call)
{
    iam_entity_deinit(&call->subject);
    json_decref(call->tags);
}

static enum s3_error admit(struct iam_call *call, const struct action *action)
{
    if (changes(action))
        describe_change(call, action);
    TRY(rate_check_user(call->io, call->context));
    TRY(refuse_session(call));
    TRY(check_parameters(call, action));
    TRY(read_tags(call));
    TRY(find_subject(call, action));
    TRY(authorize(call, action));
    if (changes(action)) {
        TRY(read_only_check_site(call->io, call->context));
        TRY(iam_edited(call, access_require_accounts(&call->editor)));
    }
    const struct iam_entity *subject = &call->subject;
    if (action->subject == OF_KEY && subject->record == NULL)
        return iam_refuse_missing(call, "access key", iam_parameter(call, "AccessKeyId"));
    if (action->subject != NEW && subject->name != NULL && subject->record == NULL)
        return iam_refuse_missing(call, IAM_WORDS[action->type].noun, slice_of_text(subject->name));
    return S3_OK;
}

static enum s3_error list_nothing(struct iam_call *call, const char *list)
{
    AUTO_VALUE(iam_page) page = {0};
    TRY(iam_page_begin(call, list, &page));
    return iam_page_end(call, &page);
}

enum s3_error iam_serve(struct io *io, struct context *context)
{
    AUTO_VALUE(query_form) form = {0};
    enum s3_error error = query_form_read(io, context, &form);
    struct slice name = query_form_value(&form, "Action");
    const struct action *action = find_action(name);
    context->action = action != NULL ? action->name : NULL;
    TRY(error);
    assert(caller_is_known(context)); /* only its signature has named the service */
    if (action == NULL)
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                           "The action '%.*s' of IAM is not implemented.",
                           SLICE_PRINT(slice_first(name, META_ACCESS_NAME_BYTES_MAX)));
    AUTO_VALUE(iam_call)
    call = {io,
            context,
            &form,
            caller_account(context),
            access_editor_of(io, context->gateway),
            action->type,
            .tags = json_object()};
    struct account_id account = *call.account; /* a long wait for a rate limit reloads the caller */
    call.account = &account;
    call.editor.speaks_iam = true;
    TRY(admit(&call, action));

    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    AUTO_STRING root = mem_format("%sResponse", action->name);
    AUTO_STRING result = mem_format("%sResult", action->name);
    call.xml = query_response_begin(&document, root,
                                    "xmlns=\"https://iam.amazonaws.com/doc/2010-05-08/\"");
    xml_open(&call.xml, result);
    TRY(action->run != NULL ? action->run(&call) : list_nothing(&call, action->list));
    return query_response_send(io, context, &call.xml);
}
