/* The two ways in which `shale recover` reaches a host; see node/recover.h. */
#include "node/recover.h"

#include "base/mem.h"
#include "meta/features.h"
#include "meta/replacement.h"
#include "node_fence.h"
#include "recover_drives.h"
#include "recover_session.h"
#include "storaged/format.h"
#include "storaged/server.h"

/* --- running hosts --- */

struct remote_session {
    struct recover_session session;
    struct host_list list;
    struct cluster *cluster;
    struct rpc_peer *peers[RECOVER_HOSTS_MAX];
};

static enum err call_host(struct io *io, struct recover_session *session, uint32_t host,
                          struct recover_request *request, struct recover_response *response)
{
    struct remote_session *remote = CONTAINER_OF(session, struct remote_session, session);
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    if (remote->peers[host] == NULL)
        remote->peers[host] =
            rpc_peer_new(io, cluster_rpc(remote->cluster), session->addresses[host]);
    recover_request_seal(io, remote->cluster, request, &head);
    struct rpc_request call = {.kind = RECOVER_RPC_KIND, .head = bytes_slice(&head)};
    AUTO(buf) body = request->records.bytes > 0 ? buf_new(request->records.bytes) : NULL;
    if (body != NULL) {
        memcpy(body->data, request->records.data, request->records.bytes);
        call.body = (struct io_part){.buf = body, .bytes = request->records.bytes};
    }
    enum err err = rpc_call(io, remote->peers[host], &call, &answer);
    if (err != OK) {
        struct rpc_peer_state state;
        rpc_peer_get_state(remote->peers[host], &state);
        memcpy(response->problem, state.trouble, sizeof state.trouble);
        return err;
    }
    if (answer.body.buf == NULL)
        return FAIL(ERR_CORRUPT, "empty recovery response");
    struct codec codec =
        codec_reader(buf_slice(answer.body.buf, answer.body.offset, answer.body.bytes));
    recover_response_walk(&codec, response);
    err = codec_finish(&codec, "recovery response");
    if (err != OK)
        recover_response_deinit(response);
    return err;
}

/* The command connects like a gateway that never joins. It shows no incarnation, so it neither
 * fences a host nor is refused by one. */
enum err recover_run(struct io *io, const struct recover_options *options,
                     struct recover_outcome *out_outcome)
{
    AUTO(metrics) metrics = metrics_new();
    struct remote_session *remote = mem_new(struct remote_session);
    remote->session.options = options;
    remote->session.call = call_host;
    remote->list.own = HOST_OUTSIDE;
    remote->list.count = options->hosts->count;
    memcpy(remote->list.hosts, options->hosts->hosts, sizeof remote->list.hosts);
    for (uint32_t i = 0; i < remote->list.count; i++)
        (void)recover_add_host(&remote->session, remote->list.hosts[i]); /* it fits */
    struct cluster_options with = {.list = &remote->list,
                                   .secret = options->secret,
                                   .plain = options->plain,
                                   .joins_only = true,
                                   .gateway = true,
                                   .admit = node_fence_admit_release,
                                   .metrics = metrics};
    enum err err = cluster_open(io, &with, &remote->cluster);
    err = err == OK ? recover_session_run(io, &remote->session)
                    : REPORT(remote->session.options, err, "cannot connect: %s", err_text(err));
    *out_outcome = remote->session.outcome;
    for (uint32_t i = 0; i < remote->session.host_count; i++) {
        if (remote->peers[i] != NULL)
            rpc_peer_free(io, remote->peers[i]);
    }
    cluster_free(io, remote->cluster);
    mem_free(remote);
    return err;
}

/* --- a stopped host --- */

struct local_session {
    struct recover_session session;
    const struct recover_drives *drives;
    struct storage_identity identity;
    struct recover_tails staged;
};

static enum err call_drives(struct io *io, struct recover_session *session, uint32_t host,
                            struct recover_request *request, struct recover_response *response)
{
    struct local_session *local = CONTAINER_OF(session, struct local_session, session);
    assert(host == 0);
    memcpy(response->cluster_id, local->identity.cluster_id, sizeof response->cluster_id);
    if (request->operation == RECOVER_LIST_RUNS || request->operation == RECOVER_READ_RUN)
        return recover_drives_read_logs(io, local->drives, request, response);
    if (request->operation == RECOVER_STAGE)
        return recover_tails_stage(&local->staged, request);
    if (request->operation == RECOVER_INSTALL) {
        TRY(recover_tails_take(&local->staged, request));
        return recover_drives_install(io, local->drives, request, response);
    }
    if (request->operation != RECOVER_SURVEY)
        return recover_drives_read_backup(io, local->drives, request, response);
    TRY(recover_drives_survey(io, local->drives, request, false, response));
    response->phase = HOST_WAITING;
    response->has_old_format = !level_has(
        storage_stored_format_version(io, local->drives->directories, local->drives->count),
        FEATURE_CATALOG_MERGE);
    return OK;
}

static enum err check_single_host(struct io *io, struct local_session *local)
{
    const struct recover_drives *drives = local->drives;
    for (uint32_t i = 0; i < drives->count; i++) {
        AUTO_STRING path = mem_format("%s/host", drives->directories[i]);
        struct file_info info;
        if (io_stat(io, path, &info) == OK)
            return REPORT(local->session.options, ERR_INVALID,
                          "cannot recover from these drives alone: they belong to a cluster, "
                          "whose other hosts may have more; start all survivors, and give "
                          "--cluster in place of the directories");
    }
    enum err err = storage_identify(io, drives->directories, drives->count, &local->identity);
    return err == OK ? OK
                     : REPORT(local->session.options, err, "cannot identify the drives: %s",
                              err_text(err));
}

/* The server runs no replica of an outdated drive (I443), so the plan must not count on one. */
static struct recover_drives current_drives(struct io *io, const struct recover_options *options,
                                            const struct recover_drives *given,
                                            const char **out_directories)
{
    uint64_t outdated = storage_outdated_drives(io, given->directories, given->count);
    struct recover_drives current = *given;
    current.directories = out_directories;
    current.count = 0;
    for (uint32_t i = 0; i < given->count; i++) {
        if ((outdated >> i & 1) == 0)
            out_directories[current.count++] = given->directories[i];
        else
            (void)REPORT(options, OK, "%s: ignored, because it is an outdated copy",
                         given->directories[i]);
    }
    return current;
}

enum err recover_run_on_drives(struct io *io, const struct recover_options *options,
                               const struct recover_drives *drives,
                               struct recover_outcome *out_outcome)
{
    struct local_session *local = mem_new(struct local_session);
    local->session.options = options;
    local->session.call = call_drives;
    local->session.is_offline = true;
    const char *directories[STORAGE_DRIVES_MAX];
    struct recover_drives current = current_drives(io, options, drives, directories);
    local->drives = &current;
    (void)recover_add_host(&local->session, "this host"); /* it is the first */
    meta_replacement_finish_drives(io, current.kv, current.directories, current.count);
    enum err err = check_single_host(io, local);
    if (err == OK)
        err = recover_session_run(io, &local->session);
    *out_outcome = local->session.outcome;
    recover_tails_deinit(&local->staged);
    mem_free(local);
    return err;
}
