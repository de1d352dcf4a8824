/* See access_cache.h.
 *
 * Any request of a reactor can run while another waits. A load therefore fills memory of its own,
 * and stores the finished record in one step. Its confirmation dates from before the load, so a
 * change during the load cannot go unnoticed. */
#include "access_cache.h"

#include "base/hash.h"
#include "base/mem.h"
#include "gateway/key_uses.h"
#include "meta/access_history.h"
#include "meta/access_revision.h"

#include <openssl/crypto.h>

enum {
    IDLE_CONFIRMATIONS_MAX = 120, /* ten minutes of requests for other entries */
    SECRETS_BYTES_MAX = 16 << 20, /* half of the secure heap */
    SECRET_BLOCK_BYTES = 128,     /* it rounds up to a power of two */
    /* The load that a request finds can be too old for it. The next one cannot. */
    JOINS_MAX = 2,
};
#define CONFIRMATION_NS (5 * IO_NS_PER_S)

/* What only one reactor touches. */
struct reactor_cache {
    struct cache *entries;
    struct confirmation latest;
    uint64_t horizon; /* as of `latest` */
    struct list loads;
};

struct access_cache {
    size_t bytes_max;
    unsigned reactor_count;
    _Atomic uint64_t generation;
    struct key_notes *key_notes;
    struct reactor_cache reactors[];
};

struct access_cache *access_cache_new(struct io *io, size_t bytes_max)
{
    unsigned count = io_reactor_count(io);
    struct access_cache *cache = mem_alloc(sizeof *cache + count * sizeof cache->reactors[0]);
    cache->bytes_max = bytes_max;
    cache->reactor_count = count;
    cache->key_notes = key_notes_new();
    for (unsigned i = 0; i < count; i++) {
        cache->reactors[i].entries = cache_new(bytes_max / count);
        list_init(&cache->reactors[i].loads);
    }
    return cache;
}

void access_cache_free(struct access_cache *cache)
{
    for (unsigned i = 0; i < cache->reactor_count; i++) {
        assert(list_empty(&cache->reactors[i].loads));
        cache_free(cache->reactors[i].entries);
    }
    key_notes_free(cache->key_notes);
    mem_free(cache);
}

struct key_notes *gateway_key_notes(const struct gateway *gateway)
{
    return gateway->access->key_notes;
}

void access_cache_forget(struct access_cache *cache)
{
    atomic_fetch_add(&cache->generation, 1);
}

static struct reactor_cache *reactor_of(struct io *io, const struct context *context)
{
    return &context->gateway->access->reactors[io_reactor_index(io)];
}

struct cache *access_cache_entries(struct io *io, const struct context *context)
{
    return reactor_of(io, context)->entries;
}

/* --- policies --- */

static void release_policy(void *policy)
{
    s3_policy_unref(policy);
}

static bool policy_is_shared(const void *policy)
{
    return s3_policy_is_shared(policy);
}

enum s3_error access_cache_policy(struct cache *entries, struct slice text, struct slice bucket,
                                  struct s3_policy **out_policy)
{
    static const struct cache_kind OF_IDENTITY = {release_policy, policy_is_shared};
    static const struct cache_kind OF_BUCKET = {release_policy, policy_is_shared};
    const struct cache_kind *kind = bucket.data != NULL ? &OF_BUCKET : &OF_IDENTITY;
    if (entries == NULL)
        return s3_policy_load(text, bucket, out_policy);
    struct s3_policy *policy = cache_find(entries, kind, text);
    if (policy == NULL) {
        TRY(s3_policy_load(text, bucket, &policy));
        cache_put(entries, kind, text, policy, s3_policy_bytes(policy));
    }
    *out_policy = s3_policy_ref(policy);
    return S3_OK;
}

/* --- loads in progress --- */

/* What is loaded: a record, or with a NULL kind, the confirmation. */
struct subject {
    const struct access_record_kind *kind;
    struct slice name;
};

struct load {
    struct list_node node;
    struct subject subject; /* borrowed from the loader */
    uint64_t hash;
    uint32_t reference_count;
    struct signal ended;
    bool has_succeeded;
    enum s3_error common_error; /* which those who wait would get too, or S3_OK */
};

static void load_unref(struct load *load)
{
    if (--load->reference_count == 0)
        mem_free(load);
}

static struct load *load_begin(struct reactor_cache *reactor, struct subject subject)
{
    struct load *load = mem_new(struct load);
    *load =
        (struct load){.subject = subject, .hash = hash64_of(subject.name), .reference_count = 1};
    signal_init(&load->ended);
    list_push_back(&reactor->loads, &load->node);
    return load;
}

/* Only unavailable metadata counts for those who wait, which keeps them from waiting for it twice.
 * Any other refusal may be older than their requests. */
static void load_end(struct io *io, struct reactor_cache *reactor, struct load *load,
                     enum s3_error error)
{
    load->has_succeeded = error == S3_OK;
    if ((error == S3_SLOW_DOWN || error == S3_SERVICE_UNAVAILABLE) && !io_canceled(io))
        load->common_error = error;
    list_remove(&reactor->loads, &load->node);
    signal_wake_all(io, &load->ended);
    load_unref(load);
}

static struct load *find_load(struct reactor_cache *reactor, struct subject subject)
{
    uint64_t hash = hash64_of(subject.name);
    LIST_EACH(struct load, load, &reactor->loads, node)
    {
        if (load->hash == hash && load->subject.kind == subject.kind &&
            slice_equal(load->subject.name, subject.name))
            return load;
    }
    return NULL;
}

/* Wait for the load of `subject`. *out_has_loaded: there was one, and it has succeeded. */
static enum s3_error join_load(struct io *io, struct reactor_cache *reactor, struct subject subject,
                               bool *out_has_loaded)
{
    struct load *load = find_load(reactor, subject);
    *out_has_loaded = false;
    if (load == NULL)
        return S3_OK;
    load->reference_count++;
    enum err err = signal_wait(io, &load->ended, 0);
    enum s3_error error = load->common_error;
    *out_has_loaded = load->has_succeeded;
    load_unref(load);
    TRY(s3_error_from(err, "access records"));
    return error == S3_OK ? S3_OK : S3_FAIL(error, "access records: the metadata is unavailable");
}

/* --- confirmations --- */

/* The moment at which a request has asked. */
struct asked {
    uint64_t now_ns, generation;
};

static struct asked asked_now(struct io *io, const struct context *context)
{
    return (struct asked){io_now_ns(io), atomic_load(&context->gateway->access->generation)};
}

static bool suffices(const struct confirmation *confirmed, struct asked asked)
{
    return confirmed->expires_ns > asked.now_ns && confirmed->generation >= asked.generation;
}

static bool can_renew(const struct confirmation *former, const struct confirmation *latest)
{
    return former->revision != 0 && former->revision == latest->revision &&
           former->generation == latest->generation;
}

static enum s3_error read_confirmation(struct io *io, struct context *context)
{
    struct reactor_cache *reactor = reactor_of(io, context);
    struct meta_client *meta = context->gateway->options.meta;
    struct asked began = asked_now(io, context);
    struct confirmation read = {began.now_ns + CONFIRMATION_NS, began.generation, 0};
    TRY(s3_error_from(meta_access_revision(io, meta, &read.revision), "revision of access"));
    struct access_horizon horizon = {.generation = reactor->horizon};
    if (!can_renew(&reactor->latest, &read))
        TRY(s3_error_from(meta_horizon_find(io, meta, &horizon), "horizon of access"));
    if (read.expires_ns < reactor->latest.expires_ns ||
        read.generation < reactor->latest.generation)
        return S3_OK;                                  /* a later read has overtaken this one */
    if (read.generation == reactor->latest.generation) /* so the last one has expired */
        cache_sweep(reactor->entries, IDLE_CONFIRMATIONS_MAX);
    reactor->latest = read;
    reactor->horizon = horizon.generation;
    return S3_OK;
}

/* Make the reactor's latest confirmation one that suffices. */
static enum s3_error confirm(struct io *io, struct context *context, struct asked asked)
{
    struct reactor_cache *reactor = reactor_of(io, context);
    struct subject subject = {0};
    bool has_loaded = true;
    for (unsigned i = 0; i < JOINS_MAX && has_loaded && !suffices(&reactor->latest, asked); i++)
        TRY(join_load(io, reactor, subject, &has_loaded));
    if (suffices(&reactor->latest, asked))
        return S3_OK;
    struct load *load = load_begin(reactor, subject);
    enum s3_error error = read_confirmation(io, context);
    load_end(io, reactor, load, error);
    assert(error != S3_OK || suffices(&reactor->latest, asked));
    return error;
}

enum s3_error access_cache_horizon(struct io *io, struct context *context, uint64_t *out_horizon)
{
    TRY(confirm(io, context, asked_now(io, context)));
    *out_horizon = reactor_of(io, context)->horizon;
    return S3_OK;
}

/* --- records --- */

static enum s3_error load_record(struct io *io, struct context *context, struct subject subject,
                                 void **out_record)
{
    struct reactor_cache *reactor = reactor_of(io, context);
    struct confirmation before = reactor->latest;
    void *record = NULL;
    struct load *load = load_begin(reactor, subject);
    enum s3_error error = subject.kind->load(io, context, subject.name, reactor->horizon, &record);
    if (error == S3_OK) {
        struct access_record_head *head = record;
        head->confirmed = before;
        cache_put(reactor->entries, &subject.kind->cached, subject.name, record, head->bytes);
        *out_record = record;
    } else {
        cache_remove(reactor->entries, &subject.kind->cached, subject.name);
    }
    load_end(io, reactor, load, error);
    return error;
}

/* The cached record, if it suffices or the latest confirmation renews it; else NULL. */
static void *find_confirmed(struct reactor_cache *reactor, struct subject subject,
                            struct asked asked)
{
    struct access_record_head *head =
        cache_find(reactor->entries, &subject.kind->cached, subject.name);
    if (head == NULL)
        return NULL;
    if (!head->depends_on_clock && can_renew(&head->confirmed, &reactor->latest))
        head->confirmed = reactor->latest;
    return suffices(&head->confirmed, asked) ? head : NULL;
}

enum s3_error access_cache_find(struct io *io, struct context *context,
                                const struct access_record_kind *kind, struct slice name,
                                void **out_record)
{
    struct reactor_cache *reactor = reactor_of(io, context);
    struct subject subject = {kind, name};
    struct asked asked = asked_now(io, context);
    TRY(confirm(io, context, asked));
    void *record = find_confirmed(reactor, subject, asked);
    bool has_loaded = true;
    for (unsigned i = 0; i < JOINS_MAX && has_loaded && record == NULL; i++) {
        TRY(join_load(io, reactor, subject, &has_loaded));
        record = find_confirmed(reactor, subject, asked);
    }
    if (record == NULL)
        return load_record(io, context, subject, out_record);
    *out_record = record;
    return S3_OK;
}

enum s3_error access_cache_reload(struct io *io, struct context *context,
                                  const struct access_record_kind *kind, struct slice name,
                                  void **out_record)
{
    TRY(confirm(io, context, asked_now(io, context)));
    return load_record(io, context, (struct subject){kind, name}, out_record);
}

/* --- secrets --- */

enum s3_error cached_secret_new(const struct context *context, struct slice text,
                                struct access_record_head *head, struct cached_secret **out_secret)
{
    static_assert(sizeof(struct cached_secret) + S3_SECRET_BYTES_MAX < 2 * SECRET_BLOCK_BYTES);
    assert(text.bytes <= S3_SECRET_BYTES_MAX);
    size_t bytes = sizeof(struct cached_secret) + text.bytes + 1;
    struct cached_secret *secret = OPENSSL_secure_zalloc(bytes);
    if (secret == NULL)
        return S3_FAIL(S3_SLOW_DOWN, "the secure heap is full");
    if (text.bytes > 0)
        memcpy(secret->text, text.data, text.bytes);
    /* In a large cache a secret counts for more than its size, so that all fit the secure heap. */
    size_t weight = context->gateway->access->bytes_max / SECRETS_BYTES_MAX + 1;
    head->bytes += weight * (bytes <= SECRET_BLOCK_BYTES ? 1 : 2) * SECRET_BLOCK_BYTES;
    *out_secret = secret;
    return S3_OK;
}

void cached_secret_free(struct cached_secret *secret)
{
    if (secret != NULL)
        OPENSSL_secure_clear_free(secret, sizeof *secret + strlen(secret->text));
}
