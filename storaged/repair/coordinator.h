/* Chooses the volumes to repair or relocate. Works only while this host is the coordinator. */
#pragma once
#include "storage.h"

/* Runs on the home reactor until the storage stops. */
void repair_fiber(struct io *io, void *storage);
