/* See site_waiting.h. */
#include "site_waiting.h"

#include "base/encode.h"
#include "base/log.h"
#include "gateway/account.h"
#include "meta/features.h"
#include "site_closed_buckets.h"
#include "site_generations.h"
#include "site_removal.h"
#include "snapshot_status.h"

enum { LISTED_MAX = 1000 };

/* --- all histories --- */

/* `record` is the stored form of `history`. */
typedef enum err history_fn(struct site_run *run, const struct access_record *record,
                            struct access_history *history, void *context);

static enum err visit_histories(struct site_run *run, history_fn *visit, void *context)
{
    AUTO_VALUE(bytes) after = {.max = META_ACCESS_NAME_BYTES_MAX};
    for (bool has_more = true; has_more;) {
        AUTO(access_page) page = NULL;
        TRY(meta_access_list(run->io, run->meta, ACCESS_HISTORY, bytes_slice(&after), &page));
        for (uint32_t i = 0; i < page->count; i++) {
            struct access_history history = {0};
            TRY(access_history_decode(page->records[i].value, &history));
            TRY(visit(run, &page->records[i], &history, context));
        }
        has_more = page->truncated;
        bytes_clear(&after);
        if (has_more)
            bytes_append(&after, page->records[page->count - 1].name);
    }
    return OK;
}

/* ERR_PRECONDITION: it is no longer `stored`. */
static enum err store(struct io *io, struct site_run *run, struct slice stored,
                      struct access_history *history)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    struct history_name name = access_history_name(history->kind, slice_of_text(history->name));
    history->changed_ms = io_wall_ms(io);
    access_history_encode(history, &value);
    return meta_access_replace(io, run->meta, ACCESS_HISTORY, slice_of_text(name.text), stored,
                               bytes_slice(&value));
}

/* The values that are in force under `horizon` now last until `until`. */
static enum err prolong(struct site_run *run, const struct access_record *record,
                        struct access_history *history, uint64_t horizon, uint64_t until)
{
    bool has_changed = false;
    for (struct former_value *one = history->of; one < history->of + history->count; one++) {
        has_changed |= one->until >= horizon && one->until != until;
        one->until = one->until >= horizon ? until : one->until;
    }
    return has_changed ? store(run->io, run, record->value, history) : OK;
}

static bool has_in_force(const struct access_history *history, uint64_t horizon, bool only_unknown)
{
    for (const struct former_value *one = history->of; one < history->of + history->count; one++) {
        if (one->until >= horizon && (one->is_unknown || !only_unknown))
            return true;
    }
    return false;
}

/* Removing a policy, a group or the record of the default account can grant something, but removing
 * one of the others cannot. The record of an account's number never does. */
static enum err find_gone(struct site_run *run, const struct access_history *history,
                          bool *out_is_gone)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    struct slice name = slice_of_text(history->name);
    enum err err = OK;
    if (history->kind == ACCESS_OF_BUCKET)
        err = meta_bucket_find(run->io, run->meta, name, &(struct bucket){0});
    else if (history->kind == ACCESS_USER || history->kind == ACCESS_KEY)
        err = meta_access_find(run->io, run->meta, history->kind, name, &value);
    else if (history->kind == ACCESS_ACCOUNT && !slice_equal_text(name, DEFAULT_ACCOUNT_NAME))
        err = account_find(run->io, run->meta, name, &(struct account_id){0});
    *out_is_gone = err == ERR_NOT_FOUND;
    return *out_is_gone ? OK : err;
}

/* --- holding --- */

static enum err hold(struct site_run *run, const struct access_record *record,
                     struct access_history *history, void *horizon)
{
    return prolong(run, record, history, *(uint64_t *)horizon, HORIZON_HELD);
}

enum err site_hold_since(struct site_run *run, uint64_t horizon)
{
    return visit_histories(run, hold, &horizon);
}

static bool tests_tags(struct slice policy)
{
    static const char key[] = "ExistingObjectTag";
    for (size_t at = 0; at + strlen(key) <= policy.bytes; at++) {
        if (strncasecmp((const char *)policy.data + at, key, strlen(key)) == 0)
            return true;
    }
    return false;
}

static enum err find_tag_tests(struct io *io, struct site_run *run, enum access_kind kind,
                               bool *has_any)
{
    AUTO_VALUE(bytes) after = {.max = META_ACCESS_NAME_BYTES_MAX};
    for (bool has_more = true; has_more && !*has_any;) {
        AUTO(access_page) page = NULL;
        TRY(meta_access_list(io, run->meta, kind, bytes_slice(&after), &page));
        for (uint32_t i = 0; i < page->count; i++)
            *has_any |= tests_tags(page->records[i].value);
        has_more = page->truncated;
        bytes_clear(&after);
        if (has_more)
            bytes_append(&after, page->records[page->count - 1].name);
    }
    return OK;
}

enum err site_access_changed_after(struct io *io, struct site_run *run, const struct bucket *bucket,
                                   uint64_t version, bool *out_has_changed)
{
    AUTO_VALUE(bytes) changed = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, run->meta, SETTING_SITE_ACCESS, bucket->id, &changed);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    *out_has_changed = changed.bytes == sizeof(uint64_t) && load_u64(changed.data) > version;
    return OK;
}

/* The other site never had the state that begins a role, so its history does not lead there. */
static bool has_history_since(struct io *io, const struct site_run *run,
                              const struct recovery_point *point)
{
    return point->horizon != 0 && !point->begins_role && point->time_ms >= run->record.paired_ms &&
           point->time_ms + HISTORY_KEEP_MS > io_wall_ms(io);
}

enum err site_find_unknown(struct io *io, struct site_run *run, const struct bucket *bucket,
                           const struct recovery_point *point, bool undoes_tags,
                           bool *out_is_unknown)
{
    AUTO_VALUE(bytes) policy = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    *out_is_unknown = false;
    if (!has_history_since(io, run, point))
        TRY(site_access_changed_after(io, run, bucket, point->version, out_is_unknown));
    if (!undoes_tags)
        return OK;
    TRY(snapshot_config_find(io, run->meta, bucket->id, BUCKET_CONFIG_POLICY, &policy));
    *out_is_unknown |= tests_tags(bytes_slice(&policy));
    /* Users and groups have inline policies, and an account has its ceiling. */
    for (enum access_kind kind = ACCESS_USER; kind <= ACCESS_KEY; kind++)
        TRY(find_tag_tests(io, run, kind, out_is_unknown));
    uint32_t level = 0;
    TRY(meta_feature_level(io, run->meta, &level));
    return level_has(level, FEATURE_ACCOUNTS)
               ? find_tag_tests(io, run, ACCESS_ACCOUNT, out_is_unknown)
               : OK;
}

enum err site_hold_unknown(struct io *io, struct site_run *run, const struct bucket *bucket)
{
    AUTO_VALUE(access_history) history = {.kind = ACCESS_OF_BUCKET};
    struct discarded_bucket discarded;
    TRY(site_discarded_find(io, run, bucket, &discarded));
    const char *name = discarded.time_ms != 0 ? discarded.name : bucket->name;
    memcpy(history.name, name, strlen(name));
    TRY(meta_history_find(io, run->meta, ACCESS_OF_BUCKET, slice_of_text(name), 0, &history));
    if (has_in_force(&history, HORIZON_HELD, true))
        return OK;
    history.of[history.count++] = (struct former_value){
        {.generation = run->cuts.generation}, HORIZON_HELD, .is_unknown = true};
    log_warn("site: a bucket admits only root until `shale admin site review` bucket=%s", name);
    return store(io, run, bytes_slice(&history.stored), &history);
}

/* --- listing --- */

struct waiting_list waiting_list_in(json_t *object)
{
    struct waiting_list list = {json_array(), json_array()};
    site_set(object, "waiting", list.waiting);
    site_set(object, "restricted", list.restricted);
    return list;
}

const char *waiting_bucket_at(struct waiting_list list, size_t index)
{
    const json_t *item = json_array_get(list.waiting, index);
    return strcmp(site_text(item, "kind"), access_kind_name(ACCESS_OF_BUCKET)) == 0
               ? site_text(item, "name")
               : NULL;
}

struct listing {
    struct waiting_list list;
    uint64_t horizon;
    bool has_buckets;
};

static void add(struct waiting_list list, const struct access_history *history, uint64_t horizon)
{
    bool is_unknown = has_in_force(history, horizon, true);
    json_t *item =
        json_pack("{s:o}", "name", site_message_json(history->name, sizeof history->name));
    bool is_restricted = is_unknown && history->kind == ACCESS_OF_BUCKET;
    if (!is_restricted)
        site_set(item, "kind", json_string(access_kind_name(history->kind)));
    if (!is_restricted && is_unknown)
        site_set(item, "allows_nothing", json_true());
    (void)json_array_append_new(is_restricted ? list.restricted : list.waiting,
                                item); /* only memory can fail */
}

static enum err list_history(struct site_run *run, const struct access_record *record,
                             struct access_history *history, void *context)
{
    (void)record;
    const struct listing *listing = context;
    bool is_gone = false;
    if (!has_in_force(history, listing->horizon, false) ||
        (history->kind == ACCESS_OF_BUCKET ? !listing->has_buckets
                                           : json_array_size(listing->list.waiting) >= LISTED_MAX))
        return OK;
    TRY(find_gone(run, history, &is_gone));
    if (!is_gone)
        add(listing->list, history, listing->horizon);
    return OK;
}

enum err site_preview_waiting(struct site_run *run, const struct recovery_point *point,
                              struct waiting_list list)
{
    struct access_horizon horizon = {.generation = site_horizon_of(point)};
    if (point->generation == 0)
        TRY(meta_horizon_find(run->io, run->meta, &horizon));
    struct listing listing = {list, horizon.generation, .has_buckets = point->generation == 0};
    return horizon.generation != HORIZON_NONE ? visit_histories(run, list_history, &listing) : OK;
}

enum err site_preview_bucket(struct io *io, struct site_run *run, const char *name,
                             uint64_t horizon, bool is_unknown, struct waiting_list list)
{
    AUTO_VALUE(access_history) history = {.kind = ACCESS_OF_BUCKET};
    memcpy(history.name, name, strlen(name));
    TRY(meta_history_find(io, run->meta, ACCESS_OF_BUCKET, slice_of_text(name), horizon, &history));
    if (is_unknown)
        history.of[history.count++] = (struct former_value){.until = horizon, .is_unknown = true};
    if (history.count > 0)
        add(list, &history, horizon);
    return OK;
}

enum err site_report_waiting(struct site_run *run, struct waiting_list list)
{
    struct access_horizon stored;
    TRY(meta_horizon_find(run->io, run->meta, &stored));
    if (stored.generation != HORIZON_NONE)
        TRY(visit_histories(run, list_history, &(struct listing){list, stored.generation, true}));
    if (stored.generation < HORIZON_HELD) /* at a standby, the next point ends the wait */
        return OK;
    if (run->cuts.has_exposed && !run->cuts.is_standby)
        TRY(site_list_closed(run, list));
    for (size_t i = 0; i < json_array_size(list.restricted); i++) {
        const char *name = site_text(json_array_get(list.restricted, i), "name");
        site_problem(run,
                     "bucket %s admits only root, because its objects have returned to a time with "
                     "other access settings or tags; check its policy, then run `shale admin site "
                     "review %s`",
                     name, name);
    }
    size_t bucket_count = 0;
    for (size_t i = 0; i < json_array_size(list.waiting); i++) {
        const char *name = waiting_bucket_at(list, i);
        bucket_count += name != NULL;
        if (name != NULL)
            site_problem(run,
                         "bucket %s has changed since the recovery point, and grants nothing new; "
                         "check it, then run `shale admin site review %s`",
                         name, name);
    }
    if (bucket_count < json_array_size(list.waiting))
        site_problem(run, "each user, group, policy and key that has changed since the recovery "
                          "point grants nothing new; check those that `shale admin site review "
                          "--dry-run` lists, then run it without that flag");
    return OK;
}

/* --- releasing --- */

struct releasing {
    struct waiting_choice choice;
    bool has_chosen, has_others;
};

static enum err release(struct site_run *run, const struct access_record *record,
                        struct access_history *history, void *context)
{
    struct releasing *releasing = context;
    const struct waiting_choice *choice = &releasing->choice;
    bool is_chosen = choice->users, is_gone = false;
    if (!has_in_force(history, HORIZON_HELD, false))
        return OK;
    if (history->kind == ACCESS_OF_BUCKET)
        is_chosen = choice->buckets ||
                    (choice->bucket != NULL && strcmp(choice->bucket, history->name) == 0);
    TRY(find_gone(run, history, &is_gone));
    releasing->has_chosen |= is_chosen && !is_gone;
    releasing->has_others |= !is_chosen && !is_gone;
    return (is_chosen || is_gone) && !choice->is_dry_run
               ? prolong(run, record, history, HORIZON_HELD, run->cuts.generation)
               : OK;
}

enum err site_release(struct site_run *run, struct waiting_choice choice, bool *has_any)
{
    struct releasing releasing = {.choice = choice};
    TRY(visit_histories(run, release, &releasing));
    if (has_any != NULL)
        *has_any |= releasing.has_chosen;
    if (choice.is_dry_run || site_role(&run->record) == SITE_STANDBY)
        return OK;
    gateway_forget_access(run->site->options.gateway);
    return site_horizon_set(run, releasing.has_others ? HORIZON_HELD : HORIZON_NONE);
}

enum err site_tidy_held(struct site_run *run)
{
    return site_role(&run->record) == SITE_STANDBY
               ? OK
               : site_release(run, (struct waiting_choice){0}, NULL);
}

static enum err forget(struct site_run *run, const struct access_record *record,
                       struct access_history *history, void *time_ms)
{
    if (has_in_force(history, HORIZON_HELD, false) ||
        history->changed_ms + HISTORY_KEEP_MS >= *(uint64_t *)time_ms)
        return OK;
    return meta_access_replace(run->io, run->meta, ACCESS_HISTORY, record->name, record->value,
                               slice_of(NULL, 0));
}

enum err site_forget_history(struct site_run *run, uint64_t time_ms)
{
    TRY(visit_histories(run, forget, &time_ms));
    return site_must_enter(run) || !run->record.is_settled ? OK : site_tidy_held(run);
}
