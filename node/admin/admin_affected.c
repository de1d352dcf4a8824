/* GET /affected: the object versions that are below the redundancy target, a page at a time. */
#include "admin.h"
#include "admin_call.h"
#include "admin_health.h"
#include "admin_json.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/text.h"
#include "node/version_audit.h"
#include <inttypes.h>
#include <stdio.h>

enum {
    PAGE_KEY_BYTES_MAX = 24 << 10, /* escaped sixfold, they still fit a response */
    PAGE_MS = 2000,                /* a page ends after this long, even if it is empty */
    MARKER_BYTES_MAX = 1 + META_BUCKET_NAME_BYTES_MAX + 2 + META_KEY_BYTES_MAX + 8,
};

struct walk {
    struct version_audit versions;
    bool unavailable_only;
    uint64_t limit;
    size_t key_bytes;
    json_t *objects;
};

/* --- markers --- */

static json_t *encode_marker(struct version_position *position)
{
    char text[2 * MARKER_BYTES_MAX + 1];
    AUTO_VALUE(bytes) raw = {.max = MARKER_BYTES_MAX};
    struct codec codec = codec_writer(&raw);
    version_position_walk(&codec, position);
    assert(!raw.overflow);
    text_hex(bytes_slice(&raw), text);
    return json_string(text);
}

static bool decode_marker(struct slice text, struct version_position *out)
{
    uint8_t raw[MARKER_BYTES_MAX];
    if (text.bytes > 2 * sizeof raw || text_parse_hex(text, raw, text.bytes / 2) != OK)
        return false;
    struct codec codec = codec_reader(slice_of(raw, text.bytes / 2));
    version_position_walk(&codec, out);
    return codec_finish(&codec, "marker") == OK && out->bucket[0] != '\0';
}

/* --- the walk --- */

static void add_object(struct walk *walk, const struct list_entry *entry,
                       const struct version_verdict *verdict)
{
    char version[2 * sizeof entry->stamp + 1] = "null";
    if (entry->has_id)
        (void)snprintf(version, sizeof version, "%016" PRIx64, entry->stamp); /* it fits */
    AUTO_STRING key = slice_to_text(entry->key);
    json_t *object =
        json_pack("{s:o, s:o, s:s, s:o, s:s?}", "bucket", admin_json_text(walk->versions.at.bucket),
                  "key", admin_json_text(key), "version_id", version, "bytes",
                  admin_json_number(entry->bytes), "cause", version_fault_text(verdict->fault));
    if (stamp_is_preserved(entry->stamp))
        (void)json_object_set_new(object, "snapshots_only", json_true());
    json_t *described = admin_describe_assessment(&verdict->assessment, NULL);
    (void)json_object_del(described, "next_step"); /* /cluster has it */
    (void)json_object_update_new(object, described);
    (void)json_array_append_new(walk->objects, object);
    walk->key_bytes += entry->key.bytes;
}

static bool visit(const struct version_audit *versions, const struct list_entry *entry,
                  const struct version_verdict *verdict)
{
    struct walk *walk = versions->context;
    if (walk->unavailable_only ? verdict->fault != VERSION_READABLE
                               : assessment_state(&verdict->assessment) != REDUNDANCY_OK)
        add_object(walk, entry, verdict);
    return json_array_size(walk->objects) < walk->limit && walk->key_bytes < PAGE_KEY_BYTES_MAX;
}

/* --- the route --- */

static bool read_query(const struct admin_query *query, struct walk *walk)
{
    struct slice marker = admin_query_text(query, "marker");
    uint64_t limit = admin_query_number(query, "limit");
    walk->limit = limit != 0 ? limit : ADMIN_AFFECTED_PAGE_MAX;
    walk->unavailable_only = admin_query_text(query, "state").data != NULL;
    walk->versions.bucket = admin_query_text(query, "bucket");
    walk->versions.prefix = admin_query_text(query, "prefix");
    if (walk->versions.bucket.bytes > META_BUCKET_NAME_BYTES_MAX ||
        walk->versions.prefix.bytes > META_KEY_BYTES_MAX ||
        (marker.data != NULL && !decode_marker(marker, &walk->versions.at)))
        return false;
    if (walk->versions.bucket.bytes > 0 && walk->versions.at.bucket[0] == '\0')
        memcpy(walk->versions.at.bucket, walk->versions.bucket.data, walk->versions.bucket.bytes);
    return walk->versions.bucket.bytes == 0 ||
           slice_equal_text(walk->versions.bucket, walk->versions.at.bucket);
}

struct admin_result admin_list_affected(struct io *io, const struct admin_call *call)
{
    static const char action[] = "list affected objects";
    struct walk walk = {
        .versions = {.node = call->node, .duration_ms = PAGE_MS, .visit = visit, .context = &walk}};
    if (!read_query(call->query, &walk))
        return admin_failure(
            400, action,
            "the bucket or prefix is too long, or the marker is not that of the last page");
    walk.objects = json_array();
    enum err err = version_audit_affected(io, &walk.versions, walk.unavailable_only);
    if (err == OK)
        return admin_ok(
            json_pack("{s:o, s:b, s:o}", "objects", walk.objects, "incomplete",
                      (int)walk.versions.has_skipped, "marker",
                      walk.versions.truncated ? encode_marker(&walk.versions.at) : json_null()));
    json_decref(walk.objects);
    return admin_failure(err == ERR_NOT_FOUND ? 404 : 503, action, "%s",
                         err == ERR_NOT_FOUND ? "the bucket does not exist" : err_text(err));
}
