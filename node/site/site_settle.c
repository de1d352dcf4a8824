/* Making the buckets agree with the role; see site_links.h. Every step can be repeated. */
#include "site_links.h"

#include "base/log.h"
#include "meta/bucket_create.h"
#include "meta/install.h"
#include "site_budgets.h"
#include "site_copy.h"
#include "site_cut_buckets.h"
#include "site_generations.h"
#include "site_points.h"
#include "site_return.h"
#include "site_waiting.h"

/* An earlier attempt may have reached the root without reaching every range. */
static enum err set_read_only(struct io *io, struct site_run *run, const struct bucket *bucket,
                              bool is_read_only)
{
    AUTO_VALUE(bytes) mark = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err =
        meta_bucket_config_find(io, run->meta, bucket->id, BUCKET_CONFIG_READ_ONLY, &mark);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    if ((err == OK) == is_read_only)
        return meta_install_bucket(io, run->site->options.meta, bucket->id);
    return meta_bucket_read_only_put(io, run->meta, bucket->id, is_read_only);
}

static enum err close_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                             void *context)
{
    (void)context;
    return set_read_only(io, run, bucket, true);
}

static enum err settle_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                              void *context)
{
    (void)context;
    enum site_phase phase = run->record.phase;
    struct site_link link;
    TRY(site_link_read(io, run, bucket, &link, NULL));
    if (phase == PHASE_LEAVING)
        link.state = LINK_ABSENT;
    TRY(site_enter_bucket(io, run, bucket));
    if (site_is_returning(run))
        TRY(site_return_objects(io, run, bucket));
    bool keeps_link =
        link.state == LINK_ACTIVE && link.is_awaited && site_role_leads(run->own.role);
    if (link.state == LINK_DISCARDED)
        TRY(site_cut_has_deleted(io, run, bucket->id, &keeps_link));
    if (!keeps_link)
        TRY(site_link_write(io, run, bucket, link.state, link.id));
    bool is_writable = site_phase_may_write(phase) && link.state != LINK_DISCARDED;
    if (is_writable)
        TRY(site_restore_prepare(io, run, bucket));
    return is_writable ? set_read_only(io, run, bucket, false) : OK;
}

enum err site_close_buckets(struct site_run *run)
{
    return site_visit_all(run, close_bucket, NULL);
}

enum err site_settle(struct site_run *run)
{
    struct site_record *record = &run->record;
    /* I520. If a range is down, the other buckets are settled nevertheless. */
    enum err unfinished = meta_bucket_finish_creations(run->io, run->site->options.meta);
    if (!site_phase_may_write(record->phase))
        TRY(site_close_buckets(run));
    TRY(site_enter_begin(run));
    TRY(site_horizon_enter(run));
    enum err err = site_is_returning(run) ? site_return_buckets(run) : OK;
    TRY(site_visit_all(run, settle_bucket, NULL));
    TRY(err);
    TRY(unfinished);
    if (site_is_returning(run) && site_phase_may_write(record->phase))
        TRY(site_fit_budgets(run));
    TRY(site_enter_end(run));
    if (site_role(record) == SITE_LEAVING) {
        for (enum site_row row = SITE_ROW_VERSION; row <= SITE_ROW_CONTACTS; row++)
            TRY(meta_setting_put(run->io, run->meta, SETTING_SITE, row, NULL, slice_of(NULL, 0)));
        TRY(site_forget_removals(run, UINT64_MAX, UINT64_MAX));
        TRY(site_forget_history(run, UINT64_MAX));
    }
    return site_run_apply(run, ON_SETTLED, NULL);
}
