/* See misread.h. */
#include "misread.h"

#include "xl_block.h"

enum {
    SAMPLE_BYTES = 512, /* of each unit */
    /* About 750 layouts are tried, so less than this would match by chance. */
    TEXT_BYTES_MIN = 32,
    COPY_BYTES_MIN = 8,
};

bool misread_choice(const struct xl_choice *choice, struct xl_choice *out_misread)
{
    bool differs = false;
    *out_misread = (struct xl_choice){
        .version = choice->version, .is_lost = choice->is_lost, .ignores_parity = true};
    for (unsigned shard = 0; shard < XL_SHARDS_MAX; shard++) {
        const struct xl_version *entry = choice->entries[shard];
        if (entry == NULL || choice->is_outvoted[shard] || entry->index >= XL_SHARDS_MAX)
            continue;
        differs |= entry->index != shard;
        /* A healed drive can have the index of another, and the later drive prevailed. */
        const struct xl_vote **vote = &out_misread->votes[entry->index];
        if (*vote == NULL || *vote < choice->votes[shard]) {
            *vote = choice->votes[shard];
            out_misread->entries[entry->index] = entry;
        }
    }
    return differs && choice->version->data_shards > 1;
}

/* --- recognizing content --- */

static bool has_signature(struct slice data)
{
    static const struct {
        unsigned offset;
        uint32_t value;
    } signatures[] = {
        {0, 0x89504e47},   /* PNG */
        {0, 0xffd8ffe0},   /* JPEG: JFIF */
        {0, 0xffd8ffe1},   /* JPEG: Exif */
        {0, 0xffd8ffdb},   /* JPEG */
        {0, 0x47494638},   /* GIF */
        {0, 0x49492a00},   /* TIFF */
        {0, 0x52494646},   /* WebP, WAV, AVI */
        {4, 0x66747970},   /* MP4, HEIC */
        {0, 0x1a45dfa3},   /* Matroska */
        {0, 0x25504446},   /* PDF */
        {0, 0x504b0304},   /* ZIP, office documents */
        {0, 0x1f8b0800},   /* gzip */
        {0, 0x1f8b0808},   /* gzip with a name */
        {0, 0x28b52ffd},   /* Zstandard */
        {0, 0xfd377a58},   /* xz */
        {0, 0x377abcaf},   /* 7z */
        {257, 0x75737461}, /* tar */
        {0, 0x50415231},   /* Parquet */
        {0, 0x4f626a01},   /* Avro */
        {0, 0x53514c69},   /* SQLite */
        {0, 0x7f454c46},   /* ELF */
    };
    for (size_t i = 0; i < sizeof signatures / sizeof signatures[0]; i++) {
        struct slice field = slice_first(slice_skip(data, signatures[i].offset), sizeof(uint32_t));
        uint32_t value = 0;
        for (size_t at = 0; at < field.bytes; at++)
            value = value << 8 | field.data[at];
        if (value == signatures[i].value)
            return true;
    }
    return false;
}

/* UTF-8 without control characters, which may begin and end within a character. */
static bool is_text(struct slice data)
{
    size_t at = 0;
    while (at < data.bytes && at < 3 && (data.data[at] & 0xc0) == 0x80)
        at++;
    for (unsigned expected = 0; at < data.bytes; at++) {
        uint8_t c = data.data[at];
        if (((c & 0xc0) == 0x80) != (expected > 0) || c == 0x7f || c > 0xf4 ||
            (c < ' ' && c != '\t' && c != '\n' && c != '\r'))
            return false;
        expected = expected > 0 ? expected - 1 : (unsigned)(c >= 0xc0) + (c >= 0xe0) + (c >= 0xf0);
    }
    return true;
}

bool block_is_recognized(struct slice block)
{
    return has_signature(block) || (block.bytes >= TEXT_BYTES_MIN && is_text(block));
}

/* --- undoing --- */

/* One way in which a block can have been misread. */
struct layout {
    struct slice block, original;
    unsigned data_shards;
    size_t unit_bytes, sample_bytes;
    uint32_t present;
    uint8_t *units[XL_SHARDS_MAX];
    uint8_t sample[SAMPLE_BYTES];
};

static struct slice sample_of(const struct layout *layout, struct slice block, unsigned unit)
{
    return slice_of(block.data + unit * layout->unit_bytes, layout->sample_bytes);
}

/* The beginning of a unit of the block that was misread. Valid until the next call. */
static struct slice undo(struct layout *layout, unsigned unit)
{
    xl_block_compute(layout->units, layout->present, (uint32_t)layout->sample_bytes, unit,
                     layout->sample);
    return slice_of(layout->sample, layout->sample_bytes);
}

static bool gives_file(struct layout *layout)
{
    bool was_text = true;
    for (unsigned unit = 0; unit < layout->data_shards; unit++) {
        struct slice undone = undo(layout, unit);
        if (unit == 0 && has_signature(undone))
            return true;
        if (undone.bytes < TEXT_BYTES_MIN || !is_text(undone))
            return false;
        was_text &= is_text(sample_of(layout, layout->block, unit));
    }
    return !was_text;
}

static bool gives_original(struct layout *layout)
{
    bool was_equal = true;
    for (unsigned unit = 0; unit < layout->data_shards; unit++) {
        struct slice wanted = sample_of(layout, layout->original, unit);
        if (!slice_equal(undo(layout, unit), wanted))
            return false;
        was_equal &= slice_equal(sample_of(layout, layout->block, unit), wanted);
    }
    return !was_equal && layout->sample_bytes * layout->data_shards >= COPY_BYTES_MIN;
}

static bool try_rotations(struct layout *layout, unsigned shard_count,
                          bool (*fits)(struct layout *layout))
{
    for (unsigned rotation = 1; rotation < shard_count; rotation++) {
        layout->present = 0;
        for (unsigned drive = 0; drive < layout->data_shards; drive++) {
            unsigned shard = (drive + rotation) % shard_count;
            layout->present |= 1U << shard;
            layout->units[shard] =
                (uint8_t *)(uintptr_t)sample_of(layout, layout->block, drive).data;
        }
        if (fits(layout))
            return true;
    }
    return false;
}

static bool try_layouts(struct layout *layout, bool (*fits)(struct layout *layout))
{
    assert(layout->block.bytes <= MISREAD_BLOCK_BYTES);
    for (unsigned k = 2; k <= XL_SHARDS_MAX; k++) {
        layout->data_shards = k;
        layout->unit_bytes = (layout->block.bytes + k - 1) / k;
        /* The last unit was cut where the padding should have begun. */
        struct slice last = slice_skip(layout->block, (k - 1) * layout->unit_bytes);
        layout->sample_bytes = slice_first(last, SAMPLE_BYTES).bytes;
        for (unsigned n = k; last.bytes > 0 && n <= 2 * k && n <= XL_SHARDS_MAX; n++) {
            if (try_rotations(layout, n, fits))
                return true;
        }
    }
    return false;
}

bool block_is_misread_file(struct slice block)
{
    return try_layouts(&(struct layout){.block = block}, gives_file);
}

bool block_is_misread_copy(struct slice block, struct slice original)
{
    assert(block.bytes == original.bytes);
    return try_layouts(&(struct layout){.block = block, .original = original}, gives_original);
}
