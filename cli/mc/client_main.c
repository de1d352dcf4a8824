/* See client_main.h. The syntax is that of MinIO's client, which cli/command does not have: long
 * flags with one dash, switches with "=false", and several names for a command. */
#include "client.h"

#include "base/choice.h"
#include "base/log.h"
#include "base/secret_file.h"
#include "base/utf16.h"
#include "runtime/runtime.h"
#include "s3/json_text.h"
#include "table.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>

#define GLOBAL_FLAGS "config-dir= insecure quiet no-color disable-pager"
enum { LINE_BYTES_MAX = 4096 };

static const struct client_command *const TABLES[] = {
    CLIENT_ALIASES,   CLIENT_OBJECTS, CLIENT_STREAMS, CLIENT_COPIES, CLIENT_BUCKETS,
    CLIENT_ANONYMOUS, CLIENT_RULES,   CLIENT_SERVICE, CLIENT_ADMIN,  NULL};

static const char *const FLAG_SYNONYMS[][2] = {{"C", "config-dir"},
                                               {"c", "count"},
                                               {"g", "group"},
                                               {"h", "help"},
                                               {"l", "with-lock"},
                                               {"p", "ignore-existing"},
                                               {"q", "quiet"},
                                               {"r", "recursive"},
                                               {"u", "user"},
                                               {"v", "version"},
                                               {"x", "exit"},
                                               {"expiry-days", "expire-days"},
                                               {0}};
static const char *const VERB_SYNONYMS[][2] = {
    {"list", "ls"}, {"remove", "rm"}, {"create", "add"}, {0}};
static const char *const COMMAND_SYNONYMS[][2] = {{"policy", "anonymous"},
                                                  {"config host", "alias"},
                                                  {"alias add", "alias set"},
                                                  {"ilm rule", "ilm"},
                                                  {"admin user svcacct", "admin accesskey"},
                                                  {0}};

/* --- output --- */

/* Keys, names and the messages of servers must not act on the terminal or start a line. */
[[gnu::format(printf, 3, 0)]]
static void print_line(FILE *file, const char *before, const char *format, va_list arguments,
                       const char *after)
{
    char *text = NULL;
    int bytes = vasprintf(&text, format, arguments);
    assert(bytes >= 0); /* only memory can run out */
    table_blank_controls(text);
    fprintf(file, "%s%s%s\n", before, text, after);
    mem_free(text);
}

#define PRINT_LINE(file, before, format, after)                                                    \
    do {                                                                                           \
        va_list arguments;                                                                         \
        va_start(arguments, format);                                                               \
        print_line(file, before, format, arguments, after);                                        \
        va_end(arguments);                                                                         \
    } while (0)

enum err client_fail(const char *format, ...)
{
    PRINT_LINE(stderr, "mc: ", format, "");
    return ERR_INVALID;
}

enum err client_fail_errno(const char *verb, const char *path)
{
    return client_fail("cannot %s %s: %s", verb, path, strerrordesc_np(errno));
}

enum err client_unsupported(const char *format, ...)
{
    PRINT_LINE(stderr, "mc: cannot run ", format,
               ": this is not MinIO's client, and has only what 'mc --help' lists; run the real mc "
               "in a container of its own");
    return ERR_INVALID;
}

void client_print(const struct client *client, const char *format, ...)
{
    if (!client_has(client, "json"))
        PRINT_LINE(stdout, "", format, "");
}

enum err client_say(const struct client *client, const char *format, ...)
{
    if (client_has(client, "json"))
        puts("{\"status\":\"success\"}");
    else
        PRINT_LINE(stdout, "", format, "");
    return OK;
}

enum err client_show(const struct client *client, json_t *record, const char *format, ...)
{
    json_auto_t *taken = record;
    if (!client_has(client, "json")) {
        PRINT_LINE(stdout, "", format, "");
        return OK;
    }
    json_auto_t *line = json_pack("{s:s}", "status", "success");
    json_object_update(line, taken);
    json_dumpf(line, stdout, JSON_COMPACT);
    putchar('\n');
    return OK;
}

/* --- input --- */

const char *client_flag(const struct client *client, const char *name)
{
    return json_string_value(json_object_get(client->flags, name));
}

bool client_has(const struct client *client, const char *name)
{
    return client_flag(client, name) != NULL;
}

const char *client_variable(const char *name)
{
    const char *text = getenv(name);
    return text != NULL && text[0] != '\0' ? text : NULL;
}

char *client_read_line(FILE *file)
{
    char line[LINE_BYTES_MAX];
    size_t bytes = fgets(line, sizeof line, file) != NULL ? strcspn(line, "\r\n") : 0;
    return slice_to_text(secret_trim(slice_of(line, bytes)));
}

char *client_word_or_line(const struct client *client, unsigned index)
{
    return index < client->count ? mem_format("%s", client->words[index]) : client_read_line(stdin);
}

enum err client_read_file(const char *path, struct bytes *out)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    char piece[LINE_BYTES_MAX];
    if (file == NULL)
        return client_fail_errno("read", path);
    while (!out->overflow && !feof(file) && !ferror(file))
        bytes_append(out, slice_of(piece, fread(piece, 1, sizeof piece, file)));
    enum err err = ferror(file) ? client_fail_errno("read", path) : OK;
    if (file != stdin)
        (void)fclose(file); /* it was only read */
    return out->overflow ? client_fail("cannot read %s: it is too long", path) : err;
}

enum err client_read_json(const char *path, json_t **out_object)
{
    AUTO_VALUE(bytes) text = {.max = CLIENT_DOCUMENT_BYTES_MAX};
    TRY(client_read_file(path, &text));
    if (text_is_utf16(bytes_slice(&text)))
        return client_fail("cannot use '%s': it " UTF16_CAUSE, path);
    struct json_problem problem;
    json_auto_t *object = json_text_parse_object(bytes_slice(&text), &problem);
    if (object == NULL)
        return client_fail("cannot use '%s': %s", path, problem.text);
    *out_object = TAKE(object);
    return OK;
}

/* --- the command line --- */

static const char *resolve(const char *const synonyms[][2], const char *name)
{
    for (size_t i = 0; synonyms[i][0] != NULL; i++) {
        if (strcmp(synonyms[i][0], name) == 0)
            return synonyms[i][1];
    }
    return name;
}

static bool lists(const char *list, const char *name, const char *suffix)
{
    AUTO_STRING padded = mem_format(" %s ", list);
    AUTO_STRING wanted = mem_format(" %s%s ", name, suffix);
    return strstr(padded, wanted) != NULL;
}

/* The rows of all tables in turn, and then NULL. */
static const struct client_command *command_at(unsigned index)
{
    for (const struct client_command *const *table = TABLES; *table != NULL; table++) {
        for (const struct client_command *row = *table; row->name != NULL; row++) {
            if (index-- == 0)
                return row;
        }
    }
    return NULL;
}

/* Flags can precede the command, so a name means the same in all of them. */
static bool takes_value(const char *name)
{
    bool takes = lists(GLOBAL_FLAGS, name, "=");
    for (unsigned i = 0; command_at(i) != NULL; i++)
        takes |= lists(command_at(i)->flags, name, "=");
    return takes;
}

/* Empty if the word is an operand. */
static struct slice flag_name(const char *word)
{
    if (word[0] != '-')
        return slice_of(NULL, 0);
    const char *name = word + (word[1] == '-' ? 2 : 1);
    size_t bytes = isalpha((uint8_t)name[0])
                       ? 1 + strspn(name + 1, "abcdefghijklmnopqrstuvwxyz0123456789-")
                       : 0;
    return slice_of(name, name[bytes] == '\0' || name[bytes] == '=' ? bytes : 0);
}

/* A secret can begin with a dash, but any other such operand is a mistyped flag. */
static bool takes_secrets(const struct client *client)
{
    return client->count > 0 && lists("admin alias config", client->words[0], "");
}

/* Moves the operands to the front of `argv`. */
static enum err parse_flags(struct client *client, int argc, char **argv)
{
    bool has_ended = false;
    client->words = argv;
    for (int i = 0; i < argc; i++) {
        if (!has_ended && strcmp(argv[i], "--") == 0) {
            has_ended = true;
            continue;
        }
        if (has_ended || flag_name(argv[i]).bytes == 0) {
            if (!has_ended && argv[i][0] == '-' && argv[i][1] != '\0' && !takes_secrets(client))
                return client_unsupported("a command with %s", argv[i]);
            argv[client->count++] = argv[i];
            continue;
        }
        AUTO_STRING given = slice_to_text(flag_name(argv[i]));
        const char *name = resolve(FLAG_SYNONYMS, given), *equals = strchr(argv[i], '=');
        bool is_switch = !takes_value(name);
        const char *value = equals != NULL ? equals + 1 : is_switch ? "true" : argv[++i];
        if (value == NULL)
            return client_fail("cannot use --%s without a value", name);
        bool on = true;
        if (is_switch && switch_parse(value, &on) != OK)
            return client_unsupported("a command with --%s=VALUE", name);
        if (!on) {
            json_object_del(client->flags, name);
            continue;
        }
        if (json_object_set_new(client->flags, name, json_string(is_switch ? "true" : value)) != 0)
            return client_fail("cannot use --%s: its value is not UTF-8", name);
    }
    argv[client->count] = NULL;
    return OK;
}

static enum err find_command(struct client *client)
{
    AUTO_STRING name = NULL;
    for (bool is_group = true; is_group && client->count > 0; client->count--, client->words++) {
        const char *word = client->words[0];
        AUTO_STRING longer = name == NULL ? mem_format("%s", word)
                                          : mem_format("%s %s", name, resolve(VERB_SYNONYMS, word));
        mem_free(name);
        name = mem_format("%s", resolve(COMMAND_SYNONYMS, longer));
        is_group = strcmp(name, "config") == 0;
        const struct client_command *row = NULL;
        for (unsigned i = 0; (row = command_at(i)) != NULL; i++) {
            if (strcmp(row->name, name) == 0)
                client->command = row;
            is_group |=
                strncmp(row->name, name, strlen(name)) == 0 && row->name[strlen(name)] == ' ';
        }
    }
    return client->command != NULL ? OK : client_unsupported("'mc %s'", name != NULL ? name : "");
}

static enum err check_usage(const struct client *client)
{
    const struct client_command *command = client->command;
    AUTO_STRING allowed = mem_format(GLOBAL_FLAGS " %s", command->flags);
    for (void *at = json_object_iter(client->flags); at != NULL;
         at = json_object_iter_next(client->flags, at)) {
        const char *name = json_object_iter_key(at);
        if (!lists(allowed, name, "") && !lists(allowed, name, "="))
            return client_unsupported("'mc %s' with --%s", command->name, name);
    }
    if (client->count < command->operands_min || client->count > command->operands_max)
        return client_unsupported("this form of 'mc %s'", command->name);
    return OK;
}

static enum err print_help(void)
{
    for (unsigned i = 0; command_at(i) != NULL; i++) {
        printf("mc %s", command_at(i)->name);
        for (struct slice rest = slice_of_text(command_at(i)->flags); rest.bytes > 0;) {
            struct slice flag = slice_take_field(&rest, ' ');
            printf(" --%.*s", SLICE_PRINT(flag));
        }
        putchar('\n');
    }
    return OK;
}

/* --- running --- */

struct run {
    struct client *client;
    enum err result;
};

static void run_fiber(struct io *io, void *argument)
{
    struct run *run = argument;
    signal(SIGPIPE, SIG_DFL); /* as in `mc ls | head` */
    run->result = run->client->command->run(io, run->client);
    client_close(run->client);
}

static enum err parse_and_run(struct client *client, int argc, char **argv, const char *version)
{
    struct run run = {.client = client};
    struct runtime *runtime = NULL;
    TRY(parse_flags(client, argc, argv));
    if (client_has(client, "version") && client->count == 0)
        return client_show(client, NULL, "mc of shale %s", version);
    if (client_has(client, "help"))
        return print_help();
    TRY(find_command(client));
    TRY(check_usage(client));
    TRY(client_config_load(client));
    log_set_level(LOG_ERROR);
    if (runtime_new(&(struct runtime_options){.reactor_count = 1}, &runtime) != OK)
        return client_fail(
            "cannot start: out of threads, memory or file descriptors; check ulimit");
    runtime_run(runtime, run_fiber, &run);
    runtime_free(runtime);
    return run.result;
}

int client_main(int argc, char **argv, const char *version, client_root_fn *find_root)
{
    struct client client = {.flags = json_object(), .find_root = find_root};
    enum err err = parse_and_run(&client, argc, argv, version);
    if (err == OK && (fflush(stdout) != 0 || ferror(stdout)))
        err = client_fail_errno("write", "the output");
    json_decref(client.flags);
    json_decref(client.aliases);
    return err == OK ? 0 : 1;
}
