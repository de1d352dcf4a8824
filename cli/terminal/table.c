/* See table.h. */
#include "table.h"

#include "base/mem.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unicode/utf8.h>

void table_deinit(struct table *table)
{
    bytes_deinit(&table->text);
}

/* Characters, by their first bytes in UTF-8. */
static size_t width_of(const char *cell)
{
    size_t width = 0;
    for (; *cell != '\0'; cell++)
        width += (*cell & 0xc0) != 0x80;
    return width;
}

/* C0 and C1 controls, line separators, and the marks that reorder text. Negative: not UTF-8. */
static bool is_control(UChar32 c)
{
    return c < ' ' || (c >= 0x7f && c <= 0x9f) || c == 0x61c || c == 0x200e || c == 0x200f ||
           (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

void table_blank_controls(char *text)
{
    char *out = text;
    for (int32_t at = 0; text[at] != '\0';) {
        int32_t start = at;
        UChar32 c = 0;
        U8_NEXT((const uint8_t *)text, at, -1, c);
        if (is_control(c))
            *out++ = '?';
        while (!is_control(c) && start < at)
            *out++ = text[start++];
    }
    *out = '\0';
}

void table_add(struct table *table, const char *format, ...)
{
    char *cell = NULL;
    va_list arguments;
    va_start(arguments, format);
    int bytes = vasprintf(&cell, format, arguments);
    va_end(arguments);
    if (bytes < 0)
        return;
    table_blank_controls(cell);
    table->text.max = TABLE_BYTES_MAX;
    bytes_append(&table->text, slice_of(cell, strlen(cell) + 1));
    size_t width = width_of(cell);
    size_t *widest = &table->widths[table->filled++ % table->columns];
    *widest = width > *widest ? width : *widest;
    mem_free(cell);
}

void table_print(const struct table *table, FILE *out)
{
    const char *cell = (const char *)table->text.data;
    for (unsigned i = 0; i < table->filled && !table->text.overflow; i++) {
        unsigned column = i % table->columns;
        bool last = column + 1 == table->columns;
        size_t blanks = last ? 0 : table->widths[column] - width_of(cell) + 2;
        fprintf(out, "%s%*s%s", cell, (int)blanks, "", last ? "\n" : "");
        cell += strlen(cell) + 1;
    }
}

const char *table_size(uint64_t bytes, char *out)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    double value = (double)bytes;
    unsigned unit = 0;
    for (; value >= 1024 && unit + 1 < sizeof units / sizeof *units; unit++)
        value /= 1024;
    (void)snprintf(out, TABLE_SIZE_BYTES, value < 10 && unit > 0 ? "%.1f %s" : "%.0f %s", value,
                   units[unit]); /* it fits */
    return out;
}

const char *table_duration(uint64_t seconds, char *out)
{
    static const struct {
        uint64_t seconds;
        const char *name;
    } units[] = {{86400, "d"}, {3600, "h"}, {60, "min"}, {1, "s"}};
    unsigned unit = 0;
    while (unit < 3 && seconds < 2 * units[unit].seconds)
        unit++;
    (void)snprintf(out, TABLE_SIZE_BYTES, "%" PRIu64 " %s", seconds / units[unit].seconds,
                   units[unit].name); /* it fits */
    return out;
}
