/* What holds between any two calls, whatever the peers have sent. */
#include "core.h"
#include <assert.h>

/* Longer ranges of entries are not added up, so that a step of a simulation stays cheap. */
enum { SUMMED_ENTRIES_MAX = 32 };

/* The entries from `first` on are in memory, and take `bytes`. */
static void assert_entries(const struct raft_log *log, uint64_t first, uint64_t bytes)
{
    assert(first >= log->cache_first);
    assert(first <= log->last_index + 1);
    uint64_t count = log->last_index + 1 - first;
    assert(bytes >= count * RAFT_ENTRY_OVERHEAD_BYTES);
    if (count > SUMMED_ENTRIES_MAX)
        return;
    for (uint64_t i = first; i <= log->last_index; i++) {
        assert(raft_log_matches(log, i, raft_log_entry(log, i)->term));
        bytes -= raft_entry_bytes(raft_log_entry(log, i));
    }
    assert(bytes == 0);
}

static void assert_log(const struct raft_log *log)
{
    assert((log->run_count == 0) == (log->last_index == log->compacted_index));
    if (log->run_count > 0) {
        assert(log->runs[0].first_index == log->compacted_index + 1);
        assert(log->runs[0].term >= log->compacted_term);
        assert(log->runs[log->run_count - 1].first_index <= log->last_index);
    }
    for (uint32_t i = 1; i < log->run_count; i++) {
        assert(log->runs[i].first_index > log->runs[i - 1].first_index);
        assert(log->runs[i].term > log->runs[i - 1].term);
    }
    assert(log->cache_first > log->compacted_index);
    assert(log->last_index + 1 - log->cache_first <= log->ring_capacity);
    assert_entries(log, log->cache_first, log->cache_bytes);
    assert(log->membership_count > 0);
    for (uint32_t i = 1; i < log->membership_count; i++)
        assert(log->memberships[i].index > log->memberships[i - 1].index);
    assert(raft_log_membership(log)->index <= log->last_index);
}

static void assert_positions(const struct raft *raft)
{
    const struct raft_log *log = &raft->log;
    const struct raft_pending_output *output = &raft->output;
    assert(log->compacted_index <= raft->applied);
    assert(raft->applied <= output->committed_sent); /* I9 */
    assert(output->committed_sent <= raft->commit);
    assert(output->committed_sent <= raft->durable_index);
    assert(raft->commit <= log->last_index);
    assert(log->cache_first <= raft->durable_index + 1); /* the rest is nowhere else */
    assert(raft->durable_index < output->append_first);
    assert(output->append_first <= log->last_index + 1);
    assert(raft->sequence_durable < raft->sequence_next);
    assert(raft->hard_sequence < raft->sequence_next);
    assert(raft_log_last_term(log) <= raft->term);
    assert(log->membership_count == 1 || log->memberships[1].index > raft->commit);
}

static void assert_peer(const struct raft *raft, const struct raft_peer *peer)
{
    assert(peer->match < peer->next);
    assert(peer->next <= raft->log.last_index + 1);
    assert(!peer->loading || peer->next < raft->log.cache_first);
    assert((peer->loaded == NULL) == (peer->loaded_count == 0));
    uint64_t index = peer->match;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < peer->inflight_count; i++) {
        const struct raft_inflight *inflight =
            &peer->inflights[(peer->inflight_head + i) % RAFT_INFLIGHT_MESSAGES_MAX];
        assert(inflight->last_index > index);
        index = inflight->last_index;
        bytes += inflight->bytes;
    }
    assert(index < peer->next);
    assert(bytes == peer->inflight_bytes);
}

static void assert_leader(const struct raft *raft)
{
    assert(raft_log_last_term(&raft->log) == raft->term);
    uint64_t first = raft->commit + 1;
    assert_entries(&raft->log, first > raft->term_first_index ? first : raft->term_first_index,
                   raft->uncommitted_bytes);
    uint64_t ids[RAFT_PEERS_MAX];
    uint32_t count = raft_membership_ids(&raft_log_membership(&raft->log)->membership, ids);
    uint32_t peer_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct raft_peer *peer = raft_peer_find(raft, ids[i]);
        assert((peer == NULL) == (ids[i] == raft->id));
        if (peer != NULL)
            assert_peer(raft, peer);
        peer_count += peer != NULL;
    }
    assert(peer_count == raft->peer_count);
}

static void assert_not_leader(const struct raft *raft)
{
    assert(raft->peers == NULL);
    assert(raft->transfer_target == 0);
    assert(raft->uncommitted_bytes == 0);
    assert(raft->reads.ticket_done == raft->reads.ticket_last); /* no read waits for ever */
    assert(!raft->output.appends_due);
}

static void assert_reads(const struct raft *raft)
{
    const struct raft_reads *reads = &raft->reads;
    assert(reads->ticket_done <= reads->ticket_joined);
    assert(reads->ticket_joined <= reads->ticket_last);
    assert(reads->running == (reads->ticket_done < reads->ticket_joined));
    if (reads->running) {
        assert(reads->round_index >= raft->term_first_index); /* I7 */
        assert(reads->round_index <= raft->commit);
    }
}

void raft_assert_valid(const struct raft *raft)
{
    if (RAFT_MUTANT != 0)
        return; /* a mutant must be caught by what it does, or it proves nothing about the tests */
    assert_log(&raft->log);
    assert_positions(raft);
    assert_reads(raft);
    if (raft->role == RAFT_CANDIDATE || raft->role == RAFT_LEADER)
        assert(raft->vote == raft->id); /* I1 */
    if (raft->role == RAFT_LEADER)
        assert_leader(raft);
    else
        assert_not_leader(raft);
}
