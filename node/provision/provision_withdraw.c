/* See provision_withdraw.h. Changes of JSON fail only without memory. */
#include "provision_withdraw.h"

#include "base/mem.h"
#include "gateway/key_options.h"
#include "gateway/permissions.h"
#include "node/audit.h"
#include "plan_grants.h"
#include "policy_terms.h"
#include "s3/json_fields.h"
#include "s3/statement.h"
#include "s3/uri.h"

#include <openssl/crypto.h>

/* Audit a change, list it if it was made, and pass on its result. Takes `line`. */
static enum err finish(struct withdrawal *run, const json_t *grant, const char *change, char *line,
                       enum err err)
{
    AUTO_STRING text = line;
    AUTO_VALUE(bytes) target = {.max = PROVISION_FILE_BYTES_MAX};
    bytes_append_format(&target, "/provision?%s=", text_of(grant, "kind"));
    s3_uri_encode(&target, text_slice_of(grant, "name"), false);
    bytes_append_format(&target, "&%s", change);
    AUTO_STRING route = slice_to_text(bytes_slice(&target));
    if (!run->is_preview)
        audit_own_change(run->node, AUDIT_OWN("provision"), route,
                         access_status(&run->editor, err));
    if (err == OK)
        (void)json_array_append_new(run->changes, json_string(text));
    /* It has just been found, so this is a concurrent change. */
    return err == ERR_NOT_FOUND ? ERR_PRECONDITION : err;
}

/* --- users and keys --- */

static void key_request_deinit(struct key_request *request)
{
    json_decref(request->changes);
    OPENSSL_cleanse(request, sizeof *request);
}

static enum err find_key(struct withdrawal *run, const json_t *grant, struct identity *out_key)
{
    TRY(meta_identity_find(run->editor.io, run->editor.meta, text_slice_of(grant, "name"),
                           out_key));
    return strcmp(out_key->user, text_of(grant, "user")) == 0 ? OK : ERR_NOT_FOUND;
}

static enum err find_options(struct withdrawal *run, const json_t *grant, json_t **out_options)
{
    AUTO_VALUE(key_request) request = {0};
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    enum err err = find_key(run, grant, &request.key);
    if (err != OK) /* one that cannot be decrypted admits nobody */
        return err == ERR_NOT_FOUND || err == ERR_MISMATCH ? OK : err;
    return key_options_load(run->editor.io, run->editor.meta, &request.key, &record, out_options);
}

/* NULL if there is none, or only a namesake. */
static enum err find_record(struct withdrawal *run, const json_t *grant, json_t **out_record)
{
    json_auto_t *record = NULL;
    if (grant_is(grant, "key"))
        return find_options(run, grant, out_record);
    TRY(access_record_find(&run->editor, grant_is(grant, "user") ? ACCESS_USER : ACCESS_GROUP,
                           text_slice_of(grant, "name"), &record));
    if (number_of(grant, "id") == 0 || number_of(grant, "id") == number_of(record, "id"))
        *out_record = TAKE(record);
    return OK;
}

enum err withdrawal_find_holder(struct withdrawal *run, const json_t *grant,
                                struct holder *out_holder)
{
    json_auto_t *record = NULL;
    TRY(find_record(run, grant, &record));
    *out_holder =
        (struct holder){record != NULL, flag_of(record, "disabled"), number_of(record, "id")};
    return OK;
}

static enum err set_disabled(struct withdrawal *run, const json_t *grant, bool is_disabled)
{
    struct record_change change = {.name = text_slice_of(grant, "name"),
                                   .must_exist = true,
                                   .sets_disabled = true,
                                   .is_disabled = is_disabled};
    if (grant_is(grant, "user"))
        return access_record_change(&run->editor, ACCESS_USER, &change);
    AUTO_VALUE(key_request)
    request = {.must_exist = true,
               .keeps_secret = true,
               .changes = json_pack("{s:b}", "disabled", is_disabled)};
    TRY(find_key(run, grant, &request.key));
    return access_key_store(&run->editor, &request);
}

enum err withdrawal_set_disabled(struct withdrawal *run, const json_t *grant, bool is_disabled)
{
    AUTO_STRING subject = grant_subject(grant);
    enum err err = run->is_preview ? OK : set_disabled(run, grant, is_disabled);
    return finish(run, grant, is_disabled ? "disabled=true" : "disabled=false",
                  mem_format("%s %s", is_disabled ? "disable" : "enable", subject), err);
}

/* --- the lists of users and groups --- */

static enum err add_policy_effects(struct withdrawal *run, const struct account_id *account,
                                   const char *local_name, struct policy_effects *effects)
{
    AUTO_VALUE(bytes) text = {.max = META_ACCESS_VALUE_BYTES_MAX};
    AUTO_STRING name = account_qualify(account, slice_of_text(local_name));
    enum err err =
        permissions_find_policy(run->editor.io, run->editor.meta, slice_of_text(name), &text);
    json_auto_t *document = statement_document(bytes_slice(&text));
    const json_t *statements = json_object_get(document, "Statement");
    for (size_t i = 0; i < json_array_size(statements); i++) {
        bool denies = statement_denies(json_array_get(statements, i));
        effects->denies |= denies;
        effects->allows |= !denies;
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err withdrawal_find_effects(struct withdrawal *run, const json_t *grant, const char *list,
                                 const char *entry, struct policy_effects *out_effects)
{
    json_auto_t *group = NULL;
    struct account_id account;
    *out_effects = (struct policy_effects){0};
    if (strcmp(list, "subjects") == 0 || strcmp(list, "statements") == 0)
        return OK;
    TRY(account_of_name(run->editor.io, run->editor.meta, text_slice_of(grant, "name"), &account));
    if (strcmp(list, "policies") == 0)
        return add_policy_effects(run, &account, entry, out_effects);
    AUTO_STRING name = account_qualify(
        &account, slice_of_text(grant_is(grant, "group") ? text_of(grant, "name") : entry));
    TRY(access_record_find(&run->editor, ACCESS_GROUP, slice_of_text(name), &group));
    const json_t *policies = json_object_get(group, "policies");
    for (size_t i = 0; i < json_array_size(policies); i++)
        TRY(add_policy_effects(run, &account, statement_text(policies, i), out_effects));
    return OK;
}

static enum err remove_entries(struct withdrawal *run, const json_t *grant, const char *list,
                               const json_t *entries)
{
    json_auto_t *record = NULL;
    json_auto_t *removed = json_array();
    json_auto_t *kept = json_array();
    TRY(find_record(run, grant, &record));
    const json_t *stored = json_object_get(record, list);
    for (size_t i = 0; i < json_array_size(stored); i++) {
        const char *entry = statement_text(stored, i);
        struct policy_effects effects = {0};
        bool is_named = statement_contains(entries, entry);
        if (is_named)
            TRY(withdrawal_find_effects(run, grant, list, entry, &effects));
        statement_add(!is_named || (effects.denies && !effects.allows) ? kept : removed, entry);
    }
    if (json_array_size(removed) == 0)
        return OK;
    struct record_change change = {
        .name = text_slice_of(grant, "name"),
        .must_exist = true,
        .policies.removed = strcmp(list, "policies") == 0 ? removed : NULL,
        .groups.removed = strcmp(list, "groups") == 0 ? removed : NULL,
        .identities.removed = strcmp(list, "identities") == 0 ? removed : NULL,
        .subjects = strcmp(list, "subjects") == 0 ? kept : NULL,
    };
    enum access_kind kind = grant_is(grant, "user") ? ACCESS_USER : ACCESS_GROUP;
    enum err err = run->is_preview ? OK : access_record_change(&run->editor, kind, &change);
    AUTO_STRING subject = grant_subject(grant);
    AUTO_STRING names = json_dumps(removed, JSON_COMPACT);
    AUTO_STRING parameter = mem_format("withdraw=%s", list);
    return finish(run, grant, parameter, mem_format("withdraw %s: %s %s", subject, list, names),
                  err);
}

/* --- bucket policies --- */

static enum err remove_statements(struct withdrawal *run, const json_t *grant,
                                  const json_t *entries)
{
    struct access_editor *editor = &run->editor;
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct bucket bucket;
    enum err err =
        meta_bucket_find(editor->io, editor->meta, text_slice_of(grant, "name"), &bucket);
    if (err == OK)
        err = meta_bucket_config_find(editor->io, editor->meta, bucket.id, BUCKET_CONFIG_POLICY,
                                      &stored);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (strcmp(account_of_owner(bucket.owner).name, text_of(grant, "account")) != 0)
        return OK; /* a namesake in another account */
    json_auto_t *before = statement_document(bytes_slice(&stored));
    json_auto_t *after = json_deep_copy(before);
    policy_terms_withdraw(after, entries);
    if (before == NULL || json_equal(before, after))
        return OK;
    if (!run->is_preview)
        err = access_bucket_policy_edit(editor, &bucket, policy_terms_withdraw, entries);
    return finish(run, grant, "withdraw=policy",
                  mem_format("withdraw bucket %s: policy", bucket.name), err);
}

enum err withdrawal_remove(struct withdrawal *run, const json_t *grant, const char *list,
                           const json_t *entries)
{
    if (json_array_size(entries) == 0)
        return OK;
    return grant_is(grant, "bucket") ? remove_statements(run, grant, entries)
                                     : remove_entries(run, grant, list, entries);
}
