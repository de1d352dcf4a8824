/* See gateway/account.h, and former_access.h for the functions that take a view. */
#include "gateway/account.h"

#include "access_records.h"
#include "base/mem.h"
#include "former_access.h"
#include "meta/features.h"
#include "meta/site_fence.h"
#include "public_access.h"
#include "s3/json_fields.h"

static_assert(sizeof ACCOUNT_OWNER_PREFIX + sizeof S3_ACCOUNT_ID + ACCOUNT_NAME_BYTES_MAX <=
              sizeof(((struct bucket *)NULL)->owner));

const struct account_id DEFAULT_ACCOUNT = {.number = S3_ACCOUNT_ID};

/* --- names --- */

struct slice account_local_name(const struct account_id *account, struct slice name)
{
    bool has_prefix =
        account_is_team(account) && slice_equal_text(account_prefix(name), account->name);
    return has_prefix ? slice_skip(name, strlen(account->name) + 1) : name;
}

char *account_qualify(const struct account_id *account, struct slice name)
{
    return mem_format("%s%s%.*s", account->name, account_is_team(account) ? "/" : "",
                      SLICE_PRINT(account_local_name(account, name)));
}

static struct account_id id_of(struct slice name, struct slice number)
{
    struct account_id account;
    copy_word(account.name, sizeof account.name, name);
    copy_word(account.number, sizeof account.number, number);
    return account;
}

struct account_id account_of_owner(const char *owner)
{
    struct slice number = account_number_of_owner(owner);
    if (!s3_is_team_number(number))
        return DEFAULT_ACCOUNT;
    struct slice name =
        slice_skip(slice_of_text(owner), strlen(ACCOUNT_OWNER_PREFIX) + number.bytes + 1);
    return id_of(slice_first(name, ACCOUNT_NAME_BYTES_MAX), number);
}

char *account_owner(const struct account_id *team)
{
    assert(account_is_team(team));
    return mem_format(ACCOUNT_OWNER_PREFIX "%s/%s", team->number, team->name);
}

void account_select_buckets(const struct account_id *team, struct bytes *terms)
{
    AUTO_STRING owner = account_owner(team);
    terms->max = SELECTION_BYTES_MAX;
    selection_add(terms, SELECT_WORD, slice_of_text(owner));
}

struct bucket_iterator account_bucket_candidates(struct meta_client *meta,
                                                 const struct account_id *team, struct bytes *terms)
{
    account_select_buckets(team, terms);
    return (struct bucket_iterator){
        .client = meta, .looks_up = true, .selection = selection_of(0, terms)};
}

/* --- records --- */

enum err accounts_are_available(struct io *io, struct meta_client *meta, bool *out_are)
{
    uint32_t level = 0;
    TRY(meta_site_level(io, meta, &level));
    *out_are = level_has(level, FEATURE_ACCOUNTS);
    return OK;
}

static enum err read_record(struct access_view *view, struct slice name, json_t **out_record)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    uint32_t level = 0;
    TRY(meta_feature_level(view->io, view->meta, &level));
    if (!level_has(level, FEATURE_ACCOUNTS)) /* the leader may not know the kind */
        return ERR_NOT_FOUND;
    TRY(access_view_find(view, ACCESS_ACCOUNT, name, &value));
    json_auto_t *record = json_loadb((const char *)value.data, value.bytes, 0, NULL);
    if (!json_is_object(record))
        return FAIL(ERR_CORRUPT, "cannot parse the record of account=%.*s", SLICE_PRINT(name));
    *out_record = TAKE(record);
    return OK;
}

enum err access_view_team(struct access_view *view, struct slice name,
                          struct account_id *out_account, json_t **out_record)
{
    json_auto_t *record = NULL;
    if (!account_name_is_valid(name))
        return ERR_NOT_FOUND;
    TRY(read_record(view, name, &record));
    if (!s3_is_team_number(text_slice_of(record, "number")))
        return FAIL(ERR_CORRUPT, "the record has no number account=%.*s", SLICE_PRINT(name));
    *out_account = id_of(name, text_slice_of(record, "number"));
    if (out_record != NULL)
        *out_record = TAKE(record);
    return OK;
}

enum err access_view_account(struct access_view *view, const struct account_id *account,
                             json_t **out_record)
{
    json_auto_t *record = NULL;
    struct account_id found = DEFAULT_ACCOUNT;
    enum err err = account_is_team(account)
                       ? access_view_team(view, slice_of_text(account->name), &found, &record)
                       : read_record(view, SLICE_LITERAL(DEFAULT_ACCOUNT_NAME), &record);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    if (strcmp(found.number, account->number) != 0)
        return FAIL(ERR_NOT_FOUND, "the account was removed account=%s", account->name);
    *out_record = record != NULL ? TAKE(record) : json_object();
    return OK;
}

enum err access_view_find_in(struct access_view *view, const struct account_id *account,
                             enum access_kind kind, struct slice name, struct bytes *out_value)
{
    AUTO_STRING stored = account_qualify(account, name);
    if (strlen(stored) > META_ACCESS_NAME_BYTES_MAX)
        return ERR_NOT_FOUND;
    /* A claim of an identity provider can be any text, and must not reach what a team controls. */
    if (!account_is_team(account)) {
        enum err err = access_view_team(view, account_prefix(name), &(struct account_id){0}, NULL);
        if (err != ERR_NOT_FOUND)
            return err == OK ? ERR_NOT_FOUND : err;
    }
    return access_view_find(view, kind, slice_of_text(stored), out_value);
}

enum err account_find(struct io *io, struct meta_client *meta, struct slice name,
                      struct account_id *out_account)
{
    return access_view_team(&ACCESS_NOW(io, meta), name, out_account, NULL);
}

enum err account_find_by_number(struct io *io, struct meta_client *meta, struct slice number,
                                struct account_id *out_account)
{
    json_auto_t *index = NULL;
    struct account_id account;
    if (!s3_is_team_number(number))
        return ERR_NOT_FOUND;
    TRY(read_record(&ACCESS_NOW(io, meta), number, &index));
    TRY(account_find(io, meta, text_slice_of(index, "name"), &account));
    if (!slice_equal_text(number, account.number))
        return ERR_NOT_FOUND;
    *out_account = account;
    return OK;
}

enum err account_of_name(struct io *io, struct meta_client *meta, struct slice name,
                         struct account_id *out_account)
{
    enum err err = account_find(io, meta, account_prefix(name), out_account);
    if (err == ERR_NOT_FOUND)
        *out_account = DEFAULT_ACCOUNT;
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err account_load(struct io *io, struct meta_client *meta, const struct account_id *account,
                      json_t **out_record)
{
    return access_view_account(&ACCESS_NOW(io, meta), account, out_record);
}

uint8_t account_public_access(const json_t *record)
{
    return record == NULL || flag_of(record, "block_public")
               ? PUBLIC_ACCESS_ALL
               : (uint8_t)number_of(record, "public_access");
}

enum err account_find_public_access(struct io *io, struct meta_client *meta,
                                    const struct bucket *bucket, uint8_t *out_bits)
{
    struct account_id account = account_of_owner(bucket->owner);
    json_auto_t *record = NULL;
    enum err err = account_load(io, meta, &account, &record);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    *out_bits = account_public_access(record);
    return OK;
}
