/* Whether new blocks of the standard class can be written. */
#pragma once
#include "storaged/server.h"

struct write_state {
    enum storage_writes state;
    bool is_refused; /* STORAGE_WRITES_NO_DRIVES alone can also mean less parity */
};
/* As storage_writes, by the last poll of the drives. Does not wait. From reactor 0. */
struct write_state storage_write_state(struct io *io, const struct storage *storage);
