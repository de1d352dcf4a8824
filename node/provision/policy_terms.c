/* See policy_terms.h. A set of terms is an object with them as its keys. Changes of JSON fail only
 * without memory. */
#include "policy_terms.h"

#include "base/array.h"
#include "base/mem.h"
#include "plan_grants.h"
#include "s3/statement.h"

#include <ctype.h>

/* A term is the letter of its kind and the start of a digest. It is short, because one record must
 * hold the entries of two policies. */
enum { TERM_BYTES = 12, REST = 'C' };
static const char KINDS[] = "CPAREL";

/* The lists of which any one element must match. */
static const struct list_path {
    char kind;
    const char *members[3];
} LISTS[] = {
    {'P', {"Principal", "AWS"}},
    {'P', {"Principal", "CanonicalUser"}},
    {'A', {"Action"}},
    {'R', {"Resource"}},
    {'E', {"Condition", "StringEquals", "s3:prefix"}},
    {'L', {"Condition", "StringLike", "s3:prefix"}},
};

struct term {
    char text[TERM_BYTES + 1];
};

/* --- statements --- */

static char *lower(char *text)
{
    for (char *c = text; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return text;
}

/* Conditions take true and "true" alike. */
static char *text_of_scalar(const json_t *value)
{
    return json_is_string(value) ? mem_format("%s", json_string_value(value))
                                 : json_dumps(value, JSON_ENCODE_ANY);
}

static struct term term_of(char kind, const json_t *value)
{
    AUTO_STRING owned = text_of_scalar(value);
    struct slice text = slice_of_text(kind == 'A' ? lower(owned) : owned);
    if (kind == 'P' && slice_starts_with(text, SLICE_LITERAL(STATEMENT_REMOVED_PREFIX)))
        text = slice_skip(text, strlen(STATEMENT_REMOVED_PREFIX));
    struct term term = {{kind}};
    memcpy(term.text + 1, short_digest_of(text).text, TERM_BYTES - 1);
    return term;
}

static json_t *copy_statement(const json_t *statement)
{
    json_t *copy = json_deep_copy(statement);
    json_t *principal = json_object_get(copy, "Principal");
    if (principal != NULL && !json_is_object(principal))
        (void)json_object_set_new(copy, "Principal", json_pack("{s:O}", "AWS", principal));
    return copy;
}

/* The object that has the list as its member `out_name`, if the statement has that list. */
static json_t *find_parent(json_t *statement, const struct list_path *path, const char **out_name)
{
    size_t i = 0;
    while (i + 1 < COUNT_OF(path->members) && path->members[i + 1] != NULL)
        statement = json_object_get(statement, path->members[i++]);
    *out_name = path->members[i];
    return statement;
}

/* A key "PATH=VALUE" for each scalar, so that neither order nor brackets matter. */
static void add_scalars(json_t *set, const char *path, json_t *value)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        add_scalars(set, path, json_array_get(value, i));
    for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at)) {
        AUTO_STRING inner = mem_format("%s/%s", path, json_object_iter_key(at));
        add_scalars(set, inner, json_object_iter_value(at));
    }
    if (json_is_array(value) || json_is_object(value))
        return;
    AUTO_STRING text = text_of_scalar(value);
    AUTO_STRING key = mem_format("%s=%s", path, text);
    (void)json_object_set_new(set, key, json_true());
}

static json_t *terms_of(const json_t *statement)
{
    json_t *terms = json_object();
    json_auto_t *rest = copy_statement(statement);
    for (const struct list_path *path = LISTS; path < LISTS + COUNT_OF(LISTS); path++) {
        const char *name = NULL;
        json_t *parent = find_parent(rest, path, &name);
        const json_t *list = statement_list(parent, name);
        for (size_t i = 0; i < json_array_size(list); i++)
            (void)json_object_set_new(terms, term_of(path->kind, json_array_get(list, i)).text,
                                      json_true());
        (void)json_object_del(parent, name);
    }
    (void)json_object_del(rest, "Sid");
    json_auto_t *scalars = json_object();
    add_scalars(scalars, "", rest);
    AUTO_STRING text = json_dumps(scalars, JSON_COMPACT | JSON_SORT_KEYS);
    json_auto_t *value = json_string(text);
    (void)json_object_set_new(terms, term_of(REST, value).text, json_true());
    return terms;
}

/* A copy of the statement with only these of its terms. */
static json_t *narrow(const json_t *statement, const json_t *terms)
{
    json_t *copy = copy_statement(statement);
    for (const struct list_path *path = LISTS; path < LISTS + COUNT_OF(LISTS); path++) {
        const char *name = NULL;
        json_t *parent = find_parent(copy, path, &name);
        json_t *list = statement_list(parent, name);
        for (size_t i = json_array_size(list); i > 0; i--) {
            if (json_object_get(terms, term_of(path->kind, json_array_get(list, i - 1)).text) ==
                NULL)
                (void)json_array_remove(list, i - 1);
        }
        if (json_array_size(list) == 0)
            (void)json_object_del(parent, name);
    }
    return copy;
}

/* --- sets of terms --- */

static json_t *decode(const char *entry)
{
    json_t *terms = json_object();
    for (size_t at = 0, bytes = strlen(entry); at + TERM_BYTES <= bytes; at += TERM_BYTES)
        (void)json_object_setn_new(terms, entry + at, TERM_BYTES, json_true());
    return terms;
}

static void add_entry(json_t *entries, json_t *terms)
{
    AUTO_FREE char *entry = mem_alloc_array(json_object_size(terms) + 1, TERM_BYTES);
    char *end = entry;
    for (void *at = json_object_iter(terms); at != NULL; at = json_object_iter_next(terms, at)) {
        memcpy(end, json_object_iter_key(at), TERM_BYTES);
        end += TERM_BYTES;
    }
    *end = '\0';
    statement_add(entries, entry);
}

static size_t count_kind(json_t *terms, char kind)
{
    size_t count = 0;
    for (void *at = json_object_iter(terms); at != NULL; at = json_object_iter_next(terms, at))
        count += json_object_iter_key(at)[0] == kind;
    return count;
}

/* Append to `pieces` the sets that together grant what `terms` grants and `other` does not. Each
 * kind gives at most one: its terms that `other` lacks, with the shared ones of earlier kinds. */
static void subtract_one(json_t *pieces, json_t *terms, json_t *other)
{
    json_auto_t *found = json_array();
    json_auto_t *shared = json_copy(terms);
    for (const char *kind = KINDS; *kind != '\0'; kind++) {
        json_auto_t *piece = json_copy(shared);
        for (void *at = json_object_iter(terms); at != NULL;
             at = json_object_iter_next(terms, at)) {
            const char *term = json_object_iter_key(at);
            if (term[0] == *kind)
                (void)json_object_del(json_object_get(other, term) != NULL ? piece : shared, term);
        }
        if (count_kind(shared, *kind) == 0 &&
            count_kind(terms, *kind) + count_kind(other, *kind) > 0) { /* they do not overlap */
            (void)json_array_append(pieces, terms);
            return;
        }
        if (count_kind(piece, *kind) > 0)
            (void)json_array_append(found, piece);
    }
    (void)json_array_extend(pieces, found);
}

/* An array of sets. They do not overlap, so there is at most one for each combination. */
static json_t *subtract(json_t *terms, const json_t *entries)
{
    json_t *pieces = json_pack("[O]", terms);
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_auto_t *other = decode(statement_text(entries, i));
        json_auto_t *before = pieces;
        pieces = json_array();
        for (size_t k = 0; k < json_array_size(before); k++)
            subtract_one(pieces, json_array_get(before, k), other);
    }
    return pieces;
}

/* --- policies --- */

json_t *policy_terms_of(struct slice policy)
{
    json_auto_t *document = statement_document(policy);
    const json_t *statements = json_object_get(document, "Statement");
    json_t *entries = json_array();
    for (size_t i = 0; i < json_array_size(statements); i++) {
        json_auto_t *terms = terms_of(json_array_get(statements, i));
        if (!statement_denies(json_array_get(statements, i)))
            add_entry(entries, terms);
    }
    return entries;
}

json_t *policy_terms_subtract(const json_t *entries, const json_t *others)
{
    json_t *left = json_array();
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_auto_t *terms = decode(statement_text(entries, i));
        json_auto_t *pieces = subtract(terms, others);
        for (size_t k = 0; k < json_array_size(pieces); k++)
            add_entry(left, json_array_get(pieces, k));
    }
    return left;
}

void policy_terms_withdraw(json_t *document, const void *entries)
{
    const json_t *statements = json_object_get(document, "Statement");
    json_t *left = json_array();
    for (size_t i = 0; i < json_array_size(statements); i++) {
        json_t *statement = json_array_get(statements, i);
        json_auto_t *terms = terms_of(statement); /* the effect is part of the rest */
        json_auto_t *pieces = subtract(terms, entries);
        for (size_t k = 0; k < json_array_size(pieces); k++) {
            const json_t *piece = json_array_get(pieces, k);
            json_t *part = piece == terms ? json_incref(statement) : narrow(statement, piece);
            if (k > 0) /* it must be unique */
                (void)json_object_del(part, "Sid");
            (void)json_array_append_new(left, part);
        }
    }
    (void)json_object_set_new(document, "Statement", left);
}
