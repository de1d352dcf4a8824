/* Aliases, and the paths that begin with one. An alias is the variable MC_HOST_NAME, or is in the
 * configuration, or is `local`. */
#include "client.h"

#include "base/choice.h"
#include "s3/sigv4.h"

#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
enum { ADDRESS_BYTES_MAX = 300 };

static const char *variable_of(const char *name)
{
    AUTO_STRING full = mem_format("MC_HOST_%s", name);
    return client_variable(full);
}

static char *name_of(const char *text)
{
    return mem_copy(text, strcspn(text, "/"));
}

bool client_is_remote(const struct client *client, const char *text)
{
    AUTO_STRING name = name_of(text);
    return strcmp(name, "local") == 0 || variable_of(name) != NULL ||
           json_object_get(client->aliases, name) != NULL;
}

/* MinIO's client takes any name that is no alias for a directory, which hides a missing alias: a
 * backup would end up in the container. */
enum err client_check_directory(const struct client *client, const char *text)
{
    AUTO_STRING first = name_of(text);
    AUTO_STRING file = client_config_path(client);
    if (text[0] == '/' || access(first, F_OK) == 0)
        return OK;
    return client_fail("cannot use '%s': '%s' is neither an alias in %s nor a directory; run mc "
                       "alias set, or write ./%s for a new directory",
                       text, first, file, text);
}

/* SCHEME://[USER:PASSWORD@]HOST. Nothing is escaped, and the password can have any character. */
static void parse_variable(const char *text, struct alias *alias)
{
    const char *scheme_end = strstr(text, "://"), *at = strrchr(text, '@');
    const char *user = scheme_end != NULL ? scheme_end + 3 : text, *colon = strchr(user, ':');
    bool has_key = at != NULL && colon != NULL && colon < at;
    alias->url = mem_format("%.*s%s", (int)(user - text), text, has_key ? at + 1 : user);
    alias->user = mem_copy(user, has_key ? (size_t)(colon - user) : 0);
    alias->password = has_key ? mem_copy(colon + 1, (size_t)(at - colon - 1)) : mem_copy("", 0);
}

/* MinIO's client writes a `local` without keys into every new configuration. */
static bool is_placeholder(const json_t *entry)
{
    return entry == NULL || (strcmp(text_of(entry, "url"), "http://localhost:9000") == 0 &&
                             text_of(entry, "accessKey")[0] == '\0');
}

static enum err load(struct io *io, struct client *client, struct alias *alias)
{
    const char *text = variable_of(alias->name), *user = NULL, *password = NULL;
    const json_t *entry = json_object_get(client->aliases, alias->name);
    if (text != NULL) {
        parse_variable(text, alias);
    } else if (strcmp(alias->name, "local") == 0 && is_placeholder(entry)) {
        client->find_root(&user, &password);
        alias->user = slice_to_text(slice_of_text(slice_of_text(password).bytes > 0 ? user : ""));
        alias->password = slice_to_text(slice_of_text(password));
        alias->url = client_local_url(io);
        alias->is_own = true;
    } else if (client_variable("MC_CONFIG_ENV_FILE") != NULL) {
        return client_unsupported("a command with MC_CONFIG_ENV_FILE");
    } else if (entry != NULL) {
        const char *token = text_of(entry, "sessionToken");
        alias->url = slice_to_text(text_slice_of(entry, "url"));
        alias->user = slice_to_text(text_slice_of(entry, "accessKey"));
        alias->password = slice_to_text(text_slice_of(entry, "secretKey"));
        alias->token = token[0] != '\0' ? mem_format("%s", token) : NULL;
    } else {
        AUTO_STRING file = client_config_path(client);
        return client_fail("cannot use '%s': there is no such alias in %s; run mc alias set",
                           alias->name, file);
    }
    return OK;
}

/* A certificate seldom names localhost, so that of the container's own server is not checked. */
static enum err choose_trust(struct client *client)
{
    const char *insecure = client_variable("MC_INSECURE");
    bool is_insecure = false;
    if (insecure != NULL && switch_parse(insecure, &is_insecure) != OK)
        return client_fail("cannot use MC_INSECURE: expected " SWITCH_RULE);
    const char *bundle = client_variable("CURL_CA_BUNDLE"), *cause = NULL;
    if (client->alias.is_own || client_has(client, "insecure") || is_insecure) {
        client->service.trust = mem_new(struct http_trust);
        client->service.trust->pin = mem_format("*");
    } else if (bundle != NULL &&
               http_trust_load_authorities(bundle, &client->service.trust, &cause) != OK) {
        return client_fail("cannot use CURL_CA_BUNDLE: %s", cause);
    }
    return OK;
}

static enum err connect_alias(struct client *client)
{
    const struct alias *alias = &client->alias;
    bool https = strncmp(alias->url, "https://", 8) == 0;
    const char *address = https                                    ? alias->url + 8
                          : strncmp(alias->url, "http://", 7) == 0 ? alias->url + 7
                                                                   : "";
    size_t bytes = strcspn(address, "/@ \r\n");
    if (bytes == 0 || bytes > ADDRESS_BYTES_MAX ||
        (address[bytes] != '\0' && strcmp(address + bytes, "/") != 0))
        return client_fail("cannot use %s: expected a URL such as http://localhost:9000",
                           alias->name);
    if (strlen(alias->user) > S3_ACCESS_KEY_BYTES_MAX ||
        strlen(alias->password) > S3_SECRET_BYTES_MAX || strpbrk(alias->user, "\r\n") != NULL ||
        strpbrk(alias->password, "\r\n") != NULL)
        return client_fail("cannot use %s: its keys must be single lines of up to 128 bytes",
                           alias->name);
    if (alias->token != NULL &&
        (strlen(alias->token) > CLIENT_HEADERS_BYTES_MAX || strpbrk(alias->token, "\r\n") != NULL))
        return client_fail("cannot use %s: its session token is malformed", alias->name);
    if (alias->user[0] != '\0' && alias->password[0] == '\0')
        return client_fail("cannot use %s: it has no secret key", alias->name);
    client->service = (struct service){
        .role = "server",
        .address = mem_copy(address, bytes),
        .transport = &HTTP_TRANSPORT,
        .https = https,
        .uses_proxy = !alias->is_own,
        .access_key = alias->user[0] != '\0' ? alias->user : NULL,
        .secret_key = alias->password,
        .session_token = alias->token,
        .agent = "mc (Shale)",
        .region = "us-east-1",
        .writable = true,
    };
    TRY(https ? choose_trust(client) : OK);
    client->remote = remote_of(&client->service, NULL);
    return OK;
}

void client_close(struct client *client)
{
    remote_deinit(&client->remote);
    http_trust_free(client->service.trust);
    mem_free(client->service.address);
    mem_free(client->alias.name);
    mem_free(client->alias.url);
    mem_free(client->alias.user);
    mem_free(client->alias.password);
    mem_free(client->alias.token);
    client->remote = (struct remote){0};
    client->service = (struct service){0};
    client->alias = (struct alias){0};
}

enum err client_open_alias(struct io *io, struct client *client, const char *text)
{
    AUTO_STRING name = name_of(text);
    if (name[0] == '\0')
        return client_fail("cannot use '%s': expected an alias", text);
    if (client->remote.channel != NULL && strcmp(name, client->alias.name) == 0)
        return OK;
    client_close(client);
    client->alias.name = TAKE(name);
    TRY(load(io, client, &client->alias));
    return connect_alias(client);
}

enum err client_open(struct io *io, struct client *client, const char *text,
                     enum client_path_form form, struct client_path *out_path)
{
    TRY(client_open_alias(io, client, text));
    const char *bucket = text + strcspn(text, "/");
    bucket += strspn(bucket, "/");
    size_t bytes = strspn(bucket, NAME_CHARS ".");
    /* Further slashes belong to the key, or `BUCKET/$EMPTY/` would mean the whole bucket. */
    struct client_path path = {.text = text, .key = bucket + bytes + (bucket[bytes] == '/')};
    if (bytes != strcspn(bucket, "/") || bytes >= sizeof path.bucket ||
        (bytes == 0 && form != PATH_ANY))
        return client_fail("cannot use '%s': expected ALIAS/BUCKET", text);
    if (form == PATH_OF_BUCKET && path.key[0] != '\0')
        return client_unsupported("'mc %s' on a part of a bucket", client->command->name);
    memcpy(path.bucket, bucket, bytes);
    *out_path = path;
    return OK;
}

/* --- commands --- */

static enum err set_alias(struct io *io, struct client *client)
{
    struct alias *alias = &client->alias;
    alias->name = name_of(client->words[0]);
    if (!isalpha((uint8_t)alias->name[0]) || alias->name[strspn(alias->name, NAME_CHARS)] != '\0' ||
        strlen(client->words[0]) > strlen(alias->name) + 1)
        return client_fail("cannot use '%s' as the name of an alias", client->words[0]);
    alias->url = mem_copy(client->words[1],
                          strlen(client->words[1]) - client_ends_with_slash(client->words[1]));
    alias->user = client_word_or_line(client, 2);
    alias->password = client_word_or_line(client, 3);
    TRY(connect_alias(client));
    const char *api = client->count == 5 ? client->words[4] : text_or(client->flags, "api", "s3v4"),
               *path = text_or(client->flags, "path", "auto");
    /* MinIO's client cannot work with other values in the file. */
    if ((strcasecmp(api, "s3v4") != 0 && strcasecmp(api, "s3v2") != 0) ||
        (strcasecmp(path, "auto") != 0 && strcasecmp(path, "on") != 0 &&
         strcasecmp(path, "off") != 0))
        return client_fail("cannot add %s: expected --api S3v4 or S3v2, and --path auto, on or off",
                           alias->name);
    json_auto_t *entry =
        json_pack("{s:s, s:s, s:s, s:s, s:s}", "url", alias->url, "accessKey", alias->user,
                  "secretKey", alias->password, "api", api, "path", path);
    if (entry == NULL)
        return client_fail("cannot add %s: its URL or keys are not UTF-8", alias->name);
    /* Given the API, MinIO's client does not ask the server, which need not run yet. */
    if (!client_has(client, "api") &&
        client_try(io, client, (struct remote_request){.method = "GET"}) != OK &&
        strcmp(client->remote.code, "AccessDenied") != 0)
        return client_refused(client, "add", alias->name);
    TRY(client_config_change(io, client, alias->name, entry));
    return client_say(client, "Added %s.", alias->name);
}

static enum err show_alias(struct io *io, struct client *client, const char *text)
{
    client_close(client);
    struct alias *alias = &client->alias;
    alias->name = name_of(text);
    TRY(load(io, client, alias));
    client_print(client, "%s", alias->name);
    client_print(client, "  URL       : %s", alias->url);
    return client_say(client, "  AccessKey : %s", alias->user);
}

static enum err list_aliases(struct io *io, struct client *client)
{
    json_t *all = client->aliases;
    if (client->count == 1)
        return show_alias(io, client, client->words[0]);
    if (json_object_get(all, "local") == NULL)
        puts("local");
    for (void *at = json_object_iter(all); at != NULL; at = json_object_iter_next(all, at))
        TRY(show_alias(io, client, json_object_iter_key(at)));
    return OK;
}

static enum err remove_alias(struct io *io, struct client *client)
{
    AUTO_STRING name = name_of(client->words[0]);
    if (!client_is_remote(client, name))
        return client_fail("cannot remove '%s': there is no such alias", name);
    TRY(client_config_change(io, client, name, NULL));
    return client_say(client, "Removed %s.", name);
}

const struct client_command CLIENT_ALIASES[] = {
    {"alias set", 2, 5, "json api= path=", set_alias, NULL},
    {"alias ls", 0, 1, "", list_aliases, NULL},
    {"alias rm", 1, 1, "json", remove_alias, NULL},
    {0},
};
