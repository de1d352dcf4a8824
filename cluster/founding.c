/* See cluster/founding.h. */
#include "cluster/founding.h"
#include <assert.h>

/* Deliberate bugs that the tests must notice. */
#ifndef FOUNDING_MUTANT
#define FOUNDING_MUTANT 0
#endif
enum {
    MUTANT_ONE_QUESTION = 1,   /* founds without the second one */
    MUTANT_LATE_ANSWERS = 2,   /* to earlier questions count */
    MUTANT_ANY_LIFE = 3,       /* a host may have started anew between the questions */
    MUTANT_TELLS_TOO_SOON = 4, /* of a cluster that is on no drive yet */
};

/* Encodes FOUNDING_EMPTY of a host that abstains. */
enum { STATE_ABSTAINING = FOUNDING_MEMBER + 1 };

static void start_round(struct founding *founding, bool claims)
{
    founding->round++;
    founding->claims = claims;
    for (uint32_t i = 0; i < CLUSTER_HOSTS_MAX; i++)
        founding->others[i].agrees = false;
}

/* The place of the first host that is not known to abstain; `count` if there is none. */
static uint32_t first_place(const struct founding *founding)
{
    uint32_t place = 0;
    while (place < founding->count &&
           (place == founding->place ? founding->own.abstains : founding->others[place].abstains))
        place++;
    return place;
}

bool founding_lacks_founder(const struct founding *founding)
{
    return founding->own.state == FOUNDING_EMPTY && first_place(founding) == founding->count;
}

static bool all_agree(const struct founding *founding)
{
    for (uint32_t i = 0; i < founding->count; i++) {
        if (i != founding->place && !founding->others[i].agrees)
            return false;
    }
    return founding->place == first_place(founding);
}

static void decide(struct founding *founding, const uint8_t *cluster_id)
{
    assert(founding->own.state != FOUNDING_MEMBER);        /* I28 */
    assert(cluster_id != NULL || !founding->own.abstains); /* I79 */
    founding->own.state = FOUNDING_DECIDED;
    founding->founds = cluster_id == NULL;
    if (cluster_id != NULL)
        memcpy(founding->own.cluster_id, cluster_id, CLUSTER_ID_BYTES);
}

static void begin(struct founding *founding, const struct host_list *list, uint64_t life,
                  bool abstains)
{
    assert(life != 0);
    *founding = (struct founding){
        .own = {.life = life,
                .list_hash = host_list_hash(list),
                .state = FOUNDING_EMPTY,
                .abstains = abstains},
        .place = list->own,
        .count = list->count,
        .round = 1,
    };
    if (all_agree(founding))
        decide(founding, NULL);
}

void founding_begin(struct founding *founding, const struct host_list *list, uint64_t life)
{
    begin(founding, list, life, false);
}

void founding_begin_abstaining(struct founding *founding, const struct host_list *list,
                               uint64_t life)
{
    begin(founding, list, life, true);
}

void founding_begin_member(struct founding *founding, const struct host_list *list, uint64_t life,
                           const uint8_t cluster_id[CLUSTER_ID_BYTES])
{
    founding_begin(founding, list, life);
    decide(founding, cluster_id);
    founding_settle(founding, cluster_id);
}

struct founding_word founding_answer(struct founding *founding, bool claims)
{
    if (claims && founding->own.state == FOUNDING_EMPTY)
        start_round(founding, false);
    return founding->own;
}

static bool tells_of_cluster(const struct founding_word *word)
{
    return word->state == FOUNDING_MEMBER ||
           (FOUNDING_MUTANT == MUTANT_TELLS_TOO_SOON && word->state == FOUNDING_DECIDED);
}

void founding_hear(struct founding *founding, uint32_t place, uint64_t round,
                   const struct founding_word *word)
{
    assert(place < founding->count);
    bool late = round != founding->round && FOUNDING_MUTANT != MUTANT_LATE_ANSWERS;
    if (founding->own.state != FOUNDING_EMPTY || late)
        return;
    if (tells_of_cluster(word)) {
        decide(founding, word->cluster_id);
        return;
    }
    bool agrees = word->state == FOUNDING_EMPTY && word->list_hash == founding->own.list_hash &&
                  word->first_life == founding->own.life;
    bool same_life =
        word->life == founding->others[place].life || FOUNDING_MUTANT == MUTANT_ANY_LIFE;
    founding->others[place].life = word->life;
    founding->others[place].abstains = word->abstains && word->state == FOUNDING_EMPTY;
    uint32_t first = first_place(founding);
    founding->own.first_life = first < founding->count ? founding->others[first].life : 0;
    if (founding->claims && !(agrees && same_life))
        start_round(founding, false);
    else
        founding->others[place].agrees = agrees;
    if (!all_agree(founding))
        return;
    if (founding->claims || FOUNDING_MUTANT == MUTANT_ONE_QUESTION)
        decide(founding, NULL);
    else
        start_round(founding, true);
}

void founding_settle(struct founding *founding, const uint8_t cluster_id[CLUSTER_ID_BYTES])
{
    assert(founding->own.state == FOUNDING_DECIDED);
    founding->own.state = FOUNDING_MEMBER;
    memcpy(founding->own.cluster_id, cluster_id, CLUSTER_ID_BYTES);
}

void founding_word_walk(struct codec *codec, struct founding_word *word)
{
    codec_u64(codec, &word->life);
    codec_u64(codec, &word->first_life);
    codec_u64(codec, &word->list_hash);
    uint32_t state =
        word->abstains && word->state == FOUNDING_EMPTY ? STATE_ABSTAINING : (uint32_t)word->state;
    CODEC_NUMBER(codec, state, STATE_ABSTAINING);
    if (codec_reading(codec)) {
        word->abstains = state == STATE_ABSTAINING;
        word->state = word->abstains ? FOUNDING_EMPTY : (enum founding_state)state;
    }
    codec_raw(codec, word->cluster_id, sizeof word->cluster_id);
    if (codec_reading(codec) && word->state == 0)
        codec_fail(codec);
}
