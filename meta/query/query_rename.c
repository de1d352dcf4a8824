/* See query_rename.h. */
#include "query_rename.h"

#include "read_owned.h"

/* --- tokens --- */

static struct key_position token_position(const void *argument)
{
    const struct rename_token_query *query = argument;
    return query->at;
}

static enum err token_run(struct lane *lane, struct state *state, void *argument)
{
    struct rename_token_query *query = argument;
    struct row_key key = row_key_token(&query->id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    TRY(read_row(lane, state, &key, &value));
    return token_row_decode(bytes_slice(&value), &query->row);
}

static void token_arguments(struct codec *codec, void *argument)
{
    struct rename_token_query *query = argument;
    codec_key_position(codec, &query->at);
    codec_raw(codec, query->id.bytes, sizeof query->id.bytes);
}

static void token_results(struct codec *codec, void *argument)
{
    struct rename_token_query *query = argument;
    codec_token_row(codec, &query->row);
}

const struct query_type rename_token_query = {
    .bytes = sizeof(struct rename_token_query),
    .position = token_position,
    .run = token_run,
    .arguments = token_arguments,
    .results = token_results,
};

/* --- locks --- */

static struct key_position lock_position(const void *argument)
{
    const struct rename_lock_query *query = argument;
    return query->source;
}

static enum err lock_run(struct lane *lane, struct state *state, void *argument)
{
    struct rename_lock_query *query = argument;
    struct row_key key = row_key_rename_lock(query->source.bucket_id, query->source.key);
    bytes_clear(query->row.out);
    return read_row(lane, state, &key, query->row.out);
}

static void lock_arguments(struct codec *codec, void *argument)
{
    struct rename_lock_query *query = argument;
    codec_key_position(codec, &query->source);
    query_value_prepare(codec, &query->row, ROW_VALUE_BYTES_MAX);
}

static void lock_results(struct codec *codec, void *argument)
{
    struct rename_lock_query *query = argument;
    if (codec_reading(codec)) /* a group may have answered just before it split */
        bytes_clear(query->row.out);
    query_value_walk(codec, &query->row, ROW_VALUE_BYTES_MAX);
}

static void lock_release(void *argument)
{
    struct rename_lock_query *query = argument;
    bytes_deinit(&query->row.own);
}

const struct query_type rename_lock_query = {
    .bytes = sizeof(struct rename_lock_query),
    .position = lock_position,
    .run = lock_run,
    .arguments = lock_arguments,
    .results = lock_results,
    .release = lock_release,
};

static enum err next_lock_run(struct lane *lane, struct state *state, void *argument)
{
    struct next_rename_lock_query *query = argument;
    struct key_position at = key_bound_position(&query->at);
    struct row_key prefix = row_key_name_prefix(TABLE_RENAME_LOCK, at.bucket_id, query->prefix);
    struct row_key from = row_key_rename_lock(at.bucket_id, at.key);
    row_key_next_prefix(&from);
    AUTO(kv_iterator) iterator = read_owned(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator,
                     row_key_slice(slice_compare(at.key, query->prefix) < 0 ? &prefix : &from));
    TRY(kv_iterator_error(iterator));
    if (!kv_iterator_valid(iterator))
        return ERR_NOT_FOUND;
    TRY(row_key_read_name(kv_iterator_key(iterator), TABLE_RENAME_LOCK, &at.key, NULL));
    if (at.key.bytes > META_KEY_BYTES_MAX)
        return FAIL(ERR_CORRUPT, "the key of a lock is too long");
    key_bound_set(&query->at, at);
    return OK;
}

static void next_lock_results(struct codec *codec, void *argument)
{
    struct next_rename_lock_query *query = argument;
    codec_key_bound(codec, &query->at);
}

static void next_lock_arguments(struct codec *codec, void *argument)
{
    struct next_rename_lock_query *query = argument;
    codec_slice(codec, &query->prefix, META_KEY_BYTES_MAX);
    next_lock_results(codec, query);
}

const struct query_type next_rename_lock_query = {
    .bytes = sizeof(struct next_rename_lock_query),
    .is_scan = true,
    .is_swept = true,
    .run = next_lock_run,
    .arguments = next_lock_arguments,
    .results = next_lock_results,
};

/* --- outcomes --- */

static struct key_position outcome_position(const void *argument)
{
    const struct rename_outcome_query *query = argument;
    return query->destination;
}

/* The intent is read first, because the entry that ends it writes the receipt. */
static enum err outcome_run(struct lane *lane, struct state *state, void *argument)
{
    struct rename_outcome_query *query = argument;
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_1(TABLE_INTENT, query->intent);
    enum err err = read_row(lane, state, &key, &value);
    query->outcome = RENAME_UNDECIDED;
    if (err != ERR_NOT_FOUND)
        return err;
    key =
        row_key_rename_receipt(query->destination.bucket_id, query->destination.key, query->intent);
    err = read_row(lane, state, &key, &value);
    query->outcome = err == OK ? RENAME_COMMITTED : RENAME_ABORTED;
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct rename_receipt_row receipt;
    TRY(rename_receipt_row_decode(bytes_slice(&value), &receipt));
    query->generation = receipt.generation;
    query->site_generation = receipt.site_generation;
    return OK;
}

static void outcome_arguments(struct codec *codec, void *argument)
{
    struct rename_outcome_query *query = argument;
    codec_key_position(codec, &query->destination);
    codec_number(codec, &query->intent, UINT64_MAX);
}

static void outcome_results(struct codec *codec, void *argument)
{
    struct rename_outcome_query *query = argument;
    CODEC_NUMBER(codec, query->outcome, RENAME_ABORTED);
    codec_last_generations(codec, &query->generation, &query->site_generation);
}

const struct query_type rename_outcome_query = {
    .bytes = sizeof(struct rename_outcome_query),
    .position = outcome_position,
    .run = outcome_run,
    .arguments = outcome_arguments,
    .results = outcome_results,
};

/* --- receipts --- */

static enum err receipt_run(struct lane *lane, struct state *state, void *argument)
{
    struct rename_receipt_query *query = argument;
    struct key_position at = key_bound_position(&query->at);
    struct row_key prefix = row_key_table(TABLE_RENAME_RECEIPT);
    struct row_key from = row_key_rename_receipt(at.bucket_id, at.key, query->intent);
    row_key_next_prefix(&from);
    AUTO(kv_iterator) iterator = read_owned(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&from));
    TRY(kv_iterator_error(iterator));
    if (!kv_iterator_valid(iterator))
        return ERR_NOT_FOUND;
    struct slice key = kv_iterator_key(iterator);
    struct rename_receipt_row receipt;
    TRY(row_key_read_name(key, TABLE_RENAME_RECEIPT, &at.key, &query->intent));
    TRY(row_key_read_numbers(slice_first(key, 1 + sizeof at.bucket_id), TABLE_RENAME_RECEIPT, 1,
                             &at.bucket_id));
    TRY(rename_receipt_row_decode(kv_iterator_value(iterator), &receipt));
    if (at.key.bytes > META_KEY_BYTES_MAX)
        return FAIL(ERR_CORRUPT, "the key in a receipt is too long");
    key_bound_set(&query->at, at);
    key_bound_set(&query->source, (struct key_position){at.bucket_id, receipt.source_key});
    return OK;
}

static void receipt_arguments(struct codec *codec, void *argument)
{
    struct rename_receipt_query *query = argument;
    codec_key_bound(codec, &query->at);
    codec_number(codec, &query->intent, UINT64_MAX);
}

static void receipt_results(struct codec *codec, void *argument)
{
    struct rename_receipt_query *query = argument;
    receipt_arguments(codec, query);
    codec_key_bound(codec, &query->source);
}

const struct query_type rename_receipt_query = {
    .bytes = sizeof(struct rename_receipt_query),
    .is_scan = true,
    .is_group_local = true,
    .run = receipt_run,
    .arguments = receipt_arguments,
    .results = receipt_results,
};
