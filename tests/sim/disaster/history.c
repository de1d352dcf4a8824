/* See history.h. */
#include "history.h"

#include "base/log.h"
#include "base/mem.h"
#include "run.h"
#include "runtime/sync.h"
#include "sim_encryption.h"

#include <stdio.h>
#include <stdlib.h>

enum { ATTEMPTS_MAX = 20, READ_ATTEMPTS_MAX = 3 };

/* --- requests --- */

struct call {
    struct request request;
    bool is_plain;   /* it has no encryption headers */
    unsigned status; /* 0: no complete response */
    char *body;      /* terminated */
    size_t body_bytes;
    char etag[NAME_BYTES];
};

static void call_deinit(struct call *call)
{
    mem_free(call->body);
}

static enum err perform(struct io *io, struct host *host, void *argument)
{
    struct call *call = argument;
    struct requester requester = {
        .sim = host->world->sim, .node = host->node, .at_once = true, .encrypts = !call->is_plain};
    struct memory_exchange memory;
    request_perform(io, &requester, &call->request, &memory, &call->status);
    if (call->status == 200 && strcmp(call->request.method, "GET") == 0 &&
        memory.exchange.content_bytes != memory.answer_bytes)
        call->status = 0;
    mem_free(call->body);
    call->body = slice_to_text(bytes_slice(&memory.answer));
    call->body_bytes = memory.answer.bytes;
    snprintf(call->etag, sizeof call->etag, "%.*s",
             SLICE_PRINT(memory_exchange_answer_header(&memory, "etag")));
    memory_exchange_deinit(&memory);
    if (call->status / 100 != 2)
        log_info("client: %s %s -> %u %.200s", call->request.method, call->request.target,
                 call->status, call->status != 0 ? call->body : "");
    return OK;
}

/* A request that received 503 had no effect, so it is repeated. Neither had one that was sent to a
 * leader which had just died, but it receives 500 if the sender's session has expired. */
static bool succeeds(struct run *run, struct call *call)
{
    for (unsigned i = 0; i < ATTEMPTS_MAX; i++) {
        CHECK(&run->world, on(run_ready_host(run), perform, call) == OK);
        bool follows_loss = run->host_lost_ns != 0 && i == 0 &&
                            sim_now_ns(run->world.sim) < run->host_lost_ns + 3 * SECOND_NS;
        if (call->status != 503 && !(call->status == 500 && follows_loss))
            break;
        pass_time(&run->world, SECOND_NS / 2);
    }
    return call->status / 100 == 2 && strstr(call->body, "<Error>") == NULL;
}

/* Copy the text after the next `tag`, and return its position. NULL: there is none. */
static const char *read_element(const char *xml, const char *tag, char *out, size_t bytes)
{
    const char *at = strstr(xml, tag);
    if (at == NULL)
        return NULL;
    at += strlen(tag);
    snprintf(out, bytes, "%.*s", (int)strcspn(at, "<"), at);
    return at;
}

static struct bytes content_of(const struct history *history, unsigned change)
{
    uint32_t bytes = history->changes[change].bytes;
    struct bytes content = {.max = bytes};
    bool is_text =
        history->has_text_bodies && bytes >= BODY_SMALL_BYTES_MIN && bytes <= BODY_SMALL_BYTES_MAX;
    (is_text ? text_fill : body_fill_distinct)(bytes_extend(&content, bytes), bytes, change);
    return content;
}

/* --- writing --- */

void history_configure(struct run *run, const char *target, const char *document)
{
    AUTO_VALUE(call)
    call = {.request = {.method = "PUT", .target = target, .body = slice_of_text(document)}};
    for (unsigned i = 0; !succeeds(run, &call) && call.status != 409; i++) {
        if (i == READ_ATTEMPTS_MAX)
            run_fail(run, "PUT %s gives %u", target, call.status);
    }
}

static enum err find_bucket_id(struct io *io, struct host *host, void *argument)
{
    struct history_bucket *bucket = argument;
    struct bucket found;
    TRY(meta_bucket_find(io, node_meta_client(host->node), slice_of_text(bucket->name), &found));
    bucket->id = found.id;
    return OK;
}

void history_add_bucket(struct run *run)
{
    static const char *const names[BUCKETS_MAX] = {"first", "second", "third", "fourth"};
    struct history *history = &run->history;
    if (history->bucket_count == BUCKETS_MAX)
        return;
    struct history_bucket *bucket = &history->buckets[history->bucket_count];
    *bucket = (struct history_bucket){.name = names[history->bucket_count++],
                                      .is_versioned = run_draw(run, 3) == 0,
                                      .created_after = history->last};
    AUTO_STRING target = mem_format("/%s", bucket->name);
    AUTO_STRING versioning = mem_format("%s?versioning", target);
    log_info("client: creates %s versioned=%d", target, bucket->is_versioned);
    history_configure(run, target, "");
    if (bucket->is_versioned)
        history_configure(
            run, versioning,
            "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
    CHECK(&run->world, on(run_ready_host(run), find_bucket_id, bucket) == OK);
    run->totals[TOTAL_BUCKETS]++;
}

static bool upload_parts(struct run *run, const struct request *put, size_t first_bytes)
{
    char id[4 * NAME_BYTES];
    AUTO_STRING uploads = mem_format("%s?uploads", put->target);
    AUTO_VALUE(call) call = {.request = {.method = "POST", .target = uploads}};
    if (!succeeds(run, &call) || read_element(call.body, "<UploadId>", id, sizeof id) == NULL)
        return false;
    AUTO_STRING upload = mem_format("%s?uploadId=%s", put->target, id);
    AUTO_VALUE(bytes) parts = {.max = 1024};
    struct slice rest = put->body;
    for (unsigned number = 1; rest.bytes > 0; number++) {
        AUTO_STRING part = mem_format("%s&partNumber=%u", upload, number);
        struct slice body = slice_first(rest, first_bytes);
        call.request = (struct request){.method = "PUT", .target = part, .body = body};
        if (!succeeds(run, &call))
            return false;
        bytes_append_format(&parts, "<Part><PartNumber>%u</PartNumber><ETag>%s</ETag></Part>",
                            number, call.etag);
        rest = slice_skip(rest, body.bytes);
    }
    AUTO_STRING list = mem_format("<CompleteMultipartUpload>%.*s</CompleteMultipartUpload>",
                                  SLICE_PRINT(bytes_slice(&parts)));
    call.request = (struct request){.method = "POST",
                                    .target = upload,
                                    .body = slice_of_text(list),
                                    .out_version = put->out_version};
    return succeeds(run, &call);
}

static struct item *item_for(struct history *history, const struct history_bucket *bucket,
                             const char *key)
{
    for (unsigned i = 0; !bucket->is_versioned && i < history->item_count; i++) {
        if (history->items[i].bucket == bucket && strcmp(history->items[i].key, key) == 0)
            return &history->items[i];
    }
    history->items[history->item_count] = (struct item){.bucket = bucket, .key = {key[0], key[1]}};
    return &history->items[history->item_count++];
}

/* NULL if the item's last change may still take effect. */
static struct client_change *begin_change(struct history *history, struct item *item)
{
    if (item->last != 0 && !history->changes[item->last].is_acknowledged)
        return NULL;
    item->last = ++history->last;
    history->changes[item->last].item = item;
    return &history->changes[item->last];
}

static void end_change(struct run *run, struct client_change *change, bool is_acknowledged)
{
    const struct item *item = change->item;
    change->is_acknowledged = is_acknowledged;
    run->totals[!is_acknowledged    ? TOTAL_UNANSWERED
                : change->bytes > 0 ? TOTAL_PUTS
                                    : TOTAL_DELETES]++;
    log_info("client: change=%u %s/%s bytes=%u acknowledged=%d", item->last, item->bucket->name,
             item->key, change->bytes, is_acknowledged);
}

static void put_key(struct run *run, const struct history_bucket *bucket, const char *key,
                    enum size_class size)
{
    static const uint32_t bytes_min[] = {0, 2 << 10, 20 << 10, 20 << 10, 0};
    struct history *history = &run->history;
    if (history->last + 1 == CHANGES_MAX)
        return;
    struct item *item = item_for(history, bucket, key);
    bool overwrites = history->changes[item->last].bytes > 0;
    uint32_t bytes = bytes_min[size] * (1 + run_draw(run, 4));
    struct client_change *change = begin_change(history, item);
    if (change == NULL)
        return;
    change->bytes = bytes + item->last;
    if (size == SIZE_TWO_BLOCKS)
        change->bytes += FIRST_PART_BYTES_MIN + SECOND_PART_BYTES_MIN + item->last * CHANGES_MAX;
    AUTO_VALUE(bytes) content = content_of(history, item->last);
    AUTO_STRING target = mem_format("/%s/%s", bucket->name, item->key);
    AUTO_VALUE(call)
    call = {.request = {.method = "PUT",
                        .target = target,
                        .body = bytes_slice(&content),
                        .out_version = item->version}};
    end_change(run, change,
               size >= SIZE_MULTIPART
                   ? upload_parts(run, &call.request, FIRST_PART_BYTES_MIN + item->last)
                   : succeeds(run, &call));
    if (!change->is_acknowledged)
        return;
    run->totals[TOTAL_OVERWRITES] += overwrites;
    run->totals[TOTAL_MULTIPART] += size == SIZE_MULTIPART;
    run->totals[TOTAL_TWO_BLOCKS] += size == SIZE_TWO_BLOCKS;
    run->totals[TOTAL_ENCRYPTED] += sim_encryption_mode(target) != SSE_NONE;
}

void history_put(struct run *run, const struct history_bucket *bucket, enum size_class size)
{
    char key[3] = {(char)('a' + run_draw(run, KEY_LETTERS))};
    key[1] = (char)('0' + run_draw(run, 5));
    put_key(run, bucket, key, size);
}

static char *target_of(const char *bucket, const char *key, const char *version)
{
    return mem_format("/%s/%s%s%s", bucket, key, version[0] != '\0' ? "?versionId=" : "", version);
}

void history_delete(struct run *run, struct item *item)
{
    struct history *history = &run->history;
    if (history->last + 1 == CHANGES_MAX || history->changes[item->last].bytes == 0)
        return;
    struct client_change *change = begin_change(history, item);
    AUTO_STRING target = target_of(item->bucket->name, item->key, item->version);
    AUTO_VALUE(call) call = {.request = {.method = "DELETE", .target = target}};
    if (change != NULL)
        end_change(run, change, succeeds(run, &call));
}

bool history_change(struct run *run, struct item *item)
{
    const struct history *history = &run->history;
    unsigned before = history->last;
    if (run_draw(run, 3) == 0)
        history_delete(run, item);
    else
        put_key(run, item->bucket, item->key, run_draw(run, SIZE_CLASS_COUNT));
    return history->last == before || history->changes[history->last].is_acknowledged;
}

unsigned history_state_at(const struct history *history, const struct item *item, unsigned horizon)
{
    while (horizon > 0 &&
           (history->changes[horizon].item != item || !history->changes[horizon].is_acknowledged))
        horizon--;
    return horizon;
}

/* --- reading --- */

struct reading {
    struct run *run;
    struct client_view *view;
    struct host *host;
    unsigned next;
    bool has_failed;
};

static void read_next_version(struct io *io, void *argument)
{
    struct reading *reading = argument;
    struct seen_version *seen = &reading->view->versions[reading->next++];
    if (seen->status == 200)
        return;
    AUTO_STRING target = target_of(seen->bucket, seen->key, seen->version);
    AUTO_VALUE(call)
    call = {.request = {.method = "GET", .target = target},
            .is_plain = seen->is_rescued && strstr(seen->key, "complete/") == NULL};
    AUTO_VALUE(bytes) content = content_of(&reading->run->history, seen->change);
    (void)perform(io, reading->host, &call); /* the status tells */
    seen->status = call.status;
    reading->has_failed |= call.status != 200;
    if (call.status == 200 &&
        !slice_equal(slice_of(call.body, call.body_bytes), bytes_slice(&content)))
        run_fail(reading->run, "GET %s returns wrong bytes", target);
}

/* All at once, because each failing read may wait for a host. */
static enum err read_versions(struct io *io, struct host *host, void *argument)
{
    struct reading *reading = argument;
    struct fiber_group readers;
    fiber_group_init(&readers);
    reading->host = host;
    for (unsigned i = 0; i < reading->view->count; i++)
        CHECK(host->world, fiber_group_spawn(io, &readers, read_next_version, reading) == OK);
    fiber_group_wait(io, &readers);
    return OK;
}

void client_view_read(struct run *run, struct client_view *view)
{
    struct reading reading = {.has_failed = true};
    for (unsigned i = 0; reading.has_failed && i < READ_ATTEMPTS_MAX; i++) {
        pass_time(&run->world, i * SECOND_NS);
        reading = (struct reading){.run = run, .view = view};
        CHECK(&run->world, on(run_ready_host(run), read_versions, &reading) == OK);
    }
}

void client_view_add(struct client_view *view, const struct item *item)
{
    struct seen_version *seen = &view->versions[view->count++];
    *seen = (struct seen_version){.change = item->last};
    snprintf(seen->bucket, sizeof seen->bucket, "%s", item->bucket->name);
    memcpy(seen->key, item->key, sizeof item->key);
    memcpy(seen->version, item->version, sizeof item->version);
}

static void list_bucket(struct run *run, struct client_view *view, const char name[NAME_BYTES])
{
    const struct history *history = &run->history;
    const struct history_bucket *bucket = NULL;
    for (unsigned i = 0; i < history->bucket_count; i++) {
        if (strcmp(history->buckets[i].name, name) == 0) {
            bucket = &history->buckets[i];
            view->has_bucket[i] = true;
        }
    }
    AUTO_STRING target = mem_format("/%s?versions", name);
    AUTO_VALUE(call) call = {.request = {.method = "GET", .target = target}};
    if (!succeeds(run, &call))
        run_fail(run, "GET %s gives %u", target, call.status);
    struct seen_version seen = {.is_rescued = bucket == NULL};
    memcpy(seen.bucket, name, NAME_BYTES);
    for (const char *at = call.body; (at = strstr(at, "<Version>")) != NULL; at++) {
        char size[NAME_BYTES];
        CHECK(&run->world,
              read_element(at, "<Key>", seen.key, sizeof seen.key) != NULL &&
                  read_element(at, "<VersionId>", seen.version, sizeof seen.version) != NULL &&
                  read_element(at, "<Size>", size, sizeof size) != NULL);
        /* A later recovery can rescue these again, under a longer key. */
        if (bucket == NULL && (strstr(seen.key, "packs/") || strstr(seen.key, "fragments/")))
            continue; /* lost-and-found does not offer these as objects of a client */
        uint64_t bytes = strtoull(size, NULL, 10);
        seen.change = bytes % CHANGES_MAX;
        const struct client_change *change = &history->changes[seen.change];
        if (strstr(seen.key, "unverified/") == seen.key && bytes < change->bytes &&
            bytes == FIRST_PART_BYTES_MIN + seen.change)
            continue; /* the manual warns that the end can be missing */
        if (bytes == 0 || change->bytes != bytes ||
            (bucket != NULL &&
             (change->item->bucket != bucket || strcmp(change->item->key, seen.key) != 0)))
            run_fail(run, "no client wrote %s/%s with %s bytes", name, seen.key, size);
        CHECK(&run->world, view->count < 2 * CHANGES_MAX);
        view->versions[view->count++] = seen;
    }
}

struct client_view *client_view_take(struct run *run)
{
    struct client_view *view = mem_new(struct client_view);
    view->last = run->history.last;
    char name[NAME_BYTES] = "";
    AUTO_VALUE(call) call = {.request = {.method = "GET", .target = "/"}};
    if (!succeeds(run, &call))
        run_fail(run, "ListBuckets gives %u", call.status);
    for (const char *at = call.body; (at = read_element(at, "<Name>", name, sizeof name)) != NULL;)
        list_bucket(run, view, name);
    client_view_read(run, view);
    return view;
}

const struct seen_version *client_view_find(const struct client_view *view, unsigned change,
                                            bool is_rescued)
{
    for (unsigned i = 0; i < view->count; i++) {
        if (view->versions[i].change == change && view->versions[i].is_rescued == is_rescued)
            return &view->versions[i];
    }
    return NULL;
}
