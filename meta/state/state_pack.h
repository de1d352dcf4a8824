/* The pack queues and the live bytes of packs; see meta/pack.h.
 *
 * Once it is built, TABLE_PACK_QUEUE holds exactly the inline versions above PACK_INLINE_BYTES_MAX,
 * and small versions with a block of their own.
 * TABLE_REPACK_QUEUE always holds exactly the members of sparse packs (I85).
 * TABLE_SMALL_PACK lists the packs that wait for enough others to be merged with. */
#pragma once
#include "apply.h"

/* Queue a version if it should be packed. Repeating the call is harmless. */
enum err pack_enqueue_inline(struct change *change, uint64_t bucket_id, struct slice key,
                             const struct version_row *row);
/* The inline bytes or the blocks of a version are being released. */
enum err pack_dequeue_inline(struct change *change, uint64_t bucket_id, struct slice key,
                             const struct version_row *row);

/* Make a packed version a member of its pack, which is live. */
enum err pack_add_member(struct change *change, uint64_t bucket_id, struct slice key,
                         const struct version_row *row);
/* The reverse. The last member frees the block, unless an intent still holds it. */
enum err pack_remove_member(struct change *change, uint64_t bucket_id, struct slice key,
                            const struct version_row *row);
/* An intent has released this block. If it is a pack, it is complete now. */
enum err pack_finish(struct change *change, const struct block_ref *block);

/* See meta_pack_queue_list. Never with lane NULL. */
enum err state_pack_queue_list(struct lane *lane, struct state *state,
                               const struct pack_queue_position *after,
                               struct pack_queue_page **out_page);
/* See meta_packs_list. Never with lane NULL. */
enum err state_packs_list(struct lane *lane, struct state *state, enum pack_filter filter,
                          struct block_id after, struct pack_page *out_page);
