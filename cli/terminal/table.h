/* Lines of cells with straight columns, for people at a terminal. */
#pragma once
#include "base/bytes.h"
#include <stdint.h>
#include <stdio.h>

enum { TABLE_COLUMNS_MAX = 12, TABLE_BYTES_MAX = 16 << 20 };

/* Zero-initialised but for `columns`; table_deinit or AUTO_VALUE(table). */
struct table {
    unsigned columns;
    unsigned filled; /* cells */
    size_t widths[TABLE_COLUMNS_MAX];
    struct bytes text; /* each cell with its NUL */
};
void table_deinit(struct table *table);
/* The next cell; after `columns` of them the next line begins. Control characters become '?'. */
void table_add(struct table *table, const char *format, ...) __attribute__((format(printf, 2, 3)));
void table_print(const struct table *table, FILE *out);
/* Replace each character that a terminal would act on by '?', in place. */
void table_blank_controls(char *text);

/* "1.5 GiB"; `out` has room for TABLE_SIZE_BYTES. */
enum { TABLE_SIZE_BYTES = 32 };
const char *table_size(uint64_t bytes, char *out);
/* "3 min". */
const char *table_duration(uint64_t seconds, char *out);
