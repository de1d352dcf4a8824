/* The queue of one rate limit, as a virtual clock (the generic cell rate algorithm).
 *
 * Waiters are served in order of arrival. Each is told when its turn comes, and nobody wakes it.
 * That time moves when an earlier waiter gives up or the limit changes, so it must be read again
 * now and then. The caller provides the locking.
 *
 * An amount can also be borrowed. The debt is repaid with the allowance that nobody uses, and with
 * half of the rest, so it delays all waiters alike and stops none. */
#pragma once
#include "base/list.h"
#include "runtime/io.h"

/* So much of an unused allowance can be used at once. */
#define RATE_BURST_NS (IO_NS_PER_S / 2)

struct rate_queue {
    uint64_t per_s;   /* 0: no limit */
    uint64_t due_ns;  /* when all that was charged is paid for */
    uint64_t debt_ns; /* borrowed, and not charged yet */
    struct list waiters;
};

struct rate_waiter {
    struct list_node node;
    uint64_t amount; /* of requests or bytes */
    uint64_t ready_ns;
};

void rate_queue_init(struct rate_queue *queue);

/* Schedule the waiters anew, each with at most `amount_max`. What the former limit has allowed is
 * not charged again. */
void rate_queue_set_limit(struct rate_queue *queue, uint64_t per_s, uint64_t amount_max,
                          uint64_t now_ns);

/* Charge the waiter's amount, and set its `ready_ns`. One of the next two functions follows. */
void rate_queue_join(struct rate_queue *queue, struct rate_waiter *waiter, uint64_t now_ns);
/* Its turn has come. */
void rate_queue_leave(struct rate_queue *queue, struct rate_waiter *waiter);
/* It gives up and is not charged, so those behind it move up. */
void rate_queue_abandon(struct rate_queue *queue, struct rate_waiter *waiter);

/* Whether the debt would be at most `debt_max` after borrowing `amount`. */
bool rate_queue_can_lend(const struct rate_queue *queue, uint64_t amount, uint64_t debt_max);
/* For a waiter that has just had its turn. */
void rate_queue_lend(struct rate_queue *queue, uint64_t amount);
/* Whether all that was charged or borrowed is paid for. */
bool rate_queue_is_paid(const struct rate_queue *queue, uint64_t now_ns);

/* For an amount that a waiter was granted and has not used. */
void rate_queue_refund(struct rate_queue *queue, uint64_t amount);
