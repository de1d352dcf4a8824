/* See gateway/s3_listing.h. */
#include "gateway/s3_listing.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3/date.h"
#include "s3/uri.h"

#include <stdlib.h>

void listed_deinit(struct listed *version)
{
    mem_free(version->key);
    mem_free(version->id);
    mem_free(version->etag);
    mem_free(version->origin);
}

bool listed_is_null(const struct listed *version)
{
    return strcmp(version->id, "null") == 0;
}

struct slice listed_unquote(struct slice etag)
{
    bool quoted = etag.bytes >= 2 && etag.data[0] == '"' && etag.data[etag.bytes - 1] == '"';
    return quoted ? slice_of(etag.data + 1, etag.bytes - 2) : etag;
}

void history_deinit(struct history *history)
{
    for (size_t i = 0; i < history->count; i++)
        listed_deinit(&history->versions[i]);
    mem_free(history->versions);
    *history = (struct history){0};
}

void history_take(struct history *history, struct listed *version)
{
    ARRAY_APPEND(history->versions, history->count, history->capacity, *version);
    *version = (struct listed){0};
}

void history_reverse(struct history *history)
{
    for (size_t i = 0; i < history->count / 2; i++) {
        struct listed swapped = history->versions[i];
        history->versions[i] = history->versions[history->count - 1 - i];
        history->versions[history->count - 1 - i] = swapped;
    }
}

/* --- pages --- */

char *listing_query(struct listing_request request)
{
    AUTO_STRING prefix = s3_call_parameter("prefix", request.prefix != NULL ? request.prefix : "");
    AUTO_STRING max = request.max_keys > 0 ? mem_format("&max-keys=%u", request.max_keys) : NULL;
    const char *position = request.position != NULL ? request.position : "";
    return mem_format("%s%s&encoding-type=url%s&%s%s%s",
                      request.versions ? "versions=" : "list-type=2",
                      request.one_level ? "&delimiter=%2F" : "", max != NULL ? max : "", prefix,
                      position[0] != '\0' ? "&" : "", position);
}

void listing_page_deinit(struct listing_page *page)
{
    history_deinit(&page->entries);
    mem_free(TAKE(page->next_query));
}

enum err listing_decode_key(const char *text, bool encoded, char **out_key)
{
    AUTO_VALUE(bytes) key = {.max = HISTORY_KEY_BYTES_MAX};
    if (!encoded)
        bytes_append_text(&key, text);
    else if (s3_uri_decode(&key, slice_of_text(text), true) != S3_OK)
        return FAIL(ERR_CORRUPT, "malformed escape in a key");
    if (key.overflow || key.bytes == 0 || slice_find(bytes_slice(&key), 0) < key.bytes)
        return FAIL(ERR_CORRUPT, "unusable key");
    *out_key = slice_to_text(bytes_slice(&key));
    return OK;
}

static enum err parse_entry(const xmlNode *node, bool encoded, struct history *entries)
{
    AUTO_VALUE(listed)
    entry = {.is_marker = s3_reply_is(node, "DeleteMarker"),
             .is_latest = strcmp(s3_reply_text(node, "IsLatest"), "true") == 0,
             .position = entries->count};
    const char *id = s3_reply_text(node, "VersionId");
    const char *etag = entry.is_marker ? "" : s3_reply_text(node, "ETag");
    struct slice size = slice_of_text(s3_reply_text(node, "Size"));
    struct slice modified = slice_of_text(s3_reply_text(node, "LastModified"));
    /* The ETag is sent back in a header. */
    if (strlen(id) > HISTORY_TEXT_BYTES_MAX || strlen(etag) > HISTORY_TEXT_BYTES_MAX ||
        strpbrk(etag, "\r\n") != NULL || !s3_date_parse_extended(modified, &entry.modified_ms) ||
        (!entry.is_marker && text_parse_u64(size, INT64_MAX, &entry.bytes) != OK))
        return FAIL(ERR_CORRUPT, "malformed listing entry");
    TRY(listing_decode_key(s3_reply_text(node, "Key"), encoded, &entry.key));
    entry.id = mem_format("%s", id[0] != '\0' ? id : "null");
    entry.etag = slice_to_text(listed_unquote(slice_of_text(etag)));
    history_take(entries, &entry);
    return OK;
}

static int by_key(const void *left, const void *right)
{
    const struct listed *a = left;
    const struct listed *b = right;
    int order = strcmp(a->key, b->key);
    return order != 0 ? order : (a->position > b->position) - (a->position < b->position);
}

/* Some servers list all versions before all delete markers, or the reverse. Only then do the times
 * decide: in Amazon S3, a multipart object has the time at which its upload began. */
static void interleave(struct listed *group, size_t count)
{
    size_t split = 1;
    while (split < count && group[split].is_marker == group[0].is_marker)
        split++;
    for (size_t i = split; i < count; i++) {
        if (group[i].is_marker == group[0].is_marker)
            return;
    }
    if (split == count)
        return;
    AUTO_FREE struct listed *merged = mem_alloc_array(count, sizeof *merged);
    for (size_t i = 0, a = 0, b = split; i < count; i++) {
        bool second =
            a == split || (b < count && !group[a].is_latest &&
                           (group[b].is_latest || group[b].modified_ms > group[a].modified_ms));
        merged[i] = group[second ? b++ : a++];
    }
    memcpy(group, merged, count * sizeof *merged);
}

static void sort_entries(struct history *entries)
{
    struct listed *all = entries->versions;
    if (entries->count > 1)
        qsort(all, entries->count, sizeof *all, by_key);
    for (size_t begin = 0, end = 0; begin < entries->count; begin = end) {
        while (end < entries->count && strcmp(all[end].key, all[begin].key) == 0)
            end++;
        interleave(all + begin, end - begin);
    }
}

static enum err parse_continuation(const xmlNode *root, bool encoded, char **out_query)
{
    const char *token = s3_reply_text(root, "NextContinuationToken");
    const char *id = s3_reply_text(root, "NextVersionIdMarker");
    if (token[0] != '\0') {
        *out_query = s3_call_parameter("continuation-token", token);
        return OK;
    }
    AUTO_STRING key = NULL;
    TRY(listing_decode_key(s3_reply_text(root, "NextKeyMarker"), encoded, &key));
    AUTO_STRING key_marker = s3_call_parameter("key-marker", key);
    AUTO_STRING id_marker = id[0] != '\0' ? s3_call_parameter("version-id-marker", id) : NULL;
    *out_query = id_marker != NULL ? mem_format("%s&%s", key_marker, id_marker) : TAKE(key_marker);
    return OK;
}

enum err listing_page_parse(const xmlNode *root, struct listing_page *page)
{
    if (!s3_reply_is(root, "ListVersionsResult") && !s3_reply_is(root, "ListBucketResult"))
        return FAIL(ERR_CORRUPT, "not a listing");
    bool encoded = strcmp(s3_reply_text(root, "EncodingType"), "url") == 0;
    for (const xmlNode *node = root->children; node != NULL; node = node->next) {
        if (s3_reply_is(node, "Version") || s3_reply_is(node, "DeleteMarker") ||
            s3_reply_is(node, "Contents"))
            TRY(parse_entry(node, encoded, &page->entries));
    }
    sort_entries(&page->entries);
    if (strcmp(s3_reply_text(root, "IsTruncated"), "true") != 0)
        return OK;
    return parse_continuation(root, encoded, &page->next_query);
}
