/* Keeps the open volumes of each storage class in step with its target profile and the drives.
 *
 * The coordinator creates volumes until the class has enough, and seals those that are full or no
 * longer fit. A volume is sealed only after another one can take its writes (I50). Other hosts only
 * learn which profile to expect. */
#pragma once
#include "storage.h"

/* One pass over the classes that are in use. On the home reactor, with storage->placing held. */
enum err provision_volumes(struct io *io, struct storage *storage);
