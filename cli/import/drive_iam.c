/* See drive_iam.h. Each record is a JSON file below .minio.sys/config/iam. */
#include "drive_iam.h"

#include "base/mem.h"
#include "base/text.h"
#include "drive_source.h"
#include "s3/json_fields.h"
#include "s3/minio_policy.h"

#define IAM_DIRECTORY "config/iam"

/* --- from a file to an entry of the export; NULL: it is malformed --- */

static json_t *policy_of(json_t *file)
{
    json_t *document = json_object_get(file, "Policy"); /* early releases stored it bare */
    return json_incref(document != NULL ? document : file);
}

static json_t *group_of(json_t *file)
{
    return json_pack("{s:s, s:O?}", "status", text_of(file, "status"), "members",
                     json_object_get(file, "members"));
}

static json_t *mapping_of(json_t *file)
{
    return json_is_string(json_object_get(file, "policy")) ? json_incref(file) : NULL;
}

static json_t *user_of(json_t *file)
{
    json_t *credentials = json_object_get(file, "credentials");
    const char *status = text_of(credentials, "status");
    if (text_of(credentials, "secretKey")[0] == '\0')
        return NULL;
    return json_pack("{s:s, s:s}", "secretKey", text_of(credentials, "secretKey"), "status",
                     status[0] != '\0' ? status : "on");
}

/* Accepts both alphabets of RFC 4648, with or without padding. */
static json_t *parse_base64_json(struct slice text)
{
    AUTO_VALUE(bytes) padded = {.max = text.bytes + 4};
    for (size_t i = 0; i < text.bytes; i++)
        bytes_append_byte(&padded, text.data[i] == '-'   ? '+'
                                   : text.data[i] == '_' ? '/'
                                                         : text.data[i]);
    while (padded.bytes % 4 != 0)
        bytes_append_byte(&padded, '=');
    AUTO_STRING decoded = mem_alloc(padded.bytes);
    size_t bytes = 0;
    if (text_parse_base64(bytes_slice(&padded), (uint8_t *)decoded, padded.bytes, &bytes) != OK)
        return NULL;
    return json_loadb(decoded, bytes, 0, NULL);
}

/* The policy of a service account is a claim in its token, which is a JWT. */
static json_t *service_account_of(json_t *file)
{
    json_t *credentials = json_object_get(file, "credentials");
    struct slice token = slice_of_text(text_of(credentials, "sessionToken"));
    token = slice_skip(token, slice_find(token, '.') + 1);
    json_auto_t *claims = parse_base64_json(slice_first(token, slice_find(token, '.')));
    json_auto_t *policy = parse_base64_json(slice_of_text(text_of(claims, "sessionPolicy")));
    json_auto_t *account = user_of(file);
    bool inherits = strcmp(text_of(claims, "sa-policy"), "inherited-policy") == 0;
    if (account == NULL || (!inherits && !json_is_object(policy)))
        return NULL;
    (void)json_object_update_new(
        account,
        json_pack("{s:s, s:s, s:s, s:s, s:O?}", "parent", text_of(credentials, "parentUser"),
                  "expiration", text_of(credentials, "expiration"), "name",
                  text_of(credentials, "name"), "description", text_of(credentials, "description"),
                  "sessionPolicy", inherits ? NULL : policy));
    (void)json_object_set(account, "claims", claims);
    return TAKE(account);
}

/* --- the files --- */

struct kind {
    const char *prefix, *suffix; /* of the path, around the name */
    json_t *(*convert)(json_t *file);
    json_t **entries;
    bool can_restrict; /* leaving it out could give somebody more rights */
};

static enum err read_entry(struct io *io, struct remote *remote, const char *path,
                           const struct kind *kind, const char *name)
{
    json_auto_t *file = NULL;
    TRY(drive_source_config_file(io, remote, path, &file));
    json_t *entry = json_is_object(file) ? kind->convert(file) : NULL;
    if (json_object_set_new(*kind->entries, name, entry) != 0)
        return remote_fail(remote, ERR_CORRUPT, "it is malformed; create it again in Shale");
    return OK;
}

/* The name in `path`, or NULL if the file is of another kind. */
static char *name_in(const char *path, const struct kind *kind)
{
    struct slice rest = slice_skip(slice_of_text(path), strlen(IAM_DIRECTORY "/"));
    size_t before = strlen(kind->prefix), after = strlen(kind->suffix);
    if (rest.bytes <= before + after || !slice_starts_with(rest, slice_of_text(kind->prefix)) ||
        !slice_equal_text(slice_skip(rest, rest.bytes - after), kind->suffix))
        return NULL;
    return slice_to_text(slice_of(rest.data + before, rest.bytes - before - after));
}

/* MinIO does not store its built-in policies unless they have been replaced. */
static json_t *built_in_policies(void)
{
    static const char *const names[] = {"readwrite", "readonly", "writeonly", "consoleAdmin",
                                        "diagnostics"};
    json_t *policies = json_object();
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct slice text = minio_policy_built_in(slice_of_text(names[i]));
        (void)json_object_set_new(policies, names[i],
                                  json_loadb((const char *)text.data, text.bytes, 0, NULL));
    }
    return policies;
}

bool drive_iam_read(struct io *io, struct import *import, struct iam_export *export)
{
    const struct kind kinds[] = {
        {"policies/", "/policy.json", policy_of, &export->policies, true},
        {"users/", "/identity.json", user_of, &export->users, false},
        {"groups/", "/members.json", group_of, &export->groups, true},
        {"service-accounts/", "/identity.json", service_account_of, &export->service_accounts,
         false},
        {"policydb/users/", ".json", mapping_of, &export->user_policies, true},
        {"policydb/groups/", ".json", mapping_of, &export->group_policies, true},
        {"policydb/sts-users/", ".json", mapping_of, &export->sts_policies, true},
    };
    enum { KIND_COUNT = sizeof kinds / sizeof kinds[0] };
    for (size_t i = 0; i < KIND_COUNT; i++)
        *kinds[i].entries = i == 0 ? built_in_policies() : json_object();
    struct remote *remote = &import->main.source;
    AUTO(key_walk)
    walk =
        key_walk_new(&drives_of(remote->service)->deployment, MINIO_SYSTEM_BUCKET, IAM_DIRECTORY);
    bool is_safe = true;
    for (const char *path = ""; path != NULL;) {
        enum err err = drive_source_next_key(io, remote, walk, &path);
        is_safe &= err == OK;
        for (size_t i = 0; i < KIND_COUNT && path != NULL && err == OK; i++) {
            AUTO_STRING name = name_in(path, &kinds[i]);
            err = name != NULL ? read_entry(io, remote, path, &kinds[i], name) : OK;
            err = err == ERR_NOT_FOUND ? OK : err; /* a remnant */
            is_safe &= err == OK || !kinds[i].can_restrict;
        }
        if (err != OK)
            import_report_note(&import->report, FINDING_FAILED, MINIO_SYSTEM_BUCKET, path, "%s",
                               remote->cause);
    }
    if (!is_safe)
        import_report_note(&import->report, FINDING_FAILED, "IAM", NULL,
                           "no users are imported, because an unreadable policy or group could "
                           "have limited their rights");
    return is_safe;
}
