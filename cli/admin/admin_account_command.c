/* `shale admin account`. Changes of JSON fail only without memory. */
#include "admin_handlers.h"

#include "admin_columns.h"
#include "base/choice.h"
#include "base/mem.h"
#include "gateway/budget.h"
#include "gateway/permissions.h"
#include "meta/rate_limits.h"
#include "s3/json_fields.h"

#include <inttypes.h>

enum { SET_TIMEOUT_S = 60 }; /* a new quota is divided among the buckets */

/* --- output --- */

static void cell_quota(struct table *table, const json_t *bytes)
{
    if (json_is_integer(bytes))
        cell_size(table, bytes);
    else
        table_add(table, "none");
}

static void cell_blocked(struct table *table, const json_t *blocks)
{
    table_add(table, "%s", json_is_true(blocks) ? "blocked" : "allowed");
}

static void cell_is_set(struct table *table, const json_t *ceiling)
{
    table_add(table, "%s", json_is_object(ceiling) ? "set" : "none");
}

static void cell_allowed(struct table *table, const json_t *names)
{
    if (json_array_size(names) > 0)
        cell_names(table, names);
    else
        table_add(table, "none");
}

static int show_accounts(const json_t *answer, FILE *out)
{
    static const struct column columns[] = {
        {"ACCOUNT", "name", cell_text},
        {"NUMBER", "number", cell_text},
        {"QUOTA", "quota", cell_quota},
        {"MAX BUCKETS", "buckets", cell_number},
        {"REQUESTS", "limits.requests", cell_requests},
        {"BANDWIDTH", "limits.bytes", cell_bandwidth},
        {"PUBLIC ACCESS", "block_public", cell_blocked},
        {"CEILING", "ceiling", cell_is_set},
        {0},
    };
    const json_t *accounts = json_object_get(answer, "accounts");
    if (json_array_size(accounts) == 0)
        fputs("there are no accounts\n", out);
    else
        columns_print(columns, accounts, out);
    return 0;
}

static void cell_bucket_count(struct table *table, const json_t *account)
{
    const json_t *use = json_object_get(account, "use");
    if (json_is_object(use))
        table_add(table, "%" PRIu64 " of %" PRIu64, number_of(use, "buckets"),
                  number_of(account, "buckets"));
    else
        table_add(table, "at most %" PRIu64, number_of(account, "buckets"));
}

static void cell_measured(struct table *table, const json_t *bytes)
{
    if (json_is_integer(bytes))
        cell_size(table, bytes);
    else
        table_add(table, "unknown");
}

static int show_account(const json_t *account, FILE *out)
{
    static const struct column lines[] = {
        {"account", "name", cell_text},
        {"number", "number", cell_text},
        {"buckets", NULL, cell_bucket_count},
        {"quota", "quota", cell_quota},
        {"assigned", "use.assigned_bytes", cell_measured},
        {"stored", "use.bytes", cell_measured},
        {"requests", "limits.requests", cell_requests},
        {"bandwidth", "limits.bytes", cell_bandwidth},
        {"public access", "block_public", cell_blocked},
        {"KMS keys", "kms_keys", cell_allowed},
        {"targets", "targets", cell_allowed},
        {"ceiling", "ceiling", cell_is_set},
        {0},
    };
    const json_t *ceiling = json_object_get(account, "ceiling");
    columns_print_lines(lines, account, out);
    if (json_is_object(ceiling) &&
        json_dumpf(ceiling, out, JSON_INDENT(2) | JSON_ENSURE_ASCII) == 0)
        fputc('\n', out);
    return 0;
}

/* --- settings --- */

static bool parse_quota(const char *text, uint64_t *out_bytes)
{
    return size_parse(text, out_bytes) == OK && *out_bytes >= ACCOUNT_QUOTA_BYTES_MIN &&
           *out_bytes <= META_QUOTA_MAX;
}

static bool parse_buckets(const char *text, uint64_t *out_count)
{
    return text_parse_u64(slice_of_text(text), ACCOUNT_BUCKETS_MAX, out_count) == OK &&
           *out_count > 0;
}

/* False: `text` is invalid. NULL, for a flag that is not given, adds nothing. */
static bool add_number(json_t *object, const char *field, const char *text,
                       bool (*parse)(const char *, uint64_t *))
{
    uint64_t number = 0;
    if (text == NULL)
        return true;
    if (!choice_is_none(text) && !parse(text, &number))
        return false;
    (void)json_object_set_new(object, field,
                              number != 0 ? json_integer((json_int_t)number) : json_null());
    return true;
}

/* Likewise. */
static bool add_names(json_t *settings, const char *field, const char *text)
{
    if (text == NULL)
        return true;
    json_t *names = json_array();
    (void)json_object_set_new(settings, field, names);
    for (struct slice rest = slice_of_text(choice_is(text, "none") ? "" : text); rest.bytes > 0;) {
        struct slice name = slice_trim(slice_take_field(&rest, ','));
        if (name.bytes == 0 ||
            json_array_append_new(names, json_stringn((const char *)name.data, name.bytes)) != 0)
            return false;
    }
    return true;
}

/* The cause of a usage error, or NULL. `rates` gets what belongs into the setting "limits". */
static const char *read_flags(const struct admin_run *run, json_t *settings, json_t *rates)
{
    const typeof(run->account) *flags = &run->account;
    if (!add_number(settings, "quota", flags->quota, parse_quota))
        return "--quota needs a size from 1MiB to 8PiB, such as 500GB, or none";
    if (!add_number(settings, "buckets", flags->buckets, parse_buckets))
        return "--buckets needs a number from 1 to 10000, or none";
    if (!add_number(rates, "requests", flags->requests, rate_requests_parse))
        return "--requests needs " RATE_REQUESTS_RULE ", or none";
    if (!add_number(rates, "bytes", flags->bandwidth, rate_bytes_parse))
        return "--bandwidth needs " RATE_BYTES_RULE ", or none";
    if (!add_names(settings, "kms_keys", flags->kms_keys))
        return "--kms-keys needs names with commas between them, or none";
    if (!add_names(settings, "targets", flags->targets))
        return "--targets needs names with commas between them, or none";
    if (flags->block_public && flags->allow_public)
        return "specify either --block-public or --allow-public";
    if (flags->block_public || flags->allow_public)
        (void)json_object_set_new(settings, "block_public", json_boolean(flags->block_public));
    return NULL;
}

/* 0, or the exit status. */
static int read_settings(struct admin_run *run, json_t *settings, json_t *rates)
{
    const char *path = run->account.ceiling_path;
    json_t *ceiling = json_null();
    run->usage_error = read_flags(run, settings, rates);
    if (run->usage_error != NULL)
        return ADMIN_USAGE;
    if (path == NULL)
        return 0;
    int status = choice_is(path, "none") ? 0 : admin_read_policy(path, &ceiling);
    if (status == ADMIN_USAGE)
        run->usage_error = "--ceiling needs a file with a JSON policy, or none";
    (void)json_object_set_new(settings, "ceiling", ceiling);
    return status;
}

/* The server replaces both rates at once, so one that is not given is taken from `stored`, which is
 * NULL for a new account. 0, or the exit status. */
static int store(struct admin_run *run, const json_t *stored, json_t *settings, json_t *rates,
                 json_t **out_account)
{
    if (json_object_size(rates) > 0) {
        (void)json_object_update_missing(rates, json_object_get(stored, "limits")); /* or null */
        json_t *requests = json_object_get(rates, "requests");
        json_t *bytes = json_object_get(rates, "bytes");
        (void)json_object_set_new(settings, "limits",
                                  json_pack("{s:O*, s:O*}", "requests",
                                            json_is_integer(requests) ? requests : NULL, "bytes",
                                            json_is_integer(bytes) ? bytes : NULL));
    }
    AUTO_STRING url = ADMIN_URL("/accounts/set", "name", run->words[2], "existing",
                                stored != NULL ? "true" : "false");
    AUTO_STRING body = json_dumps(settings, JSON_COMPACT);
    run->body = slice_of_text(body);
    run->call_timeout_s = SET_TIMEOUT_S;
    int status = admin_ask(run, "POST", url, out_account);
    run->body = slice_of(NULL, 0);
    return status;
}

/* --- commands --- */

int admin_account_list(struct admin_run *run)
{
    json_t *answer = NULL;
    int status = admin_ask_pages(run, "/accounts", "accounts", &answer);
    return status != 0 ? status : admin_show(run, answer, show_accounts);
}

int admin_account_show(struct admin_run *run)
{
    AUTO_STRING url = ADMIN_URL("/accounts/show", "name", run->words[2]);
    return admin_get(run, url, show_account);
}

int admin_account_set(struct admin_run *run)
{
    json_auto_t *settings = json_object();
    json_auto_t *rates = json_object();
    json_auto_t *stored = NULL;
    json_t *account = NULL;
    AUTO_STRING url = ADMIN_URL("/accounts/show", "name", run->words[2]);
    int status = read_settings(run, settings, rates);
    if (status == 0 && json_object_size(settings) + json_object_size(rates) == 0) {
        run->usage_error = "specify a setting, such as --quota 10TiB";
        return ADMIN_USAGE;
    }
    if (status == 0)
        status = admin_ask(run, "GET", url, &stored);
    if (status == 0)
        status = store(run, stored, settings, rates, &account);
    return status != 0 ? status : admin_show(run, account, show_account);
}

/* An account that exists is completed only if it has no more than an interrupted `add` leaves. */
static int check_unfinished(struct admin_run *run, const char *administrator)
{
    const char *account = run->words[2];
    json_auto_t *access = NULL;
    int status = admin_ask(run, "GET", "/access", &access);
    if (status != 0)
        return status;
    bool has_key = any_row_has(json_object_get(access, "keys"), "user", administrator);
    bool is_in_use = has_key;
    const json_t *users = json_object_get(access, "users");
    for (size_t i = 0; i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);
        struct slice name = text_slice_of(user, "name");
        is_in_use |= slice_equal_text(account_prefix(name), account) &&
                     (!slice_equal_text(name, administrator) || flag_of(user, "disabled"));
    }
    if (!is_in_use)
        return 0;
    fprintf(run->errors, "shale: cannot add the account: '%s' exists", account);
    if (has_key)
        fprintf(run->errors,
                ", and %s has a key; if its secret is lost, see `shale admin key list %s`, and "
                "replace it with `key add` and `key remove`\n",
                administrator, administrator);
    else
        fputs("; change it with `shale admin account set`\n", run->errors);
    return ADMIN_CARE;
}

/* Two commands can both have found no key. */
static void warn_of_other_keys(struct admin_run *run, const char *administrator)
{
    unsigned http_status = 0;
    AUTO_STRING url = ADMIN_URL("/access/keys", "user", administrator);
    json_auto_t *answer = admin_try_get(run, url, &http_status);
    if (json_array_size(json_object_get(answer, "keys")) != 1)
        fprintf(run->errors,
                "shale: warning: this may not be the only key; see `shale admin key list %s`\n",
                administrator);
}

static int add_administrator(struct admin_run *run, const char *administrator, json_t *account)
{
    json_auto_t *changed = NULL;
    json_t *key = NULL;
    static const char policy[] = MANAGED_POLICY_PREFIX "AdministratorAccess";
    AUTO_STRING user_url = ADMIN_URL("/access/user", "name", administrator, "attach", policy);
    AUTO_STRING key_url = ADMIN_URL("/access/key", "user", administrator);
    int status = admin_ask(run, "POST", user_url, &changed);
    if (status == 0)
        status = admin_ask(run, "POST", key_url, &key);
    if (status != 0) {
        fputs("shale: the account exists; repeat the command to give it its administrator\n",
              run->errors);
        return status;
    }
    (void)json_object_set(key, "account", account);
    status = admin_show(run, key, admin_print_key);
    warn_of_other_keys(run, administrator);
    return status;
}

int admin_account_add(struct admin_run *run)
{
    json_auto_t *settings = json_object();
    json_auto_t *rates = json_object();
    json_auto_t *account = NULL;
    unsigned http_status = 0;
    AUTO_STRING administrator = mem_format("%s/admin", run->words[2]);
    AUTO_STRING url = ADMIN_URL("/accounts/show", "name", run->words[2]);
    int status = read_settings(run, settings, rates);
    if (status != 0)
        return status;
    /* After any failure the account has to be new, and the next request reports the cause. */
    json_auto_t *stored = admin_try_get(run, url, &http_status);
    if (stored != NULL)
        status = check_unfinished(run, administrator);
    if (status == 0)
        status = store(run, stored, settings, rates, &account);
    return status != 0 ? status : add_administrator(run, administrator, account);
}
