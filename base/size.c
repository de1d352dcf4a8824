/* See base/size.h. */
#include "base/size.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

enum { FRACTION_DIGITS_MAX = 3 };

/* 0: not a unit. */
static uint64_t unit_bytes(const char *unit)
{
    static const char prefixes[] = "KMGTP";
    if (unit[0] == '\0' || strcasecmp(unit, "B") == 0)
        return 1;
    const char *prefix = strchr(prefixes, toupper((unsigned char)unit[0]));
    bool is_binary = strcasecmp(unit + 1, "iB") == 0 || strcasecmp(unit + 1, "i") == 0;
    bool is_decimal = strcasecmp(unit + 1, "B") == 0 || unit[1] == '\0';
    if (prefix == NULL || (!is_binary && !is_decimal))
        return 0;
    uint64_t bytes = 1;
    for (const char *power = prefixes; power <= prefix; power++)
        bytes *= is_binary ? 1024 : 1000;
    return bytes;
}

static struct slice take_digits(const char **text)
{
    struct slice digits = slice_of(*text, strspn(*text, "0123456789"));
    *text += digits.bytes;
    return digits;
}

static enum err parse_trimmed(const char *text, uint64_t *out_bytes)
{
    uint64_t integer = 0;
    uint64_t numerator = 0;
    uint64_t denominator = 1;
    TRY(text_parse_u64(take_digits(&text), UINT64_MAX, &integer));
    if (*text == '.') {
        text++;
        struct slice digits = take_digits(&text);
        if (digits.bytes > FRACTION_DIGITS_MAX)
            return FAIL(ERR_INVALID, "too many decimal places in a size");
        TRY(text_parse_u64(digits, UINT64_MAX, &numerator));
        for (size_t i = 0; i < digits.bytes; i++)
            denominator *= 10;
    }
    uint64_t unit = unit_bytes(*text == ' ' ? text + 1 : text);
    uint64_t bytes = 0;
    if (unit == 0 || (unit == 1 && numerator > 0) ||
        __builtin_mul_overflow(integer, unit, &bytes) ||
        __builtin_add_overflow(bytes, numerator * unit / denominator, &bytes))
        return FAIL(ERR_INVALID, "invalid size");
    *out_bytes = bytes;
    return OK;
}

enum err size_parse(const char *text, uint64_t *out_bytes)
{
    AUTO_STRING trimmed = slice_to_text(secret_trim(slice_of_text(text)));
    return parse_trimmed(trimmed, out_bytes);
}

struct slice rate_amount(const char *text)
{
    struct slice rate = secret_trim(slice_of_text(text));
    bool has_suffix =
        rate.bytes > 2 && slice_equal_nocase(slice_skip(rate, rate.bytes - 2), SLICE_LITERAL("/s"));
    return slice_first(rate, rate.bytes - (has_suffix ? 2 : 0));
}

enum err size_parse_rate(const char *text, uint64_t *out_bytes)
{
    AUTO_STRING size = slice_to_text(rate_amount(text));
    const char *prefix = strpbrk(size, "KMGTP");
    if (prefix != NULL && strchr(prefix, 'b') != NULL)
        return FAIL(ERR_INVALID, "the rate could be in bits");
    return size_parse(size, out_bytes);
}
