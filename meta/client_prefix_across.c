/* Renames and deletions of prefixes between ranges; see meta/prefix_rename.h. */
#include "meta/prefix_rename.h"

#include "client_core.h"
#include "install_calls.h"
#include "meta/iterators.h"
#include "path_calls.h"
#include "query_prefix_rename.h"

enum { RESTARTS_MAX = 3 }; /* after the locks were lost */

struct transaction {
    struct meta_client *client;
    struct command_prefix_across command;
    uint64_t primary;            /* its group; 0: not known yet */
    struct prefix_status status; /* the result of the last action */
    /* Of the last sweep: */
    uint64_t staged;
    bool is_incomplete; /* a range has no lock, or has aborted or was never prepared */
};

/* --- actions --- */

static bool has_more_steps(enum prefix_action action, enum prefix_phase phase)
{
    return action == PREFIX_INSTALL
               ? phase == PHASE_PREPARED
               : (action == PREFIX_FINISH || action == PREFIX_DISCARD) && phase != PHASE_NONE;
}

/* Takes all steps of the action. Only PREFIX_COMMIT can have an unknown outcome that matters. */
static enum err act_in(struct io *io, struct transaction *transaction, uint64_t group,
                       enum prefix_action action)
{
    transaction->command.action = action;
    struct command command = {.type = COMMAND_PREFIX_ACROSS, .prefix_across = transaction->command};
    for (unsigned blocked = 0;;) { /* each step handles some keys */
        struct result result = {.kind = RESULT_NOTHING};
        enum err err = client_propose_to(io, transaction->client, group, &command, &result);
        if (err == ERR_BUSY && result_is_blocked(&result)) {
            TRY(client_unblock(io, transaction->client, group, &result, &blocked));
            continue;
        }
        if (err == ERR_OUTCOME_UNKNOWN && action != PREFIX_COMMIT)
            return FAIL(ERR_TIMEOUT, "cannot advance the rename of a prefix");
        TRY(err);
        transaction->status = result.prefix;
        if (result.prefix.generation > transaction->command.generation)
            transaction->command.generation = result.prefix.generation;
        if (result.prefix.site_generation > transaction->command.site_generation)
            transaction->command.site_generation = result.prefix.site_generation;
        if (!has_more_steps(action, result.prefix.phase))
            return OK;
    }
}

/* It bypasses the visitor's client, so that the visit confirms the bounds afterwards. */
static enum err visit_range(struct io *io, struct meta_client *visitor,
                            const struct key_range *range, void *context)
{
    (void)visitor;
    struct transaction *transaction = context;
    return act_in(io, transaction, range->group, transaction->command.action);
}

static enum err act_at(struct io *io, struct transaction *transaction, struct key_position position,
                       enum prefix_action action, struct key_range *out_range)
{
    transaction->command.action = action;
    return client_visit(io, transaction->client, position, visit_range, transaction, out_range);
}

static enum err act_in_primary(struct io *io, struct transaction *transaction,
                               enum prefix_action action)
{
    struct key_range range;
    TRY(act_at(io, transaction, prefix_rename_start(&transaction->command.request), action,
               &range));
    transaction->primary = range.group;
    return OK;
}

/* Advance *at to the next position under either prefix. False: there is none. */
static bool seek_prefixes(const struct prefix_rename *request, struct key_bound *at)
{
    struct key_position position = key_bound_position(at);
    struct key_position source = {request->bucket_id, request->source};
    struct key_position destination = {
        request->bucket_id, prefix_is_deleted(request) ? request->source : request->destination};
    struct key_position upper =
        key_position_compare(source, destination) > 0 ? source : destination;
    if (position.bucket_id != request->bucket_id)
        return false;
    if (slice_starts_with(position.key, source.key) ||
        slice_starts_with(position.key, destination.key))
        return true;
    if (slice_compare(position.key, upper.key) > 0)
        return false;
    key_bound_set(at, upper);
    return true;
}

/* Act in the ranges after the primary, in key order. The renewal tells where the primary ends. */
static enum err act_in_others(struct io *io, struct transaction *transaction,
                              enum prefix_action action)
{
    const struct prefix_rename *request = &transaction->command.request;
    struct key_range range;
    TRY(act_at(io, transaction, prefix_rename_start(request), PREFIX_RENEW, &range));
    transaction->staged = 0;
    transaction->is_incomplete = false;
    for (struct key_bound at = range.end; seek_prefixes(request, &at); at = range.end) {
        TRY(act_at(io, transaction, key_bound_position(&at), action, &range));
        enum prefix_phase phase = transaction->status.phase;
        transaction->staged += transaction->status.staged;
        transaction->is_incomplete |= phase < PHASE_PREPARED || phase == PHASE_ABORTED;
    }
    return OK;
}

/* --- after the decision; anybody may do this, any number of times --- */

/* No source is deleted unless every range has installed its copies (I205). */
static enum err install(struct io *io, struct transaction *transaction)
{
    TRY(act_in_primary(io, transaction, PREFIX_INSTALL));
    TRY(act_in_others(io, transaction, PREFIX_INSTALL));
    return act_in_primary(io, transaction,
                          transaction->is_incomplete ? PREFIX_REVOKE : PREFIX_CONFIRM);
}

/* End the lock of this group. ERR_BUSY: the rename is still being staged. */
static enum err settle(struct io *io, struct transaction *transaction, uint64_t group)
{
    TRY(act_in_primary(io, transaction, PREFIX_ASK));
    if (transaction->status.phase == PHASE_PREPARED || transaction->status.phase == PHASE_INSTALLED)
        TRY(install(io, transaction));
    enum prefix_phase phase = transaction->status.phase;
    if (phase == PHASE_NONE || phase == PHASE_ABORTED)
        return act_in(io, transaction, group, PREFIX_DISCARD);
    if (phase != PHASE_DELETING)
        return ERR_BUSY;
    if (group == transaction->primary) /* without its lock, the others would keep their sources */
        TRY(act_in_others(io, transaction, PREFIX_FINISH));
    return act_in(io, transaction, group, PREFIX_FINISH);
}

enum err client_end_locks_across(struct io *io, struct meta_client *client, uint64_t group,
                                 struct key_position locked)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    enum err failure = OK;
    for (struct prefix_lock_query query = {.locked = locked, .row = {.out = &value}};;
         query.slot++) {
        enum err err = client_query_at(io, client, group, &prefix_lock_query, &query);
        if (err != OK)
            return err == ERR_NOT_FOUND ? failure : err;
        struct prefix_lock_row lock;
        TRY(prefix_lock_row_decode(bytes_slice(&value), &lock));
        struct transaction transaction = {.client = client,
                                          .command = {.request = lock.request, .lock = lock.id}};
        err = settle(io, &transaction, group);
        failure = err != OK ? err : failure;
    }
}

/* --- staging --- */

static enum err check_staging(const struct transaction *transaction)
{
    return transaction->status.phase == PHASE_STAGING
               ? OK
               : FAIL(ERR_STALE_EPOCH, "the lock of the prefix is gone");
}

enum err meta_prefix_renew(struct io *io, struct meta_client *client,
                           const struct prefix_rename *request, uint64_t lock)
{
    struct transaction transaction = {.client = client,
                                      .command = {.request = *request, .lock = lock}};
    TRY(act_in_primary(io, &transaction, PREFIX_RENEW));
    return check_staging(&transaction);
}

enum err meta_prefix_begin_parts(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 struct slice key, uint64_t *out_intent)
{
    struct command command = {.type = COMMAND_PREFIX_PARTS,
                              .keyed_intent = {.bucket_id = bucket_id, .key = key}};
    struct result result;
    TRY(client_propose(io, client, &command, &result));
    *out_intent = result.written.stamp;
    return OK;
}

enum err meta_prefix_stage(struct io *io, struct meta_client *client, uint64_t lock,
                           const struct rename_copy *copy)
{
    AUTO_VALUE(command)
    command = {.type = COMMAND_PREFIX_STAGE,
               .across = {.request.source_stamp = copy->source_stamp,
                          .intent = copy->intent,
                          .modified_ms = copy->modified_ms,
                          .has_parts = copy->has_parts,
                          .prefix_lock = lock}};
    TRY(client_describe_put(&copy->put, &command, &command.across.put));
    return client_command(io, client, &command);
}

struct renaming {
    struct transaction transaction;
    prefix_examine_fn *examine;
    prefix_copy_fn *copy;
    void *context;
    uint64_t count; /* of the objects that were accepted */
};

static enum err list(struct io *io, const struct renaming *renaming, struct slice prefix,
                     struct slice after, uint32_t max, struct list_page **out_page)
{
    struct list_query query = {.bucket_id = renaming->transaction.command.request.bucket_id,
                               .prefix = prefix,
                               .after = after,
                               .max = max};
    return meta_object_list(io, renaming->transaction.client, &query, out_page);
}

/* ERR_STALE_EPOCH: it is gone, so it was not locked. */
static enum err find_and_examine(struct io *io, const struct renaming *renaming, struct slice key,
                                 struct object **out_object)
{
    const struct transaction *transaction = &renaming->transaction;
    enum err err = meta_object_find(io, transaction->client, transaction->command.request.bucket_id,
                                    key, false, out_object);
    TRY(err == ERR_NOT_FOUND ? ERR_STALE_EPOCH : err);
    return renaming->examine(io, *out_object, false, renaming->count, renaming->context);
}

static void count_object(struct bucket_quota *sum, const struct object *object)
{
    sum->bytes += object->bytes;
    sum->objects++;
}

static enum err stage_object(struct io *io, struct renaming *renaming, struct slice source_key)
{
    struct command_prefix_across *command = &renaming->transaction.command;
    AUTO(object) object = NULL;
    AUTO_VALUE(bytes) key = {.max = META_KEY_BYTES_MAX};
    TRY(find_and_examine(io, renaming, source_key, &object));
    bytes_append(&key, command->request.destination);
    bytes_append(&key, slice_skip(source_key, command->request.source.bytes));
    if (key.overflow)
        return FAIL(ERR_LIMIT, "a renamed key would be too long");
    enum err err = renaming->copy(io, object, bytes_slice(&key), command->lock, renaming->context);
    TRY(err == ERR_OUTCOME_UNKNOWN ? ERR_TIMEOUT : err); /* of a copy only */
    count_object(&command->objects, object);
    if (object->has_id)
        count_object(&command->with_ids, object);
    return OK;
}

static enum err examine_deleted(struct io *io, struct renaming *renaming, struct slice key)
{
    struct transaction *transaction = &renaming->transaction;
    const struct prefix_rename *request = &transaction->command.request;
    if ((renaming->count + 1) % request->step_keys == 0) {
        TRY(act_in_primary(io, transaction, PREFIX_RENEW));
        TRY(check_staging(transaction));
    }
    return renaming->examine(io, &(struct object){.bucket_id = request->bucket_id, .key = key},
                             false, renaming->count, renaming->context);
}

static enum err stage_objects(struct io *io, struct renaming *renaming)
{
    const struct prefix_rename *request = &renaming->transaction.command.request;
    struct list_query query = {
        .bucket_id = request->bucket_id, .prefix = request->source, .max = META_LIST_MAX};
    AUTO_VALUE(list_iterator)
    objects = {.client = renaming->transaction.client, .list = meta_object_list, .query = query};
    for (; list_iterator_next(io, &objects); renaming->count++)
        TRY(renaming->copy != NULL ? stage_object(io, renaming, objects.entry->key)
                                   : examine_deleted(io, renaming, objects.entry->key));
    return objects.err;
}

/* --- renaming --- */

static enum err examine_open_files(struct io *io, const struct renaming *renaming,
                                   bool *out_has_any)
{
    const struct transaction *transaction = &renaming->transaction;
    return client_examine_open_files(io, transaction->client, &transaction->command.request,
                                     renaming->examine, renaming->context, out_has_any);
}

/* Before anything is locked, so that a caller without rights delays nobody. */
static enum err examine_first(struct io *io, struct renaming *renaming)
{
    AUTO(list_page) page = NULL;
    AUTO(object) object = NULL;
    TRY(list(io, renaming, renaming->transaction.command.request.source, slice_of(NULL, 0), 1,
             &page));
    enum err err = page->count > 0 ? find_and_examine(io, renaming, page->entries[0].key, &object)
                                   : examine_open_files(io, renaming, &(bool){false});
    return err == ERR_STALE_EPOCH ? OK : err;
}

/* The listings show one moment if the locks have outlasted them. */
static enum err check_prefixes(struct io *io, struct renaming *renaming)
{
    const struct prefix_rename *request = &renaming->transaction.command.request;
    AUTO(list_page) sources = NULL;
    AUTO(list_page) present = NULL;
    bool has_open_files = false;
    TRY(list(io, renaming, request->source, slice_of(NULL, 0), 1, &sources));
    TRY(examine_open_files(io, renaming, &has_open_files));
    if (prefix_is_deleted(request))
        present = mem_new(struct list_page);
    else
        TRY(list(io, renaming, request->destination, slice_of(NULL, 0), 2, &present));
    TRY(act_in_primary(io, &renaming->transaction, PREFIX_RENEW));
    TRY(check_staging(&renaming->transaction));
    bool has_marker =
        present->count > 0 && slice_equal(present->entries[0].key, request->destination);
    if (sources->count == 0 && !(has_open_files && prefix_is_deleted(request)))
        return FAIL(ERR_NOT_FOUND, "the prefix has no objects");
    if (present->count > has_marker)
        return FAIL(ERR_NOT_EMPTY, "the destination is not empty");
    return has_marker && !request->replaces_empty ? FAIL(ERR_EXISTS, "the destination exists") : OK;
}

static enum err stage_and_commit(struct io *io, struct renaming *renaming)
{
    struct transaction *transaction = &renaming->transaction;
    TRY(act_in_primary(io, transaction, PREFIX_LOCK));
    TRY(act_in_others(io, transaction, PREFIX_LOCK));
    TRY(client_check_guard(io, transaction->client, transaction->command.request.bucket_id));
    TRY(check_prefixes(io, renaming));
    TRY(stage_objects(io, renaming));
    TRY(act_in_others(io, transaction, PREFIX_PREPARE));
    if (transaction->is_incomplete)
        return FAIL(ERR_STALE_EPOCH, "a range has lost the lock of the prefix");
    transaction->command.staged = transaction->command.objects.objects - transaction->staged;
    TRY(act_in(io, transaction, transaction->primary, PREFIX_COMMIT));
    return transaction->status.phase == PHASE_PREPARED
               ? OK
               : FAIL(ERR_STALE_EPOCH, "the rename of the prefix was aborted");
}

/* Whatever fails after the decision, the waiters and the tasks of the ranges do instead. */
static enum err attempt(struct io *io, struct renaming *renaming)
{
    struct transaction *transaction = &renaming->transaction;
    TRY(examine_first(io, renaming));
    io_random(io, &transaction->command.lock, sizeof transaction->command.lock);
    transaction->command.lock |= 1;
    enum err err = stage_and_commit(io, renaming);
    if (err == OK || err == ERR_OUTCOME_UNKNOWN)
        (void)settle(io, transaction, transaction->primary);
    else if (act_in_primary(io, transaction, PREFIX_DISCARD) == OK)
        (void)act_in_others(io, transaction, PREFIX_DISCARD);
    return err;
}

enum err meta_prefix_rename_across(struct io *io, struct meta_client *client,
                                   const struct prefix_rename *request, prefix_examine_fn *examine,
                                   prefix_copy_fn *copy, void *context)
{
    if (!prefix_rename_is_valid(request) || prefix_is_deleted(request))
        return FAIL(ERR_INVALID, "invalid rename of a prefix");
    return client_prefix_across(io, client, request, examine, copy, context, &(uint64_t){0});
}

enum err client_prefix_across(struct io *io, struct meta_client *client,
                              const struct prefix_rename *request, prefix_examine_fn *examine,
                              prefix_copy_fn *copy, void *context, uint64_t *out_count)
{
    for (unsigned i = 0; i < RESTARTS_MAX; i++) {
        struct renaming renaming = {.transaction = {.client = client, .command.request = *request},
                                    .examine = examine,
                                    .copy = copy,
                                    .context = context};
        enum err err = attempt(io, &renaming);
        *out_count = renaming.count;
        if (err != ERR_STALE_EPOCH)
            return err;
    }
    return FAIL(ERR_BUSY, "the rename of the prefix keeps losing its locks");
}
