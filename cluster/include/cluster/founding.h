/* Who founds a cluster and who joins it, when its hosts are started with one list. Pure.
 *
 * A host without a cluster asks all others of the list, again and again, what they are. Whoever
 * hears of a cluster joins it. The first of the list founds one when there is none: all others said
 * so, and say so again, in the same lives, when they are asked after the last of them had answered.
 * In between was a moment without a cluster. Who answers the second question takes no answer any
 * more to what it asked before, so a cluster that was gone in that moment is not joined later.
 *
 * A host that cannot keep the metadata abstains; the first that does not is then the founder.
 *
 * So there are never two clusters as long as one host of the list remembers the first. */
#pragma once
#include "cluster/members.h"

enum founding_state {
    FOUNDING_EMPTY = 1,
    FOUNDING_DECIDED = 2, /* founds or joins; not on its drives yet, so nobody relies on it */
    FOUNDING_MEMBER = 3,
};

/* What a host says of itself. */
struct founding_word {
    uint64_t life;       /* random, another one at each start */
    uint64_t first_life; /* of the host that it reached as the first of the list; 0: none */
    uint64_t list_hash;
    enum founding_state state;
    bool abstains; /* from founding; only told while the state is FOUNDING_EMPTY */
    uint8_t cluster_id[CLUSTER_ID_BYTES]; /* zeros while empty */
};
void founding_word_walk(struct codec *codec, struct founding_word *word);

struct founding {
    struct founding_word own;
    uint32_t place, count; /* in the list, or HOST_OUTSIDE */
    bool founds;           /* what was decided */
    uint64_t round;
    bool claims; /* the second question */
    struct {
        uint64_t life;
        bool abstains;
        bool agrees; /* in this round: there is no cluster, and we are to found it */
    } others[CLUSTER_HOSTS_MAX];
};

/* `life` is not 0. A list of one founds at once. Also for a host that was cut off before it was
 * settled: nobody relies on what its drives say. */
void founding_begin(struct founding *founding, const struct host_list *list, uint64_t life);
/* The same for a host that only joins. */
void founding_begin_abstaining(struct founding *founding, const struct host_list *list,
                               uint64_t life);
/* Every host of the list has said that it has no cluster and abstains. */
bool founding_lacks_founder(const struct founding *founding);
/* For a member of a cluster that starts again. */
void founding_begin_member(struct founding *founding, const struct host_list *list, uint64_t life,
                           const uint8_t cluster_id[CLUSTER_ID_BYTES]);
/* Answer another host; `claims` is what its own struct said when it asked. */
struct founding_word founding_answer(struct founding *founding, bool claims);
/* Host `place` of the list answered what was asked in `round`. To be asked while the state is
 * FOUNDING_EMPTY. When it is FOUNDING_DECIDED: with `founds` make a cluster, else join
 * own.cluster_id. */
void founding_hear(struct founding *founding, uint32_t place, uint64_t round,
                   const struct founding_word *word);
/* The drives belong to the cluster now, and have or had its metadata. */
void founding_settle(struct founding *founding, const uint8_t cluster_id[CLUSTER_ID_BYTES]);
