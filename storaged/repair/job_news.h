/* Tells hosts that a job has begun or ended, so that they need not wait for their next refresh of
 * the volume map. News is only a hint: a host that misses it finds the job within seconds, and the
 * old records in its next pass over orphans. On the home reactor; nothing here waits. */
#pragma once
#include "storage.h"

/* Tell one host, which may be this one (0: none). Unless `volume` is 0, the host also reclaims the
 * records of that volume that the map no longer wants. */
void job_news_send(struct io *io, struct storage *storage, uint64_t host, uint64_t volume);
/* Send news of `row`'s volume to the host of every drive that the row names. */
void job_news_send_all(struct io *io, struct storage *storage, const struct volume *row);
/* Act on news. */
void job_news_take(struct io *io, struct storage *storage, uint64_t volume);
