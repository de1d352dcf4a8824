/* Reads many records of one drive into its host's page cache, in the order in which they are
 * stored. The reads that follow then cost no seeks, whatever their order and size.
 *
 * This is only advice. Those reads verify the bytes and report all errors. */
#pragma once
#include "job_wire.h"
#include "storage.h"

/* Returns when the records have been read. A drive serves one prefetch at a time, so that its head
 * does not alternate between them. On the home reactor. */
enum err prefetch_run(struct io *io, struct storage *storage, struct prefetch *prefetch);
/* Serve WIRE_PREFETCH. On the home reactor. */
enum err prefetch_serve(struct io *io, struct storage *storage, struct slice request);
