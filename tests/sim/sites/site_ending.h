/* The common ending (sim_ending.h) for a site. */
#pragma once
#include "sim_site.h"

/* Outside any fiber, while no host of either site runs. The site starts with its links or as part
 * of its pair, gives them up, and is off again afterwards. */
void site_end(struct sim_site *site);
