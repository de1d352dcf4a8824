/* `shale admin kms`. */
#include "admin_handlers.h"

#include "admin_columns.h"
#include "base/mem.h"
#include "base/text.h"
#include "kms/envelope.h"
#include "s3/json_fields.h"

#include <inttypes.h>
#include <string.h>

/* --- output --- */

static bool is_in_state(const json_t *answer, const char *state)
{
    return strcmp(text_of(answer, "state"), state) == 0;
}

/* Release the result with mem_free. */
static char *master_text(const json_t *master)
{
    const char *name = text_of(master, "name");
    if (!json_is_object(master))
        return mem_format("%s", "none");
    return mem_format("%s %s%s(%s)", text_of(master, "provider"), name, name[0] != '\0' ? " " : "",
                      text_of(master, "fingerprint"));
}

static void print_master(const json_t *master, FILE *out)
{
    AUTO_STRING text = master_text(master);
    admin_print_text(out, text);
}

static const char *explain_state(const json_t *answer)
{
    if (is_in_state(answer, "error"))
        return "error: some encrypted objects cannot be read, written or rewrapped";
    if (is_in_state(answer, "changing"))
        return "changing: not every host is configured with the cluster's master key";
    if (is_in_state(answer, "rewrapping"))
        return "rewrapping: keep every master key that is listed as in use";
    return is_in_state(answer, "unused") ? "unused: no key has been created yet" : "ok";
}

static bool has_expiring_token(const json_t *answer)
{
    const json_t *hosts = json_object_get(answer, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if (text_of(json_array_get(hosts, i), "token_expires")[0] != '\0')
            return true;
    }
    return false;
}

void admin_kms_summarize(const json_t *answer, FILE *out)
{
    if (has_expiring_token(answer) && !is_in_state(answer, "error")) {
        fputs("keys    a Vault token expires soon; see `shale admin kms status`\n", out);
        return;
    }
    if (answer == NULL || is_in_state(answer, "unused"))
        return;
    bool needs_care = is_in_state(answer, "error") || is_in_state(answer, "changing");
    fprintf(out, "keys    %s; %s", explain_state(answer),
            needs_care ? "see `shale admin kms status`" : "master key: ");
    if (!needs_care)
        print_master(json_object_get(answer, "master_key"), out);
    fputc('\n', out);
}

static const char *host_name(const json_t *host)
{
    return text_of(host, "address")[0] != '\0' ? text_of(host, "address") : "this host";
}

static void print_hosts(const json_t *hosts, FILE *out)
{
    AUTO_VALUE(table) table = {.columns = 3};
    table_add(&table, "HOST");
    table_add(&table, "STATE");
    table_add(&table, "CONFIGURED MASTER KEY");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        AUTO_STRING master = master_text(json_object_get(host, "configured"));
        table_add(&table, "%s", host_name(host));
        table_add(&table, "%s",
                  !json_is_true(json_object_get(host, "online"))     ? "offline"
                  : !json_is_true(json_object_get(host, "reported")) ? "unknown"
                  : text_of(host, "problem")[0] != '\0'              ? "error"
                  : text_of(host, "token_expires")[0] != '\0'        ? "expiring"
                                                                     : "ok");
        table_add(&table, "%s", master);
    }
    fputc('\n', out);
    table_print(&table, out);
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if (text_of(host, "problem")[0] == '\0')
            continue;
        AUTO_STRING line = mem_format("%s: %s", host_name(host), text_of(host, "problem"));
        fputc('\n', out);
        admin_print_text(out, line);
        fputc('\n', out);
    }
}

static int show_status(const json_t *answer, FILE *out)
{
    const json_t *master = json_object_get(answer, "master_key");
    const json_t *in_use = json_object_get(answer, "master_keys_in_use");
    const json_t *pass = json_object_get(answer, "pass");
    fprintf(out, "state       %s\nmaster key  ", explain_state(answer));
    print_master(master, out);
    if (strcmp(text_of(master, "provider"), "generated") == 0)
        fputs("; it is stored on the drives, so it does not protect a stolen drive", out);
    fprintf(out, "\nnamed keys  %" PRIu64 "\n", number_of(answer, "keys"));
    for (size_t i = 0; i < json_array_size(in_use); i++) {
        const json_t *use = json_array_get(in_use, i);
        fputs("in use      ", out);
        print_master(json_object_get(use, "master_key"), out);
        fprintf(out, ", key versions: %" PRIu64 "\n", number_of(use, "key_versions"));
    }
    if (json_is_object(pass))
        fprintf(out,
                "data keys   %" PRIu64 " rewrapped, %" PRIu64 " failed; %" PRIu64
                " examined in the %s pass\n",
                number_of(pass, "rewrapped"), number_of(pass, "failed"),
                number_of(pass, "examined"),
                text_of(pass, "finished")[0] != '\0' ? "last" : "current");
    const json_t *notes = json_object_get(answer, "notes");
    for (size_t i = 0; i < json_array_size(notes); i++) {
        const char *note = json_string_value(json_array_get(notes, i));
        fputs("note        ", out);
        admin_print_text(out, note != NULL ? note : "");
        fputc('\n', out);
    }
    print_hosts(json_object_get(answer, "hosts"), out);
    bool is_settled = is_in_state(answer, "ok") || is_in_state(answer, "unused");
    return is_settled && !has_expiring_token(answer) ? 0 : ADMIN_CARE;
}

static void cell_key_state(struct table *table, const json_t *enabled)
{
    table_add(table, json_is_true(enabled) ? "enabled" : "disabled");
}

static void cell_rewrapping(struct table *table, const json_t *pending)
{
    table_add(table, json_is_true(pending) ? "pending" : "-");
}

static void cell_master(struct table *table, const json_t *master)
{
    AUTO_STRING text = master_text(master);
    table_add(table, "%s", text);
}

static const struct column KEY_COLUMNS[] = {
    {"NAME", "name", cell_text},
    {"STATE", "enabled", cell_key_state},
    {"VERSION", "version", cell_number},
    {"CREATED", "created", cell_text},
    {"REWRAPPING", "rewrap_pending", cell_rewrapping},
    {0},
};

static int show_keys(const json_t *answer, FILE *out)
{
    columns_print(KEY_COLUMNS, json_object_get(answer, "keys"), out);
    return 0;
}

static int show_key(const json_t *answer, FILE *out)
{
    static const struct column columns[] = {
        {"VERSION", "version", cell_number},
        {"CREATED", "created", cell_text},
        {"MASTER KEY", "master_key", cell_master},
        {0},
    };
    columns_print(KEY_COLUMNS, answer, out);
    fputc('\n', out);
    columns_print(columns, json_object_get(answer, "versions"), out);
    return 0;
}

static int show_started(const json_t *answer, FILE *out)
{
    fputs(is_in_state(answer, "unused")
              ? "there is no key to rewrap\n"
              : "rewrapping has started; follow it with `shale admin kms status --watch`\n",
          out);
    return 0;
}

/* --- commands --- */

/* Returns 0 only if every host has its keys and nothing remains to be rewrapped. */
int admin_kms_status(struct admin_run *run)
{
    json_t *answer = NULL;
    unsigned http_status = 0;
    int status = admin_ask(run, "GET", "/kms", &answer);
    if (status != 0)
        return status;
    json_t *details = json_is_true(json_object_get(answer, "redacted"))
                          ? admin_try_get(run, "/kms?details=true", &http_status)
                          : NULL;
    if (details != NULL)
        json_decref(answer);
    return admin_show(run, details != NULL ? details : answer, show_status);
}

static int refuse(struct admin_run *run, const char *cause)
{
    run->usage_error = cause;
    return ADMIN_USAGE;
}

int admin_kms_key(struct admin_run *run)
{
    const char *action = run->word_count > 2 ? run->words[2] : "list";
    if (strcmp(action, "list") == 0)
        return admin_get(run, "/kms/keys", show_keys);
    bool shows = strcmp(action, "show") == 0;
    bool force = run->word_count == 5;
    if (run->words[3][0] == '\0')
        return refuse(run, "the name of the key is missing");
    if (force && strcmp(run->words[4], "force") != 0)
        return refuse(run, "the only word after the name is `force`");
    AUTO_STRING path = mem_format("/kms/key%s%s", shows ? "" : "/", shows ? "" : action);
    AUTO_STRING url = ADMIN_URL(path, "force", admin_switch(force), "name", run->words[3]);
    return shows ? admin_get(run, url, show_key) : admin_post(run, url, show_key);
}

int admin_kms_rewrap(struct admin_run *run)
{
    bool force = run->word_count > 2;
    if (force && strcmp(run->words[2], "force") != 0)
        return refuse(run, "the only operand is `force`");
    return admin_post(run, force ? "/kms/rewrap?force=true" : "/kms/rewrap", show_started);
}

/* Contacts no server. */
int admin_kms_generate(struct admin_run *run)
{
    const char *name = run->word_count > 2 ? run->words[2] : "master";
    if (!kms_name_is_valid(slice_of_text(name)))
        return refuse(run, "the name is not valid: use letters, digits, '-', '_' and '.', without "
                           "\"..\", and begin and end with a letter or digit");
    AUTO_VALUE(kms_secret) key = {0};
    AUTO_VALUE(bytes) text = {.max = (size_t)2 * KMS_KEY_BYTES};
    io_random(run->io, key.bytes, sizeof key.bytes);
    text_base64(&text, slice_of(key.bytes, sizeof key.bytes));
    printf("%s:%.*s\n", name, SLICE_PRINT(bytes_slice(&text)));
    return 0;
}
