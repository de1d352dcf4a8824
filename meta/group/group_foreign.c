/* What the groups of other hosts propose to the leader here. */
#include "base/mem.h"
#include "bucket_lease.h"
#include "group_core.h"
#include "group_remote.h"
#include "group_space.h"
#include "server_core.h"

enum { ENTRY_HEADER_BYTES_MAX = 64 };

/* --- answers --- */

enum { SPACE_POLL_MS = 10, SPACE_WAIT_MS = 250 };

static void answer(struct meta_group *group, struct foreign *foreign, enum err err)
{
    list_remove(&group->foreign, &foreign->node);
    foreign->err = err;
    fiber_group_leave(group->home, foreign->answered);
}

void group_foreign_settle(struct meta_group *group, struct foreign *foreign, struct slice result)
{
    bytes_append(&foreign->result, result);
    answer(group, foreign, result.bytes > 0 ? OK : ERR_OUTCOME_UNKNOWN);
}

void group_foreign_give_up(struct meta_group *group)
{
    while (!list_empty(&group->foreign))
        answer(group, CONTAINER_OF(list_first(&group->foreign), struct foreign, node),
               ERR_OUTCOME_UNKNOWN);
}

/* --- requests --- */

/* An entry that no replica understands would stop all of them. */
static enum err check(struct slice encoded)
{
    struct command command;
    TRY(command_decode(encoded, &command));
    bool is_local = command.type == COMMAND_TICK || command.type == COMMAND_RECOVERED;
    enum err err =
        is_local ? FAIL(ERR_INVALID, "command type cannot be forwarded type=%d", command.type) : OK;
    command_deinit(&command);
    return err;
}

static enum err propose(struct meta_server *server, const struct entry_header *header,
                        struct slice command, struct foreign *foreign)
{
    TRY(check(command));
    /* The sender may have no log of its own to measure it against. */
    if (command.bytes + ENTRY_HEADER_BYTES_MAX > meta_log_entry_bytes_max(server->log))
        return FAIL(ERR_LIMIT, "command too large bytes=%zu", command.bytes);
    enum admission admission = group_admit(server, command);
    if (admission == ADMISSION_WAIT ||
        (admission == ADMISSION_ELSEWHERE && group_transfer_to_host_with_space(server)))
        return ERR_NOT_LEADER; /* the sender repeats it */
    if (admission != ADMISSION_ACCEPT)
        return group_refuse_for_space(server->group, command);
    TRY(group_split_admit(server, command));
    return group_append(server, header, command, &foreign->index, &foreign->term);
}

static void encode_results(const struct foreign *foreign, uint32_t count, struct bytes *out)
{
    AUTO_FREE struct remote_results *results = mem_new(struct remote_results);
    results->count = count;
    for (uint32_t i = 0; i < count; i++) {
        results->of[i].err = foreign[i].err;
        results->of[i].result = bytes_slice(&foreign[i].result);
    }
    struct codec codec = codec_writer(out);
    remote_results_walk(&codec, results);
}

static void carry_out(struct io *io, struct meta_group *group,
                      const struct remote_proposals *proposals, struct bytes *out_fields)
{
    struct fiber_group answered;
    struct foreign *foreign = mem_alloc_array(proposals->count + 1, sizeof *foreign);
    fiber_group_init(&answered);
    for (uint32_t i = 0; i < proposals->count; i++) {
        foreign[i].result.max = RESULT_BYTES_MAX;
        foreign[i].answered = &answered;
        foreign[i].err =
            propose(group->leader, &proposals->of[i].header, proposals->of[i].command, &foreign[i]);
        if (foreign[i].err != OK)
            continue;
        fiber_group_enter(&answered);
        list_push_back(&group->foreign, &foreign[i].node);
    }
    server_wake(group->leader);
    fiber_group_wait(io, &answered);
    encode_results(foreign, proposals->count, out_fields);
    for (uint32_t i = 0; i < proposals->count; i++)
        bytes_deinit(&foreign[i].result);
    mem_free(foreign);
}

/* Saves the sender a retry if the space comes soon. */
static void await_space(struct io *io, const struct meta_group *group,
                        const struct remote_proposals *proposals)
{
    uint64_t until_ns = io_now_ns(io) + SPACE_WAIT_MS * IO_NS_PER_MS;
    for (uint32_t i = 0; i < proposals->count && group_leads(group) && !group->draining;) {
        if (group_admit(group->leader, proposals->of[i].command) != ADMISSION_WAIT)
            i++;
        else if (io_now_ns(io) >= until_ns || io_sleep_ms(io, SPACE_POLL_MS) != OK)
            return;
    }
}

enum err group_serve_proposals(struct io *io, struct meta_group *group, struct slice fields,
                               struct bytes *out_fields)
{
    AUTO_FREE struct remote_proposals *proposals = mem_new(struct remote_proposals);
    struct codec codec = codec_reader(fields);
    remote_proposals_walk(&codec, proposals);
    TRY(codec_finish(&codec, "forwarded proposals"));
    await_space(io, group, proposals);
    for (uint32_t i = 0; i < proposals->count; i++)
        TRY(bucket_grants_await(io, group, proposals->of[i].command));
    if (!group_leads(group) || group->draining)
        return ERR_NOT_LEADER;
    carry_out(io, group, proposals, out_fields);
    /* Opening a session acknowledges nothing, and a host must be able to start without a lease. */
    bool only_opens = proposals->count == 1 && proposals->of[0].header.session == 0;
    return only_opens || group_await_lease(io, group) == OK ? OK : ERR_OUTCOME_UNKNOWN;
}
