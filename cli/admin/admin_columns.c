/* See admin_columns.h. */
#include "admin_columns.h"

#include "s3/json_fields.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

void cell_text(struct table *table, const json_t *value)
{
    table_add(table, "%s", json_is_string(value) ? json_string_value(value) : "");
}

void cell_text_or_dash(struct table *table, const json_t *value)
{
    table_add(table, "%s", json_string_length(value) > 0 ? json_string_value(value) : "-");
}

void cell_number(struct table *table, const json_t *value)
{
    table_add(table, "%" PRIu64, (uint64_t)json_integer_value(value));
}

void cell_size(struct table *table, const json_t *value)
{
    char size[TABLE_SIZE_BYTES];
    table_add(table, "%s", table_size((uint64_t)json_integer_value(value), size));
}

void cell_names(struct table *table, const json_t *names)
{
    AUTO_VALUE(bytes) text = {.max = TABLE_BYTES_MAX};
    for (size_t i = 0; i < json_array_size(names); i++)
        bytes_append_format(&text, "%s%s", i == 0 ? "" : " ",
                            json_string_value(json_array_get(names, i)));
    table_add(table, "%.*s", SLICE_PRINT(bytes_slice(&text)));
}

void cell_requests(struct table *table, const json_t *requests)
{
    uint64_t count = (uint64_t)json_integer_value(requests);
    if (count != 0)
        table_add(table, "%" PRIu64 "/s", count);
    else
        table_add(table, "unlimited");
}

void cell_bandwidth(struct table *table, const json_t *rate)
{
    char size[TABLE_SIZE_BYTES];
    uint64_t bytes = (uint64_t)json_integer_value(rate);
    table_add(table, "%s%s", bytes != 0 ? table_size(bytes, size) : "unlimited",
              bytes != 0 ? "/s" : "");
}

void cell_state(struct table *table, const json_t *is_disabled)
{
    table_add(table, "%s", json_is_true(is_disabled) ? "disabled" : "enabled");
}

static const json_t *value_of(const json_t *row, const char *field)
{
    if (field == NULL)
        return row;
    const char *dot = strchr(field, '.');
    return dot == NULL ? json_object_get(row, field)
                       : json_object_get(json_object_getn(row, field, dot - field), dot + 1);
}

static void add_row(struct table *table, const struct column *columns, const json_t *row)
{
    for (const struct column *column = columns; column->cell != NULL; column++) {
        if (column->heading != NULL)
            column->cell(table, value_of(row, column->field));
    }
}

void columns_print(const struct column *columns, const json_t *rows, FILE *out)
{
    AUTO_VALUE(table) table = {0};
    for (const struct column *column = columns; column->cell != NULL; column++)
        table.columns += column->heading != NULL;
    assert(table.columns <= TABLE_COLUMNS_MAX);
    for (const struct column *column = columns; column->cell != NULL; column++) {
        if (column->heading != NULL)
            table_add(&table, "%s", column->heading);
    }
    if (json_is_object(rows))
        add_row(&table, columns, rows);
    for (size_t i = 0; i < json_array_size(rows); i++)
        add_row(&table, columns, json_array_get(rows, i));
    table_print(&table, out);
}

void columns_print_lines(const struct column *columns, const json_t *row, FILE *out)
{
    AUTO_VALUE(table) table = {.columns = 2};
    for (const struct column *column = columns; column->cell != NULL; column++) {
        table_add(&table, "%s", column->heading);
        column->cell(&table, value_of(row, column->field));
    }
    table_print(&table, out);
}

bool any_row_sets(const json_t *rows, const char *field)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *value = json_object_get(json_array_get(rows, i), field);
        if (value != NULL && !json_is_null(value))
            return true;
    }
    return false;
}

bool any_row_has(const json_t *rows, const char *field, const char *text)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        if (strcmp(text_of(json_array_get(rows, i), field), text) == 0)
            return true;
    }
    return false;
}
