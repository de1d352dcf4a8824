/* See group_replace.h and meta/replacement.h. */
#include "group_replace.h"

#include "base/log.h"
#include "base/mem.h"
#include "server_core.h"

#include <string.h>

char *group_replacement_path(const char *directory)
{
    return mem_format("%s.restoring", directory);
}

/* The name of the old replica during the replacement. `word` is that of its final name. */
static char *outgoing_path(const char *directory, const char *word)
{
    return mem_format("%s.becoming-%s", directory, word);
}

/* Two replicas with one id could vote twice, so the old one must leave and never return (I700). */
static bool shares_id(const char *word)
{
    return strcmp(word, ASIDE_REMOVED) == 0;
}

/* A store that is not made of files does not move with its directory, and cannot move back. */
static enum err move_store(struct io *io, struct kv_provider *kv, const char *built,
                           const char *directory)
{
    struct meta_replica_identity identity;
    TRY(meta_server_identify(io, built, &identity));
    TRY(io_sync_parent(io, directory));
    AUTO_STRING from = server_store_path(built, identity.replica_id);
    AUTO_STRING to = server_store_path(directory, identity.replica_id);
    return kv->copy(kv, from, to);
}

static enum err move_in(struct io *io, struct kv_provider *kv, const char *directory)
{
    AUTO_STRING built = group_replacement_path(directory);
    if (kv->copy != NULL)
        TRY(move_store(io, kv, built, directory));
    return io_rename(io, built, directory);
}

static enum err complete(struct io *io, struct kv_provider *kv, const char *directory,
                         const char *word)
{
    AUTO_STRING outgoing = outgoing_path(directory, word);
    struct file_info info;
    enum err err = io_stat(io, directory, &info);
    if (err == ERR_NOT_FOUND)
        err = move_in(io, kv, directory);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    else if (!shares_id(word)) /* an operator has deleted the new replica */
        return io_rename(io, outgoing, directory);
    TRY(io_sync_parent(io, directory)); /* also if a process was killed after it had moved in */
    struct meta_replica_identity identity;
    if (shares_id(word) || meta_server_identify(io, outgoing, &identity) != OK)
        io_random(io, &identity.replica_id, sizeof identity.replica_id); /* any name */
    AUTO_STRING aside = group_aside_path(directory, word, identity.replica_id);
    return io_rename(io, outgoing, aside);
}

/* Until its last rename, the outgoing replica shows that the built one is complete. */
static enum err finish(struct io *io, struct kv_provider *kv, const char *directory,
                       const char *word)
{
    AUTO_STRING outgoing = outgoing_path(directory, word);
    struct file_info info;
    enum err err = io_stat(io, outgoing, &info);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    err = complete(io, kv, directory, word);
    if (err != OK && err != ERR_CANCELED)
        log_warn("meta: cannot put the new replica in place: %s directory=%s", err_text(err),
                 directory);
    return err;
}

enum err meta_replacement_finish(struct io *io, struct kv_provider *kv, const char *directory)
{
    TRY(finish(io, kv, directory, ASIDE_OLD));
    TRY(finish(io, kv, directory, ASIDE_SUPERSEDED));
    return finish(io, kv, directory, ASIDE_REMOVED);
}

void meta_replacement_finish_drives(struct io *io, struct kv_provider *kv,
                                    const char *const *drives, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING directory = mem_format("%s/meta", drives[i]);
        /* Opening the drive reports a directory that cannot be read, and names the cause. */
        (void)meta_replacement_finish(io, kv, directory);
    }
}

enum err group_replace(struct io *io, struct kv_provider *kv, const char *directory,
                       const char *word)
{
    AUTO_STRING outgoing = outgoing_path(directory, word);
    enum err err = io_rename(io, directory, outgoing);
    if (err == OK)
        return finish(io, kv, directory, word);
    if (err != ERR_NOT_FOUND || shares_id(word))
        return err;
    TRY(move_in(io, kv, directory));
    return io_sync_parent(io, directory);
}
