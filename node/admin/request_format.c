/* See request_format.h. Every request takes this path, so it builds no JSON tree. */
#include "request_format.h"

#include "gateway/request_trail.h"
#include "s3/uri.h"
#include "version_id.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

/* An escape makes six bytes of one, and headers and claims need room too. */
enum { PART_BYTES_MAX = 140 << 10, CHANGE_BYTES = 24 };

bool request_part_next(struct request_part *part)
{
    const struct object_changes *all = &part->request->changes;
    if (part->is_last)
        return false;
    uint32_t first =
        part->number++ == 0 ? 0 : (uint32_t)(part->changes - all->of) + part->change_count;
    uint32_t end = first;
    for (size_t bytes = 0; end < all->count && bytes < PART_BYTES_MAX; end++)
        bytes += CHANGE_BYTES + all->of[end].key.bytes;
    part->changes = all->count > 0 ? &all->of[first] : NULL;
    part->change_count = end - first;
    part->is_last = end == all->count;
    return true;
}

struct time_text request_time_text(uint64_t unix_ms)
{
    struct time_text time;
    struct tm parts;
    size_t bytes = strftime(time.text, sizeof time.text, "%Y-%m-%dT%H:%M:%S",
                            gmtime_r(&(time_t){(time_t)(unix_ms / 1000)}, &parts));
    (void)snprintf(time.text + bytes, sizeof time.text - bytes, ".%03uZ",
                   (unsigned)(unix_ms % 1000)); /* it fits */
    return time;
}

/* `name` is all that precedes the value. Keys are UTF-8; what else a client sends need not be. */
static void append_text(struct bytes *out, const char *name, struct slice text)
{
    bytes_append_text(out, name);
    if (text.bytes == 0 || !s3_utf8_valid(text)) {
        bytes_append_text(out, text.bytes == 0 ? "null" : "\"(not UTF-8)\"");
        return;
    }
    bytes_append_byte(out, '"');
    size_t start = 0;
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t c = text.data[i];
        if (c >= ' ' && c != '"' && c != '\\')
            continue;
        bytes_append(out, slice_of(text.data + start, i - start));
        bytes_append_format(out, c < ' ' ? "\\u%04X" : "\\%c", c);
        start = i + 1;
    }
    bytes_append(out, slice_skip(text, start));
    bytes_append_byte(out, '"');
}

static void append_unless_empty(struct bytes *out, const char *name, const char *text)
{
    if (text != NULL && text[0] != '\0')
        append_text(out, name, slice_of_text(text));
}

static void append_version(struct bytes *out, const struct changed_version *version)
{
    if (version->is_named)
        append_unless_empty(out,
                            ",\"version\":", version_id_of(version->has_id, version->stamp).text);
}

static void append_trail(struct bytes *out, const struct request_trail *trail)
{
    if (trail->source.bucket.bytes > 0) {
        append_text(out, ",\"source_bucket\":", trail->source.bucket);
        append_text(out, ",\"source_key\":", trail->source.key);
    }
    for (uint32_t i = 0; i < trail->read_count; i++) {
        bytes_append_text(out, i == 0 ? ",\"reads\":[" : ",");
        append_text(out, "{\"bucket\":", trail->reads[i].bucket);
        append_text(out, ",\"key\":", trail->reads[i].key);
        append_version(out, &trail->reads[i].version);
        bytes_append_text(out, i + 1 == trail->read_count ? "}]" : "}");
    }
    append_unless_empty(out, ",\"issued_key\":", trail->issued.access_key);
}

static void append_change(struct bytes *out, const struct object_change *change)
{
    static const char *const actions[] = {[LOGGED_WRITE] = "write",
                                          [LOGGED_UPDATE] = "update",
                                          [LOGGED_DELETE] = "delete",
                                          [LOGGED_DELETE_VERSION] = "delete_version"};
    const struct changed_version *version = &change->version;
    append_text(out, "{\"action\":", slice_of_text(actions[change->action]));
    append_text(out, ",\"key\":", change->key);
    append_version(out, version);
    if (version->is_marker)
        bytes_append_text(out, ",\"delete_marker\":true");
    append_unless_empty(out, ",\"error\":", change->error);
    bytes_append_byte(out, '}');
}

static void append_changes(struct bytes *out, const char *opening, const struct request_part *part,
                           bool of_failures)
{
    const char *separator = opening;
    for (uint32_t i = 0; i < part->change_count; i++) {
        if ((part->changes[i].error != NULL) != of_failures)
            continue;
        bytes_append_text(out, separator);
        append_change(out, &part->changes[i]);
        separator = ",";
    }
    if (separator != opening)
        bytes_append_byte(out, ']');
}

void request_format(struct bytes *out, const struct request_part *part)
{
    const struct gateway_request *request = part->request;
    bool is_first = part->number == 1; /* sums of the bytes must count a request once */
    bytes_append_format(out, "{\"time\":\"%s\",\"id\":\"%016" PRIx64 "\",\"operation\":\"%s\"",
                        request_time_text(part->began_ms).text, request->id, request->operation);
    append_text(out, ",\"bucket\":", request->bucket);
    append_text(out, ",\"key\":", request->key);
    bytes_append_format(out, ",\"status\":%u", request->status);
    append_text(out, ",\"error\":", slice_of_text(request->error));
    bytes_append_format(out,
                        ",\"received_bytes\":%" PRIu64 ",\"sent_bytes\":%" PRIu64 ",\"ms\":%" PRIu64
                        ".%06" PRIu64,
                        is_first ? request->received_bytes : 0, is_first ? request->sent_bytes : 0,
                        request->ns / IO_NS_PER_MS, request->ns % IO_NS_PER_MS);
    append_text(out, ",\"source\":", request->source);
    append_text(out, ",\"access_key\":", slice_of_text(request->access_key));
    append_text(out, ",\"agent\":", request->agent);
    append_unless_empty(out, ",\"protocol\":", request->protocol);
    if (request->source_key.bytes > 0)
        append_text(out, ",\"source_key\":", request->source_key);
    append_unless_empty(out, ",\"user\":", request->user);
    append_unless_empty(out, ",\"parent_key\":", request->parent_key);
    append_unless_empty(out, ",\"session\":", request->session);
    append_unless_empty(out, ",\"subject\":", request->subject);
    append_unless_empty(out, ",\"caller\":", request->caller);
    if (request->target.bytes > 0)
        append_text(out, ",\"target\":", request->target);
    if (request->trail != NULL)
        append_trail(out, request->trail);
    append_changes(out, ",\"changes\":[", part, false);
    append_changes(out, ",\"failed\":[", part, true);
    if (!is_first || !part->is_last)
        bytes_append_format(out, ",\"part\":%" PRIu32, part->number);
    if (part->is_last && request->changes.omitted > 0)
        bytes_append_format(out, ",\"omitted\":%" PRIu64, request->changes.omitted);
    bytes_append_text(out, "}\n");
}
