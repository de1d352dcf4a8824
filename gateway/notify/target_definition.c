/* See gateway/target_definition.h. */
#include "gateway/target_definition.h"

#include "base/mem.h"
#include "target_config.h"

#include <assert.h>

/* Shown in place of the path and query of a URL, which often authorize a webhook. */
#define HIDDEN_PATH "/..."

/* A target as the metadata stores it. */
struct record {
    struct event_target target;
    struct bytes config;
};

static void record_deinit(struct record *record)
{
    if (record->config.data != NULL)
        explicit_bzero(record->config.data, record->config.bytes);
    bytes_deinit(&record->config);
}

static struct record default_record(void)
{
    return (struct record){.target = {.backlog_max = EVENT_BACKLOG_DEFAULT},
                           .config = {.max = EVENT_TARGET_CONFIG_BYTES_MAX}};
}

const char *target_when_full_name(enum event_when_full when_full)
{
    return when_full == EVENT_FULL_DROP ? "drop" : "reject";
}

/* --- from a definition to a record --- */

static struct slice text_of(const json_t *value)
{
    return slice_of(json_string_value(value), json_string_length(value));
}

static enum err take_name(json_t *definition, struct event_target *target, struct bytes *out_error)
{
    if (!json_is_object(definition))
        return target_refuse(out_error, "the definition must be a JSON object");
    struct slice name = text_of(json_object_get(definition, "name"));
    if (!event_target_name_is_valid(name))
        return target_refuse(out_error, "name must have 1 to %d letters, digits, '-', '_' or '.'",
                             EVENT_TARGET_NAME_BYTES_MAX);
    memcpy(target->name, name.data, name.bytes);
    target->name[name.bytes] = '\0';
    return OK;
}

static enum err take_limits(json_t *definition, struct event_target *target,
                            struct bytes *out_error)
{
    const json_t *max_events = json_object_get(definition, "max_events");
    const json_t *when_full = json_object_get(definition, "when_full");
    if (max_events != NULL) {
        json_int_t count = json_integer_value(max_events);
        if (count < 1 || count > EVENT_BACKLOG_MAX)
            return target_refuse(out_error, "max_events must be an integer from 1 to %d",
                                 EVENT_BACKLOG_MAX);
        target->backlog_max = (uint64_t)count;
    }
    if (when_full != NULL) {
        bool drops = slice_equal_text(text_of(when_full), "drop");
        if (!drops && !slice_equal_text(text_of(when_full), "reject"))
            return target_refuse(out_error, "when_full must be 'reject' or 'drop'");
        target->when_full = drops ? EVENT_FULL_DROP : EVENT_FULL_REJECT;
    }
    return OK;
}

/* A client that sends back what it was shown would lose the real path. */
static enum err check_not_hidden(json_t *definition, const struct target_config *config,
                                 struct bytes *out_error)
{
    if (json_object_get(definition, "url") == NULL || strcmp(config->url.path, HIDDEN_PATH) != 0)
        return OK;
    return target_refuse(out_error, "url ends in " HIDDEN_PATH ", which stands for a hidden path; "
                                    "give the complete URL, or omit it to keep the stored one");
}

/* Lay the connection fields of `definition` over `fields`. */
static void merge_fields(json_t *fields, json_t *definition)
{
    static const char *const credentials[] = {"token", "user", "password"};
    static const char *const unsealed[] = {"name", "max_events", "when_full"};
    enum { COUNT = 3 };
    bool discards = json_object_get(definition, "url") != NULL;
    for (unsigned i = 0; i < COUNT; i++)
        discards |= json_object_get(definition, credentials[i]) != NULL;
    for (unsigned i = 0; i < COUNT && discards; i++)
        (void)json_object_del(fields, credentials[i]); /* it may be absent */
    int result = json_object_update(fields, definition);
    assert(result == 0); /* out of memory */
    for (unsigned i = 0; i < COUNT; i++)
        (void)json_object_del(fields, unsealed[i]); /* likewise */
}

/* Unset fields are left out and the rest is sorted, so equal configurations have equal bytes. */
static enum err encode(const struct target_config *config, struct bytes *out,
                       struct bytes *out_error)
{
    json_auto_t *stored = target_config_stored_fields(config);
    size_t bytes = json_dumpb(stored, NULL, 0, JSON_COMPACT | JSON_SORT_KEYS);
    if (bytes == 0 || bytes > out->max)
        return target_refuse(out_error, "the definition is longer than %zu bytes", out->max);
    (void)json_dumpb(stored, (char *)bytes_extend(out, bytes), bytes,
                     JSON_COMPACT | JSON_SORT_KEYS); /* as measured */
    return OK;
}

/* `base` supplies what the definition omits; NULL: the defaults. */
static enum err build(json_t *definition, const struct record *base, struct record *record,
                      struct bytes *out_error)
{
    AUTO_VALUE(target_config) config = {0};
    json_auto_t *fields =
        base != NULL ? json_loadb((const char *)base->config.data, base->config.bytes, 0, NULL)
                     : json_object();
    if (!json_is_object(fields))
        return target_refuse(out_error, "the stored definition cannot be decoded");
    if (base != NULL)
        record->target = base->target;
    TRY(take_name(definition, &record->target, out_error));
    TRY(take_limits(definition, &record->target, out_error));
    merge_fields(fields, definition);
    TRY(target_config_init(&config, fields, out_error));
    TRY(check_not_hidden(definition, &config, out_error));
    record->target.type = config.type;
    return encode(&config, &record->config, out_error);
}

enum err target_definition_check(json_t *definition, struct bytes *out_error)
{
    AUTO_VALUE(record) record = default_record();
    return build(definition, NULL, &record, out_error);
}

/* --- storing --- */

static bool is_same(const struct record *a, const struct record *b)
{
    return a->target.backlog_max == b->target.backlog_max &&
           a->target.when_full == b->target.when_full &&
           slice_equal(bytes_slice(&a->config), bytes_slice(&b->config));
}

static enum err store(struct io *io, struct meta_client *meta, json_t *definition,
                      enum target_store_mode mode, bool *out_changed, struct bytes *out_error)
{
    AUTO_VALUE(record) old = default_record();
    AUTO_VALUE(record) new = default_record();
    TRY(take_name(definition, &new.target, out_error));
    enum err found =
        meta_event_target_find(io, meta, slice_of_text(new.target.name), &old.target, &old.config);
    if (found != OK && (found != ERR_NOT_FOUND || mode == TARGET_UPDATE))
        return found;
    if (found == OK && mode == TARGET_CREATE)
        return ERR_EXISTS;
    TRY(build(definition, mode == TARGET_UPDATE ? &old : NULL, &new, out_error));
    if (found == OK && new.target.type != old.target.type)
        return target_refuse(out_error,
                             "the target has the type %s, which cannot change; remove "
                             "it first",
                             event_target_type_name(old.target.type));
    *out_changed = found != OK || !is_same(&old, &new);
    if (!*out_changed || mode == TARGET_COMPARE)
        return OK;
    new.target.revision = found == OK ? old.target.revision : 0;
    enum err err = meta_event_target_put(io, meta, &new.target, bytes_slice(&new.config));
    return mode == TARGET_ENSURE && (err == ERR_EXISTS || err == ERR_NOT_FOUND) ? ERR_PRECONDITION
                                                                                : err;
}

void target_append_cause(struct bytes *out, enum err err)
{
    if (err == ERR_EXISTS)
        bytes_append_text(out, "the name is taken; update that target, or choose another name");
    else if (err == ERR_NOT_FOUND)
        bytes_append_text(out, "there is no target of this name");
    else if (err == ERR_LIMIT)
        bytes_append_format(out, "there are %d targets already; remove one", EVENT_TARGETS_MAX);
    else if (err == ERR_PRECONDITION)
        bytes_append_text(out, "the target was changed at the same time; try again");
    else
        bytes_append_format(out, "%s; try again when the cluster is ready", err_text(err));
}

enum err target_definition_store(struct io *io, struct meta_client *meta, json_t *definition,
                                 enum target_store_mode mode, bool *out_changed,
                                 struct bytes *out_error)
{
    bool changed = false;
    size_t error_bytes = out_error->bytes;
    enum err err = store(io, meta, definition, mode, &changed, out_error);
    if (err != OK && out_error->bytes == error_bytes)
        target_append_cause(out_error, err);
    if (err == OK && out_changed != NULL)
        *out_changed = changed;
    return err;
}

json_t *target_definition_describe(struct slice config)
{
    AUTO_VALUE(target_config) decoded = {0};
    AUTO_VALUE(bytes) error = {.max = TARGET_ERROR_BYTES_MAX};
    if (target_config_decode(&decoded, config, &error) != OK)
        return NULL;
    const struct url *url = &decoded.url;
    bool has_path = strcmp(url->path, "/") != 0 || url->query[0] != '\0';
    const char *root = decoded.type == EVENT_TARGET_WEBHOOK ? "/" : "";
    AUTO_STRING shown =
        mem_format("%s://%s%s", url->scheme, url->address, has_path ? HIDDEN_PATH : root);
    const char *credentials = decoded.user != NULL ? "password" : "none";
    json_t *description =
        json_pack("{s:s, s:s?, s:b, s:s, s:b}", "url", shown, "subject", decoded.subject,
                  "jetstream", (int)decoded.jetstream, "credentials",
                  decoded.token != NULL ? "token" : credentials, "has_ca", decoded.ca != NULL);
    target_config_describe_type(&decoded, description);
    return description;
}
