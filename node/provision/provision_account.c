/* See provision_account.h. Changes of JSON fail only without memory. */
#include "provision_account.h"

#include "base/compare.h"
#include "base/mem.h"
#include "gateway/access_edit.h"
#include "gateway/budget.h"
#include "meta/access_history.h"
#include "meta/bucket_lookup.h"
#include "runtime/deadline.h"
#include "s3/json_fields.h"
#include "s3/statement.h"

#include <inttypes.h>

void step_account_deinit(struct step_account *account)
{
    json_decref(account->stored);
    json_decref(account->planned);
}

enum err step_account_load(struct step_run *run, struct step_account *account)
{
    json_t *declared = run->step->account;
    *account = (struct step_account){.exists = true, .id = DEFAULT_ACCOUNT};
    if (declared == NULL)
        return OK;
    enum err err = account_find(run->io, run->meta, text_slice_of(declared, "name"), &account->id);
    account->exists = err == OK;
    TRY(err == OK              ? account_load(run->io, run->meta, &account->id, &account->stored)
        : err == ERR_NOT_FOUND ? OK
                               : err);
    account->planned = json_pack("{s:i}", "buckets", ACCOUNT_BUCKETS_DEFAULT);
    (void)json_object_update(account->planned, account->stored); /* NULL adds nothing */
    (void)json_object_update(account->planned, declared);
    return OK;
}

/* --- the account itself --- */

static enum err check_creation(struct step_run *run)
{
    struct access_editor editor = access_editor_of(run->io, node_gateway(run->node));
    struct account_id team = {0};
    enum err err = access_require_accounts(&editor);
    TRY(err == ERR_UNSUPPORTED ? provision_conflict(run, mem_format("%s", editor.cause)) : err);
    memcpy(team.name, run->step->name, strlen(run->step->name) + 1);
    for (enum access_kind kind = ACCESS_GROUP; kind <= ACCESS_POLICY; kind++) {
        AUTO_VALUE(account_iterator) all = ACCOUNT_RECORDS(run->meta, &team, kind);
        bool is_taken = account_iterator_next(run->io, &all);
        TRY(all.records.err);
        /* Another host can have applied the file meanwhile. */
        err = is_taken ? account_find(run->io, run->meta, slice_of_text(team.name),
                                      &(struct account_id){0})
                       : OK;
        if (err == ERR_NOT_FOUND)
            return provision_conflict(
                run, mem_format("the %s '%.*s' has its prefix; remove that, or choose another name",
                                access_kind_name(kind), SLICE_PRINT(all.records.name)));
        TRY(err);
    }
    return OK;
}

enum err provision_account_examine(struct step_run *run, enum step_state *out_state)
{
    AUTO_VALUE(step_account) account = {0};
    TRY(step_account_load(run, &account));
    *out_state = account.exists ? STEP_CURRENT : STEP_MISSING;
    if (!account.exists)
        return check_creation(run);
    const char *field;
    json_t *declared;
    json_object_foreach(run->step->fields, field, declared)
    {
        const json_t *stored = json_object_get(account.stored, field);
        if (!json_equal(declared, stored != NULL ? stored : json_null()))
            *out_state = STEP_DIFFERENT;
    }
    return OK;
}

/* --- what belongs to it --- */

enum err provision_account_check_name(struct step_run *run)
{
    struct account_id found = DEFAULT_ACCOUNT;
    if (run->step->account == NULL)
        TRY(account_of_name(run->io, run->meta, slice_of_text(run->step->name), &found));
    if (!account_is_team(&found))
        return OK;
    return provision_conflict(
        run,
        mem_format("'%s' belongs to the account %s, which the file does not list in `accounts`",
                   run->step->name, found.name));
}

enum err provision_account_check_bucket(struct step_run *run, const struct bucket *bucket)
{
    AUTO_VALUE(step_account) account = {0};
    TRY(step_account_load(run, &account));
    if (account.exists && account_owns(&account.id, bucket))
        return OK;
    struct account_id owner = account_of_owner(bucket->owner);
    if (run->step->account == NULL)
        return provision_conflict(run, mem_format("it belongs to the account %s; choose another "
                                                  "name, or declare it with `account: %s`",
                                                  owner.name, owner.name));
    return provision_conflict(
        run, mem_format("it belongs to the account %s, and cannot be moved; choose another name",
                        account_is_team(&owner) ? owner.name : DEFAULT_ACCOUNT_NAME));
}

enum err provision_account_check_allowed(struct step_run *run)
{
    const char *list = text_of(run->step->fields, "list");
    const char *name = text_of(run->step->fields, "name");
    AUTO_VALUE(step_account) account = {0};
    TRY(step_account_load(run, &account));
    if (statement_contains(json_object_get(account.planned, list), name))
        return OK;
    return provision_conflict(run, mem_format("the account %s may not use %s; add that to its %s",
                                              text_of(account.planned, "name"), name, list));
}

/* --- room for the buckets --- */

/* What the plan does to the buckets of one account. */
struct demand {
    uint32_t new_buckets;
    uint64_t added_bytes, freed_bytes;
    bool removes_quota;
};

/* `bytes` is its declared quota, or null. */
static enum err add_demand(struct step_run *run, const char *name, const json_t *bytes,
                           struct demand *demand)
{
    SCOPED_DETACHED_TIMEOUT(run->io, PROVISION_STEP_TIMEOUT_NS);
    struct bucket bucket;
    struct bucket_report report = {0};
    uint64_t wanted = (uint64_t)json_integer_value(bytes);
    enum err err = meta_bucket_find(run->io, run->meta, slice_of_text(name), &bucket);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    demand->new_buckets += err != OK;
    demand->removes_quota |= json_is_integer(bytes) && wanted == 0;
    if (err == OK && wanted == 0)
        return OK;
    if (err == OK)
        TRY(meta_bucket_usage_find(run->io, run->meta, &bucket, &report));
    uint64_t used = bucket_usage_total_bytes(&report.usage);
    uint64_t before = MAX(report.quota.bytes, used);
    uint64_t after = MAX(MAX(wanted, used), UINT64_C(1)); /* a share can be that small */
    /* The limit keeps the sum of any number of quotas from overflowing. */
    demand->added_bytes = MIN(demand->added_bytes + after - MIN(after, before), UINT64_MAX / 4);
    demand->freed_bytes += before - MIN(after, before);
    return OK;
}

/* `quotas` maps the declared buckets to what add_demand takes. */
static enum err check_room(struct step_run *run, json_t *quotas)
{
    AUTO_VALUE(step_account) account = {0};
    struct demand demand = {0};
    struct budget_use use = {0};
    const char *name;
    json_t *bytes;
    json_object_foreach(quotas, name, bytes)
    {
        TRY(add_demand(run, name, bytes, &demand));
    }
    SCOPED_DETACHED_TIMEOUT(run->io, PROVISION_STEP_TIMEOUT_NS);
    TRY(step_account_load(run, &account));
    uint64_t total = number_of(account.planned, "quota");
    uint64_t count = number_of(account.planned, "buckets");
    if (total != 0 && demand.removes_quota)
        return provision_conflict(
            run, mem_format("it has a quota, so none of its buckets can have `quota: none`"));
    if (demand.added_bytes == 0)
        return OK;
    if (account.exists)
        TRY(budget_measure(run->io, run->meta, &account.id, &use));
    if (demand.new_buckets > 0 && use.buckets + demand.new_buckets > count)
        return provision_conflict(run, mem_format("it would have %u buckets, and may have %" PRIu64
                                                  "; raise its `buckets`",
                                                  use.buckets + demand.new_buckets, count));
    uint64_t needed =
        use.charged_bytes - MIN(use.charged_bytes, demand.freed_bytes) + demand.added_bytes;
    if (total == 0 || needed <= total)
        return OK;
    return provision_conflict(run, mem_format("its buckets would exceed its quota by %" PRIu64
                                              " bytes; raise that, or lower theirs",
                                              needed - total));
}

/* Maps each account that has declared buckets to what check_room takes. */
static json_t *declared_quotas(const struct provision_plan *plan)
{
    json_t *accounts = json_object();
    for (uint32_t i = 0; i < plan->step_count; i++) {
        const struct provision_step *step = &plan->steps[i];
        const char *account = text_or(step->account, "name", NULL);
        if (account == NULL || (step->kind != STEP_BUCKET && step->kind != STEP_BUCKET_QUOTA))
            continue;
        json_t *bytes = json_object_get(step->fields, "bytes");
        (void)json_object_update_missing_new(accounts, json_pack("{s:{}}", account));
        (void)json_object_set(json_object_get(accounts, account), step->name,
                              bytes != NULL ? bytes : json_null());
    }
    return accounts;
}

enum err provision_accounts_check_room(struct io *io, struct node *node,
                                       const struct provision_plan *plan, char **out_error)
{
    json_auto_t *accounts = declared_quotas(plan);
    for (uint32_t i = 0; i < plan->step_count; i++) {
        const struct provision_step *step = &plan->steps[i];
        json_t *quotas = step->kind == STEP_ACCOUNT ? json_object_get(accounts, step->name) : NULL;
        struct step_run run = {
            .io = io, .node = node, .meta = node_meta_client(node), .step = step};
        enum err err = quotas != NULL ? check_room(&run, quotas) : OK;
        if (err != OK) {
            *out_error = provision_step_error(&run, err);
            return provision_classify(err);
        }
    }
    return OK;
}
