/* The rules of meta/incarnation.h. Pure. */
#include "meta/incarnation.h"

#include "base/codec.h"

#include <assert.h>
#include <inttypes.h>

/* A recovery skips at most this share of the remaining epochs: the first one draws from 8,192, and
 * there is room for about a thousand. */
enum { EPOCH_SHARE = 128 };
#define TERM_END ((uint64_t)META_EPOCH_END << META_EPOCH_TERM_BITS)

static uint32_t lineage_count(const struct meta_incarnation *incarnation)
{
    return incarnation->number < META_LINEAGE_MAX ? (uint32_t)incarnation->number
                                                  : META_LINEAGE_MAX;
}

static bool descends_from(const struct meta_incarnation *child,
                          const struct meta_incarnation *ancestor)
{
    if (child->number < ancestor->number)
        return false;
    uint64_t distance = child->number - ancestor->number;
    return distance >= lineage_count(child) ||
           child->lineage[distance].id == ancestor->lineage[0].id;
}

enum meta_incarnation_order meta_incarnation_compare(const struct meta_incarnation *own,
                                                     const struct meta_incarnation *other)
{
    if (descends_from(own, other))
        return own->number == other->number ? META_INCARNATION_SAME : META_INCARNATION_OLDER;
    return descends_from(other, own) ? META_INCARNATION_NEWER : META_INCARNATION_UNRELATED;
}

enum err meta_incarnation_next(const struct meta_incarnation *parent, uint64_t term_max,
                               uint64_t last_term, uint64_t last_index, const uint64_t random[2],
                               struct meta_incarnation *out_next)
{
    assert(last_term <= term_max);
    if (term_max < parent->lineage[0].term)
        term_max = parent->lineage[0].term;
    uint64_t epoch = (term_max >> META_EPOCH_TERM_BITS) + META_EPOCH_SPAN;
    if (epoch + META_EPOCH_SPAN > META_EPOCH_END)
        return FAIL(ERR_LIMIT, "no epoch is left above term=%" PRIu64, term_max);
    uint64_t choices = (META_EPOCH_END - META_EPOCH_SPAN - epoch) / EPOCH_SHARE + 1;
    epoch += random[0] % choices;
    struct meta_incarnation next = {.number = parent->number + 1,
                                    .lineage = {{.id = random[1] | 1,
                                                 .term = epoch << META_EPOCH_TERM_BITS,
                                                 .last_term = last_term,
                                                 .last_index = last_index}}};
    memcpy(next.lineage + 1, parent->lineage, sizeof next.lineage - sizeof next.lineage[0]);
    *out_next = next;
    return OK;
}

bool meta_incarnation_supersedes(const struct meta_incarnation *incarnation, uint64_t last_term)
{
    return last_term < incarnation->lineage[0].term;
}

/* A log that ends in an earlier term than a kept entry may have entries beyond it, but none that
 * were committed: the leader of the later term had all of those (Raft §5.4.1). */
bool meta_incarnation_lacks(const struct meta_incarnation *incarnation, uint64_t last_term,
                            uint64_t last_index)
{
    for (uint32_t i = 0; i < lineage_count(incarnation); i++) {
        const struct meta_fork *fork = &incarnation->lineage[i];
        if (last_term >= fork->term)
            return false;
        if (last_term > fork->last_term ||
            (last_term == fork->last_term && last_index > fork->last_index))
            return true;
    }
    return incarnation->number > META_LINEAGE_MAX; /* the deciding recovery is forgotten */
}

static void walk(struct codec *codec, struct meta_incarnation *incarnation)
{
    uint64_t term_end = TERM_END;
    codec_number(codec, &incarnation->number, META_EPOCH_END);
    for (uint32_t i = 0; i < lineage_count(incarnation); i++) {
        struct meta_fork *fork = &incarnation->lineage[i];
        codec_u64(codec, &fork->id);
        codec_number(codec, &fork->term, TERM_END);
        codec_number(codec, &fork->last_term, TERM_END);
        codec_number(codec, &fork->last_index, UINT64_MAX);
        if (codec_reading(codec) && (fork->term >= term_end || fork->last_term >= fork->term))
            codec_fail(codec);
        term_end = fork->term;
    }
}

void meta_incarnation_encode(const struct meta_incarnation *incarnation, struct bytes *out)
{
    struct meta_incarnation copy = *incarnation;
    struct codec codec = codec_writer(out);
    if (copy.number > 0)
        walk(&codec, &copy);
}

enum err meta_incarnation_decode(struct slice encoded, struct meta_incarnation *out_incarnation)
{
    struct meta_incarnation incarnation = {0};
    struct codec codec = codec_reader(encoded);
    if (encoded.bytes > 0)
        walk(&codec, &incarnation);
    if (encoded.bytes > 0 && incarnation.number == 0)
        codec_fail(&codec); /* incarnation 0 has no bytes */
    TRY(codec_finish(&codec, "incarnation"));
    *out_incarnation = incarnation;
    return OK;
}
