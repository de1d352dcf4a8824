/* Faults within the sites and between them, while the clients work. */
#pragma once
#include "sim_site.h"

/* Several rounds of faults. Afterwards all hosts serve, and both routes are open. */
void faults_run(struct io *io, struct run *run);

/* Before a forced recovery: wait until this host has a replica of every range. */
void faults_complete_splits(struct io *io, struct host *host);
/* After host_recover: recover the other ranges from that host, and start the site. */
void faults_start_recovered(struct io *io, struct host *survivor);
