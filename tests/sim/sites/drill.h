/* A pair that goes through disasters, with an operator who does what the status says. */
#pragma once
#include "readers.h"

struct drill {
    struct run *run;
    struct sim_site *primary;
    struct readers readers;
    struct teams *teams; /* of sim_site_access */
    unsigned serial;     /* for the names of directories */
};

/* Force the promotion of the standby. */
void drill_promote(struct io *io, struct drill *drill, const char *target);
/* Mend the line, and wait until both sites claim to have everything. Checks the readers. */
void drill_settle(struct io *io, struct drill *drill, const char *violation);
/* Start the hosts that do not run, and wait until they serve. */
void drill_restart(struct io *io, struct sim_site *site);

/* Take a directory away from a host that does not run. */
void drill_set_aside(struct drill *drill, struct host *host, const char *path);
/* Both cut the site's power, and restart it. The caller frees the name of the image. */
char *drill_take_image(struct io *io, struct drill *drill, struct sim_site *site);
void drill_restore_image(struct io *io, struct drill *drill, struct sim_site *site,
                         const char *image);
