/* See external_user.h. */
#include "external_user.h"

#include "base/mem.h"
#include "gateway/directory_keys.h"
#include "gateway/permissions.h"

enum { ATTEMPTS_MAX = 16, CLOCK_MARGIN_MS = 15 * 60 * 1000 };

static const char *const GRANT_FIELDS[] = {"policies", "groups", "matched"};
enum { GRANT_FIELD_COUNT = sizeof GRANT_FIELDS / sizeof GRANT_FIELDS[0] };

bool names_include(const json_t *names, const char *text)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        if (slice_equal_text(slice_of_text(json_string_value(json_array_get(names, i))), text))
            return true;
    return false;
}

static bool grant_includes(const json_t *whole, const json_t *part)
{
    for (size_t field = 0; field < GRANT_FIELD_COUNT; field++) {
        const json_t *names = json_object_get(part, GRANT_FIELDS[field]);
        for (size_t i = 0; i < json_array_size(names); i++)
            if (!names_include(json_object_get(whole, GRANT_FIELDS[field]),
                               json_string_value(json_array_get(names, i))))
                return false;
    }
    return true;
}

/* Providers list claims in any order. */
static bool rights_equal(const json_t *a, const json_t *b)
{
    return grant_includes(a, b) && grant_includes(b, a);
}

static bool grants_equal(const json_t *a, const json_t *b)
{
    const json_t *left = json_object_get(a, "claims");
    const json_t *right = json_object_get(b, "claims");
    return rights_equal(a, b) && (left == right || json_equal(left, right));
}

static json_int_t number_of(const json_t *object, const char *field)
{
    return json_integer_value(json_object_get(object, field));
}

enum err external_user_load(struct io *io, struct meta_client *meta, const char *name,
                            struct bytes *stored, json_t **out_record)
{
    enum err err = meta_access_find(io, meta, ACCESS_USER, slice_of_text(name), stored);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    *out_record = json_loadb((const char *)stored->data, stored->bytes, 0, NULL);
    if (*out_record == NULL)
        return FAIL(ERR_CORRUPT, "cannot parse the record user=%s", name);
    return json_is_true(json_object_get(*out_record, "disabled"))
               ? FAIL(ERR_LOCKED, "the user is disabled user=%s", name)
               : OK;
}

enum err external_user_check(struct io *io, struct meta_client *meta,
                             const struct external_identity *identity)
{
    AUTO_STRING name = external_user_name(identity);
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    json_auto_t *record = NULL;
    return external_user_load(io, meta, name, &stored, &record);
}

/* Move the grants of `before` that can still have sessions to `after`, the latest first. */
static void keep_earlier(json_t *after, json_t *before, uint64_t now_ms)
{
    json_t *kept = json_object_get(after, "earlier");
    uint64_t until_ms = now_ms + EXTERNAL_SESSION_SECONDS_MAX * UINT64_C(1000) + CLOCK_MARGIN_MS;
    json_t *latest =
        json_pack("{s:I, s:I}", "id", number_of(before, "id"), "until", (json_int_t)until_ms);
    for (size_t i = 0; i < GRANT_FIELD_COUNT; i++)
        (void)json_object_set(latest, GRANT_FIELDS[i], json_object_get(before, GRANT_FIELDS[i]));
    (void)json_object_set(latest, "claims", json_object_get(before, "claims")); /* if any */
    (void)json_array_append_new(kept, latest);
    const json_t *earlier = json_object_get(before, "earlier");
    for (size_t i = 0; i < json_array_size(earlier); i++) {
        json_t *grant = json_array_get(earlier, i);
        if (grants_equal(after, grant))
            (void)json_object_set(after, "id", json_object_get(grant, "id"));
        else if ((uint64_t)number_of(grant, "until") > now_ms &&
                 json_array_size(kept) + 1 < EXTERNAL_GRANTS_MAX)
            (void)json_array_append(kept, grant);
    }
}

static bool fits(const json_t *record)
{
    return json_dumpb(record, NULL, 0, JSON_COMPACT) <= META_ACCESS_VALUE_BYTES_MAX;
}

/* The record as text, or NULL. To fit, it loses claims and then grants, the oldest first. */
static char *encode(json_t *record)
{
    json_t *earlier = json_object_get(record, "earlier");
    for (size_t i = json_array_size(earlier); i > 0 && !fits(record); i--)
        (void)json_object_del(json_array_get(earlier, i - 1), "claims"); /* if any */
    if (!fits(record))
        (void)json_object_del(record, "claims");
    while (!fits(record))
        if (json_array_remove(earlier, json_array_size(earlier) - 1) != 0)
            return NULL;
    return json_dumps(record, JSON_COMPACT);
}

enum err external_user_replace(struct io *io, struct meta_client *meta, const char *name,
                               struct slice stored, json_t *record)
{
    AUTO_STRING text = encode(record);
    if (text == NULL)
        return FAIL(ERR_LIMIT, "the grant is too large user=%s", name);
    return meta_access_replace(io, meta, ACCESS_USER, slice_of_text(name), stored,
                               slice_of_text(text));
}

json_int_t external_user_new_id(struct io *io)
{
    uint64_t random = 0;
    io_random(io, &random, sizeof random);
    return (json_int_t)(random >> 1 | 1);
}

enum err external_user_new(struct io *io, struct meta_client *meta,
                           const struct external_identity *identity, const json_t *before,
                           json_t **out_record)
{
    json_auto_t *record =
        json_pack("{s:I, s:s, s:[], s:[], s:[], s:[]}", "id", external_user_new_id(io), "subject",
                  identity->subject, "earlier", "policies", "groups", "matched");
    if (before == NULL)
        TRY(permissions_begin_incarnation(io, meta, record));
    else /* it can have none */
        (void)json_object_set(record, "incarnation", json_object_get(before, "incarnation"));
    *out_record = TAKE(record);
    return OK;
}

bool external_user_is(const json_t *record, const struct external_identity *identity)
{
    const char *subject = json_string_value(json_object_get(record, "subject"));
    return subject != NULL && strcmp(subject, identity->subject) == 0;
}

/* ERR_PRECONDITION: the record was changed concurrently. */
static enum err try_store(struct io *io, struct meta_client *meta,
                          const struct external_identity *identity, json_t *grant,
                          struct stored_grant *out_stored)
{
    AUTO_STRING name = external_user_name(identity);
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    json_auto_t *before = NULL;
    TRY(external_user_load(io, meta, name, &stored, &before));
    bool is_same_subject = external_user_is(before, identity);
    bool confirms = is_same_subject && directory_keys_confirm(io, before, identity->entry);
    if ((is_same_subject || before == NULL) && grants_equal(grant, before)) {
        enum err err =
            confirms ? external_user_replace(io, meta, name, bytes_slice(&stored), before) : OK;
        TRY(err == ERR_FENCED ? OK : err); /* a standby leaves that to its primary */
        *out_stored = (struct stored_grant){.user_id = (uint64_t)number_of(before, "id"),
                                            .revokes = confirms};
        return OK;
    }
    bool ends_earlier = before != NULL && external_identity_is_ldap(identity) &&
                        !(is_same_subject && grant_includes(grant, before));
    if (before != NULL && !is_same_subject && !ends_earlier) /* entries move, and keep their name */
        return FAIL(ERR_EXISTS, "another subject has the name user=%s", name);
    json_auto_t *after = NULL;
    TRY(external_user_new(io, meta, identity, before, &after));
    if (is_same_subject)
        (void)json_object_set(after, "account", json_object_get(before, "account")); /* if any */
    (void)json_object_set(after, "limits", json_object_get(before, "limits"));       /* if any */
    (void)json_object_update(after, grant);
    if (before != NULL && !ends_earlier)
        keep_earlier(after, before, io_wall_ms(io));
    enum err err = external_user_replace(io, meta, name, bytes_slice(&stored), after);
    /* A standby cannot record the claims, but a grant without them allows no more. */
    if (err == ERR_FENCED && is_same_subject && rights_equal(grant, before) &&
        json_object_get(before, "claims") == NULL) {
        *out_stored = (struct stored_grant){.user_id = (uint64_t)number_of(before, "id")};
        return OK;
    }
    TRY(err);
    *out_stored = (struct stored_grant){.user_id = (uint64_t)number_of(after, "id"),
                                        .revokes = ends_earlier || confirms};
    return OK;
}

enum err external_user_store(struct io *io, struct meta_client *meta,
                             const struct external_identity *identity, json_t *grant,
                             struct stored_grant *out_stored)
{
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        enum err err = try_store(io, meta, identity, grant, out_stored);
        if (err != ERR_PRECONDITION)
            return err;
    }
    return FAIL(ERR_BUSY, "too many concurrent sign-ins with different grants");
}
