/* A model of the register that fences forced recoveries, and the specification of its protocol. It
 * uses no product code.
 *
 * Handshakes fence a superseded incarnation only on contact (meta/incarnation.h). The register does
 * so without contact: once an incarnation has acknowledged a write, only it and its successors
 * acknowledge any. It is a CASPaxos register (Rystsov, arXiv 1802.07000) with the value
 * {value id, incarnation, sealed, acceptors, joining acceptors}. Each change draws a new value id.
 * A quorum of a value is a majority of its acceptors and, if it has any, of its joining acceptors.
 * The first value is stored on its acceptors, under the lowest ballot, before anything relies on
 * it. test_register_layouts.c says which clusters have a register, and which hosts are acceptors.
 *
 * Acceptors
 *  1. An acceptor stores (promised ballot, accepted ballot, value), and syncs before it responds.
 *     One that has lost this state never responds under the same id again.
 *  2. Prepare(b) needs b >= promised. It sets promised = b and returns the rest.
 *  3. Accept(b, value) needs b >= promised, and sets promised = accepted = b.
 *
 * A round
 *  4. A ballot is (counter, random id of the process). A rejection raises the counter.
 *  5. Send Prepare to the acceptors of the last known value, and of every value that a promise
 *     returns. Wait until the promises are a quorum of the value with the highest ballot in them.
 *  6. Send Accept with that value or its change, also for a read and after a failed condition. The
 *     value is chosen when a quorum of it has accepted it under this one ballot. Nobody acts on any
 *     other value, even if a majority holds it.
 *  7. To change the acceptors, add the new set as joining. A later round makes it the only set, if
 *     it finds the very value that its proposer knows to be chosen.
 *
 * Leases. Each clock keeps running during a suspend, at 0.8 to 1.2 times the true rate.
 *  8. A root leader whose chosen value is unsealed and names its incarnation sends Renew(value id)
 *     every few seconds. An acceptor grants it if it holds that value id, and stores nothing.
 *  9. Grants of a quorum of that value to one Renew give a lease of 10 s from when it was sent.
 * 10. After a refusal the leader reads the register, which also updates outdated acceptors.
 * 11. The leader of an object group asks a root leader of its incarnation for the remainder of the
 *     lease, and counts it from the time when it asked.
 * 12. A leader checks its lease after a write has committed, just before it acknowledges it.
 *     Reads need the lease too, because the collector deletes shards on their evidence.
 *
 * Recovery
 * 13. The operator names the incarnation to replace. Seal the register if it holds that one, and
 *     give up otherwise. A seal is never withdrawn, and any recovery may complete it.
 * 14. Wait 15 s from the end of that round, even if the register was sealed already. Every lease
 *     has then ended, since 15 / 1.2 = 10 / 0.8. Only now choose the newest replica.
 * 15. Store the new incarnation on that replica. Change the register to it, unsealed, if it still
 *     holds the named incarnation, sealed. Until that is chosen, the new incarnation must not
 *     serve, nor appear in a handshake, where it would fence the winner.
 *
 * Without a quorum of acceptors nothing is acknowledged, and no protocol can tell their loss from a
 * partition. The operator must then keep the missing hosts off and create a new register. The model
 * does not cover that, nor the first value. It assumes the worst of Raft: every incarnation can
 * always commit, may have several leaders, and never meets another. */
#pragma once
#include "model.h"

/* The invariants, by the message for their violation. */
#define TWO_INCARNATIONS "an incarnation acknowledged a write after a successor or a rival had"
#define FORK "the chosen values of the register do not form one sequence"
#define WRONG_SEAL "a recovery stopped an incarnation that its operator had not named"
#define PROGRESS "writes do not resume although a quorum of acceptors is online"

/* The comments name the rule that each one breaks. */
enum bug {
    BUG_NONE,
    BUG_PROMISE_NOT_SYNCED,     /* 1 */
    BUG_VALUE_NOT_SYNCED,       /* 1 */
    BUG_WIPED_KEEPS_ID,         /* 1 */
    BUG_PROMISE_LOWERED,        /* 2 */
    BUG_ACCEPT_IGNORES_PROMISE, /* 3 */
    BUG_ACCEPT_KEEPS_PROMISE,   /* 3 */
    BUG_BALLOT_WITHOUT_ID,      /* 4 */
    BUG_QUORUM_OF_KNOWN_VALUE,  /* 5 */
    BUG_READ_WITHOUT_ACCEPT,    /* 6 */
    BUG_NO_JOINT_VALUE,         /* 7 */
    BUG_JOINT_NOT_CHOSEN,       /* 7 */
    BUG_RENEW_WHILE_SEALED,     /* 8 */
    BUG_RENEW_FOR_RIVAL,        /* 8 */
    BUG_GRANT_BY_INCARNATION,   /* 8 */
    BUG_LEASE_WITHOUT_JOINING,  /* 9 */
    BUG_LEASE_FROM_RESPONSE,    /* 9 */
    BUG_GRANT_OF_OLD_RENEW,     /* 9 */
    BUG_NO_READ_AFTER_REFUSAL,  /* 10 */
    BUG_SUBLEASE_IN_FULL,       /* 11 */
    BUG_SUBLEASE_FROM_RESPONSE, /* 11 */
    BUG_CHECK_ON_ARRIVAL,       /* 12 */
    BUG_SEAL_ANY_INCARNATION,   /* 13 */
    BUG_WAIT_IGNORES_RATES,     /* 14 */
    BUG_WAIT_FROM_START,        /* 14 */
    BUG_NO_WAIT_IF_SEALED,      /* 14 */
    BUG_REPLACE_ANY_SEAL,       /* 15 */
    BUG_START_BEFORE_CHOSEN,    /* 15 */
    BUG_COUNT,
};

enum {
    ACCEPTORS = 9, /* ids; a value names 1 to 7 of them */
    ROOT_LEADERS = 3,
    RECOVERIES = 2,
    OBJECT_LEADERS = 2,
    PROCESSES = ROOT_LEADERS + RECOVERIES + OBJECT_LEADERS, /* in this order */
    VALUES_MAX = 512,
    INCARNATIONS_MAX = 256,
    MESSAGES_MAX = 48,
};

enum event {
    EVENT_SUCCESSOR_ACKNOWLEDGED,
    EVENT_OBJECT_LEADER_ACKNOWLEDGED,
    EVENT_ACKNOWLEDGED_WHILE_SEALED,
    EVENT_OLD_LEADER_FENCED,
    EVENT_RECOVERY_LOST,
    EVENT_SEALED_WHILE_JOINT,
    EVENT_ACCEPTORS_CHANGED,
    EVENT_ACCEPTOR_WIPED,
    EVENT_COUNT,
};

/* Its id is its index in world.values, and 0 means "none". */
struct value {
    unsigned incarnation;
    bool is_sealed;
    uint64_t acceptors, joining;
    unsigned previous; /* the value that it changed; only the checks read it */
};

enum message_type {
    MESSAGE_PREPARE,
    MESSAGE_ACCEPT,
    MESSAGE_RENEW,
    MESSAGE_PROMISE, /* this and the following go to a process */
    MESSAGE_ACCEPTED,
    MESSAGE_REJECTED,
    MESSAGE_GRANTED,
    MESSAGE_REFUSED,
    MESSAGE_SUBLEASE,
    MESSAGE_TYPES,
};

struct message {
    enum message_type type;
    unsigned process, acceptor;
    unsigned value;
    uint64_t request; /* the ballot, or the id of a request for a lease */
    uint64_t number;  /* a ballot of the acceptor, or the remainder of a lease */
};

struct acceptor {
    uint64_t promised, accepted;
    unsigned value;
    uint64_t previous_accepted; /* for BUG_VALUE_NOT_SYNCED */
    unsigned previous_value;
};

enum change { CHANGE_NONE, CHANGE_JOIN, CHANGE_FINISH, CHANGE_SEAL, CHANGE_REPLACE };
enum phase { PHASE_IDLE, PHASE_PREPARE, PHASE_ACCEPT };

struct round {
    enum phase phase;
    enum change change;
    uint64_t ballot, asked, responded;
    uint64_t highest_ballot;
    unsigned found, proposed; /* values */
    unsigned chosen_before;   /* the newest when it began; only the checks read it */
};

/* All of it is lost in a restart. */
struct process {
    uint64_t id, clock_percent;
    unsigned incarnation; /* of a recovery: the new one */
    unsigned known;       /* a chosen value */
    uint64_t counter;
    struct round round;
    /* a leader */
    uint64_t request, requested_at, grants, lease_end;
    unsigned requested_value;
    bool was_refused, had_lease;
    /* a recovery */
    enum { RECOVERY_IDLE, RECOVERY_SEALING, RECOVERY_WAITING, RECOVERY_REPLACING } step;
    unsigned replaces;
    uint64_t wait_end;
};

struct world {
    struct model *model;
    enum bug bug;
    /* Drawn for each seed. */
    unsigned loss_percent, tick_ms_max;
    enum message_type slow_type, lossy_type;

    uint64_t now_ms, id_count;
    struct acceptor acceptors[ACCEPTORS];
    uint64_t down, wiped; /* acceptors */
    uint64_t partition;   /* one side: the acceptors, then the processes */
    struct process processes[PROCESSES];
    struct message messages[MESSAGES_MAX];
    unsigned message_count;
    struct value values[VALUES_MAX];
    unsigned value_count;

    /* For the checks. */
    unsigned chosen;                         /* the newest value whose round has ended */
    unsigned predecessors[INCARNATIONS_MAX]; /* as the operator named them */
    unsigned incarnation_count;
    unsigned acknowledging; /* the incarnation of the last acknowledged write */
};

/* --- rules 1 to 7: register_paxos.c --- */

void message_send(struct world *world, struct message message);
/* A copy to each of the acceptors. */
void message_broadcast(struct world *world, struct message message, uint64_t acceptors);
bool value_has_quorum(const struct value *value, uint64_t acceptors);

void acceptor_receive(struct world *world, const struct message *request);
void acceptor_crash(struct world *world, unsigned id);

/* Abandons the process's previous round. */
void round_begin(struct world *world, struct process *process, enum change change);
/* True: the round has ended, and process->known is its chosen value. */
bool round_receive(struct world *world, struct process *process, const struct message *response);
/* A random set of 1, 3, 5 or 7 acceptors that are not wiped. */
uint64_t draw_acceptors(struct world *world);
