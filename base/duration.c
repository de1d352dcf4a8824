/* See base/duration.h. */
#include "base/duration.h"

#include "base/array.h"
#include "base/secret_file.h"
#include "base/text.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#define SECOND_NS UINT64_C(1000000000)
#define HOUR_NS (3600 * SECOND_NS)
#define DAY_NS (24 * HOUR_NS)

/* Largest first. Go accepts both the micro sign and the Greek letter. */
static const struct unit {
    const char *symbol, *names;
    uint64_t ns;
} UNITS[] = {
    {"w", "week weeks", 7 * DAY_NS},
    {"d", "day days", DAY_NS},
    {"h", "hr hrs hour hours", HOUR_NS},
    {"m", "min mins minute minutes", 60 * SECOND_NS},
    {"s", "sec secs second seconds", SECOND_NS},
    {"ms", "", 1000000},
    {"us", "\u00b5s \u03bcs", 1000},
    {"ns", "", 1},
};

static struct slice take_digits(struct slice *text)
{
    size_t bytes = 0;
    while (bytes < text->bytes && isdigit(text->data[bytes]))
        bytes++;
    struct slice digits = slice_first(*text, bytes);
    *text = slice_skip(*text, bytes);
    return digits;
}

static bool is_named(const struct unit *unit, struct slice name)
{
    for (struct slice rest = slice_of_text(unit->names); rest.bytes > 0;) {
        if (slice_equal_nocase(name, slice_take_field(&rest, ' ')))
            return true;
    }
    return slice_equal_nocase(name, slice_of_text(unit->symbol));
}

/* Take all up to the next number. 0 if that is not a unit. */
static uint64_t take_unit_ns(struct slice *text, uint64_t previous_ns)
{
    size_t bytes = 0;
    while (bytes < text->bytes && !isdigit(text->data[bytes]) && text->data[bytes] != '.')
        bytes++;
    struct slice name = slice_trim(slice_first(*text, bytes));
    *text = slice_skip(*text, bytes);
    if (slice_equal_text(name, "M") && previous_ns != HOUR_NS)
        return 0;
    for (size_t i = 0; i < COUNT_OF(UNITS); i++) {
        if (is_named(&UNITS[i], name))
            return UNITS[i].ns;
    }
    return 0;
}

enum err duration_parse_ns(struct slice text, uint64_t *out_ns)
{
    uint64_t sum_ns = 0, unit_ns = 0;
    text = secret_trim(text);
    do {
        struct slice whole = take_digits(&text), fraction = {0};
        if (slice_starts_with(text, SLICE_LITERAL("."))) {
            text = slice_skip(text, 1);
            fraction = take_digits(&text);
        }
        unit_ns = take_unit_ns(&text, unit_ns);
        uint64_t ns = unit_ns, count = 0;
        if (ns == 0 || whole.bytes + fraction.bytes == 0 ||
            (whole.bytes > 0 && text_parse_u64(whole, (INT64_MAX - sum_ns) / ns, &count) != OK))
            return ERR_INVALID;
        sum_ns += count * ns;
        for (size_t i = 0; i < fraction.bytes; i++) {
            ns /= 10;
            sum_ns += (uint64_t)(fraction.data[i] - '0') * ns;
        }
        if (sum_ns > INT64_MAX)
            return ERR_INVALID;
    } while (text.bytes > 0);
    *out_ns = sum_ns;
    return OK;
}

enum err duration_parse(const char *text, uint64_t *out_seconds)
{
    uint64_t ns = 0;
    TRY(duration_parse_ns(slice_of_text(text), &ns));
    if (ns == 0 || ns % SECOND_NS != 0 || ns / SECOND_NS > UINT32_MAX)
        return ERR_INVALID;
    *out_seconds = ns / SECOND_NS;
    return OK;
}

struct duration_text duration_format(uint64_t seconds)
{
    const struct unit *unit = UNITS + 1; /* from days on */
    while (seconds % (unit->ns / SECOND_NS) != 0)
        unit++;
    struct duration_text result;
    (void)snprintf(result.text, sizeof result.text, "%" PRIu64 "%s",
                   seconds / (unit->ns / SECOND_NS), unit->symbol); /* it fits */
    return result;
}
