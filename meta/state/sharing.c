/* See sharing.h. */
#include "sharing.h"

#include "apply.h"

enum err sharing_read(struct change *change, const struct row_key *key, uint64_t *out_marks)
{
    *out_marks = 0;
    if (key_range_is_whole(&change->bounds->range))
        return OK;
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    enum err err = CHANGE_READ(change, key, number_row, &value, out_marks);
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err sharing_note_drop(struct change *change, const struct row_key *key)
{
    uint64_t added = change->drop_mode == DROP_OWN ? 0 : MARK_SHARED;
    if (change->drop_mode != DROP_FOREIGN && change->bounds->is_cleaning)
        added |= MARK_RELEASED;
    if (added == 0)
        return OK;
    uint64_t marks = 0;
    TRY(sharing_read(change, key, &marks));
    if ((marks | added) != marks)
        CHANGE_WRITE(change, key, number_row, marks | added);
    return OK;
}
