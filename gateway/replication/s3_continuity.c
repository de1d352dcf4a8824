/* See s3_continuity.h. */
#include "s3_continuity.h"

#include "base/compare.h"
#include "base/mem.h"
#include "runtime/deadline.h"
#include "s3/date.h"
#include "s3_probe.h"
#include "source_read.h"

enum {
    PREFIXES_MAX = 4,
    PAGES_MAX = 5, /* for each prefix */
    PAGE_ENTRIES = 1000,
    SAMPLE_MAX = 16,
    METADATA_TIMEOUT_MS = 5000,
    ROUNDING_MS = 1000,           /* of the times in a listing */
    SKEW_MS_MAX = 15 * 60 * 1000, /* with more, a service refuses the signature */
};

/* The key may be allowed to list only what the rules select. */
struct prefixes {
    struct slice of[PREFIXES_MAX];
    uint32_t count;
};

static struct prefixes prefixes_of(const struct continuity_query *query)
{
    struct prefixes prefixes = {0};
    for (uint32_t i = 0; i < query->config->rule_count && prefixes.count < PREFIXES_MAX; i++) {
        const struct replication_rule *rule = &query->config->rules[i];
        if (rule->link_id == query->state->id && rule->is_enabled)
            prefixes.of[prefixes.count++] = rule->prefix;
    }
    return prefixes;
}

/* ERR_IO: ask again later. Any other error: the target gives no listing. */
static enum err list(struct io *io, const struct continuity_query *query, struct slice prefix,
                     struct listing_request request, struct listing_page *page)
{
    struct remote *remote = query->remote;
    AUTO_STRING prefix_text = slice_to_text(prefix);
    request.versions = true;
    request.prefix = prefix_text;
    AUTO_STRING text = listing_query(request);
    TRY(s3_probe_read_list(io, remote, query->target->bucket, text));
    return listing_page_parse(remote->reply.root, page);
}

/* --- a bucket with another date --- */

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* The time on the target's clock before which only the former bucket can have stored a version.
 * The date alone is a weaker bound: a new bucket can be filled by other hosts, and then edited. */
static uint64_t former_until_ms(struct io *io, const struct continuity_query *query)
{
    const struct link_report *state = query->state;
    uint64_t created_ms =
        state->peer.incarnation != UNDATED_INCARNATION ? query->heartbeat->created_ms : 0;
    uint64_t contact_ms = minus(state->error_ms, state->error[0] != '\0' ? IDLE_HEARTBEAT_MS : 0);
    if (contact_ms == 0)
        return created_ms;
    uint64_t now_ms = io_wall_ms(io), their_ms = 0;
    if (!s3_date_parse_http(remote_header(query->remote, "Date"), &their_ms))
        their_ms = minus(now_ms, SKEW_MS_MAX);
    uint64_t until_ms = minus(their_ms, minus(now_ms, contact_ms));
    return created_ms != 0 ? MIN(created_ms, until_ms) : until_ms;
}

static enum err find_former_version(struct io *io, const struct continuity_query *query,
                                    struct slice prefix, bool *out_is_found)
{
    AUTO_STRING position = NULL;
    for (unsigned pages = 0; pages < PAGES_MAX && (pages == 0 || position != NULL); pages++) {
        AUTO_VALUE(listing_page) page = {0};
        struct listing_request request = {.max_keys = PAGE_ENTRIES, .position = position};
        TRY(list(io, query, prefix, request, &page));
        uint64_t until_ms = minus(former_until_ms(io, query), ROUNDING_MS);
        for (size_t i = 0; i < page.entries.count; i++)
            *out_is_found |= page.entries.versions[i].modified_ms < until_ms;
        mem_free(position);
        position = *out_is_found ? NULL : TAKE(page.next_query);
    }
    return OK;
}

static enum err judge_new_date(struct io *io, const struct continuity_query *query,
                               enum continuity *out_continuity)
{
    struct prefixes prefixes = prefixes_of(query);
    bool is_found = false;
    for (uint32_t i = 0; i < prefixes.count && !is_found; i++) {
        if (find_former_version(io, query, prefixes.of[i], &is_found) == ERR_IO)
            return ERR_IO;
    }
    *out_continuity = is_found ? CONTINUITY_REDATED : CONTINUITY_LOST;
    return OK;
}

/* --- a bucket without a date --- */

static enum err check_empty(struct io *io, const struct continuity_query *query, bool *out_is_empty)
{
    struct prefixes prefixes = prefixes_of(query);
    *out_is_empty = true;
    for (uint32_t i = 0; i < prefixes.count && *out_is_empty; i++) {
        AUTO_VALUE(listing_page) page = {0};
        enum err err =
            list(io, query, prefixes.of[i], (struct listing_request){.max_keys = 1}, &page);
        if (err == ERR_IO)
            return err;
        *out_is_empty = err == OK && page.entries.count == 0 && page.next_query == NULL;
    }
    return OK;
}

static enum err find_confirmed(struct io *io, const struct continuity_query *query,
                               struct slice prefix, bool *out_is_found)
{
    struct context context = {.gateway = query->gateway};
    struct list_query first = {.bucket_id = query->bucket_id, .prefix = prefix, .max = SAMPLE_MAX};
    AUTO(list_page) page = NULL;
    TRY(meta_object_list(io, query->gateway->options.meta, &first, &page));
    for (uint32_t i = 0; i < page->count && !*out_is_found; i++) {
        const struct list_entry *entry = &page->entries[i];
        AUTO(object) object = NULL;
        enum err err = source_version_find(io, &context, query->bucket_id, entry->key,
                                           (struct version_ref){0}, &object);
        TRY(err == ERR_NOT_FOUND ? OK : err);
        *out_is_found = err == OK && object->replication.status == REPLICATION_COMPLETED &&
                        source_rule_of(query->config, query->state->id, object) != NULL;
    }
    return OK;
}

static enum err judge_undated(struct io *io, const struct continuity_query *query,
                              enum continuity *out_continuity)
{
    struct prefixes prefixes = prefixes_of(query);
    bool is_empty = false, has_confirmed = false;
    TRY(check_empty(io, query, &is_empty));
    for (uint32_t i = 0; i < prefixes.count && is_empty && !has_confirmed; i++) {
        if (WITH_DETACHED_TIMEOUT(io, METADATA_TIMEOUT_MS * IO_NS_PER_MS,
                                  find_confirmed(io, query, prefixes.of[i], &has_confirmed)) != OK)
            return ERR_BUSY;
    }
    if (has_confirmed) /* that version may have arrived since the first listing */
        TRY(check_empty(io, query, &is_empty));
    *out_continuity = has_confirmed && is_empty ? CONTINUITY_LOST : CONTINUITY_SAME;
    return OK;
}

enum err s3_continuity_find(struct io *io, const struct continuity_query *query,
                            enum continuity *out_continuity, struct explanation *out_error)
{
    uint64_t recorded = query->state->peer.incarnation, found = query->heartbeat->peer.incarnation;
    assert(found != 0);
    *out_continuity = CONTINUITY_SAME;
    enum err err = OK;
    if (recorded != 0 && recorded != found)
        err = judge_new_date(io, query, out_continuity);
    else if (found == UNDATED_INCARNATION && !query->state->is_copying)
        err = judge_undated(io, query, out_continuity);
    if (err == OK)
        return OK;
    *out_error = err == ERR_IO
                     ? explanation_of_remote(query->remote, query->target)
                     : explanation_of("the target bucket is empty, and the source's metadata is "
                                      "unavailable; see `shale admin status`");
    return ERR_IO;
}
