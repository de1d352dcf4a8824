/* See former_access.h. */
#include "former_access.h"

#include "access_cache.h"
#include "base/mem.h"
#include "key_lineage.h"
#include "s3/json_fields.h"

struct access_view access_view_since(struct io *io, const struct context *context, uint64_t horizon)
{
    return (struct access_view){io, context->gateway->options.meta, horizon,
                                .policies = access_cache_entries(io, context)};
}

static bool has_next(const struct access_view *view)
{
    return view->next.generation != 0;
}

/* --- the memo; an empty value is absent, and kind 0 has root's key --- */

static const struct cache_kind MEMO = {.release = mem_free};

struct memo_entry {
    size_t bytes;
    uint8_t data[];
};

static char *memo_key(unsigned kind, struct slice name)
{
    return mem_format("%u %.*s", kind, SLICE_PRINT(name));
}

static void remember(struct access_view *view, unsigned kind, struct slice name, struct slice value)
{
    if (view->memo == NULL)
        return;
    AUTO_STRING key = memo_key(kind, name);
    struct memo_entry *entry = mem_alloc(sizeof *entry + value.bytes);
    entry->bytes = value.bytes;
    if (value.bytes > 0)
        memcpy(entry->data, value.data, value.bytes);
    cache_put(view->memo, &MEMO, slice_of_text(key), entry, sizeof *entry + value.bytes);
}

static bool recall(struct access_view *view, unsigned kind, struct slice name, struct bytes *out)
{
    if (view->memo == NULL)
        return false;
    AUTO_STRING key = memo_key(kind, name);
    const struct memo_entry *entry = cache_find(view->memo, &MEMO, slice_of_text(key));
    if (entry == NULL)
        return false;
    bytes_clear(out);
    bytes_append(out, slice_of(entry->data, entry->bytes));
    return true;
}

void access_view_remember(struct access_view *view, enum access_kind kind, struct slice name,
                          struct slice value)
{
    remember(view, kind, name, value);
}

enum err access_view_root_key(struct access_view *view, struct bytes *out_key)
{
    struct identity root;
    if (recall(view, 0, SLICE_LITERAL(""), out_key))
        return OK;
    TRY(meta_identity_root(view->io, view->meta, &root));
    bytes_append_text(out_key, root.access_key);
    explicit_bzero(&root, sizeof root);
    remember(view, 0, SLICE_LITERAL(""), bytes_slice(out_key));
    return OK;
}

static enum err find_present(struct access_view *view, enum access_kind kind, struct slice name,
                             struct bytes *out_value)
{
    if (recall(view, kind, name, out_value))
        return out_value->bytes > 0 ? OK : ERR_NOT_FOUND;
    enum err err = meta_access_find(view->io, view->meta, kind, name, out_value);
    if (err == OK || err == ERR_NOT_FOUND)
        remember(view, kind, name, err == OK ? bytes_slice(out_value) : slice_of(NULL, 0));
    return err;
}

/* --- states --- */

enum err access_view_find(struct access_view *view, enum access_kind kind, struct slice name,
                          struct bytes *out_value)
{
    AUTO_VALUE(access_history) history = {0};
    enum err present = find_present(view, kind, name, out_value);
    TRY(present == ERR_NOT_FOUND ? OK : present);
    TRY(meta_history_find(view->io, view->meta, kind, name, view->horizon, &history));
    for (const struct former_value *one = history.of; one < history.of + history.count; one++) {
        if (!access_moment_before(view->at, one->replaced))
            continue;
        if (!has_next(view) || access_moment_before(one->replaced, view->next))
            view->next = one->replaced;
        view->is_unknown |= one->is_unknown;
        bytes_clear(out_value);
        bytes_append(out_value, one->value);
        return one->value.bytes > 0 ? OK : ERR_NOT_FOUND;
    }
    return present;
}

bool access_view_advance(struct access_view *view)
{
    if (!has_next(view))
        return false;
    *view = (struct access_view){view->io,       view->meta,       view->horizon,
                                 view->policies, .at = view->next, .memo = view->memo};
    return true;
}

/* --- keys --- */

static json_t *parse(struct slice text)
{
    return text.bytes == 0 ? json_object()
                           : json_loadb((const char *)text.data, text.bytes, 0, NULL);
}

static bool agree_on(const char *field, const json_t *one, const json_t *other)
{
    const json_t *first = json_object_get(one, field), *second = json_object_get(other, field);
    return first == second || json_equal(first, second);
}

/* With another secret, public key or maker, it was another credential. */
static enum err add_former_keys(const struct access_history *history, uint64_t id,
                                const json_t *link, struct key_limits *limits)
{
    for (const struct former_value *one = history->of; one < history->of + history->count; one++) {
        struct former_key key = former_key_decode(one->value);
        json_auto_t *options = parse(key.options);
        limits->is_waiting |= one->value.bytes == 0 || key.id != id || options == NULL ||
                              json_is_true(json_object_get(options, "disabled")) ||
                              !agree_on("public_key", options, link) ||
                              !agree_on("maker", options, link);
        if (!limits->is_waiting)
            TRY(key_limits_narrow(limits, options));
    }
    return OK;
}

static bool was_disabled(const struct access_history *user)
{
    for (const struct former_value *one = user->of; one < user->of + user->count; one++) {
        json_auto_t *record = parse(one->value);
        if (one->value.bytes == 0 || json_is_true(json_object_get(record, "disabled")))
            return true;
    }
    return false;
}

enum err key_limits_add_former(struct io *io, struct meta_client *meta, uint64_t horizon,
                               const struct identity *key, struct key_limits *limits)
{
    json_auto_t *lineage = NULL;
    if (horizon == HORIZON_NONE || key->root)
        return OK;
    TRY(key_lineage_load(io, meta, key, &lineage));
    uint64_t id = key->id;
    for (size_t i = 0; i < json_array_size(lineage); i++) {
        const json_t *link = json_array_get(lineage, i), *maker = json_object_get(link, "maker");
        const char *user = text_of(link, "user");
        AUTO_VALUE(access_history) of_key = {0};
        AUTO_VALUE(access_history) of_user = {0};
        if (user[0] == '\0')
            continue;
        if (json_object_get(link, "temporary") == NULL)
            TRY(meta_history_find(io, meta, ACCESS_KEY, slice_of_text(text_of(link, "access_key")),
                                  horizon, &of_key));
        TRY(add_former_keys(&of_key, id, link, limits));
        if (strcmp(user, key->user) != 0) /* whose permissions have their own former states */
            TRY(meta_history_find(io, meta, ACCESS_USER, slice_of_text(user), horizon, &of_user));
        limits->is_waiting |= was_disabled(&of_user);
        id = maker != NULL ? number_of(maker, "id") : id;
    }
    return OK;
}

/* --- buckets --- */

const struct slice *former_bucket_setting(struct former_bucket bucket, enum bucket_config_kind kind)
{
    for (uint32_t i = bucket.first; bucket.history != NULL && i < bucket.history->count; i++) {
        if (bucket.history->of[i].setting == kind)
            return &bucket.history->of[i].value;
    }
    return NULL;
}
