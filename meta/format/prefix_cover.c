/* See prefix_cover.h. */
#include "prefix_cover.h"

#include "row_codec.h"

static uint32_t seek(const struct prefix_cover *cover, struct slice key)
{
    uint32_t at = 0;
    while (at < cover->count &&
           slice_compare(cover->of[at], slice_first(key, cover->of[at].bytes)) < 0)
        at++;
    return at;
}

const struct slice *prefix_cover_seek(const struct prefix_cover *cover, struct slice key)
{
    uint32_t at = seek(cover, key);
    return at < cover->count ? &cover->of[at] : NULL;
}

/* It replaces those that start with it. */
static bool insert(struct prefix_cover *cover, struct slice prefix)
{
    uint32_t at = seek(cover, prefix);
    if (at < cover->count && slice_starts_with(prefix, cover->of[at]))
        return false;
    uint32_t end = at;
    while (end < cover->count && slice_starts_with(cover->of[end], prefix))
        end++;
    memmove(cover->of + at + 1, cover->of + end, (cover->count - end) * sizeof *cover->of);
    cover->count = cover->count + 1 - (end - at);
    cover->of[at] = prefix;
    return true;
}

static struct slice common_prefix(struct slice a, struct slice b)
{
    size_t bytes = 0;
    while (bytes < a.bytes && bytes < b.bytes && a.data[bytes] == b.data[bytes])
        bytes++;
    return slice_first(a, bytes);
}

bool prefix_cover_add(struct prefix_cover *cover, struct slice prefix)
{
    assert(cover->count <= COVER_PREFIXES_MAX);
    if (!insert(cover, slice_first(prefix, COVER_PREFIX_BYTES_MAX)))
        return false;
    if (cover->count > COVER_PREFIXES_MAX) {
        struct slice longest = {0};
        for (uint32_t i = 1; i < cover->count; i++) {
            struct slice common = common_prefix(cover->of[i - 1], cover->of[i]);
            longest = common.bytes >= longest.bytes ? common : longest;
        }
        (void)insert(cover, longest); /* it replaces two or more */
    }
    assert(cover->count <= COVER_PREFIXES_MAX);
    return true;
}

static void walk_prefix_cover(struct codec *codec, struct prefix_cover *cover)
{
    codec_count(codec, &cover->count, COVER_PREFIXES_MAX, 1);
    for (uint32_t i = 0; i < cover->count; i++) {
        codec_slice(codec, &cover->of[i], COVER_PREFIX_BYTES_MAX);
        if (i > 0 &&
            slice_compare(cover->of[i - 1], slice_first(cover->of[i], cover->of[i - 1].bytes)) >= 0)
            codec_fail(codec);
    }
}

DEFINE_ROW_CODEC(prefix_cover, walk_prefix_cover)
