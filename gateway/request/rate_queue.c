/* See rate_queue.h. */
#include "rate_queue.h"

void rate_queue_init(struct rate_queue *queue)
{
    *queue = (struct rate_queue){0};
    list_init(&queue->waiters);
}

static uint64_t cost_ns(const struct rate_queue *queue, uint64_t amount)
{
    assert(amount <= UINT64_MAX / IO_NS_PER_S);
    return queue->per_s != 0 ? amount * IO_NS_PER_S / queue->per_s : 0;
}

static uint64_t earlier_by(uint64_t time_ns, uint64_t ns)
{
    return time_ns > ns ? time_ns - ns : 0;
}

static void schedule(struct rate_queue *queue, struct rate_waiter *waiter, uint64_t now_ns)
{
    uint64_t ns = cost_ns(queue, waiter->amount);
    uint64_t unused_ns = earlier_by(now_ns, queue->due_ns);
    uint64_t debt_ns = earlier_by(queue->debt_ns, unused_ns);
    uint64_t repaid_ns = debt_ns < ns ? debt_ns : ns;
    queue->debt_ns = debt_ns - repaid_ns;
    queue->due_ns += unused_ns + ns + repaid_ns;
    waiter->ready_ns = earlier_by(queue->due_ns, ns > RATE_BURST_NS ? ns : RATE_BURST_NS);
}

void rate_queue_set_limit(struct rate_queue *queue, uint64_t per_s, uint64_t amount_max,
                          uint64_t now_ns)
{
    if (per_s == queue->per_s)
        return;
    queue->per_s = per_s;
    queue->due_ns = queue->debt_ns = 0;
    LIST_EACH(struct rate_waiter, waiter, &queue->waiters, node)
    {
        if (waiter->amount > amount_max)
            waiter->amount = amount_max;
        schedule(queue, waiter, now_ns);
    }
}

void rate_queue_join(struct rate_queue *queue, struct rate_waiter *waiter, uint64_t now_ns)
{
    list_push_back(&queue->waiters, &waiter->node);
    schedule(queue, waiter, now_ns);
}

void rate_queue_leave(struct rate_queue *queue, struct rate_waiter *waiter)
{
    list_remove(&queue->waiters, &waiter->node);
}

void rate_queue_abandon(struct rate_queue *queue, struct rate_waiter *waiter)
{
    bool is_behind = false;
    LIST_EACH(struct rate_waiter, other, &queue->waiters, node)
    {
        if (is_behind)
            other->ready_ns = earlier_by(other->ready_ns, cost_ns(queue, waiter->amount));
        is_behind |= other == waiter;
    }
    rate_queue_leave(queue, waiter);
    rate_queue_refund(queue, waiter->amount);
}

bool rate_queue_can_lend(const struct rate_queue *queue, uint64_t amount, uint64_t debt_max)
{
    return queue->debt_ns + cost_ns(queue, amount) <= cost_ns(queue, debt_max);
}

void rate_queue_lend(struct rate_queue *queue, uint64_t amount)
{
    queue->debt_ns += cost_ns(queue, amount);
}

bool rate_queue_is_paid(const struct rate_queue *queue, uint64_t now_ns)
{
    return queue->due_ns + queue->debt_ns <= now_ns;
}

void rate_queue_refund(struct rate_queue *queue, uint64_t amount)
{
    queue->due_ns = earlier_by(queue->due_ns, cost_ns(queue, amount));
}
