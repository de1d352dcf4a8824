/* The section of the buckets; see site_copy.h and site_links.h. */
#include "site_copy.h"

#include "base/log.h"
#include "gateway/account.h"
#include "gateway/bucket_setting.h"
#include "meta/bucket_create.h"
#include "meta/lost_found_bucket.h"
#include "s3/name.h"
#include "site_bucket_settings.h"
#include "site_cut_buckets.h"
#include "site_cuts.h"
#include "site_removal.h"
#include "site_waiting.h"
#include "snapshot_status.h"

/* Of a bucket that the primary has created for the standby, unless it is a team's. No access key
 * has a '/'. */
#define ADOPTED_OWNER "shale/site"

/* --- reading --- */

struct reading {
    const struct site_names *names;
    struct site_page *page;
    uint64_t last_id;
    const char *after;
};

/* `stored` is the same bucket under its present name. */
static enum err add_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                           const struct bucket *stored, const struct reading *reading)
{
    struct site_link link;
    json_t *settings = NULL;
    /* First, since a deleted bucket would seem to have no link, and the settings tell. */
    TRY(site_link_read(io, run, bucket, &link, NULL));
    if (link.state == LINK_DISCARDED)
        return OK;
    TRY(site_settings_read(io, run, reading->names, stored, &settings));
    /* A held bucket differs from the primary's even with equal settings, so that it is released. */
    bool is_linked = link.state == LINK_ACTIVE && !link.is_awaited && !link.is_held;
    return site_page_add(reading->page, slice_of_text(bucket->name),
                         json_pack("{s:o, s:b, s:o, s:{s:o, s:s, s:b}}", "id",
                                   site_id_json(link.id), "linked", is_linked, "settings", settings,
                                   "fixed", "owner", site_bytes_json(slice_of_text(bucket->owner)),
                                   "region", bucket->region, "deleted", bucket != stored));
}

static enum err read_bucket(struct io *io, struct site_run *run, const struct bucket *bucket,
                            void *context)
{
    const struct reading *reading = context;
    return bucket->id <= reading->last_id ? add_bucket(io, run, bucket, bucket, reading) : OK;
}

static enum err read_deleted(struct site_run *run, const struct deleted_bucket *bucket,
                             void *context)
{
    const struct reading *reading = context;
    const char *name = bucket->former.name, *last = reading->page->last;
    if (bucket->cut != reading->page->cut || strcmp(name, reading->after) <= 0 ||
        (last[0] != '\0' && strcmp(name, last) > 0))
        return OK;
    return add_bucket(run->io, run, &bucket->former, &bucket->hidden, reading);
}

/* The deleted ones come last, because a live one can become one of them meanwhile. */
static enum err read_buckets(struct site_run *run, const struct site_section *section,
                             const char *after, struct site_page *page)
{
    (void)section;
    AUTO(site_names) names = NULL;
    TRY(site_names_read(run, &names));
    struct reading reading = {names, page, UINT64_MAX, after};
    if (page->cut != 0)
        TRY(meta_site_number(run->io, run->meta, SITE_ROW_CUT_BUCKET, &reading.last_id));
    TRY(site_visit_page(run, after, read_bucket, &reading, page->last));
    return page->cut != 0 ? site_visit_deleted(run, read_deleted, &reading) : OK;
}

/* --- at the standby --- */

/* Only what the replicas need. The primary lets nobody but root in. */
static enum err ask_adoption(struct site_run *run, const struct bucket *bucket, uint64_t link_id,
                             const json_t *own)
{
    static const char *const kept[] = {"versioning", "object_lock", "ownership", "encryption",
                                       "slashes"};
    json_t *settings = json_object();
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
        const char *value = site_text(json_object_get(own, "settings"), kept[i]);
        site_set(settings, kept[i], json_string(value));
    }
    return site_call(run, "adopt",
                     json_pack("{s:s, s:s, s:o, s:o, s:o}", "bucket", bucket->name, "region",
                               bucket->region, "owner",
                               site_bytes_json(slice_of_text(bucket->owner)), "id",
                               site_id_json(link_id), "settings", settings),
                     NULL);
}

static enum err report_conflict(struct site_run *run, const struct site_item *item)
{
    site_problem(
        run,
        "cannot copy bucket %s: %s; save its objects, then run `shale admin site discard %s` there",
        item->name,
        item->wanted != NULL ? "the standby has another bucket of that name"
                             : "only the standby has it, and its deletion is not on record",
        item->name);
    return ERR_EXISTS;
}

/* The primary is not known to have deleted these objects, so they are kept (I272). OK: the bucket
 * was empty, and is gone. */
static enum err keep_bucket(struct site_copy *copy, const struct bucket *bucket,
                            const struct site_item *item)
{
    struct site_run *run = copy->run;
    struct site_link link;
    TRY(site_link_write(run->io, run, bucket, LINK_ABSENT, 0));
    TRY(site_link_read(run->io, run, bucket, &link, NULL));
    bool is_wanted = item->wanted == NULL && site_copy_may_lose(copy);
    bool has_contents = false;
    TRY(site_find_contents(run, bucket, &has_contents));
    if (!is_wanted && !has_contents) { /* recovery points may still have some */
        TRY(site_discard_bucket(run, bucket, link.id));
        return site_remove_bucket(run->io, run, bucket, true);
    }
    /* Otherwise the primary may have missed it. */
    if (!site_copy_may_lose(copy) && !site_flags(&run->record).has_unsent)
        return report_conflict(run, item);
    enum err err = ask_adoption(run, bucket, link.id, item->own);
    if (err == ERR_INVALID && item->wanted != NULL)
        return report_conflict(run, item);
    return err == OK ? ERR_WOULD_BLOCK : err;
}

/* The primary has no bucket of this name, or another one. OK: the name is free. */
static enum err vacate(struct site_copy *copy, const struct bucket *bucket, struct site_link link,
                       const struct site_item *item)
{
    struct site_run *run = copy->run;
    if (copy->sets_aside && link.state != LINK_DISCARDED &&
        bucket->id <= run->cuts.former.last_bucket_id) {
        TRY(site_note_replaced(copy, &SITE_BUCKETS, item));
        TRY(site_discard_bucket(run, bucket, link.id));
        link.state = LINK_DISCARDED;
    }
    bool is_kept =
        link.state == LINK_ABSENT || (link.state == LINK_ACTIVE && copy->follows_recovery);
    if (!is_kept && link.state == LINK_ACTIVE)
        TRY(site_find_unsent(run, bucket, &is_kept));
    if (!is_kept && link.state == LINK_ACTIVE) {
        bool is_removed = false;
        TRY(site_ask_removal(run, link.id, &is_removed));
        if (is_removed)
            TRY(site_note_replaced(copy, &SITE_BUCKETS, item));
        is_kept = !is_removed;
    }
    if (is_kept)
        return keep_bucket(copy, bucket, item);
    if (link.state == LINK_ACTIVE)
        TRY(site_discard_bucket(run, bucket, link.id));
    enum err err = site_remove_bucket(run->io, run, bucket, item->wanted != NULL);
    if (err == ERR_LOCKED && item->wanted != NULL) {
        site_problem(run,
                     "cannot copy bucket %s: the standby has yet to remove a discarded bucket "
                     "of that name; delete its snapshots, or wait for its retention to end",
                     bucket->name);
        return ERR_EXISTS;
    }
    if (err != ERR_LOCKED && err != ERR_NOT_EMPTY)
        return err;
    return item->wanted != NULL ? ERR_WOULD_BLOCK : OK; /* site_remove_discarded goes on */
}

/* The closed fence makes it read-only from the start. */
static enum err create_bucket(struct site_run *run, const struct site_item *item,
                              struct bucket *out_bucket)
{
    const json_t *fixed = json_object_get(item->wanted, "fixed");
    AUTO_VALUE(bytes) owner = {.max = sizeof out_bucket->owner - 1};
    TRY(site_bytes(fixed, "owner", &owner));
    enum err err =
        meta_bucket_create(run->io, run->meta, slice_of_text(item->name), bytes_slice(&owner),
                           slice_of_text(site_text(fixed, "region")), out_bucket);
    return err == ERR_EXISTS ? ERR_WOULD_BLOCK : err;
}

/* Unsent versions leave the backlog once they are offered, but the bucket only with a later cut. */
static enum err find_live_set_aside(struct site_run *run, const struct bucket *bucket,
                                    bool *out_has_any)
{
    uint64_t generation = run->cuts.former.generation;
    struct undo_request unsent = {
        .bucket_id = bucket->id, .from = generation, .to = generation + 1};
    struct undo_count count = {0};
    bool is_catching_up = false;
    TRY(site_find_catching_up(run, &is_catching_up));
    if (is_catching_up)
        TRY(meta_undo_count(run->io, run->site->options.meta, &unsent, 1, &count));
    *out_has_any = count.records > 0;
    return OK;
}

/* Whether the primary may lack a change of the bucket's access settings, or versions that were
 * written under them. A recovered primary may lack anything. The changes of a cancelled promotion
 * do not count. */
static enum err find_missed(const struct site_copy *copy, const struct bucket *bucket,
                            bool *out_has_any)
{
    struct site_run *run = copy->run;
    uint64_t copied = run->record.copied_version;
    bool is_rejoining = site_flags(&run->record).is_rejoining;
    if (site_has_cancelled(&run->record)) {
        *out_has_any = copy->follows_recovery;
        return OK;
    }
    bool has_any = copy->follows_recovery || (is_rejoining && copied == SITE_VERSION_UNKNOWN);
    if (!has_any && is_rejoining)
        TRY(site_access_changed_after(run->io, run, bucket, copied, &has_any));
    if (!has_any)
        TRY(site_find_unsent(run, bucket, &has_any));
    if (!has_any)
        TRY(find_live_set_aside(run, bucket, &has_any));
    *out_has_any = has_any;
    return OK;
}

/* The primary's access settings may be wider than those that it has missed, so they replace this
 * site's only if an operator agrees (I275). Equal settings leave nothing to agree to. */
static enum err hold_if_access_differs(struct site_copy *copy, const struct bucket *bucket,
                                       struct site_link link, const json_t *own,
                                       const json_t *wanted)
{
    struct site_run *run = copy->run;
    AUTO_VALUE(bytes) policy = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    bool has_missed = link.is_held;
    if (!site_access_differs(own, wanted))
        return link.is_held ? site_link_release(run, bucket, link.id) : OK;
    TRY(site_bytes(wanted, "policy", &policy));
    if (site_policy_is_restricted(bytes_slice(&policy)) || (link.is_held && !link.is_paused))
        return OK;
    if (!has_missed)
        TRY(find_missed(copy, bucket, &has_missed));
    if (!has_missed)
        return OK;
    if (!link.is_held)
        TRY(site_link_hold(run, bucket, link.id));
    site_problem(run,
                 "the primary may have missed changes of bucket %s, and has other access settings; "
                 "repeat the change there, or run `shale admin site review %s` at the "
                 "standby to accept them, even for unsent objects",
                 bucket->name, bucket->name);
    return ERR_EXISTS;
}

static bool is_only_own(const struct site_item *item, enum bucket_config_kind kind)
{
    const char *name = bucket_setting_of(kind)->site_name;
    return site_text(json_object_get(item->own, "settings"), name)[0] != '\0' &&
           site_text(json_object_get(item->wanted, "settings"), name)[0] == '\0';
}

/* Neither versioning nor object lock can be removed (I19, I29), so only an operator may give the
 * primary what it has missed. Returns whether that is needed. */
static bool report_permanent(struct site_run *run, const struct site_item *item)
{
    const char *name = item->name;
    bool lacks_lock = is_only_own(item, BUCKET_CONFIG_OBJECT_LOCK);
    bool lacks_versioning = is_only_own(item, BUCKET_CONFIG_VERSIONING);
    if (lacks_lock)
        site_problem(run,
                     "bucket %s has object lock only at the standby, which cannot remove it; "
                     "enable versioning and object lock at the primary",
                     name);
    else if (lacks_versioning)
        site_problem(run,
                     "bucket %s has versioning only at the standby, which cannot remove it; enable "
                     "or suspend versioning at the primary",
                     name);
    return lacks_lock || lacks_versioning;
}

/* The primary must not have to take them from a cancelled promotion, so the bucket is set aside
 * and copied again. */
static bool needs_new_copy(const struct site_copy *copy, const struct site_item *item)
{
    return copy->sets_aside && site_has_cancelled(&copy->run->record) &&
           (is_only_own(item, BUCKET_CONFIG_OBJECT_LOCK) ||
            is_only_own(item, BUCKET_CONFIG_VERSIONING));
}

/* A return to an earlier point brings the former copy back, so it gets the primary's settings as
 * far as possible. */
static enum err reset_settings(struct site_run *run, const struct bucket *bucket,
                               const struct site_item *item)
{
    uint8_t no_default[LOCK_DEFAULT_BYTES];
    lock_default_encode(&(struct lock_default){.mode = LOCK_NONE}, no_default);
    if (is_only_own(item, BUCKET_CONFIG_OBJECT_LOCK))
        TRY(meta_bucket_config_put(run->io, run->meta, bucket->id, BUCKET_CONFIG_OBJECT_LOCK,
                                   slice_of(no_default, sizeof no_default)));
    json_auto_t *wanted = json_copy(json_object_get(item->wanted, "settings"));
    /* Object lock would forbid suspending it. */
    (void)json_object_del(wanted, bucket_setting_of(BUCKET_CONFIG_VERSIONING)->site_name);
    return site_settings_apply(run, bucket, wanted);
}

/* The link comes last, because replicas are refused without it. */
static enum err apply_bucket(struct site_copy *copy, const struct site_section *section,
                             const struct site_item *item)
{
    struct site_run *run = copy->run;
    uint64_t id = site_id(item->wanted, "id");
    if (item->wanted != NULL && (id == 0 || strlen(item->name) > META_BUCKET_NAME_BYTES_MAX))
        return site_refuse(run, "its description is malformed");
    struct bucket bucket;
    struct site_link link = {0};
    enum err err = meta_bucket_find(run->io, run->meta, slice_of_text(item->name), &bucket);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    if (err == OK && bucket_is_lost_found(&bucket))
        return site_refuse(run, "the standby's lost-and-found bucket has this name; run `shale "
                                "admin recovery discard` there");
    if (err == OK)
        TRY(site_link_read(run->io, run, &bucket, &link, NULL));
    bool is_same = err == OK && link.id == id && link.state != LINK_DISCARDED;
    if (is_same && needs_new_copy(copy, item)) {
        TRY(reset_settings(run, &bucket, item));
        is_same = false;
        copy->has_other_buckets = true; /* no cut may complete with the former one */
    }
    if (err == OK && !is_same)
        TRY(vacate(copy, &bucket, link, item));
    if (item->wanted == NULL)
        return OK;
    const json_t *own = json_object_get(item->own, "settings");
    json_t *wanted = json_object_get(item->wanted, "settings");
    const char *rules = bucket_setting_of(BUCKET_CONFIG_NOTIFICATION)->site_name;
    if (is_same && json_is_object(wanted) &&
        site_flag(json_object_get(item->wanted, "fixed"), "deleted"))
        site_set(wanted, rules, json_string(site_text(own, rules))); /* the deletion removed them */
    bool differs = is_same && report_permanent(run, item);
    if (is_same)
        TRY(hold_if_access_differs(copy, &bucket, link, own, wanted));
    if (own == NULL || site_settings_differ(own, wanted))
        TRY(site_note_replaced(copy, section, item));
    if (!is_same)
        TRY(create_bucket(run, item, &bucket));
    TRY(site_settings_apply(run, &bucket, wanted));
    TRY(site_link_write(run->io, run, &bucket, LINK_ACTIVE, id));
    if (!site_flag(item->wanted, "linked"))
        TRY(site_call(run, "link",
                      json_pack("{s:s, s:o}", "bucket", item->name, "id", site_id_json(id)), NULL));
    return differs ? ERR_EXISTS : OK;
}

const struct site_section SITE_BUCKETS = {
    .name = "bucket", .read = read_buckets, .apply = apply_bucket};

/* --- at the primary --- */

static enum err add_link(struct site_run *run, const struct bucket *bucket, uint64_t id)
{
    enum err err = site_link_write(run->io, run, bucket, LINK_ACTIVE, id);
    if (err == ERR_LIMIT)
        return site_refuse(run, "it has too many replication targets or rules; remove one");
    return err == ERR_NOT_FOUND ? OK : err;
}

/* ERR_NOT_FOUND: the request means another bucket. */
static enum err link_if_meant(struct site_run *run, const struct bucket *bucket, uint64_t id)
{
    struct site_link link;
    TRY(site_link_read(run->io, run, bucket, &link, NULL));
    if (link.id != id)
        return ERR_NOT_FOUND;
    return link.state == LINK_ABSENT || link.is_awaited ? add_link(run, bucket, id) : OK;
}

static enum err link_deleted(struct site_run *run, const struct deleted_bucket *bucket, void *id)
{
    enum err err = bucket->cut == run->cuts.generation
                       ? link_if_meant(run, &bucket->former, *(uint64_t *)id)
                       : OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

/* If the bucket is gone, the next copy says so. */
enum err site_serve_link(struct site_run *run, const json_t *request, json_t *response)
{
    (void)response;
    uint64_t id = site_id(request, "id");
    struct bucket bucket;
    enum err err =
        meta_bucket_find(run->io, run->meta, slice_of_text(site_text(request, "bucket")), &bucket);
    if (err == OK)
        err = link_if_meant(run, &bucket, id);
    return err == ERR_NOT_FOUND ? site_visit_deleted(run, link_deleted, &id) : err;
}

/* A team's bucket stays the team's, or the users of the default account would get it with its next
 * policy. Its first policy then tells it from one that the team has created here. */
static enum err create_adopted(struct site_run *run, const json_t *request,
                               struct bucket *out_bucket, bool *out_is_adopted)
{
    AUTO_VALUE(bytes) given = {.max = sizeof out_bucket->owner - 1};
    AUTO_VALUE(bytes) policy = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(site_bytes(request, "owner", &given));
    AUTO_STRING text = slice_to_text(bytes_slice(&given));
    struct account_id account = account_of_owner(text);
    const char *owner = account_is_team(&account) ? text : ADOPTED_OWNER;
    struct new_bucket bucket = {.name = slice_of_text(site_text(request, "bucket")),
                                .owner = slice_of_text(owner),
                                .region = slice_of_text(site_text(request, "region")),
                                .configs[BUCKET_CONFIG_POLICY] = site_restricted_policy()};
    enum err err = meta_bucket_create_with(run->io, run->meta, &bucket, out_bucket);
    TRY(err == ERR_EXISTS ? OK : err);
    TRY(snapshot_config_find(run->io, run->meta, out_bucket->id, BUCKET_CONFIG_POLICY, &policy));
    *out_is_adopted =
        strcmp(out_bucket->owner, owner) == 0 &&
        (!account_is_team(&account) || site_policy_is_restricted(bytes_slice(&policy)));
    return OK;
}

enum err site_serve_adopt(struct site_run *run, const json_t *request, json_t *response)
{
    (void)response;
    struct slice name = slice_of_text(site_text(request, "bucket"));
    uint64_t id = site_id(request, "id");
    struct bucket bucket;
    struct site_link link;
    if (id == 0 || !s3_bucket_name_valid(name))
        return site_refuse(run, "the request is malformed");
    if (run->own.is_complete) /* I288 */
        return site_refuse(run,
                           "only the restored standby has it; save its objects, then run `shale "
                           "admin site discard %.*s` there",
                           SLICE_PRINT(name));
    bool is_adopted = false;
    TRY(create_adopted(run, request, &bucket, &is_adopted));
    TRY(site_link_read(run->io, run, &bucket, &link, NULL));
    if (link.state == LINK_ACTIVE && link.id == id)
        return OK;
    if (link.state != LINK_ABSENT || !is_adopted)
        return site_refuse(run, "the primary has another bucket of that name");
    json_auto_t *settings = json_copy(json_object_get(request, "settings"));
    if (json_is_object(settings))
        site_set(settings, "policy", site_bytes_json(site_restricted_policy()));
    TRY(site_settings_apply(run, &bucket, settings));
    log_warn("site: created a bucket that only the standby had; only root can use it until its "
             "policy is replaced bucket=%s",
             bucket.name);
    return add_link(run, &bucket, id);
}
