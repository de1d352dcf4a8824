/* Finds the variables that nothing reads. A misspelled one may be meant to turn on TLS or
 * encryption, so it stops the command as an unknown flag does. See command.h. */
#include "command_private.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text_list.h"
#include "spelling.h"

#include <fnmatch.h>
#include <unistd.h>

enum { NAMES_BYTES_MAX = 1 << 20 };

bool command_variable_is_service_link(const char *entry)
{
    /* The value tells a Service's SHALE_PORT from an attempt to choose the port. */
    static const char *const patterns[][2] = {
        {"*_SERVICE_@(HOST|PORT|PORT_*)", "*"},
        {"*_PORT", "@(tcp|udp|sctp)://*"},
        {"*_PORT_+([0-9])_@(TCP|UDP|SCTP)?(_PROTO|_PORT|_ADDR)", "*"},
    };
    struct slice value = slice_of_text(entry);
    AUTO_STRING name = slice_to_text(slice_take_field(&value, '='));
    AUTO_STRING start = slice_to_text(slice_first(value, strlen("sctp://")));
    for (size_t i = 0; i < COUNT_OF(patterns); i++) {
        if (fnmatch(patterns[i][0], name, FNM_EXTMATCH) == 0 &&
            fnmatch(patterns[i][1], start, FNM_EXTMATCH) == 0)
            return true;
    }
    return false;
}

static bool is_form_of(const struct flag *flag, const char *variable, const char *name)
{
    if (variable == NULL || !slice_starts_with(slice_of_text(name), slice_of_text(variable)))
        return false;
    const char *suffix = name + strlen(variable);
    return suffix[0] == '\0' || (flag->takes_suffix && suffix[0] == '_') ||
           (flag_has_file(flag) && strcmp(suffix, "_FILE") == 0);
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by the tables */
static bool is_read(const struct command *command, const char *name)
{
    for (const struct flag *flag = command_flags(command); !flag_is_end(flag); flag++) {
        char buffer[COMMAND_NAME_BYTES];
        if (is_form_of(flag, flag_variable(command, flag, buffer), name) ||
            is_form_of(flag, flag->fallback_variable, name))
            return true;
    }
    for (size_t i = 0; command->children != NULL && command->children[i] != NULL; i++) {
        if (is_read(command->children[i], name))
            return true;
    }
    return false;
}

static enum err refuse(const struct command *command, const char *prefix, struct slice name)
{
    struct suggestion suggestion = {.typed = slice_skip(name, strlen(prefix)), .is_variable = true};
    for (const struct flag *flag = command_flags(command); !flag_is_end(flag); flag++) {
        char buffer[COMMAND_NAME_BYTES];
        const char *variable = flag_variable(command, flag, buffer);
        if (variable == NULL || strncmp(variable, prefix, strlen(prefix)) != 0)
            continue;
        AUTO_STRING file_form = mem_format("%s_FILE", variable + strlen(prefix));
        suggestion_consider(&suggestion, slice_of_text(variable + strlen(prefix)));
        if (flag_has_file(flag))
            suggestion_consider(&suggestion, slice_of_text(file_form));
    }
    AUTO_STRING meant = mem_format("%s%s", prefix, suggestion.best);
    return command_refuse_variable(command, name, suggestion.best[0] != '\0' ? meant : NULL);
}

enum err command_check_variables(const struct command *command, const struct command *program,
                                 bool (*has_use)(const void *settings, const char *name),
                                 const void *settings)
{
    const char *prefix = command_variable_prefix(command);
    AUTO_VALUE(bytes) unread = {.max = NAMES_BYTES_MAX}; /* has_use may change the environment */
    for (size_t i = 0; environ != NULL && environ[i] != NULL; i++) {
        AUTO_STRING name = mem_copy(environ[i], strcspn(environ[i], "="));
        struct slice start = slice_first(secret_trim(slice_of_text(name)), strlen(prefix));
        if (edit_distance(start, slice_of_text(prefix)) == 0 &&
            !command_variable_is_empty(environ[i]) && !is_read(program, name) &&
            !command_variable_is_service_link(environ[i]))
            text_list_append(&unread, name);
    }
    TEXT_LIST_EACH (name, &unread) {
        if (!has_use(settings, name))
            return refuse(command, prefix, slice_of_text(name));
    }
    return OK;
}
