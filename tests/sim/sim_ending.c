/* See sim_ending.h. */
#include "sim_ending.h"

#include "base/log.h"
#include "base/md5.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/text_list.h"
#include "kv/memory.h"
#include "sim_census.h"
#include "sim_client.h"
#include "sim_encryption.h"
#include "sim_machine.h"
#include "sim_segment.h"

#include <inttypes.h>

enum {
    NAMES_BYTES_MAX = 1 << 20,
    SEARCH_S = 60,   /* for the objects that a recovery has lost */
    RETURN_S = 1500, /* longer than the metadata keeps the blocks of writers that went away */
    SMALL_BYTES = 700,
    LARGE_BYTES = 200000,
    STREAM_BYTES = 1 << 20,
    STREAMS = 8,
};

static uint64_t draw(const struct ending *ending, uint64_t bound)
{
    return sim_draw(ending->sim, bound);
}

static uint64_t after_s(const struct ending *ending, uint64_t seconds)
{
    return sim_now_ns(ending->sim) + seconds * IO_NS_PER_S;
}

/* --- the restart --- */

static void shuffle(const struct ending *ending, uint32_t *order)
{
    for (uint32_t i = 0; i < ending->host_count; i++) {
        uint32_t j = (uint32_t)draw(ending, i + 1);
        order[i] = order[j];
        order[j] = i;
    }
}

static bool is_ready(void *context)
{
    const struct ending_host *host = context;
    return *host->node != NULL && node_ready(*host->node);
}

static void restart_all(const struct ending *ending)
{
    uint32_t *order = mem_alloc_array(ending->host_count, sizeof *order);
    uint64_t clean_in_2 = draw(ending, 3); /* a power failure, a mixture, or a shutdown */
    if (clean_in_2 < 2 && draw(ending, 3) > 0)
        client_sleep_ms(ending, SIM_IDLE_MS);
    shuffle(ending, order);
    for (uint32_t i = 0; i < ending->host_count; i++) {
        bool is_clean = draw(ending, 2) < clean_in_2;
        log_info("ending: stop host=%u clean=%d", order[i] + 1, is_clean);
        ending->stop(ending->hosts[order[i]].context, is_clean);
    }
    shuffle(ending, order);
    uint64_t gap_ms_max = (draw(ending, 4) == 0 ? 60000 : 3000) / ending->host_count;
    for (uint32_t i = 0; i < ending->host_count; i++) {
        client_sleep_ms(ending, i > 0 ? draw(ending, gap_ms_max) : 0);
        log_info("ending: start host=%u", order[i] + 1);
        ending->start(ending->hosts[order[i]].context);
    }
    mem_free(order);
    uint64_t until_ns = after_s(ending, CLIENT_PATIENCE_S);
    for (uint32_t i = 0; i < ending->host_count; i++) {
        struct ending_host host = ending->hosts[i];
        if (!sim_run(ending->sim, is_ready, &host, until_ns))
            client_fail(ending, "host %u does not become ready", i + 1);
    }
}

/* --- reading --- */

static unsigned status_of(const struct ending *ending, const char *method, const char *bucket,
                          const char *rest)
{
    AUTO_STRING target = mem_format("/%s%s", bucket, rest);
    AUTO_VALUE(reply)
    reply = client_call(ending, NULL, &(struct request){.method = method, .target = target});
    return reply.status;
}

static bool has_lifecycle(const struct ending *ending, const char *bucket)
{
    return status_of(ending, "GET", bucket, "?lifecycle") == 200;
}

/* One text for each bucket, and for each version that nothing deletes by itself. */
static void take_inventory(const struct ending *ending, struct bytes *inventory)
{
    AUTO_VALUE(bytes) buckets = {.max = NAMES_BYTES_MAX};
    client_list_buckets(ending, &buckets);
    TEXT_LIST_EACH (bucket, &buckets) {
        text_list_append(inventory, bucket);
        if (has_lifecycle(ending, bucket))
            continue;
        AUTO_VALUE(listing) listing = client_list(ending, bucket);
        for (const struct listed_version *v = listing.of; v < listing.of + listing.count; v++) {
            AUTO_STRING text =
                mem_format("%s/%s %s %s %" PRIu64, bucket, v->key, v->id, v->etag, v->bytes);
            text_list_append(inventory, text);
        }
    }
}

/* A rescue that finds the complete version of an unverified object replaces that copy. */
static bool has_complete_copy(const struct bytes *inventory, const char *wanted)
{
    if (strstr(wanted, "lost-and-found/unverified/") != wanted)
        return false;
    const char *name = strchr(strchr(wanted, '/') + 1, '/');
    AUTO_STRING stem = mem_format("lost-and-found/complete%.*s-", (int)strcspn(name, " "), name);
    TEXT_LIST_EACH (text, inventory) {
        if (strstr(text, stem) == text)
            return true;
    }
    return false;
}

/* The store may add to it: a rescue or a replication can still be at work. */
static void expect_inventory(const struct ending *ending, const struct bytes *before)
{
    AUTO_VALUE(bytes) after = {.max = SIZE_MAX};
    take_inventory(ending, &after);
    const char *found = text_list_next(&after, NULL);
    TEXT_LIST_EACH (wanted, before) {
        if (has_complete_copy(&after, wanted))
            continue;
        while (found != NULL && strcmp(found, wanted) != 0)
            found = text_list_next(&after, found);
        if (found == NULL)
            client_fail(ending, "the restart has lost %s", wanted);
    }
}

static bool matches_etag(const struct reply *reply, const char *etag)
{
    struct md5 md5;
    uint8_t digest[MD5_BYTES];
    char hex[2 * MD5_BYTES + 1];
    /* Zeros: a simulation has put the version directly into the metadata. */
    if (reply->hides_digest || strstr(etag, "00000000000000000000000000000000") != NULL ||
        strchr(etag, '-') != NULL)
        return true;
    md5_init(&md5);
    md5_update(&md5, slice_of(reply->body, reply->bytes));
    md5_value(&md5, digest);
    text_hex(slice_of(digest, sizeof digest), hex);
    return strstr(etag, hex) != NULL;
}

static void read_bucket(const struct ending *ending, const char *bucket)
{
    bool expires = has_lifecycle(ending, bucket);
    AUTO_VALUE(listing) listing = client_list(ending, bucket);
    for (const struct listed_version *v = listing.of; v < listing.of + listing.count; v++) {
        if (v->is_marker)
            continue;
        AUTO_STRING target = mem_format("/%s/%s?versionId=%s", bucket, v->key, v->id);
        struct request get = {.method = "GET", .target = target};
        AUTO_VALUE(reply)
        reply = ending->has_lost_data ? client_try(ending, NULL, &get)
                                      : client_call(ending, NULL, &get);
        if (reply.status == 200 && (reply.bytes != v->bytes || !matches_etag(&reply, v->etag)))
            client_fail(ending, "%s has wrong bytes", target);
        if (reply.status != 200 && !ending->has_lost_data && !(expires && reply.status == 404))
            client_fail(ending, "%s cannot be read: %u %s", target, reply.status, reply.body);
    }
}

/* --- deleting --- */

static void expect_admin(const struct ending *ending, struct admin_response response,
                         const char *what)
{
    /* 404: an attempt without a response has done it. */
    if (response.status != 200 && response.status != 404)
        client_fail(ending, "cannot %s: %u %s", what, response.status,
                    json_dumps(response.body, 0));
    admin_response_deinit(&response);
}

static const char *text_of(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

/* A search that outlasts a forced acceptance would fill its bucket after the deletions. One that
 * cannot finish, for lack of a host or of space, copies nothing. */
static void await_lost_objects(const struct ending *ending)
{
    for (uint64_t until_ns = after_s(ending, SEARCH_S); sim_now_ns(ending->sim) < until_ns;
         client_sleep_ms(ending, 1000)) {
        AUTO_VALUE(admin_response) recovery = client_admin(ending, "GET", "/recovery");
        if (json_is_false(json_object_get(json_object_get(recovery.body, "lost_found"), "pending")))
            return;
    }
}

/* A recovery and the latest backup keep deleted blocks, by design. */
static void release_holds(const struct ending *ending)
{
    AUTO_VALUE(admin_response) recovery = client_admin(ending, "GET", "/recovery");
    bool holds = json_is_true(json_object_get(recovery.body, "hold"));
    if (holds) {
        await_lost_objects(ending);
        expect_admin(ending, client_admin(ending, "POST", "/recovery/accept?force=true"),
                     "accept the recovery");
    }
    if (holds || text_of(json_object_get(recovery.body, "lost_found"), "bucket") != NULL) {
        /* What it refuses to delete is listed and judged like any other version. */
        struct admin_response discarded = client_admin(ending, "POST", "/recovery/discard");
        admin_response_deinit(&discarded);
    }
    AUTO_VALUE(admin_response) backup = client_admin(ending, "GET", "/backup");
    if (json_is_object(json_object_get(backup.body, "schedule")))
        expect_admin(ending, client_admin(ending, "POST", "/backup/disable"), "disable backups");
}

/* Returns whether a locked one remains. */
static bool delete_snapshots(const struct ending *ending, const char *bucket)
{
    AUTO_VALUE(admin_response) list = client_admin(ending, "GET", "/snapshots?bucket=%s", bucket);
    json_t *entry = json_array_get(json_object_get(list.body, "buckets"), 0);
    json_t *schedule = json_array_get(json_object_get(entry, "schedules"), 0);
    if (schedule != NULL) {
        expect_admin(ending,
                     client_admin(ending, "POST", "/snapshots/schedule/remove?bucket=%s&name=%s",
                                  bucket, text_of(schedule, "name")),
                     "remove a snapshot schedule");
        return delete_snapshots(ending, bucket); /* it may have taken one more */
    }
    bool has_locked = false;
    json_t *snapshot = NULL;
    size_t index = 0;
    json_array_foreach(json_object_get(entry, "snapshots"), index, snapshot)
    {
        if (json_is_true(json_object_get(snapshot, "locked")))
            has_locked = true;
        else
            expect_admin(ending,
                         client_admin(ending, "POST", "/snapshots/delete?bucket=%s&name=%s", bucket,
                                      text_of(snapshot, "name")),
                         "delete a snapshot");
    }
    return has_locked;
}

static void abort_uploads(const struct ending *ending, const char *bucket)
{
    for (bool has_more = true; has_more;) {
        AUTO_STRING page =
            client_expect(ending, 200, "GET", "/%s?uploads&encoding-type=url", bucket);
        XML_EACH(at, page, "<Upload>")
        {
            AUTO_STRING key = xml_key(at, "Key");
            AUTO_STRING id = xml_text(at, "UploadId");
            AUTO_STRING rest = mem_format("/%s?uploadId=%s", key, id);
            unsigned status = status_of(ending, "DELETE", bucket, rest);
            if (status != 204 && status != 404)
                client_fail(ending, "cannot abort %s%s: %u", bucket, rest, status);
        }
        has_more = strstr(page, "<IsTruncated>true") != NULL;
    }
}

/* Only the server's own words about a lock excuse a version. */
static bool is_locked(const struct ending *ending, const char *bucket,
                      const struct listed_version *version)
{
    AUTO_STRING hold_target =
        mem_format("/%s/%s?legal-hold&versionId=%s", bucket, version->key, version->id);
    AUTO_STRING retention_target =
        mem_format("/%s/%s?retention&versionId=%s", bucket, version->key, version->id);
    AUTO_VALUE(reply)
    hold = client_call(ending, NULL, &(struct request){.method = "GET", .target = hold_target});
    AUTO_VALUE(reply)
    retention =
        client_call(ending, NULL, &(struct request){.method = "GET", .target = retention_target});
    return strstr(hold.body, "<Status>ON<") != NULL ||
           strstr(retention.body, "<Mode>COMPLIANCE<") != NULL;
}

static bool has_locked_version(const struct ending *ending, const char *bucket,
                               const struct listing *listing)
{
    for (uint32_t i = 0; i < listing->count; i++) {
        if (is_locked(ending, bucket, &listing->of[i]))
            return true;
    }
    return false;
}

/* What is locked, and so keeps its space. */
struct remainder {
    uint64_t versions, bytes;
};

/* Deletions may be refused for a while, but not for CLIENT_PATIENCE_S without any progress. */
static struct remainder delete_versions(const struct ending *ending, const char *bucket)
{
    uint32_t fewest = UINT32_MAX;
    for (uint64_t until_ns = 0;;) {
        AUTO_VALUE(listing) listing = client_list(ending, bucket);
        struct remainder locked = {0};
        while (fewest != UINT32_MAX && locked.versions < listing.count &&
               is_locked(ending, bucket, &listing.of[locked.versions]))
            locked.bytes += listing.of[locked.versions++].bytes;
        if (locked.versions == listing.count)
            return locked;
        if (listing.count < fewest) {
            fewest = listing.count;
            until_ns = after_s(ending, CLIENT_PATIENCE_S);
        } else if (sim_now_ns(ending->sim) < until_ns) {
            /* Expiration would keep putting new markers on the locked versions. */
            if (listing.of[locked.versions].is_marker &&
                has_locked_version(ending, bucket, &listing))
                (void)status_of(ending, "DELETE", bucket, "?lifecycle");
            client_sleep_ms(ending, 10000);
        } else {
            const struct listed_version *v = &listing.of[locked.versions];
            AUTO_STRING rest = mem_format("/%s?versionId=%s", v->key, v->id);
            client_fail(ending, "%u versions of %s cannot be deleted: %u", listing.count, bucket,
                        status_of(ending, "DELETE", bucket, rest));
        }
        client_delete(ending, bucket, &listing, true);
    }
}

static void delete_bucket(const struct ending *ending, const char *bucket,
                          struct remainder *remainder)
{
    bool has_snapshot = delete_snapshots(ending, bucket);
    abort_uploads(ending, bucket);
    AUTO_VALUE(listing) listing = client_list(ending, bucket);
    if (draw(ending, 2) == 0) /* as `aws s3 rm` does; a full drive may refuse the markers */
        client_delete(ending, bucket, &listing, false);
    struct remainder locked = delete_versions(ending, bucket);
    remainder->versions += locked.versions;
    remainder->bytes += locked.bytes;
    if (has_snapshot)
        remainder->bytes = UINT64_MAX / 1024; /* it can hold any block that was ever written */
    if (has_snapshot || locked.versions > 0)
        return;
    /* 409: the rows of a deleted snapshot are still being freed. */
    AUTO_STRING target = mem_format("/%s", bucket);
    for (uint64_t until_ns = after_s(ending, CLIENT_PATIENCE_S);; client_sleep_ms(ending, 1000)) {
        AUTO_VALUE(reply)
        reply = client_call(ending, NULL, &(struct request){.method = "DELETE", .target = target});
        if (reply.status == 204 || reply.status == 404 ||
            strstr(reply.body, "belongs to a Kubernetes namespace") != NULL)
            return;
        if (reply.status != 409 || sim_now_ns(ending->sim) >= until_ns)
            client_fail(ending, "cannot delete %s: %u %s", bucket, reply.status, reply.body);
    }
}

static struct remainder delete_everything(const struct ending *ending)
{
    struct remainder remainder = {0};
    AUTO_VALUE(bytes) buckets = {.max = NAMES_BYTES_MAX};
    client_list_buckets(ending, &buckets);
    TEXT_LIST_EACH (bucket, &buckets)
        delete_bucket(ending, bucket, &remainder);
    return remainder;
}

/* --- space --- */

enum {
    AHEAD_SHARE = 20, /* of a disk, that open segments may allocate ahead of their records */
    LOG_SHARE = 10,   /* of a disk, that the three segments of an idle log may take */
    LOCKED_OVERHEAD_BYTES = 32 << 10, /* of a version: its headers, and a segment's trailer */
};

/* At most: the root and its key ranges on each drive. */
static uint64_t count_replicas(const struct ending_host *host)
{
    uint64_t count = host->directory_count;
    for (uint32_t i = 0; i < host->directory_count; i++) {
        AUTO_STRING path = mem_format("%s/ranges", host->directories[i]);
        AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
        (void)sim_disk_list(host->machine->disk, path, &names); /* no directory, no ranges */
        TEXT_LIST_EACH (name, &names)
            count++;
    }
    return count;
}

static char *describe_disk(const struct ending_host *host, uint32_t number)
{
    AUTO_VALUE(bytes) files = {.max = NAMES_BYTES_MAX};
    sim_describe_disk(host->machine, &files);
    return mem_format("host=%u free=%" PRIu64 "\n%.*s", number,
                      sim_space_of(host->machine).free_bytes, SLICE_PRINT(bytes_slice(&files)));
}

/* A drive that has more than the locked versions explain, or NULL. The caller frees the text. */
static char *find_kept_space(const struct ending *ending, struct remainder remainder)
{
    /* Twice, because a pack also keeps some deleted neighbours. */
    uint64_t allowed = 2 * remainder.bytes + remainder.versions * LOCKED_OVERHEAD_BYTES;
    for (uint32_t i = 0; i < ending->host_count; i++) {
        const struct ending_host *host = &ending->hosts[i];
        if (host->stores != NULL) /* a replica that was given up still shows by its logs */
            kv_memory_release_closed(host->stores);
        sim_disk_keep_all(host->machine->disk); /* a real journal commits an unlink by itself */
    }
    /* Only now, because a host keeps its log for another that has no room for a replica. */
    for (uint32_t i = 0; i < ending->host_count; i++) {
        const struct ending_host *host = &ending->hosts[i];
        struct space_info disk = sim_space_of(host->machine);
        /* On a small disk this also covers the metadata, its logs and the reserve files. */
        uint64_t logs_bytes = count_replicas(host) * (disk.total_bytes / LOG_SHARE);
        if (disk.total_bytes - disk.free_bytes > allowed + logs_bytes + disk.total_bytes / 4)
            return describe_disk(host, i + 1);
        for (uint32_t j = 0; j < host->directory_count; j++) {
            struct segment_space space = segment_space_of(host->machine, host->directories[j]);
            if (space.written_bytes > allowed ||
                space.allocated_bytes > allowed + disk.total_bytes / AHEAD_SHARE)
                return mem_format("host=%u drive=%s written=%" PRIu64 " allocated=%" PRIu64
                                  " allowed=%" PRIu64,
                                  i + 1, host->directories[j], space.written_bytes,
                                  space.allocated_bytes, allowed);
        }
    }
    return NULL;
}

static void await_space(const struct ending *ending, struct remainder remainder)
{
    for (uint64_t until_ns = after_s(ending, RETURN_S);; client_sleep_ms(ending, 1000)) {
        AUTO_STRING kept = find_kept_space(ending, remainder);
        if (kept == NULL)
            return;
        if (sim_now_ns(ending->sim) >= until_ns)
            client_fail(ending, "the space does not return: %s", kept);
    }
}

/* --- writing --- */

static char *target_of(const struct ending *ending, const struct ending_host *host, uint32_t bytes)
{
    return mem_format("/ending/%u-%u", (unsigned)(host - ending->hosts), bytes);
}

static void write_and_read(const struct ending *ending, const struct ending_host *host,
                           uint32_t bytes, void (*fill)(uint8_t *, uint32_t, uint64_t))
{
    uint8_t *content = mem_alloc(bytes + 8);
    fill(content, bytes, draw(ending, UINT32_MAX));
    AUTO_STRING target = target_of(ending, host, bytes);
    struct request put = {.method = "PUT", .target = target, .body = slice_of(content, bytes)};
    AUTO_VALUE(reply) written = client_call(ending, host, &put);
    if (written.status != 200)
        client_fail(ending, "cannot write %s: %u %s", target, written.status, written.body);
    AUTO_VALUE(reply)
    read = client_call(ending, NULL, &(struct request){.method = "GET", .target = target});
    if (read.status != 200 || !slice_equal(slice_of(read.body, read.bytes), put.body))
        client_fail(ending, "cannot read %s back: %u", target, read.status);
    mem_free(content);
}

/* Shows that the simulation does not bypass compression. */
static void write_compressed(const struct ending *ending, const struct ending_host *host)
{
    struct counter *stored =
        metrics_counter(host->metrics, "shale_storage_written_bytes_total", NULL, "");
    uint64_t before = counter_value(stored);
    write_and_read(ending, host, LARGE_BYTES, text_fill);
    uint64_t bytes = counter_value(stored) - before;
    AUTO_STRING target = target_of(ending, host, LARGE_BYTES);
    bool is_encrypted = ending->encrypts && sim_encryption_mode(target) != SSE_NONE;
    if (bytes == 0 || (bytes < LARGE_BYTES) == is_encrypted)
        client_fail(ending, "a compressible object takes %u bytes", (unsigned)bytes);
}

/* The drives are nearly empty, and only one of these exists at a time. */
static void write_streams(const struct ending *ending)
{
    bool is_small = sim_space_of(ending->hosts[0].machine).total_bytes <= UINT64_C(1) << 30;
    uint32_t bytes = is_small ? STREAM_BYTES : LARGE_BYTES;
    uint8_t *content = mem_alloc(bytes + 8);
    body_fill_dense(content, bytes, ending->seed);
    struct request put = {.method = "PUT",
                          .target = "/ending/stream",
                          .body = slice_of(content, bytes),
                          .is_stream = true};
    uint64_t until_ns = after_s(ending, CLIENT_PATIENCE_S);
    for (unsigned count = 0; count < (is_small ? STREAMS : 1);) {
        AUTO_VALUE(reply) reply = client_try(ending, NULL, &put);
        count += reply.status == 200;
        if (reply.status == 507 || sim_now_ns(ending->sim) >= until_ns)
            client_fail(ending, "stream %u receives %u %s", count + 1, reply.status, reply.body);
        if (reply.status != 200)
            client_sleep_ms(ending, 500);
    }
    mem_free(content);
}

static void write_again(const struct ending *ending)
{
    unsigned status = status_of(ending, "PUT", "ending", "");
    if (status != 200 && status != 409) /* 409: an attempt without a response has created it */
        client_fail(ending, "cannot create a bucket: %u", status);
    for (uint32_t i = 0; i < ending->host_count; i++) {
        write_and_read(ending, &ending->hosts[i], SMALL_BYTES, body_fill_dense);
        write_and_read(ending, &ending->hosts[i], LARGE_BYTES, body_fill_dense);
        write_compressed(ending, &ending->hosts[i]);
    }
    write_streams(ending);
}

void ending_run(const struct ending *ending)
{
    AUTO_VALUE(bytes) inventory = {.max = SIZE_MAX};
    AUTO_VALUE(bytes) buckets = {.max = NAMES_BYTES_MAX};
    take_inventory(ending, &inventory);
    restart_all(ending);
    log_info("ending: read");
    expect_inventory(ending, &inventory);
    client_list_buckets(ending, &buckets);
    TEXT_LIST_EACH (bucket, &buckets)
        read_bucket(ending, bucket);
    if (ending->verify != NULL)
        ending->verify(ending->context);
    release_holds(ending);
    if (ending->takes_census)
        census_check_status(ending);
    log_info("ending: delete");
    await_space(ending, delete_everything(ending));
    log_info("ending: write");
    write_again(ending);
}
