/* See admin_request.h. */
#include "admin_request.h"

#include "admin_call.h"
#include "admin_json.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3/json_text.h"

#include <inttypes.h>

enum { NAME_SHOWN_BYTES_MAX = 64, CAUSE_BYTES_MAX = 1024, UNWANTED_BODY_BYTES_MAX = 4096 };

/* Released routes have both `dry-run` and `dry_run`. */
static bool is_named(struct slice given, const char *name)
{
    if (given.bytes != strlen(name))
        return false;
    for (size_t i = 0; i < given.bytes; i++) {
        if ((given.data[i] == '_' ? '-' : given.data[i]) != (name[i] == '_' ? '-' : name[i]))
            return false;
    }
    return true;
}

/* --- reading parameters --- */

struct admin_query admin_query_of(const struct exchange *exchange)
{
    struct slice target = exchange->head.target;
    struct admin_query query = {.arena = {.max = target.bytes}};
    query.is_malformed =
        s3_uri_split_query(slice_skip(target, slice_find(target, '?') + 1), &query.arena,
                           query.pairs, ADMIN_PARAMETERS_MAX, &query.count) != S3_OK;
    return query;
}

void admin_query_deinit(struct admin_query *query)
{
    bytes_deinit(&query->arena);
    for (uint32_t i = 0; i < ADMIN_PARAMETERS_MAX; i++)
        mem_free(query->qualified[i]);
}

struct slice admin_query_text(const struct admin_query *query, const char *name)
{
    for (uint32_t i = 0; i < query->count; i++) {
        if (is_named(query->pairs[i].name, name))
            return query->pairs[i].value;
    }
    return slice_of(NULL, 0);
}

bool admin_query_switch(const struct admin_query *query, const char *name)
{
    return slice_equal_text(admin_query_text(query, name), "true");
}

uint64_t admin_query_number(const struct admin_query *query, const char *name)
{
    uint64_t number = 0;
    return text_parse_u64(admin_query_text(query, name), UINT64_MAX, &number) == OK ? number : 0;
}

uint64_t admin_query_needs(const struct admin_query *query, const struct admin_route *route)
{
    uint64_t needs = 0;
    for (const struct admin_parameter *row = route->parameters; row != NULL && row->name != NULL;
         row++) {
        struct slice value = admin_query_text(query, row->name);
        if (row->type == PARAMETER_SWITCH && slice_equal_text(value, "false"))
            needs |= row->needs_if_false;
        else if (value.data != NULL)
            needs |= row->needs;
    }
    return needs;
}

/* --- checking them; each check returns false after appending the cause --- */

static void append_words(struct bytes *out, const char *const *words, const char *conjunction)
{
    for (size_t i = 0; words[i] != NULL; i++)
        bytes_append_format(out, "%s%s",
                            i == 0                 ? ""
                            : words[i + 1] != NULL ? ", "
                                                   : conjunction,
                            words[i]);
}

/* `given` must be one of `names` and not among those `seen`, which have a bit each. */
static bool check_name(const char *kind, struct slice given, const char *const *names,
                       uint64_t *seen, unsigned *out_index, struct bytes *cause)
{
    unsigned i = 0;
    while (names[i] != NULL && !is_named(given, names[i]))
        i++;
    if (names[i] != NULL && (*seen >> i & 1) == 0) {
        *seen |= UINT64_C(1) << i;
        *out_index = i;
        return true;
    }
    bytes_append_format(cause, "%s %s '", names[i] != NULL ? "repeated" : "unknown", kind);
    s3_uri_encode(cause, slice_first(given, NAME_SHOWN_BYTES_MAX), false);
    bytes_append_text(cause, names[0] != NULL ? "'; it takes " : "'; it takes none");
    append_words(cause, names, " and ");
    return false;
}

static bool check_value(const struct admin_parameter *row, struct slice value, struct bytes *cause)
{
    static const char *const switch_words[] = {"true", "false", NULL};
    const char *const *words = row->type == PARAMETER_SWITCH ? switch_words : row->words;
    uint64_t number = 0;
    bool is_valid = row->type == PARAMETER_LIST ||
                    (row->type == PARAMETER_TEXT && value.bytes > 0) ||
                    (row->type == PARAMETER_NUMBER &&
                     text_parse_u64(value, row->max, &number) == OK && number >= row->min);
    for (size_t i = 0; words != NULL && words[i] != NULL; i++)
        is_valid |= slice_equal_text(value, words[i]);
    if (is_valid)
        return true;
    bytes_append_format(cause, "invalid parameter '%s'; expected %s", row->name,
                        row->type == PARAMETER_TEXT ? "a value" : "");
    if (row->type == PARAMETER_NUMBER)
        bytes_append_format(cause, "an integer from %" PRIu64 " to %" PRIu64 "%s", row->min,
                            row->max, words != NULL ? ", or " : "");
    if (words != NULL)
        append_words(cause, words, " or ");
    return false;
}

static bool check_presence(const struct admin_parameter *rows, uint64_t seen, struct bytes *cause)
{
    const char *alternatives[ADMIN_PARAMETERS_MAX + 1] = {0};
    unsigned count = 0;
    unsigned given = 0;
    for (unsigned i = 0; rows != NULL && rows[i].name != NULL; i++) {
        if (rows[i].presence == PARAMETER_REQUIRED && (seen >> i & 1) == 0) {
            bytes_append_format(cause, "missing parameter '%s'", rows[i].name);
            return false;
        }
        if (rows[i].presence == PARAMETER_ALTERNATIVE) {
            alternatives[count++] = rows[i].name;
            given += (seen >> i & 1) != 0;
        }
    }
    if (count == 0 || given == 1)
        return true;
    bytes_append_text(cause, "specify exactly one of the parameters ");
    append_words(cause, alternatives, " and ");
    return false;
}

static bool check_query(const struct admin_route *route, const struct exchange *exchange,
                        struct bytes *cause)
{
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    const struct admin_parameter *rows = route->parameters;
    const char *names[ADMIN_PARAMETERS_MAX + 1] = {0};
    uint64_t seen = 0;
    if (query.is_malformed) {
        bytes_append_format(cause, "the query has a malformed escape or more than %d parameters",
                            ADMIN_PARAMETERS_MAX);
        return false;
    }
    for (unsigned i = 0; rows != NULL && rows[i].name != NULL; i++) {
        assert(i < ADMIN_PARAMETERS_MAX);
        names[i] = rows[i].name;
    }
    for (unsigned i = 0, row = 0; i < query.count; i++) {
        if (!check_name("parameter", query.pairs[i].name, names, &seen, &row, cause))
            return false;
        assert(rows != NULL);
        if (!check_value(&rows[row], query.pairs[i].value, cause))
            return false;
    }
    return check_presence(rows, seen, cause);
}

/* The result has the route's spelling of each name. */
static json_t *check_fields(const struct admin_route *route, struct slice body, struct bytes *cause)
{
    const char *const *names = route->fields != NULL ? route->fields : (const char *[]){NULL};
    struct json_problem problem;
    json_auto_t *given = json_text_parse_object(body, &problem);
    if (given == NULL) {
        if (route->fields != NULL)
            bytes_append_format(cause, "the request body must be a JSON object: %s", problem.text);
        else
            bytes_append_text(cause, "it takes no request body");
        return NULL;
    }
    json_auto_t *fields = json_object();
    uint64_t seen = 0;
    unsigned index = 0;
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(given, name, value)
    {
        if (!check_name("field", slice_of_text(name), names, &seen, &index, cause))
            return NULL;
        (void)json_object_set(fields, names[index], value); /* only memory can fail */
    }
    return TAKE(fields);
}

/* `curl -d dry-run=true` puts the parameter in the body. Some clients always send {}. */
static bool check_no_body(struct io *io, const struct admin_route *route, struct exchange *exchange,
                          struct bytes *cause)
{
    AUTO_VALUE(bytes) body = {.max = UNWANTED_BODY_BYTES_MAX};
    if (exchange_read_all(io, exchange, &body) != OK)
        bytes_append_text(cause, "it takes no request body");
    else if (body.bytes > 0)
        json_decref(check_fields(route, bytes_slice(&body), cause));
    return cause->bytes == 0;
}

bool admin_route_changes(const struct admin_route *route)
{
    bool changes = strcmp(route->method, "GET") != 0;
    assert(!changes || route->access == ROUTE_PRIVATE);
    assert(!changes || !route->ignores_query);
    return changes;
}

bool admin_request_check(struct io *io, const struct admin_route *route, struct exchange *exchange)
{
    AUTO_VALUE(bytes) cause = {.max = CAUSE_BYTES_MAX};
    bool ignores_body =
        admin_route_changes(route) && route->fields == NULL && !route->takes_document;
    if (route->ignores_query || (check_query(route, exchange, &cause) &&
                                 (!ignores_body || check_no_body(io, route, exchange, &cause))))
        return true;
    AUTO_STRING action = mem_format("%s %s", route->method, route->path);
    admin_respond(io, exchange,
                  admin_failure(400, action, "%.*s", SLICE_PRINT(bytes_slice(&cause))));
    return false;
}

json_t *admin_parse_fields(const struct admin_route *route, struct slice body, char **out_cause)
{
    AUTO_VALUE(bytes) cause = {.max = CAUSE_BYTES_MAX};
    json_t *fields = check_fields(route, body, &cause);
    if (fields == NULL)
        *out_cause = slice_to_text(bytes_slice(&cause));
    return fields;
}
