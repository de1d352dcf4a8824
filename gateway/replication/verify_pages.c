/* The pages of gateway/replication_verify.h. A cursor is one of
 *
 *     s STAMP . OFFSET . COVERED . KEY [. ETAGS]  the source's next version; the last two in hex
 *     t QUERY                                     the next page of the target's listing */
#include "verification.h"

#include "base/mem.h"
#include "base/text.h"
#include "meta/iterators.h"
#include "s3/name.h"

#include <inttypes.h>

enum {
    PAGE_MS = 2000,
    KEY_MS_MAX = 20000, /* beyond the time of the page */
    FINDINGS_MIN = 100, /* a page with so many ends */
    SOURCE_PAGE_MAX = 100,
};
#define QUERY_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789%=&._~-"

void verify_page_deinit(struct verify_page *page)
{
    for (uint32_t i = 0; i < page->finding_count; i++) {
        mem_free(page->findings[i].key);
        mem_free(page->findings[i].version_id);
    }
    mem_free(page->findings);
    mem_free(page->next);
}

static bool is_page_over(struct io *io, const struct verification *run)
{
    return io_now_ns(io) >= run->until_ns || run->page->finding_count >= FINDINGS_MIN;
}

/* Returns whether it is another key than before. */
static bool turn_to_key(struct verification *run, struct slice key)
{
    if (run->key.key != NULL && slice_equal_text(key, run->key.key))
        return false;
    remote_key_deinit(&run->key);
    run->key.key = slice_to_text(key);
    return true;
}

/* --- the source --- */

struct source_position {
    uint8_t key[META_KEY_BYTES_MAX];
    size_t key_bytes; /* 0: the start */
    uint64_t stamp;
    struct version_progress progress;
};

static enum err parse_position(struct slice text, struct source_position *position)
{
    uint64_t is_covered = 0;
    TRY(text_parse_u64(slice_take_field(&text, '.'), UINT64_MAX - 1, &position->stamp));
    TRY(text_parse_u64(slice_take_field(&text, '.'), UINT64_MAX, &position->progress.offset));
    TRY(text_parse_u64(slice_take_field(&text, '.'), 1, &is_covered));
    position->progress.is_covered = is_covered != 0;
    struct slice key = slice_take_field(&text, '.');
    struct etag_progress *etags = &position->progress.etags;
    etags->part = ETAG_UNCHECKED;
    if (text.bytes > 0)
        TRY(text_parse_hex(text, (uint8_t *)etags, sizeof *etags));
    position->key_bytes = key.bytes / 2;
    if (position->key_bytes == 0 || position->key_bytes > sizeof position->key)
        return ERR_INVALID;
    return text_parse_hex(key, position->key, position->key_bytes);
}

static char *format_position(const struct list_entry *entry, struct version_progress progress)
{
    AUTO_STRING key = mem_alloc(2 * entry->key.bytes + 1);
    text_hex(entry->key, key);
    /* The MD5 holds up to 63 bytes of data, which must not reach the client or its logs. */
    if (progress.etags.md5.bytes % MD5_BLOCK_BYTES != 0)
        progress.etags = (struct etag_progress){.part = ETAG_UNCHECKED};
    memset(progress.etags.md5.rest, 0, sizeof progress.etags.md5.rest);
    char etags[1 + 2 * sizeof progress.etags + 1] = ".";
    text_hex(slice_of(&progress.etags, sizeof progress.etags), etags + 1);
    return mem_format("s%" PRIu64 ".%" PRIu64 ".%d.%s%s", entry->stamp, progress.offset,
                      progress.is_covered, key, progress.offset != 0 ? etags : "");
}

/* Sets page->next if the page ends before the listing. */
static enum err walk_source(struct io *io, struct verification *run,
                            struct source_position *position)
{
    struct version_progress *progress = &position->progress;
    struct list_query query = {.bucket_id = run->bucket.id,
                               .prefix = run->request->prefix,
                               .after = slice_of(position->key, position->key_bytes),
                               .after_stamp = position->key_bytes > 0 ? position->stamp + 1 : 0,
                               .max = SOURCE_PAGE_MAX};
    (void)turn_to_key(run, query.after); /* so that its progress is kept */
    AUTO_VALUE(list_iterator)
    versions = {
        .client = run->context.gateway->options.meta, .list = meta_version_list, .query = query};
    for (bool is_first = true; list_iterator_next(io, &versions); is_first = false) {
        const struct list_entry *entry = versions.entry;
        if (turn_to_key(run, entry->key))
            *progress = (struct version_progress){0};
        if (entry->stamp != position->stamp)
            progress->offset = 0;
        bool stops = !is_first && is_page_over(io, run);
        if (!stops)
            TRY(verify_source_version(io, run, entry, progress));
        if (stops || progress->offset != 0) {
            run->page->next = format_position(entry, *progress);
            return OK;
        }
    }
    return versions.err;
}

/* --- the target --- */

/* One page of its listing. *position is replaced by that of the next one, or by NULL. */
static enum err check_listing(struct io *io, struct verification *run, char **position)
{
    AUTO_STRING prefix = slice_to_text(run->request->prefix);
    AUTO_STRING query = listing_query((struct listing_request){
        .versions = true, .max_keys = REMOTE_PAGE_MAX, .prefix = prefix, .position = *position});
    AUTO_VALUE(listing_page) page = {0};
    TRY(remote_key_call(io, &run->key,
                        (struct remote_request){.method = "GET", .key = "", .query = query}));
    if (listing_page_parse(run->key.remote->reply.root, &page) != OK ||
        (page.next_query != NULL && strcmp(page.next_query, *position) == 0))
        return remote_key_refuse(
            &run->key,
            explanation_of(
                "the target's listing is malformed, or repeats a page; see the log of the target"));
    for (size_t i = 0; i < page.entries.count; i++) {
        (void)turn_to_key(run,
                          slice_of_text(page.entries.versions[i].key)); /* it has no progress */
        TRY(verify_target_version(io, run, &page.entries.versions[i]));
    }
    mem_free(*position);
    *position = TAKE(page.next_query);
    return OK;
}

static enum err walk_target(struct io *io, struct verification *run, struct slice start)
{
    AUTO_STRING position = slice_to_text(start);
    if (strspn(position, QUERY_CHARACTERS) != start.bytes ||
        (start.bytes > 0 && !slice_starts_with(start, SLICE_LITERAL("key-marker="))))
        return ERR_INVALID;
    do
        TRY(check_listing(io, run, &position));
    while (position != NULL && !is_page_over(io, run));
    run->page->next = position != NULL ? mem_format("t%s", position) : NULL;
    return OK;
}

/* --- a page --- */

/* ERR_INVALID: the cursor is malformed. */
static enum err walk(struct io *io, struct verification *run)
{
    struct slice cursor = run->request->cursor;
    struct source_position position = {0};
    run->until_ns = io_now_ns(io) + PAGE_MS * IO_NS_PER_MS;
    run->key = (struct remote_key){.remote = &run->session.remote,
                                   .target = &run->session.target,
                                   .until_ns = run->until_ns + KEY_MS_MAX * IO_NS_PER_MS};
    if (cursor.bytes > 0 && cursor.data[0] == 't')
        return walk_target(io, run, slice_skip(cursor, 1));
    if (cursor.bytes > 0)
        TRY(cursor.data[0] == 's' ? parse_position(slice_skip(cursor, 1), &position) : ERR_INVALID);
    TRY(walk_source(io, run, &position));
    if (run->page->next == NULL)
        run->page->next = mem_format("t");
    return OK;
}

static enum err choose_link(struct io *io, struct verification *run, struct bytes *out_error)
{
    struct meta_client *meta = run->context.gateway->options.meta;
    struct replication_link *link = NULL;
    TRY(meta_bucket_find(io, meta, run->request->bucket, &run->bucket));
    TRY(replication_draft_load(io, meta, run->bucket.id, &run->draft));
    TRY(replication_draft_choose(run->draft, run->request->target, &link, out_error));
    TRY(replication_target_decode(link->target, &run->session.target));
    struct link_status statuses[REPLICATION_LINKS_MAX];
    TRY(meta_replication_status(io, meta, run->bucket.id, &run->draft->config, statuses));
    run->link_id = link->id;
    run->is_copying = statuses[link - run->draft->config.links].sum.is_copying;
    run->bytes_per_second = run->session.target.bytes_per_second;
    return OK;
}

static enum err verify(struct io *io, struct verification *run, struct bytes *out_error)
{
    struct gateway *gateway = run->context.gateway;
    struct target_session *session = &run->session;
    if (run->request->prefix.bytes > 0 && s3_key_prefix_check(run->request->prefix) != S3_OK)
        return replication_refuse(out_error, ERR_INVALID,
                                  "the prefix must be at most 1024 bytes of UTF-8");
    TRY(choose_link(io, run, out_error));
    TRY(target_session_configure(io, session, gateway, &(struct link_settings){0}, out_error));
    TRY(target_session_probe(io, session, gateway, slice_of(NULL, 0), out_error));
    if (session->heartbeat.peer.incarnation == 0)
        return replication_refuse(
            out_error, ERR_IO,
            "the target has no bucket %s; repeat `shale admin replication add` to create it",
            session->target.bucket);
    enum err err = walk(io, run);
    if (err == ERR_INVALID)
        return replication_refuse(out_error, err,
                                  "the cursor must be the `next` of the previous page");
    if (err == ERR_IO && session->remote.status == 403)
        return replication_refuse(
            out_error, err,
            "the target denies reading; allow the key s3:ListBucket, s3:ListBucketVersions, "
            "s3:GetObject, s3:GetObjectVersion and s3:GetObjectVersionTagging there");
    return err == ERR_IO ? replication_refuse(out_error, err, "%s", run->key.failure.text) : err;
}

enum err replication_verify(struct io *io, struct gateway *gateway,
                            const struct verify_request *request, struct verify_page *page,
                            struct bytes *out_error)
{
    struct exchange no_exchange = {0};
    struct verification *run = mem_new(struct verification);
    run->request = request;
    run->page = page;
    run->context.gateway = gateway;
    run->context.exchange = &no_exchange;
    size_t error_bytes = out_error->bytes;
    enum err err = verify(io, run, out_error);
    if (err != OK && out_error->bytes == error_bytes)
        replication_append_cause(out_error, err);
    context_end_request(io, &run->context);
    remote_key_deinit(&run->key);
    target_session_deinit(&run->session);
    replication_draft_free(run->draft);
    mem_free(run);
    return err;
}
