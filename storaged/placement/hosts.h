/* The drives of the other hosts, as this one knows them: which there are stands in the metadata,
 * how they are each host tells when asked. A host is asked when the digest in its status report is
 * missing or differs from what is known here; the coordinator asks, and is asked by, everyone once
 * a second. On the home reactor, but what is marked. */
#pragma once
#include "storage.h"
#include "wire.h"

enum { HOSTS_DIGEST_MS = 250 }; /* how often digests are announced and compared */

/* Take the drives of other hosts from the list. */
enum err hosts_learn(struct io *io, struct storage *storage, const struct drive_page *page);
/* Whether every member can read the file systems in this host's report of its drives. */
bool hosts_tells_file_systems(const struct storage *storage);
/* The digest of a host is 1 plus these terms of its drives. It covers whether a drive is online,
 * is full or lacks shards, its file system, and its free space to within one percent. */
uint64_t hosts_digest_term(const struct target *target);
/* Ask one host for the state of its drives now. An error: it has not told all of it. */
enum err hosts_poll(struct io *io, struct storage *storage, uint64_t host);
/* Start the task that asks each second. Its owner is the storage. */
enum err hosts_start(struct io *io, struct storage *storage);
/* After ERR_FENCED: if a host went offline a moment ago, it may be restarting, or another one may
 * be back without this host knowing yet. Then waits briefly and returns true: try again. False once
 * the request has waited some seconds since `since_ns`. From any reactor. */
bool hosts_await_restart(struct io *io, const struct storage *storage, uint64_t since_ns);
/* How many there are, with this one, and how many answer. */
struct hosts_count {
    uint32_t known, here;
};
struct hosts_count hosts_count(const struct storage *storage);
/* The same for the hosts with the storage role (I78). */
struct hosts_count hosts_count_storage(const struct storage *storage);

/* True for this host, and for another that has an online drive. */
bool hosts_is_serving(const struct storage *storage, uint64_t host);

/* The ids of the other hosts that have drives; returns their number. */
uint32_t hosts_list_others(const struct storage *storage, uint64_t out_hosts[META_HOSTS_MAX]);
/* The same, and all other members. A host serves requests even while its drives are declared lost
 * or are not known here yet. */
uint32_t hosts_list_serving(struct io *io, const struct storage *storage,
                            uint64_t out_hosts[META_HOSTS_MAX]);
/* Ask a host about its readers. */
enum err hosts_ask_pins(struct io *io, const struct storage *storage, uint64_t host,
                        struct wire_pins *question, struct wire_pinned *out_answer);
/* It has been silent for so long that it cannot be reading shards of other hosts. */
bool hosts_is_cut_off(struct io *io, const struct storage *storage, uint64_t host);
/* As placement_drain_volume, on the others. */
enum err hosts_drain_volume(struct io *io, struct storage *storage, uint64_t volume);
/* The steward makes them, and this host looks afterwards. */
void hosts_ask_for_volumes(struct io *io, struct storage *storage);
/* Bring reports of bad shards to the host that repairs. False: it is not reached. */
bool hosts_report_bad(struct io *io, struct storage *storage, const struct bad_shard *bad);
