/* The revision of access (meta/access_revision.h) is the state's hash after the last batch that has
 * changed access. That hash covers the whole history, so no other replica or history has it with
 * other rows. It is not stored: the first batch after the state opens sets it. */
#pragma once
#include "state.h"

struct change;

/* Any thread. 0: no batch has been written yet. */
uint64_t state_access_revision(struct state *state);
/* After the batch is in the store, and before anybody is told of its entries. */
void state_access_revision_note(struct state *state, const struct change *batch);
