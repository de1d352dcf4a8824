/* Access keys; see iam_call.h. Those of other users last, whatever credentials create them: only
 * an explicit Allow of an action of IAM leads here. */
#include "iam_call.h"

#include "access_records.h"
#include "base/mem.h"
#include "gateway/key_options.h"
#include "gateway/random_word.h"
#include "principal_private.h"
#include "s3/date.h"
#include "s3/json_fields.h"
#include "s3/statement.h"

#include <openssl/crypto.h>

/* Holds a secret. */
struct wiped_request {
    struct key_request request;
};

static void wiped_request_deinit(struct wiped_request *wiped)
{
    json_decref(wiped->request.changes);
    OPENSSL_cleanse(wiped, sizeof *wiped);
}

enum s3_error iam_find_key_user(struct iam_call *call, char **out_user)
{
    AUTO_STRING stored = NULL;
    TRY(iam_edited(
        call, access_key_find_user(&call->editor, iam_parameter(call, "AccessKeyId"), &stored)));
    struct slice user = slice_of_text(stored);
    if (stored != NULL && slice_equal_text(account_prefix(user), call->account->name))
        *out_user = slice_to_text(account_local_name(call->account, user));
    return S3_OK;
}

/* AccessKeyId, which must be the subject's. */
static enum s3_error require_key(struct iam_call *call, struct slice *out_key)
{
    AUTO_STRING user = NULL;
    *out_key = iam_parameter(call, "AccessKeyId");
    TRY(iam_find_key_user(call, &user));
    return user != NULL && strcmp(user, call->subject.name) == 0
               ? S3_OK
               : iam_refuse_missing(call, "access key", *out_key);
}

/* The usual grant to manage one's own keys must not free delegated credentials of their limits
 * (I143). */
static enum s3_error refuse_delegated(struct iam_call *call)
{
    struct context *context = call->context;
    if (strcmp(call->subject.stored, context->user) != 0)
        return S3_OK;
    AUTO_FREE struct principal *caller = mem_new(struct principal);
    AUTO(delegation) delegation = NULL;
    caller->context = *context; /* which is only read */
    TRY(delegation_new(call->io, caller, context->session.kind != SESSION_NONE, &context->failure,
                       &delegation));
    return delegation == NULL
               ? S3_OK
               : IAM_FAIL(call, S3_ACCESS_DENIED,
                          "Temporary credentials, service accounts and keys with a policy or an "
                          "expiry cannot change the access keys of their own user.");
}

/* *out_key stays NULL if it has just been deleted. */
static enum s3_error describe(struct iam_call *call, struct slice access_key, json_t **out_key)
{
    AUTO_VALUE(wiped_request) wiped = {0};
    struct identity *key = &wiped.request.key;
    enum err err = meta_identity_find(call->io, call->editor.meta, access_key, key);
    if (err == OK)
        err = key_describe(call->io, call->editor.meta, key, out_key);
    return iam_edited(call, err == ERR_NOT_FOUND ? OK : err);
}

/* 0: the key has no such time. */
static uint64_t time_of(const json_t *key, const char *field)
{
    uint64_t ms = 0;
    return s3_date_parse_extended(slice_of_text(text_of(key, field)), &ms) ? ms : 0;
}

static bool has_expired(struct iam_call *call, const json_t *key)
{
    uint64_t expires_ms = time_of(key, "expires");
    return expires_ms != 0 && expires_ms <= io_wall_ms(call->io);
}

static void write_key(struct iam_call *call, const char *access_key, const json_t *key)
{
    bool is_active = !flag_of(key, "disabled") && !has_expired(call, key);
    xml_element_text(&call->xml, "UserName", call->subject.name);
    xml_element_text(&call->xml, "AccessKeyId", access_key);
    xml_element_text(&call->xml, "Status", is_active ? "Active" : "Inactive");
    iam_write_time(call, "CreateDate", time_of(key, "created"));
}

static enum s3_error store(struct iam_call *call, struct key_request *request)
{
    TRY(iam_edited(call, access_key_set_owner(&call->editor, &request->key,
                                              slice_of_text(call->subject.stored), NULL)));
    if (request->key.user_id != number_of(call->subject.record, "id"))
        return iam_refuse_missing(call, "user", slice_of_text(call->subject.name));
    return iam_edited(call, access_key_store(&call->editor, request));
}

enum s3_error iam_create_key(struct iam_call *call)
{
    AUTO_VALUE(wiped_request) wiped = {.request.must_be_new = true};
    struct identity *key = &wiped.request.key;
    json_auto_t *keys = json_array();
    TRY(refuse_delegated(call));
    TRY(iam_edited(call,
                   access_keys_list(&call->editor, slice_of_text(call->subject.stored), keys)));
    if (json_array_size(keys) >= ACCOUNT_USER_KEYS_MAX)
        return IAM_FAIL(call, S3_LIMIT_EXCEEDED, "A user can have at most %d access keys.",
                        ACCOUNT_USER_KEYS_MAX);
    random_word(call->io, key->access_key, ACCESS_KEY_RANDOM_CHARACTERS);
    random_word(call->io, key->secret_key, SECRET_KEY_RANDOM_CHARACTERS);
    TRY(store(call, &wiped.request));
    bytes_append_format(&call->context->change, "&AccessKeyId=%s", key->access_key);
    /* No further read, whose failure would lose the secret. */
    json_auto_t *fresh = json_pack("{s:o}", "created", key_options_time(io_wall_ms(call->io)));
    xml_open(&call->xml, "AccessKey");
    write_key(call, key->access_key, fresh);
    xml_element_text(&call->xml, "SecretAccessKey", key->secret_key);
    xml_close(&call->xml);
    return S3_OK;
}

enum s3_error iam_list_keys(struct iam_call *call)
{
    AUTO_VALUE(iam_page) page = {0};
    json_auto_t *keys = json_array();
    TRY(iam_page_begin(call, "AccessKeyMetadata", &page));
    TRY(iam_edited(call,
                   access_keys_list(&call->editor, slice_of_text(call->subject.stored), keys)));
    for (size_t i = 0; i < json_array_size(keys); i++) {
        json_auto_t *key = NULL;
        if (iam_page_takes(&page, statement_text(keys, i)))
            TRY(describe(call, slice_of_text(statement_text(keys, i)), &key));
        if (key == NULL)
            continue;
        xml_open(&call->xml, "member");
        write_key(call, statement_text(keys, i), key);
        xml_close(&call->xml);
    }
    return iam_page_end(call, &page);
}

enum s3_error iam_update_key(struct iam_call *call)
{
    struct slice access_key;
    bool is_active = slice_equal_text(iam_parameter(call, "Status"), "Active");
    json_auto_t *present = NULL;
    TRY(refuse_delegated(call));
    TRY(require_key(call, &access_key));
    TRY(describe(call, access_key, &present));
    if (is_active && has_expired(call, present))
        return IAM_FAIL(call, S3_INVALID_INPUT, "The access key has expired; create another.");
    AUTO_VALUE(wiped_request)
    wiped = {{.must_exist = true,
              .keeps_secret = true,
              .changes = json_pack("{s:b}", "disabled", !is_active)}};
    struct identity *key = &wiped.request.key;
    copy_word(key->access_key, sizeof key->access_key, access_key);
    return store(call, &wiped.request);
}

enum s3_error iam_delete_key(struct iam_call *call)
{
    struct slice access_key;
    TRY(refuse_delegated(call));
    TRY(require_key(call, &access_key));
    return iam_edited(call, access_remove(&call->editor, ACCESS_KEY, access_key));
}

enum s3_error iam_get_key_use(struct iam_call *call)
{
    struct slice access_key;
    json_auto_t *key = NULL;
    TRY(require_key(call, &access_key));
    TRY(describe(call, access_key, &key));
    xml_element_text(&call->xml, "UserName", call->subject.name);
    xml_open(&call->xml, "AccessKeyLastUsed");
    if (time_of(key, "last_used") != 0)
        iam_write_time(call, "LastUsedDate", time_of(key, "last_used"));
    xml_element_text(&call->xml, "ServiceName", "N/A"); /* neither is recorded */
    xml_element_text(&call->xml, "Region", "N/A");
    xml_close(&call->xml);
    return S3_OK;
}
