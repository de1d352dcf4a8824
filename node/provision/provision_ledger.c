/* See provision_ledger.h. Changes of JSON fail only without memory.
 *
 * The record of a grant has its kind, name, lists, user and account, and also:
 * "file"   the digest of the file's name; empty for the hosts' file
 * "id"     of the user, once it exists
 * "owns"   the user or key works only while a file declares it
 * "listed" the file declares the user or key
 * "state"  "disabling", and then "disabled", once it has left the file. Without a state, only
 *          somebody else can have disabled it, and it is never enabled here. */
#include "provision_ledger.h"

#include "base/array.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/iterators.h"
#include "policy_terms.h"
#include "provision_withdraw.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "s3/json_fields.h"
#include "s3/policy_dialect.h"
#include "s3/statement.h"

#include <inttypes.h>

#define GRANT_PREFIX "provision/grant/"
#define GRANT_TIMEOUT_NS (10 * IO_NS_PER_S)

struct ledger_run {
    struct io *io;
    struct node *node;
    struct provision_ledger *ledger;
    struct withdrawal withdrawal;
    const json_t *skipped;
    json_t *subjects; /* these two are filled by note_grant */
    json_t *others;   /* maps a holder_key to what other files have recorded */
    const char *kind; /* the only one to visit, or NULL */
    bool is_current;  /* false: another version of the file is in force */
};

static struct ledger_run run_of(struct io *io, struct node *node, struct provision_ledger *ledger,
                                bool is_preview)
{
    struct withdrawal withdrawal = {access_editor_of(io, node_gateway(node)), node,
                                    .is_preview = is_preview};
    return (struct ledger_run){io, node, ledger, withdrawal, .is_current = true};
}

void provision_ledger_init(struct provision_ledger *ledger, const struct provision_plan *plan)
{
    if (plan->path == NULL || ledger->declared != NULL)
        return;
    const char *slash = strrchr(plan->path, '/');
    *ledger = (struct provision_ledger){
        .declared = plan_grants(plan),
        .file = short_digest_of(slice_of_text(slash != NULL ? slash + 1 : plan->path)),
        .version = plan_access_digest(plan),
        .occasion = plan->is_start ? VERSION_STARTED : VERSION_APPLIED,
        .spares_presets = plan->spares_presets,
    };
}

void provision_ledger_deinit(struct provision_ledger *ledger)
{
    json_decref(ledger->declared);
    mem_free(ledger->cause);
    *ledger = (struct provision_ledger){0};
}

static enum err save(struct ledger_run *run, struct provision_record *record)
{
    return run->withdrawal.is_preview ? OK : provision_record_save(run->io, run->node, record);
}

/* Also forgets a grant that has nothing left to withdraw. */
static enum err save_grant(struct ledger_run *run, struct provision_record *record)
{
    bool is_needed = flag_of(record->value, "owns") || flag_of(record->value, "listed");
    for (const char *const *list = GRANT_LISTS; *list != NULL; list++) {
        if (json_array_size(json_object_get(record->value, *list)) == 0)
            (void)json_object_del(record->value, *list);
        else
            is_needed = true;
    }
    if (!is_needed)
        (void)json_object_clear(record->value);
    return save(run, record);
}

typedef enum err grant_fn(struct ledger_run *run, struct provision_record *record);

/* Grants of different subjects, which are visited at the same time. */
struct visits {
    grant_fn *visit;
    json_t *subjects; /* as its keys */
    uint32_t count;
    struct grant_visit {
        struct ledger_run run; /* a copy, with changes of its own */
        struct provision_record record;
        enum err err;
    } of[PROVISION_AT_ONCE];
    enum err refusal; /* the last failure that does not pass */
};

static enum err visit_one(struct io *io, uint32_t index, void *context)
{
    SCOPED_DETACHED_TIMEOUT(io, GRANT_TIMEOUT_NS);
    struct visits *visits = context;
    struct grant_visit *one = &visits->of[index];
    one->err = visits->visit(&one->run, &one->record);
    return one->err == OK || provision_classify(one->err) == ERR_INVALID ? OK : one->err;
}

/* Make the visits, and take over their results in order. */
static enum err make_visits(struct ledger_run *run, struct visits *visits)
{
    enum err err = fan_out_try(run->io, visits->count, PROVISION_AT_ONCE, visit_one, visits);
    for (uint32_t i = 0; i < visits->count; i++) {
        struct grant_visit *one = &visits->of[i];
        AUTO_VALUE(provision_record) record = one->record;
        json_auto_t *changes = one->run.withdrawal.changes;
        (void)json_array_extend(run->withdrawal.changes, changes); /* it can be NULL */
        run->is_current &= one->run.is_current;
        if (one->err == OK)
            continue;
        const char *cause = one->run.withdrawal.editor.cause;
        AUTO_STRING subject = grant_subject(record.value);
        mem_free(run->ledger->cause);
        run->ledger->cause =
            mem_format("%s: %s", subject, cause[0] != '\0' ? cause : err_text(one->err));
        visits->refusal = one->err;
    }
    visits->count = 0;
    (void)json_object_clear(visits->subjects);
    return err;
}

static enum err add_visit(struct ledger_run *run, struct visits *visits, struct slice name,
                          struct slice stored)
{
    AUTO_VALUE(provision_record) record = {0};
    provision_record_init(&record, name, stored);
    if (run->kind != NULL && !grant_is(record.value, run->kind))
        return OK;
    AUTO_STRING subject = grant_subject(record.value);
    if (visits->count == PROVISION_AT_ONCE || json_object_get(visits->subjects, subject) != NULL)
        TRY(make_visits(run, visits));
    (void)json_object_set_new_nocheck(visits->subjects, subject, json_true());
    struct grant_visit *one = &visits->of[visits->count++];
    *one = (struct grant_visit){.run = *run, .record = record};
    one->run.withdrawal.changes = json_array();
    record = (struct provision_record){0};
    return OK;
}

static enum err visit_grants(struct ledger_run *run, grant_fn *visit)
{
    AUTO_VALUE(access_iterator)
    records = {.client = node_meta_client(run->node),
               .kind = ACCESS_TENANCY,
               .after = SLICE_LITERAL(GRANT_PREFIX)};
    json_auto_t *subjects = json_object();
    AUTO_FREE struct visits *visits = mem_new(struct visits);
    visits->visit = visit;
    visits->subjects = subjects;
    while (
        WITH_DETACHED_TIMEOUT(run->io, GRANT_TIMEOUT_NS, access_iterator_next(run->io, &records)) &&
        slice_starts_with(records.name, SLICE_LITERAL(GRANT_PREFIX)))
        TRY(add_visit(run, visits, records.name, records.value));
    TRY(make_visits(run, visits));
    return records.err != OK ? records.err : visits->refusal;
}

/* --- recording --- */

static void add_entries(json_t *record, const char *list, const json_t *entries)
{
    if (json_object_get(record, list) == NULL)
        (void)json_object_set_new(record, list, json_array());
    for (size_t i = 0; i < json_array_size(entries); i++)
        statement_add(json_object_get(record, list), statement_text(entries, i));
}

static bool is_own_record(const struct provision_ledger *ledger, const json_t *record)
{
    const char *file = text_of(record, "file");
    return strcmp(file, ledger->file.text) == 0 || (ledger->is_of_hosts && file[0] == '\0');
}

/* Unlike the subject, it differs between namesakes. */
static char *holder_key(const json_t *record)
{
    AUTO_STRING subject = grant_subject(record);
    return mem_format("%s %s %s %" PRIu64, subject, text_of(record, "user"),
                      text_of(record, "account"), number_of(record, "id"));
}

/* The union of other files' lists, "owns" and "listed" for the same holder, or NULL. */
static json_t *find_others(const struct ledger_run *run, const json_t *record)
{
    AUTO_STRING key = holder_key(record);
    return json_object_get(run->others, key);
}

static enum err note_grant(struct ledger_run *run, struct provision_record *record)
{
    const json_t *value = record->value;
    AUTO_STRING subject = grant_subject(value);
    AUTO_STRING key = holder_key(value);
    (void)json_object_set_new(run->subjects, subject, json_true()); /* it can be NULL */
    if (is_own_record(run->ledger, value))
        return OK;
    (void)json_object_update_missing_new(run->others, json_pack("{s:{}}", key));
    json_t *others = find_others(run, value);
    for (const char *const *list = GRANT_LISTS; *list != NULL; list++)
        add_entries(others, *list, json_object_get(value, *list));
    if (flag_of(value, "owns"))
        (void)json_object_set_new(others, "owns", json_true());
    if (flag_of(value, "listed"))
        (void)json_object_set_new(others, "listed", json_true());
    return OK;
}

/* Earlier releases have recorded nothing, but the exact text of a predefined policy shows that a
 * file has stored it. */
static enum err adopt_preset(struct ledger_run *run, json_t *record)
{
    struct meta_client *meta = node_meta_client(run->node);
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct bucket bucket;
    enum err err = meta_bucket_find(run->io, meta, text_slice_of(record, "name"), &bucket);
    if (err == OK)
        err = meta_bucket_config_find(run->io, meta, bucket.id, BUCKET_CONFIG_POLICY, &stored);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    s3_policy_unmark(&stored);
    json_auto_t *entries = policy_terms_of(bytes_slice(&stored));
    if (plan_is_anonymous_policy(bytes_slice(&stored), bucket.name))
        add_entries(record, "statements", entries);
    return OK;
}

/* The file owns a user that it creates. */
static enum err identify_user(struct ledger_run *run, json_t *record, const json_t *grant)
{
    struct holder user;
    TRY(withdrawal_find_holder(&run->withdrawal, grant, &user));
    if (number_of(record, "id") != 0 && number_of(record, "id") != user.id)
        (void)json_object_clear(record);
    if (user.exists)
        (void)json_object_set_new(record, "id", json_integer((json_int_t)user.id));
    else
        (void)json_object_set_new(record, "owns", json_true());
    return OK;
}

/* `adopts`: an earlier release may have applied the file. */
static enum err record_grant(struct ledger_run *run, const char *subject, const json_t *grant,
                             bool adopts)
{
    SCOPED_DETACHED_TIMEOUT(run->io, GRANT_TIMEOUT_NS);
    const char *file = run->ledger->is_of_hosts ? "" : run->ledger->file.text;
    const char *account = text_of(grant, "account");
    AUTO_STRING key =
        mem_format("%s %s%s%s", file, subject, account[0] != '\0' ? " " : "", account);
    AUTO_STRING name = mem_format(GRANT_PREFIX "%s", short_digest_of(slice_of_text(key)).text);
    AUTO_VALUE(provision_record) record = {0};
    TRY(provision_record_load(run->io, run->node, name, &record));
    json_t *value = record.value;
    if (strcmp(text_of(value, "user"), text_of(grant, "user")) != 0)
        (void)json_object_clear(value);
    if (grant_is(grant, "user"))
        TRY(identify_user(run, value, grant));
    (void)json_object_update_new(
        value, json_pack("{s:s, s:s, s:s, s:s*, s:s*}", "file", file, "kind",
                         text_of(grant, "kind"), "name", text_of(grant, "name"), "user",
                         text_or(grant, "user", NULL), "account", text_or(grant, "account", NULL)));
    if (grant_is(grant, "key") || grant_is(grant, "user"))
        (void)json_object_set_new(value, "listed", json_true());
    if (grant_is(grant, "key") || (adopts && flag_of(grant, "has_keys")) ||
        flag_of(find_others(run, value), "owns"))
        (void)json_object_set_new(value, "owns", json_true());
    if (adopts && grant_is(grant, "bucket") && !run->ledger->spares_presets)
        TRY(adopt_preset(run, value));
    for (const char *const *list = GRANT_LISTS; *list != NULL; list++)
        add_entries(value, *list, json_object_get(grant, *list));
    return save_grant(run, &record);
}

struct recording {
    const struct ledger_run *run;
    void *next; /* an iterator over the declared grants */
    bool adopts;
};

static enum err record_next(struct io *io, uint32_t index, void *context)
{
    (void)io, (void)index;
    struct recording *recording = context;
    struct ledger_run run = *recording->run;
    void *at = recording->next;
    const char *subject = json_object_iter_key(at);
    recording->next = json_object_iter_next(run.ledger->declared, at);
    return record_grant(&run, subject, json_object_iter_value(at),
                        recording->adopts && json_object_get(run.subjects, subject) == NULL);
}

static enum err record_grants(struct ledger_run *run, bool adopts)
{
    json_auto_t *recorded = json_object();
    json_auto_t *others = json_object();
    json_t *declared = run->ledger->declared;
    struct recording recording = {run, json_object_iter(declared), adopts};
    run->subjects = recorded;
    run->others = others;
    TRY(visit_grants(run, note_grant));
    return fan_out_try(run->io, (uint32_t)json_object_size(declared), PROVISION_AT_ONCE,
                       record_next, &recording);
}

static enum err finish_adoption(struct ledger_run *run)
{
    SCOPED_DETACHED_TIMEOUT(run->io, GRANT_TIMEOUT_NS);
    AUTO_VALUE(provision_record) state = {0};
    TRY(provision_record_load(run->io, run->node, PROVISION_FILE_RECORD, &state));
    (void)json_object_set_new(state.value, "adopted", json_true());
    return save(run, &state);
}

enum err provision_ledger_open(struct io *io, struct node *node, struct provision_ledger *ledger,
                               bool is_preview)
{
    SCOPED_DETACHED_TIMEOUT(io, GRANT_TIMEOUT_NS);
    AUTO_VALUE(provision_record) state = {0};
    ledger->is_open = false;
    if (ledger->declared == NULL)
        return OK;
    struct ledger_run run = run_of(io, node, ledger, is_preview);
    TRY(provision_record_load(io, node, PROVISION_FILE_RECORD, &state));
    bool is_start = ledger->occasion != VERSION_APPLIED;
    ledger->is_of_hosts = is_start || strcmp(text_of(state.value, "file"), ledger->file.text) == 0;
    if (ledger->is_of_hosts && !is_preview) {
        TRY(provision_version_offer(io, node, ledger->file.text, ledger->version.text,
                                    ledger->occasion));
        TRY(provision_version_is_current(io, node, ledger->version.text, &run.is_current));
    }
    bool adopts = is_start && run.is_current && !flag_of(state.value, "adopted");
    if (!is_preview && run.is_current)
        TRY(record_grants(&run, adopts));
    if (adopts)
        TRY(finish_adoption(&run));
    ledger->is_open = true;
    return OK;
}

/* The version is read after the step's value. A host that has withdrawn that value had put its own
 * version in force before, so this cannot miss it. */
enum err provision_ledger_check(struct step_run *run, const struct provision_ledger *ledger)
{
    bool is_current = true;
    if (ledger->is_open && ledger->occasion == VERSION_STARTED && step_decides_access(run->step))
        TRY(provision_version_is_current(run->io, run->node, ledger->version.text, &is_current));
    if (is_current)
        return OK;
    mem_free(run->cause);
    run->cause = mem_format("a later version of this file is in force; update the file, or return "
                            "to it with `shale admin provision apply`");
    return ERR_INVALID;
}

/* --- withdrawing --- */

/* NULL if the file does not declare what the record is about. */
static const json_t *find_declared(const struct ledger_run *run, const json_t *record)
{
    AUTO_STRING subject = grant_subject(record);
    const json_t *grant = json_object_get(run->ledger->declared, subject);
    bool is_same = strcmp(text_of(grant, "user"), text_of(record, "user")) == 0 &&
                   strcmp(text_of(grant, "account"), text_of(record, "account")) == 0;
    return is_same ? grant : NULL;
}

/* The operator expects the access to end, and must learn why it does not. */
static void report_kept(struct ledger_run *run, const json_t *record, const char *what)
{
    AUTO_STRING subject = grant_subject(record);
    (void)json_array_append_new(run->withdrawal.changes,
                                json_sprintf("keep %s: another file declares %s", subject, what));
}

static enum err disable(struct ledger_run *run, struct provision_record *record)
{
    const json_t *others = find_others(run, record->value);
    const char *state = text_of(record->value, "state");
    bool was_disabled = strcmp(state, "disabled") == 0;
    struct holder holder;
    TRY(withdrawal_find_holder(&run->withdrawal, record->value, &holder));
    bool is_shared = holder.exists && !holder.is_disabled && flag_of(others, "listed");
    if (is_shared && state[0] == '\0')
        report_kept(run, record->value, "it");
    /* Whoever has declared, removed, disabled or enabled it has thereby taken it over. */
    if (is_shared || !holder.exists || (holder.is_disabled ? state[0] == '\0' : was_disabled)) {
        (void)json_object_del(record->value, "owns");
        (void)json_object_del(record->value, "state");
        return OK;
    }
    if (!holder.is_disabled) {
        (void)json_object_set_new(record->value, "state", json_string("disabling"));
        TRY(save(run, record));
        TRY(withdrawal_set_disabled(&run->withdrawal, record->value, true));
    }
    (void)json_object_set_new(record->value, "state", json_string("disabled"));
    return OK;
}

static enum err enable(struct ledger_run *run, json_t *record, const json_t *grant)
{
    struct holder holder;
    if (!run->is_current || json_object_get(run->skipped, text_of(grant, "item")) != NULL)
        return OK;
    TRY(withdrawal_find_holder(&run->withdrawal, record, &holder));
    if (holder.is_disabled && json_object_get(grant, "disabled") == NULL)
        TRY(withdrawal_set_disabled(&run->withdrawal, record, false));
    (void)json_object_del(record, "state");
    return OK;
}

/* The entries of a list for what `others` does not grant too. */
static json_t *subtract_entries(const char *list, const json_t *entries, const json_t *others)
{
    if (strcmp(list, "statements") == 0)
        return policy_terms_subtract(entries, others);
    json_t *left = json_array();
    for (size_t i = 0; i < json_array_size(entries); i++) {
        if (!statement_contains(others, statement_text(entries, i)))
            statement_add(left, statement_text(entries, i));
    }
    return left;
}

static enum err trim_list(struct ledger_run *run, json_t *record, const char *list,
                          const json_t *grant)
{
    const json_t *declared = json_object_get(grant, list);
    bool is_skipped = json_object_get(run->skipped, text_of(grant, "item")) != NULL;
    const json_t *recorded = json_object_get(record, list);
    json_auto_t *kept = json_array();
    json_auto_t *dropped = json_array();
    for (size_t i = 0; i < json_array_size(recorded); i++) {
        const char *entry = statement_text(recorded, i);
        struct policy_effects effects = {0};
        if (is_skipped) /* a misspelled name must not end a Deny */
            TRY(withdrawal_find_effects(&run->withdrawal, record, list, entry, &effects));
        statement_add(statement_contains(declared, entry) || effects.denies ? kept : dropped,
                      entry);
    }
    json_auto_t *undeclared = subtract_entries(list, dropped, declared);
    json_auto_t *unshared =
        subtract_entries(list, undeclared, json_object_get(find_others(run, record), list));
    /* A step replaces a declared list, which a preview has reported but not done. */
    if (declared == NULL || !run->withdrawal.is_preview)
        TRY(withdrawal_remove(&run->withdrawal, record, list, unshared));
    if (declared == NULL && !json_equal(undeclared, unshared))
        report_kept(run, record, list);
    (void)json_object_set(record, list, kept);
    return OK;
}

/* Whether this file may withdraw the grant. The version is read after the record, which a later
 * version writes only once it is in force. A host that cannot tell a rollback from an outdated file
 * withdraws in any case. */
static enum err may_withdraw(struct ledger_run *run, const json_t *record, bool *out_may)
{
    const struct provision_ledger *ledger = run->ledger;
    *out_may = is_own_record(ledger, record);
    if (ledger->is_of_hosts && !run->withdrawal.is_preview && run->is_current)
        TRY(provision_version_is_current(run->io, run->node, ledger->version.text,
                                         &run->is_current));
    *out_may &= run->is_current ||
                (ledger->occasion == VERSION_STARTED && provision_version_is_forgotten(run->node));
    return OK;
}

static enum err settle_grant(struct ledger_run *run, struct provision_record *record)
{
    json_t *value = record->value;
    const json_t *grant = find_declared(run, value);
    bool is_own = false;
    TRY(may_withdraw(run, value, &is_own));
    if (grant != NULL && json_object_get(value, "state") != NULL)
        TRY(enable(run, value, grant));
    if (is_own && grant == NULL)
        (void)json_object_del(value, "listed");
    if (is_own && grant == NULL && flag_of(value, "owns"))
        TRY(disable(run, record));
    for (const char *const *list = GRANT_LISTS; is_own && *list != NULL; list++)
        TRY(trim_list(run, value, *list, grant));
    if (is_own && grant_is(grant, "user") && json_object_get(value, "id") == NULL)
        TRY(identify_user(run, value, grant));
    return save_grant(run, record);
}

enum err provision_ledger_settle(struct io *io, struct node *node, struct provision_ledger *ledger,
                                 bool is_preview, const json_t *skipped, json_t *changes)
{
    /* Users come before groups, whose policies tell whether a membership only denies. */
    static const char *const kinds[] = {"bucket", "key", "user", "group"};
    struct ledger_run run = run_of(io, node, ledger, is_preview);
    json_auto_t *others = json_object();
    enum err result = OK;
    run.skipped = skipped;
    run.others = others;
    run.withdrawal.changes = changes;
    if (ledger->is_open)
        TRY(visit_grants(&run, note_grant));
    for (size_t i = 0; ledger->is_open && i < COUNT_OF(kinds); i++) {
        run.kind = kinds[i];
        enum err err = visit_grants(&run, settle_grant);
        if (err != OK && provision_classify(err) != ERR_INVALID)
            return err;
        result = err != OK ? err : result;
    }
    if (ledger->is_open && !run.is_current)
        log_warn("provision: another version of this file is in force; give all hosts the same");
    return result;
}
