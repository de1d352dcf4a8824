/* Removes deleted and replaced values from the files of a store. Only for stores with blob files,
 * and on the lane of kv_compact_step. */
#pragma once
#include "kv/kv.h"

/* Begin to remove every value that has been deleted or replaced until now from the store's files.
 * Keys can remain. Flush before the first step. Until its end, a purge holds space as a snapshot
 * does. It replaces any that runs. */
void kv_purge_begin(struct lane *lane, struct kv *kv);
/* Read some rows, or write at most `spare_bytes`. Not *out_more: the purge is complete.
 * ERR_NO_SPACE: no step fits. ERR_BUSY: an older snapshot, an iterator or the lack of a flush is in
 * the way. Both can be retried. Other threads may write. */
enum err kv_purge_step(struct lane *lane, struct kv *kv, uint64_t spare_bytes, bool *out_more);
/* Complete or not. Closing the store ends it too. */
void kv_purge_end(struct lane *lane, struct kv *kv);
