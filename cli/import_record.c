/* See import_record.h. */
#include "import_record.h"

#include "base/drive_path.h"
#include "base/housekeeping.h"
#include "base/log.h"
#include "data_directory.h"
#include "minio_activity.h"
#include "s3/json_fields.h"
#include "storaged/drive_file.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <unistd.h>

static const char *const file_names[] = {[IMPORT_BEGUN] = "minio-importing",
                                         [IMPORT_COMPLETE] = "minio-imported"};

void import_record_deinit(struct import_record *record)
{
    json_decref(TAKE(record->finished));
}

/* The file's name alone decides the state, so damage to its content cannot repeat an import. */
static void read_file(const char *drive, enum import_state state, struct import_record *record)
{
    AUTO_STRING path = mem_format("%s/%s", drive, file_names[state]);
    if (record->state > state || access(path, F_OK) != 0)
        return;
    json_auto_t *root = json_load_file(path, 0, NULL);
    uint64_t ran_s = root != NULL ? number_of(root, "minio_ran") : UINT64_MAX;
    if (record->state == state && (root == NULL || ran_s <= record->minio_ran_s))
        return;
    import_record_deinit(record);
    *record =
        (struct import_record){.state = state,
                               .lacks_notice = !json_is_true(json_object_get(root, "noticed")),
                               .minio_ran_s = ran_s,
                               .formatted_s = number_of(root, "formatted"),
                               .missing = number_of(root, "missing"),
                               .finished = json_incref(json_object_get(root, "finished"))};
}

/* --- whether MinIO has run --- */

/* A drive that has missed the latest `skip` describes an earlier state. */
static uint64_t read_digest(const char *drive, const struct import_record *record, const char *name)
{
    if (record->state == IMPORT_NOT_BEGUN)
        return 0;
    AUTO_STRING path = mem_format("%s/%s", drive, file_names[record->state]);
    json_auto_t *root = json_load_file(path, 0, NULL);
    return number_of(root, "minio_ran") == record->minio_ran_s ? number_of(root, name) : 0;
}

/* The directory of MinIO beside `drive`, or -1. */
static int open_minio(const char *drive)
{
    AUTO_STRING directory = drive_path_data_directory(drive);
    return data_directory_has_minio(drive) ? open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
}

/* In whole seconds, which survive a copy to another file system. */
static void raise_to_time(uint64_t *latest_s, uint64_t ns)
{
    *latest_s = ns / IO_NS_PER_S > *latest_s ? ns / IO_NS_PER_S : *latest_s;
}

enum activity { MINIO_IDLE, MINIO_RAN, MINIO_RAN_OR_COPIED };

/* Content decides. Times count in addition where there is no canary, and during the import, when
 * a MinIO in another container can have been running since before the canary was placed. */
static enum activity find_activity(const struct server_options *options,
                                   const struct import_record *record)
{
    uint64_t ran_s = 0, formatted_s = 0;
    bool matches = false, differs = false, is_unverified = false;
    for (uint32_t i = 0; i < options->directory_count && record->state != IMPORT_NOT_BEGUN; i++) {
        int root = open_minio(options->directories[i]);
        if (root < 0)
            continue;
        struct minio_fingerprint now = minio_fingerprint_of(root);
        if (now.digest != 0 && record->fingerprints[i] != 0) {
            matches |= now.has_canary && now.digest == record->fingerprints[i];
            differs |= now.digest != record->fingerprints[i];
        }
        /* Only the files themselves show a short run before a copy if there is no canary, or if
         * the copy went over an older one that still had it. */
        bool may_be_copy = minio_formatted_ns(root) / IO_NS_PER_S > record->formatted_s ||
                           minio_last_ran_ns(root) / IO_NS_PER_S > record->minio_ran_s;
        if (record->files[i] != 0 && may_be_copy) {
            uint64_t files = minio_files_digest(root);
            matches |= files == record->files[i];
            differs |= files != record->files[i];
        } else if (may_be_copy && now.has_canary && record->fingerprints[i] != 0) {
            is_unverified = true;
        }
        raise_to_time(&ran_s, now.has_canary && record->state == IMPORT_COMPLETE
                                  ? now.canary_ran_ns
                                  : minio_last_ran_ns(root));
        raise_to_time(&formatted_s, minio_formatted_ns(root));
        (void)close(root); /* it was only read */
    }
    if (differs)
        return MINIO_RAN;
    if (is_unverified)
        return MINIO_RAN_OR_COPIED;
    if (ran_s <= record->minio_ran_s)
        return MINIO_IDLE;
    if (formatted_s <= record->formatted_s)
        return MINIO_RAN;
    return matches ? MINIO_IDLE : MINIO_RAN_OR_COPIED; /* a copy, or a healed drive */
}

/* Record the present state of MinIO's files as the one that Shale's data corresponds to. */
static void adopt_state(const struct server_options *options, struct import_record *record)
{
    if (record->minio_ran_s == UINT64_MAX)
        record->minio_ran_s = 0;
    for (uint32_t i = 0; i < options->directory_count; i++) {
        int root = open_minio(options->directories[i]);
        if (root < 0)
            continue;
        if (record->fingerprints[i] == 0 && !minio_canary_place(root))
            log_warn("import: cannot write to .minio.sys/tmp: %s; if you move the volume, keep its "
                     "file times drive=%s",
                     strerror(errno), options->directories[i]);
        struct minio_fingerprint now = minio_fingerprint_of(root);
        if (now.digest != 0 && record->fingerprints[i] == 0)
            record->files[i] = minio_files_digest(root);
        if (now.digest != 0)
            record->fingerprints[i] = now.digest;
        raise_to_time(&record->minio_ran_s, now.canary_ran_ns);
        raise_to_time(&record->minio_ran_s, minio_last_ran_ns(root));
        raise_to_time(&record->formatted_s, minio_formatted_ns(root));
        (void)close(root); /* it has no data */
    }
}

/* --- the decision --- */

/* Why the server must not start, or NULL. `list` has a space before each directory of MinIO. */
static char *refusal_of(const struct server_options *options, const struct import_record *record,
                        struct slice list)
{
    enum activity activity = find_activity(options, record);
    const char *doubt =
        activity == MINIO_RAN_OR_COPIED ? ", or they were copied without their times" : "";
    if (record->state == IMPORT_COMPLETE)
        return activity == MINIO_IDLE
                   ? NULL
                   : mem_format("MinIO has run on the directories since they were imported%s, "
                                "so Shale's copy may be out of date; start once with "
                                "SHALE_IMPORT_MINIO=skip to keep Shale's data, or move the .shale "
                                "folders away to import afresh, without what was written to Shale",
                                doubt);
    if (activity != MINIO_IDLE)
        return mem_format("MinIO has run on the directories since the import began%s; delete their "
                          ".shale folders, which hold only the unfinished copy, and start again",
                          doubt);
    if (list.bytes == 0)
        return mem_format("the import is unfinished, and MinIO's data is gone; put it back, or "
                          "start once with SHALE_IMPORT_MINIO=skip to serve what was copied");
    if (options->cluster.count > 0)
        return mem_format(
            "the directories hold data of MinIO that has not been imported, and a cluster cannot "
            "do that at its start; stop MinIO, start every host with SHALE_IMPORT_MINIO=skip, "
            "mount the drives of all hosts on one of them, and run there `shale import "
            "--minio-drives%s`",
            options->minio_mounts != NULL ? options->minio_mounts : " DIR...");
    if (strcmp(options->import_minio, "off") != 0)
        return NULL;
    return mem_format("the directories hold data of MinIO that has not been imported; stop MinIO, "
                      "then either set SHALE_IMPORT_MINIO=on, or start with "
                      "SHALE_IMPORT_MINIO=skip and run `shale import --minio-drives%.*s`",
                      SLICE_PRINT(list));
}

enum { SEARCH_ENTRIES_MAX = 10000 };

/* Whether the first entries below `directory` include the metadata of one of MinIO's objects. */
static bool has_xl_meta(const char *directory)
{
    char *const roots[] = {(char *)(uintptr_t)directory, NULL};
    FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_NOSTAT, NULL);
    FTSENT *entry = NULL;
    bool found = false;
    for (unsigned i = 0;
         tree != NULL && !found && i < SEARCH_ENTRIES_MAX && (entry = fts_read(tree)) != NULL;
         i++) {
        found = strcmp(entry->fts_name, "xl.meta") == 0;
        if (entry->fts_level == 1 && is_housekeeping_name(slice_of_text(entry->fts_name)))
            (void)fts_set(tree, entry, FTS_SKIP); /* the arguments are valid */
    }
    if (tree != NULL)
        (void)fts_close(tree); /* it was only read */
    return found;
}

/* After a copy that left out hidden files, a first start would be ready with none of the data. */
static enum err refuse_bare_objects(const struct server_options *options, const char *drive)
{
    AUTO_STRING directory = drive_path_data_directory(drive);
    AUTO_STRING superblock = mem_format("%s/superblock", drive);
    if (!drive_path_is_hidden(drive) || access(superblock, F_OK) == 0 ||
        strcmp(options->import_minio, "skip") == 0 || !has_xl_meta(directory))
        return OK;
    log_error("server: %s holds objects of MinIO, but not its folder .minio.sys; copy that too, or "
              "start once with SHALE_IMPORT_MINIO=skip to do without the objects",
              directory);
    return ERR_EXISTS;
}

enum err import_record_decide(const struct server_options *options, struct import_record *record,
                              bool *out_must_import)
{
    AUTO_VALUE(bytes) list = {.max = (size_t)OPTIONS_DIRECTORIES_MAX * (IO_PATH_BYTES_MAX + 1)};
    *out_must_import = false;
    for (uint32_t i = 0; i < options->directory_count; i++) {
        const char *drive = options->directories[i];
        read_file(drive, IMPORT_BEGUN, record);
        read_file(drive, IMPORT_COMPLETE, record);
        if (!data_directory_has_minio(drive)) {
            TRY(refuse_bare_objects(options, drive));
            continue;
        }
        AUTO_STRING directory = drive_path_data_directory(drive);
        bytes_append_format(&list, " %s", directory);
    }
    if (list.bytes == 0 && record->state == IMPORT_NOT_BEGUN)
        return OK;
    if (strcmp(options->import_minio, "skip") == 0) {
        record->state = IMPORT_COMPLETE;
        record->missing = 0;
        adopt_state(options, record);
        return OK;
    }
    for (uint32_t i = 0; i < options->directory_count; i++) {
        record->fingerprints[i] = read_digest(options->directories[i], record, "fingerprint");
        record->files[i] = read_digest(options->directories[i], record, "files");
    }
    AUTO_STRING refusal = refusal_of(options, record, bytes_slice(&list));
    if (refusal != NULL) {
        log_error("server: %s", refusal);
        return ERR_EXISTS;
    }
    adopt_state(options, record);
    *out_must_import = record->state != IMPORT_COMPLETE;
    return OK;
}

enum err import_record_save(struct io *io, const struct server_options *options,
                            const struct import_record *record)
{
    assert(record->state != IMPORT_NOT_BEGUN);
    bool is_complete = record->state == IMPORT_COMPLETE, is_saved = false;
    json_auto_t *root = json_pack(
        "{s:b, s:I, s:I, s:I, s:O*}", "noticed", !record->lacks_notice, "minio_ran",
        (json_int_t)record->minio_ran_s, "formatted", (json_int_t)record->formatted_s, "missing",
        (json_int_t)record->missing, "finished", is_complete ? NULL : record->finished);
    for (uint32_t i = 0; i < options->directory_count; i++) {
        const char *drive = options->directories[i];
        (void)json_object_set_new(root, "fingerprint",
                                  json_integer((json_int_t)record->fingerprints[i]));
        (void)json_object_set_new(root, "files", json_integer((json_int_t)record->files[i]));
        AUTO_STRING text = json_dumps(root, JSON_COMPACT);
        if (strlen(text) >= DRIVE_FILE_BYTES_MAX)
            return OK; /* the next start compares the remaining buckets again */
        if (drive_file_write(io, drive, file_names[record->state], slice_of_text(text)) != OK)
            continue;
        is_saved = true;
        if (is_complete)
            (void)drive_file_remove(io, drive, file_names[IMPORT_BEGUN]); /* the other one counts */
    }
    if (is_saved)
        return OK;
    log_error("import: cannot record its state on any drive; check their space and permissions");
    return ERR_IO;
}
