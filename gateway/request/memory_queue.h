/* A budget of memory that requests reserve before they use it, shared by all reactors.
 *
 * Each request belongs to a flow, such as the uploads of one user. A flow is served in order of
 * arrival, and flows with waiting requests take turns. Turns alone would let a flow of long
 * transfers keep everything, so a flow is passed over if it would hold more than four times as much
 * as stays free (the dynamic threshold of Choudhury and Hahne, 1998). One flow can thus use four
 * fifths of the budget, and a newcomer is served at once from the rest.
 *
 * A flow that holds nothing gets its turn whatever the size of its request, so that small requests
 * cannot starve a large one. Such a grant can exceed the budget.
 *
 * A request that holds memory may borrow more for a step that waits for neither a client nor
 * memory. Loans are one flow, which can always have an eighth of the budget, so they cannot
 * deadlock. */
#pragma once
#include "runtime/io.h"

/* Flows whose numbers are equal modulo this count are one flow. */
enum { MEMORY_FLOW_COUNT = 1024 };

struct memory_queue;

/* `waiters_max` is per flow. `flows_min` flows can hold memory even if fewer have used it up. */
struct memory_queue *memory_queue_new(size_t budget_bytes, uint32_t waiters_max,
                                      uint32_t flows_min);
/* Every reservation has ended. */
void memory_queue_free(struct memory_queue *queue);

/* Set the other fields while `bytes` is 0. */
struct memory_reservation {
    struct memory_queue *queue;
    uint64_t flow;
    bool is_loan; /* never refused with ERR_BUSY */
    size_t bytes;
};

/* Wait for the turn of an empty reservation, and give it `bytes`. Unless it is a loan, the caller
 * should hold no other, because requests that each hold a part of what they need would wait for
 * each other.
 * ERR_BUSY (too many wait), ERR_TIMEOUT, ERR_CANCELED: it stays empty. */
enum err memory_reserve(struct io *io, struct memory_reservation *reservation, size_t bytes,
                        uint64_t deadline_ns);
/* Set the size at once, even beyond the budget: for work that has been admitted. */
void memory_reservation_resize(struct memory_reservation *reservation, size_t bytes);
/* Release all of it. It can be used again, and may be all zeros. */
void memory_reservation_deinit(struct memory_reservation *reservation);

size_t memory_queue_budget_bytes(const struct memory_queue *queue);
size_t memory_queue_reserved_bytes(const struct memory_queue *queue);
uint32_t memory_queue_waiting_count(const struct memory_queue *queue);
