/* Gives a running host another data drive, or one of its own drives back. The superblocks remember
 * a new path for the next starts, until one of them is given that path or the drive is drained. */
#pragma once
#include "storaged/server.h"

enum drive_outcome { DRIVE_UNCHANGED, DRIVE_FORMATTED, DRIVE_REOPENED };

struct drive_addition {
    enum drive_outcome outcome;
    char path[IO_PATH_BYTES_MAX]; /* of the drive (base/drive_path.h) */
    bool is_new_path;             /* a restart needs it, even if the drive has failed to open */
    const char *refusal; /* the cause of an error and its remedy; NULL: there is only the code */
};

/* Format `directory` if it is empty, or open the drive of this host that it holds. The path is
 * absolute and normalized, with any hidden folder. `fast` must match what the drive
 * or its path has been so far. *out is set in any case. From reactor 0. */
enum err storage_add_drive(struct io *io, struct storage *storage, const char *directory, bool fast,
                           struct drive_addition *out);

/* Before the storage is opened: the remembered drives that these directories lack. Returns their
 * number, with which there are STORAGE_DRIVES_MAX at most. The paths are for mem_free, and bit i of
 * *out_fast says that path i is a fast drive. */
uint32_t storage_list_added(struct io *io, const char *const *directories, uint32_t count,
                            char *out_paths[STORAGE_DRIVES_MAX], uint64_t *out_fast);

/* The operator names these directories now, so a start without one of them is meant to lack it.
 * From reactor 0. */
enum err storage_forget_added(struct io *io, struct storage *storage,
                              const char *const *directories, uint32_t count);
