/* The stamps and names of meta/retained.h. */
#include "base/hash.h"
#include "base/text.h"
#include "codec.h"
#include "meta/retained.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define STAMP_REMOVED (UINT64_C(1) << 59)
#define HIDDEN_PREFIX "removed-"
enum { TIME_SHIFT = 16 };

/* Preserved rows are stored with the highest stamp first, so the order is inverted. */
uint64_t retained_stamp_encode(struct retained_stamp stamp)
{
    assert(stamp.time_ms <= RETAINED_MS_MAX && stamp.sequence <= INT16_MAX);
    uint64_t order = stamp.time_ms << TIME_SHIFT | (uint64_t)stamp.sequence << 1 | stamp.is_shared;
    return STAMP_PRESERVED | GENERATION_RETAINED | (stamp.is_removed ? STAMP_REMOVED : 0) |
           (~order & (STAMP_REMOVED - 1));
}

bool retained_stamp_decode(uint64_t stamp, struct retained_stamp *out_stamp)
{
    *out_stamp = (struct retained_stamp){.is_removed = (stamp & STAMP_REMOVED) != 0,
                                         .time_ms = ~stamp >> TIME_SHIFT & RETAINED_MS_MAX,
                                         .sequence = (uint16_t)(~stamp >> 1 & INT16_MAX),
                                         .is_shared = (stamp & 1) == 0};
    return stamp_is_preserved(stamp) && (stamp & GENERATION_RETAINED) != 0;
}

struct point_name point_name_of(uint64_t time_ms)
{
    struct point_name name;
    struct tm date;
    (void)gmtime_r(&(time_t){(time_t)(time_ms / 1000)}, &date); /* the year fits */
    size_t bytes = strftime(name.text, sizeof name.text, "at-%Y%m%d-%H%M%S", &date);
    (void)snprintf(name.text + bytes, sizeof name.text - bytes, "-%03u",
                   (unsigned)(time_ms % 1000));
    return name;
}

/* Formatting the result again rejects whatever strptime tolerates. */
bool point_name_parse(struct slice name, uint64_t *out_time_ms)
{
    char text[] = "at-YYYYMMDD-HHMMSS-000";
    struct tm date = {0};
    uint64_t ms = 0;
    if (name.bytes != strlen(text) && name.bytes != strlen(text) - strlen("-000"))
        return false;
    memcpy(text, name.data, name.bytes);
    const char *rest = strptime(text, "at-%Y%m%d-%H%M%S-", &date);
    if (rest == NULL || text_parse_u64(slice_of_text(rest), 999, &ms) != OK)
        return false;
    *out_time_ms = (uint64_t)timegm(&date) * 1000 + ms;
    return *out_time_ms <= RETAINED_MS_MAX && strcmp(point_name_of(*out_time_ms).text, text) == 0;
}

void retained_usage_add(struct retained_usage *sum, const struct retained_usage *part)
{
    sum->has_skipped |= part->has_skipped;
    if (part->oldest_ms != 0 && (sum->oldest_ms == 0 || part->oldest_ms < sum->oldest_ms))
        sum->oldest_ms = part->oldest_ms;
    sum->total.objects += part->total.objects;
    sum->total.bytes += part->total.bytes;
    for (unsigned i = 0; i < RETAINED_PERIODS; i++) {
        sum->periods[i].objects += part->periods[i].objects;
        sum->periods[i].bytes += part->periods[i].bytes;
    }
}

/* It depends on the bucket's id and time, so no client's bucket is created with its own. */
struct hidden_name bucket_hidden_name(const struct bucket *bucket)
{
    uint8_t identity[2 * sizeof(uint64_t)];
    struct hidden_name name;
    store_u64(identity, bucket->id);
    store_u64(identity + sizeof(uint64_t), bucket->created_ms);
    (void)snprintf(name.text, sizeof name.text, HIDDEN_PREFIX "%016" PRIx64,
                   hash64_of(slice_of(identity, sizeof identity))); /* it fits */
    return name;
}

bool bucket_is_hidden(const struct bucket *bucket)
{
    return strncmp(bucket->name, HIDDEN_PREFIX, strlen(HIDDEN_PREFIX)) == 0 &&
           strcmp(bucket->name, bucket_hidden_name(bucket).text) == 0;
}
