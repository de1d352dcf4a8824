/* What the removal of hosts (meta/removal.h) asks of the storage service. On the home reactor,
 * between storage_start and storage_stop. Errors: as in meta/client.h. */
#pragma once
#include "storaged/server.h"

/* Reload the drives and the layout now, rather than within seconds. `hosts_min` replaces that of
 * struct storage_peers. */
enum err storage_reload_hosts(struct io *io, struct storage *storage, uint32_t hosts_min);

/* True if the host has an offline drive that is not declared lost yet. */
bool storage_host_has_offline_drive(const struct storage *storage, uint64_t host);

/* Whether a drive of the host has any record, or is offline and may have. Records can remain after
 * their slots have moved (handover.h). */
enum err storage_host_has_records(struct io *io, struct storage *storage, uint64_t host,
                                  bool *out_has);

/* Declare the offline drives of a host lost, so that their shards are rebuilt. */
enum err storage_give_up_offline_drives(struct io *io, struct storage *storage, uint64_t host);
