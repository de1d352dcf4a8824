/* See gateway/replication_check.h. */
#include "gateway/replication_check.h"

#include "runtime/deadline.h"
#include "s3_continuity.h"
#include "target_session.h"

enum { CHECK_TIMEOUT_MS = 10000 };

static struct explanation ask(struct io *io, struct target_session *session,
                              const struct continuity_query *query, enum continuity *out_continuity)
{
    SCOPED_TIMEOUT(io, CHECK_TIMEOUT_MS * IO_NS_PER_MS);
    AUTO_VALUE(bytes) text = {.max = REPLICATION_ERROR_BYTES_MAX};
    if (target_session_configure(io, session, query->gateway, &(struct link_settings){0}, &text) !=
            OK ||
        target_session_probe(io, session, query->gateway, slice_of(NULL, 0), &text) != OK)
        return text.bytes > 0 ? explanation_of("%.*s", SLICE_PRINT(bytes_slice(&text)))
                              : explanation_of("this host cannot read the settings of the target");
    struct explanation error = explanation_of_bucket(&session->heartbeat, session->target.bucket);
    if (error.text[0] == '\0')
        (void)s3_continuity_find(io, query, out_continuity, &error); /* which then has the cause */
    return error;
}

enum err replication_check(struct io *io, struct gateway *gateway, const struct bucket *bucket,
                           const struct replication_config *config, struct link_status *status)
{
    AUTO_VALUE(target_session) session = {.keeps_deadline = true};
    TRY(replication_target_decode(replication_link_find(config, status->sum.id)->target,
                                  &session.target));
    assert(session.target.kind == REPLICATION_TO_S3);
    struct continuity_query query = {.gateway = gateway,
                                     .remote = &session.remote,
                                     .target = &session.target,
                                     .bucket_id = bucket->id,
                                     .config = config,
                                     .state = &status->sum,
                                     .heartbeat = &session.heartbeat};
    enum continuity continuity = CONTINUITY_SAME;
    struct explanation error = ask(io, &session, &query, &continuity);
    memcpy(status->sum.error, error.text, sizeof status->sum.error);
    status->sum.error_ms = io_wall_ms(io);
    bool is_missing = session.heartbeat.peer.id != 0 && session.heartbeat.peer.incarnation == 0;
    if (continuity != CONTINUITY_LOST && !is_missing)
        return OK;
    status->up_to_ms = 0;
    status->is_drained = status->is_complete = false;
    AUTO_VALUE(bytes) unused = {.max = REPLICATION_ERROR_BYTES_MAX};
    return replication_resync(io, gateway, slice_of_text(bucket->name), session.target.id, &unused);
}
