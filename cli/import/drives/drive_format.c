/* See drive_format.h. */
#include "drive_format.h"

#include "base/crc.h"
#include "base/hash.h"
#include "base/text.h"
#include "keyed_hash.h"
#include "s3/json_fields.h"

#include <jansson.h>

static bool parse_uuid(struct slice text, uint8_t out[XL_ID_BYTES])
{
    uint8_t hex[XL_ID_CHARS];
    size_t count = 0;
    for (size_t i = 0; i < text.bytes && count < sizeof hex; i++) {
        if (text.data[i] != '-')
            hex[count++] = text.data[i];
    }
    return text_parse_hex(slice_of(hex, count), out, XL_ID_BYTES) == OK;
}

static enum err find_place(const json_t *xl, struct drive_format *format)
{
    const json_t *sets = json_object_get(xl, "sets");
    const json_t *first = json_array_get(sets, 0);
    size_t size = json_array_size(first);
    unsigned places = 0;
    if (json_array_size(sets) > DRIVE_FORMAT_SETS_MAX || size > XL_SHARDS_MAX)
        return FAIL(ERR_CORRUPT, "too many sets, or too many drives in a set");
    format->set_count = (uint32_t)json_array_size(sets);
    format->set_size = (uint32_t)size;
    format->pool = hash64_of(slice_of_text(json_string_value(json_array_get(first, 0))));
    for (uint32_t set = 0; set < format->set_count; set++) {
        const json_t *drives = json_array_get(sets, set);
        if (json_array_size(drives) != size)
            return FAIL(ERR_CORRUPT, "sets of different sizes");
        for (uint32_t position = 0; position < size; position++) {
            if (!json_equal(json_array_get(drives, position), json_object_get(xl, "this")))
                continue;
            format->set = set;
            format->position = position;
            places++;
        }
    }
    return places == 1 ? OK : FAIL(ERR_CORRUPT, "the drive has %u places", places);
}

enum err drive_format_parse(struct slice text, struct drive_format *out_format)
{
    json_auto_t *root = json_loadb((const char *)text.data, text.bytes, 0, NULL);
    const json_t *xl = json_object_get(root, "xl");
    struct slice kind = text_slice_of(root, "format");
    struct slice algorithm = text_slice_of(xl, "distributionAlgo");
    struct drive_format format = {.is_fs = slice_equal_text(kind, "fs"),
                                  .hashes_with_crc = slice_equal_text(algorithm, "CRCMOD"),
                                  .set_count = 1,
                                  .set_size = 1};
    bool has_id = parse_uuid(text_slice_of(root, "id"), format.deployment);
    if (kind.bytes == 0)
        return FAIL(ERR_CORRUPT, "not a format.json");
    if (!format.is_fs) {
        bool has_sip =
            slice_equal_text(algorithm, "SIPMOD") || slice_equal_text(algorithm, "SIPMOD+PARITY");
        if (!slice_equal_text(text_slice_of(xl, "version"), "3") ||
            !(has_sip || format.hashes_with_crc))
            return FAIL(ERR_UNSUPPORTED, "unknown layout");
        if (has_sip && !has_id)
            return FAIL(ERR_CORRUPT, "no deployment id");
        TRY(find_place(xl, &format));
    }
    *out_format = format;
    return OK;
}

uint32_t drive_format_set_of(const struct drive_format *format, const char *path)
{
    uint64_t hash = format->hashes_with_crc ? crc32_update(0, slice_of_text(path))
                                            : sip_hash(format->deployment, path, strlen(path));
    return (uint32_t)(hash % format->set_count);
}
