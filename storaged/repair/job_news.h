/* Tells hosts that a job has begun or ended, so that they need not wait for their next refresh of
 * the volume map. The refresh also starts the collection of old records (former_layouts.h). News is
 * only a hint. On the home reactor; nothing here waits. */
#pragma once
#include "storage.h"

/* Tell one host, which may be this one (0: none). */
void job_news_send(struct io *io, struct storage *storage, uint64_t host);
/* Tell the host of every drive that the row names. */
void job_news_send_all(struct io *io, struct storage *storage, const struct volume *row);
