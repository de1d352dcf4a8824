/* Reads defaults, the environment and the arguments into a command's settings. See command.h. */
#include "command_private.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/choice.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/size.h"
#include "base/text.h"

#include <assert.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    GETOPT_OPERAND = 1, /* getopt_long's result for an operand, given a leading '-' */
    GETOPT_LONG_FLAG = 256,
    CHOICES_BYTES_MAX = 512,
    NS_PER_S = 1000000000,
};

struct parser {
    const struct command *command;
    const struct flag *flags;
    void *settings;
    struct command_line *line;
    bool help;
};

/* --- values --- */

static enum err parse_choice(struct flag_value *value)
{
    const char *choice = command_spell_choice(value->text, slice_of_text(value->flag->choices));
    if (choice != NULL) {
        value->text = choice;
        return OK;
    }
    AUTO_VALUE(bytes) expected = {.max = CHOICES_BYTES_MAX};
    for (struct slice rest = slice_of_text(value->flag->choices); rest.bytes > 0;) {
        struct slice word = command_next_word(&rest);
        if (expected.bytes > 0)
            bytes_append_text(&expected, rest.bytes > 0 ? ", " : " or ");
        bytes_append(&expected, word);
    }
    AUTO_STRING text = slice_to_text(bytes_slice(&expected));
    return flag_refuse(value, text);
}

static enum err parse_mib(const char *text, uint64_t *out_mib)
{
    uint64_t bytes = 0;
    TRY(size_parse(text, &bytes));
    *out_mib = bytes >> 20;
    return OK;
}

static enum err parse_seconds(const char *text, uint64_t *out_seconds)
{
    uint64_t ns = 0;
    TRY(duration_parse_ns(slice_of_text(text), &ns));
    *out_seconds = ns / NS_PER_S;
    return ns % NS_PER_S == 0 ? OK : ERR_INVALID;
}

/* The placeholders that name the unit of a bare number. */
static const struct unit {
    const char *placeholder, *hint;
    enum err (*parse)(const char *text, uint64_t *out_number);
} UNITS[] = {
    {"MIB", " MiB, which can be written as in 4GiB", parse_mib},
    {"SECONDS", " seconds, which can be written as in 10m", parse_seconds},
};

static enum err parse_number(const struct flag_value *value, uint64_t *out_number)
{
    const struct flag *flag = value->flag;
    const struct unit *unit = NULL;
    assert(flag->max > flag->min);
    for (size_t i = 0; i < COUNT_OF(UNITS) && flag->value != NULL; i++) {
        if (strcmp(flag->value, UNITS[i].placeholder) == 0)
            unit = &UNITS[i];
    }
    enum err err = text_parse_u64(secret_trim(slice_of_text(value->text)), UINT64_MAX, out_number);
    if (err != OK && unit != NULL)
        err = unit->parse(value->text, out_number);
    if (err == OK && *out_number >= flag->min && *out_number <= flag->max)
        return OK;
    AUTO_STRING expected =
        mem_format("%s%" PRIu64 " to %" PRIu64 "%s", unit != NULL ? "" : "an integer from ",
                   flag->min, flag->max, unit != NULL ? unit->hint : "");
    return flag_refuse(value, expected);
}

static enum err store(struct parser *parser, struct flag_value *value)
{
    const struct flag *flag = value->flag;
    void *field = (char *)parser->settings + flag->offset;
    uint64_t number = 0;
    parser->line->origins[flag - parser->flags] = value->origin;
    if (flag->choices != NULL)
        TRY(parse_choice(value));
    switch (flag->storage) {
    case FLAG_STORE_NONE:
        break;
    case FLAG_STORE_BOOL:
        *(bool *)field = true;
        break;
    case FLAG_STORE_TEXT:
        if (value->text[0] == '\0' && !flag->takes_empty)
            return flag_refuse(value, "a non-empty value");
        *(const char **)field = value->text;
        break;
    case FLAG_STORE_U32:
        assert(flag->max <= UINT32_MAX);
        TRY(parse_number(value, &number));
        *(uint32_t *)field = (uint32_t)number;
        break;
    case FLAG_STORE_U64:
        TRY(parse_number(value, &number));
        *(uint64_t *)field = number;
        break;
    }
    return flag->set != NULL ? flag->set(parser->settings, value) : OK;
}

static enum err read_defaults(struct parser *parser)
{
    for (const struct flag *flag = parser->flags; !flag_is_end(flag); flag++) {
        assert(flag - parser->flags < COMMAND_FLAGS_MAX);
        struct flag_value value = {.flag = flag, .text = flag->default_value, .source = "default"};
        if (value.text != NULL && command_takes(parser->command, flag))
            TRY(store(parser, &value));
    }
    return OK;
}

/* --- the environment --- */

const char *command_chomp(const char *text)
{
    for (size_t bytes = slice_of_text(text).bytes;
         bytes > 0 && (text[bytes - 1] == '\r' || text[bytes - 1] == '\n'); bytes--)
        ((char *)(uintptr_t)text)[bytes - 1] = '\0'; /* the environment is writable */
    return text;
}

bool command_variable_is_empty(const char *entry)
{
    const char *equals = strchr(entry, '=');
    return equals == NULL || equals[1 + strspn(equals + 1, "\r\n")] == '\0';
}

static enum err look_up(const struct flag *flag, const char *name, const char **out_text)
{
    AUTO_STRING problem = NULL;
    bool only_documents = flag->storage == FLAG_STORE_NONE && flag->set == NULL;
    if (!flag_has_file(flag) || only_documents) {
        *out_text = getenv(name);
        return OK;
    }
    if ((flag->verbatim ? secret_variable_verbatim : secret_variable)(name, out_text, &problem) !=
        OK) {
        fprintf(stderr, "shale: %s\n", problem);
        return ERR_INVALID;
    }
    const char *padding = flag->verbatim ? secret_padding(slice_of_text(*out_text)) : NULL;
    if (padding != NULL)
        command_warn("%s %s, which counts as part of the secret; it must match wherever else the "
                     "secret is set",
                     name, padding);
    return OK;
}

static void warn_if_set(const struct command *command, const struct flag *flag, const char *name)
{
    AUTO_STRING file_name = flag_has_file(flag) ? mem_format("%s_FILE", name) : NULL;
    const char *names[] = {name, file_name};
    for (size_t i = 0; i < 2 && names[i] != NULL; i++) {
        const char *text = getenv(names[i]);
        if (text != NULL && text[0] != '\0')
            command_warn("%s has no effect on %s", names[i], command->name);
    }
}

static enum err read_variable(struct parser *parser, const struct flag *flag)
{
    char buffer[COMMAND_NAME_BYTES];
    const char *names[] = {flag_variable(parser->command, flag, buffer), flag->fallback_variable};
    for (size_t i = 0; i < 2 && names[i] != NULL; i++) {
        struct flag_value value = {.flag = flag, .origin = FLAG_FROM_VARIABLE, .source = names[i]};
        if (!command_takes(parser->command, flag)) {
            warn_if_set(parser->command, flag, names[i]);
            continue;
        }
        TRY(look_up(flag, names[i], &value.text));
        if (!flag->verbatim)
            value.text = command_chomp(value.text);
        bool keeps_empty = flag->name == NULL && flag->takes_empty;
        if (value.text == NULL || (value.text[0] == '\0' && !keeps_empty))
            continue;
        if (flag->name != NULL && flag->value == NULL) {
            bool on = false;
            if (switch_parse(value.text, &on) != OK)
                return flag_refuse(&value, SWITCH_RULE);
            if (!on)
                return OK;
            value.text = NULL;
        }
        return store(parser, &value);
    }
    return OK;
}

static enum err read_environment(struct parser *parser)
{
    for (const struct flag *flag = parser->flags; !flag_is_end(flag); flag++)
        TRY(read_variable(parser, flag));
    return OK;
}

/* --- arguments --- */

static bool is_help(const char *argument)
{
    return strcmp(argument, "--help") == 0 || strcmp(argument, "-h") == 0;
}

static bool contains_help(int argc, char **argv)
{
    for (int i = 0; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (is_help(argv[i]))
            return true;
    }
    return false;
}

struct getopt_tables {
    char letters[2 * COMMAND_FLAGS_MAX + 4];
    struct option options[COMMAND_FLAGS_MAX + 2];
};

static void getopt_tables_init(struct getopt_tables *tables, const struct flag *flags)
{
    /* '-' yields operands in place, whatever POSIXLY_CORRECT says; ':' leaves errors to us. */
    *tables = (struct getopt_tables){.letters = "-:h", .options = {{.name = "help", .val = 'h'}}};
    char *letter = tables->letters + strlen(tables->letters);
    struct option *option = tables->options + 1;
    for (const struct flag *flag = flags; !flag_is_end(flag); flag++) {
        if (flag->name == NULL)
            continue;
        *option++ = (struct option){
            .name = flag->name,
            .has_arg = flag->value != NULL ? required_argument : no_argument,
            .val = GETOPT_LONG_FLAG,
        };
        if (flag->letter != 0)
            *letter++ = flag->letter;
        if (flag->letter != 0 && flag->value != NULL)
            *letter++ = ':';
    }
}

static enum err add_operand(struct parser *parser, const char *operand)
{
    struct command_line *line = parser->line;
    if (line->operand_count == COMMAND_OPERANDS_MAX)
        return command_refuse(parser->command, "too many operands");
    if (command_find_child(parser->command, operand) != NULL)
        return command_refuse(parser->command, "cannot run '%s %s': put %s before the flags",
                              parser->command->name, operand, operand);
    line->operands[line->operand_count++] = operand;
    return OK;
}

/* `result` is what getopt_long made of `argument`. The flag is looked up again by its spelling,
 * because getopt_long also accepts abbreviations, which a later flag would make ambiguous, and
 * reads -output as -o utput. */
static enum err read_flag(struct parser *parser, const char *argument, int result)
{
    const struct command *command = parser->command;
    if (is_help(argument)) {
        parser->help = true;
        return OK;
    }
    const struct flag *flag = command_find_argument(command, argument);
    if (flag == NULL)
        return command_refuse_flag(command, argument);
    AUTO_STRING source = slice_to_text(slice_of(argument, strcspn(argument, "=")));
    if (!command_takes(command, flag))
        return command_refuse(command, "cannot use %s: %s has no use for it", source,
                              command->name);
    /* An unset variable in a script leaves the next flag in the place of the value. */
    bool took_flag = flag->value != NULL && result != ':' && strchr(argument, '=') == NULL &&
                     strncmp(optarg, "--", 2) == 0 &&
                     command_find_argument(command, optarg) != NULL;
    if (result == ':' || took_flag)
        return command_refuse(command, "%s requires a value: %s %s", source, source, flag->value);
    if (result == '?')
        return command_refuse(command, "%s does not take a value", source);
    struct flag_value value = {
        .flag = flag,
        .text = flag->value != NULL ? optarg : NULL,
        .origin = FLAG_FROM_ARGUMENT,
        .source = source,
        .repeated = parser->line->origins[flag - parser->flags] == FLAG_FROM_ARGUMENT,
    };
    return store(parser, &value);
}

/* `--accept-loss false` would turn the switch on, and name a new drive. The operands of actions are
 * counted, and can be such words. */
static enum err check_after_switch(const struct command *command, const char *previous,
                                   const char *operand)
{
    bool on = false;
    const struct flag *flag = previous[0] == '-' ? command_find_argument(command, previous) : NULL;
    if (command->actions != NULL || flag == NULL || flag->value != NULL ||
        switch_parse(operand, &on) != OK)
        return OK;
    return command_refuse(command,
                          "%s does not take a value; give it alone or leave it out, and write a "
                          "directory of that name with ./ in front",
                          previous);
}

/* argv[0] is unused, as getopt_long expects. */
static enum err scan_arguments(struct parser *parser, int argc, char **argv)
{
    struct getopt_tables tables;
    getopt_tables_init(&tables, parser->flags);
    optind = 0; /* resets all of getopt's state */
    for (int at = 1;; at = optind) {
        int result = getopt_long(argc, argv, tables.letters, tables.options, NULL);
        if (result == -1)
            break;
        if (result == GETOPT_OPERAND)
            TRY(check_after_switch(parser->command, argv[at - 1], optarg));
        TRY(result == GETOPT_OPERAND ? add_operand(parser, optarg)
                                     : read_flag(parser, argv[at], result));
    }
    for (int at = optind; at < argc; at++)
        TRY(add_operand(parser, argv[at]));
    return OK;
}

static enum err read_arguments(struct parser *parser, int argc, char **argv)
{
    char program[] = "shale";
    AUTO_FREE char **shifted = mem_alloc_array((size_t)argc + 2, sizeof *shifted);
    shifted[0] = program;
    for (int i = 0; i < argc; i++)
        shifted[i + 1] = argv[i];
    return scan_arguments(parser, argc + 1, shifted);
}

/* --- the command line as a whole --- */

bool command_line_has(const struct command_line *line, const char *name)
{
    const struct flag *flag = command_find_flag(line->command, slice_of_text(name));
    assert(flag != NULL);
    return line->origins[flag - command_flags(line->command)] != FLAG_FROM_DEFAULT;
}

bool command_line_lacks(const struct command_line *line, const char *name)
{
    return !command_line_has(line, name) &&
           command_takes(line->command, command_find_flag(line->command, slice_of_text(name)));
}

enum err command_line_set(struct command_line *line, void *settings, const char *name,
                          const char *text, const char *source)
{
    assert(command_line_lacks(line, name));
    struct parser parser = {.command = line->command,
                            .flags = command_flags(line->command),
                            .settings = settings,
                            .line = line};
    struct flag_value value = {.flag = command_find_flag(line->command, slice_of_text(name)),
                               .text = text,
                               .origin = FLAG_FROM_VARIABLE,
                               .source = source};
    return store(&parser, &value);
}

static enum err check_dependencies(const struct parser *parser)
{
    const struct command_line *line = parser->line;
    for (const struct flag *flag = parser->flags; !flag_is_end(flag); flag++) {
        char buffer[COMMAND_NAME_BYTES];
        enum flag_origin origin = line->origins[flag - parser->flags];
        if (origin == FLAG_FROM_DEFAULT)
            continue;
        const char *dashes = origin == FLAG_FROM_ARGUMENT ? "--" : "";
        const char *name = origin == FLAG_FROM_ARGUMENT
                               ? flag->name
                               : flag_variable(parser->command, flag, buffer);
        if (flag->needs != NULL && !command_line_has(line, flag->needs))
            return command_refuse(parser->command, "cannot use %s%s without --%s", dashes, name,
                                  flag->needs);
        if (flag->ignored_without != NULL && !command_line_has(line, flag->ignored_without))
            command_warn("%s%s has no effect without --%s", dashes, name, flag->ignored_without);
    }
    return OK;
}

/* An action that ignored --dry-run would make the very change that the user wanted to avoid. */
static enum err check_action_flags(const struct parser *parser)
{
    const struct action *action = parser->line->action;
    for (const struct flag *flag = parser->flags; action != NULL && !flag_is_end(flag); flag++) {
        if (parser->line->origins[flag - parser->flags] != FLAG_FROM_ARGUMENT ||
            action_takes(parser->command, action, flag))
            continue;
        if (!flag->is_harmless)
            return command_refuse(parser->command, "'%s' does not take --%s",
                                  parser->line->spelling, flag->name);
        command_warn("--%s has no effect on '%s'", flag->name, parser->line->spelling);
    }
    return OK;
}

static enum err parse(struct parser *parser, int argc, char **argv)
{
    /* A bad variable must not hide the help that explains it. */
    parser->help |= (parser->command->help_overrides || argc == 1) && contains_help(argc, argv);
    if (parser->help)
        return OK;
    TRY(read_defaults(parser));
    TRY(read_environment(parser));
    TRY(read_arguments(parser, argc, argv));
    if (parser->help)
        return OK;
    TRY(command_check_operands(parser->line));
    TRY(check_action_flags(parser));
    const struct command *owner = parser->command->flags_of;
    owner = owner != NULL ? owner : parser->command;
    if (owner->derive != NULL)
        TRY(owner->derive(parser->settings, parser->line));
    return check_dependencies(parser);
}

bool command_parse(const struct command *command, int argc, char **argv, void *settings,
                   struct command_line *out_line)
{
    struct command_outline outline = command_outline(command, argc, argv);
    bool says_help = command->actions != NULL && outline.operand_count > 0 &&
                     strcmp(outline.operands[0], "help") == 0;
    struct parser parser = {.command = command,
                            .flags = command_flags(command),
                            .settings = settings,
                            .line = out_line,
                            .help = says_help};
    assert(command->usage_status != 0);
    *out_line = (struct command_line){.command = command, .status = command->usage_status};
    if (parse(&parser, argc, argv) != OK)
        return false;
    if (parser.help) {
        command_print_topic(command, outline.operands + says_help,
                            outline.operand_count - says_help, stdout);
        out_line->status = 0;
    }
    return !parser.help;
}

/* --- subcommands --- */

static void refuse_child(const struct command *command, const char *word)
{
    struct suggestion suggestion = {.typed = slice_of_text(word)};
    for (size_t i = 0; command->children[i] != NULL; i++)
        suggestion_consider(&suggestion, slice_of_text(command_word(command->children[i])));
    if (word[0] == '-' && word[1] != '\0')
        (void)command_refuse_flag(command, word); /* always ERR_INVALID */
    else
        (void)command_refuse_name(command, &suggestion); /* likewise */
}

/* A plain word is always a subcommand, so that a mistyped one is never taken for an operand. */
static bool runs_itself(const struct command *command, int argc, char **argv)
{
    if (command->main == NULL || argc == 0)
        return false;
    if (strcmp(argv[0], "--") == 0)
        return argc > 1 && strchr(argv[1], '/') != NULL;
    return argv[0][0] == '-' || strchr(argv[0], '/') != NULL;
}

int command_run(const struct command *command, int argc, char **argv)
{
    if (command->children == NULL || runs_itself(command, argc, argv))
        return command->main(argc, argv);
    if (argc > 1 && strcmp(argv[0], "--") == 0) {
        argc--;
        argv++;
    }
    if (argc == 0) {
        command_print_help(command, stderr);
        return command->usage_status;
    }
    const struct command *child = command_find_child(command, argv[0]);
    if (child != NULL)
        return command_run(child, argc - 1, argv + 1);
    struct command_outline topic = {0};
    if (strcmp(argv[0], "help") == 0) {
        int i = 1;
        for (; i < argc && (child = command_find_child(command, argv[i])) != NULL; i++)
            command = child;
        topic = command_outline(command, argc - i, argv + i);
    } else if (!contains_help(command->help_overrides ? argc : 1, argv)) {
        refuse_child(command, argv[0]);
        return command->usage_status;
    }
    command_print_topic(command, topic.operands, topic.operand_count, stdout);
    return 0;
}
