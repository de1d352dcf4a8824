/* See meta/storage_class.h. */
#include "meta/storage_class.h"

static const char *const builtin_names[STORAGE_CLASS_CUSTOM_MIN] = {
    [STORAGE_CLASS_STANDARD] = "STANDARD",
    [STORAGE_CLASS_REDUCED_REDUNDANCY] = "REDUCED_REDUNDANCY",
    [STORAGE_CLASS_STANDARD_IA] = "STANDARD_IA",
    [STORAGE_CLASS_ONEZONE_IA] = "ONEZONE_IA",
    [STORAGE_CLASS_INTELLIGENT_TIERING] = "INTELLIGENT_TIERING",
    [STORAGE_CLASS_GLACIER_IR] = "GLACIER_IR",
    [STORAGE_CLASS_GLACIER] = "GLACIER",
    [STORAGE_CLASS_DEEP_ARCHIVE] = "DEEP_ARCHIVE",
    [STORAGE_CLASS_OUTPOSTS] = "OUTPOSTS",
    [STORAGE_CLASS_SNOW] = "SNOW",
    [STORAGE_CLASS_EXPRESS_ONEZONE] = "EXPRESS_ONEZONE",
    [STORAGE_CLASS_FSX_OPENZFS] = "FSX_OPENZFS",
    [STORAGE_CLASS_FSX_ONTAP] = "FSX_ONTAP",
    [STORAGE_CLASS_AWS_BACKUP_WARM] = "AWS_BACKUP_WARM",
    [STORAGE_CLASS_AWS_BACKUP_LOW_COST_WARM] = "AWS_BACKUP_LOW_COST_WARM",
};

const char *storage_class_builtin_name(uint8_t id)
{
    return id < STORAGE_CLASS_CUSTOM_MIN ? builtin_names[id] : NULL;
}

bool storage_class_builtin_find(struct slice name, uint8_t *out_id)
{
    for (unsigned id = 0; id < STORAGE_CLASS_CUSTOM_MIN; id++) {
        if (builtin_names[id] != NULL && slice_equal_text(name, builtin_names[id])) {
            *out_id = (uint8_t)id;
            return true;
        }
    }
    return false;
}
