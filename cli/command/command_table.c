/* Lookups in the command tables. See command_private.h. */
#include "command_private.h"

#include "base/array.h"
#include "base/choice.h"
#include "base/mem.h"

#include <assert.h>
#include <ctype.h>
#include <string.h>

static const struct command *flag_owner(const struct command *command)
{
    return command->flags_of != NULL ? command->flags_of : command;
}

const struct flag *command_flags(const struct command *command)
{
    static const struct flag none[] = {{0}};
    const struct flag *flags = flag_owner(command)->flags;
    return flags != NULL ? flags : none;
}

const char *command_variable_prefix(const struct command *command)
{
    return flag_owner(command)->variable_prefix;
}

const char *command_word(const struct command *command)
{
    const char *space = strrchr(command->name, ' ');
    return space != NULL ? space + 1 : command->name;
}

const struct command *command_find_child(const struct command *command, const char *word)
{
    for (size_t i = 0; command->children != NULL && command->children[i] != NULL; i++) {
        if (strcmp(command_word(command->children[i]), word) == 0)
            return command->children[i];
    }
    return NULL;
}

const struct flag *command_find_flag(const struct command *command, struct slice name)
{
    for (const struct flag *flag = command_flags(command); !flag_is_end(flag); flag++) {
        if (flag->name != NULL && slice_equal_text(name, flag->name))
            return flag;
    }
    return NULL;
}

const struct flag *command_find_argument(const struct command *command, const char *argument)
{
    if (strncmp(argument, "--", 2) == 0)
        return command_find_flag(command, slice_of(argument + 2, strcspn(argument + 2, "=")));
    if (argument[0] != '-' || strlen(argument) != 2)
        return NULL;
    for (const struct flag *flag = command_flags(command); !flag_is_end(flag); flag++) {
        if (flag->letter == argument[1])
            return flag;
    }
    return NULL;
}

uint32_t flag_scope(const struct command *command, const struct flag *flag)
{
    const struct flag *first = command_flags(command);
    const struct flag *heading = flag;
    while (heading->heading == NULL && heading > first)
        heading--;
    return flag->scope == 0 && heading->heading != NULL ? heading->scope : flag->scope;
}

bool action_takes(const struct command *command, const struct action *action,
                  const struct flag *flag)
{
    uint32_t scope = flag_scope(command, flag);
    return scope == 0 || (scope & action->scope) != 0;
}

bool command_takes(const struct command *command, const struct flag *flag)
{
    uint32_t scope = flag_scope(command, flag);
    return command->scope == 0 || scope == 0 || (scope & command->scope) != 0;
}

const char *flag_variable(const struct command *command, const struct flag *flag,
                          char buffer[COMMAND_NAME_BYTES])
{
    const char *prefix = command_variable_prefix(command);
    if (flag->variable != NULL || flag->name == NULL || prefix == NULL)
        return flag->variable;
    int bytes = snprintf(buffer, COMMAND_NAME_BYTES, "%s%s", prefix, flag->name);
    assert(bytes < COMMAND_NAME_BYTES);
    for (char *c = buffer; *c != '\0'; c++)
        *c = *c == '-' ? '_' : (char)toupper((unsigned char)*c);
    return buffer;
}

bool flag_has_file(const struct flag *flag)
{
    return flag->variable != NULL && (flag->secret || flag->has_file);
}

bool flag_is_end(const struct flag *flag)
{
    return flag->name == NULL && flag->variable == NULL && flag->heading == NULL;
}

bool action_is_end(const struct action *action)
{
    return action->name == NULL && action->heading == NULL;
}

char *command_synopsis(const struct command *command)
{
    if (command->children != NULL && command->main != NULL)
        return mem_format("%s COMMAND [ARGUMENT...] | [FLAGS] %s", command->name,
                          command->operands);
    if (command->children != NULL)
        return mem_format("%s COMMAND [ARGUMENT...]", command->name);
    if (command->actions != NULL)
        return mem_format("%s [FLAGS] COMMAND [ARGUMENT...]", command->name);
    if (command->operands == NULL)
        return mem_format("%s [FLAGS]", command->name);
    return mem_format("%s [FLAGS] %s", command->name, command->operands);
}

struct slice command_next_word(struct slice *rest)
{
    struct slice word = slice_first(*rest, slice_find(*rest, ' '));
    *rest = slice_skip(*rest, word.bytes + 1);
    return word;
}

const char *command_spell_choice(const char *text, struct slice choices)
{
    /* The tables have no terminated copy of a single choice. */
    static char words[COMMAND_FLAGS_MAX][COMMAND_NAME_BYTES];
    struct slice choice;
    if (choice_parse(text, choices, &choice) != OK)
        return NULL;
    size_t i = 0;
    for (; words[i][0] != '\0' && !slice_equal_text(choice, words[i]); i++)
        assert(i + 1 < COUNT_OF(words));
    assert(choice.bytes < COMMAND_NAME_BYTES);
    return memcpy(words[i], choice.data, choice.bytes);
}
