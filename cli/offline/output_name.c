/* See output_name.h. */
#include "output_name.h"

#include "base/sha256.h"
#include "base/text.h"

enum { STEM_BYTES_MAX = 64, DIGEST_BYTES = 16, SUFFIX_BYTES = 1 + 2 * DIGEST_BYTES };
static_assert(STEM_BYTES_MAX + SUFFIX_BYTES == OUTPUT_NAME_BYTES_MIN);

/* It is hashed with the text, so that a substitute is never both a file and a directory. */
enum role { ROLE_FILE = 'f', ROLE_DIRECTORY = 'd', ROLE_KEY = 'k' };

/* The length of a C0 or C1 control character at the start of `text`, or 0. */
static size_t control_bytes(struct slice text)
{
    if (text.data[0] < ' ' || text.data[0] == 0x7f)
        return 1;
    return text.bytes > 1 && text.data[0] == 0xc2 && text.data[1] < 0xa0 ? 2 : 0;
}

static bool looks_like_substitute(struct slice name)
{
    uint8_t digest[DIGEST_BYTES];
    if (name.bytes < SUFFIX_BYTES)
        return false;
    struct slice suffix = slice_skip(name, name.bytes - SUFFIX_BYTES);
    return suffix.data[0] == '~' &&
           text_parse_hex(slice_skip(suffix, 1), digest, sizeof digest) == OK;
}

static bool is_usable(struct slice name, size_t bytes_max)
{
    if (name.bytes == 0 || name.bytes > bytes_max || slice_equal_text(name, ".") ||
        slice_equal_text(name, "..") || looks_like_substitute(name))
        return false;
    for (; name.bytes > 0; name = slice_skip(name, 1)) {
        if (control_bytes(name) > 0)
            return false;
    }
    return true;
}

static void append_substitute(struct bytes *out, struct slice text, enum role role)
{
    struct slice stem = slice_first(text, STEM_BYTES_MAX);
    while (stem.bytes > 0 && stem.bytes < text.bytes && (text.data[stem.bytes] & 0xc0) == 0x80)
        stem.bytes--; /* not within a character */
    while (stem.bytes > 0) {
        size_t control = control_bytes(stem);
        bool hides = stem.data == text.data && stem.data[0] == '.';
        bool is_special = control > 0 || stem.data[0] == '/' || hides;
        bytes_append_byte(out, is_special ? '_' : stem.data[0]);
        stem = slice_skip(stem, control > 0 ? control : 1);
    }
    struct sha256 sha256;
    uint8_t digest[SHA256_BYTES];
    char digits[2 * DIGEST_BYTES + 1];
    sha256_init(&sha256);
    sha256_update(&sha256, slice_of(&(uint8_t){(uint8_t)role}, 1));
    sha256_update(&sha256, text);
    sha256_value(&sha256, digest);
    text_hex(slice_of(digest, DIGEST_BYTES), digits);
    bytes_append_format(out, "~%s", digits);
}

void output_substitute_append(struct bytes *out, struct slice name)
{
    append_substitute(out, name, ROLE_FILE);
}

bool output_path_append(struct bytes *out, struct slice key, size_t name_bytes_max,
                        bool is_directory)
{
    assert(name_bytes_max >= OUTPUT_NAME_BYTES_MIN);
    AUTO_VALUE(bytes) path = {.max = OUTPUT_PATH_BYTES_MAX};
    struct slice rest = key;
    for (bool is_last = false; !is_last;) {
        is_last = slice_find(rest, '/') == rest.bytes;
        struct slice name = slice_take_field(&rest, '/');
        if (is_usable(name, name_bytes_max))
            bytes_append(&path, name);
        else
            append_substitute(&path, name, is_last && !is_directory ? ROLE_FILE : ROLE_DIRECTORY);
        if (!is_last)
            bytes_append_byte(&path, '/');
    }
    if (path.overflow) {
        append_substitute(out, key, is_directory ? ROLE_DIRECTORY : ROLE_KEY);
        return true;
    }
    bytes_append(out, bytes_slice(&path));
    return !slice_equal(bytes_slice(&path), key);
}
