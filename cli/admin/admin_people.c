/* Commands of `shale admin` about users, groups, keys and policies. */
#include "admin_handlers.h"

#include "admin_columns.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/utf16.h"
#include "s3/date.h"
#include "s3/json_fields.h"
#include "s3/json_text.h"
#include "s3/policy.h"

#include <openssl/crypto.h>
#include <string.h>

/* --- showing --- */

static void cell_kind(struct table *table, const json_t *trust)
{
    table_add(table, "%s", trust != NULL ? "role" : "user");
}

static void cell_inline(struct table *table, const json_t *policies)
{
    json_auto_t *copy = json_deep_copy(policies); /* jansson iterates over no constant object */
    json_auto_t *names = json_array();
    for (void *at = json_object_iter(copy); at != NULL; at = json_object_iter_next(copy, at))
        (void)json_array_append_new(names, json_string(json_object_iter_key(at))); /* only memory */
    cell_names(table, names);
}

/* A copy of the users, each with the array "keys". Changes fail only without memory or a user. */
static json_t *users_with_keys(const json_t *answer)
{
    json_t *users = json_deep_copy(json_object_get(answer, "users"));
    const json_t *keys = json_object_get(answer, "keys");
    json_auto_t *lists = json_object();
    for (size_t i = 0; i < json_array_size(users); i++) {
        json_t *user = json_array_get(users, i);
        (void)json_object_set_new(user, "keys", json_array());
        (void)json_object_set(lists, text_of(user, "name"), json_object_get(user, "keys"));
    }
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        (void)json_array_append(json_object_get(lists, text_of(key, "user")),
                                json_object_get(key, "access_key"));
    }
    return users;
}

static int show_users(const json_t *answer, FILE *out)
{
    json_auto_t *users = users_with_keys(answer);
    const struct column columns[] = {
        {"USER", "name", cell_text},
        {any_row_sets(users, "trust") ? "KIND" : NULL, "trust", cell_kind},
        {"STATE", "disabled", cell_state},
        {"POLICIES", "policies", cell_names},
        {any_row_sets(users, "inline") ? "INLINE POLICIES" : NULL, "inline", cell_inline},
        {"GROUPS", "groups", cell_names},
        {"KEYS", "keys", cell_names},
        {"SUBJECTS", "subjects", cell_names},
        {0},
    };
    columns_print(columns, users, out);
    return 0;
}

static int show_groups(const json_t *answer, FILE *out)
{
    const json_t *groups = json_object_get(answer, "groups");
    const struct column columns[] = {
        {"GROUP", "name", cell_text},
        {"POLICIES", "policies", cell_names},
        {any_row_sets(groups, "inline") ? "INLINE POLICIES" : NULL, "inline", cell_inline},
        {any_row_sets(groups, "identities") ? "IDENTITIES" : NULL, "identities", cell_names},
        {0},
    };
    columns_print(columns, groups, out);
    return 0;
}

static int show_policies(const json_t *answer, FILE *out)
{
    const json_t *policies = json_object_get(answer, "policies");
    for (size_t i = 0; i < json_array_size(policies); i++) {
        admin_print_text(out, json_string_value(json_array_get(policies, i)));
        fputc('\n', out);
    }
    return 0;
}

static int show_dialect(const json_t *answer, FILE *out)
{
    fputs(strcmp(text_of(answer, "dialect"), "minio") == 0 ? "minio\n" : "aws\n", out);
    return 0;
}

static int show_policy(const json_t *answer, FILE *out)
{
    (void)json_dumpf(answer, out, JSON_INDENT(2));
    fputc('\n', out);
    return 0;
}

int admin_print_key(const json_t *answer, FILE *out)
{
    fprintf(out, "AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", text_of(answer, "access_key"),
            text_of(answer, "secret_key"));
    if (json_object_get(answer, "maker") != NULL)
        fprintf(stderr, "shale: this key ends with the credentials that created it\n");
    return 0;
}

static int show_keys(const json_t *answer, FILE *out)
{
    const json_t *keys = json_object_get(answer, "keys");
    for (size_t i = 0; i < json_array_size(keys); i++) {
        admin_print_text(out, text_of(json_array_get(keys, i), "access_key"));
        fputc('\n', out);
    }
    return 0;
}

static int show_owned_keys(const json_t *answer, FILE *out)
{
    static const struct column columns[] = {
        {"ACCESS KEY", "access_key", cell_text},
        {"USER", "user", cell_text},
        {"EXPIRES", "expires", cell_text},
        {"NAME", "name", cell_text},
        {"STATE", "disabled", cell_state},
        {"CREATED", "created", cell_text_or_dash},
        {"LAST USED", "last_used", cell_text_or_dash},
        {0},
    };
    columns_print(columns, json_object_get(answer, "keys"), out);
    return 0;
}

/* Replacing a list takes away whatever the command did not name. */
static int show_removed(const json_t *answer, FILE *out)
{
    const char *list = NULL;
    json_t *names = NULL;
    json_object_foreach(json_object_get(answer, "removed"), list, names)
    {
        fputs("removed from its ", out);
        admin_print_text(out, list);
        for (size_t i = 0; i < json_array_size(names); i++) {
            fputs(i == 0 ? ": " : ", ", out);
            admin_print_text(out, json_string_value(json_array_get(names, i)));
        }
        fputc('\n', out);
    }
    return 0;
}

int admin_print_nothing(const json_t *answer, FILE *out)
{
    (void)answer;
    (void)out;
    return 0;
}

/* --- asking --- */

static bool is_verb(const struct admin_run *run, const char *verb)
{
    return strcmp(run->words[1], verb) == 0;
}

static bool names_identities(const struct admin_run *run)
{
    return is_verb(run, "admit") || is_verb(run, "expel");
}

/* The words after the name, with commas; identities can contain those, and get a line each. */
static char *join_words(const struct admin_run *run)
{
    AUTO_VALUE(bytes) words = {.max = SIZE_MAX};
    const char *separator = names_identities(run) ? "\n" : ",";
    for (unsigned i = 3; i < run->word_count; i++)
        bytes_append_format(&words, "%s%s", i == 3 ? "" : separator, run->words[i]);
    return slice_to_text(bytes_slice(&words));
}

/* Only `set` creates a user or group. Any other verb names its parameter. */
static int change(struct admin_run *run, const char *path)
{
    bool sets = is_verb(run, "set");
    AUTO_STRING words = join_words(run);
    AUTO_STRING url = ADMIN_URL(path, "name", run->words[2], "existing", admin_switch(!sets),
                                sets ? "policies" : run->words[1], words);
    return admin_post(run, url, show_removed);
}

int admin_user(struct admin_run *run)
{
    if (run->word_count == 1)
        return admin_get(run, "/access", show_users);
    if (!is_verb(run, "disable") && !is_verb(run, "enable"))
        return change(run, "/access/user");
    AUTO_STRING url = ADMIN_URL("/access/user", "name", run->words[2], "existing", "true",
                                "disabled", is_verb(run, "disable") ? "true" : "false");
    return admin_post(run, url, admin_print_nothing);
}

int admin_group(struct admin_run *run)
{
    return run->word_count == 1 ? admin_get(run, "/access", show_groups)
                                : change(run, "/access/group");
}

/* A pair that the user has already: its secret comes from standard input, which no list of
 * processes shows. */
static json_t *read_pair(const char *access_key)
{
    char secret[256];
    fprintf(stderr, "secret key: ");
    if (fgets(secret, sizeof secret, stdin) == NULL)
        secret[0] = '\0';
    struct slice text = secret_trim(slice_of(secret, strcspn(secret, "\r\n")));
    json_t *pair = json_pack("{s:s, s:s%}", "access_key", access_key, "secret_key",
                             (const char *)text.data, text.bytes);
    OPENSSL_cleanse(secret, sizeof secret);
    return pair;
}

/* A duration counts from now. NULL: neither that nor a time in the future. */
static json_t *parse_expiry(const char *text, uint64_t now_ms)
{
    char time[S3_DATE_EXTENDED_CHARS + 1];
    uint64_t seconds = 0;
    uint64_t ms = 0;
    if (duration_parse(text, &seconds) == OK)
        ms = now_ms + seconds * 1000;
    else if (!s3_date_parse_extended(slice_of_text(text), &ms) || ms <= now_ms)
        return NULL;
    s3_date_format_extended(ms, time);
    return json_string(time);
}

/* False after a line on standard error. The start of a file that is too long is read. */
static bool read_policy(const char *path, struct bytes *text)
{
    uint8_t piece[4096];
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        fprintf(stderr, "shale: cannot read '%s': %m\n", path);
        return false;
    }
    text->max = S3_POLICY_BYTES_MAX + 1;
    for (size_t got = sizeof piece; got == sizeof piece && !text->overflow;) {
        got = fread(piece, 1, sizeof piece, file);
        bytes_append(text, slice_of(piece, got));
    }
    bool is_read = ferror(file) == 0;
    if (!is_read)
        fprintf(stderr, "shale: cannot read '%s': %m\n", path);
    (void)fclose(file); /* it was only read */
    return is_read;
}

int admin_read_policy(const char *path, json_t **out_policy)
{
    AUTO_VALUE(bytes) text = {0};
    if (!read_policy(path, &text))
        return ADMIN_CARE;
    struct json_problem problem;
    const char *cause = NULL;
    if (text.overflow || text.bytes > S3_POLICY_BYTES_MAX)
        cause = "it exceeds 20 KiB";
    else if (text_is_utf16(bytes_slice(&text)))
        cause = "it " UTF16_CAUSE;
    json_t *policy = cause == NULL ? json_text_parse_object(bytes_slice(&text), &problem) : NULL;
    if (policy == NULL) {
        fprintf(stderr, "shale: cannot read '%s': %s\n", path,
                cause != NULL ? cause : problem.quoted);
        return ADMIN_USAGE;
    }
    *out_policy = policy;
    return 0;
}

/* Add the options that the flags give to `fields`. 0, or the exit status. */
static int read_key_options(struct admin_run *run, json_t *fields)
{
    /* Setting NULL fails. */
    if (run->expires != NULL &&
        json_object_set_new(fields, "expires", parse_expiry(run->expires, io_wall_ms(run->io))) !=
            0)
        run->usage_error = "cannot add the key: --expires needs a duration such as 90d, or a "
                           "future time such as 2030-01-31T12:00:00Z";
    if (run->key_name != NULL &&
        json_object_set_new(fields, "name", json_string(run->key_name)) != 0)
        run->usage_error = "cannot add the key: --name is not valid UTF-8";
    if (run->usage_error != NULL)
        return ADMIN_USAGE;
    if (run->key_policy_path == NULL)
        return 0;
    json_t *policy = NULL;
    int status = admin_read_policy(run->key_policy_path, &policy);
    if (status == ADMIN_USAGE)
        run->usage_error = "cannot add the key: --policy needs a file with a JSON policy";
    (void)json_object_set_new(fields, "policy", policy); /* it is NULL after a failure */
    return status;
}

int admin_key(struct admin_run *run)
{
    if (run->word_count <= 2)
        return admin_get(run, "/access?key-options=true", show_owned_keys);
    AUTO_STRING url =
        ADMIN_URL(is_verb(run, "list") ? "/access/keys" : "/access/key", "user", run->words[2]);
    if (is_verb(run, "list"))
        return admin_get(run, url, show_keys);
    json_auto_t *fields = json_object();
    int status = read_key_options(run, fields);
    if (status != 0)
        return status;
    if (run->word_count == 4 && json_object_update_new(fields, read_pair(run->words[3])) != 0) {
        run->usage_error = "cannot add the key: the access key or its secret is not valid UTF-8";
        return ADMIN_USAGE;
    }
    AUTO_STRING body = json_object_size(fields) > 0 ? json_dumps(fields, JSON_COMPACT) : NULL;
    run->body = slice_of(body, body == NULL ? 0 : strlen(body));
    status = admin_post(run, url, admin_print_key);
    run->body = slice_of(NULL, 0);
    return status;
}

static int show_warnings(const json_t *answer, FILE *out)
{
    const json_t *warnings = json_object_get(answer, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *warning = json_string_value(json_array_get(warnings, i));
        fputs("warning: ", out);
        admin_print_text(out, warning != NULL ? warning : "");
        fputc('\n', out);
    }
    return 0;
}

int admin_key_set_state(struct admin_run *run)
{
    json_auto_t *access = NULL;
    int status = admin_ask(run, "GET", "/access", &access);
    if (status != 0)
        return status;
    const json_t *keys = json_object_get(access, "keys");
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        if (strcmp(text_of(key, "access_key"), run->words[2]) != 0)
            continue;
        json_auto_t *fields = json_pack("{s:s, s:b}", "access_key", run->words[2], "disabled",
                                        is_verb(run, "disable"));
        AUTO_STRING body = json_dumps(fields, JSON_COMPACT);
        AUTO_STRING url =
            ADMIN_URL("/access/key", "user", text_of(key, "user"), "existing", "true");
        run->body = slice_of_text(body);
        status = admin_post(run, url, admin_print_nothing);
        run->body = slice_of(NULL, 0);
        return status;
    }
    fprintf(stderr, "shale: cannot %s the key: not found; see `shale admin key list`\n",
            run->words[1]);
    return ADMIN_CARE;
}

static int set_policy(struct admin_run *run, const char *url)
{
    AUTO_VALUE(bytes) text = {0};
    if (!read_policy(run->words[3], &text))
        return ADMIN_CARE;
    run->body = bytes_slice(&text);
    int status = admin_post(run, url, show_warnings);
    run->body = slice_of(NULL, 0);
    return status;
}

int admin_policy(struct admin_run *run)
{
    if (run->word_count <= 2)
        return admin_get(run, "/access", run->word_count == 1 ? show_policies : show_dialect);
    if (is_verb(run, "dialect")) {
        AUTO_STRING url = ADMIN_URL("/access/dialect", "dialect", run->words[2]);
        return admin_post(run, url, admin_print_nothing);
    }
    AUTO_STRING url = ADMIN_URL("/access/policy", "name", run->words[2]);
    return is_verb(run, "set") ? set_policy(run, url) : admin_get(run, url, show_policy);
}
