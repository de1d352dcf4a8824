/* Finding replicas among the versions of a key; see s3_replica.h. */
#include "s3_replica.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdio.h>

enum { EMPTY_PAGES_MAX = 100 };

void remote_key_forget(struct remote_key *key)
{
    history_deinit(&key->history);
    mem_free(TAKE(key->replicas));
    mem_free(TAKE(key->next_query));
    key->has_begun = key->has_read_current = false;
}

/* Then the target has no version of it. */
static bool rejects_name(const struct remote *remote)
{
    return strcmp(remote->code, "KeyTooLongError") == 0 ||
           strcmp(remote->code, "XMinioInvalidObjectName") == 0 ||
           strcmp(remote->code, "XMinioInvalidResourceName") == 0;
}

/* A key that is missing from listings would lose its deletions, and gain duplicates. */
static enum err check_absence(struct io *io, struct remote_key *key)
{
    struct replica current;
    if (!key->has_read_current)
        TRY(replica_read(io, key, NULL, &current));
    if (!key->has_current || remote_key_is_aliased(key))
        return OK;
    return remote_key_refuse(
        key, explanation_of("the target has this key but does not list it, as MinIO does with a/b "
                            "beside an object a; rename one of them, and delete it there"));
}

/* The key precedes all others that it is a prefix of. */
static enum err read_page(struct io *io, struct remote_key *key)
{
    AUTO_STRING query = listing_query((struct listing_request){.versions = true,
                                                               .max_keys = REMOTE_PAGE_MAX,
                                                               .prefix = key->key,
                                                               .position = key->next_query});
    AUTO_VALUE(listing_page) page = {0};
    enum err err = remote_key_call(
        io, key, (struct remote_request){.method = "GET", .key = "", .query = query});
    TRY(rejects_name(key->remote) ? OK : err);
    if (err == OK && listing_page_parse(key->remote->reply.root, &page) != OK)
        return remote_key_refuse(
            key, explanation_of("the target's listing of its versions is malformed; check that the "
                                "service supports ListObjectVersions"));
    key->has_begun = true;
    mem_free(key->next_query);
    key->next_query = TAKE(page.next_query);
    ARRAY_RESIZE(key->replicas, key->history.count + page.entries.count + 1);
    for (size_t i = 0; i < page.entries.count; i++) {
        struct listed *entry = &page.entries.versions[i];
        if (strcmp(entry->key, key->key) != 0) {
            mem_free(TAKE(key->next_query));
            continue;
        }
        mem_free(TAKE(entry->key));
        key->replicas[key->history.count] =
            (struct replica){.kind = entry->is_marker ? REPLICA_ABSENT : REPLICA_UNKNOWN};
        history_take(&key->history, entry);
    }
    return OK;
}

enum err remote_key_list(struct io *io, struct remote_key *key, size_t index, bool *out_exists)
{
    for (unsigned pages = 0;
         index >= key->history.count && (!key->has_begun || key->next_query != NULL); pages++) {
        if (pages == EMPTY_PAGES_MAX)
            return remote_key_refuse(key,
                                     explanation_of("the target's listing of its versions does not "
                                                    "advance; see the log of the target"));
        if (key->history.count >= REMOTE_VERSIONS_MAX)
            return remote_key_refuse(key, explanation_of("the key has more than %d versions at the "
                                                         "target; expire noncurrent versions there",
                                                         REMOTE_VERSIONS_MAX));
        TRY(read_page(io, key));
    }
    *out_exists = index < key->history.count;
    return key->history.count == 0 ? check_absence(io, key) : OK;
}

enum err remote_key_identify(struct io *io, struct remote_key *key, size_t index)
{
    struct replica *replica = &key->replicas[index];
    return replica->kind == REPLICA_UNKNOWN
               ? replica_read(io, key, key->history.versions[index].id, replica)
               : OK;
}

void replica_etag_text(const struct object_etag *etag, char out[ETAG_TEXT_BYTES])
{
    size_t chars = 2 * sizeof etag->md5;
    text_hex(slice_of(etag->md5, sizeof etag->md5), out);
    if (etag->part_count > 0)
        (void)snprintf(out + chars, ETAG_TEXT_BYTES - chars, "-%" PRIu32, etag->part_count);
}

/* Among the versions of the same size, those with or those without the same ETag. */
static enum err search(struct io *io, struct remote_key *key,
                       const struct replicated_version *version, bool has_same_etag, bool wants_all,
                       size_t *index)
{
    char etag[ETAG_TEXT_BYTES];
    replica_etag_text(&version->etag, etag);
    for (size_t i = 0; wants_all || *index == SIZE_MAX; i++) {
        bool exists = false;
        TRY(remote_key_list(io, key, i, &exists));
        if (!exists)
            break;
        const struct listed *entry = &key->history.versions[i];
        if (entry->is_marker || entry->bytes != version->bytes ||
            (strcmp(entry->etag, etag) == 0) != has_same_etag)
            continue;
        TRY(remote_key_identify(io, key, i));
        if (*index == SIZE_MAX && replica_matches(&key->replicas[i], version))
            *index = i;
    }
    return OK;
}

/* Only parts and encryption change an ETag, so most searches read one version. */
enum err remote_key_find(struct io *io, struct remote_key *key,
                         const struct replicated_version *version, bool wants_all,
                         size_t *out_index)
{
    size_t index = SIZE_MAX;
    TRY(search(io, key, version, true, wants_all, &index));
    if (index == SIZE_MAX)
        TRY(search(io, key, version, false, wants_all, &index));
    *out_index = index;
    return OK;
}
