/* The metadata, tags and locks of replicas; see s3_replica.h. */
#include "s3_replica.h"

#include "attributes.h"
#include "base/mem.h"
#include "s3/date.h"
#include "s3/encoded_word.h"
#include "s3/name.h"
#include "s3/tagging.h"
#include "s3/uri.h"
#include "s3/xml.h"

enum { DOCUMENT_BYTES_MAX = 64 << 10 };

struct tag_list {
    struct tag of[TAG_BUCKET_COUNT_MAX];
    uint32_t count;
};

static struct tag_list tags_of(const struct object *object)
{
    struct tag_list tags = {0};
    (void)tags_decode(object->tags, tags.of, &tags.count); /* they were checked when stored */
    return tags;
}

static const char *mode_name(enum lock_mode mode)
{
    return mode == LOCK_COMPLIANCE ? "COMPLIANCE" : "GOVERNANCE";
}

/* Dates are sent in whole seconds, and must not be earlier. 0: no retention, or one that has
 * ended. */
static uint64_t retained_until_ms(const struct object_lock *lock, uint64_t now_ms)
{
    if (lock->mode == LOCK_NONE || lock->until_ms <= now_ms)
        return 0;
    uint64_t rounded_ms = (lock->until_ms + 999) / 1000 * 1000;
    return rounded_ms <= S3_DATE_MS_MAX ? rounded_ms : rounded_ms - 1000;
}

/* --- a new replica --- */

static bool is_user_metadata(struct slice name)
{
    /* An object that was copied back has a label. */
    return slice_starts_with(name, SLICE_LITERAL("x-amz-meta-")) &&
           !slice_equal_text(name, REPLICA_LABEL_HEADER);
}

/* MinIO counts the prefix of each name, and values as they are sent. */
static void count_attribute(void *context, struct slice name, struct slice value)
{
    if (is_user_metadata(name))
        *(size_t *)context +=
            name.bytes + (encoded_word_needed(value) ? encoded_word_bytes(value) : value.bytes);
}

bool replica_needs_directive(const struct object *object)
{
    struct replicated_version version = replicated_version_of(object);
    AUTO_VALUE(bytes) label = {.max = S3_METADATA_BYTES_MAX};
    replica_label_append(&label, replica_label_of(&version));
    size_t bytes = strlen(REPLICA_LABEL_HEADER) + label.bytes;
    attributes_for_each(object->attributes, count_attribute, &bytes);
    return bytes > S3_METADATA_BYTES_MAX;
}

/* It must be signed, so it must be ASCII. RFC 3987 §3.1. */
static void append_location(struct bytes *headers, struct slice location)
{
    for (size_t i = 0; i < location.bytes; i++) {
        if (location.data[i] < 0x80)
            bytes_append_byte(headers, location.data[i]);
        else
            bytes_append_format(headers, "%%%02X", location.data[i]);
    }
}

static void append_attribute(void *context, struct slice name, struct slice value)
{
    struct bytes *headers = context;
    if (slice_equal_text(name, REPLICA_LABEL_HEADER) || slice_equal_text(name, "cache-control"))
        return;
    bytes_append_format(headers, "%.*s: ", SLICE_PRINT(name));
    if (is_user_metadata(name) && encoded_word_needed(value))
        encoded_word_append(headers, value);
    else if (slice_equal_text(name, "x-amz-website-redirect-location"))
        append_location(headers, value);
    else
        bytes_append(headers, value);
    bytes_append_text(headers, "\r\n");
}

/* With the object's Cache-Control. */
static void append_label(struct bytes *headers, const struct object *object, bool as_directive)
{
    struct replicated_version version = replicated_version_of(object);
    struct slice cache_control = attributes_find(object->attributes, "cache-control");
    (void)replica_label_take(&cache_control); /* of an object that was copied back */
    if (cache_control.bytes > 0)
        bytes_append_format(headers, "cache-control: %.*s%s", SLICE_PRINT(cache_control),
                            as_directive ? ", " : "\r\n");
    else if (as_directive)
        bytes_append_text(headers, "cache-control: ");
    bytes_append_text(headers, as_directive ? REPLICA_LABEL_DIRECTIVE : REPLICA_LABEL_HEADER ": ");
    replica_label_append(headers, replica_label_of(&version));
    bytes_append_text(headers, "\r\n");
}

void replica_append_headers(struct bytes *headers, const struct object *object, uint64_t now_ms,
                            bool may_use_directive)
{
    struct tag_list tags = tags_of(object);
    append_label(headers, object, may_use_directive && replica_needs_directive(object));
    attributes_for_each(object->attributes, append_attribute, headers);
    for (uint32_t i = 0; i < tags.count; i++) {
        bytes_append_text(headers, i == 0 ? "x-amz-tagging: " : "&");
        s3_uri_encode(headers, tags.of[i].key, false);
        bytes_append_byte(headers, '=');
        s3_uri_encode(headers, tags.of[i].value, false);
    }
    bytes_append_text(headers, tags.count > 0 ? "\r\n" : "");
    bytes_append_text(headers, object->lock.hold ? "x-amz-object-lock-legal-hold: ON\r\n" : "");
    uint64_t until_ms = retained_until_ms(&object->lock, now_ms);
    if (until_ms == 0)
        return;
    char until[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(until_ms, until);
    bytes_append_format(headers,
                        "x-amz-object-lock-mode: %s\r\nx-amz-object-lock-retain-until-date: %s\r\n",
                        mode_name(object->lock.mode), until);
}

/* --- metadata --- */

struct metadata_check {
    const struct remote *remote;
    bool is_equal;
};

/* Services normalize the standard headers, and differ on empty values and text beyond ASCII. */
static void check_attribute(void *context, struct slice name, struct slice value)
{
    struct metadata_check *check = context;
    if (!is_user_metadata(name) || value.bytes == 0)
        return;
    AUTO_STRING header = slice_to_text(name);
    struct slice found = remote_header(check->remote, header);
    bool is_encoded = encoded_word_needed(value) || slice_starts_with(value, SLICE_LITERAL("=?"));
    check->is_equal &=
        is_encoded ? found.bytes > 0 : slice_equal(slice_trim(found), slice_trim(value));
}

bool replica_has_metadata(const struct remote *remote, const struct object *object)
{
    struct metadata_check check = {remote, true};
    attributes_for_each(object->attributes, check_attribute, &check);
    return check.is_equal;
}

/* --- tags --- */

static bool has_tag(const struct tag_list *tags, const xmlNode *node)
{
    for (uint32_t i = 0; i < tags->count; i++) {
        if (slice_equal_text(tags->of[i].key, s3_reply_text(node, "Key")))
            return slice_equal_text(tags->of[i].value, s3_reply_text(node, "Value"));
    }
    return false;
}

enum err replica_compare_tags(struct io *io, struct remote_key *key, const char *id,
                              const struct replica *replica, const struct object *object,
                              bool *out_are_equal)
{
    *out_are_equal = true;
    if (object->tags.bytes == 0 && object->replication.clocks.tags == 0 && !replica->has_tags)
        return OK;
    AUTO_STRING query = remote_key_query("tagging", id);
    TRY(remote_key_call(io, key, (struct remote_request){.method = "GET", .query = query}));
    const xmlNode *set = s3_reply_child(key->remote->reply.root, "TagSet");
    struct tag_list tags = tags_of(object);
    uint32_t count = 0;
    for (const xmlNode *node = set != NULL ? set->children : NULL; node != NULL;
         node = node->next) {
        if (!s3_reply_is(node, "Tag"))
            continue;
        *out_are_equal &= has_tag(&tags, node);
        count++;
    }
    *out_are_equal &= count == tags.count;
    return OK;
}

static enum err put_document(struct io *io, struct remote_key *key, const char *id,
                             const char *subresource, const char *headers, struct slice document)
{
    AUTO_STRING query = remote_key_query(subresource, id);
    return remote_key_call(io, key,
                           (struct remote_request){.method = "PUT",
                                                   .query = query,
                                                   .headers = slice_of_text(headers),
                                                   .body = document,
                                                   .with_md5 = true});
}

static void append_tagging(struct bytes *document, const struct object *object)
{
    struct tag_list tags = tags_of(object);
    struct xml_writer xml = xml_document(document, "Tagging", true);
    xml_open(&xml, "TagSet");
    for (uint32_t i = 0; i < tags.count; i++) {
        xml_open(&xml, "Tag");
        xml_element(&xml, "Key", tags.of[i].key);
        xml_element(&xml, "Value", tags.of[i].value);
        xml_close(&xml);
    }
    xml_finish(&xml);
}

enum err replica_update_tags(struct io *io, struct remote_key *key, const char *id,
                             const struct replica *replica, const struct object *object)
{
    bool are_equal = false;
    TRY(replica_compare_tags(io, key, id, replica, object, &are_equal));
    if (are_equal)
        return OK;
    if (object->tags.bytes == 0) {
        AUTO_STRING query = remote_key_query("tagging", id);
        return remote_key_call(io, key,
                               (struct remote_request){.method = "DELETE", .query = query});
    }
    AUTO_VALUE(bytes) document = {.max = DOCUMENT_BYTES_MAX};
    append_tagging(&document, object);
    return put_document(io, key, id, "tagging", NULL, bytes_slice(&document));
}

/* --- locks --- */

static bool needs_hold(const struct replica *replica, const struct replicated_version *version)
{
    return replica->lock.hold != version->lock.hold &&
           (version->lock.hold || version->clocks.hold != 0);
}

/* The retention that the replica should get; *out_weakens: that needs a bypass. */
static bool needs_retention(const struct replica *replica, const struct replicated_version *version,
                            uint64_t now_ms, struct object_lock *out_lock, bool *out_weakens)
{
    uint64_t found_ms = retained_until_ms(&replica->lock, now_ms);
    uint64_t wanted_ms = retained_until_ms(&version->lock, now_ms);
    enum lock_mode found = found_ms != 0 ? replica->lock.mode : LOCK_NONE;
    enum lock_mode wanted = wanted_ms != 0 ? version->lock.mode : LOCK_NONE;
    if (found == LOCK_COMPLIANCE || (version->clocks.retention == 0 && found >= wanted)) {
        wanted = found > wanted ? found : wanted;
        wanted_ms = found_ms > wanted_ms ? found_ms : wanted_ms;
    }
    *out_lock = (struct object_lock){.mode = wanted, .until_ms = wanted_ms};
    *out_weakens = found == LOCK_GOVERNANCE && (wanted != found || wanted_ms < found_ms);
    return wanted != found || wanted_ms != found_ms;
}

bool replica_has_lock(const struct replica *replica, const struct replicated_version *version,
                      uint64_t now_ms)
{
    struct object_lock lock;
    bool weakens = false;
    return !needs_hold(replica, version) &&
           !needs_retention(replica, version, now_ms, &lock, &weakens);
}

enum err replica_update_lock(struct io *io, struct remote_key *key, const char *id,
                             const struct replica *replica,
                             const struct replicated_version *version)
{
    struct object_lock lock;
    bool weakens = false;
    if (needs_hold(replica, version)) {
        AUTO_STRING hold = mem_format("<LegalHold><Status>%s</Status></LegalHold>",
                                      version->lock.hold ? "ON" : "OFF");
        TRY(put_document(io, key, id, "legal-hold", NULL, slice_of_text(hold)));
    }
    if (!needs_retention(replica, version, io_wall_ms(io), &lock, &weakens))
        return OK;
    char until[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(lock.until_ms, until);
    AUTO_STRING retention =
        lock.mode == LOCK_NONE
            ? mem_format("<Retention></Retention>")
            : mem_format(
                  "<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
                  mode_name(lock.mode), until);
    return put_document(io, key, id, "retention",
                        weakens ? "x-amz-bypass-governance-retention: true\r\n" : NULL,
                        slice_of_text(retention));
}
