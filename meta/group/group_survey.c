/* See group_survey.h. */
#include "group_survey.h"
#include "base/log.h"
#include "base/mem.h"
#include "entry.h"
#include "incarnation_file.h"
#include "log.h"
#include "meta/group.h"
#include <assert.h>
#include <inttypes.h>

/* --- reading --- */

static const struct log_group *group_of(const struct survey_replica *replica)
{
    return log_state_group(&replica->log.state, replica->log.found.group_id);
}

static enum err load_one(struct io *io, const char *directory, struct survey_replica *replica)
{
    if (directory == NULL)
        return OK;
    replica->directory = mem_format("%s", directory);
    enum err err = offline_log_load(io, directory, &replica->log);
    if (err == ERR_NOT_FOUND)
        return OK;
    replica->found = err == OK || err == ERR_IO || err == ERR_CORRUPT;
    if (err == ERR_IO || err == ERR_CORRUPT) {
        replica->log = (struct offline_log){.found = {.damage_reason = "read error"}};
        return OK;
    }
    TRY(err);
    replica->whole = replica->log.found.damage_file[0] == '\0' &&
                     replica->log.found.replica_id != 0 && group_of(replica) != NULL &&
                     group_of(replica)->membership_count > 0;
    return OK;
}

static enum err check_same(const struct group_survey *survey)
{
    const struct survey_replica *first = NULL;
    for (uint32_t i = 0; i < survey->count; i++) {
        const struct survey_replica *replica = &survey->replicas[i];
        if (!replica->found || replica->log.found.replica_id == 0)
            continue;
        if (first == NULL)
            first = replica;
        if (memcmp(first->log.found.cluster_id, replica->log.found.cluster_id, 16) != 0 ||
            first->log.found.group_id != replica->log.found.group_id) {
            log_error("meta: %s and %s belong to different clusters", first->directory,
                      replica->directory);
            return FAIL(ERR_MISMATCH, "replica belongs to another cluster directory=%s",
                        replica->directory);
        }
    }
    return OK;
}

enum err group_survey_load(struct io *io, const char *const *directories, uint32_t count,
                           struct group_survey *out_survey)
{
    struct group_survey survey = {.count = count};
    survey.replicas = mem_alloc_array(count, sizeof *survey.replicas);
    enum err err = OK;
    for (uint32_t i = 0; err == OK && i < count; i++) {
        err = load_one(io, directories[i], &survey.replicas[i]);
        survey.found += survey.replicas[i].found;
    }
    if (err == OK)
        err = check_same(&survey);
    if (err != OK) {
        group_survey_deinit(&survey);
        return err;
    }
    group_survey_judge(&survey);
    *out_survey = survey;
    return OK;
}

void group_survey_deinit(struct group_survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++) {
        offline_log_deinit(&survey->replicas[i].log);
        mem_free(survey->replicas[i].directory);
    }
    mem_free(survey->replicas);
    *survey = (struct group_survey){0};
}

/* --- judging --- */

static struct meta_position end_of(const struct survey_replica *replica)
{
    return (struct meta_position){replica->log.found.last_term, replica->log.found.last_index};
}

static uint32_t whole_of(const struct group_survey *survey, const uint64_t *ids, uint32_t count)
{
    uint32_t whole = 0;
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t j = 0; j < survey->count; j++)
            whole +=
                survey->replicas[j].whole && survey->replicas[j].log.found.replica_id == ids[i];
    return whole;
}

static uint32_t majority_of(uint32_t voters)
{
    return voters / 2 + 1;
}

void group_survey_judge(struct group_survey *survey)
{
    survey->best = survey->count;
    survey->quorum = survey->complete = survey->standby = false;
    survey->membership = (struct raft_membership){0};
    for (uint32_t i = 0; i < survey->count; i++) {
        const struct survey_replica *replica = &survey->replicas[i];
        if (replica->whole &&
            (survey->best == survey->count ||
             meta_position_before(end_of(&survey->replicas[survey->best]), end_of(replica))))
            survey->best = i;
    }
    if (survey->best == survey->count)
        return;
    const struct log_group *group = group_of(&survey->replicas[survey->best]);
    survey->membership = group->memberships[group->membership_count - 1].membership;
    const struct raft_membership *m = &survey->membership;
    uint32_t voters = whole_of(survey, m->voters, m->voter_count);
    uint32_t old = whole_of(survey, m->old_voters, m->old_voter_count);
    bool joint = m->old_voter_count > 0;
    survey->quorum =
        voters >= majority_of(m->voter_count) && (!joint || old >= majority_of(m->old_voter_count));
    /* So many that every majority has one of them. An entry behind a joint membership is on a
     * majority of the new voters at least, whoever of them is here or not; one before it, of the
     * old. */
    survey->complete = voters > m->voter_count - majority_of(m->voter_count) &&
                       (!joint || old > m->old_voter_count - majority_of(m->old_voter_count));
    survey->standby =
        !joint && m->voter_count == 1 && whole_of(survey, m->learners, m->learner_count) > 0;
    if (survey->committed == NULL)
        return;
    struct meta_position last = end_of(&survey->replicas[survey->best]);
    survey->complete = !meta_position_before(last, *survey->committed); /* Raft §5.4.1 */
    survey->standby = false;
}

static bool lacks_committed(const struct group_survey *survey, const struct survey_replica *replica,
                            uint64_t commit)
{
    return replica->whole && replica->log.found.last_index < commit &&
           raft_membership_is_voter(&survey->membership, replica->log.found.replica_id);
}

/* I423: a committed entry was durable on a majority. If a majority lacks it now, some of those logs
 * were rolled back, and they would elect a leader that erases the entry from the others. */
static void mark_rolled_back(struct group_survey *survey)
{
    if (!survey->quorum || survey->membership.old_voter_count > 0)
        return;
    const struct log_group *best = group_of(&survey->replicas[survey->best]);
    uint64_t commit = best->hard_state.commit;
    if (best->memberships[best->membership_count - 1].index > commit)
        return; /* other voters may have committed it */
    uint32_t behind = 0;
    for (uint32_t i = 0; i < survey->count; i++)
        behind += lacks_committed(survey, &survey->replicas[i], commit);
    if (behind < majority_of(survey->membership.voter_count))
        return;
    for (uint32_t i = 0; i < survey->count; i++) {
        struct survey_replica *replica = &survey->replicas[i];
        if (!lacks_committed(survey, replica, commit))
            continue;
        replica->rolled_back = true;
        log_error("meta: ignoring a replica that lacks committed changes, as after a restore "
                  "directory=%s last=%" PRIu64 " committed=%" PRIu64,
                  replica->directory, replica->log.found.last_index, commit);
        replica->whole = false;
    }
    group_survey_judge(survey);
}

void group_survey_mark_superseded(struct group_survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++) {
        struct survey_replica *replica = &survey->replicas[i];
        const struct meta_offline_log *log = &replica->log.found;
        if (!replica->whole || !meta_incarnation_supersedes(&survey->incarnation, log->last_term))
            continue;
        replica->whole = false;
        replica->superseded = true;
        replica->diverged =
            meta_incarnation_lacks(&survey->incarnation, log->last_term, log->last_index);
    }
    group_survey_judge(survey);
    mark_rolled_back(survey);
}

enum err group_survey_load_incarnation(struct io *io, struct group_survey *survey,
                                       const uint8_t cluster_id[16])
{
    const char *directories[META_DRIVES_MAX];
    assert(survey->count <= META_DRIVES_MAX);
    for (uint32_t i = 0; i < survey->count; i++)
        directories[i] = survey->replicas[i].directory;
    TRY(meta_incarnation_load(io, directories, survey->count, cluster_id, &survey->incarnation));
    group_survey_mark_superseded(survey);
    return OK;
}

uint64_t meta_offline_rolled_back(struct io *io, const char *const *directories, uint32_t count)
{
    static_assert(META_DRIVES_MAX <= 64);
    AUTO_VALUE(group_survey) survey = {0};
    uint64_t mask = 0;
    if (count < 2 || group_survey_load(io, directories, count, &survey) != OK)
        return 0;
    mark_rolled_back(&survey);
    for (uint32_t i = 0; i < count; i++)
        mask |= (uint64_t)survey.replicas[i].rolled_back << i;
    return mask;
}

/* --- recovering --- */

char *group_aside_path(const char *directory, const char *word, uint64_t id)
{
    return mem_format("%s.%s-%016" PRIx64, directory, word, id);
}

static uint64_t highest_term(const struct group_survey *survey)
{
    uint64_t term = 0;
    for (uint32_t i = 0; i < survey->count; i++) {
        const struct survey_replica *replica = &survey->replicas[i];
        const struct log_group *group = replica->found ? group_of(replica) : NULL;
        if (group != NULL && group->hard_state.term > term)
            term = group->hard_state.term;
        if (replica->log.found.last_term > term)
            term = replica->log.found.last_term;
    }
    return term;
}

enum err group_recovery_begin(struct io *io, struct group_survey *survey, uint64_t last_term,
                              uint64_t last_index)
{
    assert(survey->best < survey->count);
    const struct survey_replica *best = &survey->replicas[survey->best];
    const uint8_t *cluster_id = best->log.found.cluster_id;
    uint64_t term = highest_term(survey);
    uint64_t random[2];
    io_random(io, random, sizeof random);
    /* The pending file of an earlier recovery is about to be replaced. */
    TRY(meta_incarnation_store(io, best->directory, cluster_id, &survey->incarnation));
    TRY(meta_incarnation_next(&survey->incarnation, term > last_term ? term : last_term, last_term,
                              last_index, random, &survey->incarnation));
    return incarnation_announce(io, best->directory, cluster_id, &survey->incarnation);
}

enum err group_recovery_end(struct io *io, const struct group_survey *survey)
{
    const struct survey_replica *best = &survey->replicas[survey->best];
    const uint8_t *cluster_id = best->log.found.cluster_id;
    /* Only beside replicas: any other directory may be about to become a new drive. */
    for (uint32_t i = 0; i < survey->count; i++) {
        const struct survey_replica *replica = &survey->replicas[i];
        if (replica->found) /* on failure the pending file counts, and each start tries again */
            (void)meta_incarnation_store(io, replica->directory, cluster_id, &survey->incarnation);
    }
    return io_canceled(io) ? ERR_CANCELED : OK;
}

/* Where nothing can be lost, the missing replicas are too few to have gone on, and need no hold. */
static enum err encode_recovered(const struct group_survey *survey, uint64_t wall_ms,
                                 struct bytes *out)
{
    struct command command = {.type = COMMAND_RECOVERED,
                              .recovered = {.incarnation = survey->incarnation.number,
                                            .id = survey->incarnation.lineage[0].id,
                                            .holds = !survey->complete,
                                            .upgrades = survey->upgrades}};
    entry_header_encode(out, &(struct entry_header){.wall_ms = wall_ms});
    return command_encode(out, &command);
}

struct raft_membership group_recovery_membership(uint64_t replica_id, const struct log_tail *tail)
{
    return (struct raft_membership){.voters = {tail != NULL ? replica_id ^ 2 : replica_id},
                                    .voter_count = 1};
}

/* The log is that of a new replica, which counts only once it is complete. */
static enum err append_tail(struct io *io, struct meta_log *log, uint64_t group_id,
                            const struct log_tail *tail)
{
    const struct log_group *group = meta_log_group(log, group_id);
    struct meta_position end = {.index = group->last_index};
    struct slice rest;
    uint64_t ticket = 0;
    TRY(log_group_term(group, end.index, &end.term));
    TRY(log_tail_rest(tail, end, &rest));
    for (size_t waited_at = rest.bytes; rest.bytes > 0;) {
        struct log_record record;
        TRY(log_record_decode(&rest, &record, NULL));
        if (record.bytes.bytes > meta_log_entry_bytes_max(log))
            return FAIL(ERR_LIMIT, "log entry=%" PRIu64 " is too large", record.index);
        struct raft_entry entry = {
            .term = record.term, .type = record.kind, .payload = record.bytes};
        struct meta_log_write write = {
            .group = group_id, .first_index = record.index, .entries = &entry, .entry_count = 1};
        TRY(meta_log_append(log, &write, &ticket));
        if (rest.bytes == 0 || waited_at - rest.bytes >= LOG_ENTRY_BYTES_MAX) {
            TRY(meta_log_wait(io, log, ticket));
            waited_at = rest.bytes;
        }
    }
    return OK;
}

/* Hard state, membership and command in one batch: a crash leaves all or none. The entries are of a
 * term that nobody ever led. */
static enum err append_entries(struct io *io, struct meta_log *log,
                               const struct group_survey *survey,
                               const struct survey_replica *replica)
{
    uint64_t group_id = replica->log.found.group_id;
    if (survey->tail != NULL)
        TRY(append_tail(io, log, group_id, survey->tail));
    const struct log_group *group = meta_log_group(log, group_id);
    uint64_t commit = survey->tail != NULL ? group->last_index : group->hard_state.commit;
    struct raft_membership alone = {.voters = {replica->log.found.replica_id}, .voter_count = 1};
    AUTO_VALUE(bytes) membership = {.max = LOG_BLOCK_BYTES};
    AUTO_VALUE(bytes) command = {.max = LOG_BLOCK_BYTES};
    raft_membership_encode(&membership, &alone);
    TRY(encode_recovered(survey, io_wall_ms(io), &command));
    uint64_t term = survey->incarnation.lineage[0].term;
    struct raft_hard_state hard_state = {.term = term, .commit = commit};
    struct raft_entry entries[] = {
        {.term = term, .type = RAFT_MEMBERSHIP, .payload = bytes_slice(&membership)},
        {.term = term, .type = RAFT_COMMAND, .payload = bytes_slice(&command)},
    };
    struct meta_log_write write = {.group = group_id,
                                   .hard_state = &hard_state,
                                   .first_index = group->last_index + 1,
                                   .entries = entries,
                                   .entry_count = sizeof entries / sizeof entries[0]};
    uint64_t ticket = 0;
    TRY(meta_log_append(log, &write, &ticket));
    return meta_log_wait(io, log, ticket);
}

static enum err append_recovery(struct io *io, const struct group_survey *survey,
                                const struct survey_replica *replica, uint64_t segment_bytes)
{
    AUTO(metrics) metrics = metrics_new();
    AUTO_STRING path = mem_format("%s/log", replica->directory);
    struct meta_log_options options = {.directory = path,
                                       .metrics = metrics,
                                       .segment_bytes = segment_bytes,
                                       .accept_loss = !replica->whole};
    memcpy(options.id, replica->log.log_id, LOG_ID_BYTES);
    struct meta_log *log = NULL;
    TRY(meta_log_open(io, &options, &log));
    enum err err = append_entries(io, log, survey, replica);
    meta_log_close(io, log);
    return err;
}

enum err group_recovery_append_to_new(struct io *io, const struct group_survey *survey,
                                      const char *directory, uint64_t segment_bytes)
{
    AUTO_VALUE(group_survey) made = {0};
    TRY(group_survey_load(io, &directory, 1, &made));
    if (!made.replicas[0].whole)
        return FAIL(ERR_IO, "cannot read back the new replica directory=%s", directory);
    return append_recovery(io, survey, &made.replicas[0], segment_bytes);
}

const char *group_aside_word(const struct survey_replica *replica)
{
    return replica->diverged ? ASIDE_SUPERSEDED : ASIDE_OLD;
}

enum err group_put_aside(struct io *io, const struct survey_replica *replica)
{
    uint64_t id = replica->log.found.replica_id;
    if (id == 0)
        io_random(io, &id, sizeof id); /* its identity cannot be read */
    AUTO_STRING aside = group_aside_path(replica->directory, group_aside_word(replica), id);
    TRY(io_rename(io, replica->directory, aside));
    return io_sync_parent(io, replica->directory);
}

enum err group_recovery_supersede(struct io *io, const struct group_survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++)
        if (i != survey->best && survey->replicas[i].found)
            TRY(group_put_aside(io, &survey->replicas[i]));
    return group_recovery_end(io, survey);
}

/* The one that goes on first: a crash in between leaves a quorum that is whole by itself, and the
 * others are no part of it any more. */
enum err group_survey_recover(struct io *io, struct group_survey *survey, uint64_t segment_bytes)
{
    assert(survey->best < survey->count);
    const struct survey_replica *best = &survey->replicas[survey->best];
    TRY(group_recovery_begin(io, survey, best->log.found.last_term, best->log.found.last_index));
    TRY(append_recovery(io, survey, best, segment_bytes));
    log_warn("meta: recovered, the only voter is now replica=%016" PRIx64
             " directory=%s last index=%" PRIu64 " term=%" PRIu64 " incarnation=%" PRIu64,
             best->log.found.replica_id, best->directory, best->log.found.last_index,
             best->log.found.last_term, survey->incarnation.number);
    return group_recovery_supersede(io, survey);
}
