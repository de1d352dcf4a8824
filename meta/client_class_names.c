/* See meta/class_names.h. The names are one setting, to which names are only ever appended. */
#include "meta/class_names.h"

#include "client_core.h"
#include "meta/settings.h"

enum { NAMES_VERSION = 1, CUSTOM_MAX = STORAGE_CLASS_COUNT - STORAGE_CLASS_CUSTOM_MIN };

static void walk(struct codec *codec, struct class_names *names)
{
    codec_version(codec, NAMES_VERSION);
    CODEC_NUMBER(codec, names->custom_count, CUSTOM_MAX);
    for (uint32_t i = 0; i < names->custom_count && i < CUSTOM_MAX; i++)
        codec_text(codec, names->custom[i], sizeof names->custom[i]);
}

enum err class_names_decode(struct slice value, struct class_names *out_names)
{
    struct codec codec = codec_reader(value);
    walk(&codec, out_names);
    return codec_finish(&codec, "storage class names");
}

static enum err load(struct io *io, struct meta_client *client, struct bytes *out_value,
                     struct class_names *out_names)
{
    *out_names = (struct class_names){.custom_count = 0};
    enum err err = meta_setting_find(io, client, SETTING_CLASS_NAMES, 0, out_value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return class_names_decode(bytes_slice(out_value), out_names);
}

enum err meta_class_names(struct io *io, struct meta_client *client, struct class_names *out_names)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    TRY(load(io, client, &value, out_names));
    struct client_cache *cache = client_cache_of(io, client);
    if (cache != NULL && out_names->custom_count > cache->class_names.custom_count)
        cache->class_names = *out_names;
    return OK;
}

enum err meta_class_names_through(struct io *io, struct meta_client *client, uint8_t id,
                                  struct class_names *out_names)
{
    const struct client_cache *cache = client_cache_of(io, client);
    if (cache == NULL || class_name(&cache->class_names, id) == NULL)
        return meta_class_names(io, client, out_names);
    *out_names = cache->class_names;
    return OK;
}

const char *class_name(const struct class_names *names, uint8_t id)
{
    if (id < STORAGE_CLASS_CUSTOM_MIN)
        return storage_class_builtin_name(id);
    uint32_t at = id - (uint32_t)STORAGE_CLASS_CUSTOM_MIN;
    return at < names->custom_count ? names->custom[at] : NULL;
}

bool class_name_is_valid(struct slice name)
{
    bool valid = name.bytes > 0 && name.bytes <= STORAGE_CLASS_NAME_BYTES_MAX;
    for (size_t i = 0; valid && i < name.bytes; i++) {
        uint8_t c = name.data[i];
        valid = (c >= 'A' && c <= 'Z') || (i > 0 && ((c >= '0' && c <= '9') || c == '_'));
    }
    return valid;
}

static bool find_custom(const struct class_names *names, struct slice name, uint8_t *out_id)
{
    for (uint32_t i = 0; i < names->custom_count; i++) {
        if (slice_equal_text(name, names->custom[i])) {
            *out_id = (uint8_t)(STORAGE_CLASS_CUSTOM_MIN + i);
            return true;
        }
    }
    return false;
}

enum err meta_class_find(struct io *io, struct meta_client *client, struct slice name,
                         uint8_t *out_id)
{
    if (storage_class_builtin_find(name, out_id))
        return OK;
    if (!class_name_is_valid(name))
        return ERR_NOT_FOUND;
    const struct client_cache *cache = client_cache_of(io, client);
    if (cache != NULL && find_custom(&cache->class_names, name, out_id))
        return OK;
    struct class_names names;
    TRY(meta_class_names(io, client, &names));
    return find_custom(&names, name, out_id) ? OK : ERR_NOT_FOUND;
}

enum err meta_class_add(struct io *io, struct meta_client *client, struct slice name,
                        uint8_t *out_id)
{
    if (storage_class_builtin_find(name, out_id))
        return OK;
    if (!class_name_is_valid(name))
        return FAIL(ERR_INVALID, "invalid storage class name");
    /* Each round ends with one more name, ours or a rival's, so the loop ends. */
    for (;;) {
        AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
        AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
        struct class_names names;
        TRY(load(io, client, &stored, &names));
        if (find_custom(&names, name, out_id))
            return OK;
        if (names.custom_count == CUSTOM_MAX)
            return FAIL(ERR_LIMIT, "too many storage classes");
        memcpy(names.custom[names.custom_count++], name.data, name.bytes);
        struct codec codec = codec_writer(&value);
        walk(&codec, &names);
        struct slice expected = bytes_slice(&stored);
        enum err err =
            meta_setting_put(io, client, SETTING_CLASS_NAMES, 0, &expected, bytes_slice(&value));
        if (err != OK && err != ERR_PRECONDITION)
            return err;
    }
}
