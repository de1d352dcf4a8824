/* See group_replace.h and meta/replacement.h. */
#include "group_replace.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/server.h"

#include <inttypes.h>

char *group_replacement_path(const char *directory)
{
    return mem_format("%s.restoring", directory);
}

/* The name of the old replica during the replacement. `word` is that of its final name. */
static char *outgoing_path(const char *directory, const char *word)
{
    return mem_format("%s.becoming-%s", directory, word);
}

static enum err move_in(struct io *io, const char *directory)
{
    AUTO_STRING built = group_replacement_path(directory);
    TRY(io_rename(io, built, directory));
    return io_sync_parent(io, directory);
}

static enum err complete(struct io *io, const char *directory, const char *word)
{
    AUTO_STRING outgoing = outgoing_path(directory, word);
    struct file_info info;
    enum err err = io_stat(io, directory, &info);
    if (err == ERR_NOT_FOUND)
        err = move_in(io, directory);
    if (err == ERR_NOT_FOUND) /* an operator has deleted the new replica */
        return io_rename(io, outgoing, directory);
    TRY(err);
    struct meta_replica_identity identity;
    if (meta_server_identify(io, outgoing, &identity) != OK)
        io_random(io, &identity.replica_id, sizeof identity.replica_id); /* any name */
    AUTO_STRING aside = group_aside_path(directory, word, identity.replica_id);
    return io_rename(io, outgoing, aside);
}

/* Until its last rename, the outgoing replica shows that the built one is complete. */
static enum err finish(struct io *io, const char *directory, const char *word)
{
    AUTO_STRING outgoing = outgoing_path(directory, word);
    struct file_info info;
    enum err err = io_stat(io, outgoing, &info);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    err = complete(io, directory, word);
    if (err != OK && err != ERR_CANCELED)
        log_warn("meta: cannot put the recovered replica in place: %s directory=%s", err_text(err),
                 directory);
    return err;
}

enum err meta_replacement_finish(struct io *io, const char *directory)
{
    TRY(finish(io, directory, ASIDE_OLD));
    return finish(io, directory, ASIDE_SUPERSEDED);
}

void meta_replacement_finish_drives(struct io *io, const char *const *drives, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING directory = mem_format("%s/meta", drives[i]);
        /* Opening the drive reports a directory that cannot be read, and names the cause. */
        (void)meta_replacement_finish(io, directory);
    }
}

enum err group_replace(struct io *io, struct kv_provider *kv, const struct survey_replica *place,
                       uint64_t id)
{
    const char *directory = place->directory;
    const char *word = place->diverged ? ASIDE_SUPERSEDED : ASIDE_OLD;
    AUTO_STRING built = group_replacement_path(directory);
    AUTO_STRING outgoing = outgoing_path(directory, word);
    AUTO_STRING from = mem_format("%s/state/%016" PRIx64, built, id);
    AUTO_STRING to = mem_format("%s/state/%016" PRIx64, directory, id);
    if (kv->copy != NULL) /* such a store does not move with its directory */
        TRY(kv->copy(kv, from, to));
    enum err err = io_rename(io, directory, outgoing);
    if (err == ERR_NOT_FOUND)
        return move_in(io, directory);
    TRY(err);
    return finish(io, directory, word);
}
