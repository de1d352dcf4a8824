/* See check_record.h. */
#include "check_record.h"

#include "meta/settings.h"

static_assert(sizeof(struct check_record) + 64 <= META_SETTING_BYTES_MAX);

void check_record_walk(struct codec *codec, struct check_record *record)
{
    codec_version(codec, 1);
    codec_u64(codec, &record->basis.recovery);
    codec_u64(codec, &record->basis.hold);
    codec_u64(codec, &record->basis.drives);
    codec_number(codec, &record->basis.reasons, UINT64_MAX);
    CODEC_NUMBER(codec, record->is_unfinished, 1);
    codec_number(codec, &record->checked, UINT64_MAX);
    codec_number(codec, &record->unreadable, UINT64_MAX);
    codec_number(codec, &record->unknown, UINT64_MAX);
    CODEC_NUMBER(codec, record->unknown_ranges, UINT32_MAX);
    codec_number(codec, &record->restorable, UINT64_MAX);
    codec_text(codec, record->names, sizeof record->names);
    version_position_walk(codec, &record->witness);
    version_position_walk(codec, &record->at);
}
