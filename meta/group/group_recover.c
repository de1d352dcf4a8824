/* `shale meta recover`: one replica goes on alone; `shale meta set-aside`: none does. See
 * meta/group.h. */
#include "base/mem.h"
#include "base/text_list.h"
#include "group_aside.h"
#include "group_copy.h"
#include "group_reconcile.h"
#include "group_replace.h"
#include "group_sources.h"
#include "group_survey.h"
#include "incarnation_file.h"
#include "meta/group.h"
#include "meta/offline.h"
#include "replica_path.h"
#include "server_core.h"
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { NAMES_BYTES_MAX = 1 << 20 };

struct recovery {
    const struct meta_recover_options *options;
    struct group_survey survey;
    struct file *locks[META_DRIVES_MAX];
    struct meta_position reach[META_DRIVES_MAX]; /* as by meta_replica_verify */
    bool is_corrupt[META_DRIVES_MAX];            /* its store */
    bool has_ranges; /* some drive has replicas of other groups than the root */
};

static void recovery_deinit(struct recovery *recovery)
{
    for (uint32_t i = 0; i < META_DRIVES_MAX; i++)
        file_close(recovery->locks[i]);
    group_survey_deinit(&recovery->survey);
}

__attribute__((format(printf, 2, 3))) static void report(const struct recovery *recovery,
                                                         const char *format, ...)
{
    const struct meta_recover_options *options = recovery->options;
    if (options->report == NULL)
        return;
    char line[IO_PATH_BYTES_MAX + 256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments); /* a line that is cut still helps */
    va_end(arguments);
    options->report(options->context, line);
}

/* --- what there is --- */

/* Nobody may run what is about to change. */
static enum err lock_replicas(struct io *io, struct recovery *recovery)
{
    const struct meta_recover_options *options = recovery->options;
    for (uint32_t i = 0; i < options->count; i++) {
        AUTO_STRING path = mem_format("%s/identity", options->directories[i]);
        TRY(meta_replacement_finish(io, options->kv, options->directories[i]));
        enum err err = io_open(io, path, FILE_WRITE, &recovery->locks[i]);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        err = io_lock(io, recovery->locks[i]);
        if (err == ERR_LOCKED)
            report(recovery, "%s is in use: stop the server first", options->directories[i]);
        TRY(err);
    }
    return OK;
}

static void report_replicas(const struct recovery *recovery)
{
    for (uint32_t i = 0; i < recovery->survey.count; i++) {
        const struct survey_replica *replica = &recovery->survey.replicas[i];
        const struct meta_offline_log *log = &replica->log.found;
        if (!replica->found)
            report(recovery, "%s: no replica", replica->directory);
        else if (recovery->is_corrupt[i])
            report(recovery, "%s: replica %016" PRIx64 ", unusable: its state store is damaged",
                   replica->directory, log->replica_id);
        else if (replica->whole || replica->superseded)
            report(recovery,
                   "%s: replica %016" PRIx64 ", last term %" PRIu64 ", last index %" PRIu64 ", %s",
                   replica->directory, log->replica_id, log->last_term, log->last_index,
                   replica->whole ? "whole" : "superseded by an earlier recovery");
        else
            report(recovery,
                   "%s: replica %016" PRIx64 ", damaged after term %" PRIu64 ", index %" PRIu64
                   ": %s offset %" PRIu64 ": %s",
                   replica->directory, log->replica_id, log->last_term, log->last_index,
                   log->damage_file, log->damage_offset,
                   log->damage_reason == NULL ? "" : log->damage_reason);
    }
}

/* Prefer a damaged replica that goes further than the best whole one, if there is any. Returns
 * whether the result needs more than its own whole log. */
static bool choose_furthest(struct recovery *recovery)
{
    struct group_survey *survey = &recovery->survey;
    const struct log_tail *tail = recovery->options->tail;
    uint32_t whole = survey->best;
    if (survey->complete)
        return false;
    if (tail != NULL)
        survey->best = survey->count;
    for (uint32_t i = 0; i < survey->count; i++) {
        const struct meta_offline_log *log = &survey->replicas[i].log.found;
        if (!survey->replicas[i].found || log->replica_id == 0 || recovery->is_corrupt[i] ||
            (tail != NULL && tail->replica_id != log->replica_id))
            continue;
        if (survey->best == survey->count ||
            meta_position_before(recovery->reach[survey->best], recovery->reach[i]))
            survey->best = i;
    }
    survey->tail = tail;
    return tail != NULL || survey->best != whole || whole == survey->count;
}

/* --- a replica from its store alone --- */

enum err meta_replica_verify(struct io *io, struct kv_provider *kv, const char *directory,
                             const struct meta_offline_log *log, struct range_source *source)
{
    AUTO_VALUE(stopped_store)
    store = {.provider = kv, .directory = directory, .replica_id = log->replica_id};
    enum err err = stopped_store_open(io, &store);
    TRY(err == ERR_NOT_FOUND || err == ERR_IO ? ERR_CORRUPT : err);
    struct state_position stored = state_position(store.state);
    source->stored = (struct meta_position){stored.term, stored.index};
    source->range = store.range;
    source->last = group_source_reach(log, store.state);
    return group_source_verify_store(io, store.lane, store.kv);
}

/* Opening a store writes to it, so a dry run does not, and a full drive goes unverified. */
static enum err verify_stores(struct io *io, struct recovery *recovery)
{
    for (uint32_t i = 0; i < recovery->survey.count; i++) {
        struct survey_replica *replica = &recovery->survey.replicas[i];
        const struct meta_offline_log *log = &replica->log.found;
        recovery->reach[i] = (struct meta_position){log->last_term, log->last_index};
        recovery->is_corrupt[i] = false;
        if (!replica->found || log->replica_id == 0 || recovery->options->dry_run)
            continue;
        struct range_source source = {.last = recovery->reach[i]};
        enum err err =
            meta_replica_verify(io, recovery->options->kv, replica->directory, log, &source);
        recovery->reach[i] = source.last;
        if (err != ERR_CORRUPT && err != ERR_NO_SPACE)
            TRY(err);
        recovery->is_corrupt[i] = err == ERR_CORRUPT;
        replica->whole &= err != ERR_CORRUPT;
    }
    group_survey_judge(&recovery->survey);
    return OK;
}

static enum err make_from_store(struct io *io, const struct recovery *recovery,
                                const struct survey_replica *replica, struct stopped_store *store,
                                const char *directory, uint64_t id)
{
    AUTO(metrics) metrics = metrics_new();
    struct group_copy copy = {
        .seed = {.membership = group_recovery_membership(id, recovery->survey.tail)}};
    struct meta_server_options options = {.directory = directory,
                                          .create = true,
                                          .replica_id = id,
                                          .group_id = replica->log.found.group_id,
                                          .kv = recovery->options->kv,
                                          .metrics = metrics};
    memcpy(options.cluster_id, replica->log.found.cluster_id, sizeof options.cluster_id);
    enum err err = group_copy_begin(io, &copy, store->lane, store->state, store->lane);
    if (err == OK)
        err = server_build_replica(io, &options, &(struct server_seams){.seed = &copy.seed});
    group_copy_end(io, &copy);
    return err;
}

/* The store or the tail goes further than what is left of the log: a new replica is made from them,
 * under a new id, and takes the place of the old one. The old logs stay as they are. */
static enum err recover_from_store(struct io *io, struct recovery *recovery,
                                   const struct survey_replica *replica,
                                   struct stopped_store *store)
{
    const struct meta_recover_options *options = recovery->options;
    AUTO_STRING directory = group_replacement_path(replica->directory);
    uint64_t id = group_new_replica_id(io);
    TRY(io_remove_tree(io, directory));
    TRY(make_from_store(io, recovery, replica, store, directory, id));
    struct state_position stored = state_position(store->state);
    struct meta_position last = recovery->survey.tail != NULL
                                    ? recovery->survey.tail->last
                                    : (struct meta_position){stored.term, stored.index};
    TRY(group_recovery_begin(io, &recovery->survey, last.term, last.index));
    TRY(group_recovery_append_to_new(io, &recovery->survey, directory, 0));
    TRY(group_replace(io, options->kv, replica->directory, group_aside_word(replica)));
    return group_recovery_supersede(io, &recovery->survey);
}

/* Entries below the damage stay, or the store's if they go further. */
static enum err recover_damaged(struct io *io, struct recovery *recovery)
{
    const struct survey_replica *replica = &recovery->survey.replicas[recovery->survey.best];
    AUTO_VALUE(stopped_store)
    store = {.provider = recovery->options->kv,
             .directory = replica->directory,
             .replica_id = replica->log.found.replica_id};
    TRY(stopped_store_open(io, &store));
    if (recovery->survey.tail != NULL)
        return recover_from_store(io, recovery, replica, &store);
    struct state_position position = state_position(store.state);
    bool has_log = log_state_group(&replica->log.state, replica->log.found.group_id) != NULL;
    if (has_log && position.index <= replica->log.found.last_index)
        return group_survey_recover(io, &recovery->survey, 0);
    if (position.index == 0) {
        report(recovery, "%s: no usable log or state remains", replica->directory);
        return FAIL(ERR_CORRUPT, "neither log nor state in directory=%s", replica->directory);
    }
    report(recovery, "%s: the state store is ahead of the log, at index %" PRIu64 "; copying it",
           replica->directory, position.index);
    return recover_from_store(io, recovery, replica, &store);
}

/* --- the decision --- */

/* Said before anything is changed. */
static void report_limits(const struct recovery *recovery)
{
    if (recovery->survey.complete)
        report(recovery, "warning: do not recover the missing drives or hosts separately: two "
                         "recovered sides refuse to work together");
    else if (!recovery->options->has_register)
        report(recovery,
               "warning: the missing drives or hosts are fenced only when they meet this one. "
               "Started without it, cut off from it, or running format version 4, they can go on "
               "serving the old metadata, and the writes that they acknowledge will be set aside. "
               "Keep clients away from them until they have rejoined");
}

/* A root that has missed a split or the recovery of a range would have that range set aside. Only
 * `shale recover` can raise the format first, because it reaches all survivors (I30). */
static enum err check_adoption(const struct recovery *recovery)
{
    if (!recovery->options->lacks_adoption || recovery->survey.complete)
        return OK;
    if (recovery->has_ranges) {
        report(recovery, "cannot recover: in format version 10 this command would give up every "
                         "key range that the root's replica has missed, even an intact one; run "
                         "`shale recover`, which keeps them");
        return FAIL(ERR_UNSUPPORTED, "recovery of a split root without adoption");
    }
    report(recovery, "warning: if the metadata was split while this replica lagged, this command "
                     "gives up the new key ranges, because the drives have format version 10. "
                     "`shale recover` keeps them");
    return OK;
}

static enum err refuse_loss(const struct recovery *recovery)
{
    report_limits(recovery); /* the operator decides on --accept-loss next */
    report(recovery, "cannot recover: all of these replicas may lack acknowledged changes; specify "
                     "all drives of the host, or accept the loss with --accept-loss");
    return FAIL(ERR_PRECONDITION, "recovery without --accept-loss");
}

static void report_done(const struct recovery *recovery)
{
    const struct group_survey *survey = &recovery->survey;
    const char *directory = survey->replicas[survey->best].directory;
    if (recovery->options->dry_run) {
        report(recovery, "dry run, nothing was changed: %s would be recovered", directory);
        return;
    }
    report(recovery, "done: the next start continues from %s as incarnation %" PRIu64, directory,
           survey->incarnation.number);
    if (recovery->has_ranges)
        report(recovery,
               "the other key ranges are unchanged; after the start, run `shale admin "
               "ranges recover` for those that `shale admin ranges` shows as unavailable");
    if (!survey->complete)
        report(recovery, "the space of data written before this recovery is not reclaimed until "
                         "you run `shale admin recovery accept`");
}

static enum err recover_whole(struct io *io, struct recovery *recovery)
{
    struct group_survey *survey = &recovery->survey;
    if (survey->quorum) {
        report(recovery, "nothing to recover: these replicas form a quorum");
        return FAIL(ERR_EXISTS, "a quorum exists");
    }
    if (!survey->complete && !survey->standby && !recovery->options->accept_loss)
        return refuse_loss(recovery);
    const struct survey_replica *best = &survey->replicas[survey->best];
    if (survey->complete)
        report(recovery, "no acknowledged changes are lost");
    else if (survey->standby)
        report(recovery, "standby replica of the only voter: no changes acknowledged while its "
                         "drive was online are lost");
    else
        report(recovery, "changes acknowledged after index %" PRIu64 " may be lost",
               best->log.found.last_index);
    report_limits(recovery);
    if (!recovery->options->dry_run)
        TRY(group_survey_recover(io, survey, 0));
    report_done(recovery);
    return OK;
}

static enum err load_incarnation(struct io *io, struct group_survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++) {
        const struct meta_offline_log *log = &survey->replicas[i].log.found;
        if (log->replica_id != 0)
            return group_survey_load_incarnation(io, survey, log->cluster_id);
    }
    return OK; /* nothing can be recovered either */
}

static bool has_ranges(struct io *io, const struct meta_recover_options *options)
{
    for (uint32_t i = 0; i < options->count; i++) {
        AUTO_STRING path = replica_path_ranges(options->directories[i]);
        struct file_info info;
        if (io_stat(io, path, &info) == OK)
            return true;
    }
    return false;
}

/* --- going back to a replica that was set aside --- */

/* The caller frees *out_path, its name beside the replica of drive *out_drive. */
static enum err find_former(struct io *io, const struct recovery *recovery, uint32_t *out_drive,
                            char **out_path)
{
    const struct meta_recover_options *options = recovery->options;
    struct meta_replica_identity wanted;
    struct meta_replica_identity found;
    AUTO_STRING given = mem_format("%s", options->former);
    for (size_t end = strlen(given); end > 1 && given[end - 1] == '/';)
        given[--end] = '\0';
    const char *name = strrchr(given, '/') != NULL ? strrchr(given, '/') + 1 : given;
    bool is_root = strchr(name, '.') != NULL && meta_server_identify(io, given, &wanted) == OK &&
                   wanted.group_id == META_ROOT_GROUP;
    for (uint32_t i = 0; is_root && i < options->count; i++) {
        AUTO_STRING path = mem_format("%s%s", options->directories[i], strchr(name, '.'));
        if (meta_server_identify(io, path, &found) == OK && found.replica_id == wanted.replica_id) {
            *out_drive = i;
            *out_path = TAKE(path);
            return OK;
        }
    }
    report(recovery,
           "cannot recover from %s: it is not a replica of the root that was set aside on these "
           "drives; name a directory such as DIR/meta.superseded-ID",
           options->former);
    return FAIL(ERR_INVALID, "no former replica in directory=%s", options->former);
}

static enum err survey_drives(struct io *io, struct recovery *recovery,
                              const char *const *directories)
{
    group_survey_deinit(&recovery->survey);
    TRY(group_survey_load(io, directories, recovery->options->count, &recovery->survey));
    recovery->survey.upgrades = recovery->options->upgrades;
    TRY(load_incarnation(io, &recovery->survey));
    return verify_stores(io, recovery);
}

/* If it is set aside once more, it may have versions that lost-and-found has not seen. */
static enum err forget_search(struct io *io, const char *replica)
{
    AUTO_STRING mark = mem_format("%s/" META_SEARCHED_FILE, replica);
    enum err err = io_unlink(io, mark);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The former root may need them. It sets aside again those that it does not. */
static enum err reinstate_ranges(struct io *io, const char *root_directory)
{
    AUTO_STRING ranges = replica_path_ranges(root_directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    enum err err = io_list_directory(io, ranges, &names);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TEXT_LIST_EACH (name, &names) {
        const char *suffix = strstr(name, "." ASIDE_SUPERSEDED "-");
        if (suffix == NULL)
            continue;
        AUTO_STRING from = mem_format("%s/%s", ranges, name);
        AUTO_STRING to = mem_format("%s/%.*s", ranges, (int)(suffix - name), name);
        AUTO_STRING replica = mem_format("%s/meta", from);
        if (io_stat(io, to, &(struct file_info){0}) == OK)
            continue;
        TRY(forget_search(io, replica));
        TRY(io_rename(io, from, to));
    }
    return io_sync_directory(io, ranges);
}

/* Make it the only replica of the drives. After a crash, the command is repeated with `former` if
 * that still exists, and otherwise without. */
static enum err reinstate(struct io *io, struct recovery *recovery, uint32_t drive,
                          const char *path)
{
    const struct meta_recover_options *options = recovery->options;
    TRY(survey_drives(io, recovery, options->directories));
    for (uint32_t i = 0; i < options->count; i++) {
        struct survey_replica *replica = &recovery->survey.replicas[i];
        replica->diverged = true;
        if (replica->found)
            TRY(group_put_aside(io, replica));
        TRY(reinstate_ranges(io, options->directories[i]));
    }
    TRY(forget_search(io, path));
    TRY(io_remove_tree(io, options->directories[drive])); /* what an unfinished copy has left */
    TRY(io_rename(io, path, options->directories[drive]));
    TRY(io_sync_parent(io, path));
    return survey_drives(io, recovery, options->directories);
}

static enum err recover_former(struct io *io, struct recovery *recovery)
{
    const struct meta_recover_options *options = recovery->options;
    struct group_survey *survey = &recovery->survey;
    const char *directories[META_DRIVES_MAX] = {NULL};
    AUTO_STRING path = NULL;
    uint32_t drive = 0;
    TRY(find_former(io, recovery, &drive, &path));
    directories[drive] = path;
    TRY(survey_drives(io, recovery, directories));
    if (recovery->is_corrupt[drive] || recovery->reach[drive].index == 0) {
        report(recovery, "cannot recover from %s: it is damaged; name another replica", path);
        return FAIL(ERR_CORRUPT, "damaged former replica directory=%s", path);
    }
    survey->complete = false;
    TRY(check_adoption(recovery));
    report(recovery,
           "all changes that %s lacks at term %" PRIu64 ", index %" PRIu64
           " are lost; the current replicas are kept as superseded",
           path, recovery->reach[drive].term, recovery->reach[drive].index);
    report_limits(recovery);
    if (!options->accept_loss) {
        report(recovery, "cannot go back without --accept-loss");
        return FAIL(ERR_PRECONDITION, "recovery without --accept-loss");
    }
    if (!options->dry_run)
        TRY(reinstate(io, recovery, drive, path));
    survey->best = drive;
    survey->complete = false;
    if (!options->dry_run)
        TRY(recover_damaged(io, recovery));
    report_done(recovery);
    return OK;
}

static enum err recover(struct io *io, struct recovery *recovery)
{
    const struct meta_recover_options *options = recovery->options;
    recovery->has_ranges = has_ranges(io, options);
    TRY(lock_replicas(io, recovery));
    if (options->former != NULL)
        return recover_former(io, recovery);
    TRY(survey_drives(io, recovery, options->directories));
    report_replicas(recovery);
    if (recovery->survey.found == 0)
        return FAIL(ERR_NOT_FOUND, "no replica in %" PRIu32 " directories", options->count);
    TRY(check_adoption(recovery));
    if (!choose_furthest(recovery))
        return recover_whole(io, recovery);
    if (!options->accept_loss && !recovery->survey.standby)
        return refuse_loss(recovery);
    if (recovery->survey.best == recovery->survey.count)
        return ERR_NOT_FOUND;
    const struct survey_replica *best = &recovery->survey.replicas[recovery->survey.best];
    report(recovery, "changes acknowledged after index %" PRIu64 " of %s may be lost",
           recovery->reach[recovery->survey.best].index, best->directory);
    report_limits(recovery);
    if (!options->dry_run)
        TRY(recover_damaged(io, recovery));
    report_done(recovery);
    return OK;
}

/* --- giving up a host's replicas --- */

/* The replica goes first: without its incarnation it could be taken for a current one. */
static enum err set_one_aside(struct io *io, const struct recovery *recovery,
                              struct survey_replica *replica)
{
    const struct meta_offline_log *log = &replica->log.found;
    if (!replica->found)
        return incarnation_forget(io, replica->directory, NULL);
    /* Only a recovered history has blocks that no other host knows of. */
    replica->diverged = log->last_term >= RECOVERY_TERMS;
    TRY(group_put_aside(io, replica));
    AUTO_STRING aside = group_aside_path(
        replica->directory, replica->diverged ? ASIDE_SUPERSEDED : ASIDE_OLD, log->replica_id);
    if (log->replica_id != 0) /* otherwise it got a random name */
        report(recovery, "%s: kept as %s", replica->directory, aside);
    return incarnation_forget(io, replica->directory, log->replica_id != 0 ? aside : NULL);
}

static enum err set_aside(struct io *io, struct recovery *recovery)
{
    const struct meta_recover_options *options = recovery->options;
    TRY(lock_replicas(io, recovery));
    TRY(group_survey_load(io, options->directories, options->count, &recovery->survey));
    report_replicas(recovery);
    if (has_ranges(io, options))
        report(recovery, "only the root's replicas are affected; those of other key ranges are set "
                         "aside automatically if a recovery or restore has replaced them");
    if (options->dry_run) {
        report(recovery, "dry run, nothing was changed: these replicas would be set aside");
        return OK;
    }
    for (uint32_t i = 0; i < recovery->survey.count; i++)
        TRY(set_one_aside(io, recovery, &recovery->survey.replicas[i]));
    report(recovery, "done: the next start takes the metadata from the other drives or hosts; "
                     "if none has a replica, run `shale meta restore` first");
    return OK;
}

/* --- the commands --- */

static enum err run(struct io *io, const struct meta_recover_options *options,
                    enum err (*command)(struct io *io, struct recovery *recovery))
{
    assert(options->count > 0);
    assert(options->count <= META_DRIVES_MAX);
    AUTO_VALUE(recovery) recovery = {.options = options};
    return command(io, &recovery);
}

enum err meta_recover(struct io *io, const struct meta_recover_options *options)
{
    return run(io, options, recover);
}

enum err meta_set_aside(struct io *io, const struct meta_recover_options *options)
{
    return run(io, options, set_aside);
}
