/* The drives of a stopped host, as the operands of a command that changes them. */
#pragma once
#include "command.h"
#include "meta/group.h"

/* Begins as zeros. */
struct stopped_drives {
    char *directories[META_DRIVES_MAX];
    struct file *locks[META_DRIVES_MAX];
    uint32_t count;
    /* May be NULL. Sees all directories before any is dropped or locked. *out_is_done: it has
     * done all that was needed, and the run ends. */
    enum err (*prepare)(struct io *io, void *context, bool *out_is_done);
};
/* Frees the names. */
void stopped_drives_deinit(struct stopped_drives *drives);

/* Take all operands. ERR_INVALID after a usage error has been printed. */
enum err stopped_drives_parse(struct stopped_drives *drives, const struct command_line *line);

typedef enum err stopped_drives_fn(struct io *io, void *context);
/* Drop the directories that hold no drive, and run `fn` on a reactor while the others are locked.
 * There may be none to begin with. Errors other than that of `fn` are printed. */
enum err stopped_drives_run(struct stopped_drives *drives, stopped_drives_fn *fn, void *context);
