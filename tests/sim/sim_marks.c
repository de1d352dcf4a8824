/* See sim_marks.h. */
#include "sim_marks.h"

#include "record_check.h"
#include "storage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { PAGE_RECORDS = 64 };

static bool is_condemned(struct io *io, struct drive *drive, const struct index_record *record)
{
    struct place place;
    return drive_index_find(io, drive, &record->key, &place) == OK && place.bad &&
           place.segment == record->segment && place.offset == record->offset;
}

static void check_drive(struct io *io, struct drive *drive)
{
    struct index_record page[PAGE_RECORDS];
    struct index_record last = {0};
    uint32_t count = PAGE_RECORDS;
    while (count == PAGE_RECORDS && drive_index_records(io, drive, last.segment, last.offset, page,
                                                        PAGE_RECORDS, &count) == OK) {
        for (uint32_t i = 0; i < count; i++) {
            last = page[i];
            if (is_condemned(io, drive, &last) && record_check(io, drive, &last) == OK) {
                fprintf(stderr,
                        "sim_marks: an intact record is marked as damaged directory=%s "
                        "segment=%" PRIu64 " offset=%" PRIu64 "\n",
                        drive->directory, last.segment, last.offset);
                abort();
            }
        }
    }
}

void marks_check(struct io *io, struct node *node)
{
    struct storage *storage = node_storage(node);
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        struct drive *drive = storage->drives[i];
        if (drive_check(drive) == OK && drive_enter(drive) == OK) {
            check_drive(io, drive);
            drive_leave(drive);
        }
    }
}
