/* Cluster-wide settings in the state machine (meta/settings.h). */
#include "apply.h"
#include "read.h"
#include "state_backup.h"

enum err change_expect(struct change *change, const struct row_key *key, struct slice expected)
{
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct slice current = {0};
    enum err err = CHANGE_READ(change, key, bytes_row, &row, &current);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    return slice_equal(current, expected) ? OK : FAIL(ERR_PRECONDITION, "the row has changed");
}

enum err apply_setting_put(struct change *change, const struct command_setting *command)
{
    struct row_key key = row_key_2(TABLE_SETTING, command->kind, command->id);
    if (command->has_expected)
        TRY(change_expect(change, &key, command->expected));
    if (command->value.bytes > 0)
        CHANGE_WRITE(change, &key, bytes_row, command->value);
    else
        change_delete(change, &key);
    bool is_key = command->kind == SETTING_KMS_MASTER || command->kind == SETTING_KMS_KEY ||
                  command->kind == SETTING_KMS_KEY_VERSION;
    return is_key ? backup_note_key_change(change) : OK;
}

enum err state_setting_find(struct lane *lane, struct state *state, enum setting_kind kind,
                            uint64_t id, struct bytes *out_value)
{
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_2(TABLE_SETTING, kind, id);
    struct slice value;
    TRY(read_row(lane, state, &key, &row));
    TRY(bytes_row_decode(bytes_slice(&row), &value));
    bytes_clear(out_value); /* a read may be repeated */
    bytes_append(out_value, value);
    return OK;
}

void setting_page_free(struct setting_page *page)
{
    for (uint32_t i = 0; page != NULL && i < page->count; i++)
        bytes_deinit(&page->settings[i].value);
    mem_free(page);
}

enum err state_setting_list(struct lane *lane, struct state *state, enum setting_kind kind,
                            uint64_t from, struct setting_page **out_page)
{
    AUTO(setting_page) page = mem_new(struct setting_page);
    struct row_key prefix = row_key_1(TABLE_SETTING, kind);
    struct row_key start = row_key_2(TABLE_SETTING, kind, from);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&start));
    while (kv_iterator_valid(iterator) && page->count < META_SETTING_LIST_MAX) {
        uint64_t kind_and_id[2];
        struct slice value;
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_SETTING, 2, kind_and_id));
        TRY(bytes_row_decode(kv_iterator_value(iterator), &value));
        struct setting *setting = &page->settings[page->count++];
        *setting = (struct setting){.id = kind_and_id[1], .value = {.max = META_SETTING_BYTES_MAX}};
        bytes_append(&setting->value, value);
        kv_iterator_next(iterator);
    }
    page->truncated = kv_iterator_valid(iterator);
    TRY(kv_iterator_error(iterator));
    *out_page = TAKE(page);
    return OK;
}

DEFINE_APPLY(SETTING_PUT, apply_setting_put(change, &command->setting))
