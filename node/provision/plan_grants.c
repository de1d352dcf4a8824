/* See plan_grants.h. Changes of JSON fail only without memory. */
#include "plan_grants.h"

#include "base/mem.h"
#include "base/sha256.h"
#include "base/text.h"
#include "policy_terms.h"
#include "s3/json_fields.h"

const char *const GRANT_LISTS[] = {"policies",   "groups",     "subjects",
                                   "identities", "statements", NULL};

static struct short_digest finish(const struct sha256 *sha256)
{
    struct short_digest result = {0};
    uint8_t digest[SHA256_BYTES];
    sha256_value(sha256, digest);
    text_hex(slice_of(digest, sizeof result.text / 2), result.text);
    return result;
}

struct short_digest short_digest_of(struct slice data)
{
    struct sha256 sha256;
    sha256_init(&sha256);
    sha256_update(&sha256, data);
    return finish(&sha256);
}

/* --- grants --- */

char *grant_subject(const json_t *grant)
{
    return mem_format("%s %s", text_of(grant, "kind"), text_of(grant, "name"));
}

bool grant_is(const json_t *grant, const char *kind)
{
    return strcmp(text_of(grant, "kind"), kind) == 0;
}

static json_t *provide_grant(json_t *grants, const char *kind, const char *name, const char *item)
{
    json_auto_t *grant = json_pack("{s:s, s:s, s:s}", "kind", kind, "name", name, "item", item);
    AUTO_STRING subject = grant_subject(grant);
    if (json_object_get(grants, subject) == NULL)
        (void)json_object_set(grants, subject, grant);
    return json_object_get(grants, subject);
}

json_t *plan_grants(const struct provision_plan *plan)
{
    json_t *grants = json_object();
    for (uint32_t i = 0; i < plan->step_count; i++) {
        const struct provision_step *step = &plan->steps[i];
        const char *kind = step->kind == STEP_USER     ? "user"
                           : step->kind == STEP_GROUP  ? "group"
                           : step->kind == STEP_KEY    ? "key"
                           : step->kind == STEP_BUCKET ? "bucket"
                                                       : NULL;
        if (kind != NULL) /* a bucket has no fields */
            (void)json_object_update(provide_grant(grants, kind, step->name, step->item),
                                     step->fields);
        if (step->kind == STEP_BUCKET && step->account != NULL)
            (void)json_object_set(provide_grant(grants, kind, step->name, ""), "account",
                                  json_object_get(step->account, "name"));
        if (step->kind == STEP_KEY)
            (void)json_object_set_new(
                provide_grant(grants, "user", text_of(step->fields, "user"), ""), "has_keys",
                json_true());
        if (step->kind == STEP_BUCKET_CONFIG && step->config == BUCKET_CONFIG_POLICY)
            (void)json_object_set_new(provide_grant(grants, "bucket", step->name, ""), "statements",
                                      policy_terms_of(bytes_slice(&step->value)));
    }
    return grants;
}

/* --- versions of a file --- */

bool step_decides_access(const struct provision_step *step)
{
    if (step->kind == STEP_BUCKET_CONFIG)
        return bucket_config_has(step->config, CONFIG_AUTHORIZES);
    return step->kind == STEP_POLICY || step->kind == STEP_GROUP || step->kind == STEP_USER ||
           step->kind == STEP_KEY || step->kind == STEP_ACCOUNT;
}

struct short_digest plan_access_digest(const struct provision_plan *plan)
{
    struct sha256 sha256;
    sha256_init(&sha256);
    for (uint32_t i = 0; i < plan->step_count; i++) {
        const struct provision_step *step = &plan->steps[i];
        if (!step_decides_access(step))
            continue;
        struct slice value = step->kind != STEP_KEY ? bytes_slice(&step->value) : slice_of(NULL, 0);
        AUTO_STRING fields = json_dumps(step->fields, JSON_COMPACT | JSON_SORT_KEYS);
        AUTO_STRING line = mem_format("%s %s %s\n", step->subject, fields != NULL ? fields : "",
                                      short_digest_of(value).text);
        sha256_update(&sha256, slice_of_text(line));
    }
    return finish(&sha256);
}
