/* See checker.h. */
#include "checker.h"

#include "base/host_role.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "digest_add.h"
#include "kms/manage.h"
#include "meta/features.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "meta/superseded.h"
#include "node/catalog_merge.h"
#include "range_survey.h"
#include "runtime/task.h"
#include "storaged/stray_records.h"

#include <inttypes.h>

enum {
    TICK_MS = 1000,
    STEP_MS = 1000, /* between two updates of the progress */
    /* A pass that found something is repeated, to update its counts, after this time plus so many
     * times its duration. */
    REPEAT_MS = 10000,
    REPEAT_FACTOR = 100,
    REPORT_TICKS = 60, /* between reports of superseded replicas, without a hold */
    NAMES_MAX = 10,
};

struct checker {
    struct node *node;
    uint64_t repeat_ns;
};

/* The cluster and the last result at one moment. */
struct situation {
    struct checker *checker;
    struct check_basis basis;
    struct check_record result;
    bool lacks_catalog; /* that of an offline host has yet to be merged; set by `open_audit` */
};

static bool has_findings(const struct check_record *record)
{
    return record->unreadable > 0 || record->unknown > 0 || record->unknown_ranges > 0;
}

/* --- rows --- */

/* The zero record is an absent row. */
static struct bytes encode(struct check_record record)
{
    struct bytes value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    if (record.is_unfinished || record.basis.drives != 0)
        check_record_walk(&codec, &record);
    return value;
}

static enum err load(struct io *io, const struct situation *now, enum check_row row,
                     struct check_record *out_record)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_record = (struct check_record){0};
    enum err err =
        meta_setting_find(io, node_meta_client(now->checker->node), SETTING_CHECK, row, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(bytes_slice(&value));
    check_record_walk(&codec, out_record);
    return codec_finish(&codec, "check record");
}

/* ERR_PRECONDITION: another host has changed the row. */
static enum err replace(struct io *io, const struct situation *now, enum check_row row,
                        const struct check_record *before, const struct check_record *after)
{
    AUTO_VALUE(bytes) old_value = encode(*before);
    AUTO_VALUE(bytes) new_value = encode(*after);
    struct slice expected = bytes_slice(&old_value);
    if (slice_equal(expected, bytes_slice(&new_value)))
        return OK;
    return meta_setting_put(io, node_meta_client(now->checker->node), SETTING_CHECK, row, &expected,
                            bytes_slice(&new_value));
}

/* --- whether the result still holds --- */

static uint32_t count_offline_hosts(const struct node *node)
{
    const struct cluster *cluster = node_cluster(node);
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    uint32_t count = cluster != NULL ? connections_show(cluster_connections(cluster), hosts) : 0;
    uint32_t offline = 0;
    for (uint32_t i = 0; i < count; i++)
        offline += !hosts[i].here;
    return offline;
}

static enum err digest_hold(struct io *io, struct node *node, const struct meta_recovery *recovery,
                            uint64_t *out_digest)
{
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, node_meta_client(node), &directory));
    struct catalog_merge_status merge;
    TRY(catalog_merge_find(io, node, &merge));
    uint64_t digest = digest_add(merge.generation, recovery->range_count);
    digest = digest_add(digest, merge.pending_host == 0);
    for (uint32_t i = 0; i < directory->count; i++)
        digest = digest_add(digest, directory->entries[i].range.group);
    *out_digest = digest;
    return OK;
}

/* Leaves basis.drives to `open_audit`. */
static enum err look(struct io *io, struct node *node, struct situation *out_now)
{
    struct storage *storage = node_storage(node);
    struct meta_recovery recovery;
    struct kms_host own;
    if (node_checker(node) == NULL)
        return FAIL(ERR_BUSY, "the host is starting");
    TRY(meta_recovery_find(io, node_meta_client(node), &recovery));
    TRY(kms_report_read(io, node_kms(node), storage_identity_of(storage)->node_id, &own));
    *out_now = (struct situation){
        .checker = node_checker(node),
        .basis = {.recovery = recovery.id,
                  .reasons = (own.report.problem[0] != '\0' ? CHECK_FOR_KEYS : 0u) |
                             (audit_may_miss_losses(storage) ? CHECK_FOR_LOSSES : 0u)}};
    if (recovery.holds)
        TRY(digest_hold(io, node, &recovery, &out_now->basis.hold));
    /* A stored pass from before this level has overlooked held originals, so it is repeated. */
    if (recovery.holds)
        out_now->basis.hold = digest_add(out_now->basis.hold, FEATURE_HELD_ORIGINALS);
    return load(io, out_now, CHECK_RESULT, &out_now->result);
}

static enum err open_audit(struct io *io, struct situation *now, struct audit **out_audit)
{
    struct node *node = now->checker->node;
    struct absent_hosts absent;
    TRY(lost_found_absent_hosts(io, node, HOST_ROLES_ALL, &absent));
    TRY(audit_open(io, node_storage(node), out_audit));
    now->lacks_catalog = absent.count > 0;
    uint64_t digest = digest_add(audit_drives_digest(*out_audit), count_offline_hosts(node));
    now->basis.drives = digest_add(digest, now->lacks_catalog);
    return OK;
}

/* Whether a pass has finished since a recovery last changed the metadata. */
static bool covers_recovery(const struct situation *now)
{
    const struct check_record *result = &now->result;
    return !result->is_unfinished && result->basis.recovery == now->basis.recovery &&
           (now->basis.hold == 0 || result->basis.hold == now->basis.hold);
}

enum err checker_count_down_ranges(struct io *io, struct node *node, uint32_t *out_count)
{
    AUTO(range_directory) directory = NULL;
    AUTO(range_survey) survey = NULL;
    TRY(meta_ranges_list(io, node_meta_client(node), &directory));
    if (directory->count > 1)
        TRY(range_survey_take(io, node_meta_client(node), &survey));
    *out_count = 0;
    for (uint32_t i = 0; survey != NULL && i < survey->directory->count; i++)
        *out_count += !survey->ranges[i].is_available;
    return OK;
}

static bool note_faulty_stamp(const struct version_audit *walk, const struct list_entry *entry,
                              const struct version_verdict *verdict)
{
    if (verdict->fault != VERSION_READABLE)
        *(uint64_t *)walk->context = entry->stamp;
    return false;
}

/* ERR_STALE: it was deleted or has become readable. */
static enum err confirm_witness(struct io *io, const struct situation *now,
                                const struct audit *audit)
{
    const struct version_position *witness = &now->result.witness;
    uint64_t stamp = 0;
    struct version_audit walk = {.node = now->checker->node,
                                 .audit = audit,
                                 .bucket = slice_of_text(witness->bucket),
                                 .prefix = slice_of(witness->key, witness->key_bytes),
                                 .batch_max = 1,
                                 .duration_ms = 1,
                                 .visit = note_faulty_stamp,
                                 .context = &stamp,
                                 .at = *witness};
    walk.at.stamp++;
    enum err err = version_audit_run(io, &walk);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    return stamp == witness->stamp || walk.has_skipped ? OK : ERR_STALE;
}

/* ERR_STALE: another pass is due. */
static enum err confirm_result(struct io *io, struct situation *now)
{
    const struct check_record *result = &now->result;
    AUTO(audit) audit = NULL;
    uint32_t down_count = 0;
    if (!covers_recovery(now))
        return ERR_STALE;
    if (now->basis.hold == 0 && !has_findings(result))
        return OK;
    TRY(open_audit(io, now, &audit));
    if (result->unknown_ranges > 0)
        TRY(checker_count_down_ranges(io, now->checker->node, &down_count));
    if (result->basis.drives != now->basis.drives || down_count < result->unknown_ranges)
        return ERR_STALE;
    return result->witness.key_bytes > 0 ? confirm_witness(io, now, audit) : OK;
}

/* --- a pass --- */

struct pass {
    struct check_record record;
    struct check_record stored; /* its row */
    struct stray_records *strays;
    bool lacks_catalog;
};

static void pass_free(struct pass *pass)
{
    stray_records_free(pass->strays);
    mem_free(pass);
}
DEFINE_AUTO(pass, pass_free)

/* After the hold, stray records are reclaimed, catalogs overwritten and old backups removed
 * (I125). */
static bool is_restorable(const struct pass *pass, const struct version_verdict *verdict)
{
    return verdict->has_stray_copy || verdict->fault == VERSION_OFFLINE ||
           verdict->fault == VERSION_NO_MASTER_KEY ||
           (verdict->fault == VERSION_NO_KEY && pass->lacks_catalog);
}

static void add_name(struct check_record *record, const char *bucket, struct slice key)
{
    size_t used = strlen(record->names);
    AUTO_STRING name = mem_format("%s%s/%.*s", used > 0 ? ", " : "", bucket, SLICE_PRINT(key));
    if (used + strlen(name) < sizeof record->names)
        memcpy(record->names + used, name, strlen(name) + 1);
}

static bool count_version(const struct version_audit *walk, const struct list_entry *entry,
                          const struct version_verdict *verdict)
{
    struct pass *pass = walk->context;
    struct check_record *record = &pass->record;
    record->checked++;
    if (verdict->fault == VERSION_READABLE)
        return true;
    /* Other hosts may have the master key that this one lacks. */
    bool is_unknown = verdict->fault <= VERSION_OFFLINE ||
                      (verdict->fault == VERSION_NO_MASTER_KEY && node_cluster(walk->node) != NULL);
    bool restorable = record->basis.hold != 0 && is_restorable(pass, verdict);
    if (record->restorable == 0 &&
        (restorable || record->unreadable + (is_unknown ? record->unknown : 0) == 0))
        record->witness = walk->at;
    record->unknown += is_unknown;
    record->unreadable += !is_unknown;
    if (restorable && record->restorable++ < NAMES_MAX)
        add_name(record, walk->at.bucket, entry->key);
    return true;
}

static bool runs_here(struct node *node)
{
    return node_is_coordinator(node) && !node_reads_only(node);
}

/* A change of the drives does not restart a pass, or one unstable drive would prevent any
 * result. */
static bool can_continue(const struct check_record *record, const struct check_basis *basis)
{
    return record->is_unfinished && record->basis.recovery == basis->recovery &&
           record->basis.hold == basis->hold;
}

static enum err step(struct io *io, struct situation *now, struct pass *pass)
{
    struct node *node = now->checker->node;
    struct check_record *record = &pass->record;
    AUTO(audit) audit = NULL;
    bool has_skipped = false;
    TRY(open_audit(io, now, &audit));
    if (!can_continue(record, &now->basis)) {
        TRY(catalog_merge_ranges(io, node, &has_skipped));
        *record = (struct check_record){.basis = now->basis, .is_unfinished = true};
        stray_records_free(TAKE(pass->strays));
    }
    if (pass->strays == NULL && now->basis.hold != 0)
        pass->strays = stray_records_new(node_storage(node));
    pass->lacks_catalog = now->lacks_catalog;
    struct version_audit walk = {.node = node,
                                 .audit = audit,
                                 .strays = pass->strays,
                                 .duration_ms = STEP_MS,
                                 .visit = count_version,
                                 .context = pass,
                                 .at = record->at};
    TRY(version_audit_run(io, &walk));
    if ((has_skipped || walk.has_skipped) && record->unknown_ranges == 0) {
        TRY(checker_count_down_ranges(io, node, &record->unknown_ranges));
        record->unknown_ranges += record->unknown_ranges == 0; /* it has just returned */
    }
    record->is_unfinished = walk.truncated;
    record->at = walk.truncated ? walk.at : (struct version_position){0};
    return OK;
}

static void log_result(const struct situation *now, const struct check_record *record)
{
    if (record->unreadable > now->result.unreadable)
        log_error("node: some object versions cannot be read; see `shale admin unreadable` "
                  "count=%" PRIu64,
                  record->unreadable);
    if (!covers_recovery(now))
        log_info("node: checked all object versions count=%" PRIu64 " unreadable=%" PRIu64
                 " unknown=%" PRIu64 " unknown_ranges=%u",
                 record->checked, record->unreadable, record->unknown, record->unknown_ranges);
}

static enum err run_pass(struct io *io, struct situation *now)
{
    AUTO(pass) pass = mem_new(struct pass);
    TRY(load(io, now, CHECK_PROGRESS, &pass->stored));
    pass->record = pass->stored;
    TRY(step(io, now, pass));
    while (pass->record.is_unfinished) {
        TRY(replace(io, now, CHECK_PROGRESS, &pass->stored, &pass->record));
        pass->stored = pass->record;
        TRY(look(io, now->checker->node, now));
        if (!runs_here(now->checker->node) || io_canceled(io))
            return ERR_CANCELED;
        TRY(step(io, now, pass));
    }
    TRY(replace(io, now, CHECK_PROGRESS, &pass->stored, &(struct check_record){0}));
    TRY(replace(io, now, CHECK_RESULT, &now->result, &pass->record));
    log_result(now, &pass->record);
    return OK;
}

static enum err tick(struct io *io, struct task *task)
{
    struct checker *checker = task->owner;
    struct situation now;
    if (!runs_here(checker->node))
        return task_idle(task);
    TRY(look(io, checker->node, &now));
    uint64_t begun_ns = io_now_ns(io);
    bool is_due =
        now.result.basis.reasons != now.basis.reasons ||
        ((has_findings(&now.result) || now.basis.reasons != 0) && begun_ns >= checker->repeat_ns);
    enum err err = is_due ? ERR_STALE : confirm_result(io, &now);
    if (err != ERR_STALE)
        return err;
    TRY(run_pass(io, &now));
    checker->repeat_ns =
        begun_ns + REPEAT_MS * IO_NS_PER_MS + REPEAT_FACTOR * (io_now_ns(io) - begun_ns);
    return OK;
}

/* Tried again with the next report if it fails. */
static void report_superseded(struct io *io, struct node *node)
{
    struct storage *storage = node_storage(node);
    AUTO_FREE struct drive_status *drives = mem_alloc_array(STORAGE_DRIVES_MAX, sizeof *drives);
    uint32_t count = storage_drives(io, storage, drives, STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING path = mem_format("%s/meta", drives[i].directory);
        if (storage_drive_is_here(io, storage, &drives[i].id))
            (void)meta_superseded_report(io, node_meta_client(node), path, &drives[i].id,
                                         storage_identity_of(storage)->node_id);
    }
}

static enum err check_step(struct io *io, struct task *task)
{
    const struct checker *checker = task->owner;
    if (task->steps % REPORT_TICKS == 0 || node_has_recovery_hold(checker->node))
        report_superseded(io, checker->node);
    return tick(io, task);
}

static const struct task_type CHECK_TASK = TASK("recovery-check", check_step, TICK_MS);

enum err checker_start(struct io *io, struct node *node, struct checker **out_checker)
{
    struct checker *checker = mem_new(struct checker);
    checker->node = node;
    *out_checker = checker;
    return task_start(io, &CHECK_TASK, checker, NULL);
}

void checker_free(struct checker *checker)
{
    mem_free(checker);
}

/* --- reports --- */

enum err checker_find(struct io *io, struct node *node, enum recovery_check_state *out_state,
                      struct check_record *out_record)
{
    struct situation now;
    TRY(look(io, node, &now));
    enum err err = confirm_result(io, &now);
    if (err == OK) {
        *out_state = RECOVERY_CHECK_DONE;
        *out_record = now.result;
    }
    if (err != ERR_STALE)
        return err;
    TRY(load(io, &now, CHECK_PROGRESS, out_record));
    *out_state =
        can_continue(out_record, &now.basis) ? RECOVERY_CHECK_RUNNING : RECOVERY_CHECK_PENDING;
    if (*out_state == RECOVERY_CHECK_PENDING)
        *out_record = (struct check_record){0};
    return OK;
}

enum err recovery_check_find(struct io *io, struct node *node, struct recovery_check *out_check)
{
    struct check_record record;
    enum recovery_check_state state = RECOVERY_CHECK_PENDING;
    TRY(checker_find(io, node, &state, &record));
    *out_check = (struct recovery_check){.state = state,
                                         .checked = record.checked,
                                         .unreadable = record.unreadable,
                                         .unknown = record.unknown,
                                         .unknown_ranges = record.unknown_ranges};
    return OK;
}

/* NULL if the check vouches for every version that it does not count as unreadable. */
static const char *find_doubt(const struct situation *now)
{
    if (!covers_recovery(now))
        return "wait for the check of all objects (shale admin recovery)";
    if ((now->basis.reasons & ~now->result.basis.reasons & CHECK_FOR_KEYS) != 0)
        return "give this host the master keys that it needs (shale admin kms)";
    if (now->result.unknown > 0 || now->result.unknown_ranges > 0)
        return "bring back the drives, key ranges or key service without which some objects cannot "
               "be checked (shale admin unreadable)";
    return NULL;
}

void checker_assess(struct io *io, struct node *node, struct node_health *health)
{
    struct situation now;
    struct assessment *data = &health->data;
    if (assessment_state(data) == REDUNDANCY_UNAVAILABLE)
        return;
    enum err err = look(io, node, &now);
    if (err == OK && covers_recovery(&now) && now.result.unreadable > 0) {
        *data = assessment_lost(data->target);
        health->data_advice =
            "bring back the drives or keys of the objects that shale admin unreadable lists; if "
            "those are gone for good, overwrite or delete the objects, and delete the snapshots "
            "that keep them";
    } else if (data->known && (err != OK || find_doubt(&now) != NULL)) {
        *data = (struct assessment){.target = data->target};
        health->data_advice = err == OK ? find_doubt(&now) : NULL;
    }
}

enum err checker_keep_due(struct io *io, struct node *node)
{
    struct situation now;
    TRY(look(io, node, &now));
    struct check_record due = {.basis = now.basis, .is_unfinished = true};
    return covers_recovery(&now) ? OK : replace(io, &now, CHECK_RESULT, &now.result, &due);
}
