/* How the storage keeps the files of storaged/host_files.h on its drives. Home reactor. */
#pragma once
#include "storage.h"

struct host_files *host_files_new(void);
/* Write them all to a drive that is open but not published. After OK, none has changed since. */
enum err host_files_copy_to(struct io *io, struct storage *storage, const struct drive *drive);
/* Begin to write what serving drives have missed. Does not wait. */
void host_files_catch_up(struct io *io, struct storage *storage);
/* End the writes, which count in storage->background. */
void host_files_cancel(struct io *io, struct storage *storage);
void host_files_free(struct host_files *files);
