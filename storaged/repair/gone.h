/* Whether a drive can ever return, as a worker must know it before it gives a block up for lost.
 *
 * Only a drive's own host sees that the drive was emptied, and a worker may never have heard of the
 * drive at all. So nothing is inferred from absence: a drive of another host is gone only if the
 * metadata lists it as lost, and either its host confirms that or its host has left the cluster. */
#pragma once
#include "storage.h"

/* The slots of the volume whose drives are gone for good, as a mask. A drive whose host does not
 * respond is not gone. On the home reactor. Errors are those of the metadata. */
enum err gone_slots(struct io *io, struct storage *storage, const struct volume *volume,
                    uint32_t *out_slots);

/* The same for one drive, given the result of meta_drive_list. */
bool gone_drive(struct io *io, const struct storage *storage, const struct drive_page *drives,
                const struct drive_id *id);

/* What a host knows about one of its drives that is offline. */
enum drive_prospect { DRIVE_MAY_RETURN = 0, DRIVE_IS_GONE = 1, DRIVE_IS_INDEXING = 2 };
enum drive_prospect gone_prospect_here(const struct storage *storage, const struct drive_id *id);
/* Asks the drive's host. DRIVE_MAY_RETURN also if that does not respond. */
enum drive_prospect gone_prospect(struct io *io, const struct storage *storage,
                                  const struct drive_record *record);

/* Finds out which of the expected drives (expected_drives.h) are gone. Its owner is the storage. */
extern const struct task_type GONE_TASK;
