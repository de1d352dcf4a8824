/* See row_summaries.h. */
#include "row_summaries.h"

#include "base/array.h"
#include "base/hash.h"
#include "change.h"
#include "kv/kv.h"

#include <stdlib.h>

enum {
    SUMMARIES_MAX = 1 << 19, /* about 60 MiB */
    /* A policy of 40 different words then matches one other word in 700. */
    FILTER_BITS = 1024,
    BITS_PER_WORD = 3,
    KEY_BYTES_MAX = 2 + META_ACCESS_NAME_BYTES_MAX,
    CONFIG_KEY_BYTES = 1 + sizeof(uint64_t) + 1,
};
static_assert(KEY_BYTES_MAX <= UINT8_MAX && (int)META_BUCKET_NAME_BYTES_MAX < KEY_BYTES_MAX);

/* --- words --- */

struct word_filter {
    uint64_t bits[FILTER_BITS / 64];
};

static void filter_add_word(struct word_filter *filter, struct slice word)
{
    uint64_t hash = hash64_of(word);
    for (unsigned i = 0; i < BITS_PER_WORD; i++, hash /= FILTER_BITS)
        filter->bits[hash % FILTER_BITS / 64] |= UINT64_C(1) << hash % 64;
}

/* Words end at quotes and slashes. Nearly every policy has a `*` after a slash, so that is none. */
static struct word_filter filter_of(struct slice text)
{
    struct word_filter filter = {0};
    for (size_t start = 0, at = 0; at <= text.bytes; at++) {
        if (at < text.bytes && text.data[at] != '"' && text.data[at] != '/')
            continue;
        struct slice word = slice_of(text.data + start, at - start);
        bool ends_path = start > 0 && text.data[start - 1] == '/' && slice_equal_text(word, "*");
        if (word.bytes > 0 && !ends_path)
            filter_add_word(&filter, word);
        start = at + 1;
    }
    return filter;
}

/* An escape can spell any word. */
static struct word_filter filter_of_json(struct slice text)
{
    struct word_filter all;
    memset(&all, 0xff, sizeof all);
    return slice_find(text, '\\') < text.bytes ? all : filter_of(text);
}

static bool filter_contains(const struct word_filter *filter, const struct word_filter *part)
{
    for (size_t i = 0; i < COUNT_OF(filter->bits); i++) {
        if ((part->bits[i] & ~filter->bits[i]) != 0)
            return false;
    }
    return true;
}

/* --- one row --- */

struct row_summary {
    uint64_t bucket_id;        /* of a bucket or its configuration */
    struct word_filter *words; /* behind the key; NULL: the value has none */
    bool is_deleted;           /* only while loading, so that the load cannot revive the row */
    uint8_t key_bytes;
    uint8_t key[];
};

static struct slice key_of(const struct row_summary *summary)
{
    return slice_of(summary->key, summary->key_bytes);
}

static bool is_summarized(struct slice key)
{
    if (key.bytes < 2 || key.bytes > KEY_BYTES_MAX)
        return false;
    if (key.data[0] == TABLE_ACCESS)
        return key.data[1] == ACCESS_USER || key.data[1] == ACCESS_KEY;
    return key.data[0] == TABLE_BUCKET_NAME ||
           (key.data[0] == TABLE_BUCKET_CONFIG && key.bytes == CONFIG_KEY_BYTES);
}

static struct row_summary *summary_new(struct slice key, const struct word_filter *words)
{
    size_t head_bytes = (sizeof(struct row_summary) + key.bytes + 7) / 8 * 8;
    struct row_summary *summary = mem_alloc(head_bytes + (words != NULL ? sizeof *words : 0));
    summary->key_bytes = (uint8_t)key.bytes;
    memcpy(summary->key, key.data, key.bytes);
    if (words != NULL)
        summary->words = memcpy((uint8_t *)summary + head_bytes, words, sizeof *words);
    return summary;
}

static enum err summarize(struct slice key, struct slice value, struct row_summary **out_summary)
{
    struct bucket_row row = {0};
    struct slice text = {0};
    TRY(key.data[0] == TABLE_BUCKET_NAME ? bucket_row_decode(value, &row)
                                         : bytes_row_decode(value, &text));
    bool is_config = key.data[0] == TABLE_BUCKET_CONFIG;
    bool is_key = key.data[0] == TABLE_ACCESS && key.data[1] == ACCESS_KEY;
    bool has_words = key.data[0] == TABLE_ACCESS ||
                     (is_config && key.data[key.bytes - 1] == BUCKET_CONFIG_POLICY);
    struct word_filter words = {0};
    if (has_words) /* the secret follows the user of a key */
        words = is_key ? filter_of(slice_first(text, slice_find(text, 0))) : filter_of_json(text);
    if (strchr(row.bucket.owner, '/') != NULL) { /* not an access key, which most buckets share */
        words = filter_of(slice_of_text(row.bucket.owner));
        has_words = true;
    }
    struct decoder in = decoder_of(slice_skip(key, 1));
    *out_summary = summary_new(key, has_words ? &words : NULL);
    (*out_summary)->bucket_id = is_config ? decode_key_u64(&in) : row.bucket.id;
    return OK;
}

/* --- the index; the caller holds its mutex --- */

/* The position of the first summary whose key is not below `key`. */
static uint32_t lower_bound(const struct row_summaries *summaries, struct slice key)
{
    uint32_t low = 0;
    for (uint32_t high = summaries->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (slice_compare(key_of(summaries->of[middle]), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void clear(struct row_summaries *summaries, enum summaries_stage stage)
{
    for (uint32_t i = 0; i < summaries->count; i++)
        mem_free(summaries->of[i]);
    mem_free(TAKE(summaries->of));
    summaries->count = summaries->capacity = 0;
    summaries->stage = stage;
}

static bool is_in_use(const struct row_summaries *summaries)
{
    return summaries->stage == SUMMARIES_LOADING || summaries->stage == SUMMARIES_READY;
}

/* Takes `summary`. Unless it `is_newest`, one with the same key prevails. */
static void put(struct row_summaries *summaries, struct row_summary *summary, bool is_newest)
{
    assert(is_in_use(summaries));
    uint32_t at = lower_bound(summaries, key_of(summary));
    if (at < summaries->count && slice_equal(key_of(summaries->of[at]), key_of(summary))) {
        mem_free(is_newest ? summaries->of[at] : summary);
        if (is_newest)
            summaries->of[at] = summary;
    } else if (ARRAY_TRY_GROW(summaries->of, summaries->count, summaries->capacity,
                              SUMMARIES_MAX)) {
        memmove(summaries->of + at + 1, summaries->of + at,
                (summaries->count++ - at) * sizeof(struct row_summary *));
        summaries->of[at] = summary;
    } else {
        mem_free(summary);
        clear(summaries, SUMMARIES_TOO_MANY);
    }
}

static void drop_deleted(struct row_summaries *summaries)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < summaries->count; i++) {
        if (summaries->of[i]->is_deleted)
            mem_free(summaries->of[i]);
        else
            summaries->of[kept++] = summaries->of[i];
    }
    summaries->count = kept;
}

void row_summaries_deinit(struct row_summaries *summaries)
{
    clear(summaries, SUMMARIES_UNUSED);
}

/* --- keeping it current --- */

static void note_row(struct row_summaries *summaries, const struct change_row *row)
{
    struct row_summary *summary = NULL;
    if (row->deleted) {
        summary = summary_new(row->key, NULL);
        summary->is_deleted = true;
    } else if (summarize(row->key, row->value, &summary) != OK) {
        clear(summaries, SUMMARIES_TOO_MANY); /* the lists then report the row */
        return;
    }
    put(summaries, summary, true);
}

void row_summaries_note(struct row_summaries *summaries, const struct change *batch)
{
    if (!change_has_table(batch, TABLE_BUCKET_NAME) &&
        !change_has_table(batch, TABLE_BUCKET_CONFIG) && !change_has_table(batch, TABLE_ACCESS))
        return;
    bool deletes = false;
    pthread_mutex_lock(&summaries->mutex);
    for (uint32_t i = 0; i < batch->count && is_in_use(summaries); i++) {
        if (!is_summarized(batch->rows[i]->key))
            continue;
        note_row(summaries, batch->rows[i]);
        deletes |= batch->rows[i]->deleted;
    }
    if (deletes && summaries->stage == SUMMARIES_READY)
        drop_deleted(summaries);
    pthread_mutex_unlock(&summaries->mutex);
}

/* The mutex is free between rows, so that batches never wait for the store to be read. */
static enum err load_table(struct lane *lane, struct kv *kv, struct row_summaries *summaries,
                           struct row_key prefix)
{
    struct row_key end = prefix;
    row_key_next_prefix(&end);
    AUTO(kv_iterator)
    iterator = kv_iterator_new(lane, kv, NULL, row_key_slice(&prefix), row_key_slice(&end));
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (bool is_wanted = true; is_wanted && kv_iterator_valid(iterator);
         kv_iterator_next(iterator)) {
        AUTO_FREE struct row_summary *summary = NULL;
        if (!is_summarized(kv_iterator_key(iterator)))
            continue;
        TRY(summarize(kv_iterator_key(iterator), kv_iterator_value(iterator), &summary));
        pthread_mutex_lock(&summaries->mutex);
        is_wanted = is_in_use(summaries);
        if (is_wanted)
            put(summaries, TAKE(summary), false);
        pthread_mutex_unlock(&summaries->mutex);
    }
    return kv_iterator_error(iterator);
}

/* Others do without the index meanwhile. */
static enum err load_once(struct lane *lane, struct kv *kv, struct row_summaries *summaries)
{
    pthread_mutex_lock(&summaries->mutex);
    bool loads = summaries->stage == SUMMARIES_UNUSED;
    if (loads)
        summaries->stage = SUMMARIES_LOADING;
    pthread_mutex_unlock(&summaries->mutex);
    if (!loads)
        return OK;
    enum err err = load_table(lane, kv, summaries, row_key_table(TABLE_BUCKET_NAME));
    if (err == OK)
        err = load_table(lane, kv, summaries, row_key_access(ACCESS_USER, slice_of(NULL, 0)));
    if (err == OK)
        err = load_table(lane, kv, summaries, row_key_access(ACCESS_KEY, slice_of(NULL, 0)));
    if (err == OK)
        err = load_table(lane, kv, summaries, row_key_table(TABLE_BUCKET_CONFIG));
    pthread_mutex_lock(&summaries->mutex);
    drop_deleted(summaries);
    if (summaries->stage == SUMMARIES_LOADING && err != OK)
        clear(summaries, SUMMARIES_UNUSED);
    else if (summaries->stage == SUMMARIES_LOADING)
        summaries->stage = SUMMARIES_READY;
    pthread_mutex_unlock(&summaries->mutex);
    return err;
}

/* --- selecting --- */

struct matcher {
    uint32_t kinds;
    struct word_filter *words;
    uint32_t word_count, word_capacity;
    struct name_term {
        struct slice text;
        bool is_prefix;
    } *names; /* by text */
    uint32_t name_count, name_capacity;
    uint64_t *bucket_ids; /* whose configurations match; ascending */
    uint32_t bucket_count, bucket_capacity;
};

static void matcher_deinit(struct matcher *matcher)
{
    mem_free(matcher->words);
    mem_free(matcher->names);
    mem_free(matcher->bucket_ids);
}

static int compare_names(const void *left, const void *right)
{
    const struct name_term *a = left;
    const struct name_term *b = right;
    int order = slice_compare(a->text, b->text);
    return order != 0 ? order : (int)b->is_prefix - (int)a->is_prefix;
}

/* Borrows from the selection. */
static enum err matcher_init(struct matcher *matcher, const struct selection *selection)
{
    matcher->kinds = selection->kinds;
    for (struct slice rest = selection->terms; rest.bytes > 0;) {
        size_t end = slice_find(rest, 0);
        if (end == rest.bytes || rest.data[0] < SELECT_WORD || rest.data[0] > SELECT_PREFIX)
            return FAIL(ERR_INVALID, "invalid term of a selection");
        struct slice text = slice_of(rest.data + 1, end - 1);
        if (rest.data[0] == SELECT_WORD)
            ARRAY_APPEND(matcher->words, matcher->word_count, matcher->word_capacity,
                         filter_of(text));
        else
            ARRAY_APPEND(matcher->names, matcher->name_count, matcher->name_capacity,
                         (struct name_term){text, rest.data[0] == SELECT_PREFIX});
        rest = slice_skip(rest, end + 1);
    }
    if (matcher->name_count > 0)
        qsort(matcher->names, matcher->name_count, sizeof *matcher->names, compare_names);
    return OK;
}

static bool has_word(const struct matcher *matcher, const struct row_summary *summary)
{
    for (uint32_t i = 0; summary->words != NULL && i < matcher->word_count; i++) {
        if (filter_contains(summary->words, &matcher->words[i]))
            return true;
    }
    return false;
}

/* The names ascend from call to call, so *next passes each term once. */
static bool has_name(const struct matcher *matcher, struct slice name, uint32_t *next)
{
    for (; *next < matcher->name_count; ++*next) {
        const struct name_term *term = &matcher->names[*next];
        int order =
            slice_compare(term->is_prefix ? slice_first(name, term->text.bytes) : name, term->text);
        if (order <= 0)
            return order == 0;
    }
    return false;
}

static void find_configured(const struct row_summaries *summaries, struct matcher *matcher)
{
    struct row_key table = row_key_table(TABLE_BUCKET_CONFIG);
    for (uint32_t i = lower_bound(summaries, row_key_slice(&table));
         i < summaries->count && summaries->of[i]->key[0] == TABLE_BUCKET_CONFIG; i++) {
        const struct row_summary *config = summaries->of[i];
        uint8_t kind = config->key[CONFIG_KEY_BYTES - 1];
        if ((kind <= BUCKET_CONFIG_KIND_MAX && (matcher->kinds >> kind & 1) != 0) ||
            has_word(matcher, config))
            ARRAY_APPEND(matcher->bucket_ids, matcher->bucket_count, matcher->bucket_capacity,
                         config->bucket_id);
    }
}

static int compare_ids(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

static void find_matches(const struct row_summaries *summaries, struct matcher *matcher,
                         const struct row_key *prefix, struct slice first, struct bytes *keys)
{
    struct row_key end_key = *prefix;
    row_key_next_prefix(&end_key);
    size_t name_offset = prefix->data[0] == TABLE_BUCKET_NAME ? 1 : 2;
    if (prefix->data[0] == TABLE_BUCKET_NAME)
        find_configured(summaries, matcher);
    uint32_t end = lower_bound(summaries, row_key_slice(&end_key));
    for (uint32_t i = lower_bound(summaries, first), term = 0; i < end; i++) {
        const struct row_summary *row = summaries->of[i];
        if (has_word(matcher, row) ||
            has_name(matcher, slice_skip(key_of(row), name_offset), &term) ||
            (matcher->bucket_count > 0 &&
             bsearch(&row->bucket_id, matcher->bucket_ids, matcher->bucket_count, sizeof(uint64_t),
                     compare_ids) != NULL)) {
            bytes_append_byte(keys, row->key_bytes);
            bytes_append(keys, key_of(row));
        }
    }
}

enum err row_summaries_select(struct lane *lane, struct kv *kv, struct row_summaries *summaries,
                              const struct selection *selection, const struct row_key *prefix,
                              struct slice first, struct selected_rows *out_rows)
{
    *out_rows = (struct selected_rows){
        .is_all = true, .keys = {.max = (size_t)SUMMARIES_MAX * (1 + KEY_BYTES_MAX)}};
    bool has_summaries =
        prefix->data[0] == TABLE_BUCKET_NAME || is_summarized(row_key_slice(prefix));
    if (selection == NULL || !selection->is_narrowed || !has_summaries)
        return OK;
    AUTO_VALUE(matcher) matcher = {0};
    TRY(matcher_init(&matcher, selection));
    TRY(load_once(lane, kv, summaries));
    pthread_mutex_lock(&summaries->mutex);
    out_rows->is_all = summaries->stage != SUMMARIES_READY;
    if (!out_rows->is_all)
        find_matches(summaries, &matcher, prefix, first, &out_rows->keys);
    pthread_mutex_unlock(&summaries->mutex);
    assert(!out_rows->keys.overflow);
    return OK;
}

/* --- visiting the selected rows --- */

void selected_rows_deinit(struct selected_rows *rows)
{
    bytes_deinit(&rows->keys);
}

/* If a selected row has been deleted since, the iterator stops at another, which does no harm. */
static bool seek_selected(struct selected_rows *rows, struct kv_iterator *iterator,
                          struct slice passed)
{
    while (rows->next < rows->keys.bytes) {
        struct slice key = slice_of(rows->keys.data + rows->next + 1, rows->keys.data[rows->next]);
        rows->next += 1 + key.bytes;
        if (slice_compare(key, passed) > 0) {
            kv_iterator_seek(iterator, key);
            return kv_iterator_valid(iterator);
        }
    }
    return false;
}

bool selected_rows_first(struct selected_rows *rows, struct kv_iterator *iterator,
                         struct slice first)
{
    if (!rows->is_all)
        return seek_selected(rows, iterator, slice_of(NULL, 0));
    kv_iterator_seek(iterator, first);
    return kv_iterator_valid(iterator);
}

bool selected_rows_next(struct selected_rows *rows, struct kv_iterator *iterator)
{
    if (!rows->is_all)
        return seek_selected(rows, iterator, kv_iterator_key(iterator));
    kv_iterator_next(iterator);
    return kv_iterator_valid(iterator);
}
