/* The changes of an existing link; see gateway/replication_setup.h. */
#include "gateway/replication_setup.h"

#include "target_session.h"

struct link_edit {
    struct gateway *gateway;
    const char *name; /* of the target, or NULL */
    const struct link_settings *settings;
    struct bytes *error;
    enum err (*apply)(struct io *io, const struct link_edit *edit, struct replication_draft *draft,
                      struct replication_link *link);
};

/* A target that cannot be decoded can still be named as the only one. */
enum err replication_draft_choose(struct replication_draft *draft, const char *name,
                                  struct replication_link **out_link, struct bytes *out_error)
{
    struct replication_target target;
    uint32_t count = draft->config.link_count;
    if (count == 0)
        return replication_refuse(out_error, ERR_NOT_FOUND, "the bucket has no replication target");
    if (name == NULL && count > 1)
        return replication_refuse(out_error, ERR_INVALID,
                                  "the bucket has %u targets; name one by its id or URL", count);
    struct replication_link *link =
        name == NULL ? &draft->config.links[0] : replication_draft_find(draft, name, &target);
    if (link == NULL)
        return replication_refuse(
            out_error, ERR_NOT_FOUND,
            "the bucket has no such target; see `shale admin replication status`");
    if (replication_link_is_awaited(link))
        return replication_refuse(
            out_error, ERR_NOT_FOUND,
            "the standby does not have the bucket yet; see `shale admin site status`");
    *out_link = link;
    return OK;
}

static enum err edit_link(struct io *io, struct replication_draft *draft, void *context)
{
    const struct link_edit *edit = context;
    struct replication_link *link = NULL;
    TRY(replication_draft_choose(draft, edit->name, &link, edit->error));
    return edit->apply(io, edit, draft, link);
}

static enum err change_link(struct io *io, struct slice name, struct link_edit edit)
{
    struct bucket bucket;
    size_t error_bytes = edit.error->bytes;
    enum err err = meta_bucket_find(io, edit.gateway->options.meta, name, &bucket);
    if (err == OK)
        err = replication_change(io, edit.gateway, bucket.id, edit_link, &edit, NULL);
    if (err != OK && edit.error->bytes == error_bytes)
        replication_append_cause(edit.error, err);
    return err;
}

static enum err refuse_site(const struct link_edit *edit)
{
    return replication_refuse(
        edit->error, ERR_LOCKED,
        "this target belongs to the link between the sites; change that instead");
}

static enum err apply_settings(struct io *io, const struct link_edit *edit,
                               struct replication_draft *draft, struct replication_link *link)
{
    const struct link_settings *settings = edit->settings;
    bool reconnects = settings->access_key != NULL || settings->secret_key != NULL ||
                      settings->ca != NULL || settings->region != NULL;
    AUTO_VALUE(target_session) session = {0};
    if (link->is_site && reconnects)
        return refuse_site(edit);
    TRY(replication_target_decode(link->target, &session.target));
    TRY(target_session_configure(io, &session, edit->gateway, settings, edit->error));
    TRY(reconnects
            ? target_session_probe(io, &session, edit->gateway, slice_of(NULL, 0), edit->error)
            : OK);
    if (reconnects && (!session.heartbeat.may_write || !session.heartbeat.may_delete))
        return replication_refuse(edit->error, ERR_IO,
                                  "the key needs both s3:ReplicateObject and s3:ReplicateDelete "
                                  "for the bucket; allow them at the target");
    return replication_draft_set_target(draft, link, &session.target);
}

enum err replication_set(struct io *io, struct gateway *gateway, struct slice bucket,
                         const char *target, const struct link_settings *settings,
                         struct bytes *out_error)
{
    return change_link(io, bucket,
                       (struct link_edit){gateway, target, settings, out_error, apply_settings});
}

static enum err apply_resync(struct io *io, const struct link_edit *edit,
                             struct replication_draft *draft, struct replication_link *link)
{
    (void)io, (void)edit, (void)draft;
    link->resyncs++;
    link->skipped_ms = 0;
    return OK;
}

enum err replication_resync(struct io *io, struct gateway *gateway, struct slice bucket,
                            const char *target, struct bytes *out_error)
{
    return change_link(io, bucket,
                       (struct link_edit){gateway, target, NULL, out_error, apply_resync});
}

static enum err apply_skip(struct io *io, const struct link_edit *edit,
                           struct replication_draft *draft, struct replication_link *link)
{
    (void)edit, (void)draft;
    link->skipped_ms = io_wall_ms(io);
    return OK;
}

enum err replication_skip(struct io *io, struct gateway *gateway, struct slice bucket,
                          const char *target, struct bytes *out_error)
{
    return change_link(io, bucket,
                       (struct link_edit){gateway, target, NULL, out_error, apply_skip});
}

static enum err apply_removal(struct io *io, const struct link_edit *edit,
                              struct replication_draft *draft, struct replication_link *link)
{
    (void)io;
    if (link->is_site)
        return refuse_site(edit);
    replication_draft_remove_link(draft, link->id);
    return OK;
}

enum err replication_remove(struct io *io, struct gateway *gateway, struct slice bucket,
                            const char *target, struct bytes *out_error)
{
    return change_link(io, bucket,
                       (struct link_edit){gateway, target, NULL, out_error, apply_removal});
}
