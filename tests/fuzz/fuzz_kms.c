/* Key files, envelopes, key ids and the stored records of keys. Each input goes to all parsers. */
#include "kms/key_file.h"
#include "kms/records.h"
#include "meta/settings.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

/* What decodes can be encoded, and then decodes again. */
#define TRY_RECORD(type, input)                                                                    \
    do {                                                                                           \
        struct kms_##type record;                                                                  \
        AUTO_VALUE(bytes) encoded = {.max = META_SETTING_BYTES_MAX};                               \
        if (kms_##type##_decode(input, &record) == OK) {                                           \
            kms_##type##_encode(&encoded, &record);                                                \
            assert(kms_##type##_decode(bytes_slice(&encoded), &record) == OK);                     \
        }                                                                                          \
    } while (0)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct slice input = slice_of(data, bytes);
    struct key_file file = {0};
    char cause[KEY_FILE_CAUSE_BYTES];
    enum err err = key_file_parse(input, &file, cause);
    assert((err == OK) == (file.count > 0));

    struct slice name;
    if (kms_name_of_key_id(input, &name) == OK)
        assert(kms_name_is_well_formed(name));

    struct kms_envelope envelope;
    struct kms_secret key = {{0x5a}}; /* which has sealed nothing in the corpus */
    if (kms_envelope_decode(input, &envelope) == OK)
        assert(kms_envelope_open(&envelope, &key, &key) == ERR_MISMATCH);

    TRY_RECORD(master, input);
    TRY_RECORD(key, input);
    TRY_RECORD(key_version, input);
    TRY_RECORD(report, input);
    TRY_RECORD(pass, input);
    return 0;
}
