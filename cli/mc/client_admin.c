/* mc admin: users, groups, policies and access keys. The first operand is the alias. */
#include "client.h"

#include "s3/date.h"
#include "s3/json_text.h"

#include <inttypes.h>

#define CALL(...) ((struct client_admin_call){__VA_ARGS__})

/* The texts of a list. The caller frees the result. */
static char *join(const json_t *list, const char *separator)
{
    AUTO_VALUE(bytes) text = {.max = CLIENT_DOCUMENT_BYTES_MAX};
    for (size_t i = 0; i < json_array_size(list); i++) {
        bytes_append_text(&text, i > 0 ? separator : "");
        bytes_append(&text, slice_of_text(json_string_value(json_array_get(list, i))));
    }
    return slice_to_text(bytes_slice(&text));
}

/* One that is not UTF-8 spoils the whole request, instead of being left out. */
static json_t *operands_from(const struct client *client, unsigned first)
{
    json_t *list = json_array();
    for (unsigned i = first; i < client->count; i++)
        json_array_append_new(list, json_string_nocheck(client->words[i]));
    return list;
}

static enum err show_info(struct io *io, struct client *client)
{
    json_auto_t *info = NULL;
    TRY(client_admin(io, client, CALL("GET", .operation = "info"), &info));
    const json_t *servers = json_object_get(info, "servers"),
                 *backend = json_object_get(info, "backend");
    for (size_t i = 0; i < json_array_size(servers); i++)
        client_print(client, "%s: %s", text_of(json_array_get(servers, i), "endpoint"),
                     text_of(json_array_get(servers, i), "state"));
    return client_show(client, json_pack("{s:O}", "info", info),
                       "%" PRIu64 " drives online, %" PRIu64 " drives offline",
                       number_of(backend, "onlineDisks"), number_of(backend, "offlineDisks"));
}

/* --- users and groups --- */

static enum err add_user(struct io *io, struct client *client)
{
    AUTO_STRING name = client_word_or_line(client, 1);
    AUTO_STRING secret = client_word_or_line(client, 2);
    json_auto_t *user = json_pack("{s:s, s:s}", "secretKey", secret, "status", "enabled");
    TRY(client_admin(
        io, client,
        CALL("PUT", "add-user", .query = {{"accessKey", name}}, .json = user, .encrypts = true),
        NULL));
    return client_say(client, "Added user %s.", name);
}

static enum err remove_user(struct io *io, struct client *client)
{
    TRY(client_admin(io, client,
                     CALL("DELETE", "remove-user", .query = {{"accessKey", client->words[1]}}),
                     NULL));
    return client_say(client, "Removed user %s.", client->words[1]);
}

static enum err set_user_status(struct io *io, struct client *client)
{
    const char *name = client->words[1], *status = client->command->variant;
    TRY(client_admin(
        io, client,
        CALL("PUT", "set-user-status", .query = {{"accessKey", name}, {"status", status}}), NULL));
    return client_say(client, "User %s is %s.", name, status);
}

static json_t *describe_user(const char *name, const json_t *user)
{
    return json_pack("{s:s, s:O?, s:s}", "accessKey", name, "policyName",
                     json_object_get(user, "policyName"), "userStatus", text_of(user, "status"));
}

static enum err list_users(struct io *io, struct client *client)
{
    json_auto_t *users = NULL;
    TRY(client_admin(io, client, CALL("GET", "list-users", .decrypts = true), &users));
    for (void *at = json_object_iter(users); at != NULL; at = json_object_iter_next(users, at)) {
        const char *name = json_object_iter_key(at);
        const json_t *user = json_object_iter_value(at);
        TRY(client_show(client, describe_user(name, user), "%s    %s    %s",
                        text_of(user, "status"), name, text_of(user, "policyName")));
    }
    return OK;
}

static enum err show_user(struct io *io, struct client *client)
{
    const char *name = client->words[1];
    json_auto_t *user = NULL;
    TRY(client_admin(io, client, CALL("GET", "user-info", .query = {{"accessKey", name}}), &user));
    const json_t *names = json_object_get(user, "memberOf");
    json_t *record = describe_user(name, user), *groups = json_array();
    for (size_t i = 0; i < json_array_size(names); i++)
        json_array_append_new(groups, json_pack("{s:O}", "name", json_array_get(names, i)));
    json_object_set_new(record, "memberOf", groups);
    AUTO_STRING joined = join(names, " ");
    client_print(client, "AccessKey: %s", name);
    client_print(client, "Status: %s", text_of(user, "status"));
    client_print(client, "PolicyName: %s", text_of(user, "policyName"));
    return client_show(client, record, "MemberOf: [%s]", joined);
}

static enum err change_members(struct io *io, struct client *client)
{
    json_auto_t *change =
        json_pack("{s:s, s:o, s:b}", "group", client->words[1], "members", operands_from(client, 2),
                  "isRemove", strcmp(client->command->variant, "remove") == 0);
    TRY(client_admin(io, client, CALL("PUT", "update-group-members", .json = change), NULL));
    return client_say(client, "Group %s is changed.", client->words[1]);
}

static enum err list_groups(struct io *io, struct client *client)
{
    json_auto_t *groups = NULL;
    TRY(client_admin(io, client, CALL("GET", .operation = "groups"), &groups));
    if (client_has(client, "json"))
        return client_show(client, json_pack("{s:O}", "groups", groups), "%s", "");
    for (size_t i = 0; i < json_array_size(groups); i++)
        client_print(client, "%.*s", SLICE_PRINT(json_text_string(json_array_get(groups, i))));
    return OK;
}

static enum err show_group(struct io *io, struct client *client)
{
    const char *name = client->words[1];
    json_auto_t *group = NULL;
    TRY(client_admin(io, client, CALL("GET", "group", .query = {{"group", name}}), &group));
    const char *status = text_of(group, "status"), *policy = text_of(group, "policy");
    json_t *members = json_object_get(group, "members");
    json_t *record = json_pack("{s:s, s:O?, s:s, s:s}", "groupName", name, "members", members,
                               "groupStatus", status, "groupPolicy", policy);
    AUTO_STRING joined = join(members, ",");
    client_print(client, "Group: %s", name);
    client_print(client, "Status: %s", status);
    client_print(client, "Policy: %s", policy);
    return client_show(client, record, "Members: %s", joined);
}

/* --- policies --- */

static enum err add_policy(struct io *io, struct client *client)
{
    AUTO_VALUE(bytes) document = {.max = CLIENT_DOCUMENT_BYTES_MAX};
    TRY(client_read_file(client->words[2], &document));
    TRY(client_admin(io, client,
                     CALL("PUT", "add-canned-policy", .query = {{"name", client->words[1]}},
                          .body = bytes_slice(&document)),
                     NULL));
    return client_say(client, "Created policy %s.", client->words[1]);
}

static enum err remove_policy(struct io *io, struct client *client)
{
    TRY(client_admin(io, client,
                     CALL("DELETE", "remove-canned-policy", .query = {{"name", client->words[1]}}),
                     NULL));
    return client_say(client, "Removed policy %s.", client->words[1]);
}

static enum err list_policies(struct io *io, struct client *client)
{
    json_auto_t *all = NULL;
    TRY(client_admin(io, client, CALL("GET", .operation = "list-canned-policies"), &all));
    for (void *at = json_object_iter(all); at != NULL; at = json_object_iter_next(all, at)) {
        const char *name = json_object_iter_key(at);
        TRY(client_show(client, json_pack("{s:s}", "policy", name), "%s", name));
    }
    return OK;
}

static enum err show_policy(struct io *io, struct client *client)
{
    const char *name = client->words[1];
    json_auto_t *info = NULL;
    TRY(client_admin(io, client,
                     CALL("GET", "info-canned-policy", .query = {{"name", name}, {"v", "2"}}),
                     &info));
    AUTO_STRING text = json_dumps(info, JSON_COMPACT | JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
    return client_show(client, json_pack("{s:s, s:O}", "policy", name, "policyInfo", info), "%s",
                       text);
}

static enum err change_policies(struct io *io, struct client *client)
{
    const char *verb = client->command->variant;
    json_auto_t *names = operands_from(client, 1);
    json_auto_t *change = json_pack("{s:s, s:s, s:O}", "user", text_of(client->flags, "user"),
                                    "group", text_of(client->flags, "group"), "policies", names);
    AUTO_STRING operation = mem_format("idp/builtin/policy/%s", verb);
    AUTO_STRING joined = join(names, " ");
    TRY(client_admin(io, client, CALL("POST", operation, .json = change, .encrypts = true), NULL));
    return client_say(client, "%s %s.", strcmp(verb, "attach") == 0 ? "Attached" : "Detached",
                      joined);
}

/* ALIAS POLICIES user=NAME, or group=NAME */
static enum err set_policies(struct io *io, struct client *client)
{
    const char *subject = client->words[2];
    bool is_group = strncmp(subject, "group=", 6) == 0;
    if (!is_group && strncmp(subject, "user=", 5) != 0)
        return client_fail("cannot use '%s': expected user=NAME or group=NAME", subject);
    const char *name = strchr(subject, '=') + 1;
    struct client_admin_call call = {"PUT", "set-user-or-group-policy",
                                     .query = {{"policyName", client->words[1]},
                                               {"userOrGroup", name},
                                               {"isGroup", is_group ? "true" : "false"}}};
    TRY(client_admin(io, client, call, NULL));
    return client_say(client, "The policies of %s are set.", name);
}

/* --- access keys --- */

/* The time of day, its seconds and its zone are optional. */
static enum err parse_expiry(const char *text, char out_time[S3_DATE_EXTENDED_CHARS + 1])
{
    static const char *const endings[] = {"", "Z", ":00Z"};
    uint64_t ms = 0;
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        AUTO_STRING complete = mem_format("%s%s", text, endings[i]);
        char *space = strchr(complete, ' ');
        if (space != NULL)
            *space = 'T';
        if (s3_date_parse_extended(slice_of_text(complete), &ms)) {
            s3_date_format_extended(ms, out_time);
            return OK;
        }
    }
    return client_fail("cannot use --expiry: expected a time such as 2030-01-31T12:00");
}

static const char *unless_empty(const char *text)
{
    return text != NULL && text[0] != '\0' ? text : NULL;
}

static enum err add_key(struct io *io, struct client *client)
{
    static const char *const fields[][2] = {{"access-key", "accessKey"},
                                            {"secret-key", "secretKey"},
                                            {"name", "name"},
                                            {"description", "description"}};
    char expiry[S3_DATE_EXTENDED_CHARS + 1] = "";
    json_auto_t *policy = NULL;
    json_auto_t *response = NULL;
    if (client_has(client, "policy"))
        TRY(client_read_json(client_flag(client, "policy"), &policy));
    if (client_has(client, "expiry"))
        TRY(parse_expiry(client_flag(client, "expiry"), expiry));
    json_auto_t *key = json_pack("{s:s*, s:s*, s:O*}", "targetUser", unless_empty(client->words[1]),
                                 "expiration", unless_empty(expiry), "policy", policy);
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        if (unless_empty(client_flag(client, fields[i][0])) != NULL)
            json_object_set(key, fields[i][1], json_object_get(client->flags, fields[i][0]));
    }
    TRY(client_admin(
        io, client,
        CALL("PUT", "add-service-account", .json = key, .encrypts = true, .decrypts = true),
        &response));
    json_t *made = json_object_get(response, "credentials");
    client_print(client, "Access Key: %s", text_of(made, "accessKey"));
    return client_show(client, json_incref(made), "Secret Key: %s", text_of(made, "secretKey"));
}

static enum err remove_key(struct io *io, struct client *client)
{
    TRY(client_admin(
        io, client,
        CALL("DELETE", "delete-service-account", .query = {{"accessKey", client->words[1]}}),
        NULL));
    return client_say(client, "Removed access key %s.", client->words[1]);
}

static enum err list_keys(struct io *io, struct client *client)
{
    const char *user = client->count > 1 ? client->words[1] : "";
    json_auto_t *response = NULL;
    TRY(client_admin(
        io, client,
        CALL("GET", "list-service-accounts", .query = {{"user", user}}, .decrypts = true),
        &response));
    const json_t *keys = json_object_get(response, "accounts");
    for (size_t i = 0; i < json_array_size(keys); i++) {
        json_t *key = json_array_get(keys, i);
        TRY(client_show(client, json_incref(key), "%s", text_of(key, "accessKey")));
    }
    return OK;
}

static enum err show_key(struct io *io, struct client *client)
{
    const char *name = client->words[1];
    json_auto_t *key = NULL;
    TRY(client_admin(
        io, client,
        CALL("GET", "info-service-account", .query = {{"accessKey", name}}, .decrypts = true),
        &key));
    json_object_set_new(key, "accessKey", json_string(name));
    client_print(client, "AccessKey: %s", name);
    client_print(client, "ParentUser: %s", text_of(key, "parentUser"));
    return client_show(client, json_incref(key), "Status: %s", text_of(key, "accountStatus"));
}

const struct client_command CLIENT_ADMIN[] = {
    {"admin info", 1, 1, "json", show_info, NULL},
    {"admin user add", 1, 3, "json", add_user, NULL},
    {"admin user rm", 2, 2, "json", remove_user, NULL},
    {"admin user enable", 2, 2, "json", set_user_status, "enabled"},
    {"admin user disable", 2, 2, "json", set_user_status, "disabled"},
    {"admin user ls", 1, 1, "json", list_users, NULL},
    {"admin user info", 2, 2, "json", show_user, NULL},
    {"admin group add", 3, CLIENT_ANY, "json", change_members, "add"},
    {"admin group rm", 2, CLIENT_ANY, "json", change_members, "remove"},
    {"admin group ls", 1, 1, "json", list_groups, NULL},
    {"admin group info", 2, 2, "json", show_group, NULL},
    {"admin policy add", 3, 3, "json", add_policy, NULL},
    {"admin policy rm", 2, 2, "json", remove_policy, NULL},
    {"admin policy ls", 1, 1, "json", list_policies, NULL},
    {"admin policy info", 2, 2, "json", show_policy, NULL},
    {"admin policy attach", 2, CLIENT_ANY, "json user= group=", change_policies, "attach"},
    {"admin policy detach", 2, CLIENT_ANY, "json user= group=", change_policies, "detach"},
    {"admin policy set", 3, 3, "json", set_policies, NULL},
    {"admin accesskey add", 1, 2,
     "json access-key= secret-key= policy= name= description= expiry=", add_key, NULL},
    {"admin accesskey rm", 2, 2, "json", remove_key, NULL},
    {"admin accesskey ls", 1, 2, "json", list_keys, NULL},
    {"admin accesskey info", 2, 2, "json", show_key, NULL},
    {0},
};
