/* GET /affected: the object versions that are below the redundancy target, a page at a time.
 *
 * It walks the versions in listing order instead of following blocks back to their owners, because
 * copies of a multipart object share blocks that name only the original key. */
#include "admin.h"
#include "admin_health.h"
#include "admin_json.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/text.h"
#include "node/health.h"
#include "s3/uri.h"
#include <inttypes.h>
#include <stdio.h>

enum {
    PAGE_OBJECTS_MAX = 100,
    PAGE_KEY_BYTES_MAX = 24 << 10, /* escaped sixfold, they still fit a response */
    PAGE_MS = 2000,                /* a page ends after this long, even if it is empty */
    CALL_TIMEOUT_S = 15,
    LIST_VERSIONS = 200,
    MARKER_BYTES_MAX = 1 + META_BUCKET_NAME_BYTES_MAX + 2 + META_KEY_BYTES_MAX + 8,
};

/* The last version that was examined. An empty key: none of this bucket yet. */
struct position {
    char bucket[META_BUCKET_NAME_BYTES_MAX + 1];
    uint8_t key[META_KEY_BYTES_MAX];
    uint32_t key_bytes;
    uint64_t stamp;
};

struct walk {
    struct node *node;
    const struct audit *audit;
    struct slice bucket, prefix; /* empty: all */
    bool unavailable_only;
    uint64_t limit;
    struct position at;
    uint64_t until_ns;
    size_t key_bytes;
    bool truncated;
    json_t *objects;
};

/* --- markers --- */

static void position_walk(struct codec *codec, struct position *position)
{
    codec_text(codec, position->bucket, sizeof position->bucket);
    CODEC_NUMBER(codec, position->key_bytes, META_KEY_BYTES_MAX);
    codec_raw(codec, position->key, position->key_bytes);
    codec_u64(codec, &position->stamp);
}

static json_t *encode_marker(struct position *position)
{
    char text[2 * MARKER_BYTES_MAX + 1];
    AUTO_VALUE(bytes) raw = {.max = MARKER_BYTES_MAX};
    struct codec codec = codec_writer(&raw);
    position_walk(&codec, position);
    assert(!raw.overflow);
    text_hex(bytes_slice(&raw), text);
    return json_string(text);
}

static bool decode_marker(struct slice text, struct position *out)
{
    uint8_t raw[MARKER_BYTES_MAX];
    if (text.bytes > 2 * sizeof raw || text_parse_hex(text, raw, text.bytes / 2) != OK)
        return false;
    struct codec codec = codec_reader(slice_of(raw, text.bytes / 2));
    position_walk(&codec, out);
    return codec_finish(&codec, "marker") == OK && out->bucket[0] != '\0';
}

/* --- the walk --- */

static bool is_listed(const struct walk *walk, const struct assessment *assessment)
{
    enum redundancy_state state = assessment_state(assessment);
    return walk->unavailable_only ? state == REDUNDANCY_UNAVAILABLE : state != REDUNDANCY_OK;
}

static void add_object(struct walk *walk, const struct list_entry *entry,
                       const struct assessment *assessment)
{
    char version[2 * sizeof entry->stamp + 1] = "null";
    if (entry->has_id)
        (void)snprintf(version, sizeof version, "%016" PRIx64, entry->stamp); /* it fits */
    AUTO_STRING key = slice_to_text(entry->key);
    json_t *object = json_pack("{s:o, s:o, s:s, s:o}", "bucket", admin_json_text(walk->at.bucket),
                               "key", admin_json_text(key), "version_id", version, "bytes",
                               admin_json_number(entry->bytes));
    json_t *described = admin_describe_assessment(assessment, NULL);
    (void)json_object_del(described, "next_step"); /* /cluster has it */
    (void)json_object_update_new(object, described);
    (void)json_array_append_new(walk->objects, object);
    walk->key_bytes += entry->key.bytes;
}

static enum err examine_version(struct io *io, struct walk *walk, uint64_t bucket_id,
                                const struct list_entry *entry)
{
    struct version_ref ref = {.choice = entry->has_id ? VERSION_STAMPED : VERSION_NULL,
                              .stamp = entry->stamp};
    struct assessment assessment;
    AUTO(object) object = NULL;
    if (entry->is_marker)
        return OK;
    enum err err = meta_version_find(io, node_meta_client(walk->node), bucket_id, entry->key, &ref,
                                     false, &object);
    if (err == OK)
        err = admin_assess_object(io, walk->node, walk->audit, object, NULL, NULL, &assessment);
    if (err == OK && is_listed(walk, &assessment))
        add_object(walk, entry, &assessment);
    return err == ERR_NOT_FOUND || err == ERR_STALE ? OK : err; /* deleted meanwhile */
}

static bool page_is_full(struct io *io, const struct walk *walk)
{
    return json_array_size(walk->objects) >= walk->limit || walk->key_bytes >= PAGE_KEY_BYTES_MAX ||
           io_now_ns(io) >= walk->until_ns;
}

/* From walk->at to the end of its bucket, or of the page. */
static enum err walk_bucket(struct io *io, struct walk *walk, uint64_t bucket_id)
{
    struct position *at = &walk->at;
    for (bool more = true; more && !walk->truncated;) {
        struct list_query query = {.bucket_id = bucket_id,
                                   .prefix = walk->prefix,
                                   .after = slice_of(at->key, at->key_bytes),
                                   .after_stamp = at->stamp,
                                   .max = LIST_VERSIONS};
        AUTO(list_page) page = NULL;
        TRY(meta_version_list(io, node_meta_client(walk->node), &query, &page));
        for (uint32_t i = 0; i < page->count && !walk->truncated; i++) {
            const struct list_entry *entry = &page->entries[i];
            TRY(examine_version(io, walk, bucket_id, entry));
            memcpy(at->key, entry->key.data, entry->key.bytes);
            at->key_bytes = (uint32_t)entry->key.bytes;
            at->stamp = entry->stamp;
            walk->truncated = page_is_full(io, walk);
        }
        more = page->truncated;
    }
    return OK;
}

/* The bucket of the marker first, if it still exists, then those after it. */
static enum err walk_buckets(struct io *io, struct walk *walk)
{
    struct meta_client *meta = node_meta_client(walk->node);
    struct bucket bucket;
    if (walk->at.bucket[0] != '\0') {
        enum err err = meta_bucket_find(io, meta, slice_of_text(walk->at.bucket), &bucket);
        if (err == OK)
            err = walk_bucket(io, walk, bucket.id);
        if (err != OK && (err != ERR_NOT_FOUND || walk->bucket.bytes > 0))
            return err;
    }
    while (!walk->truncated && walk->bucket.bytes == 0) {
        AUTO(bucket_page) page = NULL;
        TRY(meta_bucket_list(io, meta, slice_of(NULL, 0), slice_of_text(walk->at.bucket), 1,
                             &page));
        if (page->count == 0)
            break;
        walk->at = (struct position){0};
        memcpy(walk->at.bucket, page->buckets[0].name, sizeof walk->at.bucket);
        enum err err = walk_bucket(io, walk, page->buckets[0].id);
        if (err != OK && err != ERR_NOT_FOUND)
            return err;
        walk->truncated = page_is_full(io, walk);
    }
    return OK;
}

static enum err fill_page(struct io *io, struct walk *walk)
{
    AUTO(audit) audit = NULL;
    struct assessment data;
    struct bucket bucket;
    if (walk->bucket.bytes > 0)
        TRY(meta_bucket_find(io, node_meta_client(walk->node), walk->bucket, &bucket));
    TRY(audit_open(io, node_storage(walk->node), &audit));
    /* It needs every key range, whereas the walk needs only those of its objects. */
    enum err err = audit_all(io, audit, &data);
    if (!meta_err_passes(err))
        TRY(err);
    struct assessment metadata = node_metadata_health(io, walk->node);
    if (err == OK && !is_listed(walk, &data) && !is_listed(walk, &metadata))
        return OK; /* no object can be worse than the worst block */
    walk->audit = audit;
    walk->until_ns = io_now_ns(io) + PAGE_MS * IO_NS_PER_MS;
    return walk_buckets(io, walk);
}

/* --- the route --- */

static bool take_parameter(struct walk *walk, const struct s3_pair *pair)
{
    if (slice_equal_text(pair->name, "bucket")) {
        walk->bucket = pair->value;
        return pair->value.bytes > 0 && pair->value.bytes <= META_BUCKET_NAME_BYTES_MAX;
    }
    if (slice_equal_text(pair->name, "prefix")) {
        walk->prefix = pair->value;
        return pair->value.bytes <= META_KEY_BYTES_MAX;
    }
    if (slice_equal_text(pair->name, "state")) {
        walk->unavailable_only = true;
        return slice_equal_text(pair->value, "unavailable");
    }
    if (slice_equal_text(pair->name, "limit"))
        return text_parse_u64(pair->value, PAGE_OBJECTS_MAX, &walk->limit) == OK && walk->limit > 0;
    return slice_equal_text(pair->name, "marker") && decode_marker(pair->value, &walk->at);
}

static bool parse_query(struct slice target, struct bytes *arena, struct walk *walk)
{
    enum { PARAMETERS_MAX = 5 };
    struct s3_pair pairs[PARAMETERS_MAX];
    uint32_t count = 0;
    size_t mark = slice_find(target, '?');
    if (mark < target.bytes && s3_uri_split_query(slice_skip(target, mark + 1), arena, pairs,
                                                  PARAMETERS_MAX, &count) != S3_OK)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (!take_parameter(walk, &pairs[i]))
            return false;
    }
    if (walk->bucket.bytes > 0 && walk->at.bucket[0] == '\0')
        memcpy(walk->at.bucket, walk->bucket.data, walk->bucket.bytes);
    return walk->bucket.bytes == 0 || slice_equal_text(walk->bucket, walk->at.bucket);
}

void admin_list_affected(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct walk walk = {.node = admin->node, .limit = PAGE_OBJECTS_MAX};
    if (!parse_query(exchange->head.target, &arena, &walk)) {
        admin_respond_error(io, exchange, 400,
                            "cannot parse the query: the parameters are bucket, prefix, "
                            "state=unavailable, limit (1 to 100) and the marker of the last page");
        return;
    }
    walk.objects = json_array();
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_TIMEOUT_S * IO_NS_PER_S);
    enum err err = fill_page(io, &walk);
    (void)io_set_deadline(io, former_ns);
    if (err == OK) {
        admin_respond_json(io, exchange, 200,
                           json_pack("{s:o, s:o}", "objects", walk.objects, "marker",
                                     walk.truncated ? encode_marker(&walk.at) : json_null()));
        return;
    }
    json_decref(walk.objects);
    AUTO_STRING text =
        mem_format("cannot list affected objects: %s",
                   err == ERR_NOT_FOUND ? "the bucket does not exist" : err_text(err));
    admin_respond_error(io, exchange, err == ERR_NOT_FOUND ? 404 : 503, text);
}
