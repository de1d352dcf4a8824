/* See sim_client.h. */
#include "sim_client.h"

#include "base/md5.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/text_list.h"
#include "s3/sse.h"
#include "s3/uri.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    BATCH_MAX = 1000,
    DELETERS_MAX = 16,
    REQUEST_S = 60,
    RETRY_MS = 500,
    TEXT_BYTES_MAX = 8192,
    DOCUMENT_BYTES_MAX = 8 << 20
};

#define FORMAT_INTO(text, format)                                                                  \
    do {                                                                                           \
        va_list arguments;                                                                         \
        va_start(arguments, format);                                                               \
        vsnprintf(text, sizeof(text), format, arguments);                                          \
        va_end(arguments);                                                                         \
    } while (0)

_Noreturn void client_fail(const struct ending *ending, const char *format, ...)
{
    char text[TEXT_BYTES_MAX];
    FORMAT_INTO(text, format);
    fprintf(stderr, "%s, seed %" PRIu64 ", ending, now_ns=%" PRIu64 ": %s\n", ending->story,
            ending->seed, sim_now_ns(ending->sim), text);
    abort();
}

static bool is_set(void *flag)
{
    return *(const bool *)flag;
}

void client_sleep_ms(const struct ending *ending, uint64_t ms)
{
    (void)sim_run(ending->sim, is_set, &(bool){false}, sim_now_ns(ending->sim) + ms * IO_NS_PER_MS);
}

/* --- requests --- */

struct call {
    const struct ending *ending;
    const struct ending_host *host;
    const struct request *request;
    bool is_admin, is_done;
    struct reply reply;
    struct admin_response admin;
};

void reply_deinit(struct reply *reply)
{
    mem_free(reply->body);
}

static struct reply perform(struct io *io, const struct call *call, struct node *node,
                            bool encrypts)
{
    struct requester requester = {.sim = call->ending->sim,
                                  .node = node,
                                  .at_once = true,
                                  .encrypts = encrypts,
                                  .verbose = getenv("SIM_VERBOSE") != NULL};
    struct memory_exchange memory;
    struct reply reply = {0};
    request_perform(io, &requester, call->request, &memory, &reply.status);
    if (reply.status == 200 && strcmp(call->request->method, "GET") == 0 &&
        memory.exchange.content_bytes != memory.answer_bytes &&
        memory.exchange.content_bytes != EXCHANGE_LENGTH_UNKNOWN)
        reply.status = 0;
    reply.body = slice_to_text(bytes_slice(&memory.answer));
    reply.bytes = memory.answer_bytes;
    reply.hides_digest =
        memory.answer.overflow ||
        slice_equal_text(memory_exchange_answer_header(&memory, SSE_HEADER), "aws:kms") ||
        memory_exchange_answer_header(&memory, SSE_HEADER "-customer-algorithm").bytes > 0;
    memory_exchange_deinit(&memory);
    return reply;
}

static void call_fiber(struct io *io, void *argument)
{
    struct call *call = argument;
    struct node *node = call->ending->acquire(io, call->host->context);
    bool is_get = strcmp(call->request->method, "GET") == 0;
    if (node != NULL) {
        (void)io_set_deadline(io, io_now_ns(io) + REQUEST_S * IO_NS_PER_S);
        if (call->is_admin)
            call->admin = admin_call(io, node, call->host->metrics, call->request->method,
                                     call->request->target);
        else
            call->reply = perform(io, call, node, call->ending->encrypts && !is_get);
        /* Not every listed object was written in the mode of its key, so only SSE-C asks for it. */
        if (call->ending->encrypts && is_get && call->reply.status == 400) {
            reply_deinit(&call->reply);
            call->reply = perform(io, call, node, true);
        }
        call->ending->release(io, call->host->context);
    }
    call->is_done = true;
}

static uint64_t patience_end_ns(const struct ending *ending)
{
    return sim_now_ns(ending->sim) + CLIENT_PATIENCE_S * IO_NS_PER_S;
}

static void begin_call(struct call *call)
{
    const struct ending *ending = call->ending;
    while (call->host == NULL || (call->is_admin && call->host->directory_count == 0))
        call->host = &ending->hosts[sim_draw(ending->sim, ending->host_count)];
    if (sim_spawn(call->host->machine, 0, call_fiber, call) != OK)
        client_fail(ending, "no fiber");
}

static void await_call(struct call *call)
{
    if (!sim_run(call->ending->sim, is_set, &call->is_done, patience_end_ns(call->ending)))
        client_fail(call->ending, "%s %s hangs", call->request->method, call->request->target);
}

struct reply client_try(const struct ending *ending, const struct ending_host *host,
                        const struct request *request)
{
    struct call call = {.ending = ending, .host = host, .request = request};
    begin_call(&call);
    await_call(&call);
    if (call.reply.body == NULL)
        call.reply.body = mem_format("%s", "the host does not serve");
    return call.reply;
}

struct visit {
    const struct ending *ending;
    const struct ending_host *host;
    void (*run)(struct io *io, struct node *node, void *argument);
    void *argument;
    bool has_run, is_done;
};

static void visit_fiber(struct io *io, void *argument)
{
    struct visit *visit = argument;
    struct node *node = visit->ending->acquire(io, visit->host->context);
    if (node != NULL) {
        (void)io_set_deadline(io, io_now_ns(io) + REQUEST_S * IO_NS_PER_S);
        visit->run(io, node, visit->argument);
        visit->ending->release(io, visit->host->context);
    }
    visit->has_run = node != NULL;
    visit->is_done = true;
}

bool client_run_on(const struct ending *ending, const struct ending_host *host,
                   void (*run)(struct io *io, struct node *node, void *argument), void *argument)
{
    struct visit visit = {.ending = ending, .host = host, .run = run, .argument = argument};
    if (sim_spawn(host->machine, 0, visit_fiber, &visit) != OK ||
        !sim_run(ending->sim, is_set, &visit.is_done, patience_end_ns(ending)))
        client_fail(ending, "a call on a host hangs");
    return visit.has_run;
}

static bool is_final(const struct ending *ending, unsigned status, uint64_t until_ns)
{
    return (status != 0 && (status < 500 || status == 501)) || sim_now_ns(ending->sim) >= until_ns;
}

struct reply client_call(const struct ending *ending, const struct ending_host *host,
                         const struct request *request)
{
    for (uint64_t until_ns = patience_end_ns(ending);; client_sleep_ms(ending, RETRY_MS)) {
        struct reply reply = client_try(ending, host, request);
        if (is_final(ending, reply.status, until_ns))
            return reply;
        reply_deinit(&reply);
    }
}

char *client_expect(const struct ending *ending, unsigned status, const char *method,
                    const char *format, ...)
{
    char target[TEXT_BYTES_MAX];
    FORMAT_INTO(target, format);
    struct reply reply =
        client_call(ending, NULL, &(struct request){.method = method, .target = target});
    if (reply.status != status)
        client_fail(ending, "%s %s receives %u %s", method, target, reply.status, reply.body);
    return reply.body;
}

struct admin_response client_admin(const struct ending *ending, const char *method,
                                   const char *format, ...)
{
    char target[TEXT_BYTES_MAX];
    FORMAT_INTO(target, format);
    for (uint64_t until_ns = patience_end_ns(ending);; client_sleep_ms(ending, RETRY_MS)) {
        struct call call = {.ending = ending,
                            .request = &(struct request){.method = method, .target = target},
                            .is_admin = true};
        begin_call(&call);
        await_call(&call);
        if (is_final(ending, call.admin.status, until_ns))
            return call.admin;
        admin_response_deinit(&call.admin);
    }
}

/* --- listings --- */

char *xml_text(const char *xml, const char *name)
{
    AUTO_STRING tag = mem_format("<%s>", name);
    const char *from = strstr(xml, tag);
    from = from != NULL ? from + strlen(tag) : "";
    return slice_to_text(slice_of(from, strcspn(from, "<")));
}

void listing_deinit(struct listing *listing)
{
    for (uint32_t i = 0; i < listing->count; i++) {
        mem_free(listing->of[i].key);
        mem_free(listing->of[i].id);
        mem_free(listing->of[i].etag);
    }
    mem_free(listing->of);
}

/* Listings encode a space as a plus sign, which a path does not. */
char *xml_key(const char *xml, const char *name)
{
    AUTO_STRING listed = xml_text(xml, name);
    AUTO_VALUE(bytes) key = {.max = TEXT_BYTES_MAX};
    AUTO_VALUE(bytes) path = {.max = TEXT_BYTES_MAX};
    if (s3_uri_decode(&key, slice_of_text(listed), true) != S3_OK)
        abort();
    s3_uri_encode(&path, bytes_slice(&key), true);
    return slice_to_text(bytes_slice(&path));
}

static void add_page(struct listing *listing, const char *page)
{
    XML_EACH(at, page, "<")
    {
        bool is_marker = strncmp(at, "<DeleteMarker>", strlen("<DeleteMarker>")) == 0;
        if (!is_marker && strncmp(at, "<Version>", strlen("<Version>")) != 0)
            continue;
        AUTO_STRING bytes = xml_text(is_marker ? "" : at, "Size");
        if ((listing->count & (listing->count - 1)) == 0)
            listing->of = mem_resize(listing->of, (2 * listing->count + 1) * sizeof *listing->of);
        listing->of[listing->count++] =
            (struct listed_version){.key = xml_key(at, "Key"),
                                    .id = xml_text(at, "VersionId"),
                                    .etag = xml_text(is_marker ? "" : at, "ETag"),
                                    .bytes = strtoull(bytes, NULL, 10),
                                    .is_marker = is_marker};
    }
}

struct listing client_list(const struct ending *ending, const char *bucket)
{
    struct listing listing = {0};
    for (char *markers = mem_format("%s", ""); markers != NULL;) {
        AUTO_STRING query = TAKE(markers);
        AUTO_STRING page =
            client_expect(ending, 200, "GET", "/%s?versions&encoding-type=url%s", bucket, query);
        add_page(&listing, page);
        AUTO_STRING key = xml_key(page, "NextKeyMarker");
        AUTO_STRING id = xml_text(page, "NextVersionIdMarker");
        if (strstr(page, "<IsTruncated>true") != NULL)
            markers = mem_format("&key-marker=%s%s%s", key,
                                 id[0] != '\0' ? "&version-id-marker=" : "", id);
    }
    return listing;
}

void client_list_buckets(const struct ending *ending, struct bytes *names)
{
    AUTO_STRING page = client_expect(ending, 200, "GET", "/");
    XML_EACH(at, page, "<Bucket>")
    {
        AUTO_STRING name = xml_text(at, "Name");
        text_list_append(names, name);
    }
}

/* --- deletions --- */

static void append_key(struct bytes *document, const char *path)
{
    AUTO_VALUE(bytes) key = {.max = TEXT_BYTES_MAX};
    if (s3_uri_decode(&key, slice_of_text(path), false) != S3_OK)
        abort();
    for (size_t i = 0; i < key.bytes; i++) {
        if (key.data[i] == '&' || key.data[i] == '<' || key.data[i] < ' ')
            bytes_append_format(document, "&#%u;", key.data[i]);
        else
            bytes_append_byte(document, key.data[i]);
    }
}

/* One DeleteObjects. */
struct deletion {
    struct bytes document, checksum;
    struct request request;
    struct call call;
};

static void begin_deletion(struct deletion *deletion, const struct ending *ending,
                           const char *target, struct listing batch, bool names_versions)
{
    *deletion = (struct deletion){.document = {.max = DOCUMENT_BYTES_MAX}, .checksum = {.max = 64}};
    struct bytes *document = &deletion->document;
    bytes_append_text(document, "<Delete><Quiet>true</Quiet>");
    for (uint32_t i = 0; i < batch.count; i++) {
        bytes_append_text(document, "<Object><Key>");
        append_key(document, batch.of[i].key);
        bytes_append_text(document, "</Key>");
        if (names_versions)
            bytes_append_format(document, "<VersionId>%s</VersionId>", batch.of[i].id);
        bytes_append_text(document, "</Object>");
    }
    bytes_append_text(document, "</Delete>");
    struct md5 md5;
    uint8_t digest[MD5_BYTES];
    md5_init(&md5);
    md5_update(&md5, bytes_slice(document));
    md5_value(&md5, digest);
    text_base64(&deletion->checksum, slice_of(digest, sizeof digest));
    bytes_append_byte(&deletion->checksum, 0);
    deletion->request =
        (struct request){.method = "POST",
                         .target = target,
                         .body = bytes_slice(document),
                         .headers = {{"content-md5", (const char *)deletion->checksum.data},
                                     {"x-amz-bypass-governance-retention", "true"}}};
    deletion->call = (struct call){.ending = ending, .request = &deletion->request};
    begin_call(&deletion->call);
}

/* Returns whether all were deleted. */
static bool end_deletion(struct deletion *deletion)
{
    await_call(&deletion->call);
    AUTO_VALUE(reply) reply = deletion->call.reply;
    bytes_deinit(&deletion->document);
    bytes_deinit(&deletion->checksum);
    return reply.status == 200 && strstr(reply.body, "<Error>") == NULL;
}

void client_delete(const struct ending *ending, const char *bucket, const struct listing *listing,
                   bool names_versions)
{
    struct sim *sim = ending->sim;
    struct deletion deletions[DELETERS_MAX];
    AUTO_STRING target = mem_format("/%s?delete", bucket);
    uint32_t batch_max = sim_draw(sim, 2) == 0 ? BATCH_MAX : 1 + (uint32_t)sim_draw(sim, BATCH_MAX);
    uint64_t deleters = sim_draw(sim, 3) == 0 ? 1 : 1 + sim_draw(sim, DELETERS_MAX);
    for (uint32_t at = 0; at < listing->count;) {
        unsigned count = 0;
        for (; count < deleters && at < listing->count; count++, at += batch_max) {
            struct listing batch = {listing->of + at, listing->count - at};
            batch.count = batch.count < batch_max ? batch.count : batch_max;
            begin_deletion(&deletions[count], ending, target, batch, names_versions);
        }
        bool has_deleted_all = true;
        for (unsigned i = 0; i < count; i++)
            has_deleted_all &= end_deletion(&deletions[i]);
        if (!has_deleted_all)
            client_sleep_ms(ending, RETRY_MS);
    }
}
