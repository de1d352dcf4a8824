/* See clients.h. */
#include "clients.h"

#include "base/mem.h"
#include "oracle.h"
#include "run.h"
#include "s3_calls.h"

#include <stdio.h>

enum { CLIENTS = 2, PAUSE_MS_MAX = 1200, RECENT_VERSIONS = 6, PART_BYTES_MIN = 5 << 20 };

/* --- new versions --- */

static void end_creation(struct io *io, struct sim_site *site, struct version *version,
                         const struct response *response)
{
    struct slice id = response_header(response, "x-amz-version-id");
    if (response->status / 100 == 2)
        snprintf(version->id, sizeof version->id, "%.*s",
                 SLICE_PRINT(id.bytes > 0 ? id : SLICE_LITERAL("null")));
    history_end_change(io, site, version->creation, response->status);
}

/* For the caller to free. */
static char *contents_of(const struct version *version)
{
    uint8_t *contents = mem_alloc(version->bytes + 8);
    body_fill(contents, version->bytes, version->number);
    return (char *)contents;
}

static uint32_t draw_bytes(struct run *run)
{
    switch (run_draw(run, 40)) {
    case 0:
        return (1 << 20) + run_draw(run, 1000); /* such versions have a queue of their own */
    case 1:
    case 2:
        return 0;
    case 3 ... 12:
        return run_draw(run, 100 << 10);
    default: /* the rest of the draw */
        return run_draw(run, 2000);
    }
}

/* `name` and `value` are one more header, unless the value is NULL. */
static bool put(struct io *io, struct sim_site *site, unsigned key, const char *name,
                const char *value)
{
    struct version *version = history_begin_version(site, key);
    if (version == NULL)
        return false;
    version->bytes = body_length(draw_bytes(site->run), version->number);
    version->creation->value = run_draw(site->run, 2) * version->number;
    AUTO_STRING contents = contents_of(version);
    AUTO_STRING target = key_target(key, "");
    AUTO_STRING number = mem_format("%u", version->number);
    AUTO_STRING tags = mem_format("tag=%u", version->creation->value);
    AUTO_VALUE(response) response = {0};
    s3_send(io, site,
            (struct request){.method = "PUT",
                             .target = target,
                             .body = slice_of(contents, version->bytes),
                             .headers = {{"x-amz-meta-number", number},
                                         {"x-amz-tagging", version->creation->value ? tags : NULL},
                                         {name, value}}},
            &response);
    end_creation(io, site, version, &response);
    return response.status == 200;
}

bool client_put(struct io *io, struct sim_site *site)
{
    return put(io, site, run_draw(site->run, KEYS), "", NULL);
}

/* Appends to the document that completes the upload. */
static bool upload_part(struct io *io, struct sim_site *site, const char *upload, unsigned number,
                        struct slice part, struct bytes *document)
{
    AUTO_STRING target = mem_format("%s&partNumber=%u", upload, number);
    AUTO_VALUE(response) response = {0};
    s3_send(io, site, (struct request){.method = "PUT", .target = target, .body = part}, &response);
    bytes_append_format(document, "<Part><PartNumber>%u</PartNumber><ETag>%.*s</ETag></Part>",
                        number, SLICE_PRINT(response_header(&response, "ETag")));
    return response.status == 200;
}

static void upload(struct io *io, struct sim_site *site)
{
    struct run *run = site->run;
    struct version *version = history_begin_version(site, run_draw(run, KEYS));
    if (version == NULL)
        return;
    uint32_t first_bytes = run->plan.has_two_parts && !run->is_timed ? PART_BYTES_MIN : 0;
    run->plan.has_two_parts &= first_bytes == 0; /* one is slow enough */
    version->bytes = first_bytes + 1 + run_draw(run, 50000);
    AUTO_STRING contents = contents_of(version);
    AUTO_STRING uploads = key_target(version->key, "uploads");
    AUTO_STRING number = mem_format("%u", version->number);
    AUTO_VALUE(response) response = {0};
    s3_send(io, site,
            (struct request){
                .method = "POST", .target = uploads, .headers = {{"x-amz-meta-number", number}}},
            &response);
    struct slice id = element_of(response_body(&response), "UploadId");
    AUTO_STRING query = mem_format("uploadId=%.*s", SLICE_PRINT(id));
    AUTO_STRING target = key_target(version->key, query);
    AUTO_VALUE(bytes) document = {.max = 1024};
    struct slice whole = slice_of(contents, version->bytes);
    bytes_append_text(&document, "<CompleteMultipartUpload>");
    bool has_parts =
        response.status == 200 &&
        (first_bytes == 0 ||
         upload_part(io, site, target, 1, slice_first(whole, first_bytes), &document)) &&
        upload_part(io, site, target, 3, slice_skip(whole, first_bytes), &document);
    bytes_append_text(&document, "</CompleteMultipartUpload>");
    if (!has_parts || run_draw(run, 6) == 0) { /* it is abandoned */
        version->creation->outcome = OUTCOME_REFUSED;
        return;
    }
    s3_send(io, site,
            (struct request){.method = "POST", .target = target, .body = bytes_slice(&document)},
            &response);
    end_creation(io, site, version, &response);
    run->totals[TOTAL_MULTIPART] += response.status == 200;
}

static void put_marker(struct io *io, struct sim_site *site)
{
    struct version *version = history_begin_version(site, run_draw(site->run, KEYS));
    if (version == NULL)
        return;
    version->is_marker = true;
    AUTO_STRING target = key_target(version->key, "");
    AUTO_VALUE(response) response = {0};
    s3_send(io, site, (struct request){.method = "DELETE", .target = target}, &response);
    end_creation(io, site, version, &response);
}

/* --- existing versions --- */

struct version *client_draw_version(struct run *run)
{
    unsigned count = run->history.version_count;
    if (count == 0)
        return NULL;
    unsigned span = count > RECENT_VERSIONS && run_draw(run, 4) > 0 ? RECENT_VERSIONS : count;
    struct version *version = &run->history.versions[count - 1 - run_draw(run, span)];
    return version->id[0] != '\0' ? version : NULL;
}

static void set_field(struct io *io, struct sim_site *site, struct version *version,
                      enum change_kind kind)
{
    bool is_hold = kind == CHANGE_HOLD;
    unsigned value =
        is_hold ? run_draw(site->run, 2) : VERSIONS_MAX + 1 + site->run->history.change_count;
    struct change *change = history_begin_change(site, version, kind, value);
    if (change == NULL)
        return;
    AUTO_STRING target = version_target(version, is_hold ? "legal-hold&" : "tagging&");
    AUTO_STRING document =
        is_hold ? mem_format("<LegalHold><Status>%s</Status></LegalHold>", value ? "ON" : "OFF")
                : mem_format("<Tagging><TagSet><Tag><Key>tag</Key><Value>%u</Value></Tag></TagSet>"
                             "</Tagging>",
                             value);
    AUTO_VALUE(response) response = {0};
    s3_send_document(io, site, target, document, &response);
    history_end_change(io, site, change, response.status);
}

/* Deleting a version that has not arrived yet would succeed without any effect. */
static void delete_version(struct io *io, struct sim_site *site, struct version *version)
{
    struct sighting sighting;
    if (!oracle_look(io, site, version, &sighting) || !sighting.is_present)
        return;
    struct change *change = history_begin_change(site, version, CHANGE_DELETE, 0);
    if (change == NULL)
        return;
    AUTO_STRING target = version_target(version, "");
    AUTO_VALUE(response) response = {0};
    s3_send(io, site, (struct request){.method = "DELETE", .target = target}, &response);
    history_end_change(io, site, change, response.status);
    site->run->totals[TOTAL_DELETIONS] += response.status == 204;
}

static void change_version(struct io *io, struct sim_site *site)
{
    struct run *run = site->run;
    struct version *version = client_draw_version(run);
    /* In quick succession, so that a change meets the send of the one before. */
    for (unsigned count = 1 + run_draw(run, 3); version != NULL && count > 0; count--) {
        unsigned choice = run_draw(run, 6);
        if (choice == 0)
            delete_version(io, site, version);
        else if (!version->is_marker)
            set_field(io, site, version,
                      choice <= 2 && run->plan.has_object_lock ? CHANGE_HOLD : CHANGE_TAGS);
        run_sleep(io, run_draw(run, 100));
    }
}

/* --- the workload --- */

static void take_step(struct io *io, struct sim_site *site)
{
    unsigned key = run_draw(site->run, KEYS);
    switch (run_draw(site->run, 16)) {
    case 0:
        upload(io, site);
        break;
    case 1:
        put_marker(io, site);
        break;
    case 2:
        if (run_draw(site->run, 2) == 0)
            (void)put(io, site, key, "if-none-match", "*"); /* the history has the outcome */
        else if (put(io, site, key, "content-md5", "AAAAAAAAAAAAAAAAAAAAAA=="))
            run_fail(site->run, "a wrong Content-MD5 is accepted");
        break;
    case 3 ... 7:
        (void)client_put(io, site); /* likewise */
        break;
    default: /* the rest of the draw */
        change_version(io, site);
        break;
    }
}

static void client_fiber(struct io *io, void *argument)
{
    struct sim_site *site = argument;
    while (!site->run->is_stopping) {
        take_step(io, site);
        run_sleep(io, run_draw(site->run, PAUSE_MS_MAX));
    }
}

void clients_start(struct io *io, struct run *run)
{
    for (unsigned i = 0; i < SITES * CLIENTS; i++) {
        if (site_sends(&run->sites[i % SITES]))
            run_start_worker(io, run, client_fiber, &run->sites[i % SITES]);
    }
}

void clients_prepare(struct io *io, struct run *run)
{
    struct sim_site *site = &run->sites[0];
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site,
              (struct request){.method = "PUT",
                               .target = "/" BUCKET,
                               .headers = {{"x-amz-bucket-object-lock-enabled",
                                            run->plan.has_object_lock ? "true" : NULL}}},
              &response);
    if (response.status != 200)
        run_fail(run, "the bucket cannot be created");
    /* Once each, because a null version would replace another. */
    for (unsigned key = 0; key < KEYS; key += 1 + run_draw(run, 2))
        (void)put(io, site, key, "", NULL); /* the history has the outcome */
    for (unsigned i = 0; run->plan.has_object_lock && i < KEYS; i++)
        take_step(io, site);
    if (!run->plan.is_pair) /* otherwise the link enables it */
        return;
    s3_send_document(io, site, "/" BUCKET "?versioning",
                     "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
                     &response);
    if (response.status != 200)
        run_fail(run, "versioning cannot be enabled");
}
