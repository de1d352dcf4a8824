/* Damage that the metadata does not record: shards that reads or the scrub found bad and that wait
 * for repair, and blocks that repair could not read. The coordinator holds both in memory. */
#pragma once
#include "repair.h"

/* The RPC kind: no arguments, returns a struct damage_list. */
enum { WIRE_DAMAGE = 0x220 };

/* The queues of two hosts, and the unreadable blocks in memory and stored (losses.h). */
enum { DAMAGE_MAX = 2 * REPAIR_QUEUE_MAX + 3 * REPAIR_UNREADABLE_MAX };
#define DAMAGE_UNREADABLE UINT32_MAX

struct damage_list {
    uint32_t count;
    struct damage {
        struct block_id block; /* may have been deleted since */
        uint32_t slots;        /* bit per bad slot, or DAMAGE_UNREADABLE */
    } of[DAMAGE_MAX];
};

/* Append what this host knows, as the response to WIRE_DAMAGE. On the home reactor. */
enum err damage_encode(const struct storage *storage, struct bytes *out);

/* Whether that would list any block. */
bool damage_is_known_here(const struct storage *storage);

/* Mark more slots of a block as bad. */
void damage_add(struct damage_list *list, struct block_id block, uint32_t slots);

/* Bad slots of a block; 0 if it is not listed. */
uint32_t damage_of(const struct damage_list *list, struct block_id block);

/* Fill the empty list with what the coordinator and this host know. On the home reactor. Fails if
 * the coordinator is unreachable. */
enum err damage_fetch(struct io *io, const struct storage *storage, struct damage_list *list);
