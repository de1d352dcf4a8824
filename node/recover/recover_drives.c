/* See recover_drives.h. */
#include "recover_drives.h"

#include "base/mem.h"
#include "base/text_list.h"
#include "meta/catalog.h"
#include "meta/offline.h"
#include "meta/server.h"
#include "node/fencing.h"
#include "register_drives.h"
#include "seal_key.h"
#include "storaged/catalog.h"
#include "storaged/drive_file.h"

#include <stdio.h>

static_assert((int)META_OFFLINE_VOTERS_MAX == (int)RANGE_SOURCE_VOTERS_MAX);

/* DIR/meta of each drive. */
struct root_paths {
    char *of[META_DRIVES_MAX];
};

static struct root_paths root_paths_of(const struct recover_drives *drives)
{
    struct root_paths paths = {0};
    assert(drives->count <= META_DRIVES_MAX);
    for (uint32_t i = 0; i < drives->count; i++)
        paths.of[i] = mem_format("%s/meta", drives->directories[i]);
    return paths;
}

static void root_paths_deinit(struct root_paths *paths)
{
    for (uint32_t i = 0; i < META_DRIVES_MAX; i++)
        mem_free(paths->of[i]);
}

/* --- the survey --- */

static void survey_acceptor(struct io *io, const char *directory, struct recover_response *response)
{
    uint8_t text[REGISTER_BYTES_MAX];
    struct acceptor_file file;
    size_t bytes = 0;
    if (drive_file_read(io, directory, "acceptor", text, sizeof text, &bytes) == OK &&
        acceptor_file_decode(slice_of(text, bytes), &file) == OK)
        response->acceptors[response->acceptor_count++] = file.id;
}

/* A server has usually listed the replica as set aside, with the position of its store. */
static struct recover_source *source_of_log(const struct meta_offline_log *log,
                                            struct recover_response *response)
{
    for (uint32_t i = 0; i < response->source_count; i++) {
        const struct range_source *known = &response->sources[i].of;
        if (known->is_aside && known->range.group == META_ROOT_GROUP &&
            known->replica_id == log->replica_id)
            return &response->sources[i];
    }
    struct recover_source *source = recover_response_add_source(response);
    source->of.range.group = META_ROOT_GROUP;
    key_bound_set(&source->of.range.end, KEY_POSITION_END);
    source->of.last = (struct meta_position){.term = log->last_term, .index = log->last_index};
    source->of.replica_id = log->replica_id;
    return source;
}

static struct range_source *add_log(const struct meta_offline_log *log,
                                    struct recover_response *response)
{
    struct recover_source *source = source_of_log(log, response);
    bool is_damaged = log->damage_file[0] != '\0';
    source->is_down = is_damaged && log->group_id == META_ROOT_GROUP;
    source->of.is_aside = is_damaged && !source->is_down; /* as a server will list it */
    source->of.voter_count = log->voters.count;
    source->of.old_voter_count = log->old_voters.count;
    memcpy(source->of.voters, log->voters.ids, sizeof source->of.voters);
    memcpy(source->of.old_voters, log->old_voters.ids, sizeof source->of.old_voters);
    return &source->of;
}

/* Takes as long as the store is large. A full drive goes unverified, as in meta_recover. */
static enum err add_stopped(struct io *io, struct kv_provider *kv, const char *directory,
                            const struct meta_offline_log *log, struct recover_response *response)
{
    struct range_source found = {.last = {log->last_term, log->last_index}};
    enum err err = meta_replica_verify(io, kv, directory, log, &found);
    if (err != ERR_NO_SPACE || log->group_id != META_ROOT_GROUP) /* only its store has its bounds */
        TRY(err);
    struct range_source *source = add_log(log, response);
    if (err == OK)
        source->range = found.range;
    source->last = found.last;
    source->stored = found.stored;
    return OK;
}

static bool is_running(struct io *io, const char *directory,
                       const struct recover_response *response)
{
    struct meta_replica_identity identity;
    if (meta_server_identify(io, directory, &identity) != OK)
        return false;
    for (uint32_t i = 0; i < response->source_count; i++) {
        const struct range_source *source = &response->sources[i].of;
        if (source->range.group == META_ROOT_GROUP && !source->is_aside &&
            source->replica_id == identity.replica_id)
            return true;
    }
    return false;
}

static enum err survey_log(struct io *io, struct kv_provider *kv, const char *directory,
                           bool has_server, struct recover_response *response)
{
    struct meta_offline_log log;
    TRY(meta_offline_check(io, directory, &log));
    if (log.replica_id == 0 || (has_server && log.damage_file[0] == '\0'))
        return ERR_CORRUPT;
    if (!has_server)
        return add_stopped(io, kv, directory, &log, response);
    (void)add_log(&log, response); /* the server has read its store */
    return OK;
}

/* A running server lists them itself. Without them, an older backup would take their place. */
static enum err survey_stopped_ranges(struct io *io, struct kv_provider *kv, const char *drive,
                                      struct recover_response *response)
{
    enum { NAMES_BYTES_MAX = 1 << 20 };
    AUTO_STRING ranges = mem_format("%s/ranges", drive);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    enum err err = io_list_directory(io, ranges, &names);
    if (err != OK)
        return err == ERR_NOT_FOUND || err == ERR_IO ? OK : err;
    TEXT_LIST_EACH (name, &names) {
        AUTO_STRING path = mem_format("%s/%s/meta", ranges, name);
        bool is_superseded = strchr(name, '.') != NULL;
        err = is_superseded ? OK : survey_log(io, kv, path, false, response);
        if (err == ERR_IO || err == ERR_CORRUPT || err == ERR_NO_SPACE)
            recover_response_add_unusable(response, path);
        else if (err != ERR_NOT_FOUND)
            TRY(err);
    }
    return OK;
}

static enum err survey_logs(struct io *io, const struct recover_drives *drives, bool has_server,
                            struct recover_response *response)
{
    AUTO_VALUE(root_paths) paths = root_paths_of(drives);
    uint64_t rolled_back =
        has_server ? 0 : meta_offline_rolled_back(io, (const char *const *)paths.of, drives->count);
    for (uint32_t i = 0; i < drives->count && !response->has_root_leader; i++) {
        if ((rolled_back >> i & 1) != 0)
            recover_response_add_unusable(response, paths.of[i]);
        if (recover_response_is_unusable(response, paths.of[i]) ||
            is_running(io, paths.of[i], response))
            continue;
        enum err err = survey_log(io, drives->kv, paths.of[i], has_server, response);
        if (err == ERR_IO || err == ERR_CORRUPT)
            recover_response_add_unusable(response, paths.of[i]);
        else if (err != ERR_NOT_FOUND)
            TRY(err);
    }
    return OK;
}

static void survey_catalog(struct io *io, const struct recover_drives *drives,
                           struct recover_response *response)
{
    AUTO_VALUE(meta_catalog) catalog = {0};
    struct slice location;
    uint64_t id = 0;
    if (catalog_load(io, drives->directories, drives->count, response->cluster_id, &catalog) != OK)
        return;
    response->catalog = catalog.position;
    struct slice rows = bytes_slice(&catalog.rows);
    if (meta_catalog_next_setting(&rows, SETTING_BACKUP_PLACE, &id, &location) &&
        location.bytes < sizeof response->backup_location)
        memcpy(response->backup_location, location.data, location.bytes);
    rows = bytes_slice(&catalog.rows);
    response->buckets = mem_alloc_array(RECOVER_BUCKETS_MAX, sizeof *response->buckets);
    while (response->bucket_count < RECOVER_BUCKETS_MAX &&
           meta_catalog_next_bucket(&rows, &response->buckets[response->bucket_count]))
        response->bucket_count++;
}

enum err recover_drives_survey(struct io *io, const struct recover_drives *drives,
                               const struct recover_request *request, bool has_server,
                               struct recover_response *response)
{
    const char *const *directories = drives->directories;
    if (request->wants_catalog)
        survey_catalog(io, drives, response);
    response->has_seal_key = seal_key_is_there(io, directories, drives->count);
    response->register_file =
        register_drives_load(io, directories, drives->count, response->cluster_id);
    for (uint32_t i = 0; i < drives->count; i++)
        survey_acceptor(io, directories[i], response);
    for (uint32_t i = 0; i < drives->count && !has_server; i++)
        TRY(survey_stopped_ranges(io, drives->kv, directories[i], response));
    return survey_logs(io, drives, has_server, response);
}

enum err recover_drives_read_logs(struct io *io, const struct recover_drives *drives,
                                  const struct recover_request *request,
                                  struct recover_response *response)
{
    AUTO_VALUE(root_paths) paths = root_paths_of(drives);
    struct log_search search = {.directories = (const char *const *)paths.of,
                                .count = drives->count,
                                .cluster_id = response->cluster_id,
                                .group = request->group};
    if (request->operation == RECOVER_LIST_RUNS)
        return log_runs_list(io, &search, &response->runs, &response->run_count);
    response->records.max = LOG_RUN_BYTES_MAX;
    return log_run_read(io, &search, &request->run, &response->records);
}

/* --- backups --- */

static void note_problem(void *context, bool is_error, const char *line)
{
    struct recover_response *response = context;
    if (is_error && response->problem[0] == '\0')
        (void)snprintf(response->problem, sizeof response->problem, "%s", line); /* may be cut */
}

struct restore_options recover_drives_restore_options(const struct recover_drives *drives,
                                                      const struct recover_request *request,
                                                      struct recover_response *response)
{
    return (struct restore_options){.source = request->backup.destination,
                                    .passphrase = slice_of_text(request->backup.passphrase),
                                    .report = note_problem,
                                    .context = response,
                                    .directories = drives->directories,
                                    .directory_count = drives->count,
                                    .kv = drives->kv,
                                    .log_segment_bytes = drives->log_segment_bytes};
}

enum err recover_drives_read_backup(struct io *io, const struct recover_drives *drives,
                                    const struct recover_request *request,
                                    struct recover_response *response)
{
    AUTO_VALUE(restore_options) options = recover_drives_restore_options(drives, request, response);
    AUTO(restore) backup = NULL;
    TRY(restore_open(io, &options, response->cluster_id, &backup));
    if (request->operation == RECOVER_SEAL_KEY)
        return restore_seal_key(io, backup);
    const struct meta_census *census = restore_rows(backup).census;
    for (uint32_t i = 0; i < census->section_count; i++)
        recover_response_add_source(response)->of =
            (struct range_source){.range = census->sections[i].range,
                                  .last = census->sections[i].position,
                                  .stored = census->sections[i].position,
                                  .tick_ms = restore_created_ms(backup)};
    return restore_location(backup, response->backup_location);
}

/* --- installing --- */

static enum err install_replica(struct io *io, const struct recover_drives *drives,
                                const struct recover_request *request)
{
    AUTO_VALUE(root_paths) paths = root_paths_of(drives);
    struct meta_recover_options options = {.directories = (const char *const *)paths.of,
                                           .count = drives->count,
                                           .kv = drives->kv,
                                           .tail =
                                               recover_tails_find(&request->tails, META_ROOT_GROUP),
                                           .accept_loss = true,
                                           .upgrades = true};
    return meta_recover(io, &options);
}

static enum err install_backup(struct io *io, const struct recover_drives *drives,
                               const struct recover_request *request,
                               struct recover_response *response)
{
    AUTO_VALUE(restore_options) options = recover_drives_restore_options(drives, request, response);
    options.accept_loss = true;
    options.upgrades = true;
    options.replaces_replicas = true;
    options.is_root_only = request->root == ROOT_FROM_BACKUP;
    options.tail = recover_tails_find(&request->tails, META_ROOT_GROUP);
    return node_restore(io, &options);
}

/* The register is reset first: a recovered root would otherwise wait for the acceptors after a
 * crash, out of this command's reach. */
enum err recover_drives_install(struct io *io, const struct recover_drives *drives,
                                const struct recover_request *request,
                                struct recover_response *response)
{
    assert(drives->count > 0);
    if (request->resets_register)
        TRY(node_register_reset(io, drives->directories, drives->count, false));
    if (request->root == ROOT_UNCHANGED)
        return OK;
    return request->root == ROOT_FROM_REPLICA ? install_replica(io, drives, request)
                                              : install_backup(io, drives, request, response);
}
