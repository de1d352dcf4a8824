/* Patterns of policies. */
#include "policy_private.h"
#include <ctype.h>

/* Stand for the two characters themselves in a pattern that was filled in. No text of a policy has
 * these bytes: it is UTF-8. */
enum { LITERAL_STAR = 0xfe, LITERAL_QUESTION = 0xff };

static bool same(uint8_t pattern, uint8_t text, bool letter_case)
{
    if (pattern == LITERAL_STAR)
        return text == '*';
    if (pattern == LITERAL_QUESTION)
        return text == '?';
    return letter_case ? pattern == text : tolower(pattern) == tolower(text);
}

/* Behind the character at `at`, which may have several bytes. */
static size_t behind(struct slice text, size_t at)
{
    for (at++; at < text.bytes && (text.data[at] & 0xc0) == 0x80;)
        at++;
    return at;
}

/* After a failure only the last star takes more: what an earlier one would take, it can too. */
bool policy_matches(struct slice pattern, struct slice text, bool letter_case)
{
    size_t p = 0;
    size_t t = 0;
    size_t star = SIZE_MAX;
    size_t star_text = 0;
    while (t < text.bytes) {
        if (p < pattern.bytes && pattern.data[p] == '*') {
            star = p++;
            star_text = t;
        } else if (p < pattern.bytes && pattern.data[p] == '?') {
            p++;
            t = behind(text, t);
        } else if (p < pattern.bytes && same(pattern.data[p], text.data[t], letter_case)) {
            p++;
            t++;
        } else if (star != SIZE_MAX) {
            p = star + 1;
            t = ++star_text;
        } else {
            return false;
        }
    }
    while (p < pattern.bytes && pattern.data[p] == '*')
        p++;
    return p == pattern.bytes;
}

bool policy_matches_extension(struct slice pattern, struct slice start)
{
    for (size_t i = 0; i < start.bytes && i < pattern.bytes; i++) {
        if (pattern.data[i] == '*')
            return true;
        if (pattern.data[i] != '?' && !same(pattern.data[i], start.data[i], true))
            return false;
    }
    return pattern.bytes > start.bytes;
}

static void append_literal(struct bytes *out, struct slice text)
{
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t c = text.data[i];
        bytes_append_byte(out, c == '*' ? LITERAL_STAR : c == '?' ? LITERAL_QUESTION : c);
    }
}

struct slice policy_key_normalize(struct slice name, char out[POLICY_KEY_BYTES_MAX])
{
    size_t slash = slice_find(name, '/');
    if (name.bytes > POLICY_KEY_BYTES_MAX)
        return slice_of(out, 0);
    for (size_t i = 0; i < name.bytes; i++)
        out[i] = (char)(i < slash ? tolower(name.data[i]) : name.data[i]);
    return slice_of(out, name.bytes);
}

static bool is_escape(struct slice variable)
{
    return variable.bytes == 1 && strchr("*?$", variable.data[0]) != NULL;
}

/* KEY, or KEY, 'DEFAULT'. Returns the key; out_default->data is NULL without a default. */
static struct slice split_variable(struct slice variable, struct slice *out_default)
{
    size_t comma = slice_find(variable, ',');
    struct slice quoted = slice_trim(slice_skip(variable, comma + 1));
    *out_default = slice_of(NULL, 0);
    if (quoted.bytes < 2 || quoted.data[0] != '\'' || quoted.data[quoted.bytes - 1] != '\'')
        return slice_trim(variable);
    *out_default = slice_of(quoted.data + 1, quoted.bytes - 2);
    return slice_trim(slice_first(variable, comma));
}

static bool fill_in(struct slice variable, const struct s3_policy_question *question,
                    struct bytes *out)
{
    char lower[POLICY_KEY_BYTES_MAX];
    struct slice value;
    struct slice fallback;
    if (is_escape(variable)) {
        append_literal(out, variable);
        return true;
    }
    struct slice key = policy_key_normalize(split_variable(variable, &fallback), lower);
    bool has_value = key.bytes > 0 && question->value(question->context, key, 0, &value);
    if (!has_value && fallback.data == NULL)
        return false;
    append_literal(out, has_value ? value : fallback);
    return true;
}

/* Remove everything up to the end of the next ${VARIABLE} from *rest. False: there is none. */
static bool take_variable(struct slice *rest, struct slice *out_variable)
{
    while (rest->bytes > 0 && !slice_starts_with(*rest, SLICE_LITERAL("${")))
        *rest = slice_skip(*rest, 1);
    size_t end = slice_find(*rest, '}');
    if (end == rest->bytes)
        return false;
    *out_variable = slice_of(rest->data + 2, end - 2);
    *rest = slice_skip(*rest, end + 1);
    return true;
}

void policy_variables_check(struct policy_parser *parser, struct slice pattern)
{
    struct slice variable;
    struct slice fallback;
    while (parser->policy->has_variables && take_variable(&pattern, &variable)) {
        const struct s3_policy_key *key = s3_policy_key_find(split_variable(variable, &fallback));
        parser->policy->needs_claims |= key != NULL && key->source == S3_KEY_CLAIM;
        if (key == NULL && !is_escape(variable))
            policy_note_ineffective(parser, "Policy has an unknown variable",
                                    slice_of(variable.data - 2, variable.bytes + 3));
    }
}

/* People can edit some of their claims. An empty one would widen a prefix, and MinIO takes a star
 * for a wildcard. Of several values, none is the first for certain. */
static bool is_uncertain(struct slice name, const struct s3_policy_question *question)
{
    const struct s3_policy_key *key = s3_policy_key_find(name);
    struct slice value;
    if (key == NULL || key->source != S3_KEY_CLAIM)
        return false;
    name = slice_of_text(key->name);
    if (question->is_unknown(question->caller, name) ||
        question->value(question->context, name, 1, &value))
        return true;
    return question->value(question->context, name, 0, &value) &&
           (value.bytes == 0 || slice_find(value, '*') < value.bytes ||
            slice_find(value, '?') < value.bytes);
}

bool policy_is_uncertain(struct slice pattern, const struct s3_policy_question *question)
{
    struct slice variable;
    struct slice fallback;
    while (question->is_unknown != NULL && take_variable(&pattern, &variable))
        if (is_uncertain(split_variable(variable, &fallback), question))
            return true;
    return false;
}

bool policy_has_open_variable(struct slice pattern, const struct s3_policy_question *question)
{
    char lower[POLICY_KEY_BYTES_MAX];
    struct slice variable;
    struct slice unused;
    while (take_variable(&pattern, &variable)) {
        struct slice key = policy_key_normalize(split_variable(variable, &unused), lower);
        if (key.bytes > 0 && policy_value_is_open(key, question, &unused))
            return true;
    }
    return false;
}

bool policy_expand(struct slice pattern, struct policy_reading reading,
                   const struct s3_policy_question *question, struct bytes *out)
{
    for (size_t i = 0; i < pattern.bytes; i++) {
        struct slice rest = slice_skip(pattern, i);
        size_t end = slice_find(rest, '}');
        if (reading.variables && slice_starts_with(rest, SLICE_LITERAL("${")) && end < rest.bytes) {
            if (!fill_in(slice_of(rest.data + 2, end - 2), question, out))
                return false;
            i += end;
        } else if (reading.wildcards) {
            bytes_append_byte(out, rest.data[0]);
        } else {
            append_literal(out, slice_first(rest, 1));
        }
    }
    return !out->overflow;
}
