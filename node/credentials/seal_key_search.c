/* See seal_key_search.h. */
#include "seal_key_search.h"

#include "abandoned_key.h"
#include "base/log.h"
#include "seal_key.h"

enum { LENDER_POLL_MS = 100, LOST_POLL_MS = 1000 };
#define PATIENCE_NS (10 * IO_NS_PER_S) /* with a host that is unreachable */

#define LOST_TEXT                                                                                  \
    "no reachable drive has the seal-key file that decrypts the stored credentials; bring back a " \
    "host or drive that has it, run `shale recover --from BACKUP` to get only the key back, or "   \
    "start all hosts with --abandon-seal-key to give up what it encrypts"

static bool is_patient(struct io *io, const struct seal_key_search *search)
{
    return io_now_ns(io) - search->begun_ns < PATIENCE_NS;
}

static bool has_lenders(const struct seal_key_search *search)
{
    return search->cluster->cluster != NULL && !cluster_founds(search->cluster->cluster);
}

/* ERR_WOULD_BLOCK: a host may yet lend it. ERR_NOT_FOUND: none will. */
static enum err borrow(struct io *io, const struct seal_key_search *search, uint8_t *key)
{
    uint64_t ids[CLUSTER_HOSTS_MAX];
    uint32_t count = connections_list(io, cluster_connections(search->cluster->cluster), ids);
    enum err result = ERR_NOT_FOUND;
    for (uint32_t i = 0; i < count; i++) {
        enum err err = node_cluster_ask_key(io, search->cluster, ids[i], key);
        if (err == OK) {
            err = seal_key_try(io, node_meta_client(search->node), key);
            if (err != ERR_MISMATCH) /* otherwise that host has missed a change of the key */
                return err;
        } else if (err == ERR_BUSY || (err != ERR_NOT_FOUND && is_patient(io, search))) {
            result = ERR_WOULD_BLOCK;
        }
    }
    return result;
}

/* Errors as seal_key_find, or ERR_WOULD_BLOCK if the key is likely to come from another host. */
static enum err find(struct io *io, const struct seal_key_search *search,
                     const char *const *directories, uint32_t count, uint8_t *key)
{
    enum err borrowed = has_lenders(search) ? borrow(io, search, key) : ERR_NOT_FOUND;
    if (borrowed != ERR_NOT_FOUND && borrowed != ERR_WOULD_BLOCK)
        return borrowed;
    enum err err = seal_key_find(io, node_meta_client(search->node), directories, count, key);
    if (err != ERR_NOT_FOUND && err != ERR_MISMATCH)
        return err;
    search->cluster->had_seal_key = false; /* other hosts stop waiting for this one */
    /* The first key is the founder's to create. */
    bool awaits_founder = has_lenders(search) && !search->cluster->had_metadata &&
                          (err == ERR_NOT_FOUND || is_patient(io, search));
    return borrowed == ERR_WOULD_BLOCK || awaits_founder ? ERR_WOULD_BLOCK : err;
}

/* Only the leader's host replaces the key, or each host would create its own. */
static bool may_abandon(const struct seal_key_search *search)
{
    return search->options->abandons_seal_key &&
           (search->cluster->cluster == NULL ||
            meta_group_leading_host(node_meta(search->node)) == search->cluster->own_id);
}

static enum err abandon(struct io *io, const struct seal_key_search *search)
{
    assert(search->options->abandons_seal_key); /* I114 */
    if (search->options->root_user == NULL) {
        log_error("node: cannot abandon the seal key: it encrypts the root credentials; set new "
                  "credentials with SHALE_ROOT_USER and SHALE_ROOT_PASSWORD");
        return ERR_INVALID;
    }
    TRY(abandoned_key_record(io, node_meta_client(search->node)));
    log_error("node: abandoning the lost seal key; create the access keys, notification targets "
              "and backup schedule again, renew the credentials of replication targets (`shale "
              "admin replication set --new-credentials`) and of the other site (`shale admin site "
              "add`), and remove --abandon-seal-key");
    return OK;
}

static enum err await_key(struct io *io, const struct seal_key_search *search, bool is_lost)
{
    if (is_lost && !search->cluster->awaits_seal_key)
        log_error("node: cannot start: " LOST_TEXT);
    if (search->cluster->cluster == NULL)
        return ERR_MISMATCH;
    search->cluster->awaits_seal_key = is_lost;
    readiness_begin_step(search->readiness, READINESS_WAITING,
                         is_lost ? "waiting for the seal key: " LOST_TEXT
                                 : "waiting for a host that has the seal key");
    TRY(io_sleep_ms(io, is_lost ? LOST_POLL_MS : LENDER_POLL_MS));
    return ERR_WOULD_BLOCK;
}

enum err seal_key_search(struct io *io, const struct seal_key_search *search,
                         const char *const *directories, uint32_t count,
                         uint8_t key[META_SEAL_KEY_BYTES])
{
    enum err err = find(io, search, directories, count, key);
    if (err == ERR_WOULD_BLOCK || (err == ERR_MISMATCH && !may_abandon(search)))
        return await_key(io, search, err == ERR_MISMATCH);
    if (err == ERR_MISMATCH)
        TRY(abandon(io, search));
    if (err == ERR_MISMATCH || err == ERR_NOT_FOUND)
        io_random(io, key, META_SEAL_KEY_BYTES);
    else
        TRY(err);
    search->cluster->awaits_seal_key = false;
    return seal_key_store(io, node_storage(search->node), directories, count, key);
}
