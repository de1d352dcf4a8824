/* Tables of `shale admin`: each object of a JSON array is a row, under a list of columns. */
#pragma once
#include "table.h"

#include <jansson.h>
#include <stdbool.h>

/* Adds exactly one cell. `value` is NULL if the row lacks the field. */
typedef void cell_fn(struct table *table, const json_t *value);

struct column {
    const char *heading; /* NULL: the column is left out */
    const char *field;   /* "name" or "object.name"; NULL: `cell` gets the whole row */
    cell_fn *cell;
};

/* A missing value is shown as an empty text or as zero. */
cell_fn cell_text, cell_text_or_dash, cell_number, cell_size;
/* An array of strings; two rate limits; a field "disabled". */
cell_fn cell_names, cell_requests, cell_bandwidth, cell_state;

/* `columns` ends with a zeroed one. `rows` is an array of objects, or a single object. */
void columns_print(const struct column *columns, const json_t *rows, FILE *out);
/* One object, with a line for each column. */
void columns_print_lines(const struct column *columns, const json_t *row, FILE *out);
/* Whether an object of the array `rows` has `field`, and it is not null. */
bool any_row_sets(const json_t *rows, const char *field);
/* Whether an object of the array `rows` has `text` in `field`. */
bool any_row_has(const json_t *rows, const char *field, const char *text);
