/* See origin.h. */
#include "origin.h"

#include "base/hash.h"
#include "base/mem.h"
#include "properties.h"

#include <inttypes.h>

static uint32_t service_hash(const struct import *import)
{
    return (uint32_t)hash64_of(slice_of_text(import->source.address));
}

/* A digest of the ETag is included only where nothing else identifies the version,
 * because the origin is not encrypted. */
static char *version_part(const struct listed *version)
{
    bool needs_etag = listed_is_null(version) && version->modified_ms % 1000 == 0;
    return import_origin_version_part(version->id, version->modified_ms,
                                      needs_etag ? version->etag : "");
}

void origin_headers(const struct import *import, const struct listed *version,
                    const struct listed *latest, struct bytes *out)
{
    AUTO_STRING part = version_part(version);
    bool keeps_id = import_id_is_minios(slice_of_text(version->id));
    bytes_append_format(out, "x-amz-shale-import: %08" PRIx32 "%s%s%s" IMPORT_ORIGIN_JUDGED "\r\n",
                        service_hash(import), part, keeps_id ? IMPORT_ORIGIN_ID : "",
                        keeps_id ? version->id : "");
    bytes_append_format(out, "x-amz-shale-import-time: %" PRIu64 "\r\n", version->modified_ms);
    bytes_append_format(out, "x-amz-shale-import-null: %d\r\n", listed_is_null(version));
    if (latest == NULL)
        return;
    bytes_append_format(out, "x-amz-shale-import-after: %s\r\n", latest->id);
    bytes_append_format(out, "x-amz-shale-import-after-time: %" PRIu64 "\r\n", latest->modified_ms);
    if (!latest->is_marker)
        bytes_append_format(out, "x-amz-shale-import-after-etag: %s\r\n", latest->etag);
}

enum err origin_read(struct io *io, struct worker *worker, struct listed *copy)
{
    if (copy->origin != NULL)
        return OK;
    struct remote *remote = &worker->destination;
    AUTO_STRING query = properties_query(worker, remote, copy, NULL);
    /* The origin of a delete marker comes in the error document of a GET. */
    struct remote_request request = {.method = copy->is_marker ? "GET" : "HEAD",
                                     .key = copy->key,
                                     .query = query,
                                     .headers = SLICE_LITERAL("x-amz-shale-import: read\r\n")};
    enum err err = worker_call(io, worker, remote, request);
    /* A delete marker has the status 405, and no import encrypts with a customer's key. */
    if (err != OK && err != ERR_UNSUPPORTED && !remote_needs_customer_key(remote))
        return err;
    copy->origin = copy->is_marker
                       ? mem_format("%s", s3_reply_text(remote->reply.root, "ImportOrigin"))
                       : slice_to_text(remote_header(remote, "x-amz-shale-import"));
    return OK;
}

bool origin_is_ours(const struct import *import, const struct listed *copy)
{
    AUTO_STRING service = mem_format("%08" PRIx32, service_hash(import));
    return slice_starts_with(slice_of_text(copy->origin), slice_of_text(service)) &&
           import_origin_is_own(slice_of_text(copy->origin), copy->modified_ms);
}

bool origin_names(const struct listed *copy, const struct listed *version)
{
    AUTO_STRING part = version_part(version);
    return slice_starts_with(slice_skip(slice_of_text(copy->origin), IMPORT_ORIGIN_SERVICE_CHARS),
                             slice_of_text(part));
}
