/* Requests to the open alias; see client.h. */
#include "client.h"

#include "mc_crypto.h"

enum { ATTEMPTS_MAX = 10, RETRY_MS = 1000, QUERY_BYTES_MAX = 8 << 10 };

/* Only a server that responds is asked again: scripts loop by themselves until it has started. */
enum err client_try(struct io *io, struct client *client, struct remote_request request)
{
    struct remote *remote = &client->remote;
    remote->status = 0;
    remote->code[0] = '\0';
    if (slice_of_text(request.key).bytes > HISTORY_KEY_BYTES_MAX ||
        slice_of_text(request.query).bytes > QUERY_BYTES_MAX)
        return remote_fail(remote, ERR_LIMIT, "a name is too long");
    for (unsigned attempt = 1;; attempt++) {
        AUTO_STRING region = mem_format("%s", client->service.region);
        enum err err = remote_call(io, remote, &request);
        if (err != ERR_IO || attempt == ATTEMPTS_MAX)
            return err;
        if (remote->status == 503)
            TRY(io_sleep_ms(io, RETRY_MS));
        else if (strcmp(region, client->service.region) == 0)
            return err;
    }
}

enum err client_refused(const struct client *client, const char *verb, const char *subject)
{
    const struct remote *remote = &client->remote;
    json_auto_t *error = json_loadb((const char *)remote->body.data, remote->body.bytes, 0, NULL);
    const char *message = remote->status != 0 ? text_of(error, "Message") : "";
    return client_fail("cannot %s %s: %s", verb, subject,
                       message[0] != '\0' ? message : remote->cause);
}

enum err client_call(struct io *io, struct client *client, const char *verb,
                     const struct client_path *path, struct remote_request request)
{
    request.bucket = path->bucket;
    request.key = path->key[0] != '\0' ? path->key : NULL;
    return client_try(io, client, request) == OK ? OK : client_refused(client, verb, path->text);
}

enum err client_get_setting(struct io *io, struct client *client, const struct client_path *path,
                            const char *name)
{
    struct remote *remote = &client->remote;
    enum err err =
        client_try(io, client,
                   (struct remote_request){.method = "GET", .bucket = path->bucket, .query = name});
    if (err == OK)
        return OK;
    if (err != ERR_NOT_FOUND || strcmp(remote->code, "NoSuchBucket") == 0)
        return client_refused(client, "read the settings of", path->bucket);
    bytes_clear(&remote->body);
    remote->reply.root = NULL;
    return OK;
}

enum err client_put_setting(struct io *io, struct client *client, const struct client_path *path,
                            const char *name, const struct bytes *document)
{
    struct remote_request request = {.method = "PUT",
                                     .bucket = path->bucket,
                                     .query = name,
                                     .body = bytes_slice(document),
                                     .with_md5 = true};
    AUTO_STRING subject = mem_format("%s of %s", name, path->bucket);
    if (document->overflow)
        return client_fail("cannot set the %s: it is too long", subject);
    if (client_try(io, client, request) != OK)
        return client_refused(client, "set the", subject);
    return client_say(client, "The %s is set.", subject);
}

/* --- the admin protocol --- */

static enum err encrypt_body(struct io *io, const struct client *client, struct slice body,
                             struct bytes *out)
{
    struct mc_header header = {.suite = MC_ARGON2_AES_GCM};
    uint8_t key[MC_KEY_BYTES];
    io_random(io, header.salt, sizeof header.salt);
    io_random(io, header.nonce, sizeof header.nonce);
    TRY(mc_derive_key(&header, slice_of_text(client->alias.password), key));
    return mc_encrypt(&header, key, body, out);
}

static enum err decrypt_body(const struct client *client, struct slice body, struct bytes *out)
{
    struct mc_header header;
    uint8_t key[MC_KEY_BYTES];
    TRY(mc_header_parse(body, &header));
    TRY(mc_derive_key(&header, slice_of_text(client->alias.password), key));
    return mc_decrypt(&header, key, body, out);
}

static enum err parse_response(const struct client *client, bool decrypts, json_t **out_response)
{
    AUTO_VALUE(bytes) plain = {.max = CLIENT_DOCUMENT_BYTES_MAX};
    const struct bytes *body = decrypts ? &plain : &client->remote.body;
    json_t *response = NULL;
    if (!decrypts || decrypt_body(client, bytes_slice(&client->remote.body), &plain) == OK)
        response = json_loadb((const char *)body->data, body->bytes, JSON_DECODE_ANY, NULL);
    if (response == NULL)
        return client_fail("cannot run mc %s: the response is malformed", client->command->name);
    *out_response = response;
    return OK;
}

static char *query_of(const struct client_admin_call *call)
{
    char *query = NULL;
    for (size_t i = 0; i < sizeof call->query / sizeof call->query[0] && call->query[i][0] != NULL;
         i++) {
        AUTO_STRING pair = s3_call_parameter(call->query[i][0], call->query[i][1]);
        AUTO_STRING former = query;
        query = former != NULL ? mem_format("%s&%s", former, pair) : TAKE(pair);
    }
    return query;
}

enum err client_admin(struct io *io, struct client *client, struct client_admin_call call,
                      json_t **out_response)
{
    AUTO_VALUE(bytes) encrypted = {.max = CLIENT_DOCUMENT_BYTES_MAX};
    AUTO_STRING key = mem_format("admin/v3/%s", call.operation);
    AUTO_STRING query = query_of(&call);
    AUTO_STRING text = call.json != NULL ? json_dumps(call.json, JSON_COMPACT) : NULL;
    struct slice body = text != NULL ? slice_of_text(text) : call.body;
    TRY(client_open_alias(io, client, client->words[0]));
    if (call.encrypts && encrypt_body(io, client, body, &encrypted) != OK)
        return client_fail("cannot encrypt the request: it is too long, or memory is short");
    struct remote_request request = {.method = call.method,
                                     .bucket = "minio",
                                     .key = key,
                                     .query = query,
                                     .body = call.encrypts ? bytes_slice(&encrypted) : body,
                                     .admin_operation = call.operation};
    client->service.region[0] = '\0'; /* no command sends an S3 request afterwards */
    client->service.agent = "madmin";
    if (client_try(io, client, request) != OK)
        return client_refused(client, "run mc", client->command->name);
    return out_response != NULL ? parse_response(client, call.decrypts, out_response) : OK;
}
