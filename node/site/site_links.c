/* See site_links.h. */
#include "site_links.h"

#include "base/encode.h"
#include "meta/bucket_snapshots.h"
#include "meta/retained.h"

#define ROOT_ONLY_POLICY                                                                           \
    "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Sid\":\"KeptBySite\",\"Effect\":\"Deny\","      \
    "\"NotPrincipal\":{\"AWS\":\"arn:aws:iam::000000000000:root\"},\"Action\":\"s3:*\","           \
    "\"Resource\":\"arn:aws:s3:::*\"}]}"

static uint64_t own_id(const struct site_run *run, const struct bucket *bucket)
{
    uint8_t parts[sizeof run->site->options.cluster_id + 2 * sizeof(uint64_t)];
    store_u64(parts, bucket->id);
    store_u64(parts + sizeof(uint64_t), bucket->created_ms);
    memcpy(parts + 2 * sizeof(uint64_t), run->site->options.cluster_id,
           sizeof run->site->options.cluster_id);
    return hash64_of(slice_of(parts, sizeof parts)) | 1;
}

static struct replication_link *find_link(struct replication_config *config)
{
    for (uint32_t i = 0; i < config->link_count; i++) {
        if (config->links[i].is_site)
            return &config->links[i];
    }
    return NULL;
}

enum err site_link_read(struct io *io, struct site_run *run, const struct bucket *bucket,
                        struct site_link *out_link, struct replication_draft **out_draft)
{
    AUTO(replication_draft) draft = NULL;
    TRY(replication_draft_load(io, run->meta, bucket->id, &draft));
    const struct replication_link *link = find_link(&draft->config);
    uint64_t id = link != NULL ? link->id : own_id(run, bucket);
    if (link == NULL && site_uses_cuts(run)) {
        /* A restored bucket has lost its marks, so the standby must take it for a new one. */
        struct discarded_bucket record;
        TRY(meta_discarded_find(io, run->meta, bucket->id, &record));
        id += record.gap_count > 0 ? 2 * record.gaps[record.gap_count - 1].first : 0;
    }
    struct replication_target target = {0};
    if (link != NULL)
        (void)replication_target_decode(link->target, &target); /* or it stays zero */
    *out_link =
        (struct site_link){.state = link == NULL                                   ? LINK_ABSENT
                                    : replication_accepts_site(&draft->config, id) ? LINK_ACTIVE
                                                                                   : LINK_DISCARDED,
                           .id = id,
                           .is_awaited = link != NULL && replication_link_is_awaited(link),
                           .is_paused = target.is_paused,
                           .is_held = target.is_held};
    if (bucket_is_hidden(bucket)) /* also after `site remove` */
        out_link->state = LINK_DISCARDED;
    if (out_draft != NULL)
        *out_draft = TAKE(draft);
    return OK;
}

/* Sealing is random, so credentials that are still right are kept. `sealed` backs the target. */
static void describe_target(struct io *io, struct site_run *run, const struct bucket *bucket,
                            const struct replication_link *link, struct bytes *sealed,
                            struct replication_target *target)
{
    struct replication_target former = {0};
    AUTO_VALUE(replication_credentials) stored = {0};
    *target = site_record_target(&run->record);
    memcpy(target->bucket, bucket->name, sizeof target->bucket);
    target->ca = bytes_slice(&run->peer_ca);
    if (link != NULL && replication_target_decode(link->target, &former) == OK) {
        target->bytes_per_second = former.bytes_per_second;
        /* A hold ends with a promotion, after which this site's settings count. */
        target->is_held =
            former.is_held && former.is_paused && site_role(&run->record) == SITE_STANDBY;
        target->is_paused = former.is_paused && run->record.is_renewing;
        target->credentials = former.credentials;
        if (replication_credentials_open(run->meta, target, &stored) == OK &&
            strcmp(stored.access_key, run->credentials.access_key) == 0 &&
            strcmp(stored.secret_key, run->credentials.secret_key) == 0)
            return;
    }
    replication_credentials_seal(io, run->meta, target, &run->credentials, sealed);
    target->credentials = bytes_slice(sealed);
}

struct link_change {
    enum site_link_state state;
    uint64_t id;
    enum { HOLD_STAYS, HOLD_BEGINS, HOLD_ACCEPTED, HOLD_ENDS } hold;
};

static enum err edit(struct io *io, struct site_run *run, const struct bucket *bucket,
                     struct link_change wanted, struct replication_draft *draft)
{
    struct replication_config *config = &draft->config;
    struct replication_link *link = find_link(config);
    if (link != NULL && (wanted.state == LINK_ABSENT || link->id != wanted.id)) {
        replication_draft_remove_link(draft, link->id);
        link = NULL;
    }
    if (wanted.state == LINK_ABSENT)
        return OK;
    AUTO_VALUE(bytes) sealed = {.max = REPLICATION_SEALED_BYTES_MAX};
    bool drops_rule =
        wanted.state == LINK_DISCARDED || (link != NULL && replication_link_is_awaited(link));
    struct replication_target target;
    describe_target(io, run, bucket, link, &sealed, &target);
    if (wanted.hold != HOLD_STAYS) {
        target.is_held = wanted.hold != HOLD_ENDS;
        target.is_paused = false;
    }
    target.is_paused |= (target.is_held && wanted.hold != HOLD_ACCEPTED) ||
                        site_pauses_links(run) || wanted.state == LINK_DISCARDED;
    TRY(link == NULL ? replication_draft_add_link(io, draft, &target, &link)
                     : replication_draft_set_target(draft, link, &target));
    link->id = wanted.id;
    link->is_site = true;
    for (uint32_t i = config->rule_count; drops_rule && i-- > 0;) {
        if (config->rules[i].link_id == wanted.id)
            replication_draft_remove_rule(draft, i);
    }
    if (wanted.state == LINK_DISCARDED || replication_accepts_site(config, wanted.id))
        return OK;
    struct replication_rule rule = {.link_id = wanted.id,
                                    .is_enabled = true,
                                    .has_existing = true,
                                    .has_markers = true,
                                    .has_deletions = true};
    return replication_draft_add_rule(draft, rule,
                                      &(struct replication_details){.id = SLICE_LITERAL("site")});
}

/* Not replication_change, whose client has no token. */
static enum err store_draft(struct io *io, struct site_run *run, const struct bucket *bucket,
                            struct replication_draft *draft)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(replication_draft_encode(draft, &value));
    if (slice_equal(bytes_slice(&value), bytes_slice(&draft->stored)))
        return OK;
    return meta_bucket_config_replace(io, run->meta, bucket->id, BUCKET_CONFIG_REPLICATION,
                                      bytes_slice(&draft->stored), bytes_slice(&value));
}

static enum err write_link(struct io *io, struct site_run *run, const struct bucket *bucket,
                           struct link_change wanted)
{
    AUTO(replication_draft) draft = NULL;
    TRY(replication_draft_load(io, run->meta, bucket->id, &draft));
    draft->config.site = replication_site(run->site->options.gateway);
    TRY(edit(io, run, bucket, wanted, draft));
    return store_draft(io, run, bucket, draft);
}

enum err site_link_resync(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    AUTO(replication_draft) draft = NULL;
    TRY(replication_draft_load(io, run->meta, bucket->id, &draft));
    struct replication_link *link = find_link(&draft->config);
    if (link == NULL)
        return OK;
    link->resyncs++;
    return store_draft(io, run, bucket, draft);
}

enum err site_link_write(struct io *io, struct site_run *run, const struct bucket *bucket,
                         enum site_link_state state, uint64_t id)
{
    return write_link(io, run, bucket, (struct link_change){state, id, HOLD_STAYS});
}

enum err site_link_hold(struct site_run *run, const struct bucket *bucket, uint64_t id)
{
    return write_link(run->io, run, bucket, (struct link_change){LINK_ACTIVE, id, HOLD_BEGINS});
}

enum err site_link_accept(struct site_run *run, const struct bucket *bucket, uint64_t id)
{
    return write_link(run->io, run, bucket, (struct link_change){LINK_ACTIVE, id, HOLD_ACCEPTED});
}

enum err site_link_release(struct site_run *run, const struct bucket *bucket, uint64_t id)
{
    return write_link(run->io, run, bucket, (struct link_change){LINK_ACTIVE, id, HOLD_ENDS});
}

enum err site_link_status(struct io *io, struct site_run *run, const struct bucket *bucket,
                          const struct replication_draft *draft, uint64_t id,
                          struct link_status *out_status)
{
    const struct replication_config *config = &draft->config;
    struct link_status *statuses = mem_alloc_array(REPLICATION_LINKS_MAX, sizeof *statuses);
    enum err err = meta_replication_status(io, run->meta, bucket->id, config, statuses);
    *out_status = statuses[replication_link_find(config, id) - config->links];
    mem_free(statuses);
    return err;
}

enum err site_find_contents(struct site_run *run, const struct bucket *bucket, bool *out_has_any)
{
    AUTO(snapshot_list) snapshots = NULL;
    AUTO(list_page) page = NULL;
    TRY(meta_version_list(run->io, run->meta,
                          &(struct list_query){.bucket_id = bucket->id, .max = 1}, &page));
    TRY(meta_snapshot_list(run->io, run->meta, bucket->id, &snapshots));
    *out_has_any = page->count > 0 || page->truncated || snapshots->count > 0;
    return OK;
}

/* The backlog of any other standby consists of versions that came from the primary. */
enum err site_find_unsent(struct site_run *run, const struct bucket *bucket, bool *out_has_unsent)
{
    AUTO(replication_draft) draft = NULL;
    struct site_link link;
    struct link_status status;
    assert(run->record.is_settled);
    *out_has_unsent = false;
    if (!site_flags(&run->record).has_unsent)
        return OK;
    TRY(site_find_contents(run, bucket, out_has_unsent));
    TRY(site_link_read(run->io, run, bucket, &link, &draft));
    if (!*out_has_unsent || link.state != LINK_ACTIVE)
        return OK;
    TRY(site_link_status(run->io, run, bucket, draft, link.id, &status));
    *out_has_unsent = !status.is_drained;
    return status.is_drained || status.sum.backlog.versions > 0 ? OK : ERR_WOULD_BLOCK;
}

struct slice site_restricted_policy(void)
{
    return SLICE_LITERAL(ROOT_ONLY_POLICY);
}

bool site_policy_is_restricted(struct slice policy)
{
    return slice_equal_text(policy, ROOT_ONLY_POLICY);
}

enum err site_restrict_bucket(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    return meta_bucket_config_put(io, run->meta, bucket->id, BUCKET_CONFIG_POLICY,
                                  SLICE_LITERAL(ROOT_ONLY_POLICY));
}
