/* See gateway/permissions.h. */
#include "gateway/permissions.h"

#include "access_cache.h"
#include "access_records.h"
#include "base/array.h"
#include "external_user.h"
#include "former_access.h"
#include "gateway/cluster_dialect.h"
#include "gateway/directory_keys.h"
#include "meta/features.h"
#include "meta/site_fence.h"
#include "s3/json_fields.h"
#include "s3/json_footprint.h"
#include "s3/minio_policy.h"
#include "s3/policy_admin.h"
#include "s3/policy_ceiling.h"
#include "s3/policy_dialect.h"
#include "s3/uri.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>

enum { FORMER_STATES_MAX = 64 };

struct own_policy {
    struct s3_policy *policy;
    char *name;
    char *group; /* NULL: the policy is attached to the user */
};

struct permissions {
    uint32_t reference_count;
    struct permissions *former; /* the state before, which has to agree; or NULL */
    struct access_moment end;   /* of a former state */
    uint64_t user_id, incarnation;
    struct rate_limits limits;
    json_t *claims, *subjects, *trust, *tags, *path;
    struct account_id account;
    struct s3_policy *ceiling; /* or NULL */
    char root_key[sizeof(((struct identity *)NULL)->access_key)];
    enum cluster_dialect dialect;
    bool is_of_directory_key; /* so it ends unless the directory confirms the account in time */
    uint32_t policy_count;
    struct own_policy *policies;
};

#define BUILT_IN(actions)                                                                          \
    "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Action\":[" actions        \
    "],\"Resource\":[\"arn:aws:s3:::*\"]}]}"
static const struct {
    const char *name, *document;
} built_in[] = {
    {"readonly", BUILT_IN("\"s3:Get*\",\"s3:List*\"")},
    {"readwrite", BUILT_IN("\"s3:*\"")},
    {"writeonly", BUILT_IN("\"s3:PutObject\"")},
};

struct slice permissions_built_in(struct slice name)
{
    for (size_t i = 0; i < sizeof built_in / sizeof built_in[0]; i++)
        if (slice_equal_text(name, built_in[i].name))
            return slice_of_text(built_in[i].document);
    return slice_of(NULL, 0);
}

const char *const PERMISSIONS_MANAGED[] = {"aws:AdministratorAccess",    "aws:AmazonS3FullAccess",
                                           "aws:AmazonS3ReadOnlyAccess", "aws:IAMFullAccess",
                                           "aws:IAMReadOnlyAccess",      NULL};

#define MANAGED(actions)                                                                           \
    "{" S3_POLICY_IAM_MARK "\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\","      \
    "\"Action\":[" actions "],\"Resource\":\"*\"}]}"

struct slice permissions_managed(struct slice name)
{
    static const char *const documents[] = {
        MANAGED("\"*\",\"admin:*\""),          MANAGED("\"s3:*\""),
        MANAGED("\"s3:Get*\",\"s3:List*\""),   MANAGED("\"iam:*\""),
        MANAGED("\"iam:Get*\",\"iam:List*\""),
    };
    static_assert(COUNT_OF(documents) + 1 == COUNT_OF(PERMISSIONS_MANAGED));
    for (size_t i = 0; i < COUNT_OF(documents); i++)
        if (slice_equal_text(name, PERMISSIONS_MANAGED[i]))
            return slice_of_text(documents[i]);
    return slice_of(NULL, 0);
}

bool permissions_is_built_in(struct slice name)
{
    return permissions_built_in(name).data != NULL || permissions_managed(name).data != NULL;
}

const char *const PERMISSIONS_TEMPLATES[] = {"consoleAdmin", "diagnostics", NULL};

struct slice permissions_template(struct slice name)
{
    static const char *const documents[] = {
        BUILT_IN("\"admin:*\",\"s3:*\""),
        BUILT_IN("\"admin:ServerInfo\",\"admin:Prometheus\",\"admin:ServerTrace\""),
    };
    for (size_t i = 0; i < sizeof documents / sizeof documents[0]; i++)
        if (slice_equal_text(name, PERMISSIONS_TEMPLATES[i]))
            return slice_of_text(documents[i]);
    return slice_of(NULL, 0);
}

struct permissions *permissions_ref(struct permissions *permissions)
{
    permissions->reference_count++;
    return permissions;
}

void permissions_unref(struct permissions *permissions)
{
    if (permissions == NULL || --permissions->reference_count > 0)
        return;
    for (uint32_t i = 0; i < permissions->policy_count; i++) {
        s3_policy_unref(permissions->policies[i].policy);
        mem_free(permissions->policies[i].name);
        mem_free(permissions->policies[i].group);
    }
    mem_free(permissions->policies);
    json_decref(permissions->claims);
    json_decref(permissions->subjects);
    json_decref(permissions->trust);
    json_decref(permissions->tags);
    json_decref(permissions->path);
    s3_policy_unref(permissions->ceiling);
    permissions_unref(permissions->former);
    mem_free(permissions);
}

size_t permissions_bytes(const struct permissions *permissions)
{
    enum { POLICY_OVERHEAD_BYTES = sizeof(struct own_policy) + 64 }; /* two allocations */
    size_t bytes = 0;
    for (const struct permissions *one = permissions; one != NULL; one = one->former) {
        bytes += sizeof *one + json_footprint(one->claims) + json_footprint(one->subjects) +
                 json_footprint(one->trust) + json_footprint(one->tags) + json_footprint(one->path);
        for (uint32_t i = 0; i < one->policy_count; i++) {
            const struct own_policy *own = &one->policies[i];
            bytes += POLICY_OVERHEAD_BYTES + strlen(own->name) + slice_of_text(own->group).bytes;
        }
    }
    return bytes;
}

bool permissions_depend_on_clock(const struct permissions *permissions)
{
    return permissions != NULL &&
           (permissions->is_of_directory_key || permissions_depend_on_clock(permissions->former));
}

const char *permissions_root_key(const struct permissions *permissions)
{
    return permissions->root_key;
}

const struct account_id *permissions_account(const struct permissions *permissions)
{
    return &permissions->account;
}

const char *permissions_path(const struct permissions *permissions)
{
    return json_is_string(permissions->path) ? json_string_value(permissions->path) : "/";
}

const json_t *permissions_tags(const struct permissions *permissions)
{
    return permissions->tags;
}

uint64_t permissions_user_id(const struct permissions *permissions)
{
    return permissions->user_id;
}

uint64_t permissions_incarnation(const struct permissions *permissions)
{
    return permissions->incarnation;
}

enum err permissions_begin_incarnation(struct io *io, struct meta_client *meta, json_t *record)
{
    uint32_t level = 0;
    TRY(meta_site_level(io, meta, &level));
    if (level_has(level, FEATURE_GRANT_RECORDS)) /* only memory can fail */
        (void)json_object_set_new(record, "incarnation", json_integer(external_user_new_id(io)));
    return OK;
}

struct rate_limits permissions_limits(const struct permissions *permissions)
{
    return permissions->limits;
}

struct rate_limits permissions_limits_in(const json_t *record)
{
    const json_t *limits = json_object_get(record, "limits");
    return (struct rate_limits){(uint64_t)json_integer_value(json_object_get(limits, "requests")),
                                (uint64_t)json_integer_value(json_object_get(limits, "bytes"))};
}

const json_t *permissions_claims(const struct permissions *permissions)
{
    return permissions->claims;
}

bool permissions_policy_at(const struct permissions *permissions, uint32_t index,
                           struct attached_policy *out_attached)
{
    if (index >= permissions->policy_count)
        return false;
    *out_attached = (struct attached_policy){
        .policy = permissions->policies[index].policy,
        .name = permissions->policies[index].name,
        .group = permissions->policies[index].group,
    };
    return true;
}

/* --- loading --- */

static uint64_t id_of(const json_t *user)
{
    return (uint64_t)json_integer_value(json_object_get(user, "id"));
}

/* The earlier grant with that id (external_user.h), or else the record itself. */
static const json_t *grant_of(const json_t *user, uint64_t user_id)
{
    const json_t *earlier = json_object_get(user, "earlier");
    for (size_t i = 0; i < json_array_size(earlier); i++)
        if (id_of(json_array_get(earlier, i)) == user_id)
            return json_array_get(earlier, i);
    return user;
}

/* An external user is a member only while the group has a pattern that admitted it. */
static bool is_member(const json_t *user, const json_t *group)
{
    const json_t *matched = json_object_get(user, "matched");
    for (size_t i = 0; i < json_array_size(matched); i++)
        if (names_include(json_object_get(group, "identities"),
                          json_string_value(json_array_get(matched, i))))
            return true;
    return matched == NULL;
}

/* A group of that account, or else a user, as JSON; NULL when there is none or it is unreadable. */
static enum err read_record(struct access_view *view, const struct account_id *of_group,
                            struct slice name, json_t **out_record)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    *out_record = NULL;
    enum err err = of_group != NULL
                       ? access_view_find_in(view, of_group, ACCESS_GROUP, name, &value)
                       : access_view_find(view, ACCESS_USER, name, &value);
    if (err == OK)
        *out_record = json_loadb((const char *)value.data, value.bytes, 0, NULL);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The text of a stored or built-in policy. *out_is_bounded: Shale's built-in policy limits it,
 * because users had that one when the name took on MinIO's meaning. */
static enum err find_text(struct access_view *view, const struct account_id *account,
                          enum cluster_dialect dialect, struct slice name, struct bytes *out,
                          bool *out_is_bounded)
{
    enum err err = access_view_find_in(view, account, ACCESS_POLICY, name, out);
    if (err == ERR_NOT_FOUND && permissions_managed(name).data != NULL) {
        bytes_append(out, permissions_managed(name));
        return OK;
    }
    if (err != ERR_NOT_FOUND || permissions_built_in(name).data == NULL)
        return err;
    if (dialect == DIALECT_MINIO_LATE) {
        /* An earlier import has stored the operator's own version under this name. */
        AUTO_STRING renamed = mem_format("minio-%.*s", SLICE_PRINT(name));
        *out_is_bounded = true;
        err = access_view_find(view, ACCESS_POLICY, slice_of_text(renamed), out);
        if (err != ERR_NOT_FOUND)
            return err;
    }
    if (dialect_is_minio(dialect))
        bytes_append_format(out, "{" S3_POLICY_MARK "%.*s",
                            SLICE_PRINT(slice_skip(minio_policy_built_in(name), 1)));
    else
        bytes_append(out, permissions_built_in(name));
    return OK;
}

/* Takes `policy`. */
static enum err keep_policy(struct permissions *permissions, struct s3_policy *policy,
                            struct slice name, const char *group)
{
    if (permissions->policy_count == PERMISSIONS_POLICIES_MAX) {
        s3_policy_unref(policy);
        return FAIL(ERR_LIMIT, "too many policies for one user");
    }
    ARRAY_RESIZE(permissions->policies, permissions->policy_count + 1);
    permissions->policies[permissions->policy_count++] = (struct own_policy){
        .policy = policy,
        .name = slice_to_text(name),
        .group = group != NULL ? mem_format("%s", group) : NULL,
    };
    return OK;
}

static enum err add_policy(struct access_view *view, struct slice name, const char *group,
                           struct permissions *permissions)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    bool is_bounded = false;
    enum err err =
        find_text(view, &permissions->account, permissions->dialect, name, &value, &is_bounded);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    AUTO(s3_policy) boundary = NULL;
    AUTO(s3_policy) policy = NULL;
    struct slice no_bucket = slice_of(NULL, 0), limit = permissions_built_in(name);
    if ((is_bounded && access_cache_policy(view->policies, limit, no_bucket, &boundary) != S3_OK) ||
        access_cache_policy(view->policies, bytes_slice(&value), no_bucket, &policy) != S3_OK)
        return FAIL(ERR_CORRUPT, "cannot parse the stored policy name=%.*s", SLICE_PRINT(name));
    return keep_policy(permissions,
                       is_bounded ? s3_policy_bounded(policy, TAKE(boundary)) : TAKE(policy), name,
                       group);
}

static enum err add_policies(struct access_view *view, const json_t *record, const char *group,
                             struct permissions *permissions)
{
    const json_t *names = json_object_get(record, "policies");
    for (size_t i = 0; i < json_array_size(names); i++) {
        const json_t *name = json_array_get(names, i);
        if (json_is_string(name))
            TRY(add_policy(view, slice_of_text(json_string_value(name)), group, permissions));
    }
    const char *name = NULL;
    json_t *document = NULL;
    json_object_foreach(json_object_get(record, "inline"), name, document)
    {
        struct s3_policy *policy = NULL;
        TRY(record_policy_compile(view->policies, document, &policy));
        TRY(keep_policy(permissions, policy, slice_of_text(name), group));
    }
    return OK;
}

static enum err add_groups(struct access_view *view, const json_t *user,
                           struct permissions *permissions)
{
    const json_t *names = json_object_get(user, "groups");
    for (size_t i = 0; i < json_array_size(names); i++) {
        const json_t *name = json_array_get(names, i);
        json_auto_t *group = NULL;
        if (!json_is_string(name))
            continue;
        TRY(read_record(view, &permissions->account, slice_of_text(json_string_value(name)),
                        &group));
        if (!is_member(user, group))
            continue;
        if (!json_is_true(json_object_get(group, "disabled")))
            TRY(add_policies(view, group, json_string_value(name), permissions));
        else if (dialect_is_minio(permissions->dialect))
            return FAIL(ERR_NOT_FOUND, "member of a disabled group=%s", json_string_value(name));
    }
    return OK;
}

/* A team has Amazon's dialect. ERR_NOT_FOUND: it has been removed. */
static enum err add_account(struct access_view *view, struct slice user,
                            struct permissions *permissions)
{
    json_auto_t *team = NULL;
    if (account_prefix(user).bytes == 0)
        return access_view_dialect(view, &permissions->dialect);
    TRY(access_view_team(view, account_prefix(user), &permissions->account, &team));
    const json_t *ceiling = json_object_get(team, "ceiling");
    return ceiling != NULL ? record_policy_compile(view->policies, ceiling, &permissions->ceiling)
                           : OK;
}

static enum err load(struct access_view *view, const json_t *user, struct permissions *permissions)
{
    AUTO_VALUE(bytes) root_key = {.max = sizeof permissions->root_key - 1};
    TRY(access_view_root_key(view, &root_key));
    copy_word(permissions->root_key, sizeof permissions->root_key, bytes_slice(&root_key));
    TRY(add_policies(view, user, NULL, permissions));
    return add_groups(view, user, permissions);
}

/* ERR_NOT_FOUND: nobody of that name may do anything. */
static enum err find_user(struct access_view *view, struct slice user, json_t **out_record)
{
    TRY(read_record(view, NULL, user, out_record));
    if (*out_record != NULL && !json_is_true(json_object_get(*out_record, "disabled")))
        return OK;
    json_decref(TAKE(*out_record));
    return FAIL(ERR_NOT_FOUND, "no such user, or disabled user=%.*s", SLICE_PRINT(user));
}

enum err permissions_find_limits(struct io *io, struct meta_client *meta, struct slice user,
                                 struct rate_limits *out_limits)
{
    json_auto_t *record = NULL;
    TRY(find_user(&ACCESS_NOW(io, meta), user, &record));
    *out_limits = permissions_limits_in(record);
    return OK;
}

enum err permissions_check_user(struct io *io, struct meta_client *meta, struct slice user,
                                uint64_t user_id, bool *out_is_enabled)
{
    json_auto_t *record = NULL;
    TRY(read_record(&ACCESS_NOW(io, meta), NULL, user, &record));
    bool is_lasting = directory_keys_login(record, user_id) != NULL;
    if (record == NULL || (!is_lasting && id_of(grant_of(record, user_id)) != user_id))
        return FAIL(ERR_NOT_FOUND, "the user was removed user=%.*s", SLICE_PRINT(user));
    *out_is_enabled = !json_is_true(json_object_get(record, "disabled")) &&
                      !(is_lasting && directory_keys_are_suspended(io, record));
    return OK;
}

static enum err load_state(struct access_view *view, struct slice user, uint64_t user_id,
                           struct permissions **out_permissions)
{
    json_auto_t *record = NULL;
    json_auto_t *lasting = NULL;
    TRY(find_user(view, user, &record));
    if (directory_keys_login(record, user_id) != NULL)
        TRY(directory_keys_grant(view->io, view->meta, record, user_id, &lasting));
    const json_t *grant = lasting != NULL ? lasting : grant_of(record, user_id);
    AUTO(permissions) permissions = mem_new(struct permissions);
    *permissions = (struct permissions){.reference_count = 1,
                                        .user_id = id_of(grant),
                                        .account = DEFAULT_ACCOUNT,
                                        .incarnation = number_of(record, "incarnation"),
                                        .limits = permissions_limits_in(record),
                                        .is_of_directory_key = lasting != NULL};
    permissions->claims =
        is_external_user_name(user) ? json_incref(json_object_get(grant, "claims")) : json_object();
    permissions->subjects = json_incref(json_object_get(record, "subjects"));
    permissions->trust = json_incref(json_object_get(record, "trust"));
    permissions->tags = json_incref(json_object_get(record, "tags"));
    permissions->path = json_incref(json_object_get(record, "path"));
    TRY(add_account(view, user, permissions));
    TRY(load(view, grant, permissions));
    *out_permissions = TAKE(permissions);
    return OK;
}

enum err permissions_load(struct access_view view, struct slice user, uint64_t user_id,
                          struct permissions **out_permissions)
{
    AUTO(permissions) former = NULL;
    for (unsigned count = 0; count <= FORMER_STATES_MAX; count++) {
        AUTO(permissions) state = NULL;
        enum err err = load_state(&view, user, user_id, &state);
        bool is_unknown = view.is_unknown, is_present = !access_view_advance(&view);
        if (is_unknown || (err == ERR_NOT_FOUND && !is_present))
            break;
        TRY(err);
        if (former != NULL && former->user_id != state->user_id)
            break;
        state->end = view.at;
        state->former = TAKE(former);
        former = TAKE(state);
        if (is_present) {
            *out_permissions = TAKE(former);
            return OK;
        }
    }
    return FAIL(ERR_LOCKED, "a former state allows nothing user=%.*s", SLICE_PRINT(user));
}

enum err permissions_find_policy(struct io *io, struct meta_client *meta, struct slice name,
                                 struct bytes *out_text)
{
    enum cluster_dialect dialect = DIALECT_UNSET;
    struct account_id account;
    TRY(account_of_name(io, meta, name, &account));
    if (!account_is_team(&account))
        TRY(cluster_dialect_find(io, meta, &dialect));
    enum err err = find_text(&ACCESS_NOW(io, meta), &account, dialect,
                             account_local_name(&account, name), out_text, &(bool){false});
    if (err != ERR_NOT_FOUND || permissions_template(name).data == NULL)
        return err;
    /* These mean the same in both dialects, and need no mark. */
    bytes_append(out_text, dialect_is_minio(dialect) ? minio_policy_built_in(name)
                                                     : permissions_template(name));
    return OK;
}

enum err permissions_provide_policy(struct io *io, struct meta_client *meta,
                                    const struct account_id *account, struct slice name)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    if (!permissions_policy_name_is_valid(name))
        return ERR_NOT_FOUND;
    if (permissions_is_built_in(name))
        return OK;
    enum err err = access_view_find_in(&ACCESS_NOW(io, meta), account, ACCESS_POLICY, name, &value);
    if (err != ERR_NOT_FOUND || permissions_template(name).data == NULL || account_is_team(account))
        return err;
    TRY(permissions_find_policy(io, meta, name, &value));
    err =
        meta_access_replace(io, meta, ACCESS_POLICY, name, slice_of(NULL, 0), bytes_slice(&value));
    return err == ERR_PRECONDITION ? OK : err;
}

/* --- judging --- */

enum s3_verdict permissions_judge_state(const struct permissions *permissions,
                                        const struct s3_policy_question *question)
{
    enum s3_verdict verdict = S3_VERDICT_NONE;
    for (uint32_t i = 0; i < permissions->policy_count && verdict != S3_VERDICT_DENY; i++) {
        enum s3_verdict one = s3_policy_judge(permissions->policies[i].policy, question);
        if (one != S3_VERDICT_NONE)
            verdict = one;
    }
    return verdict;
}

enum s3_verdict permissions_judge_ceiling(const struct permissions *permissions,
                                          const struct s3_policy_question *question)
{
    return permissions->ceiling != NULL ? s3_ceiling_judge(permissions->ceiling, question)
                                        : S3_VERDICT_ALLOW;
}

enum s3_verdict permissions_judge(const struct permissions *permissions,
                                  const struct s3_policy_question *question)
{
    enum s3_verdict verdict = permissions_judge_ceiling(permissions, question) == S3_VERDICT_DENY
                                  ? S3_VERDICT_DENY
                                  : permissions_judge_state(permissions, question);
    if (permissions->former == NULL || verdict == S3_VERDICT_DENY)
        return verdict;
    enum s3_verdict former = permissions_judge(permissions->former, question);
    return former == S3_VERDICT_ALLOW ? verdict : former;
}

const struct permissions *permissions_former(const struct permissions *permissions,
                                             struct access_moment *out_end)
{
    if (permissions == NULL || permissions->former == NULL)
        return NULL;
    *out_end = permissions->former->end;
    return permissions->former;
}

bool permissions_formerly_admit(const struct permissions *permissions, const char *subject)
{
    for (const struct permissions *one = permissions->former; one != NULL; one = one->former) {
        if (permissions->trust != NULL ? !json_equal(one->trust, permissions->trust)
                                       : !subjects_admit(one->subjects, subject))
            return false;
    }
    return true;
}

bool subjects_admit(const json_t *subjects, const char *subject)
{
    for (size_t i = 0; i < json_array_size(subjects); i++)
        if (policy_matches(slice_of_text(json_string_value(json_array_get(subjects, i))),
                           slice_of_text(subject), true))
            return true;
    return false;
}

/* MinIO supplies no other key. */
static bool duration_value(void *text, struct slice name, uint32_t index, struct slice *out_value)
{
    *out_value = slice_of_text(text);
    return index == 0 && slice_equal_text(name, "sts:durationseconds");
}

bool permissions_deny_web_identity(const struct permissions *permissions, uint64_t seconds)
{
    AUTO_STRING text = mem_format("%" PRIu64, seconds);
    struct s3_policy_question question = {
        .action = "sts:AssumeRoleWithWebIdentity", .value = duration_value, .context = text};
    for (uint32_t i = 0; i < permissions->policy_count; i++)
        if (s3_policy_is_of_minio(s3_policy_text(permissions->policies[i].policy)) &&
            s3_policy_judge(permissions->policies[i].policy, &question) == S3_VERDICT_DENY)
            return true;
    return false;
}

/* --- names --- */

bool permissions_name_is_valid(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++)
        if (!isalnum(name.data[i]) && (name.data[i] == 0 || strchr("._@+=-", name.data[i]) == NULL))
            return false;
    return name.bytes > 0 && name.bytes <= PERMISSIONS_NAME_BYTES_MAX;
}

bool permissions_user_name_is_valid(struct slice name)
{
    size_t prefix_bytes = account_prefix(name).bytes;
    return permissions_name_is_valid(slice_skip(name, prefix_bytes > 0 ? prefix_bytes + 1 : 0));
}

/* Lists of names are split at commas and trimmed. */
bool permissions_policy_name_is_valid(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++)
        if (name.data[i] < ' ' || name.data[i] == 0x7f || name.data[i] == ',')
            return false;
    return name.bytes > 0 && name.bytes <= META_ACCESS_NAME_BYTES_MAX && s3_utf8_valid(name) &&
           slice_trim(name).bytes == name.bytes;
}
