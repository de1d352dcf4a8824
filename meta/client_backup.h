/* What client_backup.c shares with client_snapshot.c. */
#pragma once
#include "meta/backup.h"

/* Commit an entry that releases nothing new, and return its index. */
enum err client_holds_index(struct io *io, struct meta_client *client, uint64_t group,
                            uint64_t *out_index);
