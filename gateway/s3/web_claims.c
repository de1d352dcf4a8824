/* See s3/web_claims.h. */
#include "s3/web_claims.h"

#include "s3/json_text.h"

/* At each level, the longest name that the path begins with. */
const json_t *web_claim_find(const json_t *claims, struct slice path)
{
    for (size_t end = path.bytes; end > 0;) {
        bool is_boundary = end == path.bytes || path.data[end] == '.';
        const json_t *value =
            is_boundary ? json_object_getn(claims, (const char *)path.data, end) : NULL;
        if (value == NULL) {
            end--;
            continue;
        }
        if (end == path.bytes)
            return value;
        claims = value;
        path = slice_skip(path, end + 1);
        end = path.bytes;
    }
    return NULL;
}

static struct slice take_item(struct slice *list)
{
    return slice_trim(slice_take_field(list, ','));
}

/* OpenID Connect Core 1.0 §5.6.2. A source can stand for a claim that has nested ones. */
static bool has_source(const json_t *claims, struct slice path)
{
    const json_t *names = json_object_get(claims, "_claim_names");
    for (size_t end = 1; end <= path.bytes; end++)
        if ((end == path.bytes || path.data[end] == '.') &&
            json_object_getn(names, (const char *)path.data, end) != NULL)
            return true;
    return false;
}

bool web_claim_is_withheld(const json_t *claims, const char *paths)
{
    const json_t *flag = json_object_get(claims, "hasgroups"); /* Microsoft Entra ID's markers */
    bool has_groups = json_is_true(flag) ||
                      slice_equal_nocase(json_text_string(flag), SLICE_LITERAL("true")) ||
                      json_object_get(claims, "groups:src1") != NULL;
    for (struct slice rest = slice_of_text(paths); rest.bytes > 0;) {
        struct slice path = take_item(&rest);
        if (has_source(claims, path) || (has_groups && slice_equal_text(path, "groups")))
            return true;
    }
    return false;
}

void web_claims_complete(json_t *claims, json_t *userinfo)
{
    json_t *names = json_object_get(claims, "_claim_names");
    for (void *at = json_object_iter(userinfo); at != NULL;
         at = json_object_iter_next(userinfo, at)) {
        const char *name = json_object_iter_key(at);
        if (json_object_get(claims, name) != NULL || json_is_null(json_object_iter_value(at)))
            continue;
        (void)json_object_del(names, name); /* the markers can be absent */
        if (strcmp(name, "groups") == 0) {
            (void)json_object_del(claims, "hasgroups");
            (void)json_object_del(claims, "groups:src1");
        }
    }
    (void)json_object_update_missing(names, json_object_get(userinfo, "_claim_names"));
    (void)json_object_update_missing(claims, userinfo);
}

static void add(json_t *values, struct slice value)
{
    if (value.bytes > 0)
        (void)json_array_append_new(values, json_stringn((const char *)value.data, value.bytes));
}

json_t *web_claim_groups(const json_t *claims, const char *paths)
{
    json_t *groups = json_array();
    for (struct slice rest = slice_of_text(paths); rest.bytes > 0;) {
        const json_t *claim = web_claim_find(claims, take_item(&rest));
        for (struct slice list = json_text_string(claim); list.bytes > 0;)
            add(groups, take_item(&list));
        for (size_t i = 0; i < json_array_size(claim); i++)
            add(groups, json_text_string(json_array_get(claim, i)));
    }
    return groups;
}

static void add_policies(json_t *policies, struct slice list)
{
    while (list.bytes > 0) {
        struct slice name = take_item(&list);
        add(policies, slice_skip(name, slice_starts_with(name, SLICE_LITERAL("/"))));
    }
}

json_t *web_claim_policies(const json_t *claims, const char *paths, const char *fixed)
{
    json_t *policies = json_array();
    json_auto_t *values = web_claim_groups(claims, paths);
    add_policies(policies, slice_of_text(fixed));
    for (size_t i = 0; i < json_array_size(values); i++)
        add_policies(policies, json_text_string(json_array_get(values, i)));
    return policies;
}
