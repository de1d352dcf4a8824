/* `shale extract --recursive`: every object of a bucket or a prefix, into an output_tree. An object
 * that fails does not end the run, unless the output is full. */
#include "extract.h"

#include "base/mem.h"

#include <inttypes.h>

#define FOLDER_VERIFIED "verified"
#define FOLDER_UNVERIFIED "unverified"
#define FOLDER_OTHER_WRITES "other-writes"
#define FOLDER_INCOMPLETE "incomplete"
#define FOLDER_CIPHERTEXT "ciphertext"

struct bulk {
    struct extract *extract;
    struct slice bucket; /* the name of its directory */
    uint64_t bucket_id;
    uint64_t counts[OFFLINE_REFUSED + 1]; /* of objects, by status */
    uint64_t other_write_count, unchanged_count;
};

void extract_tell_output_failure(const struct extract *extract)
{
    AUTO_STRING text = mem_format("cannot write to %s: %s", extract->options->directory,
                                  output_tree_failure(extract->tree));
    extract_complain(extract, text);
}

static void count(struct bulk *bulk, const struct output_file *file, enum offline_status status)
{
    if (file->write != NULL && status == OFFLINE_UNVERIFIED)
        bulk->other_write_count++;
    else
        bulk->counts[status]++;
    bulk->extract->done_count++;
    extract_show_progress(bulk->extract);
}

/* An error ends the run. */
static enum err omit(struct bulk *bulk, const struct output_file *file, enum offline_status status)
{
    struct extract *extract = bulk->extract;
    count(bulk, file, status);
    enum err err = output_tree_omit(extract->tree, file, status == OFFLINE_LOST ? "lost" : "failed",
                                    bytes_slice(extract->why));
    if (err != OK)
        extract_tell_output_failure(extract);
    return err != OK || extract->output_err == ERR_NO_SPACE ? ERR_CANCELED
                                                            : io_yield(extract->node.io);
}

/* Write `object`, or without one the pieces. `expected` is its status if all of it can be read. An
 * error ends the run. */
static enum err copy(struct bulk *bulk, struct output_file *file, const struct object *object,
                     enum offline_status expected)
{
    struct extract *extract = bulk->extract;
    if (output_tree_has(extract->node.io, extract->tree, file)) {
        bulk->unchanged_count++;
        extract->done_bytes += file->bytes;
        count(bulk, file, expected);
        return io_yield(extract->node.io);
    }
    enum offline_status status = OFFLINE_REFUSED;
    extract->output_err = output_tree_begin(extract->tree);
    if (extract->output_err == OK)
        status = extract_write(extract, object);
    if (status == OFFLINE_WHOLE)
        status = expected;
    if (extract->is_ciphertext)
        file->folder = FOLDER_CIPHERTEXT;
    if (extract->has_holes)
        file->folder = FOLDER_INCOMPLETE;
    if (status == expected || (status == OFFLINE_LOST && extract->has_holes)) {
        file->bytes = extract->written_bytes;
        extract->output_err =
            output_tree_commit(extract->tree, file, bytes_slice(extract->why), status == expected);
        if (extract->output_err == OK) {
            count(bulk, file, status);
            return io_yield(extract->node.io);
        }
    }
    if (extract->output_err == OK)
        return omit(bulk, file, status);
    extract_tell_output_failure(extract);
    return omit(bulk, file, OFFLINE_REFUSED);
}

static void add_number(struct hasher *hasher, uint64_t number)
{
    hasher_update(hasher, slice_of(&number, sizeof number));
}

/* --- by the metadata --- */

static struct hash128 source_of_object(const struct object *object, bool is_ciphertext)
{
    AUTO(hasher) hasher = hasher_new();
    add_number(hasher, object->bucket_id);
    add_number(hasher, object_serial(object));
    add_number(hasher, object->modified_ms);
    add_number(hasher, object->bytes);
    add_number(hasher, is_ciphertext);
    hasher_update(hasher, slice_of(object->etag.md5, sizeof object->etag.md5));
    hasher_update(hasher, object->key);
    return hasher_value(hasher);
}

static enum err copy_entry(void *context, const struct list_entry *entry)
{
    struct bulk *bulk = context;
    struct extract *extract = bulk->extract;
    struct output_file file = {.bucket = bulk->bucket, .key = entry->key};
    AUTO(object) object = NULL;
    extract_begin(extract, entry->key);
    enum err err = extract_find_object(extract, bulk->bucket_id, &object);
    if (err == OK) {
        enum offline_status expected = extract_doubt_replicas(extract);
        bool is_ciphertext = object->encryption.bytes > 0 && extract->options->ciphertext;
        file.folder = is_ciphertext               ? FOLDER_CIPHERTEXT
                      : expected == OFFLINE_WHOLE ? FOLDER_VERIFIED
                                                  : FOLDER_UNVERIFIED;
        file.bytes = is_ciphertext ? extract->bytes : object->bytes;
        file.modified_ms = object->modified_ms;
        file.source = source_of_object(object, is_ciphertext);
        err = copy(bulk, &file, object, expected);
    } else if (err != ERR_CANCELED) {
        err = omit(bulk, &file, extract_object_failed(extract, err));
    }
    extract_begin(extract, extract->options->key);
    return err;
}

/* --- by the records --- */

static struct hash128 source_of_pieces(const struct extract *extract)
{
    AUTO(hasher) hasher = hasher_new();
    hasher_update(hasher, slice_of(survey_cluster_id(extract->node.survey), 16));
    for (uint32_t i = 0; i < extract->piece_count; i++) {
        add_number(hasher, extract->pieces[i].ref.id.volume);
        add_number(hasher, extract->pieces[i].ref.id.sequence);
    }
    hasher_update(hasher, extract->key);
    return hasher_value(hasher);
}

/* The newest write is only a guess, and an appended object needs the others too. */
static enum err copy_write(struct bulk *bulk, const struct write *write, uint32_t write_count,
                           bool is_newest)
{
    struct extract *extract = bulk->extract;
    const struct candidate *first = &extract->candidates.blocks[write->from];
    AUTO_STRING name =
        first->upload_id != 0
            ? mem_format("upload-%" PRIu64, first->upload_id)
            : mem_format("write-%" PRIu64 "-%" PRIu64, first->write.volume, first->write.sequence);
    extract_begin(extract, extract_key(extract, first->key));
    extract_pieces_of_write(extract, write);
    extract_doubt_write(extract, write, is_newest ? write_count - 1 : 0);
    struct output_file file = {.folder = is_newest ? FOLDER_UNVERIFIED : FOLDER_OTHER_WRITES,
                               .bucket = bulk->bucket,
                               .key = extract->key,
                               .write = is_newest ? NULL : name,
                               .bytes = extract->bytes,
                               .source = source_of_pieces(extract)};
    return copy(bulk, &file, NULL, OFFLINE_UNVERIFIED);
}

static enum err copy_writes(struct bulk *bulk)
{
    struct extract *extract = bulk->extract;
    const struct candidates *all = &extract->candidates;
    for (uint32_t from = 0, end = 0; from < all->count; from = end) {
        struct write newest, write;
        uint32_t write_count = extract_choose_write(extract, from, false, &end, &newest);
        for (uint32_t at = from; candidates_next_write(all, all->blocks[from].key, &at, &write);)
            TRY(copy_write(bulk, &write, write_count, write.from == newest.from));
    }
    return OK;
}

static enum offline_status copy_by_records(struct bulk *bulk)
{
    struct extract *extract = bulk->extract;
    if (extract->candidates.count == 0)
        return extract_no_records(extract);
    enum err err = copy_writes(bulk);
    extract_begin(extract, extract->options->key);
    extract_complain(extract, "found by record headers, so every file is unverified: objects of up "
                              "to 16 KiB are omitted, and deleted, replaced or unfinished ones may "
                              "appear");
    extract_tell_other_drives(extract);
    return err == OK ? OFFLINE_UNVERIFIED : OFFLINE_REFUSED;
}

/* --- the run --- */

static void tell_summary(const struct bulk *bulk, enum offline_status status)
{
    struct report_line line = report_begin(&bulk->extract->report, "summary");
    report_number(&line, "verified", bulk->counts[OFFLINE_WHOLE]);
    report_number(&line, "unverified", bulk->counts[OFFLINE_UNVERIFIED]);
    report_number(&line, "lost", bulk->counts[OFFLINE_LOST]);
    report_number(&line, "failed", bulk->counts[OFFLINE_REFUSED]);
    report_number(&line, "other_writes", bulk->other_write_count);
    report_number(&line, "unchanged", bulk->unchanged_count);
    report_number(&line, "renamed", output_tree_renamed_count(bulk->extract->tree));
    report_number(&line, "exit", (uint64_t)status);
    report_end(&line);
}

enum offline_status extract_all(struct extract *extract, uint64_t bucket_id)
{
    const struct extract_options *options = extract->options;
    AUTO_STRING bucket =
        mem_format("%.*s%s%s", SLICE_PRINT(options->bucket), options->snapshot != NULL ? "@" : "",
                   options->snapshot != NULL ? options->snapshot : "");
    struct bulk bulk = {
        .extract = extract, .bucket = slice_of_text(bucket), .bucket_id = bucket_id};
    enum offline_status status = extract->node.root.meta != NULL
                                     ? extract_each_key(extract, bucket_id, copy_entry, &bulk)
                                     : copy_by_records(&bulk);
    /* An outdated replica may also lack objects. */
    if (status == OFFLINE_WHOLE && extract->is_outdated)
        status = OFFLINE_UNVERIFIED;
    for (enum offline_status worse = status; worse <= OFFLINE_REFUSED; worse++) {
        if (bulk.counts[worse] > 0)
            status = worse;
    }
    if (output_tree_sync(extract->tree) != OK) {
        extract_tell_output_failure(extract);
        status = OFFLINE_REFUSED;
    }
    tell_summary(&bulk, status);
    return status;
}
