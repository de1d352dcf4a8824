/* Deletions by a former primary in a pair without cuts (I276); see state_receive.h. */
#include "state_receive.h"

#include "state_pack.h"

/* The sender has replaced this null version before deleting it, so only a higher stamp can return
 * there. That would move a noncurrent version in its history. */
static enum err renumber_own(struct receipt *receipt)
{
    struct change *change = receipt->change;
    const struct received_change *sent = receipt->sent;
    const struct version_row *old = &receipt->own.row;
    if (receipt->at.data[0] != TABLE_CURRENT)
        return FAIL(ERR_MISMATCH, "the null version is not current");
    struct version_row row = *old;
    struct command_copy copy = {.source_bucket_id = sent->bucket_id,
                                .source_key = sent->key,
                                .bucket_id = sent->bucket_id,
                                .key = sent->key};
    version_number(change, &row);
    TRY(copy_contents(change, &copy, old, &row));
    receipt_store_own(receipt, &row, 0);
    TRY(version_release(change, sent->bucket_id, sent->key, old));
    return pack_enqueue_inline(change, sent->bucket_id, sent->key, &row);
}

enum err receipt_undo_at_sender(struct receipt *receipt, bool *out_is_undone)
{
    const struct replicated_version *version = receipt->version;
    bool is_deletion = receipt->sent->is_deletion;
    struct version_row row = receipt->own.row;
    if (!receipt->own.exists) {
        *out_is_undone = !is_deletion && !receipt_is_buried(receipt);
        if (*out_is_undone)
            pending_queue_deletion(receipt->pending, version, 0);
        return OK;
    }
    if (!version_row_is_same(&row, version)) {
        *out_is_undone = row.stamp < version->stamp && !row.is_marker;
        return *out_is_undone ? renumber_own(receipt) : OK;
    }
    *out_is_undone = is_deletion && row.replication.clocks.revivals <= version->clocks.revivals;
    row.replication.clocks.revivals = version->clocks.revivals + 1;
    if (*out_is_undone)
        receipt_store_own(receipt, &row, 0);
    return OK;
}
