/* The gauges and the warning that follow from meta/voters.h. */
#pragma once
#include "group_reconcile.h"

/* Set shale_meta_voters and shale_voters_missing, on leaders and followers alike. */
void group_voters_publish(struct reconciler *reconciler);
/* Notes whether somebody leads; if not, the log says so now and then. */
void group_hosts_complain(struct io *io, struct meta_group *group);
/* Whether a current or former voter is on the host. */
bool group_voters_name(const struct meta_voters *voters, uint64_t host);
/* For group_summary. */
void group_publish_summary(struct meta_group *group);
