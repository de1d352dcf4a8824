/* See cluster/members.h. */
#include "cluster/members.h"

#include <assert.h>

struct member *members_find(struct members *members, uint64_t node_id)
{
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->of[i].node_id == node_id)
            return &members->of[i];
    }
    return NULL;
}

struct member *members_find_address(struct members *members, const char *address)
{
    for (uint32_t i = 0; i < members->count; i++) {
        if (strcmp(members->of[i].address, address) == 0)
            return &members->of[i];
    }
    return NULL;
}

struct member *members_find_seat(struct members *members, uint64_t seat)
{
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->of[i].seat == seat)
            return &members->of[i];
    }
    return NULL;
}

bool member_precedes(const struct member *a, const struct member *b)
{
    bool is_a_first = a->node_id == a->seat && a->changes == 0;
    bool is_b_first = b->node_id == b->seat && b->changes == 0;
    return is_a_first != is_b_first ? is_a_first : a->number < b->number;
}

/* In earlier releases, a replaced host drops itself from its own table, and at its next start takes
 * a seat as an empty host would. That is never its first start, and it counts no change. */
bool member_is_doubtful(const struct member *member)
{
    bool is_first_start = (uint32_t)member->starts == 1; /* the upper half counts recoveries */
    return member->seat != member->node_id && !is_first_start && member->changes == 0;
}

/* A host that joined later may have had the entry from nobody but its owner. */
bool members_trust_claim(struct members *members, const struct member *claim, uint64_t sender)
{
    const struct member *holder = members_find_seat(members, claim->seat);
    const struct member *witness = members_find(members, sender);
    if (holder == NULL || holder->node_id == claim->node_id || !member_is_doubtful(claim))
        return true;
    return witness != NULL && sender != claim->node_id && witness->number < claim->number;
}

static uint64_t seat_after(uint64_t node_id, uint64_t seat)
{
    uint8_t former[2 * sizeof(uint64_t)];
    store_u64(former, node_id);
    store_u64(former + sizeof(uint64_t), seat);
    return hash64_of(slice_of(former, sizeof former));
}

void member_leave_seat(struct member *host)
{
    host->seat = seat_after(host->node_id, host->seat);
    host->changes++;
}

void member_take_seat_back(struct member *host, const struct member *holder, uint64_t now_ms)
{
    assert(host->seat == holder->seat);
    host->number = holder->number < now_ms ? now_ms : holder->number + 1;
    host->changes++;
}

static bool has_left(const struct member *host, uint64_t seat)
{
    return host->seat == seat_after(host->node_id, seat);
}

bool members_is_replacement(const struct members *members, const struct member *host)
{
    bool is_rejoined = has_left(host, host->node_id);
    for (uint32_t i = 0; i < members->count; i++)
        is_rejoined |= has_left(host, members->of[i].seat);
    return host->seat != host->node_id && !is_rejoined;
}

/* The clock keeps numbers apart that two hosts give without knowing of each other. */
void members_seat(struct members *members, struct member *host, uint64_t now_ms)
{
    const struct member *before = members_find_address(members, host->address);
    host->seat = before != NULL ? before->seat : host->node_id;
    host->changes += before != NULL;
    host->number = now_ms;
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->of[i].number >= host->number)
            host->number = members->of[i].number + 1;
    }
}

void members_reseat(struct members *members, struct member *host)
{
    struct member *holder = members_find_address(members, host->address);
    host->number = 0;
    host->seat = holder != NULL ? holder->seat : host->node_id;
    if (holder != NULL)
        *holder = *host; /* until the first exchange of tables shows where the holder runs now */
    else
        member_leave_seat(host);
}

static bool is_newer(const struct member *known, const struct member *member)
{
    return member->starts != known->starts ? member->starts > known->starts
                                           : member->changes > known->changes;
}

bool member_supersedes(const struct member *known, uint64_t starts, uint64_t life)
{
    return starts <= known->starts && life != known->life;
}

bool member_has_restarted(uint64_t former_starts, uint64_t starts)
{
    bool was_recovered = starts >> 32 != former_starts >> 32;
    return starts > former_starts &&
           (was_recovered || (starts - former_starts) % MEMBER_STARTS_STEP != 0);
}

/* A host is not compared with itself: in a crash, it can forget that it took its seat back. */
static bool is_news(struct members *members, const struct member *member)
{
    const struct member *known = members_find(members, member->node_id);
    const struct member *holder = members_find_seat(members, member->seat);
    return (holder == NULL || holder == known || !member_precedes(member, holder)) &&
           (known == NULL || is_newer(known, member));
}

struct member *members_find_superseded(struct members *members, const struct member *member)
{
    if (!is_news(members, member))
        return NULL;
    struct member *known = members_find(members, member->node_id);
    return known != NULL ? known : members_find_seat(members, member->seat);
}

void members_remember(struct members *history, const struct member *member)
{
    struct member *dropped = members_find(history, member->node_id);
    if (dropped != NULL && !is_newer(dropped, member))
        return;
    if (dropped == NULL && history->count == CLUSTER_HOSTS_MAX)
        dropped = history->of;
    if (dropped != NULL) {
        history->count--;
        memmove(dropped, dropped + 1,
                (size_t)(history->of + history->count - dropped) * sizeof *dropped);
    }
    history->of[history->count++] = *member;
}

enum err members_put(struct members *members, const struct member *member, bool *out_changed)
{
    *out_changed = false;
    if (!is_news(members, member))
        return OK;
    struct member *place = members_find_superseded(members, member);
    if (place == NULL && members->count >= CLUSTER_HOSTS_MAX)
        return FAIL(ERR_LIMIT, "more than %d hosts", CLUSTER_HOSTS_MAX);
    if (place == NULL)
        place = &members->of[members->count++];
    *place = *member;
    *out_changed = true;
    return OK;
}

uint64_t members_hash(const struct members *members)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member *member = &members->of[i];
        uint8_t version[3 * sizeof(uint64_t)];
        store_u64(version, member->node_id);
        store_u64(version + sizeof(uint64_t), member->starts);
        store_u64(version + 2 * sizeof(uint64_t), member->changes);
        sum += hash64_of(slice_of(version, sizeof version));
    }
    return sum;
}

static bool is_address(const char *text)
{
    char address[HOST_ADDRESS_BYTES_MAX];
    return host_address_parse(slice_of_text(text), address) == OK && strcmp(address, text) == 0;
}

static void walk_member(struct codec *codec, struct member *member)
{
    codec_u64(codec, &member->node_id);
    codec_raw(codec, member->key, sizeof member->key);
    codec_u64(codec, &member->seat);
    codec_number(codec, &member->number, UINT64_MAX);
    codec_number(codec, &member->starts, UINT64_MAX);
    codec_u64(codec, &member->life);
    codec_number(codec, &member->changes, UINT64_MAX);
    codec_text(codec, member->address, sizeof member->address);
    if (codec_reading(codec) && !is_address(member->address))
        codec_fail(codec);
}

void members_walk(struct codec *codec, struct members *members)
{
    codec_count(codec, &members->count, CLUSTER_HOSTS_MAX, sizeof(uint64_t) + HOST_KEY_BYTES);
    for (uint32_t i = 0; i < members->count; i++)
        walk_member(codec, &members->of[i]);
}
