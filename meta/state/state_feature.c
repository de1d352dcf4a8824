/* The feature level that a group has applied (meta/features.h). */
#include "apply.h"
#include "read.h"

bool change_has_feature(struct change *change, enum feature feature)
{
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_FEATURE_LEVEL, 0);
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct slice value = {0};
    return CHANGE_READ(change, &key, bytes_row, &row, &value) == OK && value.bytes == 1 &&
           level_has(value.data[0], feature);
}

enum err state_has_feature(struct lane *lane, struct state *state, enum feature feature,
                           bool *out_has)
{
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_FEATURE_LEVEL, 0);
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct slice value = {0};
    enum err err = read_row(lane, state, &key, &row);
    if (err == OK)
        err = bytes_row_decode(bytes_slice(&row), &value);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    *out_has = value.bytes == 1 && level_has(value.data[0], feature);
    return OK;
}
