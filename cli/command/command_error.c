/* Usage errors, and suggestions for mistyped names. See command.h and command_private.h. */
#include "command_private.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "spelling.h"

#include <ctype.h>
#include <stdarg.h>
#include <string.h>

enum { QUOTED_BYTES_MAX = 256 };

char *command_quote(struct slice text)
{
    AUTO_VALUE(bytes) out = {.max = 4 * QUOTED_BYTES_MAX + 16};
    const uint8_t *scheme = text.bytes == 0 ? NULL : memmem(text.data, text.bytes, "://", 3);
    size_t user = scheme == NULL ? 0 : (size_t)(scheme - text.data) + 3;
    const uint8_t *at = text.bytes == 0 ? NULL : memrchr(text.data + user, '@', text.bytes - user);
    bool masks = at != NULL && (scheme != NULL || text.data + slice_find(text, ':') < at);
    size_t i = 0;
    for (; i < text.bytes && out.bytes < QUOTED_BYTES_MAX; i++) {
        if (masks && i == user) {
            bytes_append_text(&out, "***");
            i = (size_t)(at - text.data);
        }
        if (iscntrl(text.data[i]))
            bytes_append_format(&out, "\\x%02x", text.data[i]);
        else
            bytes_append_byte(&out, text.data[i]);
    }
    if (out.bytes == 0)
        return mem_format("''");
    return mem_format("'%.*s%s'", SLICE_PRINT(bytes_slice(&out)), i < text.bytes ? "..." : "");
}

/* --- suggestions --- */

void suggestion_consider(struct suggestion *suggestion, struct slice candidate)
{
    struct slice typed = suggestion->typed;
    if (typed.bytes < 2 || typed.bytes >= COMMAND_NAME_BYTES ||
        candidate.bytes >= COMMAND_NAME_BYTES)
        return;
    size_t cost = edit_distance(typed, candidate);
    bool extends = suggestion->is_variable && slice_starts_with(typed, candidate);
    if (!extends && !slice_starts_with(candidate, typed) && cost > (typed.bytes <= 4 ? 1U : 2U))
        return;
    if (suggestion->best[0] != '\0' && suggestion->cost <= cost)
        return;
    (void)snprintf(suggestion->best, sizeof suggestion->best, "%.*s", SLICE_PRINT(candidate));
    suggestion->cost = cost;
}

/* --- errors --- */

enum err command_refuse(const struct command *command, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fputs("shale: ", stderr);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, "\nRun '%s --help' for usage.\n", command->name);
    return ERR_INVALID;
}

void command_warn(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fputs("shale: warning: ", stderr);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
}

enum err flag_refuse(const struct flag_value *value, const char *expected)
{
    if (value->flag->secret) {
        fprintf(stderr, "shale: cannot use %s: expected %s\n", value->source, expected);
        return ERR_INVALID;
    }
    AUTO_STRING quoted = command_quote(slice_of_text(value->text));
    fprintf(stderr, "shale: cannot use %s%s%s: expected %s\n", value->source,
            value->origin == FLAG_FROM_VARIABLE ? "=" : " ", quoted, expected);
    return ERR_INVALID;
}

enum err command_refuse_operand(const struct command *command, const char *operand,
                                const char *expected)
{
    AUTO_STRING quoted = command_quote(slice_of_text(operand));
    return command_refuse(command, "cannot use %s: expected %s", quoted, expected);
}

/* The flagless variable that `name` would be the flag of: root-password is SHALE_ROOT_PASSWORD. */
static const char *variable_like(const struct command *command, struct slice name)
{
    for (const struct flag *flag = command_flags(command); !flag_is_end(flag); flag++) {
        const char *suffix = flag->variable == NULL ? NULL : strchr(flag->variable, '_');
        if (flag->name != NULL || suffix == NULL || name.bytes >= COMMAND_NAME_BYTES)
            continue;
        if (edit_distance(name, slice_of_text(suffix + 1)) == 0)
            return flag->variable;
    }
    return NULL;
}

enum err command_refuse_flag(const struct command *command, const char *argument)
{
    size_t dashes = argument[1] == '-' ? 2 : 1;
    struct slice name = slice_of(argument + dashes, strcspn(argument + dashes, "="));
    struct suggestion suggestion = {.typed = name};
    for (const struct flag *flag = command_flags(command); !flag_is_end(flag); flag++) {
        if (flag->name != NULL)
            suggestion_consider(&suggestion, slice_of_text(flag->name));
    }
    suggestion_consider(&suggestion, SLICE_LITERAL("help"));
    /* A value may be a secret, so it is left out, also in the form -pVALUE. */
    bool letter_only = dashes == 1 && suggestion.best[0] == '\0' && name.bytes > 1;
    AUTO_STRING quoted = command_quote(slice_of(argument, letter_only ? 2 : dashes + name.bytes));
    const char *variable = variable_like(command, name);
    if (variable != NULL)
        return command_refuse(command, "unknown flag %s; set the environment variable %s instead",
                              quoted, variable);
    if (dashes == 2 && name.bytes > 0 && strchr(argument, '=') != NULL &&
        slice_equal_text(name, suggestion.best))
        return command_refuse(command, "--%s takes no value", suggestion.best);
    if (suggestion.best[0] != '\0')
        return command_refuse(command, "unknown flag %s; did you mean --%s?", quoted,
                              suggestion.best);
    if (dashes == 2 || command->children != NULL)
        return command_refuse(command, "unknown flag %s", quoted);
    const struct flag *flag = command_find_argument(command, (char[]){'-', argument[1], '\0'});
    if (flag != NULL && flag->value != NULL)
        return command_refuse(command, "cannot attach a value to -%c; use -%c %s or --%s=%s",
                              flag->letter, flag->letter, flag->value, flag->name, flag->value);
    return command_refuse(command, "unknown flag %s; put -- before operands that start with a dash",
                          quoted);
}

enum err command_refuse_name(const struct command *command, const struct suggestion *suggestion)
{
    AUTO_STRING quoted = command_quote(suggestion->typed);
    if (suggestion->best[0] == '\0')
        return command_refuse(command, "unknown command %s", quoted);
    return command_refuse(command, "unknown command %s; did you mean '%s'?", quoted,
                          suggestion->best);
}
