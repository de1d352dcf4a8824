/* The keys of a bucket or a prefix, and `shale extract --list` of them with sizes and times. */
#include "extract.h"

#include "base/mem.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static void report_time(struct report_line *line, const char *name, uint64_t ms)
{
    char text[32] = "?";
    struct tm utc;
    time_t seconds = (time_t)(ms / 1000);
    if (gmtime_r(&seconds, &utc) != NULL)
        (void)strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &utc); /* a late year stays "?" */
    report_text(line, name, slice_of_text(text));
}

static enum offline_status end_of_list(const struct extract *extract, uint64_t count)
{
    if (count > 0)
        return OFFLINE_WHOLE;
    return extract_not_found(extract, "no key matches this prefix");
}

/* --- by the metadata --- */

struct walk {
    uint64_t bucket_id;
    extract_key_fn *visit;
    void *context;
    uint64_t count;
};

static enum err tell_entry(void *context, const struct list_entry *entry)
{
    const struct extract *extract = context;
    struct report_line line = report_begin(&extract->report, "object");
    report_text(&line, "key", entry->key);
    report_number(&line, "bytes", entry->bytes);
    report_time(&line, "modified", entry->modified_ms);
    report_end(&line);
    return OK;
}

/* The list goes on strictly after a key, and the prefix may be one itself. */
static enum err visit_prefix_itself(struct extract *extract, struct walk *walk)
{
    AUTO(object) object = NULL;
    struct slice key = extract->options->key;
    struct version_ref version = extract_version(extract);
    if (key.bytes == 0)
        return OK;
    enum err err = meta_offline_object_find(extract->node.io, extract->ranges.group->meta,
                                            walk->bucket_id, key, &version, &object);
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    struct list_entry entry = {
        .key = key, .bytes = object->bytes, .modified_ms = object->modified_ms};
    walk->count++;
    return walk->visit(walk->context, &entry);
}

/* Those of the open key range. */
static enum err visit_keys(struct extract *extract, struct walk *walk)
{
    AUTO(list_page) page = NULL;
    struct slice prefix = extract->options->key;
    struct slice after = prefix;
    do {
        struct list_page *next = NULL;
        TRY(meta_offline_object_list(extract->node.io, extract->ranges.group->meta, walk->bucket_id,
                                     extract->snapshot, after, &next));
        list_page_free(page); /* `after` was in it */
        page = next;
        for (uint32_t i = 0; i < page->count; i++) {
            if (!slice_starts_with(page->entries[i].key, prefix))
                return OK;
            if (page->entries[i].change == KEY_SKIPPED)
                continue;
            walk->count++;
            TRY(walk->visit(walk->context, &page->entries[i]));
        }
        if (page->count > 0)
            after = page->entries[page->count - 1].key;
    } while (page->truncated && page->count > 0);
    return OK;
}

/* Name the bounds of the current range, as far as they lie in the bucket. */
static void tell_not_listed(const struct extract *extract, uint64_t bucket_id)
{
    const struct offline_options *options = &extract->options->offline;
    struct key_position start = key_bound_position(&extract->ranges.range.start);
    struct key_position end = key_bound_position(&extract->ranges.range.end);
    struct report complaints = {.print = options->complain, .context = options->context};
    struct report_line line = report_begin(&complaints, "not listed: all keys");
    if (start.bucket_id == bucket_id && start.key.bytes > 0)
        report_text(&line, "from", start.key);
    if (end.bucket_id == bucket_id)
        report_text(&line, "before", end.key);
    report_end(&line);
}

/* ERR_NOT_LEADER: some keys are in ranges without a replica here; the others have been visited. */
static enum err visit_ranges(struct extract *extract, struct walk *walk)
{
    uint64_t bucket_id = walk->bucket_id;
    struct slice prefix = extract->options->key;
    struct key_position position = {bucket_id, prefix};
    struct key_bound end;
    enum err result = OK;
    do {
        enum err err = extract_seek(extract, position);
        if (err == OK && position.key.bytes == prefix.bytes)
            err = visit_prefix_itself(extract, walk);
        if (err == OK)
            err = visit_keys(extract, walk);
        if (err == ERR_NOT_LEADER) {
            if (result == OK || !offline_node_is_given_range(&extract->node))
                extract_tell_missing_range(extract);
            tell_not_listed(extract, bucket_id);
            result = err;
        } else {
            TRY(err);
        }
        end = extract->ranges.range.end;
        position = key_bound_position(&end);
    } while (position.bucket_id == bucket_id && slice_starts_with(position.key, prefix));
    return result;
}

enum offline_status extract_each_key(struct extract *extract, uint64_t bucket_id,
                                     extract_key_fn *visit, void *context)
{
    struct walk walk = {.bucket_id = bucket_id, .visit = visit, .context = context};
    enum err err = visit_ranges(extract, &walk);
    if (err == ERR_NOT_LEADER || err == ERR_PRECONDITION) {
        extract_complain(extract, "the listing is partial: keys that it lacks may still exist");
        return OFFLINE_REFUSED;
    }
    if (err == OK)
        return end_of_list(extract, walk.count);
    extract_complain(
        extract,
        err == ERR_CORRUPT
            ? "the metadata is damaged; use --no-metadata to list objects from record headers"
            : extract_error_text(err));
    return extract_metadata_failed(extract, err);
}

enum offline_status extract_list_by_metadata(struct extract *extract, uint64_t bucket_id)
{
    return extract_each_key(extract, bucket_id, tell_entry, extract);
}

/* --- by the records --- */

struct group {
    struct slice key;
    uint32_t from; /* of its candidates */
};

static int compare_groups(const void *a, const void *b)
{
    return slice_compare(((const struct group *)a)->key, ((const struct group *)b)->key);
}

/* What `extract` would take without being told more. */
static bool tell_newest(struct extract *extract, const struct group *group)
{
    uint32_t end = 0;
    struct write write;
    if (extract_choose_write(extract, group->from, false, &end, &write) == 0)
        return false;
    extract_pieces_of_write(extract, &write);
    struct report_line line = report_begin(&extract->report, "object");
    report_text(&line, "key", group->key);
    extract_report_bytes(&line, extract->bytes, !extract->is_length_unknown);
    report_time(&line, "not_before", write.written_ms);
    report_end(&line);
    return true;
}

static uint32_t make_groups(const struct extract *extract, struct group *groups)
{
    const struct candidates *all = &extract->candidates;
    uint32_t count = 0;
    for (uint32_t i = 0; i < all->count; i++) {
        if (i == 0 || all->blocks[i].key != all->blocks[i - 1].key)
            groups[count++] =
                (struct group){.key = extract_key(extract, all->blocks[i].key), .from = i};
    }
    qsort(groups, count, sizeof *groups, compare_groups);
    return count;
}

enum offline_status extract_list_by_records(struct extract *extract)
{
    AUTO_FREE struct group *groups =
        mem_alloc_array(extract->candidates.key_count + 1, sizeof *groups);
    uint32_t count = make_groups(extract, groups);
    uint64_t told = 0;
    /* The first in order is the prefix itself, when it is a key: then its writes are asked for. */
    if (count > 0 && extract_names_one(extract) &&
        slice_equal(groups[0].key, extract->options->key)) {
        uint32_t end = 0;
        struct write write;
        told = extract_choose_write(extract, groups[0].from, true, &end, &write);
    } else {
        for (uint32_t i = 0; i < count; i++)
            told += tell_newest(extract, &groups[i]);
        extract_complain(extract, "listed from record headers: objects of up to 16 KiB are "
                                  "omitted, and deleted objects may appear");
    }
    return end_of_list(extract, told);
}
