/* Command-line interface tables. Each command declares its flags, environment variables and
 * operands once. The parser, --help, usage errors, shell completion, the manual pages and
 * docs/reference/configuration.md are all derived from that declaration.
 *
 * A setting takes its default, then its variable, then its flag; the last one wins. Flags and
 * operands may be mixed, "--" ends the flags, and flags are never abbreviated.
 *
 * Texts are complete sentences without line breaks, except that "\n" separates paragraphs. Literal
 * input is enclosed in backquotes. After changing a table, run `./dev docs`. */
#pragma once
#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

enum {
    COMMAND_FLAGS_MAX = 192, /* rows of one table */
    COMMAND_OPERANDS_MAX = 1024,
    COMMAND_NAME_BYTES = 64,
};

enum flag_origin { FLAG_FROM_DEFAULT, FLAG_FROM_VARIABLE, FLAG_FROM_ARGUMENT };

/* One value on its way into the settings. */
struct flag_value {
    const struct flag *flag;
    const char *text; /* lives as long as the process; NULL for a switch */
    enum flag_origin origin;
    const char *source; /* as the user wrote it: "--zone" or "SHALE_ZONE" */
    bool repeated;      /* the flag occurred earlier on the command line */
};

enum flag_storage {
    FLAG_STORE_NONE, /* `set` stores the value, or the row only documents a variable */
    FLAG_STORE_BOOL,
    FLAG_STORE_TEXT,
    FLAG_STORE_U32,
    FLAG_STORE_U64,
};

/* One row: a flag, a variable without a flag (no `name`), or a `heading` for the rows that follow.
 * A table ends with an empty row. */
struct flag {
    const char *heading;
    const char *name; /* without dashes */
    char letter;      /* short form, or 0 */
    /* A placeholder such as "FILE"; NULL for a switch. A number of "MIB" or "SECONDS" can also be
     * given as a size or a duration. */
    const char *value;
    const char *help;
    const char *variable;          /* NULL: derived from the command's variable_prefix, if any */
    const char *fallback_variable; /* read if `variable` is unset or empty */
    const char *default_value;     /* stored by the parser as if it had been given */
    const char *default_text;      /* describes a default that is applied elsewhere */
    const char *choices;           /* the only values that are stored; see choice_parse */
    const char *needs;             /* a flag without which this one is an error */
    const char *ignored_without;   /* a flag without which this one draws a warning */
    uint64_t min, max;             /* of a number */
    /* Limits the row to commands and actions whose `scope` shares a bit with this. 0: as the
     * heading above the row, and all of them if that has none either. */
    uint32_t scope;
    /* An action outside the scope warns about the flag instead of refusing it. Only for released
     * flags that cannot alter what the action changes. */
    bool is_harmless;
    /* The value is never printed, and VARIABLE_FILE can name a file that holds it. If the row only
     * documents the variable, read it with secret_variable (base/secret_file.h). */
    bool secret;
    /* Others may know the secret or path with its padding, so that is kept. A secret gets a
     * warning. */
    bool verbatim;
    bool has_file; /* VARIABLE_FILE works as for a secret: access keys, which come with one */
    /* An empty text is stored, not refused. An empty variable counts as unset, unless this is set
     * in a row without a flag. */
    bool takes_empty;
    bool takes_suffix;         /* the command itself reads VARIABLE_NAME, for any NAME */
    enum flag_storage storage; /* this and `offset`: see FLAG_FIELD */
    size_t offset;
    /* Validate and store a value; on bad input, return flag_refuse(). */
    enum err (*set)(void *settings, const struct flag_value *value);
};

/* Store the value in `member` of the settings. The member's type selects the syntax: bool for a
 * switch, const char * for a text, uint32_t or uint64_t for a number from `min` to `max`. */
/* clang-format off */
#define FLAG_FIELD(type, member)                \
    .offset = offsetof(type, member),           \
    .storage = _Generic(((type *)NULL)->member, \
        bool: FLAG_STORE_BOOL,                  \
        const char *: FLAG_STORE_TEXT,          \
        uint32_t: FLAG_STORE_U32,               \
        uint64_t: FLAG_STORE_U64)
/* clang-format on */

/* A subcommand that shares the flags of its command, such as `user set` of `shale admin`. A table
 * ends with an empty row. */
struct action {
    const char *name;     /* one to three words; NULL in a heading row */
    const char *operands; /* as in struct command */
    const char *help;
    const void *handler; /* for the caller */
    const char *choices; /* words for the first operand; see choice_parse */
    const char *example; /* the arguments after the command's name */
    const char *same_as; /* the row has only a name, which is another spelling of this action */
    const char *heading;
    /* With a heading: its name for `help`. --help then shows only the topics and their examples. */
    const char *topic;
    uint32_t scope; /* of the flags that it takes besides those without a scope */
    /* Alone in the last row of a part: the table goes on there, with a heading. */
    const struct action *continued;
};

struct exit_status {
    int status;
    const char *meaning; /* NULL ends a table */
};

struct command_line;

struct command {
    const char *name;    /* in full: "shale meta recover" */
    const char *summary; /* a lower-case phrase */
    /* "DIR... [NAME]": brackets mark optional operands and dots repeated ones. The parser enforces
     * the count that this implies. Completion offers paths for FILE and DIR, and words in lower
     * case, as in "[on|off]", which an action gets in that spelling. NULL: none. */
    const char *operands;
    const char *operands_flag; /* with this flag, the operands may be left out; may be NULL */
    const char *description;
    const char *notes; /* printed after the flags */
    const struct flag *flags;
    const struct command *flags_of; /* takes the flags and variables of this command instead */
    /* With flags_of: takes only the rows of this scope. Any other flag is refused, and its variable
     * draws a warning, because processes share environment files and images. 0: all rows. */
    uint32_t scope;
    const char *variable_prefix; /* "SHALE_": --admin-address is also SHALE_ADMIN_ADDRESS */
    /* Runs once the user's settings are stored, and before their dependencies are checked, to
     * derive further ones with command_line_set. It comes with the flags of `flags_of`. */
    enum err (*derive)(void *settings, struct command_line *line);
    const struct action *actions;
    const struct action *refusals; /* actions that users expect in vain; `help` is the error */
    const struct exit_status *statuses;
    int usage_status; /* exit status after a usage error */
    /* --help is honoured even after a bad argument and in the place of a flag's value. */
    bool help_overrides;
    /* A NULL-terminated list of subcommands, or the function that takes the arguments after the
     * command's name and returns the exit status. A command that has both runs `main` if its first
     * argument is a flag or contains a slash. */
    const struct command *const *children;
    int (*main)(int argc, char **argv);
};

struct command_line {
    const struct command *command;
    const struct action *action;                /* NULL if the command has none */
    const char *spelling;                       /* its name or alias, as it was given */
    const char *operands[COMMAND_OPERANDS_MAX]; /* including the words that name the action */
    uint32_t operand_count;
    uint32_t name_count; /* of those words, which spell action->name even after an alias */
    char name_words[COMMAND_NAME_BYTES];         /* their storage */
    enum flag_origin origins[COMMAND_FLAGS_MAX]; /* by row */
    int status;                                  /* to exit with if command_parse returns false */
};

/* Run the command below `command` that the leading arguments name. Returns its exit status. */
int command_run(const struct command *command, int argc, char **argv);

/* Fill `settings` from defaults, the environment and the arguments after the command's name.
 * Returns false after printing the help or a usage error; the caller then exits with
 * out_line->status. Not thread-safe. */
bool command_parse(const struct command *command, int argc, char **argv, void *settings,
                   struct command_line *out_line);

/* Whether the user gave the flag `name`, as an argument or through its variable. */
bool command_line_has(const struct command_line *line, const char *name);

/* Whether the command takes the flag `name`, and the user has not given it. */
bool command_line_lacks(const struct command_line *line, const char *name);

/* Give a flag that the line lacks, as if by the variable `source`. `text` is
 * as in struct flag_value. ERR_INVALID after a usage error has been printed. */
enum err command_line_set(struct command_line *line, void *settings, const char *name,
                          const char *text, const char *source);

/* Remove the line breaks at the end of a variable's value, in place. A shell keeps those of a
 * Windows file, and Kubernetes that of a Secret. Returns `text`, which may be NULL. */
const char *command_chomp(const char *text);
/* Whether NAME=VALUE of the environment counts as unset, because that leaves no value. */
bool command_variable_is_empty(const char *entry);

/* Whether NAME=VALUE is one of the variables that Kubernetes defines for a Service. */
bool command_variable_is_service_link(const char *entry);

/* Refuse a variable that has the prefix of `command`, unless a command of `program` reads it, it is
 * empty or a service link, or `has_use` says that something else reads it. */
enum err command_check_variables(const struct command *command, const struct command *program,
                                 bool (*has_use)(const void *settings, const char *name),
                                 const void *settings);

/* Report a value that does not have the `expected` form. Returns ERR_INVALID. */
enum err flag_refuse(const struct flag_value *value, const char *expected);

/* Report an operand that does not have the `expected` form. Returns ERR_INVALID. */
enum err command_refuse_operand(const struct command *command, const char *operand,
                                const char *expected);

/* Report any other usage error, followed by a pointer to --help. Returns ERR_INVALID. */
enum err command_refuse(const struct command *command, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Report a setting that is accepted but does not do what the user probably expects. */
void command_warn(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Print the text of --help. */
void command_print_help(const struct command *command, FILE *out);

/* Print `command` and its subcommands as JSON, for the generators in packaging/. */
void command_print_json(const struct command *command, FILE *out);

/* Print the completions of the last of `words`, one per line. `words` follow the command's name.
 * After "--flag=", they are values without that prefix. Returns whether a path is accepted too. */
bool command_print_completions(const struct command *command, int count, char **words, FILE *out);
