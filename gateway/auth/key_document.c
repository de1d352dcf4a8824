/* See gateway/key_document.h. */
#include "gateway/key_document.h"

#include "base/log.h"
#include "base/mem.h"
#include "gateway/fetch.h"
#include "gateway/http_trust.h"
#include "s3/json_fields.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

enum { REASON_BYTES = WEB_KEYS_REASON_BYTES };

bool key_document_is_url(const char *source)
{
    return strstr(source, "://") != NULL && fetch_url_is_allowed(source);
}

static void explain(enum err err, const char *why, char *reason)
{
    (void)snprintf(reason, REASON_BYTES, "%s", err == ERR_LIMIT ? "it is too long" : why);
}

static enum err read_all(FILE *file, struct bytes *out)
{
    uint8_t piece[4096];
    for (size_t got = 1; got > 0 && !out->overflow;) {
        got = fread(piece, 1, sizeof piece, file);
        bytes_append(out, slice_of(piece, got));
    }
    return ferror(file) != 0 ? ERR_IO : out->overflow ? ERR_LIMIT : OK;
}

static enum err read_file(const char *path, struct bytes *out, char *reason)
{
    struct stat status;
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode)) { /* a pipe can be read only once */
        explain(ERR_IO, "it is not a regular file", reason);
        return ERR_IO;
    }
    FILE *file = fopen(path, "re");
    enum err err = file == NULL ? ERR_IO : read_all(file, out);
    if (err != OK)
        explain(err, strerror(errno), reason);
    if (file != NULL)
        (void)fclose(file); /* it was only read */
    return err;
}

/* --- while serving --- */

static enum err read_url(struct io *io, struct lane *lane, const struct fetch_request *request,
                         struct fetch_response *response, char *reason)
{
    enum err err = fetch(io, lane, request, response);
    if (err != OK) {
        explain(ERR_IO, response->body.overflow ? "it is too long" : response->cause, reason);
        return err;
    }
    if (response->status == 200)
        return OK;
    (void)snprintf(reason, REASON_BYTES, "the server responded with status %u", response->status);
    return ERR_IO;
}

struct parsing {
    const char *path; /* NULL: `document` has been fetched */
    struct bytes *document;
    struct web_keys **out_keys;
    char *reason;
    enum err result;
};

static void parse(struct lane *lane, void *argument)
{
    (void)lane;
    struct parsing *job = argument;
    job->result = job->path != NULL ? read_file(job->path, job->document, job->reason) : OK;
    if (job->result == OK)
        job->result = web_keys_new(bytes_slice(job->document), job->out_keys, job->reason);
}

static enum err read_discovery(struct io *io, struct lane *lane,
                               const struct issuer_options *options, json_t **out_document,
                               char *reason)
{
    AUTO_VALUE(fetch_response) response = {.body.max = WEB_KEYS_BYTES_MAX};
    struct fetch_request request = {
        .url = options->discovery, .ca_path = options->ca, .allows_http = options->is_development};
    TRY(read_url(io, lane, &request, &response, reason));
    json_auto_t *document =
        json_loadb((const char *)response.body.data, response.body.bytes, 0, NULL);
    struct slice issuer = text_slice_of(document, "issuer");
    if (issuer_accepts(options, issuer, issuer)) {
        *out_document = TAKE(document);
        return OK;
    }
    if (issuer.bytes == 0)
        explain(ERR_IO, "it is not a discovery document with an issuer", reason);
    else
        (void)snprintf(reason, REASON_BYTES, "it names another issuer, %.*s, instead of %s",
                       SLICE_PRINT(issuer), options->issuer); /* a long one is cut */
    return ERR_IO;
}

/* The URL is borrowed from the discovery document. */
static enum err find_url(const struct issuer_options *options, const json_t *document,
                         const char *member, const char **out_url, char *reason)
{
    const char *url = text_of(document, member);
    if (strstr(url, "://") == NULL || !fetch_url_is_usable(url, options->is_development) ||
        (strncasecmp(options->discovery, "https:", 6) == 0 && strncasecmp(url, "https:", 6) != 0)) {
        (void)snprintf(reason, REASON_BYTES, "it is not a discovery document with an HTTPS %s",
                       member); /* it fits */
        return ERR_IO;
    }
    *out_url = url;
    return OK;
}

enum err key_document_discover(struct io *io, struct lane *lane,
                               const struct issuer_options *options, const char *member,
                               char **out_url, char reason[WEB_KEYS_REASON_BYTES])
{
    json_auto_t *document = NULL;
    const char *url = NULL;
    TRY(read_discovery(io, lane, options, &document, reason));
    TRY(find_url(options, document, member, &url, reason));
    *out_url = mem_format("%s", url);
    return OK;
}

enum err key_document_load(struct io *io, struct lane *lane, const struct issuer_options *options,
                           struct web_keys **out_keys, char **out_issuer,
                           char reason[WEB_KEYS_REASON_BYTES])
{
    json_auto_t *discovery = NULL;
    const char *source = options->keys;
    if (options->keys == NULL || options->issuer == NULL)
        TRY(read_discovery(io, lane, options, &discovery, reason));
    if (options->keys == NULL)
        TRY(find_url(options, discovery, "jwks_uri", &source, reason));
    AUTO_VALUE(fetch_response) response = {.body.max = WEB_KEYS_BYTES_MAX};
    struct fetch_request request = {
        .url = source, .ca_path = options->ca, .allows_http = options->is_development};
    struct parsing job = {.document = &response.body, .out_keys = out_keys, .reason = reason};
    if (options->keys == NULL || key_document_is_url(source))
        TRY(read_url(io, lane, &request, &response, reason));
    else
        job.path = source;
    enum err err = lane_run(io, lane, parse, &job);
    if (err != OK)
        explain(err, err_text(err), reason);
    TRY(err != OK ? err : job.result);
    *out_issuer = discovery != NULL ? mem_format("%s", text_of(discovery, "issuer")) : NULL;
    return OK;
}

/* --- at startup --- */

/* The flag, or the variable of a named provider. Release it with mem_free. */
static char *setting_name(const struct issuer_options *options, const char *setting)
{
    if (strcmp(options->name, PROVIDER_DEFAULT) == 0)
        return mem_format("--web-identity-%s", setting);
    char *variable = mem_format("SHALE_WEB_IDENTITY_%s_%s", setting, options->name);
    for (char *c = variable; *c != '\0'; c++)
        *c = (char)toupper((uint8_t)*c);
    return variable;
}

static enum err check_keys(const struct issuer_options *options)
{
    const char *path = options->keys;
    AUTO_STRING setting = setting_name(options, "keys");
    char reason[REASON_BYTES];
    AUTO_VALUE(bytes) document = {.max = WEB_KEYS_BYTES_MAX};
    struct web_keys *keys = NULL;
    enum err err = read_file(path, &document, reason);
    if (err == OK)
        err = web_keys_new(bytes_slice(&document), &keys, reason);
    web_keys_free(keys);
    if (err != OK)
        log_error("gateway: cannot load %s %s: %s; give a file with the "
                  "provider's JWKS, or its https:// URL",
                  setting, path, reason);
    return err;
}

static enum err check_ca(const struct issuer_options *options)
{
    const char *path = options->ca;
    AUTO_STRING setting = setting_name(options, "ca");
    AUTO(http_trust) trust = NULL;
    const char *cause = NULL;
    if (http_trust_load_authorities(path, &trust, &cause) == OK)
        return OK;
    log_error("gateway: cannot load %s %s: %s; give a file with certificates in PEM format",
              setting, path, cause);
    return ERR_INVALID;
}

enum err key_document_check(const struct issuer_options *options)
{
    if (options->ca != NULL)
        TRY(check_ca(options));
    return options->keys == NULL || key_document_is_url(options->keys) ? OK : check_keys(options);
}
