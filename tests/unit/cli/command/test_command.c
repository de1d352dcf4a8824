/* The option parser, its messages, the generated help and completion, on small sample tables. */
#include "base/mem.h"
#include "command.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { WORDS_MAX = 16, USAGE = 7 };

struct settings {
    const char *name, *output, *mode, *cert, *key, *token, *user;
    bool force, fast;
    uint32_t count;
    uint64_t size;
};

static enum err check_token(void *settings, const struct flag_value *value)
{
    (void)settings;
    return strlen(value->text) < 8 ? flag_refuse(value, "at least 8 characters") : OK;
}

#define FIELD(member) FLAG_FIELD(struct settings, member)

static const struct flag flags[] = {
    {.name = "name",
     .value = "TEXT",
     FIELD(name),
     .takes_empty = true,
     .variable = "T_NAME",
     .fallback_variable = "OTHER_NAME",
     .help = "A name."},
    {.name = "output",
     .letter = 'o',
     .value = "FILE",
     FIELD(output),
     .default_text = "none",
     .help = "A file."},
    {.name = "force", FIELD(force), .help = "A switch."},
    {.name = "force-fast",
     FIELD(fast),
     .ignored_without = "force",
     .help = "A switch with a description that is too long for a `single` line."},
    {.name = "count",
     .value = "N",
     FIELD(count),
     .min = 1,
     .max = 64,
     .default_value = "8",
     .help = "A count."},
    {.name = "size", .value = "N", FIELD(size), .min = 1, .max = UINT64_MAX, .help = "A size."},
    {.name = "mode", .value = "MODE", FIELD(mode), .choices = "auto slow safe", .help = "A mode."},
    {.name = "cert", .value = "FILE", FIELD(cert), .needs = "key", .help = "A certificate."},
    {.name = "key", .value = "FILE-WITH-A-VERY-LONG-NAME", FIELD(key), .help = "Its key."},
    {.heading = "Environment"},
    {.variable = "T_API_TOKEN",
     FIELD(token),
     .set = check_token,
     .secret = true,
     .help = "A token."},
    {.variable = "T_USER", FIELD(user), .takes_empty = true, .help = "A user."},
    {0},
};

static const struct exit_status statuses[] = {{0, "Success."}, {USAGE, "Usage error."}, {0}};

static const struct command copy = {
    .name = "t copy",
    .operands = "FROM [TO]",
    .description = "First.\nSecond.",
    .notes = "Last.",
    .flags = flags,
    .variable_prefix = "T_",
    .statuses = statuses,
    .usage_status = USAGE,
};

static const struct action actions[] = {
    {.name = "status", .help = "Status."},
    {.name = "level", .operands = "[LEVEL]", .choices = "low high", .help = "Level."},
    {.heading = "Users"},
    {.name = "user", .help = "List."},
    {.name = "user set", .operands = "NAME [POLICY...]", .help = "Set."},
    {.name = "user remove", .operands = "NAME", .help = "Remove."},
    {.name = "key add", .operands = "USER", .help = "Add."},
    {0},
};

static const struct command admin = {
    .name = "t admin",
    .flags_of = &copy,
    .actions = actions,
    .usage_status = USAGE,
    .help_overrides = true,
};

static const struct command *const children[] = {&copy, &admin, NULL};
static const struct command root = {.name = "t", .children = children, .usage_status = USAGE};

/* Split at spaces, in place; '' stands for an empty word. */
static int split(char *text, char *out_words[WORDS_MAX])
{
    int count = 0;
    char *save = NULL;
    for (char *word = strtok_r(text, " ", &save); word != NULL; word = strtok_r(NULL, " ", &save)) {
        assert_true(count < WORDS_MAX);
        out_words[count++] = strcmp(word, "''") == 0 ? word + 2 : word;
    }
    return count;
}

static void print_settings(FILE *out, const struct settings *s, const struct command_line *line)
{
    const char *const texts[][2] = {{"name", s->name}, {"output", s->output}, {"mode", s->mode},
                                    {"cert", s->cert}, {"token", s->token},   {"user", s->user}};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        if (texts[i][1] != NULL)
            fprintf(out, "%s=%s ", texts[i][0], texts[i][1]);
    }
    if (s->size != 0)
        fprintf(out, "size=%" PRIu64 " ", s->size);
    fprintf(out, "%s%scount=%" PRIu32, s->force ? "force " : "", s->fast ? "fast " : "", s->count);
    if (line->action != NULL)
        fprintf(out, " (%s)", line->action->name);
    for (uint32_t i = 0; i < line->operand_count; i++)
        fprintf(out, " <%s>", line->operands[i]);
}

struct outcome {
    char *out, *err; /* `out` ends with the settings if the command may run */
    int status;      /* -1 if it may */
};

static void outcome_deinit(struct outcome *outcome)
{
    mem_free(outcome->out);
    mem_free(outcome->err);
}

/* `text` is written as in a shell: variables first, then the arguments. */
static struct outcome parse(const struct command *command, const char *text)
{
    struct outcome outcome = {0};
    struct settings settings = {0};
    struct command_line line;
    char *words[WORDS_MAX];
    AUTO_STRING buffer = mem_format("%s", text);
    int count = split(buffer, words);
    int first = 0;
    for (; first < count && words[first][0] >= 'A' && words[first][0] <= 'Z'; first++)
        assert_int_equal(putenv(words[first]), 0);
    size_t out_bytes = 0;
    size_t err_bytes = 0;
    FILE *real_out = stdout;
    FILE *real_err = stderr;
    stdout = open_memstream(&outcome.out, &out_bytes);
    stderr = open_memstream(&outcome.err, &err_bytes);
    bool runs = command_parse(command, count - first, words + first, &settings, &line);
    if (runs)
        print_settings(stdout, &settings, &line);
    outcome.status = runs ? -1 : line.status;
    (void)fclose(stdout);
    (void)fclose(stderr);
    stdout = real_out;
    stderr = real_err;
    for (int i = 0; i < first; i++) {
        AUTO_STRING name = mem_format("%.*s", (int)strcspn(words[i], "="), words[i]);
        assert_int_equal(unsetenv(name), 0);
    }
    return outcome;
}

struct sample {
    const struct command *command;
    const char *line;
    const char *expected;
    const char *warning;
};

static void valid_command_lines_fill_the_settings(void **state)
{
    (void)state;
    static const struct sample samples[] = {
        {&copy, "a", "count=8 <a>", NULL},
        {&copy, "--count 64 --name x a b", "name=x count=64 <a> <b>", NULL},
        {&copy, "--count=1 --name=x=y a", "name=x=y count=1 <a>", NULL},
        {&copy, "a --force b -o f", "output=f force count=8 <a> <b>", NULL},
        {&copy, "POSIXLY_CORRECT=1 a --force", "force count=8 <a>", NULL},
        {&copy, "--count 2 --count 3 a", "count=3 <a>", NULL},
        {&copy, "--size 18446744073709551615 a", "size=18446744073709551615 count=8 <a>", NULL},
        {&copy, "--force --force-fast --mode safe a", "mode=safe force fast count=8 <a>", NULL},
        /* Dashes and empty strings. */
        {&copy, "-- --force -h", "count=8 <--force> <-h>", NULL},
        {&copy, "a -- --", "count=8 <a> <-->", NULL},
        {&copy, "a --", "count=8 <a>", NULL},
        {&copy, "- ''", "count=8 <-> <>", NULL},
        {&copy, "--name=--force a", "name=--force count=8 <a>", NULL},
        {&copy, "--name --help a", "name=--help count=8 <a>", NULL},
        {&copy, "--name -- a --force", "name=-- force count=8 <a>", NULL},
        {&copy, "-o - a", "output=- count=8 <a>", NULL},
        {&copy, "--name= a", "name= count=8 <a>", NULL},
        {&copy, "--name '' a", "name= count=8 <a>", NULL},
        /* Variables. */
        {&copy, "T_COUNT=3 a", "count=3 <a>", NULL},
        {&copy, "T_COUNT=3 --count 4 a", "count=4 <a>", NULL},
        {&copy, "T_COUNT= T_FORCE= a", "count=8 <a>", NULL},
        {&copy, "T_FORCE=1 T_FORCE_FAST=true a", "force fast count=8 <a>", NULL},
        {&copy, "T_FORCE=0 a", "count=8 <a>", NULL},
        {&copy, "T_FORCE=0 --force a", "force count=8 <a>", NULL},
        {&copy, "T_NAME=x OTHER_NAME=y a", "name=x count=8 <a>", NULL},
        {&copy, "T_NAME= OTHER_NAME=y a", "name=y count=8 <a>", NULL},
        {&copy, "T_USER= T_API_TOKEN=12345678 a", "token=12345678 user= count=8 <a>", NULL},
        {&copy, "T_KEY=k --cert c a", "cert=c count=8 <a>", NULL},
        {&copy, "T_HELP=1 a", "count=8 <a>", NULL},
        {&copy, "T_FORCE=False a", "count=8 <a>", NULL},
        {&copy, "T_FORCE=off a", "count=8 <a>", NULL},
        {&copy, "T_FORCE=no --force a", "force count=8 <a>", NULL},
        {&copy, "T_FORCE=true a", "force count=8 <a>", NULL},
        /* The spellings of values. */
        {&copy, "T_FORCE=false\r T_COUNT=3\r T_NAME=x\r\n a", "name=x count=3 <a>", NULL},
        {&copy, "T_FORCE=\r T_COUNT=\r a", "count=8 <a>", NULL},
        {&copy, "T_FORCE=YES --mode SAFE a", "mode=safe force count=8 <a>", NULL},
        {&admin, "level HIGH", "count=8 (level) <level> <high>", NULL},
        /* Settings that do not do what they seem to. */
        {&copy, "--force-fast a", "fast count=8 <a>", "--force-fast has no effect without --force"},
        {&copy, "T_FORCE_FAST=1 a", "fast count=8 <a>",
         "T_FORCE_FAST has no effect without --force"},
        /* Actions. */
        {&admin, "user", "count=8 (user) <user>", NULL},
        {&admin, "T_COUNT=2 user --force set ann", "force count=2 (user set) <user> <set> <ann>",
         NULL},
        {&admin, "user set -- -h p q", "count=8 (user set) <user> <set> <-h> <p> <q>", NULL},
        {&admin, "level loud", "count=8 (level) <level> <loud>", NULL},
    };
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        const struct sample *sample = &samples[i];
        struct outcome outcome = parse(sample->command, sample->line);
        AUTO_STRING warning =
            sample->warning != NULL ? mem_format("shale: warning: %s\n", sample->warning) : NULL;
        assert_string_equal(outcome.err, warning != NULL ? warning : "");
        assert_string_equal(outcome.out, sample->expected);
        outcome_deinit(&outcome);
    }
}

static void invalid_command_lines_are_explained(void **state)
{
    (void)state;
    static const struct {
        const struct command *command;
        const char *line, *message;
    } samples[] = {
        {&copy, "--bogus a", "unknown flag '--bogus'"},
        {&copy, "--bogus --help", "unknown flag '--bogus'"},
        {&copy, "--=x a", "unknown flag '--'"},
        {&copy, "--cuont 3 a", "unknown flag '--cuont'; did you mean --count?"},
        {&copy, "--force_fast a", "unknown flag '--force_fast'; did you mean --force-fast?"},
        /* What getopt_long alone would accept. */
        {&copy, "--out f a", "unknown flag '--out'; did you mean --output?"},
        {&copy, "--out=f a", "unknown flag '--out'; did you mean --output?"},
        {&copy, "--forc a", "unknown flag '--forc'; did you mean --force?"},
        {&copy, "--help=1", "--help takes no value"},
        {&copy, "--hel", "unknown flag '--hel'; did you mean --help?"},
        {&copy, "-help", "unknown flag '-help'; did you mean --help?"},
        {&copy, "-output f a", "unknown flag '-output'; did you mean --output?"},
        {&copy, "-o=f a", "cannot attach a value to -o; use -o FILE or --output=FILE"},
        {&copy, "-1 a", "unknown flag '-1'; put -- before operands that start with a dash"},
        /* Values. */
        {&copy, "a --count", "--count requires a value: --count N"},
        {&copy, "a -o", "-o requires a value: -o FILE"},
        {&copy, "--name --force a", "--name requires a value: --name TEXT"},
        {&copy, "--force no",
         "--force does not take a value; give it alone or leave it out, and write a directory of "
         "that name with ./ in front"},
        {&copy, "--force=no a", "--force does not take a value"},
        {&copy, "--count 0 a", "cannot use --count '0': expected an integer from 1 to 64"},
        {&copy, "--count=65 a", "cannot use --count '65': expected an integer from 1 to 64"},
        {&copy, "--count -1 a", "cannot use --count '-1': expected an integer from 1 to 64"},
        {&copy, "--count 8x a", "cannot use --count '8x': expected an integer from 1 to 64"},
        {&copy, "--count= a", "cannot use --count '': expected an integer from 1 to 64"},
        {&copy, "--size 18446744073709551616 a",
         "cannot use --size '18446744073709551616': expected an integer from 1 to "
         "18446744073709551615"},
        {&copy, "T_COUNT=x a", "cannot use T_COUNT='x': expected an integer from 1 to 64"},
        {&copy, "T_FORCE=\"no\" a", "cannot use T_FORCE='\"no\"': expected on or off"},
        {&copy, "T_FORCE=none --force a", "cannot use T_FORCE='none': expected on or off"},
        {&copy, "--count 1KiB a", "cannot use --count '1KiB': expected an integer from 1 to 64"},
        {&copy, "--output= a", "cannot use --output '': expected a non-empty value"},
        {&copy, "--mode sa a", "cannot use --mode 'sa': expected auto, slow or safe"},
        {&copy, "--mode \033[2J\n a",
         "cannot use --mode '\\x1b[2J\\x0a': expected auto, slow or safe"},
        {&copy, "--cert c a", "cannot use --cert without --key"},
        {&copy, "T_CERT=c a", "cannot use T_CERT without --key"},
        /* Secrets stay out of messages. */
        {&copy, "T_API_TOKEN=hunter2 a", "cannot use T_API_TOKEN: expected at least 8 characters"},
        {&copy, "--api-token=hunter2 a",
         "unknown flag '--api-token'; set the environment variable T_API_TOKEN instead"},
        {&copy, "--password=hunter2 a", "unknown flag '--password'"},
        {&copy, "-phunter2 a", "unknown flag '-p'; put -- before operands that start with a dash"},
        {&copy, "--mode http://ann:hun@ter/2@host a",
         "cannot use --mode 'http://***@host': expected auto, slow or safe"},
        {&copy, "--mode ann:hunter2@host a",
         "cannot use --mode '***@host': expected auto, slow or safe"},
        {&admin, "key add ann hunter2", "too many operands; usage: t admin key add USER"},
        /* Operands. */
        {&copy, "--force", "missing operand; usage: t copy [FLAGS] FROM [TO]"},
        {&copy, "a b c", "too many operands; usage: t copy [FLAGS] FROM [TO]"},
        {&admin, "staus", "unknown command 'staus'; did you mean 'status'?"},
        {&admin, "''", "unknown command ''"},
        {&admin, "status x", "too many operands; usage: t admin status"},
        {&admin, "user set", "missing operand; usage: t admin user set NAME [POLICY...]"},
        {&admin, "user add ann", "unknown subcommand 'add' of 'user': expected one of set, remove"},
        {&admin, "key", "missing subcommand of 'key': expected one of add"},
    };
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        struct outcome outcome = parse(samples[i].command, samples[i].line);
        AUTO_STRING expected = mem_format("shale: %s", samples[i].message);
        assert_null(strstr(outcome.err, "hunter2"));
        outcome.err[strcspn(outcome.err, "\n")] = '\0';
        assert_string_equal(outcome.err, expected);
        assert_string_equal(outcome.out, "");
        assert_int_equal(outcome.status, USAGE);
        outcome_deinit(&outcome);
    }
}

static void a_number_with_a_unit_can_be_a_size_or_a_duration(void **state)
{
    (void)state;
    static const struct flag unit_flags[] = {
        {.name = "memory", .value = "MIB", FIELD(size), .min = 8, .max = 8192, .help = "Memory."},
        {.name = "delay", .value = "SECONDS", FIELD(count), .max = 3600, .help = "Delay."},
        {0},
    };
    static const struct command units = {.name = "t", .flags = unit_flags, .usage_status = USAGE};
    static const char *const samples[][2] = {
        {"--memory 512 --delay 90", "size=512 count=90"},
        {"--memory 4GiB --delay 10m", "size=4096 count=600"},
        {"--memory 1.5gi --delay 1H", "size=1536 count=3600"},
        {"--memory 1GB --delay 0s", "size=953 count=0"},
        {"--memory 512KiB", ""},
        {"--memory 9GiB", ""},
        {"--memory 16777216", ""},
        {"--memory 10s", ""},
        {"--delay 1500ms", ""},
        {"--delay 2h", ""},
        {"--delay 1GiB", ""},
    };
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        struct outcome outcome = parse(&units, samples[i][0]);
        assert_string_equal(outcome.out, samples[i][1]);
        assert_int_equal(outcome.status, samples[i][1][0] != '\0' ? -1 : USAGE);
        outcome_deinit(&outcome);
    }
}

static void long_input_is_truncated_in_messages(void **state)
{
    (void)state;
    static const char *const starts[] = {"--", "--count=", "-", "a"};
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        AUTO_STRING line = mem_format("%s%0100000d", starts[i], 99);
        struct outcome outcome = parse(&admin, line);
        assert_int_equal(outcome.status, USAGE);
        assert_in_range(strlen(outcome.err), 1, 400);
        outcome_deinit(&outcome);
    }
}

static void help_is_generated_from_the_table(void **state)
{
    (void)state;
    static const char expected[] =
        "usage: t copy [FLAGS] FROM [TO]\n"
        "\nFirst.\n"
        "\nSecond.\n"
        "\nFlags:\n"
        "  --name TEXT                 A name. Default: $T_NAME, else $OTHER_NAME.\n"
        "  -o, --output FILE           A file. Default: none.\n"
        "  --force                     A switch.\n"
        "  --force-fast                A switch with a description that is too long for a\n"
        "                              'single' line.\n"
        "  --count N                   A count. Range: 1 to 64. Default: 8.\n"
        "  --size N                    A size.\n"
        "  --mode MODE                 A mode.\n"
        "  --cert FILE                 A certificate.\n"
        "  --key FILE-WITH-A-VERY-LONG-NAME\n"
        "                              Its key.\n"
        "\nEnvironment:\n"
        "  T_API_TOKEN                 A token. T_API_TOKEN_FILE reads it from a file.\n"
        "  T_USER                      A user.\n"
        "\nLast.\n"
        "\nExit status:\n"
        "  0   Success.\n"
        "  7   Usage error.\n";
    static const char *const lines[] = {"--help", "-h", "a b c --help", "T_COUNT=x --help"};
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        struct outcome outcome = parse(&copy, lines[i]);
        assert_string_equal(outcome.out, expected);
        assert_string_equal(outcome.err, "");
        assert_int_equal(outcome.status, 0);
        outcome_deinit(&outcome);
    }
    struct outcome outcome = parse(&admin, "--bogus --name --help");
    assert_non_null(strstr(outcome.out, "\nUsers:\n  user                        List.\n"));
    assert_int_equal(outcome.status, 0);
    outcome_deinit(&outcome);
}

static void an_action_has_only_the_flags_of_its_scope(void **state)
{
    (void)state;
    static const struct flag scoped_flags[] = {
        {.name = "name", .value = "TEXT", FIELD(name), .help = "Common."},
        {.name = "force", FIELD(force), .scope = 1, .help = "Scoped."},
        {.name = "fast", FIELD(fast), .scope = 2, .is_harmless = true, .help = "Harmless."},
        {0},
    };
    static const struct action scoped_actions[] = {
        {.name = "user", .scope = 2, .help = "List."},
        {.name = "user remove", .operands = "NAME", .scope = 1, .help = "Remove."},
        {.name = "status", .help = "Status."},
        {0},
    };
    static const struct command scoped = {.name = "t",
                                          .flags = scoped_flags,
                                          .actions = scoped_actions,
                                          .usage_status = USAGE,
                                          .help_overrides = true};
    static const char of_remove[] = "usage: t user remove NAME [FLAGS]\n\nRemove.\n\nFlags:\n"
                                    "  --name TEXT                 Common.\n"
                                    "  --force                     Scoped.\n";
    static const char of_user[] = "usage: t user [COMMAND] [ARGUMENT...] [FLAGS]\n\nCommands:\n"
                                  "  user                        List.\n"
                                  "  user remove NAME            Remove.\n\nFlags:\n"
                                  "  --name TEXT                 Common.\n"
                                  "  --force                     Scoped.\n"
                                  "  --fast                      Harmless.\n";
    static const char *const samples[][3] = {
        {"user remove --help", of_remove, ""},
        {"--name status user remove ann -h", of_remove, ""},
        {"help user remove", of_remove, ""},
        {"user --help", of_user, ""},
        {"help user", of_user, ""},
        {"status --force", "",
         "shale: 'status' does not take --force\nRun 't --help' for usage.\n"},
        {"user remove help --force", "force count=0 (user remove) <user> <remove> <help>", ""},
        {"status --fast", "fast count=0 (status) <status>",
         "shale: warning: --fast has no effect on 'status'\n"},
    };
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        struct outcome outcome = parse(&scoped, samples[i][0]);
        assert_string_equal(outcome.out, samples[i][1]);
        assert_string_equal(outcome.err, samples[i][2]);
        outcome_deinit(&outcome);
    }
}

static void completion_follows_the_tables(void **state)
{
    (void)state;
    static const char *const samples[][2] = {
        {"''", "copy\nadmin\n"},
        {"ad", "admin\n"},
        {"bogus ''", ""},
        {"copy --fo", "--force\n--force-fast\n"},
        {"copy a --h", "--help\n"},
        {"copy --mode s", "slow\nsafe\n"},
        {"copy --mode=a", "auto\n"},
        {"copy -o --f", ""},
        {"copy -- --f", ""},
        {"copy ''", ""},
        {"admin ''", "status\nlevel\nuser\nkey\n"},
        {"admin --name user --force --count=3 s", "status\n"},
        {"admin user ''", "set\nremove\n"},
        {"admin user set ''", ""},
        {"admin level h", "high\n"},
    };
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        char *words[WORDS_MAX];
        AUTO_STRING line = mem_format("%s", samples[i][0]);
        AUTO_STRING text = NULL;
        size_t bytes = 0;
        FILE *out = open_memstream(&text, &bytes);
        int count = split(line, words);
        command_print_completions(&root, count, words, out);
        assert_int_equal(fclose(out), 0);
        assert_string_equal(text, samples[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(valid_command_lines_fill_the_settings),
        cmocka_unit_test(invalid_command_lines_are_explained),
        cmocka_unit_test(a_number_with_a_unit_can_be_a_size_or_a_duration),
        cmocka_unit_test(long_input_is_truncated_in_messages),
        cmocka_unit_test(help_is_generated_from_the_table),
        cmocka_unit_test(an_action_has_only_the_flags_of_its_scope),
        cmocka_unit_test(completion_follows_the_tables),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
