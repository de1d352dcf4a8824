/* Keeping the catalog (meta/backup.h) ahead of the key ranges, and merging catalogs of a lost
 * history into a recovered or restored root.
 *
 * A merge only adds to what the root knows, or takes the later of two values. Catalogs can
 * therefore be merged in any order, in part and repeatedly (I119). Errors beside those named:
 * meta/client.h. */
#pragma once
#include "meta/backup.h"

/* --- before something is referred to (I118) --- */

/* `host`: a node id, or 0 for the online hosts. */
typedef enum err meta_catalog_flush_fn(struct io *io, void *context, uint64_t host);
/* Supply the storage service's implementation of meta_catalog_flush, before requests are served. */
void meta_catalog_attach(struct meta_client *client, meta_catalog_flush_fn *flush, void *context);
/* Wait until the online hosts have stored the current catalog. Hosts without room do not count, and
 * a slow minority gets only a few seconds. ERR_BUSY: too many are slow. */
enum err meta_catalog_flush(struct io *io, struct meta_client *client);
/* The same for one member, without exceptions. */
enum err meta_catalog_flush_host(struct io *io, struct meta_client *client, uint64_t host);

/* --- merging; ERR_PRECONDITION: the recovery hold is off --- */

/* The feature level of the catalog's history. */
uint32_t meta_catalog_level(const struct meta_catalog *catalog);
/* Take rows off `rows` up to the next setting of this kind, whose value is borrowed. False at the
 * end. */
bool meta_catalog_next_setting(struct slice *rows, enum setting_kind kind, uint64_t *out_id,
                               struct slice *out_value);
/* The same for buckets. */
bool meta_catalog_next_bucket(struct slice *rows, struct bucket *out_bucket);
/* And for drives. */
bool meta_catalog_next_drive(struct slice *rows, struct drive_record *out_drive);

/* Merge the volumes, their drives and the storage classes. Needs only the root. Sets *conflict if a
 * move was left out because the root has written to the former place since. */
enum err meta_catalog_merge_layout(struct io *io, struct meta_client *client,
                                   const struct meta_catalog *catalog, bool *conflict);
/* Bring back the buckets that the root lacks and that have snapshots, or versions in a key range
 * (I120). Fails, after handling the others, if the range of such a bucket is unavailable. */
enum err meta_catalog_merge_buckets(struct io *io, struct meta_client *client,
                                    const struct meta_catalog *catalog);
/* Only the gateway can read a user's record. ERR_NOT_FOUND: no user has this name and id. */
typedef enum err meta_user_check_fn(struct io *io, struct meta_client *client, struct slice user,
                                    uint64_t user_id, bool *out_is_enabled);
/* Take the users, policies, access keys and bucket configurations of the catalog, unless the root
 * has later ones (I149). The keys of a user that the root has removed or replaced since are left
 * out. Needs only the root. */
enum err meta_catalog_merge_access(struct io *io, struct meta_client *client,
                                   const struct meta_catalog *catalog,
                                   meta_user_check_fn *check_user);

/* --- what the other key ranges know, in case every surviving drive's catalog missed it --- */

typedef enum err meta_catalog_visit_fn(struct io *io, uint64_t group,
                                       const struct meta_catalog *catalog, void *context);
/* Visit the catalog of each available range other than the root. It has the range's copies of keys
 * (meta/key_copies.h) and its buckets, without their names. */
enum err meta_catalog_visit_ranges(struct io *io, struct meta_client *client,
                                   meta_catalog_visit_fn *visit, void *context, bool *out_skipped);
/* As meta_catalog_merge_buckets for such a catalog. The buckets are named after their ids. */
enum err meta_catalog_merge_unnamed(struct io *io, struct meta_client *client,
                                    const struct meta_catalog *catalog);
