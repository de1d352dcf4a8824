/* What the operator does after a disaster, following docs/operate/recovery.md. */
#pragma once
#include "run.h"

/* Run `shale recover` to its end, sometimes after an interrupted attempt or an offline command. */
void operator_recover(struct run *run);
/* Start the hosts that were away, and wait for the check that follows. */
void operator_reunite(struct run *run);
/* `shale admin recovery accept`, never with `force`. False: it is refused. */
bool operator_accept(struct run *run);
/* Give every host the chance to reclaim space. */
void operator_collect(struct run *run);
