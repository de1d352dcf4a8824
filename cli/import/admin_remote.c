/* Requests to the admin listener of the destination, for what the S3 API cannot set. */
#include "import_private.h"

#include "base/mem.h"

enum { RETRY_MS = 1000 };

enum err admin_remote_call(struct io *io, struct import *import, const char *method,
                           const char *target, const json_t *body, json_t **out_response)
{
    struct admin_run *admin = &import->admin;
    struct remote *remote = &import->main.destination;
    AUTO_VALUE(bytes) text = {.max = ADMIN_ANSWER_BYTES_MAX};
    struct http_result result = {0};
    char *encoded = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
    admin->io = io;
    admin->body = slice_of_text(encoded);
    enum err err = admin_call(admin, method, target, &text, &result);
    for (uint32_t i = 0;
         i < remote->service->retries && (err == ERR_TIMEOUT || result.status >= 502); i++) {
        result.status = 0;
        err = io_sleep_ms(io, RETRY_MS);
        if (err == OK)
            err = admin_call(admin, method, target, &text, &result);
    }
    admin->body = slice_of(NULL, 0);
    mem_free(encoded);
    import->main.cause = remote->cause;
    if (err != OK)
        return remote_fail(remote, ERR_IO,
                           "cannot reach the admin listener at %s: %s; specify it with "
                           "--admin-address",
                           admin->address,
                           err == ERR_UNSUPPORTED ? "it accepts only HTTPS"
                                                  : http_client_failure(admin->client));
    json_t *response = json_loadb((const char *)text.data, text.bytes, 0, NULL);
    const char *error = json_string_value(json_object_get(response, "error"));
    if (result.status >= 300 || response == NULL)
        err =
            remote_fail(remote, result.status == 400 || result.status == 409 ? ERR_INVALID : ERR_IO,
                        "the admin listener responded %u: %.400s", result.status,
                        error != NULL ? error : "no reason given");
    if (err == OK && out_response != NULL)
        *out_response = response;
    else
        json_decref(response);
    return err;
}
