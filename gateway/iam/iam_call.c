/* See iam_call.h. */
#include "iam_call.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "caller.h"
#include "gateway/permissions.h"
#include "gateway/policy_submit.h"
#include "s3/date.h"
#include "s3/json_fields.h"
#include "s3/statement.h"
#include "s3/tagging.h"

#include <ctype.h>

enum {
    PATH_BYTES_MAX = 512,
    DESCRIPTION_CHARACTERS_MAX = 1000,
    PAGE_ITEMS_DEFAULT = 100,
    PAGE_ITEMS_MAX = 1000,
};
static_assert(PATH_BYTES_MAX + 2 * META_ACCESS_NAME_BYTES_MAX < CALLER_ARN_BYTES_MAX);

const struct iam_words IAM_WORDS[IAM_TYPES] = {
    [IAM_USER] = {"user", "User", "Users", "UserName", "UserId", ACCESS_USER},
    [IAM_GROUP] = {"group", "Group", "Groups", "GroupName", "GroupId", ACCESS_GROUP},
    [IAM_ROLE] = {"role", "Role", "Roles", "RoleName", "RoleId", ACCESS_USER},
    [IAM_POLICY] = {"policy", "Policy", "Policies", "PolicyName", "PolicyId", ACCESS_POLICY},
};

void iam_entity_deinit(struct iam_entity *entity)
{
    mem_free(entity->name);
    mem_free(entity->stored);
    json_decref(entity->record);
}

/* --- parameters --- */

struct slice iam_parameter(const struct iam_call *call, const char *name)
{
    return query_form_value(call->form, name);
}

/* Amazon also allows a comma, which separates names in the admin API. */
static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++)
        if (!isalnum(name.data[i]) && (name.data[i] == 0 || strchr("._@+=-", name.data[i]) == NULL))
            return false;
    return name.bytes > 0;
}

enum s3_error iam_read_name(struct iam_call *call, const char *parameter, size_t bytes_max,
                            struct slice *out_name)
{
    *out_name = iam_parameter(call, parameter);
    if (is_name(*out_name) && out_name->bytes <= bytes_max)
        return S3_OK;
    return IAM_FAIL(call, S3_VALIDATION_ERROR, "%s must have 1 to %zu letters, digits or _+=.@-",
                    parameter, bytes_max);
}

static void set_text(json_t *record, const char *field, struct slice text)
{
    if (text.data != NULL)
        (void)json_object_set_new(record, field, json_stringn((const char *)text.data, text.bytes));
}

enum s3_error iam_read_path(struct iam_call *call, const char *parameter, json_t *record)
{
    struct slice path = iam_parameter(call, parameter);
    bool is_valid = path.bytes > 0 && path.bytes <= PATH_BYTES_MAX && path.data[0] == '/' &&
                    path.data[path.bytes - 1] == '/';
    for (size_t i = 0; i < path.bytes; i++)
        is_valid &= path.data[i] > ' ' && path.data[i] <= '~';
    if (path.data != NULL && !is_valid)
        return IAM_FAIL(call, S3_VALIDATION_ERROR,
                        "%s must begin and end with /, and have at most %d printable characters "
                        "other than spaces.",
                        parameter, PATH_BYTES_MAX);
    set_text(record, "path", path);
    return S3_OK;
}

enum s3_error iam_read_description(struct iam_call *call, json_t *record)
{
    struct slice text = iam_parameter(call, "Description");
    size_t characters = 0;
    for (size_t i = 0; i < text.bytes; i++)
        characters += (text.data[i] & 0xc0) != 0x80;
    if (characters > DESCRIPTION_CHARACTERS_MAX)
        return IAM_FAIL(call, S3_VALIDATION_ERROR, "Description must have at most %d characters.",
                        DESCRIPTION_CHARACTERS_MAX);
    set_text(record, "description", text);
    return S3_OK;
}

static enum s3_error parse_document(struct slice text, bool is_trust, struct s3_failure *failure,
                                    struct s3_policy **out_policy)
{
    if (!is_trust)
        return policy_accept((struct policy_rules){.form = S3_POLICY_WITH_IAM}, text,
                             slice_of(NULL, 0), failure, out_policy);
    TRY(s3_trust_policy_new(text, failure, out_policy));
    return s3_policy_check_storable(*out_policy, failure);
}

enum s3_error iam_read_document(struct iam_call *call, const char *parameter, bool is_trust,
                                size_t bytes_max, json_t **out_document)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(s3_policy) policy = NULL;
    struct slice text = iam_parameter(call, parameter);
    if (text.bytes == 0)
        return IAM_FAIL(call, S3_VALIDATION_ERROR, "%s is required.", parameter);
    enum s3_error error = parse_document(text, is_trust, &failure, &policy);
    if (error != S3_OK)
        return IAM_FAIL(call, S3_MALFORMED_POLICY_DOCUMENT, "%.*s",
                        SLICE_PRINT(s3_failure_message(&failure, error)));
    text = s3_policy_text(policy);
    json_auto_t *document = json_loadb((const char *)text.data, text.bytes, 0, NULL);
    if (document == NULL)
        return IAM_FAIL(call, S3_MALFORMED_POLICY_DOCUMENT, "The policy has a NUL character.");
    (void)json_object_del(document, S3_POLICY_DIALECT); /* a trust policy has no mark */
    if (json_dumpb(document, NULL, 0, JSON_COMPACT) > bytes_max)
        return IAM_FAIL(call, S3_LIMIT_EXCEEDED,
                        "%s exceeds %zu characters, not counting white space.", parameter,
                        bytes_max);
    *out_document = TAKE(document);
    return S3_OK;
}

bool iam_apply_tags(const struct iam_call *call, json_t *record)
{
    json_auto_t *tags = json_object();
    const char *key = NULL;
    json_t *value = NULL;
    (void)json_object_update(tags, json_object_get(record, "tags")); /* there may be none */
    json_object_foreach(call->tags, key, value)
    {
        (void)(json_is_null(value) ? json_object_del(tags, key)
                                   : json_object_set(tags, key, value));
    }
    (void)(json_object_size(tags) > 0 ? json_object_set(record, "tags", tags)
                                      : json_object_del(record, "tags"));
    return json_object_size(tags) <= TAG_BUCKET_COUNT_MAX;
}

/* --- users, groups and roles --- */

enum s3_error iam_edited(struct iam_call *call, enum err err)
{
    static const struct {
        enum err err;
        enum s3_error error;
    } refusals[] = {
        {ERR_EXISTS, S3_ENTITY_ALREADY_EXISTS}, {ERR_INVALID, S3_INVALID_INPUT},
        {ERR_LIMIT, S3_LIMIT_EXCEEDED},         {ERR_LOCKED, S3_ACCESS_DENIED},
        {ERR_NOT_EMPTY, S3_DELETE_CONFLICT},    {ERR_NOT_FOUND, S3_NO_SUCH_ENTITY},
        {ERR_UNSUPPORTED, S3_NOT_IMPLEMENTED},  {ERR_PRECONDITION, S3_CONCURRENT_MODIFICATION},
    };
    const char *cause = call->editor.cause;
    if (err == ERR_STALE)
        return S3_FAIL(S3_CONCURRENT_MODIFICATION, "access record");
    for (size_t i = 0; cause[0] != '\0' && i < sizeof refusals / sizeof refusals[0]; i++) {
        if (refusals[i].err == err)
            return IAM_FAIL(call, refusals[i].error, "%s", cause);
    }
    return s3_error_from(err, "access record");
}

enum s3_error iam_refuse_missing(struct iam_call *call, const char *noun, struct slice name)
{
    return IAM_FAIL(call, S3_NO_SUCH_ENTITY, "The %s with name %.*s cannot be found.", noun,
                    SLICE_PRINT(slice_first(name, CALLER_ARN_BYTES_MAX)));
}

bool iam_record_is(enum iam_type type, const json_t *record)
{
    return json_is_object(record) && !flag_of(record, "removed") &&
           (json_object_get(record, "trust") != NULL) == (type == IAM_ROLE);
}

enum s3_error iam_find(struct iam_call *call, enum iam_type type, struct slice name,
                       struct iam_entity *entity)
{
    json_auto_t *record = NULL;
    *entity = (struct iam_entity){type, slice_to_text(name),
                                  .stored = account_qualify(call->account, name)};
    if (strlen(entity->stored) > META_ACCESS_NAME_BYTES_MAX)
        return IAM_FAIL(call, S3_VALIDATION_ERROR, "The name of the %s is too long.",
                        IAM_WORDS[type].noun);
    TRY(iam_edited(call, access_record_find(&call->editor, IAM_WORDS[type].kind,
                                            slice_of_text(entity->stored), &record)));
    if (iam_record_is(type, record))
        entity->record = TAKE(record);
    return S3_OK;
}

enum s3_error iam_require(struct iam_call *call, enum iam_type type, struct iam_entity *entity)
{
    struct slice name;
    TRY(iam_read_name(call, IAM_WORDS[type].name_field, META_ACCESS_NAME_BYTES_MAX, &name));
    TRY(iam_find(call, type, name, entity));
    return entity->record != NULL ? S3_OK : iam_refuse_missing(call, IAM_WORDS[type].noun, name);
}

char *iam_arn(const struct iam_call *call, enum iam_type type, struct slice name,
              const json_t *record)
{
    bool is_amazons = type == IAM_POLICY && flag_of(record, "is_built_in");
    return mem_format("arn:aws:iam::%s:%s%s%.*s", is_amazons ? "aws" : call->account->number,
                      IAM_WORDS[type].noun, text_or(record, "path", "/"),
                      SLICE_PRINT(is_amazons ? iam_policy_name(name) : name));
}

struct amendment {
    struct iam_call *call;
    const struct iam_entity *entity;
    iam_amend_fn *amend;
    const void *argument;
    json_t *result;
};

static enum err apply_amendment(struct access_editor *editor, json_t *record, void *context)
{
    struct amendment *amendment = context;
    const struct iam_entity *entity = amendment->entity;
    /* The request was authorized for this one, with its path. A role's id can change (role.h). */
    const char *id = entity->type == IAM_USER ? "id" : "created";
    if (entity->record != NULL && number_of(record, id) != number_of(entity->record, id))
        return access_refuse(editor, ERR_NOT_FOUND, "the %s has just been deleted",
                             IAM_WORDS[entity->type].noun);
    if (amendment->amend != NULL)
        TRY(amendment->amend(amendment->call, record, amendment->argument));
    json_decref(amendment->result);
    amendment->result = json_incref(record);
    return OK;
}

enum s3_error iam_change(struct iam_call *call, struct iam_entity *entity,
                         struct record_change change, iam_amend_fn *amend, const void *argument)
{
    struct amendment amendment = {call, entity, amend, argument, NULL};
    change.name = slice_of_text(entity->stored);
    change.must_be_new = entity->record == NULL;
    change.must_exist = entity->record != NULL;
    change.amend = apply_amendment;
    change.context = &amendment;
    enum err err = access_record_change(&call->editor, IAM_WORDS[entity->type].kind, &change);
    json_auto_t *result = amendment.result;
    TRY(iam_edited(call, err));
    json_decref(entity->record);
    entity->record = TAKE(result);
    return S3_OK;
}

enum s3_error iam_visit(struct iam_call *call, struct iam_search search, iam_visit_fn *visit,
                        void *argument)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    AUTO_VALUE(account_iterator)
    all = ACCOUNT_RECORDS(call->editor.meta, call->account, IAM_WORDS[search.type].kind);
    all.after = search.after;
    if (search.item != NULL || search.type == IAM_ROLE) {
        selection_add(&terms, SELECT_WORD,
                      slice_of_text(search.item != NULL ? search.item : "trust"));
        all.records.selection = selection_of(0, &terms);
    }
    for (bool is_done = false; !is_done && account_iterator_next(call->io, &all);) {
        struct slice value = all.records.value;
        AUTO_VALUE(iam_entity)
        entity = {search.type, slice_to_text(all.name), slice_to_text(all.records.name),
                  json_loadb((const char *)value.data, value.bytes, 0, NULL)};
        /* The others, such as external users, cannot be named in a request. */
        if (is_name(all.name) && iam_record_is(search.type, entity.record) &&
            (search.list == NULL ||
             statement_contains(json_object_get(entity.record, search.list), search.item)))
            TRY(visit(call, &entity, argument, &is_done));
    }
    return iam_edited(call, all.records.err);
}

/* --- responses --- */

void iam_write_time(struct iam_call *call, const char *element, uint64_t ms)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(ms / 1000 * 1000, text);
    xml_element_text(&call->xml, element, text);
}

void iam_write_text(struct iam_call *call, const char *element, struct slice document)
{
    AUTO_VALUE(bytes) encoded = {.max = 3 * document.bytes + 1};
    s3_uri_encode(&encoded, document, false);
    xml_element(&call->xml, element, bytes_slice(&encoded));
}

void iam_write_document(struct iam_call *call, const char *element, const json_t *document)
{
    AUTO_STRING text = json_dumps(document, JSON_COMPACT);
    iam_write_text(call, element, slice_of_text(text));
}

/* That of a role is what aws:userid begins with in its sessions. */
void iam_write_id(struct iam_call *call, const struct iam_entity *entity)
{
    uint64_t hash = hash64_of(slice_of_text(entity->stored)) ^ number_of(entity->record, "created");
    AUTO_STRING id =
        entity->type == IAM_ROLE ? mem_format("%s", entity->stored)
        : entity->type == IAM_USER
            ? mem_format(IAM_USER_ID_FORMAT, number_of(entity->record, "id"))
            : mem_format("%s%017" PRIX64, entity->type == IAM_GROUP ? "AGPA" : "ANPA", hash);
    xml_element_text(&call->xml, IAM_WORDS[entity->type].id_field, id);
}

void iam_write_tags(struct iam_call *call, const json_t *record)
{
    json_t *tags = json_object_get(record, "tags");
    json_auto_t *keys = iam_sorted_names(tags);
    if (tags == NULL)
        return;
    xml_open(&call->xml, "Tags");
    for (size_t i = 0; i < json_array_size(keys); i++) {
        xml_open(&call->xml, "member");
        xml_element_text(&call->xml, "Key", statement_text(keys, i));
        xml_element_text(&call->xml, "Value", text_of(tags, statement_text(keys, i)));
        xml_close(&call->xml);
    }
    xml_close(&call->xml);
}

void iam_page_deinit(struct iam_page *page)
{
    mem_free(page->last);
}

enum s3_error iam_page_begin(struct iam_call *call, const char *list, struct iam_page *page)
{
    struct slice text = iam_parameter(call, "MaxItems");
    uint64_t count = PAGE_ITEMS_DEFAULT;
    if (text.data != NULL && (text_parse_u64(text, PAGE_ITEMS_MAX, &count) != OK || count == 0))
        return IAM_FAIL(call, S3_VALIDATION_ERROR, "MaxItems must be between 1 and %d.",
                        PAGE_ITEMS_MAX);
    *page = (struct iam_page){iam_parameter(call, "Marker"), .room = (uint32_t)count,
                              .has_list = list != NULL};
    if (page->has_list)
        xml_open(&call->xml, list);
    return S3_OK;
}

bool iam_page_takes(struct iam_page *page, const char *key)
{
    if (slice_compare(slice_of_text(key), page->marker) <= 0)
        return false;
    page->is_truncated = page->room == 0;
    if (page->is_truncated)
        return false;
    page->room--;
    mem_free(page->last);
    page->last = mem_format("%s", key);
    return true;
}

enum s3_error iam_page_end(struct iam_call *call, const struct iam_page *page)
{
    if (page->has_list)
        xml_close(&call->xml);
    xml_element_bool(&call->xml, "IsTruncated", page->is_truncated);
    if (page->is_truncated)
        xml_element_text(&call->xml, "Marker", page->last);
    return S3_OK;
}

bool iam_has_path_prefix(const struct iam_call *call, const json_t *record)
{
    return slice_starts_with(slice_of_text(text_or(record, "path", "/")),
                             iam_parameter(call, "PathPrefix"));
}

static void insert_sorted(json_t *sorted, const char *name)
{
    size_t at = 0;
    while (at < json_array_size(sorted) && strcmp(statement_text(sorted, at), name) < 0)
        at++;
    (void)json_array_insert_new(sorted, at, json_string(name));
}

json_t *iam_sorted_names(json_t *names)
{
    json_t *sorted = json_array();
    const char *key = NULL;
    json_t *value = NULL;
    for (size_t i = 0; i < json_array_size(names); i++)
        insert_sorted(sorted, statement_text(names, i));
    json_object_foreach(names, key, value)
    {
        insert_sorted(sorted, key);
    }
    return sorted;
}
