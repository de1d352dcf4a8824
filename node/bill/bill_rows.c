/* See bill_rows.h, and docs/internals/formats for the pages.
 *
 * A page takes new entries only while it is open, and a later page is begun only once it has
 * closed. Pages never shrink, so two writers cannot put the same sample into different pages. */
#include "bill_rows.h"

#include "base/array.h"
#include "base/codec.h"
#include "base/compare.h"
#include "base/hash.h"
#include "base/log.h"
#include "meta/storage_class.h"
#include "runtime/fan_out.h"

#include <stdlib.h>

enum {
    PAGE_VERSION = 1,
    PAGE_BITS = 12,
    DAY_BITS = 20,
    TOKENS = 16,
    HEAD_BYTES_MAX = 64 + TOKENS * 5,
    ENTRY_BYTES_MIN = 3 + METER_COUNTERS,
    ENTRIES_BYTES_OPEN = 3072, /* the rest is for counts that grow */
    ENTRIES_BYTES_MAX = META_SETTING_BYTES_MAX - HEAD_BYTES_MAX,
    WRITES_AT_ONCE = 16,
    CONFLICTS_MAX = 30,
    PAUSE_MS_MAX = 32,
};
static_assert(BILL_DAY_MAX == (1 << DAY_BITS) - 1);

struct bill_entry bill_entry_of(const char *owner, const char *bucket, uint32_t day)
{
    struct bill_entry entry = {.account = account_of_owner(owner), .day = day};
    assert(strlen(bucket) < sizeof entry.bucket);
    memcpy(entry.bucket, bucket, strlen(bucket) + 1);
    if (!account_is_team(&entry.account))
        memcpy(entry.account.name, DEFAULT_ACCOUNT_NAME, sizeof DEFAULT_ACCOUNT_NAME);
    return entry;
}

/* --- pages --- */

/* The upper half of the ids of an account. Accounts that share it skip each other's pages. */
static uint64_t prefix_of(const char *account)
{
    return hash64_of(slice_of_text(account)) >> 32;
}

static uint64_t first_id(uint64_t prefix, uint32_t day)
{
    return prefix << 32 | (uint64_t)day << PAGE_BITS;
}

static uint32_t day_of_id(uint64_t id)
{
    return (uint32_t)id >> PAGE_BITS;
}

struct page {
    struct account_id account;
    uint64_t writes;
    uint32_t tokens[TOKENS]; /* that of the write after N others is at N % TOKENS */
    struct bill_entry *entries;
    uint32_t count, capacity;
};

static void page_deinit(struct page *page)
{
    mem_free(page->entries);
}

static void code_entry(struct codec *codec, struct bill_entry *entry)
{
    codec_text(codec, entry->bucket, sizeof entry->bucket);
    CODEC_NUMBER(codec, entry->storage_class, STORAGE_CLASS_COUNT - 1);
    for (unsigned i = 0; i < METER_COUNTERS; i++)
        codec_number(codec, &entry->values[i], UINT64_MAX);
}

static enum err code_page(struct codec codec, uint64_t id, struct page *page)
{
    uint32_t count = page->count;
    codec_version(&codec, PAGE_VERSION);
    codec_text(&codec, page->account.name, sizeof page->account.name);
    codec_text(&codec, page->account.number, sizeof page->account.number);
    codec_number(&codec, &page->writes, UINT64_MAX);
    for (unsigned i = 0; i < TOKENS && i < page->writes; i++)
        CODEC_NUMBER(&codec, page->tokens[i], UINT32_MAX);
    codec_count(&codec, &count, META_SETTING_BYTES_MAX, ENTRY_BYTES_MIN);
    for (uint32_t i = 0; i < count; i++) {
        if (codec_reading(&codec))
            ARRAY_APPEND(page->entries, page->count, page->capacity,
                         (struct bill_entry){.account = page->account, .day = day_of_id(id)});
        code_entry(&codec, &page->entries[i]);
    }
    return codec_finish(&codec, "page of the bill");
}

static size_t encoded_bytes(struct bill_entry entry, struct bytes *scratch)
{
    bytes_clear(scratch);
    struct codec codec = codec_writer(scratch);
    code_entry(&codec, &entry);
    return scratch->bytes;
}

/* --- batches --- */

enum item_state { ITEM_WAITING, ITEM_SENT, ITEM_STORED };

struct bill_item {
    struct bill_entry entry;
    enum item_state state;
};

/* The items of one account and day. */
struct bill_chain {
    struct bill_item *items;
    uint32_t count, stored_count;
    uint32_t page; /* the next to be tried */
    uint32_t token;
    /* While items are ITEM_SENT: the writes that the page had before. */
    uint64_t former_writes;
    bool is_in_doubt; /* such a write has had an unknown outcome */
};

void bill_batch_deinit(struct bill_batch *batch)
{
    mem_free(batch->items);
    mem_free(batch->chains);
    *batch = (struct bill_batch){.kind = batch->kind};
}

void bill_batch_add(struct bill_batch *batch, const struct bill_entry *entry)
{
    assert(batch->chains == NULL);
    ARRAY_APPEND(batch->items, batch->count, batch->capacity, (struct bill_item){.entry = *entry});
}

static int compare_chains(const struct bill_entry *a, const struct bill_entry *b)
{
    int order = strcmp(a->account.number, b->account.number);
    return order != 0 ? order : (a->day > b->day) - (a->day < b->day);
}

/* Also of items, which begin with their entry. */
static int compare_entries(const void *left, const void *right)
{
    const struct bill_entry *a = left, *b = right;
    int order = compare_chains(a, b);
    order = order != 0 ? order : strcmp(a->bucket, b->bucket);
    return order != 0 ? order : a->storage_class - b->storage_class;
}

static struct bill_entry sum_of(struct bill_entry a, const struct bill_entry *b)
{
    for (unsigned i = 0; i < METER_COUNTERS; i++)
        a.values[i] += b->values[i];
    return a;
}

static void divide(struct io *io, struct bill_batch *batch)
{
    struct bill_item *items = batch->items;
    uint32_t count = 0;
    batch->chain_count = batch->chain_capacity = 0;
    qsort(items, batch->count, sizeof *items, compare_entries);
    for (uint32_t i = 0; i < batch->count; i++) {
        if (count > 0 && compare_entries(&items[count - 1], &items[i]) == 0) {
            items[count - 1].entry = sum_of(items[count - 1].entry, &items[i].entry);
            continue;
        }
        items[count] = items[i];
        if (count == 0 || compare_chains(&items[count - 1].entry, &items[count].entry) != 0) {
            struct bill_chain chain = {.items = &items[count]};
            io_random(io, &chain.token, sizeof chain.token);
            ARRAY_APPEND(batch->chains, batch->chain_count, batch->chain_capacity, chain);
        }
        batch->chains[batch->chain_count - 1].count++;
        count++;
    }
    batch->count = count;
}

static void settle_sent(struct bill_chain *chain, enum item_state state)
{
    for (uint32_t i = 0; i < chain->count; i++) {
        if (chain->items[i].state != ITEM_SENT)
            continue;
        chain->items[i].state = state;
        chain->stored_count += state == ITEM_STORED;
    }
}

/* Learn from the page what has become of the sent items. If it has not changed, their write can
 * still take effect, but then the identical one that follows cannot. */
static void resolve(struct bill_chain *chain, const struct page *page)
{
    bool has_changed = page->writes > chain->former_writes;
    bool is_stored = has_changed && page->tokens[chain->former_writes % TOKENS] == chain->token;
    if (has_changed && page->writes - chain->former_writes > TOKENS) {
        is_stored = chain->is_in_doubt; /* rather too little than twice */
        if (is_stored)
            log_warn("bill: cannot tell whether some usage was stored, and does not repeat it "
                     "account=%s",
                     page->account.name);
    }
    chain->is_in_doubt &= !has_changed;
    settle_sent(chain, is_stored ? ITEM_STORED : ITEM_WAITING);
}

/* Put into the page the waiting items that belong there. False: there are none. */
static bool fill(enum setting_kind kind, struct bill_chain *chain, struct page *page)
{
    AUTO_VALUE(bytes) scratch = {.max = META_SETTING_BYTES_MAX};
    size_t bytes = 0;
    bool has_changed = false;
    for (uint32_t i = 0; i < page->count; i++)
        bytes += encoded_bytes(page->entries[i], &scratch);
    for (struct bill_entry *entry = page->entries; entry != page->entries + page->count; entry++) {
        struct bill_item *item =
            bsearch(entry, chain->items, chain->count, sizeof *item, compare_entries);
        if (item == NULL || item->state != ITEM_WAITING)
            continue;
        if (kind == SETTING_BILL_SAMPLES) {
            item->state = ITEM_STORED;
            chain->stored_count++;
            continue;
        }
        struct bill_entry sum = sum_of(*entry, &item->entry);
        size_t grown = bytes + encoded_bytes(sum, &scratch) - encoded_bytes(*entry, &scratch);
        if (grown > ENTRIES_BYTES_MAX) /* it continues in a later page */
            continue;
        *entry = sum;
        bytes = grown;
        item->state = ITEM_SENT;
        has_changed = true;
    }
    for (uint32_t i = 0; i < chain->count && bytes < ENTRIES_BYTES_OPEN; i++) {
        if (chain->items[i].state != ITEM_WAITING)
            continue;
        ARRAY_APPEND(page->entries, page->count, page->capacity, chain->items[i].entry);
        bytes += encoded_bytes(chain->items[i].entry, &scratch);
        chain->items[i].state = ITEM_SENT;
        has_changed = true;
    }
    return has_changed;
}

struct storing {
    struct meta_client *meta;
    struct bill_batch *batch;
};

static enum err store_page(struct io *io, const struct storing *storing, struct bill_chain *chain)
{
    enum setting_kind kind = storing->batch->kind;
    const struct bill_entry *first = &chain->items[0].entry;
    uint64_t id = first_id(prefix_of(first->account.name), first->day) + chain->page;
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(page) page = {.account = first->account};
    enum err err = meta_setting_find(io, storing->meta, kind, id, &stored);
    if (err != ERR_NOT_FOUND)
        TRY(err == OK ? code_page(codec_reader(bytes_slice(&stored)), id, &page) : err);
    resolve(chain, &page);
    if (strcmp(page.account.number, first->account.number) != 0 || !fill(kind, chain, &page))
        return OK;
    chain->former_writes = page.writes;
    page.tokens[page.writes++ % TOKENS] = chain->token;
    TRY(code_page(codec_writer(&value), id, &page));
    struct slice expected = bytes_slice(&stored);
    err = meta_setting_put(io, storing->meta, kind, id, &expected, bytes_slice(&value));
    if (err == OK)
        settle_sent(chain, ITEM_STORED);
    chain->is_in_doubt = err != OK && (chain->is_in_doubt || err != ERR_PRECONDITION);
    return err;
}

static enum err store_chain(struct io *io, uint32_t index, void *context)
{
    const struct storing *storing = context;
    struct bill_chain *chain = &storing->batch->chains[index];
    for (unsigned conflicts = 0; chain->stored_count < chain->count;) {
        if (chain->page == 1 << PAGE_BITS) { /* it must not hold up the other accounts */
            log_error("bill: cannot store the usage of all buckets: there are too many account=%s",
                      chain->items[0].entry.account.name);
            chain->stored_count = chain->count;
            break;
        }
        enum err err = store_page(io, storing, chain);
        if (err == OK) {
            chain->page++;
            conflicts = 0;
            continue;
        }
        if (err != ERR_PRECONDITION || ++conflicts == CONFLICTS_MAX)
            return err;
        uint8_t chance = 0;
        io_random(io, &chance, sizeof chance);
        TRY(io_sleep_ms(io, chance % PAUSE_MS_MAX));
    }
    return OK;
}

enum err bill_batch_store(struct io *io, struct meta_client *meta, struct bill_batch *batch)
{
    if (batch->count == 0)
        return OK;
    if (batch->chains == NULL)
        divide(io, batch);
    TRY(fan_out_try(io, batch->chain_count, WRITES_AT_ONCE, store_chain,
                    &(struct storing){meta, batch}));
    bill_batch_deinit(batch);
    return OK;
}

/* --- reading and deleting --- */

bool bill_scope_has(const struct bill_scope *scope, const struct bill_entry *entry)
{
    return (scope->account == NULL || strcmp(scope->account, entry->account.name) == 0) &&
           (scope->number == NULL || strcmp(scope->number, entry->account.number) == 0) &&
           (scope->bucket == NULL || strcmp(scope->bucket, entry->bucket) == 0) &&
           scope->from <= entry->day && entry->day <= scope->to;
}

struct walk {
    struct meta_client *meta;
    enum setting_kind kind;
    const struct bill_scope *scope;
    bill_visit_fn *visit; /* NULL: delete the pages */
    void *context;
};

static enum err handle_page(struct io *io, const struct walk *walk, const struct setting *row)
{
    AUTO_VALUE(page) page = {0};
    if (walk->visit == NULL)
        return meta_setting_put(io, walk->meta, walk->kind, row->id, NULL, slice_of(NULL, 0));
    TRY(code_page(codec_reader(bytes_slice(&row->value)), row->id, &page));
    for (uint32_t i = 0; i < page.count; i++) {
        if (bill_scope_has(walk->scope, &page.entries[i]))
            walk->visit(walk->context, &page.entries[i]);
    }
    return OK;
}

/* Between two lists, it skips the days that are out of scope. */
static enum err walk_pages(struct io *io, const struct walk *walk)
{
    const struct bill_scope *scope = walk->scope;
    uint64_t prefix = scope->account != NULL ? prefix_of(scope->account) : 0;
    uint64_t last_prefix = scope->account != NULL ? prefix : UINT32_MAX;
    uint64_t from = first_id(prefix, scope->from);
    while (prefix <= last_prefix) {
        AUTO(setting_page) rows = NULL;
        TRY(meta_setting_list(io, walk->meta, walk->kind, from, &rows));
        for (uint32_t i = 0; i < rows->count; i++) {
            const struct setting *row = &rows->settings[i];
            uint32_t day = day_of_id(row->id);
            if (row->id >> 32 <= last_prefix && scope->from <= day && day <= scope->to)
                TRY(handle_page(io, walk, row));
        }
        if (!rows->truncated)
            break;
        assert(rows->count == META_SETTING_LIST_MAX);
        uint64_t next = rows->settings[rows->count - 1].id + 1;
        prefix = (next >> 32) + (day_of_id(next) > scope->to);
        from = MAX(next, first_id(prefix, scope->from));
    }
    return OK;
}

enum err bill_rows_read(struct io *io, struct meta_client *meta, enum setting_kind kind,
                        const struct bill_scope *scope, bill_visit_fn *visit, void *context)
{
    assert(visit != NULL);
    return walk_pages(io, &(struct walk){meta, kind, scope, visit, context});
}

enum err bill_rows_delete(struct io *io, struct meta_client *meta, enum setting_kind kind,
                          uint32_t last_day)
{
    struct bill_scope scope = {.to = last_day};
    return walk_pages(io, &(struct walk){.meta = meta, .kind = kind, .scope = &scope});
}
