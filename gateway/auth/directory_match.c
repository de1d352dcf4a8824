/* See directory_match.h. */
#include "directory_match.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "s3/policy.h"

#include <unicode/uchar.h>
#include <unicode/unorm2.h>
#include <unicode/ustring.h>
#include <unicode/utf8.h>

enum { EXPANSION_MAX = 18 }; /* of NFKC (UAX #15) */

static bool is_syntax(UChar32 c)
{
    return c > 0 && c < 0x80 && strchr("*?,+=\\\";<>", c) != NULL;
}

/* OpenLDAP's tables also lack two ideographs, and everything from U+1D60F on. */
static bool is_in_tables(UChar32 c)
{
    UVersionInfo age;
    u_charAge(c, age);
    return age[0] > 0 && age[0] <= 3 && c != 0xF900 && c != 0xF901 && c < 0x1D60F;
}

static UChar32 lower(UChar32 c)
{
    return (u_isupper(c) || u_istitle(c)) && is_in_tables(u_tolower(c)) ? u_tolower(c) : c;
}

/* Syntax that results from normalization, as from a full-width comma, is part of a value. */
static void append_normalized(struct bytes *out, const UChar *run, int32_t count)
{
    UErrorCode status = U_ZERO_ERROR;
    int32_t capacity = EXPANSION_MAX * count + 1;
    AUTO_FREE UChar *normal = mem_alloc_array((size_t)capacity, sizeof *normal);
    AUTO_STRING text = mem_alloc_array((size_t)capacity, U8_MAX_LENGTH);
    const UNormalizer2 *nfkc = unorm2_getNFKCInstance(&status);
    count = unorm2_normalize(nfkc, run, count, normal, capacity, &status);
    (void)u_strToUTF8(text, capacity * U8_MAX_LENGTH, NULL, normal, count, &status); /* `text` */
    assert(U_SUCCESS(status));
    for (const char *c = text; *c != '\0'; c++)
        bytes_append_format(out, is_syntax(*c) ? "\\%02x" : "%c", *c);
}

/* Normalization yields spaces, which do not count if they repeat or surround a value. */
static char *without_extra_spaces(struct slice text)
{
    const char *bounds = slice_find(text, '=') < text.bytes ? " ,+=" : " ";
    char *kept = mem_alloc(text.bytes + 1);
    size_t bytes = 0;
    for (size_t i = 0; i < text.bytes; i++)
        if (text.data[i] != ' ' || (bytes > 0 && strchr(bounds, kept[bytes - 1]) == NULL &&
                                    i + 1 < text.bytes && strchr(bounds, text.data[i + 1]) == NULL))
            kept[bytes++] = (char)text.data[i];
    return kept;
}

static char *prepare(struct slice text)
{
    AUTO_VALUE(bytes) out = {.max = (text.bytes + 1) * EXPANSION_MAX * U8_MAX_LENGTH};
    AUTO_FREE UChar *run = mem_alloc_array(text.bytes + 1, sizeof *run);
    int32_t count = 0;
    for (size_t start = 0, end = 0; start < text.bytes; start = end) {
        UChar32 c = 0;
        U8_NEXT(text.data, end, text.bytes, c);
        if (c > 0 && !is_syntax(c) && is_in_tables(c)) {
            c = lower(c);
            U16_APPEND_UNSAFE(run, count, c);
            continue;
        }
        append_normalized(&out, run, count);
        count = 0;
        bytes_append(&out, slice_of(text.data + start, end - start));
    }
    append_normalized(&out, run, count);
    assert(!out.overflow);
    return without_extra_spaces(bytes_slice(&out));
}

static bool is_ascii(struct slice text)
{
    for (size_t i = 0; i < text.bytes; i++)
        if (text.data[i] >= 0x80)
            return false;
    return true;
}

bool directory_matches(struct slice pattern, struct slice text)
{
    if (policy_matches(pattern, text, true))
        return true;
    if (is_ascii(pattern) && is_ascii(text))
        return false;
    AUTO_STRING literal = directory_literal_pattern(text);
    AUTO_STRING left = prepare(pattern);
    AUTO_STRING right = prepare(slice_of_text(literal));
    return policy_matches(slice_of_text(left), slice_of_text(right), true);
}

bool directory_patterns_equal(struct slice a, struct slice b)
{
    if (is_ascii(a) && is_ascii(b))
        return slice_equal(a, b);
    AUTO_STRING left = prepare(a);
    AUTO_STRING right = prepare(b);
    return strcmp(left, right) == 0;
}

char *directory_literal_pattern(struct slice text)
{
    AUTO_VALUE(bytes) out = {.max = 3 * text.bytes + 1};
    for (size_t i = 0; i < text.bytes; i++) {
        if (text.data[i] == '*' || text.data[i] == '?')
            bytes_append_text(&out, text.data[i] == '*' ? "\uFF0A" : "\uFF1F");
        else
            bytes_append_byte(&out, text.data[i]);
    }
    return slice_to_text(bytes_slice(&out));
}
