/* Requests of `shale bench`, signed with SigV4 and an unsigned payload. */
#include "base/mem.h"
#include "bench_private.h"
#include "runtime/deadline.h"
#include "s3/date.h"
#include "s3/signer.h"

#include <inttypes.h>
#include <string.h>

enum {
    HEADER_BYTES_MAX = 4096,
    ANSWER_BYTES_MAX = 64 << 10,
    UPLOAD_ID_BYTES = 512,
    REQUEST_TIMEOUT_S = 60,
    /* Of a hundred mixed ones. */
    MIXED_GETS = 45,
    MIXED_STATS = 30,
    MIXED_PUTS = 15,
};

const char *const bench_operation_names[BENCH_OPERATION_COUNT] = {
    [BENCH_PUT] = "put",       [BENCH_GET] = "get",     [BENCH_STAT] = "stat",
    [BENCH_LIST] = "list",     [BENCH_MIXED] = "mixed", [BENCH_MULTIPART] = "multipart",
    [BENCH_DELETE] = "delete",
};

static uint64_t next_random(struct bench_client *client)
{
    client->random ^= client->random << 13;
    client->random ^= client->random >> 7;
    client->random ^= client->random << 17;
    return client->random;
}

/* --- a signed request --- */

static void sign(const struct bench_client *client, const char *method, struct slice target,
                 struct bytes *out)
{
    static const char unsigned_payload[] = "UNSIGNED-PAYLOAD";
    const struct bench_target *shared = client->target;
    char date[S3_DATE_BASIC_CHARS + 1];
    uint64_t now_ms = io_wall_ms(client->io);
    s3_date_format_basic(now_ms, date);
    const struct s3_header headers[] = {
        {SLICE_LITERAL("host"), slice_of_text(client->endpoint->address)},
        {SLICE_LITERAL("x-amz-content-sha256"), slice_of_text(unsigned_payload)},
        {SLICE_LITERAL("x-amz-date"), slice_of_text(date)},
    };
    struct s3_head head = {
        .method = slice_of_text(method),
        .target = target,
        .version = SLICE_LITERAL("HTTP/1.1"),
        .headers = headers,
        .header_count = sizeof headers / sizeof *headers,
    };
    struct s3_signer signer = {shared->access_key, shared->secret_key,
                               slice_of_text(shared->region), now_ms};
    bytes_append_format(out, "x-amz-content-sha256: %s\r\nx-amz-date: %s\r\nAuthorization: ",
                        unsigned_payload, date);
    s3_signer_authorize(&signer, &head, out, NULL);
    bytes_append_text(out, "\r\n");
}

static const char *hint_for(unsigned status)
{
    if (status == 403)
        return "; check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and the user's policies";
    if (status == 400)
        return "; check the bucket name, the region, and whether the endpoint needs https://";
    return "";
}

static bool fail(struct bench_client *client, const char *method, const char *target,
                 const char *why)
{
    if (client->error == NULL)
        client->error = mem_format("%s %s: %s", method, target, why);
    return false;
}

/* `answer` (or NULL) gets the body, and has the error when there is one. */
static bool request(struct bench_client *client, const char *method, const char *target,
                    struct slice body, struct bytes *answer, struct http_result *result)
{
    AUTO_VALUE(bytes) headers = {.max = HEADER_BYTES_MAX};
    sign(client, method, slice_of_text(target), &headers);
    struct http_call call = {
        .method = method,
        .target = target,
        .headers = bytes_slice(&headers),
        .body = body,
        .response_body = answer,
    };
    enum err err = WITH_TIMEOUT(client->io, REQUEST_TIMEOUT_S * IO_NS_PER_S,
                                http_client_call(client->io, client->http, &call, result));
    if (err != OK)
        return fail(client, method, target, http_client_failure(client->http));
    if (result->status < 300)
        return true;
    AUTO_STRING status = mem_format("status %u%s", result->status, hint_for(result->status));
    return fail(client, method, target, status);
}

/* --- one object --- */

static char *name_object(const struct bench_client *client, uint64_t object)
{
    return mem_format("/%s/%03u/%010" PRIu64, client->target->bucket, client->number, object);
}

static bool put(struct bench_client *client, uint64_t *bytes)
{
    AUTO_STRING target = name_object(client, client->end);
    struct http_result result;
    if (!request(client, "PUT", target, client->target->body, NULL, &result))
        return false;
    client->end++;
    *bytes += client->target->body.bytes;
    return true;
}

static bool read_one(struct bench_client *client, const char *method, uint64_t *bytes)
{
    struct http_result result;
    uint64_t count = client->end - client->first;
    if (count == 0)
        return fail(client, method, client->target->bucket,
                    "no objects to read; run the put operation first");
    AUTO_STRING target = name_object(client, client->first + next_random(client) % count);
    if (!request(client, method, target, slice_of(NULL, 0), NULL, &result))
        return false;
    bool is_get = strcmp(method, "GET") == 0;
    if (is_get && result.body_bytes != client->target->body.bytes)
        return fail(client, method, target, "unexpected response length");
    *bytes += result.body_bytes;
    return true;
}

static bool list(struct bench_client *client)
{
    AUTO_STRING target =
        mem_format("/%s?list-type=2&prefix=%03u%%2F", client->target->bucket, client->number);
    struct http_result result;
    return request(client, "GET", target, slice_of(NULL, 0), NULL, &result);
}

static bool remove_one(struct bench_client *client)
{
    AUTO_STRING target = name_object(client, client->first);
    struct http_result result;
    client->first++; /* also when it fails: another one may not */
    return request(client, "DELETE", target, slice_of(NULL, 0), NULL, &result);
}

/* --- multipart --- */

/* The text of the first element of that name; false: there is none, or it is long. */
static bool find_element(const struct bytes *xml, const char *name, char *out, size_t bytes_max)
{
    AUTO_STRING start = mem_format("<%s>", name);
    struct slice text = bytes_slice(xml);
    const uint8_t *found = memmem(text.data, text.bytes, start, strlen(start));
    if (found == NULL)
        return false;
    struct slice rest = slice_skip(text, (size_t)(found - text.data) + strlen(start));
    struct slice value = slice_first(rest, slice_find(rest, '<'));
    if (value.bytes >= bytes_max)
        return false;
    memcpy(out, value.data, value.bytes);
    out[value.bytes] = '\0';
    return true;
}

static bool put_parts(struct bench_client *client, const char *object, const char *id,
                      struct bytes *list, uint64_t *bytes)
{
    struct http_result result;
    for (uint32_t i = 1; i <= client->target->part_count; i++) {
        AUTO_STRING target = mem_format("%s?partNumber=%u&uploadId=%s", object, i, id);
        if (!request(client, "PUT", target, client->target->body, NULL, &result))
            return false;
        bytes_append_format(list, "<Part><PartNumber>%u</PartNumber><ETag>%.*s</ETag></Part>", i,
                            SLICE_PRINT(http_client_header(client->http, "ETag")));
        *bytes += client->target->body.bytes;
    }
    return true;
}

static char *name_parts(const struct bench_client *client)
{
    return mem_format("/%s/%03u/parts", client->target->bucket, client->number);
}

static bool put_multipart(struct bench_client *client, uint64_t *bytes)
{
    AUTO_STRING object = name_parts(client);
    AUTO_STRING begin = mem_format("%s?uploads", object);
    char id[UPLOAD_ID_BYTES];
    struct http_result result;
    AUTO_VALUE(bytes) answer = {.max = ANSWER_BYTES_MAX};
    AUTO_VALUE(bytes) list = {.max = 4 << 20};
    if (!request(client, "POST", begin, slice_of(NULL, 0), &answer, &result))
        return false;
    if (!find_element(&answer, "UploadId", id, sizeof id))
        return fail(client, "POST", begin, "the response has no UploadId");
    bytes_append_text(&list, "<CompleteMultipartUpload>");
    if (!put_parts(client, object, id, &list, bytes))
        return false;
    bytes_append_text(&list, "</CompleteMultipartUpload>");
    AUTO_STRING complete = mem_format("%s?uploadId=%s", object, id);
    return request(client, "POST", complete, bytes_slice(&list), NULL, &result);
}

/* --- by name --- */

static bool do_mixed(struct bench_client *client, uint64_t *bytes)
{
    unsigned draw = (unsigned)(next_random(client) % 100);
    if (client->end - client->first < 2 || draw < MIXED_PUTS)
        return put(client, bytes);
    if (draw < MIXED_PUTS + MIXED_GETS)
        return read_one(client, "GET", bytes);
    return draw < MIXED_PUTS + MIXED_GETS + MIXED_STATS ? read_one(client, "HEAD", bytes)
                                                        : remove_one(client);
}

bool bench_do(struct bench_client *client, enum bench_operation operation, uint64_t *bytes)
{
    switch (operation) {
    case BENCH_PUT:
        return put(client, bytes);
    case BENCH_GET:
        return read_one(client, "GET", bytes);
    case BENCH_STAT:
        return read_one(client, "HEAD", bytes);
    case BENCH_LIST:
        return list(client);
    case BENCH_MIXED:
        return do_mixed(client, bytes);
    case BENCH_MULTIPART:
        return put_multipart(client, bytes);
    case BENCH_DELETE:
        return remove_one(client);
    case BENCH_OPERATION_COUNT:
        break;
    }
    return false;
}

bool bench_make_bucket(struct bench_client *client, bool *out_made)
{
    AUTO_STRING target = mem_format("/%s", client->target->bucket);
    struct http_result result = {0};
    *out_made = request(client, "PUT", target, slice_of(NULL, 0), NULL, &result);
    /* 403: a key can be limited to the objects of one bucket. */
    if (*out_made || (result.status != 409 && result.status != 403))
        return *out_made;
    mem_free(client->error);
    client->error = NULL;
    return request(client, "HEAD", target, slice_of(NULL, 0), NULL, &result);
}

void bench_warm_up(struct bench_client *client)
{
    AUTO_STRING target = mem_format("/%s", client->target->bucket);
    struct http_result result;
    if (!request(client, "HEAD", target, slice_of(NULL, 0), NULL, &result))
        mem_free(TAKE(client->error));
}

bool bench_remove_parts(struct bench_client *client)
{
    AUTO_STRING target = name_parts(client);
    struct http_result result;
    return request(client, "DELETE", target, slice_of(NULL, 0), NULL, &result);
}

bool bench_remove_bucket(struct bench_client *client)
{
    AUTO_STRING target = mem_format("/%s", client->target->bucket);
    struct http_result result;
    return request(client, "DELETE", target, slice_of(NULL, 0), NULL, &result);
}
