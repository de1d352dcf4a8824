/* Commands of `shale admin` about users, groups, keys and policies. */
#include "admin_people.h"

#include "base/mem.h"
#include "s3/policy.h"
#include "s3/uri.h"
#include "table.h"

#include <openssl/crypto.h>
#include <string.h>

/* --- showing --- */

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

static void add_names(struct table *table, const json_t *names)
{
    AUTO_VALUE(bytes) text = {.max = TABLE_BYTES_MAX};
    for (size_t i = 0; i < json_array_size(names); i++)
        bytes_append_format(&text, "%s%s", i == 0 ? "" : " ",
                            json_string_value(json_array_get(names, i)));
    table_add(table, "%.*s", SLICE_PRINT(bytes_slice(&text)));
}

static void add_keys(struct table *table, const json_t *keys, const char *user)
{
    json_t *names = json_array();
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        if (strcmp(text_of(key, "user"), user) == 0)
            (void)json_array_append(names, json_object_get(key, "access_key"));
    }
    add_names(table, names);
    json_decref(names);
}

static bool have_identities(const json_t *records)
{
    for (size_t i = 0; i < json_array_size(records); i++)
        if (json_object_get(json_array_get(records, i), "identities") != NULL)
            return true;
    return false;
}

static int show_users(const json_t *answer, FILE *out)
{
    const json_t *users = json_object_get(answer, "users");
    AUTO_VALUE(table) table = {.columns = 6};
    static const char *const titles[] = {"USER", "STATE", "POLICIES", "GROUPS", "KEYS", "SUBJECTS"};
    for (unsigned i = 0; i < table.columns; i++)
        table_add(&table, "%s", titles[i]);
    for (size_t i = 0; i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);
        table_add(&table, "%s", text_of(user, "name"));
        table_add(&table, "%s",
                  json_is_true(json_object_get(user, "disabled")) ? "disabled" : "enabled");
        add_names(&table, json_object_get(user, "policies"));
        add_names(&table, json_object_get(user, "groups"));
        add_keys(&table, json_object_get(answer, "keys"), text_of(user, "name"));
        add_names(&table, json_object_get(user, "subjects"));
    }
    table_print(&table, out);
    return 0;
}

static int show_groups(const json_t *answer, FILE *out)
{
    const json_t *groups = json_object_get(answer, "groups");
    bool shows_identities = have_identities(groups);
    AUTO_VALUE(table) table = {.columns = shows_identities ? 3 : 2};
    table_add(&table, "GROUP");
    table_add(&table, "POLICIES");
    if (shows_identities)
        table_add(&table, "IDENTITIES");
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const json_t *group = json_array_get(groups, i);
        table_add(&table, "%s", text_of(group, "name"));
        add_names(&table, json_object_get(group, "policies"));
        if (shows_identities)
            add_names(&table, json_object_get(group, "identities"));
    }
    table_print(&table, out);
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

static int show_key(const json_t *answer, FILE *out)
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
    const json_t *keys = json_object_get(answer, "keys");
    AUTO_VALUE(table) table = {.columns = 2};
    table_add(&table, "ACCESS KEY");
    table_add(&table, "USER");
    for (size_t i = 0; i < json_array_size(keys); i++) {
        table_add(&table, "%s", text_of(json_array_get(keys, i), "access_key"));
        table_add(&table, "%s", text_of(json_array_get(keys, i), "user"));
    }
    table_print(&table, out);
    return 0;
}

static int show_nothing(const json_t *answer, FILE *out)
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

static void add_parameter(struct bytes *target, const char *name, struct slice value)
{
    bytes_append_format(
        target, "%s%s=", slice_find(bytes_slice(target), '?') < target->bytes ? "&" : "?", name);
    s3_uri_encode(target, value, false);
}

/* The words from `first` on, with commas; identities can contain those, and get a line each. */
static void add_words(struct bytes *target, const char *name, const struct admin_run *run,
                      unsigned first)
{
    AUTO_VALUE(bytes) words = {.max = S3_TARGET_BYTES_MAX};
    const char *separator = names_identities(run) ? "\n" : ",";
    for (unsigned i = first; i < run->word_count; i++)
        bytes_append_format(&words, "%s%s", i == first ? "" : separator, run->words[i]);
    add_parameter(target, name, bytes_slice(&words));
}

static int post(struct admin_run *run, struct bytes *target, admin_show_fn *fn)
{
    json_t *answer = NULL;
    bytes_append(target, SLICE_LITERAL("\0"));
    if (target->overflow)
        return ADMIN_USAGE;
    int status = admin_ask(run, "POST", (const char *)target->data, &answer);
    run->body = slice_of(NULL, 0);
    return status != 0 ? status : admin_show(run, answer, fn);
}

static int remove_one(struct admin_run *run, const char *kind)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    bytes_append_text(&target, "/access/remove");
    add_parameter(&target, kind, slice_of_text(run->words[2]));
    return run->word_count == 3 ? post(run, &target, show_nothing) : ADMIN_USAGE;
}

int admin_user(struct admin_run *run)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    if (run->word_count == 1)
        return admin_get(run, "/access", show_users);
    if (run->word_count == 2)
        return ADMIN_USAGE;
    if (is_verb(run, "remove"))
        return remove_one(run, "user");
    bytes_append_text(&target, "/access/user");
    add_parameter(&target, "name", slice_of_text(run->words[2]));
    if (!is_verb(run, "set")) /* the only verb that creates a user */
        add_parameter(&target, "existing", SLICE_LITERAL("true"));
    if (is_verb(run, "set"))
        add_words(&target, "policies", run, 3);
    else if (is_verb(run, "groups"))
        add_words(&target, "groups", run, 3);
    else if (is_verb(run, "subjects"))
        add_words(&target, "subjects", run, 3);
    else if ((is_verb(run, "disable") || is_verb(run, "enable")) && run->word_count == 3)
        add_parameter(&target, "disabled",
                      slice_of_text(is_verb(run, "disable") ? "true" : "false"));
    else
        return ADMIN_USAGE;
    return post(run, &target, show_nothing);
}

int admin_group(struct admin_run *run)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    if (run->word_count == 1)
        return admin_get(run, "/access", show_groups);
    if (run->word_count > 2 && is_verb(run, "remove"))
        return remove_one(run, "group");
    if (run->word_count == 2 || (!is_verb(run, "set") && !names_identities(run)))
        return ADMIN_USAGE;
    bytes_append_text(&target, "/access/group");
    add_parameter(&target, "name", slice_of_text(run->words[2]));
    if (names_identities(run))
        add_parameter(&target, "existing", SLICE_LITERAL("true"));
    add_words(&target, names_identities(run) ? run->words[1] : "policies", run, 3);
    return post(run, &target, show_nothing);
}

/* A pair that the user has already: its secret comes from standard input, which no list of
 * processes shows. */
static json_t *read_pair(const char *access_key)
{
    char secret[256];
    fprintf(stderr, "secret key: ");
    if (fgets(secret, sizeof secret, stdin) == NULL)
        secret[0] = '\0';
    secret[strcspn(secret, "\r\n")] = '\0';
    json_t *pair = json_pack("{s:s, s:s}", "access_key", access_key, "secret_key", secret);
    OPENSSL_cleanse(secret, sizeof secret);
    return pair;
}

int admin_key(struct admin_run *run)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    if (run->word_count <= 2)
        return admin_get(run, "/access", show_owned_keys);
    if (is_verb(run, "remove"))
        return remove_one(run, "key");
    if (run->word_count == 3 && is_verb(run, "list")) {
        bytes_append_text(&target, "/access/keys");
        add_parameter(&target, "user", slice_of_text(run->words[2]));
        bytes_append(&target, SLICE_LITERAL("\0"));
        return target.overflow ? ADMIN_USAGE : admin_get(run, (const char *)target.data, show_keys);
    }
    if (run->word_count < 3 || run->word_count > 4 || !is_verb(run, "add"))
        return ADMIN_USAGE;
    bytes_append_text(&target, "/access/key");
    add_parameter(&target, "user", slice_of_text(run->words[2]));
    json_t *pair = run->word_count == 4 ? read_pair(run->words[3]) : NULL;
    AUTO_STRING body = pair == NULL ? NULL : json_dumps(pair, JSON_COMPACT);
    run->body = slice_of(body, body == NULL ? 0 : strlen(body));
    int status = post(run, &target, show_key);
    json_decref(pair);
    return status;
}

int admin_session(struct admin_run *run)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    if (run->word_count != 3)
        return ADMIN_USAGE;
    bytes_append_text(&target, "/access/revoke");
    add_parameter(&target, "session", slice_of_text(run->words[2]));
    return post(run, &target, show_nothing);
}

static int set_policy(struct admin_run *run, struct bytes *target)
{
    AUTO_VALUE(bytes) text = {.max = S3_POLICY_BYTES_MAX + 1};
    uint8_t piece[4096];
    FILE *file = fopen(run->words[3], "re");
    if (file == NULL) {
        fprintf(stderr, "shale: cannot read '%s': %m\n", run->words[3]);
        return ADMIN_CARE;
    }
    for (size_t got = 1; got > 0 && !text.overflow;) {
        got = fread(piece, 1, sizeof piece, file);
        bytes_append(&text, slice_of(piece, got));
    }
    (void)fclose(file); /* it was only read */
    run->body = bytes_slice(&text);
    return post(run, target, show_nothing);
}

int admin_policy(struct admin_run *run)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    if (run->word_count == 1)
        return admin_get(run, "/access", show_policies);
    if (run->word_count == 2)
        return is_verb(run, "dialect") ? admin_get(run, "/access", show_dialect) : ADMIN_USAGE;
    if (is_verb(run, "dialect")) {
        bytes_append_text(&target, "/access/dialect");
        add_words(&target, "dialect", run, 2);
        return post(run, &target, show_nothing);
    }
    if (is_verb(run, "remove"))
        return remove_one(run, "policy");
    bytes_append_text(&target, "/access/policy");
    add_parameter(&target, "name", slice_of_text(run->words[2]));
    if (is_verb(run, "set") && run->word_count == 4)
        return set_policy(run, &target);
    if (!is_verb(run, "show") || run->word_count != 3)
        return ADMIN_USAGE;
    bytes_append(&target, SLICE_LITERAL("\0"));
    return admin_get(run, (const char *)target.data, show_policy);
}
