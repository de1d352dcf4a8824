/* Storage classes. A class names an erasure profile; every version and every volume has one. */
#pragma once
#include "base/slice.h"
#include <stdbool.h>
#include <stdint.h>

/* The numbers are stored: append only. */
enum storage_class {
    STORAGE_CLASS_STANDARD = 0,
    STORAGE_CLASS_REDUCED_REDUNDANCY = 1,
    STORAGE_CLASS_STANDARD_IA = 2,
    STORAGE_CLASS_ONEZONE_IA = 3,
    STORAGE_CLASS_INTELLIGENT_TIERING = 4,
    STORAGE_CLASS_GLACIER_IR = 5,
    STORAGE_CLASS_GLACIER = 6,
    STORAGE_CLASS_DEEP_ARCHIVE = 7,
    STORAGE_CLASS_OUTPOSTS = 8,
    STORAGE_CLASS_SNOW = 9,
    STORAGE_CLASS_EXPRESS_ONEZONE = 10,
    STORAGE_CLASS_FSX_OPENZFS = 11,
    STORAGE_CLASS_FSX_ONTAP = 12,
    STORAGE_CLASS_AWS_BACKUP_WARM = 13,
    STORAGE_CLASS_AWS_BACKUP_LOW_COST_WARM = 14,
    STORAGE_CLASS_CUSTOM_MIN = 32, /* from here on, an operator chooses the name */
    STORAGE_CLASS_COUNT = 64,
};

enum { STORAGE_CLASS_NAME_BYTES_MAX = 32 };

/* The name of one of Amazon's classes; NULL for any other id. */
const char *storage_class_builtin_name(uint8_t id);

/* False if `name` is not one of Amazon's classes. Names are case-sensitive. */
bool storage_class_builtin_find(struct slice name, uint8_t *out_id);
