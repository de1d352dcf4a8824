/* See log_chain.h. Runs are taken in the order of their last entries, so that whatever one can
 * continue has been reached before it. */
#include "log_chain.h"

#include "base/mem.h"

#include <stdlib.h>

/* Entries that are proven to continue the store. The first is the store's own position. */
struct reached {
    struct log_link link;
    uint32_t parent, depth;
    uint64_t bytes; /* with its ancestors */
};

static struct meta_position end_of(const struct log_run *run)
{
    return (struct meta_position){run->term, run->last_index};
}

static int compare_ends(const void *left, const void *right)
{
    const struct log_link *a = left;
    const struct log_link *b = right;
    if (meta_position_before(end_of(&a->run), end_of(&b->run)))
        return -1;
    if (meta_position_before(end_of(&b->run), end_of(&a->run)))
        return 1;
    return (a->host > b->host) - (a->host < b->host);
}

/* The first index of `run` that follows an entry of `known`, or 0 (I135).
 *
 * The entries of one term come from one leader, so they follow each other. Across terms, the log
 * must show the predecessor. A forced recovery that the source has not seen is not crossed, because
 * a restore changes the store without an entry. */
static uint64_t find_joint(const struct log_run *known, const struct log_run *run,
                           uint64_t source_term)
{
    if (run->first_index == 0 || run->first_index > run->last_index)
        return 0;
    uint64_t previous = run->first_index - 1;
    if (run->term == known->term)
        return previous <= known->last_index && known->last_index < run->last_index
                   ? known->last_index + 1
                   : 0;
    bool is_new_epoch = run->term - known->term >= UINT64_C(1) << META_EPOCH_TERM_BITS;
    bool follows = run->term > known->term && run->previous_term == known->term &&
                   known->first_index <= previous && previous <= known->last_index;
    return follows && (!is_new_epoch || run->term <= source_term) ? run->first_index : 0;
}

static struct log_chain trace_back(const struct reached *reached, uint32_t tip)
{
    struct log_chain chain = {.count = reached[tip].depth, .bytes = reached[tip].bytes};
    uint64_t last_index = reached[tip].link.run.last_index;
    chain.links = mem_alloc_array(chain.count, sizeof *chain.links);
    for (uint32_t at = tip; at != 0; at = reached[at].parent) {
        struct log_link *link = &chain.links[reached[at].depth - 1];
        *link = reached[at].link;
        assert(last_index <= link->run.last_index); /* I135: no gap before the next link */
        link->run.last_index = last_index;
        last_index = link->run.first_index - 1;
    }
    assert(last_index == reached[0].link.run.last_index); /* I135: it follows the store */
    return chain;
}

struct log_chain log_chain_find(struct log_link *found, uint32_t count, struct meta_position stored,
                                struct meta_position last, uint64_t bytes_max)
{
    AUTO_FREE struct reached *reached = mem_alloc_array(count + (size_t)1, sizeof *reached);
    uint32_t tip = 0;
    reached[0].link.run = (struct log_run){
        .term = stored.term, .first_index = stored.index, .last_index = stored.index};
    if (count > 0)
        qsort(found, count, sizeof *found, compare_ends);
    for (uint32_t i = 0; i < count; i++) {
        struct reached next = {.link = found[i]};
        uint64_t joint = 0;
        /* The earliest parent gives the fewest links. */
        while (next.parent <= tip &&
               (joint = find_joint(&reached[next.parent].link.run, &next.link.run, last.term)) == 0)
            next.parent++;
        if (joint == 0 || next.link.run.bytes > bytes_max - reached[next.parent].bytes)
            continue;
        next.link.run.first_index = joint;
        next.depth = reached[next.parent].depth + 1;
        next.bytes = reached[next.parent].bytes + next.link.run.bytes;
        reached[++tip] = next;
    }
    struct log_chain chain = {0};
    if (tip > 0 && meta_position_before(last, end_of(&reached[tip].link.run)))
        chain = trace_back(reached, tip);
    return chain;
}

struct meta_position log_chain_end(const struct log_chain *chain)
{
    assert(chain->count > 0);
    return end_of(&chain->links[chain->count - 1].run);
}

void log_chain_deinit(struct log_chain *chain)
{
    mem_free(chain->links);
    *chain = (struct log_chain){0};
}
