/* See offline_node.h. */
#include "offline_node.h"

#include "base/mem.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum { COMPLAINT_BYTES_MAX = 16 << 10, PATHS_BYTES_MAX = 16 << 20 };
static_assert((int)OFFLINE_DIRECTORIES_MAX == (int)SURVEY_DRIVES_MAX);

void offline_complain(const struct offline_options *options, const char *format, ...)
{
    char text[COMPLAINT_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    int bytes = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    assert(bytes > 0);
    options->complain(options->context, slice_of_text(text));
}

/* --- drives --- */

static void complain_open(const struct offline_options *options, const char *directory,
                          enum err err)
{
    if (err == ERR_LOCKED)
        offline_complain(options, "%s is in use: stop the server first\n", directory);
    else if (err == ERR_NOT_FOUND)
        offline_complain(options, "%s is not a Shale drive: it has no superblock\n", directory);
    else if (err == ERR_MISMATCH)
        offline_complain(
            options, "cannot use %s: it belongs to a different cluster than the preceding drives\n",
            directory);
    else if (err == ERR_EXISTS)
        offline_complain(
            options, "cannot use %s: this drive, or a copy of it, is specified twice\n", directory);
    else
        offline_complain(options, "cannot use %s: %s\n", directory, err_text(err));
}

bool offline_node_open(struct io *io, const struct offline_options *options,
                       const struct survey_options *survey, struct offline_node *out_node)
{
    struct survey_options with_directories = *survey;
    with_directories.directories = options->directories;
    with_directories.directory_count = options->directory_count;
    with_directories.memory_bytes = options->memory_bytes;
    with_directories.indexes = options->indexes;
    const char *bad = NULL;
    *out_node = (struct offline_node){.io = io, .options = options};
    enum err err = survey_open(io, &with_directories, &bad, &out_node->survey);
    if (err != OK)
        complain_open(options, bad, err);
    return err == OK;
}

void offline_node_close(struct offline_node *node)
{
    offline_layout_free(node->layout);
    meta_offline_close(node->io, node->root.meta);
    survey_close(node->survey);
}

bool offline_node_scan(struct offline_node *node)
{
    enum err err = survey_scan(node->io, node->survey);
    if (err == ERR_LIMIT)
        offline_complain(node->options,
                         "the shard table exceeds the memory limit; raise it with --memory MIB\n");
    else if (err != OK)
        offline_complain(node->options, "cannot complete the scan: %s\n", err_text(err));
    if (err != OK)
        return false;
    const char *bad = NULL;
    err = survey_check_identities(node->survey, &bad);
    if (err != OK)
        complain_open(node->options, bad, err);
    return err == OK;
}

/* --- metadata --- */

struct replica {
    char *directory;
    struct meta_offline_log log;
    bool usable; /* to be tried */
};

static void replica_free(struct replica *replicas, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        mem_free(replicas[i].directory);
    mem_free(replicas);
}

static bool is_damaged(const struct replica *replica)
{
    return replica->log.damage_file[0] != '\0';
}

static void tell_log(const struct report *report, const struct replica *replica)
{
    struct report_line line = report_begin(report, "replica");
    report_text(&line, "directory", slice_of_text(replica->directory));
    char id[24]; /* more than what a number of JSON holds exactly */
    snprintf(id, sizeof id, "%016" PRIx64, replica->log.replica_id);
    report_text(&line, "id", slice_of_text(id));
    report_number(&line, "last_term", replica->log.last_term);
    report_number(&line, "last_index", replica->log.last_index);
    report_text(&line, "log",
                slice_of_text(is_damaged(replica) ? "damaged"
                              : replica->log.torn ? "torn behind its acknowledged end"
                                                  : "whole"));
    report_end(&line);
    if (!is_damaged(replica))
        return;
    line = report_begin(report, "damage");
    report_text(&line, "file", slice_of_text(replica->log.damage_file));
    report_number(&line, "offset", replica->log.damage_offset);
    report_text(&line, "what", slice_of_text(replica->log.damage_reason));
    report_end(&line);
}

static void tell_store(const struct report *report, const struct replica *replica, enum err err)
{
    struct report_line line = report_begin(report, "damage");
    report_text(&line, "file", slice_of_text(replica->directory));
    report_text(&line, "what", SLICE_LITERAL("the replica is unusable"));
    report_text(&line, "cause", slice_of_text(err_text(err)));
    report_end(&line);
}

static void tell_bad_sectors(const struct report *report, const struct replica *replica,
                             uint64_t count)
{
    struct report_line line = report_begin(report, "damage");
    report_text(&line, "file", slice_of_text(replica->directory));
    report_number(&line, "sectors", count);
    report_text(&line, "what",
                SLICE_LITERAL("nothing is lost, and the server repairs the replica"));
    report_end(&line);
}

/* What an election would prefer: whole logs, then the last entry (Raft §5.4.1). */
static bool knows_more(const struct replica *a, const struct replica *b)
{
    if (is_damaged(a) != is_damaged(b))
        return !is_damaged(a);
    if (a->log.last_term != b->log.last_term)
        return a->log.last_term > b->log.last_term;
    return a->log.last_index > b->log.last_index;
}

/* Takes `directory`. */
static bool check_replica(struct offline_node *node, char *directory, const struct report *report,
                          struct replica *out)
{
    out->directory = directory;
    enum err err = meta_offline_check(node->io, out->directory, &out->log);
    if (err == ERR_NOT_FOUND)
        return true;
    node->replica_count++;
    const uint8_t *cluster_id = survey_cluster_id(node->survey);
    out->usable = err == OK && out->log.replica_id != 0;
    if (out->usable && cluster_id != NULL && memcmp(out->log.cluster_id, cluster_id, 16) != 0) {
        out->usable = false;
        out->log = (struct meta_offline_log){.replica_id = 0};
        err = ERR_MISMATCH;
    }
    if (err == ERR_CANCELED || err == ERR_UNSUPPORTED) {
        offline_complain(node->options, "cannot read %s: %s\n", out->directory, err_text(err));
        return false;
    }
    if (err != OK || is_damaged(out))
        node->replicas_damaged++;
    if (report != NULL && err == OK)
        tell_log(report, out);
    else if (report != NULL)
        tell_store(report, out, err);
    return true;
}

static struct replica *best_left(struct replica *replicas, uint32_t count)
{
    struct replica *best = NULL;
    for (uint32_t i = 0; i < count; i++)
        if (replicas[i].usable && (best == NULL || knows_more(&replicas[i], best)))
            best = &replicas[i];
    return best;
}

/* It is verified if there is a report. ERR_CORRUPT: try another one. */
static enum err open_replica(struct offline_node *node, const struct replica *replica,
                             const struct report *report, struct offline_group *group)
{
    AUTO_STRING scratch = mem_format("%s/%016" PRIx64 "-%" PRIu64, node->options->scratch,
                                     replica->log.replica_id, replica->log.group_id);
    struct meta_offline_options options = {.directory = replica->directory,
                                           .scratch = scratch,
                                           .kv = node->options->kv,
                                           .root = group != &node->root ? node->root.meta : NULL};
    struct meta_offline *meta = NULL;
    TRY(meta_offline_open(node->io, &options, &meta));
    enum err err = report != NULL ? meta_offline_verify(node->io, meta) : OK;
    uint64_t bad_sectors = replica->log.bad_sector_count + meta_offline_bad_sector_count(meta);
    if (report != NULL && err == OK && bad_sectors > 0 && !is_damaged(replica)) {
        node->replicas_damaged++;
        tell_bad_sectors(report, replica, bad_sectors);
    }
    if (err != OK || group->meta != NULL) {
        meta_offline_close(node->io, meta);
        return err;
    }
    group->meta = meta;
    group->is_cut = is_damaged(replica);
    snprintf(group->directory, sizeof group->directory, "%s", replica->directory);
    return OK;
}

static bool is_current(const struct replica *replicas, uint32_t count, const struct replica *chosen)
{
    AUTO_FREE struct meta_offline_log *logs = mem_alloc_array(count, sizeof *logs);
    for (uint32_t i = 0; i < count; i++)
        logs[i] = replicas[i].log;
    return meta_offline_is_current(logs, count, (uint32_t)(chosen - replicas));
}

static bool open_replicas(struct offline_node *node, struct replica *replicas, uint32_t count,
                          const struct report *report, struct offline_group *group)
{
    struct replica *best = NULL;
    while ((best = best_left(replicas, count)) != NULL) {
        best->usable = false;
        if (report == NULL && group->meta != NULL)
            break;
        bool first = group->meta == NULL;
        enum err err = open_replica(node, best, report, group);
        if (err == OK && first)
            group->is_current = is_current(replicas, count, best);
        if (err == ERR_NO_SPACE) {
            offline_complain(node->options,
                             "no space for a copy of the metadata in %s; choose another directory "
                             "with --tmp DIR\n",
                             node->options->scratch);
            return false;
        }
        if (err == ERR_CANCELED)
            return false;
        if (err == OK)
            continue;
        if (!is_damaged(best))
            node->replicas_damaged++;
        if (report != NULL)
            tell_store(report, best, err);
    }
    return true;
}

/* The operator asked for this one, so nothing else may stand in for it, nor is it out of date. */
static bool read_given_replica(struct offline_node *node, const struct report *report,
                               struct offline_group *group)
{
    const char *directory = node->options->metadata;
    struct replica *replica = mem_alloc_array(1, sizeof *replica);
    bool fine = check_replica(node, mem_format("%s", directory), report, replica) &&
                open_replicas(node, replica, 1, report, group);
    replica_free(replica, 1);
    if (fine && group->meta == NULL)
        offline_complain(
            node->options,
            "cannot read the metadata in %s: it holds no usable replica of this cluster\n",
            directory);
    group->is_current = true;
    return fine && group->meta != NULL;
}

static bool are_all_spared(const struct offline_node *node)
{
    for (uint32_t i = 0; i < node->options->directory_count; i++) {
        AUTO_STRING path = mem_format("%s/meta" META_SPARED_SUFFIX, node->options->directories[i]);
        struct file_info info;
        if (io_stat(node->io, path, &info) != OK)
            return false;
    }
    return true;
}

/* Append where a drive may have replicas of the group, each with its terminating zero. The ranges
 * of a root that the operator has named may have been set aside with it. A group id is never used
 * again, so its replicas share one log whatever their directories are called. */
static bool find_paths(const struct offline_node *node, const char *drive, uint64_t group,
                       struct bytes *paths)
{
    AUTO_STRING root = mem_format("%s/meta", drive);
    AUTO_STRING range = group == META_ROOT_GROUP ? NULL : meta_offline_group_path(root, group);
    bytes_append_text(paths, range != NULL ? range : root);
    bytes_append_byte(paths, 0);
    enum err err = node->given_group == META_ROOT_GROUP
                       ? meta_offline_superseded_paths(node->io, root, group, paths)
                       : OK;
    if (err == OK && paths->overflow)
        err = ERR_LIMIT;
    if (err != OK)
        offline_complain(node->options, "cannot list the key ranges of %s: %s\n", drive,
                         err_text(err));
    return err == OK;
}

bool offline_node_read_group(struct offline_node *node, uint64_t group, const struct report *report,
                             struct offline_group *out_group)
{
    *out_group = (struct offline_group){0};
    if (group == node->given_group)
        return read_given_replica(node, report, out_group);
    AUTO_VALUE(bytes) paths = {.max = PATHS_BYTES_MAX};
    for (uint32_t i = 0; i < node->options->directory_count; i++) {
        if (!find_paths(node, node->options->directories[i], group, &paths))
            return false;
    }
    uint32_t count = 0;
    for (size_t at = 0; at < paths.bytes; at++)
        count += paths.data[at] == 0;
    struct replica *replicas = mem_alloc_array(count, sizeof *replicas);
    const char *path = (const char *)paths.data;
    bool fine = true;
    for (uint32_t i = 0; fine && i < count; i++, path += strlen(path) + 1)
        fine = check_replica(node, mem_format("%s", path), report, &replicas[i]);
    fine = fine && open_replicas(node, replicas, count, report, out_group);
    replica_free(replicas, count);
    return fine;
}

/* One that cannot be identified is taken for the root's, and fails as such. */
static uint64_t find_given_group(const struct offline_node *node)
{
    struct meta_offline_log log;
    if (node->options->metadata == NULL)
        return 0;
    enum err err = meta_offline_check(node->io, node->options->metadata, &log);
    return err == OK && log.replica_id != 0 ? log.group_id : META_ROOT_GROUP;
}

bool offline_node_read_metadata(struct offline_node *node, const struct report *report)
{
    if (node->options->no_metadata)
        return true;
    node->given_group = find_given_group(node);
    if (!offline_node_read_group(node, META_ROOT_GROUP, report, &node->root))
        return false;
    node->is_spared = node->replica_count == 0 && are_all_spared(node);
    if (node->given_group == 0 || node->root.meta != NULL)
        return true;
    offline_complain(node->options,
                     "cannot use %s: it holds a key range, whose buckets only the root knows; add "
                     "the drives of a host with a replica of the root\n",
                     node->options->metadata);
    return false;
}

bool offline_node_locate(struct offline_node *node)
{
    enum err err = offline_layout_new(node->io, node->options, node->survey, node->root.meta,
                                      node->root.is_current, &node->layout);
    if (err != OK)
        offline_complain(node->options, "cannot read the placement from the metadata: %s\n",
                         err_text(err));
    return err == OK;
}
