/* Selects the action of a command line and checks its operands against the synopsis. */
#include "command_private.h"

#include "base/bytes.h"
#include "base/mem.h"

#include <string.h>

enum { ALTERNATIVES_BYTES_MAX = 512 };

/* Operands are not echoed here: a surplus one may be a secret. */
static enum err check_count(const struct command *command, const char *usage, const char *operands,
                            uint32_t count)
{
    uint32_t min = 0;
    uint32_t max = 0;
    bool unlimited = false;
    for (struct slice rest = slice_of_text(operands != NULL ? operands : ""); rest.bytes > 0;) {
        struct slice word = command_next_word(&rest);
        max++;
        unlimited = unlimited || slice_find(word, '.') < word.bytes;
        if (word.data[0] != '[' && ++min > count)
            return command_refuse(command, "missing operand; usage: %s", usage);
    }
    if (count > max && !unlimited)
        return command_refuse(command, "too many operands; usage: %s", usage);
    return OK;
}

struct command_outline command_outline(const struct command *command, int argc, char **argv)
{
    struct command_outline outline = {0};
    for (int i = 0; i < argc; i++) {
        const char *word = argv[i];
        if (outline.awaits_value != NULL) {
            outline.awaits_value = NULL;
        } else if (outline.after_flags || word[0] != '-' || word[1] == '\0') {
            if (outline.operand_count < sizeof outline.operands / sizeof outline.operands[0])
                outline.operands[outline.operand_count++] = word;
        } else if (strcmp(word, "--") == 0) {
            outline.after_flags = true;
        } else {
            const struct flag *flag = command_find_argument(command, word);
            if (flag == NULL)
                continue;
            outline.has_flag[flag - command_flags(command)] = true;
            outline.awaits_value = flag->value != NULL && strchr(word, '=') == NULL ? flag : NULL;
        }
    }
    return outline;
}

static enum err refuse_first_word(const struct command *command, const char *word)
{
    struct suggestion suggestion = {.typed = slice_of_text(word)};
    for (const struct action *action = command->actions; !action_is_end(action);
         action = action_next(action)) {
        if (action->topic != NULL && strcmp(action->topic, word) == 0)
            return command_refuse(command,
                                  "'%s' is a group of commands; list them with '%s help %s'", word,
                                  command->name, word);
        if (action->name != NULL)
            suggestion_consider(&suggestion, slice_of(action->name, strcspn(action->name, " ")));
    }
    return command_refuse_name(command, &suggestion);
}

/* The first `depth` operands begin a name. A word that does not continue it is no operand. */
static enum err check_subcommand(const struct command_line *line, uint32_t depth, bool is_action)
{
    const struct command *command = line->command;
    AUTO_VALUE(bytes) next = {.max = ALTERNATIVES_BYTES_MAX};
    AUTO_VALUE(bytes) name = {.max = COMMAND_NAME_BYTES};
    for (const struct action *row = command->actions; !action_is_end(row); row = action_next(row)) {
        if (action_starts_with(row, line->operands, depth))
            command_list_word(&next, action_word(row, depth), ", ");
    }
    if (next.bytes == 0 || (is_action && line->operand_count == depth))
        return OK;
    for (uint32_t i = 0; i < depth; i++)
        command_list_word(&name, slice_of_text(line->operands[i]), " ");
    if (line->operand_count == depth)
        return command_refuse(command, "missing subcommand of '%.*s': expected one of %.*s",
                              SLICE_PRINT(bytes_slice(&name)), SLICE_PRINT(bytes_slice(&next)));
    AUTO_STRING quoted = command_quote(slice_of_text(line->operands[depth]));
    return command_refuse(command, "unknown subcommand %s of '%.*s': expected one of %.*s", quoted,
                          SLICE_PRINT(bytes_slice(&name)), SLICE_PRINT(bytes_slice(&next)));
}

/* Replace the first `depth` operands by the action's name, so that handlers know one spelling. */
static enum err spell_action(struct command_line *line, uint32_t depth)
{
    uint32_t rest = line->operand_count - depth;
    line->name_count = action_word_count(line->action);
    if (line->name_count + rest > COMMAND_OPERANDS_MAX)
        return command_refuse(line->command, "too many operands");
    memmove(line->operands + line->name_count, line->operands + depth,
            rest * sizeof line->operands[0]);
    line->operand_count = line->name_count + rest;
    int bytes = snprintf(line->name_words, sizeof line->name_words, "%s", line->action->name);
    assert(bytes < COMMAND_NAME_BYTES);
    char *words = line->name_words;
    for (uint32_t i = 0; i < line->name_count; i++)
        line->operands[i] = strsep(&words, " ");
    return OK;
}

/* Likewise for the operands that are choices. Any other word is left to the handler. */
static void spell_choices(struct command_line *line)
{
    struct slice synopsis = slice_of_text(line->action->operands);
    for (uint32_t i = line->name_count; i < line->operand_count; i++) {
        struct slice choices = command_next_word(&synopsis);
        if (slice_starts_with(choices, SLICE_LITERAL("[")))
            choices = slice_skip(slice_first(choices, slice_find(choices, ']')), 1);
        if (slice_find(choices, '|') == choices.bytes)
            choices = slice_of_text(i == line->name_count ? line->action->choices : NULL);
        const char *choice = command_spell_choice(line->operands[i], choices);
        if (choice != NULL)
            line->operands[i] = choice;
    }
}

static enum err select_action(struct command_line *line)
{
    const struct command *command = line->command;
    const struct action *row = action_find(command->refusals, line->operands, line->operand_count);
    if (row != NULL)
        return command_refuse(command, "%s", row->help);
    uint32_t depth = action_depth(command->actions, line->operands, line->operand_count);
    if (depth == 0)
        return refuse_first_word(command, line->operands[0]);
    row = action_find(command->actions, line->operands, depth);
    TRY(check_subcommand(line, depth, row != NULL && action_word_count(row) == depth));
    assert(row != NULL);
    line->action = action_resolve(command, row);
    line->spelling = row->name;
    AUTO_STRING synopsis = action_synopsis(command, row);
    AUTO_STRING usage = mem_format("%s %s", command->name, synopsis);
    TRY(check_count(command, usage, line->action->operands, line->operand_count - depth));
    TRY(spell_action(line, depth));
    spell_choices(line);
    return OK;
}

enum err command_check_operands(struct command_line *line)
{
    const struct command *command = line->command;
    if (command->actions == NULL) {
        AUTO_STRING usage = command_synopsis(command);
        if (command->operands_flag != NULL && command_line_has(line, command->operands_flag))
            return OK;
        return check_count(command, usage, command->operands, line->operand_count);
    }
    if (line->operand_count > 0)
        return select_action(line);
    command_print_help(command, stderr);
    return ERR_INVALID;
}
