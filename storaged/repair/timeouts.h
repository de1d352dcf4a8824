/* Declares drives lost that stay offline, and forgets lost drives that no volume names. */
#pragma once
#include "snapshot.h"

/* On the coordinator. out_changed: a drive was declared lost, so the snapshot is out of date. */
enum err time_out(struct io *io, struct storage *storage, const struct snapshot *snapshot,
                  bool *out_changed);
