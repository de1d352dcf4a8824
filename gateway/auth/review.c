/* See gateway/review.h: the subjects and buckets of a page. */
#include "review_private.h"

#include "access_records.h"
#include "base/mem.h"
#include "decision.h"
#include "gateway/access_edit.h"
#include "gateway/external_identity.h"
#include "meta/retained.h"
#include "principal_private.h"
#include "s3/json_fields.h"
#include "s3/json_footprint.h"
#include "s3/name.h"
#include "s3/statement.h"

#include <limits.h>

enum {
    PAGE_ROWS_MAX = 1000,
    PAGE_BUCKETS_MAX = 64, /* that are examined; each is read with its policy */
    PAGE_SECONDS_MAX = 5,
    ITEMS_PER_TURN = 16, /* before other requests of the reactor run */
    PROFILES_BYTES_MAX = 8 << 20,
    MEMO_BYTES_MAX = 16 << 20,
};
/* A cursor is one of these, followed by the last name that was examined. */
#define AFTER_GROUP "group:"
#define AFTER_USER "user:"

/* --- pages --- */

struct page {
    struct io *io;
    const struct review_request *request;
    struct meta_client *meta;
    struct principal *anonymous;
    uint64_t ends_ns;
    uint32_t examined_count, examined_max; /* 0: only rows and time end the page */
    json_t *rows, *next;
};

static enum s3_error page_init(struct io *io, const struct review_request *request,
                               struct page *page)
{
    *page = (struct page){io, request, request->gateway->options.meta,
                          .ends_ns = io_now_ns(io) + PAGE_SECONDS_MAX * IO_NS_PER_S,
                          .rows = json_array()};
    return principal_impersonate(io, request->gateway, request->origin, SLICE_LITERAL(""),
                                 &page->anonymous);
}

static void page_deinit(struct page *page)
{
    principal_free(page->anonymous);
    json_decref(page->rows);
    json_decref(page->next);
}

/* Takes `row`, and drops it if it has no rights. */
static void page_add(struct page *page, json_t *row, const struct rights *rights)
{
    if (rights->possible != 0) {
        rights_describe(rights, row);
        (void)json_array_append(page->rows, row); /* only memory can fail */
    }
    json_decref(row);
}

static enum s3_error page_take_turn(struct page *page)
{
    return ++page->examined_count % ITEMS_PER_TURN == 0
               ? s3_error_from(io_yield(page->io), "review")
               : S3_OK;
}

/* After an item was examined. It sets `next` if that has to be the last one. */
static enum s3_error page_advance(struct page *page, const char *prefix, struct slice name)
{
    if (json_array_size(page->rows) >= PAGE_ROWS_MAX ||
        page->examined_count + 1 == page->examined_max || io_now_ns(page->io) >= page->ends_ns) {
        page->next = json_sprintf("%s%.*s", prefix, SLICE_PRINT(name));
        if (page->next == NULL)
            return S3_FAIL(S3_INTERNAL_ERROR, "a stored name is not UTF-8");
    }
    return page_take_turn(page);
}

static const char *name_of_account(const struct account_id *account)
{
    return account_is_team(account) ? account->name : DEFAULT_ACCOUNT_NAME;
}

/* --- who can use a bucket --- */

struct review {
    struct page *page;
    const struct reviewed_bucket *reviewed;
    struct account_id account; /* of the bucket */
    json_t *keys;              /* by user: the access keys that the policy names */
    struct cache *profiles;
    struct access_view view; /* with a memo */
};

static void review_deinit(struct review *review)
{
    json_decref(review->keys);
    cache_free(review->profiles);
    cache_free(review->view.memo);
}

static void add_grant(struct review *review, const char *kind, const char *name,
                      const struct rights *rights)
{
    page_add(review->page, json_pack("{s:s, s:s?}", "kind", kind, "name", name), rights);
}

/* Of a user or group that is stored as `name`. */
static void add_member(struct review *review, const char *kind, struct slice name,
                       const struct rights *rights)
{
    AUTO_STRING shown = slice_to_text(account_local_name(review->page->request->viewer, name));
    add_grant(review, kind, shown, rights);
}

static enum s3_error add_everyone_and_root(struct review *review)
{
    AUTO_VALUE(rights) of_everyone = {0};
    AUTO_VALUE(rights) of_root = {0};
    struct identity root;
    TRY(s3_error_from(meta_identity_root(review->page->io, review->page->meta, &root), "root"));
    AUTO_STRING key = mem_format("%s", root.access_key);
    explicit_bzero(&root, sizeof root);
    TRY(rights_add(review->reviewed, &(struct subject){.kind = SUBJECT_EVERYONE}, &of_everyone));
    TRY(rights_add(review->reviewed, &(struct subject){.kind = SUBJECT_ROOT, .name = key},
                   &of_root));
    add_grant(review, "everyone", NULL, &of_everyone);
    add_grant(review, "root", "root", &of_root);
    return S3_OK;
}

/* --- other accounts --- */

/* Those that the policy does not name share one row, so that a team learns no names. */
static enum s3_error add_account(struct review *review, const struct account_id *account,
                                 struct rights *unnamed, unsigned *certain_for_unnamed)
{
    const struct reviewed_bucket *reviewed = review->reviewed;
    struct subject subject = {.kind = SUBJECT_ACCOUNT, .account = account};
    struct slice text =
        reviewed->policy != NULL ? s3_policy_text(reviewed->policy) : slice_of("", 0);
    if (account_owns(account, reviewed->bucket))
        return S3_OK;
    TRY(page_take_turn(review->page));
    if (memmem(text.data, text.bytes, account->number, strlen(account->number)) == NULL) {
        unnamed->certain = 0;
        TRY(rights_add(reviewed, &subject, unnamed));
        *certain_for_unnamed &= unnamed->certain;
        return S3_OK;
    }
    AUTO_VALUE(rights) rights = {0};
    TRY(rights_add(reviewed, &subject, &rights));
    bool hides_name = account_is_team(review->page->request->viewer) && account_is_team(account);
    add_grant(review, "account", hides_name ? account->number : name_of_account(account), &rights);
    return S3_OK;
}

static enum s3_error add_accounts(struct review *review)
{
    struct page *page = review->page;
    AUTO_VALUE(rights) unnamed = {0};
    unsigned certain = UINT_MAX;
    bool exist = false;
    TRY(s3_error_from(accounts_are_available(page->io, page->meta, &exist), "accounts"));
    if (!exist || (review->reviewed->policy == NULL && !review->reviewed->has_acls))
        return S3_OK;
    TRY(add_account(review, &DEFAULT_ACCOUNT, &unnamed, &certain));
    /* The records of numbers come before all names. */
    AUTO_VALUE(access_iterator)
    teams = {.client = page->meta, .kind = ACCESS_ACCOUNT, .after = SLICE_LITERAL(":")};
    while (access_iterator_next(page->io, &teams)) {
        json_auto_t *record =
            json_loadb((const char *)teams.value.data, teams.value.bytes, 0, NULL);
        struct account_id team;
        if (!account_name_is_valid(teams.name) ||
            !s3_is_team_number(text_slice_of(record, "number")))
            continue;
        copy_word(team.name, sizeof team.name, teams.name);
        copy_word(team.number, sizeof team.number, text_slice_of(record, "number"));
        TRY(add_account(review, &team, &unnamed, &certain));
    }
    TRY(s3_error_from(teams.err, "accounts"));
    unnamed.certain &= certain;
    add_grant(review, "account", "*", &unnamed);
    return S3_OK;
}

/* --- groups that admit external identities --- */

static void group_policies_deinit(struct group_policies *policies)
{
    for (uint32_t i = 0; i < policies->count; i++)
        s3_policy_unref(policies->of[i]);
}

static enum s3_error load_policies(const struct review *review, const json_t *group,
                                   struct group_policies *policies)
{
    struct page *page = review->page;
    struct cache *compiled = access_cache_entries(page->io, review->reviewed->context);
    const json_t *names = json_object_get(group, "policies");
    json_t *documents = json_object_get(group, "inline");
    if (json_array_size(names) + json_object_size(documents) > PERMISSIONS_POLICIES_MAX)
        return S3_FAIL(S3_INTERNAL_ERROR, "a group has too many policies");
    for (size_t i = 0; i < json_array_size(names); i++) {
        AUTO_VALUE(bytes) text = {.max = META_ACCESS_VALUE_BYTES_MAX};
        enum err err = permissions_find_policy(page->io, page->meta,
                                               slice_of_text(statement_text(names, i)), &text);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(s3_error_from(err, "policy"));
        TRY(access_cache_policy(compiled, bytes_slice(&text), slice_of(NULL, 0),
                                &policies->of[policies->count]));
        policies->names[policies->count++] = statement_text(names, i);
    }
    const char *name = NULL;
    json_t *document = NULL;
    json_object_foreach(documents, name, document)
    {
        TRY(s3_error_from(record_policy_compile(compiled, document, &policies->of[policies->count]),
                          "inline policy"));
        policies->names[policies->count++] = name;
    }
    return S3_OK;
}

static enum s3_error add_group(struct review *review, struct slice name, struct slice value)
{
    json_auto_t *group = json_loadb((const char *)value.data, value.bytes, 0, NULL);
    AUTO_VALUE(group_policies) policies = {.count = 0};
    AUTO_VALUE(rights) rights = {0};
    if (json_array_size(json_object_get(group, "identities")) == 0)
        return S3_OK;
    if (!flag_of(group, "disabled")) /* which still admits them, to what the bucket grants */
        TRY(load_policies(review, group, &policies));
    struct subject subject = {SUBJECT_GROUP, .account = &DEFAULT_ACCOUNT, .policies = &policies};
    TRY(rights_add(review->reviewed, &subject, &rights));
    add_member(review, "group", name, &rights);
    return S3_OK;
}

/* --- users and roles --- */

/* What all users share whose records differ only in fields that no decision reads. */
struct profile {
    struct permissions *permissions; /* NULL: they can do nothing */
    struct rights rights;            /* of the first of them */
};

static void profile_free(struct profile *profile)
{
    if (profile == NULL)
        return;
    permissions_unref(profile->permissions);
    rights_deinit(&profile->rights);
    mem_free(profile);
}
DEFINE_AUTO(profile, profile_free)

static void release_profile(void *profile)
{
    profile_free(profile);
}
static const struct cache_kind PROFILE = {.release = release_profile};

/* For mem_free. Claims are left out, because reading one makes rights personal. */
static char *profile_name(json_t *record, bool is_external)
{
    static const char *const ignored[] = {"id",      "incarnation", "created", "limits",
                                          "subject", "subjects",    "claims",  "description"};
    json_auto_t *copy = json_copy(record);
    for (size_t i = 0; i < sizeof ignored / sizeof ignored[0]; i++)
        (void)json_object_del(copy, ignored[i]); /* it can be absent */
    if (json_object_get(copy, "trust") != NULL)
        (void)json_object_set(copy, "trust", json_true()); /* only memory can fail */
    AUTO_STRING text = json_dumps(copy, JSON_COMPACT);
    return mem_format("%d%s", is_external, text);
}

/* *out_permissions stays NULL if every request of the user fails. */
static enum s3_error load_permissions(const struct review *review, const char *user, uint64_t id,
                                      struct permissions **out_permissions)
{
    enum err err = permissions_load(review->view, slice_of_text(user), id, out_permissions);
    return s3_error_from(err == ERR_NOT_FOUND || err == ERR_LIMIT ? OK : err, "permissions");
}

static enum s3_error add_grant_of_id(const struct review *review, struct subject subject,
                                     const json_t *id, struct rights *rights)
{
    AUTO(permissions) permissions = NULL;
    TRY(load_permissions(review, subject.name, (uint64_t)json_integer_value(id), &permissions));
    subject.permissions = permissions;
    return permissions != NULL ? rights_add(review->reviewed, &subject, rights) : S3_OK;
}

/* An external user also has the grants of earlier sessions, and those of its lasting keys. */
static enum s3_error load_profile(const struct review *review, struct subject subject,
                                  const json_t *record, struct profile *profile)
{
    const json_t *earlier = json_object_get(record, "earlier");
    const char *login = NULL;
    json_t *id = NULL;
    TRY(load_permissions(review, subject.name, 0, &profile->permissions));
    subject.permissions = profile->permissions;
    if (subject.permissions != NULL)
        TRY(rights_add(review->reviewed, &subject, &profile->rights));
    for (size_t i = 0; i < json_array_size(earlier); i++) {
        const json_t *grant = json_array_get(earlier, i);
        TRY(add_grant_of_id(review, subject, json_object_get(grant, "id"), &profile->rights));
    }
    json_object_foreach(json_object_get(json_object_get(record, "account"), "logins"), login, id)
        TRY(add_grant_of_id(review, subject, id, &profile->rights));
    return S3_OK;
}

static enum s3_error add_user(struct review *review, const struct account_iterator *users)
{
    const struct access_iterator *listed = &users->records;
    const struct reviewed_bucket *reviewed = review->reviewed;
    json_auto_t *record =
        json_loadb((const char *)listed->value.data, listed->value.bytes, 0, NULL);
    if (!json_is_object(record))
        return S3_OK; /* as for permissions_load, there is no such user */
    AUTO_STRING name = slice_to_text(listed->name);
    bool is_external = is_external_user_name(listed->name);
    struct subject subject = {json_object_get(record, "trust") != NULL ? SUBJECT_ROLE
                                                                       : SUBJECT_USER,
                              name, .keys = json_object_get(review->keys, name)};
    const char *kind = subject.kind == SUBJECT_ROLE ? "role" : "user";
    bool is_named = subject.keys != NULL || json_object_get(reviewed->grantees, name) != NULL ||
                    json_object_getn(reviewed->principals, (const char *)users->name.data,
                                     users->name.bytes) != NULL;
    AUTO_STRING key = profile_name(record, is_external);
    const struct profile *known =
        is_named ? NULL : cache_find(review->profiles, &PROFILE, slice_of_text(key));
    if (known != NULL && !known->rights.is_personal) {
        add_member(review, kind, listed->name, &known->rights);
        return S3_OK;
    }
    /* Or a change since the listing would pass for that of all users with the same profile. */
    access_view_remember(&review->view, ACCESS_USER, listed->name, listed->value);
    AUTO(profile) own = mem_new(struct profile);
    subject.permissions = known != NULL && !is_external ? known->permissions : NULL;
    TRY(subject.permissions != NULL ? rights_add(review->reviewed, &subject, &own->rights)
                                    : load_profile(review, subject, record, own));
    add_member(review, kind, listed->name, &own->rights);
    if (!is_named && known == NULL) {
        size_t bytes =
            sizeof *own + permissions_bytes(own->permissions) + json_footprint(own->rights.through);
        cache_put(review->profiles, &PROFILE, slice_of_text(key), TAKE(own), bytes);
    }
    return S3_OK;
}

/* The name in any principal can be an access key. */
static enum s3_error find_named_keys(struct review *review)
{
    struct access_editor editor =
        access_editor_of(review->page->io, review->page->request->gateway);
    const char *name = NULL;
    json_t *unused = NULL;
    json_object_foreach(review->reviewed->principals, name, unused)
    {
        AUTO_STRING user = NULL;
        if (name[0] != '\0' && strlen(name) <= S3_ACCESS_KEY_BYTES_MAX)
            TRY(s3_error_from(access_key_find_user(&editor, slice_of_text(name), &user), "key"));
        if (user == NULL)
            continue;
        if (json_object_get(review->keys, user) == NULL)
            (void)json_object_set_new(review->keys, user, json_array()); /* only memory can fail */
        statement_add(json_object_get(review->keys, user), name);
    }
    return S3_OK;
}

static enum s3_error add_records(struct review *review, enum access_kind kind, struct slice after)
{
    struct page *page = review->page;
    AUTO_VALUE(account_iterator) all = ACCOUNT_RECORDS(page->meta, &review->account, kind);
    all.after = after;
    while (page->next == NULL && account_iterator_next(page->io, &all)) {
        TRY(kind == ACCESS_USER ? add_user(review, &all)
                                : add_group(review, all.records.name, all.records.value));
        TRY(page_advance(page, kind == ACCESS_USER ? AFTER_USER : AFTER_GROUP, all.name));
    }
    return s3_error_from(all.records.err, "users and groups");
}

/* Users then need no lookups of their own, as far as the memo has room. */
static enum s3_error read_ahead(struct review *review, enum access_kind kind)
{
    AUTO_VALUE(account_iterator) all = ACCOUNT_RECORDS(review->page->meta, &review->account, kind);
    for (size_t bytes = 0;
         bytes < MEMO_BYTES_MAX / 3 && account_iterator_next(review->page->io, &all);
         bytes += all.records.value.bytes)
        access_view_remember(&review->view, kind, all.records.name, all.records.value);
    return s3_error_from(all.records.err, "groups and policies");
}

static enum s3_error add_grants(struct review *review, struct slice after)
{
    struct slice name = slice_skip(after, slice_find(after, ':') + 1);
    bool has_groups = !slice_starts_with(after, SLICE_LITERAL(AFTER_USER));
    if (after.bytes == 0) {
        TRY(add_everyone_and_root(review));
        TRY(add_accounts(review));
    }
    if (has_groups && !account_is_team(&review->account)) /* identities join no team */
        TRY(add_records(review, ACCESS_GROUP, name));
    TRY(find_named_keys(review));
    TRY(read_ahead(review, ACCESS_GROUP));
    TRY(read_ahead(review, ACCESS_POLICY));
    return add_records(review, ACCESS_USER, has_groups ? SLICE_LITERAL("") : name);
}

static bool is_cursor(struct slice after)
{
    struct slice name = slice_skip(after, slice_find(after, ':') + 1);
    return name.bytes > 0 && name.bytes <= META_ACCESS_NAME_BYTES_MAX &&
           slice_find(name, 0) == name.bytes &&
           (slice_starts_with(after, SLICE_LITERAL(AFTER_GROUP)) ||
            slice_starts_with(after, SLICE_LITERAL(AFTER_USER)));
}

static bool is_shown(const struct review_request *request, const struct bucket *bucket)
{
    return !bucket_is_hidden(bucket) &&
           (!account_is_team(request->viewer) || account_owns(request->viewer, bucket));
}

enum s3_error review_bucket(struct io *io, const struct review_request *request, struct slice name,
                            json_t **out_page)
{
    AUTO_VALUE(page) page = {0};
    AUTO_VALUE(bucket_lookup) lookup = {0};
    AUTO_VALUE(reviewed_bucket) reviewed = {0};
    if (request->after.bytes > 0 && !is_cursor(request->after))
        return S3_FAIL(S3_INVALID_ARGUMENT, "cursor of a review");
    TRY(page_init(io, request, &page));
    enum err err =
        s3_bucket_name_valid(name)
            ? meta_bucket_lookup(io, page.meta, name, slice_of(NULL, 0), DECISION_KINDS, &lookup)
            : ERR_NOT_FOUND;
    if (err == ERR_NOT_FOUND || (err == OK && !is_shown(request, &lookup.bucket)))
        return S3_FAIL(S3_NO_SUCH_BUCKET, "review");
    TRY(s3_error_from(err, "bucket lookup"));
    TRY(reviewed_bucket_init(io, &page.anonymous->context, &lookup, false, &reviewed));
    AUTO_VALUE(review)
    review = {&page,
              &reviewed,
              account_of_owner(lookup.bucket.owner),
              json_object(),
              cache_new(PROFILES_BYTES_MAX),
              access_view_since(io, reviewed.context, HORIZON_NONE)};
    review.view.memo = cache_new(MEMO_BYTES_MAX);
    TRY(add_grants(&review, request->after));
    *out_page = json_pack("{s:s, s:s, s:O, s:O?}", "bucket", lookup.bucket.name, "account",
                          name_of_account(&review.account), "grants", page.rows, "next", page.next);
    return S3_OK;
}

/* --- what is public --- */

static enum s3_error add_if_public(struct page *page, const struct bucket_lookup *lookup)
{
    AUTO_VALUE(reviewed_bucket) reviewed = {0};
    AUTO_VALUE(rights) rights = {0};
    TRY(reviewed_bucket_init(page->io, &page->anonymous->context, lookup, true, &reviewed));
    if (reviewed.policy != NULL || reviewed.has_acls)
        TRY(rights_add(&reviewed, &(struct subject){.kind = SUBJECT_EVERYONE}, &rights));
    struct account_id account = account_of_owner(lookup->bucket.owner);
    page_add(page,
             json_pack("{s:s, s:s}", "bucket", lookup->bucket.name, "account",
                       name_of_account(&account)),
             &rights);
    return S3_OK;
}

enum s3_error review_public(struct io *io, const struct review_request *request, json_t **out_page)
{
    AUTO_VALUE(page) page = {0};
    AUTO_VALUE(bytes) terms = {0};
    if (request->after.bytes > 0 && !s3_bucket_name_valid(request->after))
        return S3_FAIL(S3_INVALID_ARGUMENT, "cursor of a review");
    TRY(page_init(io, request, &page));
    page.examined_max = PAGE_BUCKETS_MAX;
    AUTO_VALUE(bucket_iterator)
    buckets = {.client = page.meta,
               .after = request->after,
               .looks_up = true,
               .kinds = DECISION_KINDS,
               .selection = selection_of_kinds(BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY) |
                                               BUCKET_CONFIG_BIT(BUCKET_CONFIG_OWNERSHIP))};
    if (account_is_team(request->viewer)) {
        account_select_buckets(request->viewer, &terms);
        buckets.selection = selection_of(0, &terms);
    }
    while (page.next == NULL && bucket_iterator_next(io, &buckets)) {
        if (!is_shown(request, buckets.bucket))
            continue;
        TRY(add_if_public(&page, &buckets.lookup));
        TRY(page_advance(&page, "", slice_of_text(buckets.bucket->name)));
    }
    TRY(s3_error_from(buckets.err, "bucket list"));
    *out_page = json_pack("{s:O, s:O?}", "buckets", page.rows, "next", page.next);
    return S3_OK;
}
