/* See backup_store.h. */
#include "backup_store.h"

#include "base/array.h"
#include "base/cause.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/text_list.h"
#include "s3/date.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { CLUSTER_BYTES = 8, PREFIX_BYTES = 24 };
#define NAME_START "shale-"
#define NAME_END ".backup"
#define MARKER_TEXT "Shale writes backups of its metadata here. Keep this file.\n"

/* --- destinations --- */

bool backup_is_directory(const char *location)
{
    return strstr(location, "://") == NULL;
}

static bool has_control_character(const char *text)
{
    for (; *text != '\0'; text++) {
        if ((uint8_t)*text < ' ' || *text == 0x7f)
            return true;
    }
    return false;
}

/* These go into the Authorization header, where a space, comma or slash ends a field. */
static bool fits_credential(const char *text)
{
    return !has_control_character(text) && strpbrk(text, " ,/") == NULL;
}

const char *backup_destination_check(const struct backup_destination *destination)
{
    struct store_s3_url url;
    if (has_control_character(destination->location))
        return "it contains a control character";
    if (backup_is_directory(destination->location))
        return destination->location[0] == '/' ? NULL : "a directory must be an absolute path";
    if (!store_s3_parse_url(destination->location, &url))
        return "expected http[s]://HOST[:PORT]/BUCKET[/PREFIX], without credentials or a query";
    if (destination->access_key[0] == '\0' || destination->secret_key[0] == '\0')
        return "it needs an access key and a secret key";
    if (destination->region[0] == '\0' || !fits_credential(destination->region) ||
        !fits_credential(destination->access_key))
        return "the region or the access key is malformed";
    if (has_control_character(destination->session_token))
        return "the session token contains a control character";
    if (destination->ca_path[0] != '\0' && !url.https)
        return "CA certificates apply only to https://";
    return NULL;
}

/* --- stores --- */

struct backup_store *backup_store_new(const struct backup_destination *destination,
                                      struct lane *lane)
{
    return backup_is_directory(destination->location) ? store_directory_new(destination->location)
                                                      : store_s3_new(destination, lane);
}

void backup_store_free(struct backup_store *store)
{
    if (store != NULL)
        store->ops->free(store);
}

enum err backup_store_fail(struct backup_store *store, enum err err, const char *format, ...)
{
    char text[BACKUP_CAUSE_BYTES]; /* an argument may be the present cause */
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments); /* a long one may be cut */
    va_end(arguments);
    size_t length = strlen(text);
    for (size_t i = 0; i < length; i++)
        store->cause[i] = (char)(text[i] >= ' ' && text[i] <= '~' ? text[i] : '?');
    store->cause[length] = '\0';
    (void)FAIL(err, "%s", store->cause); /* for the debug log */
    cause_record(err, __FILE__, __LINE__, format);
    return err;
}

static void name_prefix(const uint8_t *cluster_id, char out[PREFIX_BYTES])
{
    char hex[2 * CLUSTER_BYTES + 1] = "";
    if (cluster_id != NULL)
        text_hex(slice_of(cluster_id, CLUSTER_BYTES), hex);
    (void)snprintf(out, PREFIX_BYTES, NAME_START "%s", hex); /* it fits */
}

void backup_marker_name(const uint8_t cluster_id[16], char out_name[BACKUP_NAME_BYTES])
{
    char prefix[PREFIX_BYTES];
    name_prefix(cluster_id, prefix);
    (void)snprintf(out_name, BACKUP_NAME_BYTES, "%s.destination", prefix); /* it fits */
}

static enum err write_marker(struct io *io, struct backup_store *store, const char *name)
{
    enum err err = store->ops->begin(io, store, name);
    if (err == OK)
        err = store->ops->append(io, store, SLICE_LITERAL(MARKER_TEXT));
    if (err == OK)
        err = store->ops->commit(io, store);
    if (err != OK)
        store->ops->abandon(io, store);
    return err;
}

enum err backup_store_find_marker(struct io *io, struct backup_store *store,
                                  const uint8_t cluster_id[16])
{
    char name[BACKUP_NAME_BYTES];
    AUTO_VALUE(bytes) content = {.max = BACKUP_READ_BYTES_MAX};
    backup_marker_name(cluster_id, name);
    enum err err = store->ops->read(io, store, name, 0, &content);
    if (err == ERR_NOT_FOUND ||
        (err == OK && !slice_equal_text(bytes_slice(&content), MARKER_TEXT)))
        return backup_store_fail(store, ERR_NOT_FOUND,
                                 "the destination lacks its marker file %s; mount it, or set the "
                                 "schedule again",
                                 name);
    return err;
}

enum err backup_store_prepare(struct io *io, struct backup_store *store,
                              const uint8_t cluster_id[16])
{
    char marker[BACKUP_NAME_BYTES];
    AUTO_VALUE(backup_list) list = {0};
    backup_marker_name(cluster_id, marker);
    AUTO_STRING probe = mem_format("%s.probe", marker);
    TRY(write_marker(io, store, probe));
    TRY(store->ops->remove(io, store, probe));
    TRY(backup_store_list(io, store, cluster_id, &list));
    TRY(write_marker(io, store, marker));
    return backup_store_find_marker(io, store, cluster_id);
}

/* --- backups --- */

void backup_entry_set_name(struct backup_entry *entry, const uint8_t cluster_id[16])
{
    char prefix[PREFIX_BYTES];
    char time[S3_DATE_BASIC_CHARS + 1];
    name_prefix(cluster_id, prefix);
    s3_date_format_basic(entry->created_ms, time);
    (void)snprintf(entry->name, sizeof entry->name, "%s-%s-%" PRIu64 "-%" PRIu64 NAME_END, prefix,
                   time, entry->position.term, entry->position.index); /* it fits */
}

static struct slice take_until(struct slice *text, char separator)
{
    struct slice field = slice_first(*text, slice_find(*text, (uint8_t)separator));
    *text = slice_skip(*text, field.bytes + 1);
    return field;
}

bool backup_entry_parse(const char *name, struct backup_entry *out_entry)
{
    struct backup_entry entry = {0};
    uint8_t cluster_id[16] = {0};
    struct slice rest = slice_skip(slice_of_text(name), strlen(NAME_START));
    if (text_parse_hex(take_until(&rest, '-'), cluster_id, CLUSTER_BYTES) != OK ||
        !s3_date_parse_basic(take_until(&rest, '-'), &entry.created_ms) ||
        text_parse_u64(take_until(&rest, '-'), UINT64_MAX, &entry.position.term) != OK ||
        text_parse_u64(take_until(&rest, '.'), UINT64_MAX, &entry.position.index) != OK)
        return false;
    backup_entry_set_name(&entry, cluster_id);
    *out_entry = entry;
    return strcmp(entry.name, name) == 0;
}

char *backup_file_name(const char *backup, uint64_t offset)
{
    return offset == 0 ? mem_format("%s", backup) : mem_format("%s.%" PRIu64, backup, offset);
}

bool backup_continuation_parse(const char *name, struct backup_entry *out_backup,
                               uint64_t *out_offset)
{
    const char *dot = strrchr(name, '.');
    if (dot == NULL || dot[1] == '0' ||
        text_parse_u64(slice_of_text(dot + 1), UINT64_MAX, out_offset) != OK)
        return false;
    AUTO_STRING backup = slice_to_text(slice_of(name, (size_t)(dot - name)));
    return backup_entry_parse(backup, out_backup);
}

static enum err list_names(struct io *io, struct backup_store *store, const char *prefix,
                           struct bytes *out_names)
{
    out_names->max = BACKUP_LISTING_BYTES_MAX;
    TRY(store->ops->list(io, store, prefix, out_names));
    if (out_names->overflow)
        return backup_store_fail(store, ERR_LIMIT, "the destination has too many files");
    return OK;
}

enum err backup_store_remove(struct io *io, struct backup_store *store, const char *name)
{
    AUTO_VALUE(bytes) names = {0};
    TRY(store->ops->remove(io, store, name));
    TRY(list_names(io, store, name, &names));
    TEXT_LIST_EACH (file, &names) {
        struct backup_entry backup;
        uint64_t offset = 0;
        if (backup_continuation_parse(file, &backup, &offset))
            TRY(store->ops->remove(io, store, file));
    }
    return OK;
}

/* The file with the bytes [from, to) of a backup. */
static enum err check_file_size(struct io *io, struct backup_store *store, const char *backup,
                                uint64_t from, uint64_t to)
{
    AUTO_STRING name = backup_file_name(backup, from);
    AUTO_VALUE(bytes) tail = {.max = BACKUP_READ_BYTES_MAX};
    TRY(store->ops->read(io, store, name, to - from - 1, &tail));
    if (tail.bytes != 1)
        return backup_store_fail(store, ERR_CORRUPT, "%s no longer has %" PRIu64 " bytes", name,
                                 to - from);
    return OK;
}

/* Where the file that begins at `from` must end, given the continuation files that exist. */
static uint64_t find_file_end(const struct bytes *names, uint64_t from, uint64_t bytes)
{
    uint64_t end = bytes;
    TEXT_LIST_EACH (name, names) {
        struct backup_entry backup;
        uint64_t offset = 0;
        if (backup_continuation_parse(name, &backup, &offset) && offset > from && offset < end)
            end = offset;
    }
    return end;
}

enum err backup_store_check_size(struct io *io, struct backup_store *store, const char *name,
                                 uint64_t bytes)
{
    enum err err = check_file_size(io, store, name, 0, bytes); /* most backups are one file */
    if (err != ERR_CORRUPT)
        return err;
    AUTO_VALUE(bytes) names = {0};
    store->cause[0] = '\0';
    TRY(list_names(io, store, name, &names));
    for (uint64_t from = 0, to = 0; from < bytes; from = to) {
        to = find_file_end(&names, from, bytes);
        TRY(check_file_size(io, store, name, from, to));
    }
    return OK;
}

void backup_list_deinit(struct backup_list *list)
{
    mem_free(list->entries);
    *list = (struct backup_list){0};
}

static int compare_entries(const void *left, const void *right)
{
    const struct backup_entry *a = left;
    const struct backup_entry *b = right;
    if (meta_position_before(a->position, b->position))
        return -1;
    return meta_position_before(b->position, a->position) ? 1 : strcmp(a->name, b->name);
}

enum err backup_store_list(struct io *io, struct backup_store *store, const uint8_t *cluster_id,
                           struct backup_list *out_list)
{
    char prefix[PREFIX_BYTES];
    AUTO_VALUE(bytes) names = {0};
    name_prefix(cluster_id, prefix);
    TRY(list_names(io, store, prefix, &names));
    struct backup_list list = {0};
    TEXT_LIST_EACH (name, &names) {
        struct backup_entry entry;
        if (!backup_entry_parse(name, &entry))
            continue;
        ARRAY_RESIZE(list.entries, list.count + (size_t)1);
        list.entries[list.count++] = entry;
    }
    if (list.count > 1)
        qsort(list.entries, list.count, sizeof *list.entries, compare_entries);
    *out_list = list;
    return OK;
}

/* Every incarnation begins an epoch of its own. */
static bool is_of_earlier_epoch(const struct backup_entry *entry, const struct backup_entry *other)
{
    return entry->position.term >> META_EPOCH_TERM_BITS < other->position.term >>
           META_EPOCH_TERM_BITS;
}

const struct backup_entry *backup_list_rival(const struct backup_list *list)
{
    assert(list->count > 0);
    const struct backup_entry *last = &list->entries[list->count - 1];
    const struct backup_entry *latest = last;
    for (const struct backup_entry *entry = list->entries; entry < last; entry++) {
        if (is_of_earlier_epoch(entry, last) && entry->created_ms > latest->created_ms)
            latest = entry;
    }
    return latest != last ? latest : NULL;
}

static bool is_listed(const struct bytes *names, const char *wanted)
{
    TEXT_LIST_EACH (name, names) {
        if (strcmp(name, wanted) == 0)
            return true;
    }
    return false;
}

/* The continuation files of earlier backups that were removed or never completed. It follows a
 * sweep, after which no interrupted backup can complete. */
static enum err remove_stray_files(struct io *io, struct backup_store *store, const char *prefix,
                                   const struct backup_entry *newest)
{
    AUTO_VALUE(bytes) names = {0};
    TRY(list_names(io, store, prefix, &names));
    TEXT_LIST_EACH (name, &names) {
        struct backup_entry backup;
        uint64_t offset = 0;
        if (backup_continuation_parse(name, &backup, &offset) &&
            compare_entries(&backup, newest) < 0 && !is_listed(&names, backup.name))
            TRY(store->ops->remove(io, store, name));
    }
    return OK;
}

enum err backup_store_prune(struct io *io, struct backup_store *store, const uint8_t cluster_id[16],
                            uint32_t keep, const char *newest)
{
    char prefix[PREFIX_BYTES];
    AUTO_VALUE(backup_list) list = {0};
    TRY(backup_store_list(io, store, cluster_id, &list));
    uint32_t own = list.count; /* the entries up to and including `newest` */
    while (own > 0 && strcmp(list.entries[own - 1].name, newest) != 0)
        own--;
    for (uint32_t i = 0; own - i > keep; i++)
        TRY(store->ops->remove(io, store, list.entries[i].name));
    name_prefix(cluster_id, prefix);
    AUTO_STRING of_backups = mem_format("%s-", prefix);
    TRY(store->ops->sweep(io, store, of_backups));
    if (own > 0)
        TRY(remove_stray_files(io, store, of_backups, &list.entries[own - 1]));
    if (own == 0 || !is_of_earlier_epoch(&list.entries[own - 1], &list.entries[list.count - 1]))
        return OK;
    return backup_store_fail(store, ERR_MISMATCH,
                             "%s is from another recovery of this cluster; if that one was given "
                             "up, delete the backups that are listed after %s",
                             list.entries[list.count - 1].name, newest);
}
