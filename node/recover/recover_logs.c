/* Combining the surviving logs; see recover_session.h. */
#include "recover_session.h"

#include "base/array.h"
#include "base/mem.h"

#include <inttypes.h>

/* --- planning --- */

static bool has_damage(const struct recover_session *session)
{
    bool found = false;
    for (uint32_t i = 0; i < session->host_count; i++) {
        const struct recover_response *host = &session->hosts[i];
        found |= host->unusable_count > 0;
        for (uint32_t j = 0; j < host->source_count; j++)
            found |= host->sources[j].is_down || host->sources[j].of.is_damaged;
    }
    return found;
}

static bool may_gain(const struct recover_session *session, const struct recover_step *step)
{
    if (!recover_takes_step(session->options, step) || step->source == NULL || step->is_lossless)
        return false;
    const struct range_source *source = &step->source->of;
    /* Without damage, the replica that goes furthest has every entry of the others. */
    if (source->range.group == step->group)
        return has_damage(session);
    /* The source has missed a split. The logs of its group can lead up to that, unless it is the
     * current root or has only kept the rows. */
    return source->range.group != META_ROOT_GROUP ||
           (source->kept_at.index == 0 && (source->is_aside || step->action == ACTION_FROM_BACKUP));
}

struct search {
    uint64_t group;
    struct log_link *found;
    uint32_t count;
    enum err err;
};

static void search_host(struct io *io, struct recover_session *session, uint32_t host,
                        void *context)
{
    struct search *search = context;
    struct recover_request request = {.operation = RECOVER_LIST_RUNS, .group = search->group};
    AUTO_VALUE(recover_response) response = {0};
    if (session->hosts[host].phase < HOST_WAITING)
        return;
    if (recover_call(io, session, host, &request, &response) != OK) {
        search->err = REPORT(session->options, response.err,
                             "cannot read the logs of range %" PRIu64 " on %s: %s; repeat the "
                             "command, or stop that host to do without it",
                             search->group, session->addresses[host], response.problem);
        return;
    }
    size_t count = search->count + (size_t)response.run_count + 1;
    ARRAY_RESIZE(search->found, count);
    for (uint32_t i = 0; i < response.run_count; i++)
        search->found[search->count++] = (struct log_link){response.runs[i], host};
}

enum err recover_combine_logs(struct io *io, struct recover_session *session)
{
    uint64_t bytes_left = LOG_TAIL_BYTES_MAX;
    struct search search = {0};
    for (uint32_t i = 0; i < session->plan.step_count && search.err == OK; i++) {
        struct recover_step *step = &session->plan.steps[i];
        log_chain_deinit(&step->chain);
        if (!may_gain(session, step))
            continue;
        const struct range_source *source = &step->source->of;
        if (search.group != source->range.group) {
            search = (struct search){.group = source->range.group, .found = search.found};
            recover_each_host(io, session, search_host, &search);
        }
        step->chain =
            log_chain_find(search.found, search.count, source->stored, source->last, bytes_left);
        bytes_left -= step->chain.bytes;
    }
    mem_free(search.found);
    return search.err;
}

/* --- sending the entries --- */

static enum err call(struct io *io, struct recover_session *session, uint32_t host,
                     struct recover_request *request, struct recover_response *response)
{
    if (recover_call(io, session, host, request, response) == OK)
        return OK;
    return REPORT(session->options, response->err,
                  "cannot combine the logs of range %" PRIu64 " on %s: %s; repeat the command",
                  request->group, session->addresses[host], response->problem);
}

enum err recover_stage_tail(struct io *io, struct recover_session *session,
                            const struct recover_step *step, uint32_t host, uint64_t *staged_bytes)
{
    AUTO_VALUE(recover_response) read = {0};
    AUTO_VALUE(recover_response) staged = {0};
    for (uint32_t i = 0; i < step->chain.count; i++) {
        const struct range_source *source = &step->source->of;
        const struct log_link *link = &step->chain.links[i];
        struct recover_request request = {
            .operation = RECOVER_READ_RUN, .group = source->range.group, .run = link->run};
        TRY(call(io, session, link->host, &request, &read));
        request = (struct recover_request){.operation = RECOVER_STAGE,
                                           .group = step->group,
                                           .replica_id = source->replica_id,
                                           .stored = source->stored,
                                           .staged_bytes = *staged_bytes,
                                           .records = bytes_slice(&read.records)};
        TRY(call(io, session, host, &request, &staged));
        *staged_bytes += read.records.bytes;
    }
    return OK;
}
