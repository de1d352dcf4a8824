/* Accounts; see gateway/access_edit.h. Changes of JSON fail only without memory. */
#include "access_edit_private.h"

#include "base/array.h"
#include "base/mem.h"
#include "gateway/budget.h"
#include "gateway/permissions.h"
#include "gateway/policy_submit.h"
#include "gateway/policy_warnings.h"
#include "meta/quota.h"
#include "meta/rate_limits.h"
#include "s3/json_fields.h"
#include "s3/statement.h"

#include <inttypes.h>
#include <stdio.h>

enum err access_require_accounts(struct access_editor *editor)
{
    bool are_available = false;
    TRY(accounts_are_available(editor->io, editor->meta, &are_available));
    return are_available ? OK
                         : access_refuse(editor, ERR_UNSUPPORTED,
                                         "this needs format version 15; complete the upgrade of "
                                         "all hosts, also those of a standby");
}

static enum err refuse_unknown(struct access_editor *editor, struct slice name)
{
    return access_refuse(editor, ERR_NOT_FOUND, "account '%.*s' does not exist",
                         SLICE_PRINT(slice_first(name, META_ACCESS_NAME_BYTES_MAX)));
}

enum err access_account_find(struct access_editor *editor, struct slice name,
                             struct account_id *out_account)
{
    enum err err = account_find(editor->io, editor->meta, name, out_account);
    return err == ERR_NOT_FOUND ? refuse_unknown(editor, name) : err;
}

/* --- the records of one account --- */

bool account_iterator_next(struct io *io, struct account_iterator *iterator)
{
    struct access_iterator *records = &iterator->records;
    const struct account_id *account = iterator->account;
    if (iterator->start == NULL) {
        iterator->start = account_qualify(account, iterator->after);
        records->after = slice_first(slice_of_text(iterator->start), META_ACCESS_NAME_BYTES_MAX);
    }
    while (access_iterator_next(io, records)) {
        struct account_id found = DEFAULT_ACCOUNT;
        iterator->name = account_local_name(account, records->name);
        if (account_is_team(account))
            return iterator->name.bytes < records->name.bytes;
        struct slice prefix = account_prefix(records->name);
        if (prefix.bytes > 0 &&
            (records->kind == ACCESS_USER || slice_equal_text(prefix, iterator->skipped.name)))
            continue;
        records->err = account_of_name(io, records->client, records->name, &found);
        if (records->err != OK || !account_is_team(&found))
            return records->err == OK;
        iterator->skipped = found;
    }
    return false;
}

void account_iterator_deinit(struct account_iterator *iterator)
{
    access_iterator_deinit(&iterator->records);
    mem_free(iterator->start);
}

enum err editor_check_room(struct access_editor *editor, const struct account_id *account,
                           enum access_kind kind)
{
    AUTO_VALUE(account_iterator) all = ACCOUNT_RECORDS(editor->meta, account, kind);
    uint32_t count = 0;
    while (account_is_team(account) && count < ACCOUNT_RECORDS_MAX &&
           account_iterator_next(editor->io, &all))
        count++;
    if (count == ACCOUNT_RECORDS_MAX)
        return access_refuse(editor, ERR_LIMIT,
                             "cannot create the %s: the account has %d already; remove one",
                             access_kind_name(kind), ACCOUNT_RECORDS_MAX);
    return all.records.err;
}

/* `act` is refused while a user, group or policy has the team's prefix. */
static enum err check_no_records(struct access_editor *editor, const struct account_id *team,
                                 const char *act)
{
    for (enum access_kind kind = ACCESS_USER; kind <= ACCESS_POLICY; kind++) {
        AUTO_VALUE(account_iterator) all = ACCOUNT_RECORDS(editor->meta, team, kind);
        if (account_iterator_next(editor->io, &all))
            return access_refuse(editor, ERR_PRECONDITION,
                                 "cannot %s the account: the %s '%.*s' exists; remove it first",
                                 act, access_kind_name(kind), SLICE_PRINT(all.records.name));
        TRY(all.records.err);
    }
    return OK;
}

/* --- settings --- */

static bool is_count(const json_t *value, uint64_t min, uint64_t max)
{
    return json_is_integer(value) && json_integer_value(value) >= (json_int_t)min &&
           json_integer_value(value) <= (json_int_t)max;
}

static bool is_list_of_names(const json_t *value)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        if (!permissions_policy_name_is_valid(slice_of_text(statement_text(value, i))))
            return false;
    }
    return json_is_array(value) && json_array_size(value) <= PERMISSIONS_NAMES_MAX;
}

static bool are_limits(const json_t *value)
{
    const json_t *requests = json_object_get(value, "requests");
    const json_t *bytes = json_object_get(value, "bytes");
    return json_is_object(value) &&
           json_object_size(value) == (size_t)is_count(requests, 1, RATE_REQUESTS_MAX) +
                                          is_count(bytes, RATE_BYTES_MIN, RATE_BYTES_MAX);
}

/* What the setting must be, or NULL if `value` is that. */
static const char *expectation(const char *field, const json_t *value)
{
    if (strcmp(field, "quota") == 0)
        return is_count(value, ACCOUNT_QUOTA_BYTES_MIN, META_QUOTA_MAX) ? NULL : "1 MiB to 8 PiB";
    if (strcmp(field, "buckets") == 0)
        return is_count(value, 1, ACCOUNT_BUCKETS_MAX) ? NULL : "a number from 1 to 10000";
    if (strcmp(field, "limits") == 0)
        return are_limits(value) ? NULL
                                 : "requests from 1 to 1000000, and bytes from 64 KiB to 1 TiB";
    if (strcmp(field, "block_public") == 0)
        return json_is_boolean(value) ? NULL : "true or false";
    if (strcmp(field, "ceiling") == 0)
        return json_is_object(value) ? NULL : "a policy";
    assert(strcmp(field, "kms_keys") == 0 || strcmp(field, "targets") == 0);
    return is_list_of_names(value) ? NULL : "at most 32 names";
}

static enum err check_ceiling(struct access_editor *editor, const json_t *ceiling)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(s3_policy) policy = NULL;
    AUTO_STRING text = json_dumps(ceiling, JSON_COMPACT);
    enum s3_error error = policy_accept((struct policy_rules){.form = S3_POLICY_WITH_IAM},
                                        slice_of_text(text), slice_of(NULL, 0), &failure, &policy);
    if (error != S3_OK)
        return access_refuse(editor, ERR_INVALID, "invalid ceiling: %.*s",
                             SLICE_PRINT(s3_failure_message(&failure, error)));
    json_auto_t *document = statement_document(slice_of_text(text));
    const json_t *statements = json_object_get(document, "Statement");
    for (size_t i = 0; i < json_array_size(statements); i++) {
        if (!statement_denies(json_array_get(statements, i)))
            return OK;
    }
    return access_refuse(editor, ERR_INVALID,
                         "invalid ceiling: it allows nothing; add a statement that allows the "
                         "action \"*\" on the resource \"*\"");
}

const char *const ACCOUNT_SETTINGS[] = {"quota",   "buckets",  "limits",  "block_public",
                                        "ceiling", "kms_keys", "targets", NULL};

static enum err apply_settings(struct access_editor *editor, const json_t *settings, json_t *record)
{
    for (const char *const *field = ACCOUNT_SETTINGS; *field != NULL; field++) {
        json_t *value = json_object_get(settings, *field);
        const char *expected =
            value == NULL || json_is_null(value) ? NULL : expectation(*field, value);
        if (expected != NULL)
            return access_refuse(editor, ERR_INVALID, "invalid %s: expected %s", *field, expected);
        if (json_is_object(value) && strcmp(*field, "ceiling") == 0)
            TRY(check_ceiling(editor, value));
        if (json_is_true(value) || json_is_integer(value) ||
            json_object_size(value) + json_array_size(value) > 0)
            (void)json_object_set(record, *field, value);
        else if (value != NULL)
            (void)json_object_del(record, *field); /* it can be absent */
    }
    if (json_object_get(record, "buckets") == NULL)
        (void)json_object_set_new(record, "buckets", json_integer(ACCOUNT_BUCKETS_DEFAULT));
    return OK;
}

/* --- changing --- */

/* The number is taken for good, also if the creation then fails. */
static enum err take_number(struct access_editor *editor, struct account_id *team)
{
    AUTO_STRING index = mem_format("{\"name\":\"%s\"}", team->name);
    enum err err = ERR_PRECONDITION;
    for (unsigned attempt = 0; attempt < UPDATE_ATTEMPTS_MAX && err == ERR_PRECONDITION;
         attempt++) {
        static_assert(sizeof S3_TEAM_NUMBER_PREFIX + 7 == sizeof team->number);
        (void)snprintf(team->number, sizeof team->number, S3_TEAM_NUMBER_PREFIX "%07" PRIu64,
                       editor_new_id(editor) / 2 % 10'000'000); /* it fits */
        err = meta_access_replace(editor->io, editor->meta, ACCESS_ACCOUNT,
                                  slice_of_text(team->number), slice_of(NULL, 0),
                                  slice_of_text(index));
    }
    return err == ERR_PRECONDITION ? FAIL(ERR_BUSY, "no free account number was found") : err;
}

static enum err create(struct access_editor *editor, struct slice name, json_t *record)
{
    struct account_id team = {0};
    memcpy(team.name, name.data, name.bytes);
    TRY(check_no_records(editor, &team, "create"));
    TRY(take_number(editor, &team));
    (void)json_object_set_new(record, "number", json_string(team.number));
    return OK;
}

/* Changes the record, which is empty if none is stored. */
typedef enum err account_edit_fn(struct access_editor *editor, json_t *record, const void *context);

static enum err edit_account(struct access_editor *editor, struct slice name, account_edit_fn *edit,
                             const void *context)
{
    TRY(access_require_accounts(editor));
    for (unsigned attempt = 0; attempt < UPDATE_ATTEMPTS_MAX; attempt++) {
        AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
        enum err err = meta_access_find(editor->io, editor->meta, ACCESS_ACCOUNT, name, &stored);
        TRY(err == ERR_NOT_FOUND ? OK : err);
        json_auto_t *record = err == OK
                                  ? json_loadb((const char *)stored.data, stored.bytes, 0, NULL)
                                  : json_object();
        if (!json_is_object(record))
            return FAIL(ERR_CORRUPT, "cannot parse the record of account=%.*s", SLICE_PRINT(name));
        TRY(edit(editor, record, context));
        AUTO_STRING text = json_object_size(record) > 0 ? json_dumps(record, JSON_COMPACT) : NULL;
        if (slice_of_text(text).bytes > META_ACCESS_VALUE_BYTES_MAX)
            return access_refuse(editor, ERR_LIMIT, "the settings of the account are too large");
        if (slice_equal(slice_of_text(text), bytes_slice(&stored)))
            return OK;
        err = meta_access_replace(editor->io, editor->meta, ACCESS_ACCOUNT, name,
                                  bytes_slice(&stored), slice_of_text(text));
        if (err != ERR_PRECONDITION)
            return editor_wrote(editor, err);
    }
    return access_refuse(editor, ERR_BUSY, "the account is being modified concurrently; try again");
}

static enum err apply_change(struct access_editor *editor, json_t *record, const void *context)
{
    const struct account_change *change = context;
    bool exists = json_object_size(record) > 0;
    if (!exists && change->must_exist)
        return refuse_unknown(editor, change->name);
    if (exists && change->must_be_new)
        return access_refuse(editor, ERR_EXISTS, "account '%.*s' already exists",
                             SLICE_PRINT(change->name));
    TRY(apply_settings(editor, change->settings, record));
    return exists ? OK : create(editor, change->name, record);
}

enum err access_account_change(struct access_editor *editor, const struct account_change *change)
{
    struct account_id team;
    if (!account_name_is_valid(change->name))
        return access_refuse(editor, ERR_INVALID,
                             "invalid name of an account: expected " ACCOUNT_NAME_RULE
                             ", other than '" DEFAULT_ACCOUNT_NAME "'");
    uint32_t write_count = editor->write_count;
    TRY(edit_account(editor, change->name, apply_change, change));
    if (editor->write_count > write_count)
        policy_log_part_warnings(json_object_get(change->settings, "ceiling"), false, "account",
                                 change->name);
    TRY(access_account_find(editor, change->name, &team));
    return budget_provide(editor->io, editor->meta, &team);
}

struct block_change {
    const struct account_id *account;
    const uint8_t *bits;
};

static enum err apply_block(struct access_editor *editor, json_t *record, const void *context)
{
    const struct block_change *change = context;
    if (strcmp(text_or(record, "number", S3_ACCOUNT_ID), change->account->number) != 0)
        return refuse_unknown(editor, slice_of_text(change->account->name));
    if (change->bits != NULL)
        (void)json_object_set_new(record, "public_access", json_integer(*change->bits));
    else
        (void)json_object_del(record, "public_access"); /* it can be absent */
    return OK;
}

enum err access_account_block(struct access_editor *editor, const struct account_id *account,
                              const uint8_t *bits)
{
    const char *name = account_is_team(account) ? account->name : DEFAULT_ACCOUNT_NAME;
    return edit_account(editor, slice_of_text(name), apply_block,
                        &(struct block_change){account, bits});
}

/* What is created meanwhile belongs to a missing account, and so allows nothing. */
enum err access_account_remove(struct access_editor *editor, struct slice name)
{
    struct account_id team;
    TRY(access_account_find(editor, name, &team));
    AUTO_VALUE(bytes) terms = {0};
    AUTO_VALUE(bucket_iterator) buckets = account_bucket_candidates(editor->meta, &team, &terms);
    while (bucket_iterator_next(editor->io, &buckets)) {
        if (budget_counts(&team, buckets.bucket))
            return access_refuse(editor, ERR_PRECONDITION,
                                 "cannot remove the account: it has the bucket '%s'; delete that "
                                 "first",
                                 buckets.bucket->name);
    }
    TRY(buckets.err);
    TRY(check_no_records(editor, &team, "remove"));
    return editor_wrote(
        editor, meta_access_put(editor->io, editor->meta, ACCESS_ACCOUNT, name, slice_of(NULL, 0)));
}
