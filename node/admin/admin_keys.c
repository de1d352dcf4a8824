/* See admin_keys.h. */
#include "admin_keys.h"

#include "admin_json.h"
#include "admin_scope.h"
#include "base/mem.h"
#include "gateway/cluster_dialect.h"
#include "gateway/key_options.h"
#include "gateway/key_uses.h"
#include "meta/key_options.h"
#include "node/audit.h"
#include "node/metering.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "s3/minio_policy.h"

#include <openssl/crypto.h>

#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)

enum { PAGE_KEYS_MAX = 200 };

enum err admin_key_describe(struct io *io, struct meta_client *meta, struct slice access_key,
                            json_t **out_key)
{
    if (access_key.bytes == 0 || access_key.bytes > META_ACCESS_NAME_BYTES_MAX)
        return ERR_NOT_FOUND;
    struct identity *key = OPENSSL_secure_zalloc(sizeof *key);
    if (key == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    enum err err = meta_identity_find(io, meta, access_key, key);
    if (err == OK)
        err = key->user[0] != '\0' ? key_describe(io, meta, key, out_key) : ERR_NOT_FOUND;
    OPENSSL_secure_clear_free(key, sizeof *key);
    return err;
}

struct key_page {
    struct meta_client *meta;
    const struct account_id *scope;
    struct slice user;
    const struct key_uses *uses;
    const struct access_record *records;
    json_t *keys[META_ACCESS_LIST_MAX];
};

static enum err describe_listed(struct io *io, uint32_t index, void *context)
{
    struct key_page *page = context;
    const struct access_record *listed = &page->records[index];
    struct slice user = listed_key_user(listed), local = account_local_name(page->scope, user);
    if ((page->user.data != NULL && !slice_equal(user, page->user)) ||
        (account_is_team(page->scope) && local.bytes == user.bytes))
        return OK;
    enum err err = key_describe_listed(io, page->meta, listed, page->uses, &page->keys[index]);
    if (err == OK && account_is_team(page->scope)) /* only memory can fail */
        (void)json_object_set_new(page->keys[index], "user",
                                  json_stringn((const char *)local.data, local.bytes));
    return err == ERR_NOT_FOUND ? OK : err; /* removed since it was listed */
}

/* The keys that need further reads make them together, and so share round trips. */
static enum err add_page(struct io *io, struct key_page page, const struct access_page *listed,
                         json_t *keys)
{
    page.records = listed->records;
    enum err err = fan_out_try(io, listed->count, META_ACCESS_LIST_MAX, describe_listed, &page);
    for (uint32_t i = 0; i < listed->count; i++)
        (void)json_array_append_new(keys, page.keys[i]); /* NULL is skipped */
    return err;
}

struct selection admin_select_keys(struct slice user, const struct account_id *scope,
                                   struct bytes *terms)
{
    struct slice word = user.data != NULL ? user : slice_of_text(scope->name);
    selection_add(terms, SELECT_WORD, word);
    return word.bytes > 0 ? selection_of(0, terms) : (struct selection){0};
}

enum err admin_keys_add(struct io *io, struct meta_client *meta, const struct account_id *scope,
                        struct slice user, struct slice after, size_t max, json_t *keys)
{
    AUTO_VALUE(key_uses) uses = {0};
    TRY(key_uses_load(io, meta, &uses));
    return admin_keys_add_with(io, meta, scope, user, after, max, &uses, keys);
}

enum err admin_keys_add_with(struct io *io, struct meta_client *meta,
                             const struct account_id *scope, struct slice user, struct slice after,
                             size_t max, const struct key_uses *uses, json_t *keys)
{
    struct key_page wanted = {.meta = meta, .scope = scope, .user = user, .uses = uses};
    AUTO(access_page) page = NULL;
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    struct selection selection = admin_select_keys(user, scope, &terms);
    do {
        AUTO(access_page) former = TAKE(page); /* holds `after` */
        TRY(meta_access_select(io, meta, ACCESS_KEY, selection, after, &page));
        TRY(add_page(io, wanted, page, keys));
        if (page->truncated)
            after = page->records[page->count - 1].name;
    } while (page->truncated && json_array_size(keys) < max);
    while (json_array_size(keys) > max)
        (void)json_array_remove(keys, max); /* it is there */
    return OK;
}

enum err admin_keys_of(struct io *io, struct meta_client *meta, const struct account_id *scope,
                       struct slice user, json_t **out_keys)
{
    SCOPED_DETACHED_TIMEOUT(io, METADATA_TIMEOUT_NS);
    json_auto_t *keys = json_array();
    assert(user.data != NULL);
    TRY(admin_keys_add(io, meta, scope, user, slice_of(NULL, 0), SIZE_MAX, keys));
    *out_keys = json_incref(keys);
    return OK;
}

/* ERR_NOT_FOUND: there is no such user. */
static enum err find_keys(struct io *io, struct meta_client *meta, const struct account_id *scope,
                          struct slice user, json_t **out_keys)
{
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    if (user.bytes > META_ACCESS_NAME_BYTES_MAX)
        return ERR_NOT_FOUND;
    TRY(meta_access_find(io, meta, ACCESS_USER, user, &record));
    return admin_keys_of(io, meta, scope, user, out_keys);
}

/* One page of the keys of all users. */
static struct admin_result list_all_keys(struct io *io, struct meta_client *meta,
                                         const struct account_id *scope, struct slice after)
{
    if (after.bytes > META_ACCESS_NAME_BYTES_MAX)
        return admin_error(400, "cannot list the keys: ?after= is too long for an access key");
    SCOPED_TIMEOUT(io, METADATA_TIMEOUT_NS);
    json_auto_t *keys = json_array();
    enum err err = admin_keys_add(io, meta, scope, slice_of(NULL, 0), after, PAGE_KEYS_MAX, keys);
    if (err != OK)
        return admin_failure_of("list the keys", err);
    json_t *last = json_array_get(keys, PAGE_KEYS_MAX - 1);
    return admin_ok(
        json_pack("{s:O, s:O*}", "keys", keys, "next", json_object_get(last, "access_key")));
}

struct admin_result admin_list_keys(struct io *io, const struct admin_call *call)
{
    /* Otherwise they appear within seconds, as those of the other hosts do. */
    (void)WITH_TIMEOUT(io, IO_NS_PER_S, metering_store_key_uses(io, call->node));
    if (admin_query_text(call->query, "user").data == NULL)
        return list_all_keys(io, call->meta, admin_account(call),
                             admin_query_text(call->query, "after"));
    json_t *keys = NULL;
    enum err err = find_keys(io, call->meta, admin_account(call),
                             admin_query_text(call->query, "user"), &keys);
    if (err == OK)
        return admin_ok(json_pack("{s:o}", "keys", keys));
    if (err == ERR_NOT_FOUND)
        return admin_error(404, "cannot list the keys: no such user");
    return admin_error(503, "cannot list the keys: the metadata is unavailable");
}

enum err admin_users_choose_keys(struct io *io, struct meta_client *meta, bool *out_choose)
{
    enum cluster_dialect dialect = DIALECT_UNSET;
    TRY(cluster_dialect_find(io, meta, &dialect));
    *out_choose = false;
    return dialect == DIALECT_MINIO ? accounts_are_available(io, meta, out_choose) : OK;
}

/* --- root's further keys --- */

static enum err audit_provided(const struct node *node, const struct access_editor *editor,
                               enum err err, const char *target)
{
    audit_own_change(node, AUDIT_OWN("service-accounts"), target, access_status(editor, err));
    return err;
}

enum err admin_provide_user_of_root(const struct node *node, struct access_editor *editor,
                                    struct principal *caller)
{
    struct slice name = SLICE_LITERAL(ROOT_SERVICE_ACCOUNTS_USER);
    struct access_question question = {.action = s3_admin_action_name(ADMIN_ATTACH_POLICY)};
    AUTO_VALUE(access_decision) decision = {.allowed = true};
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    enum cluster_dialect dialect = DIALECT_UNSET;
    json_auto_t *record = NULL;
    TRY(access_record_find(editor, ACCESS_USER, name, &record));
    if (record != NULL)
        return OK;
    if (caller != NULL && principal_decide(editor->io, caller, &question, &decision) != S3_OK)
        return ERR_TIMEOUT;
    if (!decision.allowed)
        return access_refuse(editor, ERR_LOCKED, "access denied: this requires %s",
                             question.action);
    TRY(cluster_dialect_find(editor->io, editor->meta, &dialect));
    /* In MinIO no change of consoleAdmin limits root, so the user gets a copy of the original. */
    const char *policy = dialect_is_minio(dialect) ? ROOT_SERVICE_ACCOUNTS_USER : "consoleAdmin";
    enum err err = dialect_is_minio(dialect)
                       ? meta_access_find(editor->io, editor->meta, ACCESS_POLICY, name, &stored)
                       : OK;
    if (err == ERR_NOT_FOUND)
        err = audit_provided(
            node, editor,
            access_policy_put(editor, name, minio_policy_built_in(SLICE_LITERAL("consoleAdmin"))),
            "/access/policy?name=" ROOT_SERVICE_ACCOUNTS_USER);
    TRY(err);
    json_auto_t *policies = json_pack("[s]", policy);
    struct record_change change = {.name = name, .policies.added = policies};
    AUTO_STRING target =
        mem_format("/access/user?name=" ROOT_SERVICE_ACCOUNTS_USER "&attach=%s", policy);
    return audit_provided(node, editor, access_record_change(editor, ACCESS_USER, &change), target);
}
