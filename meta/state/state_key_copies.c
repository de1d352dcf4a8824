/* See state_key_copies.h. */
#include "state_key_copies.h"

#include "apply.h"
#include "meta/backup.h"
#include "meta/features.h"
#include "meta/key_copies.h"
#include "split_rows.h"

enum { ENVELOPE_VERSION = 1, KEY_VERSION_MAX = (1 << META_KEY_VERSION_BITS) - 1 };

bool row_is_key_setting(struct slice key)
{
    struct decoder in = decoder_of(key);
    uint64_t kind = decode_key_u8(&in) == TABLE_SETTING ? decode_key_u64(&in) : 0;
    return kind >= SETTING_KMS_KEY && kind <= SETTING_KMS_MASTER;
}

/* Reads the first fields of docs/internals/formats/keys.md#encrypted-data. */
uint64_t envelope_key_id(struct slice envelope)
{
    struct decoder in = decoder_of(envelope);
    uint8_t format = decode_u8(&in);
    (void)decode_varint(&in); /* the mode; a customer's key has version 0 */
    struct slice name = decode_slice(&in);
    uint64_t version = decode_varint(&in);
    if (in.failed || format != ENVELOPE_VERSION || version == 0 || version > KEY_VERSION_MAX)
        return 0;
    return meta_key_setting_id(name, (uint32_t)version);
}

static enum err check_envelope(struct change *change, struct slice envelope, struct result *result)
{
    uint64_t id = envelope_key_id(envelope);
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_KMS_KEY_VERSION, id);
    if (id == 0 || change_has(change, &key) != ERR_NOT_FOUND ||
        !change_has_feature(change, FEATURE_KEY_COPIES))
        return change->broken;
    result->kind = RESULT_NO_KEY;
    result->key_id = id;
    return FAIL(ERR_BUSY, "the range has no copy of the key version");
}

enum err key_copies_check_command(struct change *change, const struct command *command,
                                  struct result *result)
{
    if (change->bounds->range.group == META_ROOT_GROUP)
        return OK;
    if (command->type == COMMAND_OBJECT_PUT_ENCRYPTED)
        return check_envelope(change, command->put.encryption, result);
    if (command->type == COMMAND_RENAME_COMMIT || command->type == COMMAND_PREFIX_STAGE)
        return check_envelope(change, command->across.put.encryption, result);
    if (command->type == COMMAND_REPLICATION_RECEIVE)
        return check_envelope(change, command->receive.put.encryption, result);
    if (command->type == COMMAND_UPLOAD_CREATE_ENCRYPTED ||
        command->type == COMMAND_UPLOAD_CREATE_CONDITIONAL)
        return check_envelope(change, command->upload.encryption, result);
    for (uint32_t i = 0; command->type == COMMAND_REWRAP && i < command->rewrap.count; i++)
        TRY(check_envelope(change, command->rewrap.envelopes[i].replacement, result));
    return OK;
}

/* COMMAND_KEY_COPY. ERR_INVALID: a row is malformed or no such setting, or this is the root. */
static enum err apply_key_copy(struct change *change, struct slice rows)
{
    if (change->bounds->range.group == META_ROOT_GROUP)
        return FAIL(ERR_INVALID, "the root takes no copies of keys");
    while (rows.bytes > 0) {
        struct slice key;
        struct slice row;
        struct slice value;
        uint64_t numbers[2];
        if (meta_rows_next(&rows, &key, &row) != OK || !row_is_key_setting(key) ||
            row_key_read_numbers(key, TABLE_SETTING, 2, numbers) != OK ||
            bytes_row_decode(row, &value) != OK || value.bytes > META_SETTING_BYTES_MAX)
            return FAIL(ERR_INVALID, "invalid copy of a key");
        struct row_key own = row_key_2(TABLE_SETTING, numbers[0], numbers[1]);
        CHANGE_WRITE(change, &own, bytes_row, value);
    }
    return change->broken;
}

DEFINE_APPLY(KEY_COPY, apply_key_copy(change, command->catalog.rows))
