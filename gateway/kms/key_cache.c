/* See key_cache.h. Only the home reactor adds, fills and reuses entries. */
#include "key_cache.h"

#include "base/mem.h"
#include "runtime/deadline.h"
#include "runtime/sync.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdio.h>

enum {
    ENTRIES_MAX = 2 * KMS_KEYS_MAX,
    FAILURE_MS = 1000,
    LOAD_MS = 20000,
    REPORT_MS = 15 * 60 * 1000
};

struct entry {
    char name[KMS_NAME_BYTES_MAX + 1];
    uint32_t version;
    bool is_current;
    bool was_used;      /* since it was unwrapped */
    bool is_unwrapping; /* by one fiber, for which the others wait */
    uint64_t record_until_ns, secret_until_ns;
    struct kms_secret secret;
    /* The last failure is repeated for a moment, which bounds the calls to Vault. */
    uint64_t failure_until_ns;
    uint64_t report_until_ns; /* of a refusal */
    bool awaits_pass;         /* the refusal was seen before a pass had cleared this version */
    enum err err;
    struct kms_failure failure;
};

struct key_cache {
    pthread_mutex_t mutex;
    uint64_t secret_ns;
    uint64_t invalidations;
    struct signal unwrapped;
    uint32_t count;
    struct entry *entries[ENTRIES_MAX]; /* outside core dumps */
};

struct key_cache *key_cache_new(uint64_t secret_ms)
{
    struct key_cache *cache = mem_new(struct key_cache);
    cache->mutex = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    cache->secret_ns = secret_ms * IO_NS_PER_MS;
    signal_init(&cache->unwrapped);
    return cache;
}

void key_cache_free(struct key_cache *cache)
{
    for (uint32_t i = 0; i < cache->count; i++)
        OPENSSL_secure_clear_free(cache->entries[i], sizeof(struct entry));
    mem_free(cache);
}

static void lock(struct key_cache *cache)
{
    int failed = pthread_mutex_lock(&cache->mutex);
    assert(failed == 0);
}

static void unlock(struct key_cache *cache)
{
    int failed = pthread_mutex_unlock(&cache->mutex);
    assert(failed == 0);
}

/* Version 0 means the current one. */
static struct entry *find(struct key_cache *cache, struct slice name, uint32_t version)
{
    for (uint32_t i = 0; i < cache->count; i++) {
        struct entry *entry = cache->entries[i];
        if ((version == 0 ? entry->is_current : entry->version == version) &&
            slice_equal_text(name, entry->name))
            return entry;
    }
    return NULL;
}

/* NULL: every entry is being unwrapped. */
static struct entry *add(struct key_cache *cache, struct slice name, uint32_t version)
{
    struct entry *entry = NULL;
    if (cache->count < ENTRIES_MAX) {
        entry = OPENSSL_secure_zalloc(sizeof *entry);
        assert(entry != NULL);
        cache->entries[cache->count++] = entry;
    } else {
        for (uint32_t i = 0; i < cache->count; i++) {
            struct entry *other = cache->entries[i];
            if (!other->is_unwrapping &&
                (entry == NULL || other->record_until_ns < entry->record_until_ns))
                entry = other;
        }
    }
    if (entry != NULL) {
        *entry = (struct entry){.version = version};
        memcpy(entry->name, name.data, name.bytes);
    }
    return entry;
}

void key_cache_invalidate(struct key_cache *cache, struct slice name)
{
    lock(cache);
    cache->invalidations++;
    for (uint32_t i = 0; i < cache->count; i++) {
        if (slice_equal_text(name, cache->entries[i]->name))
            cache->entries[i]->record_until_ns = cache->entries[i]->failure_until_ns = 0;
    }
    unlock(cache);
}

/* An outage leaves the secret until it expires; a refusal removes it at once. */
static enum err unwrap(struct io *io, struct kms *kms, struct entry *entry)
{
    struct key_cache *cache = kms->cache;
    AUTO_VALUE(kms_secret) secret = {0};
    struct kms_failure failure = {0};
    entry->is_unwrapping = true;
    enum err err =
        key_store_unwrap(io, kms, slice_of_text(entry->name), entry->version, &secret, &failure);
    entry->is_unwrapping = false;
    uint64_t now_ns = io_now_ns(io);
    lock(cache);
    entry->err = err;
    entry->failure = failure;
    entry->failure_until_ns = err == OK ? 0 : now_ns + FAILURE_MS * IO_NS_PER_MS;
    bool is_refused = err == ERR_MISMATCH || err == ERR_CORRUPT;
    entry->report_until_ns = is_refused ? now_ns + REPORT_MS * IO_NS_PER_MS : 0;
    entry->awaits_pass = false;
    if (err == OK || is_refused) {
        entry->secret = secret;
        entry->secret_until_ns = err == OK ? now_ns + cache->secret_ns : 0;
        entry->was_used = false;
    }
    unlock(cache);
    signal_wake_all(io, &cache->unwrapped);
    return err;
}

struct load {
    struct kms *kms;
    struct slice name;
    uint32_t version;
    struct kms_secret *secret;
    struct kms_failure *failure;
    enum err err;
};

static enum err read_record(struct io *io, const struct load *load, struct kms_key *out_key)
{
    enum err err = key_store_find(io, load->kms, load->name, out_key, load->failure);
    if (err == ERR_NOT_FOUND && load->version == 0 &&
        slice_equal_text(load->name, KMS_DEFAULT_KEY)) {
        *load->failure = (struct kms_failure){0};
        err = key_store_create(io, load->kms, load->name, load->failure);
        if (err != ERR_EXISTS)
            TRY(err);
        *load->failure = (struct kms_failure){0};
        err = key_store_find(io, load->kms, load->name, out_key, load->failure);
    }
    TRY(err);
    return kms_require_enabled(out_key, load->failure);
}

/* The entry with a secret that has not expired. */
static enum err fill(struct io *io, const struct load *load, struct entry **out_entry)
{
    struct key_cache *cache = load->kms->cache;
    for (;;) {
        uint64_t now_ns = io_now_ns(io);
        lock(cache);
        struct entry *entry = find(cache, load->name, load->version);
        if (entry == NULL)
            entry = add(cache, load->name, load->version);
        bool has_failed = entry != NULL && now_ns < entry->failure_until_ns;
        unlock(cache);
        if (entry == NULL)
            return FAIL(ERR_BUSY, "too many keys are being unwrapped");
        *out_entry = entry;
        if (now_ns < entry->secret_until_ns)
            return OK;
        if (has_failed || !entry->is_unwrapping) {
            enum err err = has_failed ? entry->err : unwrap(io, load->kms, entry);
            *load->failure = entry->failure;
            return err;
        }
        TRY(signal_wait(io, &cache->unwrapped, 0));
    }
}

static enum err load_entry(struct io *io, struct load *load)
{
    struct key_cache *cache = load->kms->cache;
    uint64_t record_until_ns = io_now_ns(io) + KEY_CACHE_RECORD_MS * IO_NS_PER_MS;
    lock(cache);
    uint64_t invalidations = cache->invalidations;
    unlock(cache);
    struct kms_key key;
    TRY(read_record(io, load, &key));
    if (load->version == 0)
        load->version = key.version;
    struct entry *entry = NULL;
    TRY(fill(io, load, &entry));
    lock(cache);
    if (invalidations == cache->invalidations) { /* otherwise `key` may be outdated */
        struct entry *former = find(cache, load->name, 0);
        if (former != NULL && former->version < key.version)
            former->is_current = false;
        if (load->version == key.version && find(cache, load->name, 0) == NULL)
            entry->is_current = true;
        entry->record_until_ns = record_until_ns;
    }
    entry->was_used = true;
    *load->secret = entry->secret;
    unlock(cache);
    return OK;
}

static void load_fiber(struct io *io, void *argument)
{
    struct load *load = argument;
    SCOPED_DETACHED_TIMEOUT(io, LOAD_MS * IO_NS_PER_MS);
    load->err = load_entry(io, load);
}

enum err key_cache_get(struct io *io, struct kms *kms, struct slice name, uint32_t *version,
                       struct kms_secret *out_secret, struct kms_failure *failure)
{
    uint64_t now_ns = io_now_ns(io);
    lock(kms->cache);
    struct entry *entry = find(kms->cache, name, *version);
    bool is_fresh =
        entry != NULL && now_ns < entry->record_until_ns && now_ns < entry->secret_until_ns;
    if (is_fresh) {
        entry->was_used = true;
        *version = entry->version;
        *out_secret = entry->secret;
    }
    unlock(kms->cache);
    if (is_fresh)
        return OK;
    struct load load = {
        .kms = kms, .name = name, .version = *version, .secret = out_secret, .failure = failure};
    io_call(io, kms->home, load_fiber, &load);
    *version = load.version;
    return load.err;
}

void key_cache_refresh(struct io *io, struct kms *kms)
{
    struct key_cache *cache = kms->cache;
    bool is_reachable = true;
    for (uint32_t i = 0; i < cache->count && !io_canceled(io); i++) {
        struct entry *entry = cache->entries[i];
        uint64_t now_ns = io_now_ns(io);
        lock(cache);
        bool has_expired = now_ns >= entry->secret_until_ns;
        bool is_due = entry->was_used && now_ns + cache->secret_ns / 2 >= entry->secret_until_ns;
        if (has_expired) {
            entry->secret_until_ns = 0; /* another reactor may have read the clock earlier */
            kms_secret_deinit(&entry->secret);
        }
        unlock(cache);
        if (is_due && !has_expired && !entry->is_unwrapping && is_reachable)
            is_reachable = unwrap(io, kms, entry) != ERR_CLOSED;
    }
}

void key_cache_drop_orphans(struct key_cache *cache, const struct kms_inventory *inventory,
                            const struct kms_report *report)
{
    for (uint32_t i = 0; i < inventory->version_count; i++) {
        const struct kms_inventory_version *version = &inventory->versions[i];
        if (version->master.provider == KMS_PROVIDER_VAULT ||
            kms_report_holds(report, &version->master))
            continue;
        lock(cache);
        struct entry *entry = find(cache, slice_of_text(version->key->name), version->number);
        if (entry != NULL) {
            entry->secret_until_ns = 0;
            kms_secret_deinit(&entry->secret);
        }
        unlock(cache);
    }
}

/* A refusal ends when a later pass finds that nothing needs the version any more. */
static bool is_reported(const struct kms_inventory *inventory, struct entry *entry)
{
    for (uint32_t i = 0; i < inventory->key_count; i++) {
        const struct kms_key *key = &inventory->keys[i];
        if (strcmp(key->name, entry->name) != 0)
            continue;
        bool may_be_needed =
            entry->version >= key->rewrapped_version || kms_key_needs_rewrap(inventory, key);
        entry->awaits_pass |= may_be_needed;
        return !key->disabled && (may_be_needed || !entry->awaits_pass);
    }
    return false;
}

void key_cache_find_refusal(struct io *io, struct key_cache *cache,
                            const struct kms_inventory *inventory, char problem[KMS_PROBLEM_BYTES])
{
    for (uint32_t i = 0; i < cache->count; i++) {
        struct entry *entry = cache->entries[i];
        if (io_now_ns(io) < entry->report_until_ns && is_reported(inventory, entry)) {
            (void)snprintf(problem, KMS_PROBLEM_BYTES, "%.250s%s%.250s", entry->failure.message,
                           entry->failure.detail[0] != '\0' ? ": " : "", entry->failure.detail);
        }
    }
}

void key_cache_forget_refusals(struct key_cache *cache)
{
    for (uint32_t i = 0; i < cache->count; i++)
        cache->entries[i]->report_until_ns = 0;
}
