/* Lookups and message helpers shared by the parser and the generators. */
#pragma once
#include "base/bytes.h"
#include "base/slice.h"
#include "command.h"

/* --- command_table.c --- */

/* The command's flag table; never NULL. */
const struct flag *command_flags(const struct command *command);
/* The prefix from which the command's variables are derived, or NULL. */
const char *command_variable_prefix(const struct command *command);
/* The last word of the command's name. */
const char *command_word(const struct command *command);
/* The subcommand called `word`, or NULL. */
const struct command *command_find_child(const struct command *command, const char *word);
/* The flag with exactly this long name, or NULL. */
const struct flag *command_find_flag(const struct command *command, struct slice name);
/* The flag that "--name", "--name=value" or "-n" spells in full, or NULL. */
const struct flag *command_find_argument(const struct command *command, const char *argument);
/* Whether the row, which may be a heading, is within the command's scope. */
bool command_takes(const struct command *command, const struct flag *flag);
/* Whether the row is within the scope of the action. */
bool action_takes(const struct command *command, const struct action *action,
                  const struct flag *flag);
/* The scope of the row, or else that of its heading. */
uint32_t flag_scope(const struct command *command, const struct flag *flag);
/* The flag's variable, or NULL. A derived name is written to `buffer`. */
const char *flag_variable(const struct command *command, const struct flag *flag,
                          char buffer[COMMAND_NAME_BYTES]);
/* Whether the flag's variables have a _FILE form. */
bool flag_has_file(const struct flag *flag);
/* Whether this is the empty row that ends a flag table. */
bool flag_is_end(const struct flag *flag);
/* Whether this is the empty row that ends an action table. */
bool action_is_end(const struct action *action);
const struct action *action_next(const struct action *action);
/* The usage line without "usage: ". The caller frees it. */
char *command_synopsis(const struct command *command);
/* Remove the first word and the following space from `rest`, and return the word. */
struct slice command_next_word(struct slice *rest);
/* `text` as `choices` spells it (base/choice.h), or NULL. It lives as long as the process. */
const char *command_spell_choice(const char *text, struct slice choices);

/* --- command_actions.c --- */

/* A word of the action's name; empty beyond the last. */
struct slice action_word(const struct action *action, uint32_t index);
uint32_t action_word_count(const struct action *action);
/* Whether the action's name begins with all the words. False for a heading. */
bool action_starts_with(const struct action *action, const char *const *words, uint32_t count);
/* The row with the longest name that `words` begin with, or NULL. `table` may be NULL. */
const struct action *action_find(const struct action *table, const char *const *words,
                                 uint32_t count);
/* How many of the words begin the name of some row. */
uint32_t action_depth(const struct action *table, const char *const *words, uint32_t count);
/* The action that an alias stands for, or else the row itself. */
const struct action *action_resolve(const struct command *command, const struct action *action);
/* The name with the operands, and the description. The caller frees them. */
char *action_synopsis(const struct command *command, const struct action *action);
char *action_help(const struct action *action);
/* Append `word`, unless it is empty or in the list already. */
void command_list_word(struct bytes *list, struct slice word, const char *separator);

/* --- command_error.c --- */

/* `text` in quotes and safe to print: truncated, with control characters escaped and the
 * credentials of a URL masked. The caller frees it. */
char *command_quote(struct slice text);

/* The search for the name that the user probably meant. */
struct suggestion {
    struct slice typed;
    bool is_variable;              /* also match names that `typed` starts with */
    char best[COMMAND_NAME_BYTES]; /* empty until a candidate is close enough */
    size_t cost;
};
/* Keep `candidate` if it is close to what was typed, and closer than earlier candidates. */
void suggestion_consider(struct suggestion *suggestion, struct slice candidate);

/* Report an argument that starts with a dash and is not a flag. Returns ERR_INVALID. */
enum err command_refuse_flag(const struct command *command, const char *argument);
/* Report an unknown subcommand, with the suggestion if there is one. Returns ERR_INVALID. */
enum err command_refuse_name(const struct command *command, const struct suggestion *suggestion);

/* --- command_help.c --- */

/* Print the help of the action that `words` name, of all actions that begin with them, of a topic,
 * or else of the command. */
void command_print_topic(const struct command *command, const char *const *words, uint32_t count,
                         FILE *out);

/* --- command_operands.c --- */

/* What some arguments amount to, whether or not they are valid. */
struct command_outline {
    const struct flag *awaits_value;
    bool after_flags;                 /* "--" was given */
    bool has_flag[COMMAND_FLAGS_MAX]; /* by row */
    const char *operands[16];         /* the first ones: more than any synopsis names */
    uint32_t operand_count;           /* of those */
};
struct command_outline command_outline(const struct command *command, int argc, char **argv);

/* Select line->action and check the number of operands. ERR_INVALID after a usage error. */
enum err command_check_operands(struct command_line *line);
