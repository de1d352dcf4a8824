/* The routes for accounts (gateway/account.h). A team can only read its own. */
#include "admin_json.h"
#include "admin_scope.h"
#include "base/mem.h"
#include "gateway/access_edit.h"
#include "gateway/budget.h"

enum { PAGE_ACCOUNTS_MAX = 1000, BODY_BYTES_MAX = 2 * S3_POLICY_BYTES_MAX };

/* Every setting is present, as null if it is not set. */
static json_t *describe(struct slice name, const json_t *record)
{
    json_t *account = json_pack("{s:s%, s:O}", "name", (const char *)name.data, name.bytes,
                                "number", json_object_get(record, "number"));
    for (const char *const *field = ACCOUNT_SETTINGS; *field != NULL; field++) {
        json_t *value = json_object_get(record, *field);
        (void)json_object_set(account, *field,
                              value != NULL ? value : json_null()); /* only memory */
    }
    return account;
}

/* Sets *out_next if more follow. */
static enum err list_all(struct io *io, const struct admin_call *call, json_t *accounts,
                         json_t **out_next)
{
    struct slice after = admin_query_text(call->query, "after");
    AUTO_VALUE(access_iterator)
    records = {.client = call->meta,
               .kind = ACCESS_ACCOUNT,
               /* The records of numbers come before all names. */
               .after = after.bytes > 0 ? slice_first(after, ACCOUNT_NAME_BYTES_MAX)
                                        : SLICE_LITERAL(":")};
    bool exist = false;
    TRY(accounts_are_available(io, call->meta, &exist));
    while (exist && *out_next == NULL && access_iterator_next(io, &records)) {
        json_auto_t *record =
            json_loadb((const char *)records.value.data, records.value.bytes, 0, NULL);
        if (!account_name_is_valid(records.name))
            continue;
        (void)json_array_append_new(accounts, describe(records.name, record)); /* only memory */
        if (json_array_size(accounts) == PAGE_ACCOUNTS_MAX)
            *out_next = json_stringn((const char *)records.name.data, records.name.bytes);
    }
    return records.err;
}

static enum err list_own(struct io *io, const struct admin_call *call, json_t *accounts)
{
    const struct account_id *team = admin_account(call);
    json_auto_t *record = NULL;
    TRY(account_load(io, call->meta, team, &record));
    (void)json_array_append_new(accounts,
                                describe(slice_of_text(team->name), record)); /* as above */
    return OK;
}

struct admin_result admin_list_accounts(struct io *io, const struct admin_call *call)
{
    json_auto_t *accounts = json_array();
    json_auto_t *next = NULL;
    enum err err = account_is_team(admin_account(call)) ? list_own(io, call, accounts)
                                                        : list_all(io, call, accounts, &next);
    return err == OK ? admin_ok(json_pack("{s:O, s:O?}", "accounts", accounts, "next", next))
                     : admin_failure_of("list the accounts", err);
}

/* The use is null while the size of a bucket is unknown. */
static enum err show(struct access_editor *editor, const struct admin_call *call,
                     json_t **out_account)
{
    struct slice name = admin_query_text(call->query, "name");
    struct account_id team = *admin_account(call);
    json_auto_t *record = NULL;
    struct budget_use use;
    if (!account_is_team(&team))
        TRY(access_account_find(editor, name, &team));
    if (!slice_equal_text(name, team.name))
        return access_refuse(editor, ERR_LOCKED, "access denied: your account is '%s'", team.name);
    TRY(account_load(editor->io, call->meta, &team, &record));
    json_t *used = budget_measure(editor->io, call->meta, &team, &use) != OK
                       ? json_null()
                       : json_pack("{s:o, s:o, s:o}", "buckets", admin_json_number(use.buckets),
                                   "bytes", admin_json_number(use.used_bytes), "assigned_bytes",
                                   admin_json_number(use.charged_bytes));
    *out_account = describe(name, record);
    (void)json_object_set_new(*out_account, "use", used); /* only memory can fail */
    return OK;
}

struct admin_result admin_show_account(struct io *io, const struct admin_call *call)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    json_auto_t *account = NULL;
    enum err err = show(&editor, call, &account);
    return admin_edited(&editor, err, account);
}

static enum err set(struct access_editor *editor, const struct admin_call *call)
{
    AUTO_VALUE(bytes) body = {.max = BODY_BYTES_MAX};
    AUTO_STRING cause = NULL;
    if (exchange_read_all(editor->io, call->exchange, &body) != OK)
        return access_refuse(editor, ERR_INVALID, "the request body is incomplete or too large");
    json_auto_t *settings = body.bytes > 0
                                ? admin_parse_fields(call->route, bytes_slice(&body), &cause)
                                : json_object();
    if (settings == NULL)
        return access_refuse(editor, ERR_INVALID, "cannot set the account: %s", cause);
    struct slice existing = admin_query_text(call->query, "existing");
    struct account_change change = {.name = admin_query_text(call->query, "name"),
                                    .must_exist = slice_equal_text(existing, "true"),
                                    .must_be_new = slice_equal_text(existing, "false"),
                                    .settings = settings};
    return access_account_change(editor, &change);
}

struct admin_result admin_set_account(struct io *io, const struct admin_call *call)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    enum err err = set(&editor, call);
    return err == OK ? admin_show_account(io, call) : admin_edited(&editor, err, NULL);
}

struct admin_result admin_remove_account(struct io *io, const struct admin_call *call)
{
    struct access_editor editor = access_editor_of(io, node_gateway(call->node));
    enum err err = access_account_remove(&editor, admin_query_text(call->query, "name"));
    return admin_edited(&editor, err, NULL);
}
