/* The client tokens of renames; see state_rename.h.
 *
 * The queue is read by position, because a scan would step over the tombstones of all expired
 * tokens. After a split both sides keep their copies, so the owner of a destination has its own. */
#include "state_rename.h"

enum { DROPPED_PER_TICK = 256, DROPPED_PER_RENAME = 2 };

static struct row_key queued_key(uint64_t position)
{
    return row_key_2(TABLE_RENAME_TOKEN, TOKEN_ROW_QUEUED, position);
}

static enum err head_read(struct change *change, struct token_head_row *out_head)
{
    struct row_key key = row_key_1(TABLE_RENAME_TOKEN, TOKEN_ROW_HEAD);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    *out_head = (struct token_head_row){0};
    enum err err = CHANGE_READ(change, &key, token_head_row, &value, out_head);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void head_write(struct change *change, const struct token_head_row *head)
{
    struct row_key key = row_key_1(TABLE_RENAME_TOKEN, TOKEN_ROW_HEAD);
    if (head->first == head->next)
        change_delete(change, &key);
    else
        CHANGE_WRITE(change, &key, token_head_row, head);
}

/* The caller writes the head. */
static enum err drop_old(struct change *change, struct token_head_row *head, unsigned max)
{
    for (unsigned i = 0; i < max && head->first < head->next; i++) {
        struct row_key key = queued_key(head->first);
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        struct token_queued_row queued;
        if (CHANGE_READ(change, &key, token_queued_row, &value, &queued) != OK)
            return change_check(change, FAIL(ERR_CORRUPT, "the queue of tokens has a gap"));
        if (change->applied.clock_ms - queued.clock_ms < RENAME_TOKEN_MS &&
            head->next - head->first <= RENAME_TOKENS_MAX)
            break;
        struct row_key token = row_key_token(&queued.id);
        change_delete(change, &token);
        change_delete(change, &key);
        head->first++;
    }
    return OK;
}

enum err token_check(struct change *change, const struct rename_token *token, struct result *result)
{
    if (!token->is_set)
        return OK;
    struct row_key key = row_key_token(&token->id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct token_row row;
    enum err err = CHANGE_READ(change, &key, token_row, &value, &row);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    result->kind = RESULT_VERSION;
    return token_row_judge(&row, token, &result->written);
}

enum err token_store(struct change *change, const struct rename_token *token,
                     const struct object_written *written)
{
    if (!token->is_set)
        return OK;
    struct token_head_row head;
    TRY(head_read(change, &head));
    struct row_key key = row_key_token(&token->id);
    struct token_row row = {.parameters = token->parameters, .written = *written};
    CHANGE_WRITE(change, &key, token_row, &row);
    key = queued_key(head.next++);
    struct token_queued_row queued = {.id = token->id, .clock_ms = change->applied.clock_ms};
    CHANGE_WRITE(change, &key, token_queued_row, &queued);
    TRY(drop_old(change, &head, DROPPED_PER_RENAME));
    head_write(change, &head);
    return OK;
}

enum err tokens_expire(struct change *change)
{
    struct token_head_row head;
    TRY(head_read(change, &head));
    uint64_t first = head.first;
    TRY(drop_old(change, &head, DROPPED_PER_TICK));
    if (head.first != first)
        head_write(change, &head);
    return OK;
}
