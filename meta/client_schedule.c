/* See meta/lifecycle_schedule.h. */
#include "meta/lifecycle_schedule.h"

#include "calls.h"
#include "query_range_work.h"

enum err meta_schedule_find(struct io *io, struct meta_client *client, uint64_t group,
                            uint64_t bucket_id, enum range_work work,
                            struct lifecycle_schedule *out_schedule)
{
    assert(work <= RANGE_WORK_TRANSITION);
    struct schedule_query query = {.bucket_id = bucket_id, .work = work};
    enum err err = client_query_at(io, client, group, &schedule_query, &query);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    *out_schedule = query.schedule;
    out_schedule->cursor.bucket_id = bucket_id;
    return OK;
}

enum err meta_schedule_store(struct io *io, struct meta_client *client, uint64_t group,
                             enum range_work work, enum schedule_action action,
                             struct lifecycle_schedule *schedule)
{
    assert(work <= RANGE_WORK_TRANSITION);
    if (action != SCHEDULE_BEGIN && schedule->revision == 0)
        return OK; /* none is stored */
    AUTO_VALUE(bytes) row = {.max = SCHEDULE_BYTES_MAX};
    lifecycle_schedule_encode(&row, schedule);
    struct command command = {
        .type = COMMAND_SCHEDULE,
        .schedule = {.work = work, .action = action, .row = bytes_slice(&row)}};
    struct result result;
    enum err err = client_propose_to(io, client, group, &command, &result);
    if (err == OK)
        schedule->revision = result.written.stamp;
    return err;
}
