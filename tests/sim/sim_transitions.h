/* A client of the simulated cluster that races lifecycle transitions: as soon as a pass starts
 * moving objects, it overwrites, deletes or retags one that the pass has already listed, or deletes
 * the rules. Every object and every copy must keep its bytes, and an object must stay in the class
 * that it had after the change was acknowledged (I61). */
#pragma once
#include "sim_cluster.h"

/* `argument` is the world; the fiber counts in world->clients_running. */
void transition_client_fiber(struct io *io, void *argument);
