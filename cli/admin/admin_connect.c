/* See admin_connect.h. */
#include "admin_connect.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"
#include "gateway/http_client.h"

#include <string.h>

static const char *unless_empty(const char *value)
{
    return value != NULL && value[0] != '\0' ? value : NULL;
}

static bool take_prefix(struct slice *text, const char *prefix)
{
    bool found = slice_starts_with(*text, slice_of_text(prefix));
    if (found)
        *text = slice_skip(*text, strlen(prefix));
    return found;
}

static bool is_quoted(struct slice value)
{
    static const char *const pairs[][2] = {{"\"", "\""}, {"'", "'"}, {"“", "”"}, {"‘", "’"}};
    for (size_t i = 0; i < COUNT_OF(pairs); i++) {
        struct slice rest = value, end = slice_of_text(pairs[i][1]);
        if (take_prefix(&rest, pairs[i][0]) && rest.bytes >= end.bytes &&
            slice_equal(slice_skip(rest, rest.bytes - end.bytes), end))
            return true;
    }
    return false;
}

static bool has_comment(struct slice text)
{
    return memmem(text.data, text.bytes, " #", 2) != NULL ||
           memmem(text.data, text.bytes, "\t#", 2) != NULL;
}

/* The format of the root-credentials file that the server writes. NULL, or the cause of a failure,
 * which the caller frees. Quotes and comments are refused: they could be part of a password. */
static char *parse_credentials(struct slice text, struct slice *user, struct slice *password)
{
    for (unsigned number = 1; text.bytes > 0; number++) {
        struct slice line = slice_take_field(&text, '\n');
        struct slice name = secret_trim(slice_take_field(&line, '='));
        (void)take_prefix(&name, "export "); /* a shell can read the file too */
        struct slice *value = slice_equal_text(name, "access_key")   ? user
                              : slice_equal_text(name, "secret_key") ? password
                                                                     : NULL;
        if (value == NULL)
            continue;
        if (value->bytes > 0)
            return mem_format("line %u repeats %.*s; keep one", number, SLICE_PRINT(name));
        *value = secret_trim(line);
        if (value->bytes == 0)
            return mem_format("line %u has no value for %.*s", number, SLICE_PRINT(name));
        const char *extra = is_quoted(*value) ? "quotes" : has_comment(line) ? "a comment" : NULL;
        if (extra != NULL)
            return mem_format(
                "line %u has %s with the value of %.*s; write only the value, or use "
                "SHALE_ROOT_USER and SHALE_ROOT_PASSWORD if it really has these characters",
                number, extra, SLICE_PRINT(name));
    }
    return user->bytes > 0 && password->bytes > 0
               ? NULL
               : mem_format("expected the two lines access_key=KEY and secret_key=SECRET");
}

static bool read_credentials(struct admin_run *run, const char *path)
{
    struct slice user = {0}, password = {0};
    char *content = NULL;
    const char *cause = NULL;
    AUTO_STRING problem = secret_file_read_verbatim(path, &content, &cause) == OK
                              ? parse_credentials(slice_of_text(content), &user, &password)
                              : mem_format("%s", cause);
    if (problem == NULL) {
        run->credentials = mem_format("%.*s:%.*s", SLICE_PRINT(user), SLICE_PRINT(password));
        run->user_bytes = user.bytes;
    } else {
        fprintf(stderr, "shale: cannot read the credentials in %s: %s\n", path, problem);
    }
    secret_free(content);
    return problem == NULL;
}

static bool set_credentials(struct admin_run *run, const struct admin_connect_options *options)
{
    if (options->credentials_path != NULL)
        return read_credentials(run, options->credentials_path);
    if (options->user == NULL || options->password == NULL)
        return true;
    run->credentials = mem_format("%s:%s", options->user, options->password);
    run->user_bytes = strlen(options->user);
    return true;
}

static bool load_trust(struct admin_run *run, const char *ca_path, const char *pinned_path)
{
    const char *path = ca_path != NULL ? ca_path : pinned_path;
    const char *cause = NULL;
    enum err err = ca_path != NULL ? http_trust_load_authorities(path, &run->trust, &cause)
                                   : http_trust_load_pinned(path, &run->trust, &cause);
    if (err != OK)
        fprintf(stderr, "shale: cannot load certificates from %s: %s; give a readable PEM file\n",
                path, cause);
    return err == OK;
}

static bool has_port(const char *address)
{
    const char *colon = strrchr(address, ':');
    return colon != NULL && strchr(colon, ']') == NULL;
}

static bool is_port_valid(const char *address)
{
    const char *text = strrchr(address, ':') + 1;
    uint64_t port = 0;
    return text_parse_u64(slice_of(text, strcspn(text, "/")), UINT16_MAX, &port) == OK;
}

bool admin_connect(struct admin_run *run, const struct admin_connect_options *options)
{
    const char *given = unless_empty(options->address);
    struct slice address = slice_of_text(given != NULL ? given : ADMIN_DEFAULT_ADDRESS);
    bool https = take_prefix(&address, "https://");
    bool http = !https && take_prefix(&address, "http://");
    if (address.bytes > 0 && address.data[address.bytes - 1] == '/')
        address.bytes--;
    bool wildcard = slice_starts_with(address, SLICE_LITERAL(":"));
    run->address = mem_format("%s%.*s", wildcard ? "127.0.0.1" : "", SLICE_PRINT(address));
    if (!https && !http && !has_port(run->address)) { /* port 80 would be a guess */
        fprintf(stderr, "shale: cannot connect to %s: the address has no port; use HOST:PORT\n",
                run->address);
        return false;
    }
    if (has_port(run->address) && !is_port_valid(run->address)) {
        fprintf(stderr, "shale: cannot connect to %s: the port must be a number up to 65535\n",
                run->address);
        return false;
    }
    if (http && options->ca_is_flag) {
        fprintf(stderr, "shale: cannot use --ca with an http:// address; use https://\n");
        return false;
    }
    /* In the server's own environment, such as its container, the listener's certificate is known,
     * and it rarely names the loopback address. */
    const char *pinned_path = https ? NULL : options->pinned_path;
    const char *ca_path = unless_empty(options->ca_path);
    if (!http && (ca_path != NULL || pinned_path != NULL) && !load_trust(run, ca_path, pinned_path))
        return false;
    run->client = run->network = http_client_new(&(struct http_client_options){
        .address = run->address, .https = https || run->trust != NULL, .trust = run->trust});
    return set_credentials(run, options);
}

void admin_disconnect(struct admin_run *run)
{
    run->client = NULL;
    http_client_free(TAKE(run->local));
    http_client_free(TAKE(run->network));
    http_trust_free(TAKE(run->trust));
    mem_free(TAKE(run->credentials));
    mem_free(TAKE(run->address));
}
