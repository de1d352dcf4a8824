/* See admin_json.h. */
#include "admin_json.h"

#include "base/bytes.h"
#include "s3/date.h"

enum err admin_read_body(struct io *io, struct exchange *exchange, struct bytes *out)
{
    uint8_t piece[4096];
    size_t got = 0;
    do {
        TRY(exchange_read(io, exchange, piece, sizeof piece, &got));
        bytes_append(out, slice_of(piece, got));
    } while (got > 0 && !out->overflow);
    return out->overflow ? ERR_LIMIT : OK;
}

static int append_json(const char *text, size_t bytes, void *argument)
{
    bytes_append(argument, slice_of(text, bytes));
    return 0;
}

void admin_respond_json(struct io *io, struct exchange *exchange, unsigned status, json_t *body)
{
    AUTO_VALUE(bytes) text = {.max = EXCHANGE_BODY_BYTES_MAX};
    if (json_dump_callback(body, append_json, &text, JSON_INDENT(2)) != 0 || text.overflow)
        status = 500;
    bytes_append_text(&text, "\n");
    json_decref(body);
    exchange_header_text(exchange, "Content-Type", "application/json");
    exchange_header_text(exchange, "Cache-Control", "no-store");
    /* A client that left is not told. */
    (void)exchange_respond(io, exchange, status, bytes_slice(&text));
}

void admin_respond_error(struct io *io, struct exchange *exchange, unsigned status,
                         const char *message)
{
    admin_respond_json(io, exchange, status, json_pack("{s:o}", "error", admin_json_text(message)));
}

bool admin_refuse_query(struct io *io, struct exchange *exchange)
{
    bool has_query = slice_find(exchange->head.target, '?') + 1 < exchange->head.target.bytes;
    if (has_query)
        admin_respond_error(io, exchange, 400, "this request takes no parameters");
    return has_query;
}

json_t *admin_json_text(const char *text)
{
    json_t *string = json_string(text);
    return string != NULL ? string : json_string("(not UTF-8)");
}

json_t *admin_json_number(uint64_t number)
{
    return json_integer((json_int_t)number);
}

size_t admin_json_index(const json_t *array, struct slice text)
{
    size_t index = 0;
    while (index < json_array_size(array) &&
           !slice_equal_text(text, json_string_value(json_array_get(array, index))))
        index++;
    return index;
}

json_t *admin_json_time(uint64_t ms)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(ms, text);
    return json_string(text);
}
