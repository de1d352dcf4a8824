/* See admin_ask.h. */
#include "admin_ask.h"

#include "base/mem.h"
#include "base/text.h"
#include "gateway/http_client.h"
#include "gateway/local_socket.h"
#include "s3/json_fields.h"
#include "s3/uri.h"

#include <string.h>
#include <unistd.h>

enum { PAGES_MAX = 100000 };

char *admin_url(const char *path, const char *const *pairs)
{
    AUTO_VALUE(bytes) url = {.max = SIZE_MAX};
    char separator = strchr(path, '?') != NULL ? '&' : '?';
    bytes_append_text(&url, path);
    for (; pairs[0] != NULL; pairs += 2) {
        if (pairs[1] == NULL)
            continue;
        bytes_append_format(&url, "%c%s=", separator, pairs[0]);
        s3_uri_encode(&url, slice_of_text(pairs[1]), false);
        separator = '&';
    }
    return slice_to_text(bytes_slice(&url));
}

static unsigned call_timeout_s(const struct admin_run *run)
{
    return run->call_timeout_s != 0 ? run->call_timeout_s : ADMIN_CALL_TIMEOUT_S;
}

/* For each request, because the server can start or be upgraded while a command waits. */
static struct http_client *choose_client(struct admin_run *run)
{
    uid_t owner = 0;
    AUTO_STRING name = run->local == NULL ? local_socket_find(run->address, &owner) : NULL;
    if (name != NULL)
        run->local = http_client_new(&(struct http_client_options){
            .address = run->address, .socket_name = name, .socket_owner = owner});
    return run->local != NULL ? run->local : run->network;
}

static enum err ask_once(struct admin_run *run, const char *method, const char *target,
                         struct slice headers, struct bytes *out, struct http_result *result)
{
    struct http_call call = {
        .method = method,
        .target = target,
        .headers = headers,
        .body = run->body,
        .response_body = out,
        .download = run->download,
    };
    bytes_clear(out);
    uint64_t former_ns =
        io_set_deadline(run->io, io_now_ns(run->io) + call_timeout_s(run) * IO_NS_PER_S);
    run->client = choose_client(run);
    enum err err = http_client_call(run->io, run->client, &call, result);
    if (err != OK && run->client == run->local && !http_client_sent_request(run->local)) {
        http_client_free(TAKE(run->local)); /* the server has stopped or was replaced */
        run->client = choose_client(run);
        err = http_client_call(run->io, run->client, &call, result);
    }
    (void)io_set_deadline(run->io, former_ns);
    return err;
}

static bool demands_tls(const struct http_result *result, const struct bytes *body)
{
    static const char message[] = "<Message>This port accepts HTTPS only.</Message>";
    return result->status == 400 && body->bytes > 0 &&
           memmem(body->data, body->bytes, message, strlen(message)) != NULL;
}

/* The root credentials are sent only where they are asked for. ERR_UNSUPPORTED: needs TLS. */
enum err admin_call(struct admin_run *run, const char *method, const char *target,
                    struct bytes *out, struct http_result *result)
{
    TRY(ask_once(run, method, target, slice_of(NULL, 0), out, result));
    if (demands_tls(result, out))
        return FAIL(ERR_UNSUPPORTED, "the listener requires TLS");
    if (result->status != 401 || run->credentials == NULL)
        return OK;
    AUTO_VALUE(bytes) header = {.max = 4096};
    bytes_append_text(&header, "Authorization: Basic ");
    text_base64(&header, slice_of_text(run->credentials));
    bytes_append_text(&header, "\r\n");
    return ask_once(run, method, target, bytes_slice(&header), out, result);
}

static int complain_unreached(struct admin_run *run, enum err err)
{
    run->is_refused = err == ERR_UNSUPPORTED || err == ERR_MISMATCH;
    if (err == ERR_UNSUPPORTED)
        fprintf(run->errors,
                "shale: cannot connect to %s: it accepts only HTTPS; pass --ca FILE, or an "
                "address that begins with https://\n",
                run->address);
    else if (err == ERR_MISMATCH)
        fprintf(
            run->errors,
            "shale: cannot establish TLS with %s: %s; check that the listener uses TLS, that its "
            "certificate names this host, and that --ca FILE holds its issuer\n",
            run->address, http_client_failure(run->client));
    else if (err == ERR_TIMEOUT && http_client_sent_request(run->client))
        fprintf(run->errors,
                "shale: %s accepted the connection but did not respond within %u s; a requested "
                "change may still take effect; see that host's log, or ask another host\n",
                run->address, call_timeout_s(run));
    else
        fprintf(run->errors,
                "shale: cannot connect to %s (%s); specify the admin listener with --address "
                "HOST:PORT\n",
                run->address, http_client_failure(run->client));
    return ADMIN_UNREACHED;
}

static int complain_refused(struct admin_run *run, json_t *answer, const struct bytes *text,
                            unsigned status)
{
    run->is_refused = status < 500;
    AUTO_STRING body = slice_to_text(bytes_slice(text));
    const char *error = json_string_value(json_object_get(answer, "error"));
    fprintf(run->errors, "shale: ");
    /* Every release lists its routes in response to one that it does not know. */
    if (status == 404 && strncmp(body, "/health/live, ", strlen("/health/live, ")) == 0)
        fputs("cannot run the command: this host runs a release that does not have it; finish the "
              "upgrade, or choose an upgraded host with --address",
              run->errors);
    else if (strncmp(body, "<?xml", strlen("<?xml")) == 0)
        fputs("cannot run the command: this is an S3 listener; give the admin address, by default "
              "port 9001",
              run->errors);
    else if (error != NULL)
        admin_print_text(run->errors, error);
    else
        admin_print_text(run->errors, body[0] != '\0' ? body : "no reason given");
    fprintf(run->errors, " (status %u)\n", status);
    json_decref(answer);
    return ADMIN_CARE;
}

int admin_ask_text(struct admin_run *run, const char *method, const char *target, struct bytes *out)
{
    struct http_result result;
    if (strlen(target) >= S3_TARGET_BYTES_MAX)
        return ADMIN_USAGE;
    enum err err = admin_call(run, method, target, out, &result);
    if (err != OK)
        return complain_unreached(run, err);
    if (result.status < 300)
        return 0;
    return complain_refused(run, json_loadb((const char *)out->data, out->bytes, 0, NULL), out,
                            result.status);
}

int admin_ask(struct admin_run *run, const char *method, const char *target, json_t **out_answer)
{
    AUTO_VALUE(bytes) text = {.max = ADMIN_ANSWER_BYTES_MAX};
    *out_answer = NULL;
    int status = admin_ask_text(run, method, target, &text);
    if (status != 0)
        return status;
    *out_answer = json_loadb((const char *)text.data, text.bytes, 0, NULL);
    return *out_answer != NULL ? 0 : complain_refused(run, NULL, &text, 200);
}

int admin_ask_pages(struct admin_run *run, const char *target, const char *list,
                    json_t **out_answer)
{
    json_auto_t *answer = NULL;
    int status = admin_ask(run, "GET", target, &answer);
    for (unsigned count = 1; status == 0 && text_of(answer, "next")[0] != '\0'; count++) {
        json_auto_t *page = NULL;
        AUTO_STRING url = ADMIN_URL(target, "after", text_of(answer, "next"));
        if (count == PAGES_MAX) {
            fprintf(run->errors, "shale: cannot read the list: it has more than %d pages\n",
                    PAGES_MAX);
            return ADMIN_CARE;
        }
        status = admin_ask(run, "GET", url, &page);
        /* These fail only without memory, or without a page. */
        (void)json_array_extend(json_object_get(answer, list), json_object_get(page, list));
        (void)json_object_set_new(answer, "next", json_string(text_of(page, "next")));
    }
    (void)json_object_del(answer, "next"); /* it can be absent */
    *out_answer = status == 0 ? TAKE(answer) : NULL;
    return status;
}

json_t *admin_try_get(struct admin_run *run, const char *target, unsigned *out_http_status)
{
    AUTO_VALUE(bytes) text = {.max = ADMIN_ANSWER_BYTES_MAX};
    struct http_result result;
    *out_http_status = admin_call(run, "GET", target, &text, &result) == OK ? result.status : 0;
    return *out_http_status == 200 ? json_loadb((const char *)text.data, text.bytes, 0, NULL)
                                   : NULL;
}

int admin_show(struct admin_run *run, json_t *answer, admin_show_fn *fn)
{
    json_auto_t *shown = run->selection != NULL
                             ? admin_select(run->selection, run->words[0], run->selected, answer)
                             : json_incref(answer);
    if (run->selection != NULL && shown == NULL) {
        json_decref(answer);
        return ADMIN_CARE;
    }
    if (run->watch && !run->json && isatty(STDOUT_FILENO) == 1)
        fputs("\033[H\033[2J", stdout);
    int status = fn(answer, run->json ? run->nowhere : run->out);
    if (run->json) {
        (void)json_dumpf(shown, run->out, run->watch ? JSON_COMPACT : JSON_INDENT(2));
        fputc('\n', run->out);
    }
    (void)fflush(run->out); /* a reader that left is found at the end */
    json_decref(answer);
    return status;
}

int admin_get(struct admin_run *run, const char *target, admin_show_fn *fn)
{
    json_t *answer = NULL;
    int status = admin_ask(run, "GET", target, &answer);
    return status != 0 ? status : admin_show(run, answer, fn);
}

int admin_post(struct admin_run *run, const char *target, admin_show_fn *fn)
{
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", target, &answer);
    return status != 0 ? status : admin_show(run, answer, fn);
}

int admin_show_text(struct admin_run *run, const char *target)
{
    AUTO_VALUE(bytes) text = {.max = ADMIN_ANSWER_BYTES_MAX};
    struct http_result result;
    enum err err = admin_call(run, "GET", target, &text, &result);
    if (err != OK)
        return complain_unreached(run, err);
    if (result.status == 401)
        return complain_refused(run, json_loadb((const char *)text.data, text.bytes, 0, NULL),
                                &text, result.status);
    run->is_refused = result.status >= 300 && result.status < 500;
    (void)fwrite(text.data, 1, text.bytes, run->out); /* of our own words */
    return result.status == 200 ? 0 : ADMIN_CARE;
}

int admin_stream(struct admin_run *run, const char *target, const struct http_download *download)
{
    AUTO_VALUE(bytes) text = {.max = ADMIN_ANSWER_BYTES_MAX};
    struct http_result result;
    run->download = download;
    enum err err = admin_call(run, "GET", target, &text, &result);
    run->download = NULL;
    if (err != OK && (err == ERR_UNSUPPORTED || !http_client_sent_request(run->client)))
        return complain_unreached(run, err);
    if (err != OK || result.status == 200)
        return 0;
    return complain_refused(run, json_loadb((const char *)text.data, text.bytes, 0, NULL), &text,
                            result.status);
}
