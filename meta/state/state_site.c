/* See state_site.h. */
#include "state_site.h"

#include "apply.h"
#include "base/codec.h"
#include "meta/access_history.h"
#include "meta/lost_found_bucket.h"
#include "meta/settings.h"
#include "meta/site_fence.h"
#include "state_bucket.h"

enum effect {
    EFFECT_NONE,
    EFFECT_NOTED,  /* the other site copies it, but a standby needs it too */
    EFFECT_FENCED, /* a change of a shared setting */
};

static enum effect effect_of(const struct command *command)
{
    enum command_type type = command->type;
    if (type == COMMAND_ACCESS_PUT || type == COMMAND_ACCESS_REPLACE)
        return command->access.kind == ACCESS_REVOCATIONS ? EFFECT_NOTED : EFFECT_FENCED;
    if (type == COMMAND_BUCKET_CONFIG || type == COMMAND_BUCKET_CONFIG_REPLACE)
        return bucket_setting_of(command->config.kind)->site_name ? EFFECT_FENCED : EFFECT_NONE;
    if (type == COMMAND_SETTING_PUT)
        return command->setting.kind == SETTING_KMS_KEY ||
                       command->setting.kind == SETTING_CLASS_NAMES
                   ? EFFECT_NOTED
                   : EFFECT_NONE;
    if (type == COMMAND_BUCKET_TAKE || type == COMMAND_BUCKET_MARK ||
        type == COMMAND_DELETION_BEGIN || type == COMMAND_QUOTA_PUT || type == COMMAND_TARGET_PUT ||
        type == COMMAND_TARGET_REMOVE || type == COMMAND_TARGET_REMOVE_SWEPT ||
        type == COMMAND_BUCKET_RENAME || type == COMMAND_BUCKET_CREATE)
        return EFFECT_FENCED;
    if (type == COMMAND_BUCKET_OPEN || type == COMMAND_BUCKET_SETTLE ||
        type == COMMAND_BUCKET_FORGET || type == COMMAND_DELETION_COMMIT ||
        type == COMMAND_ACCESS_MERGE || type == COMMAND_CATALOG_MERGE)
        return EFFECT_NOTED;
    return EFFECT_NONE;
}

/* Zeros if the cluster is not paired. */
static enum err fence_read(struct change *change, struct site_fence *out_fence)
{
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_SITE, SITE_ROW_FENCE);
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct slice value = {0};
    *out_fence = (struct site_fence){0};
    enum err err = CHANGE_READ(change, &key, bytes_row, &row, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(value);
    codec_site_fence(&codec, out_fence);
    return OK;
}

/* The lost-and-found bucket is a standby's own, and never read-only. A deletion that has begun must
 * be able to end, because every lookup of the bucket waits for that. */
static enum err is_exempt(struct change *change, const struct command *command, bool *out_exempt)
{
    enum command_type type = command->type;
    enum err err = OK;
    if (type == COMMAND_BUCKET_TAKE) {
        *out_exempt = slice_equal_text(command->bucket.owner, LOST_FOUND_OWNER);
    } else if (type == COMMAND_BUCKET_CREATE) {
        *out_exempt = slice_equal_text(command->new_bucket.owner, LOST_FOUND_OWNER);
    } else if (type == COMMAND_BUCKET_MARK || type == COMMAND_DELETION_BEGIN) {
        struct bucket_row row;
        err = bucket_name_read(change, command->bucket.name, &row);
        *out_exempt =
            err != OK || row.state == BUCKET_DELETING || bucket_is_lost_found(&row.bucket);
    } else if (type == COMMAND_BUCKET_CONFIG || type == COMMAND_BUCKET_CONFIG_REPLACE) {
        struct row_key key =
            row_key_bucket_config(command->config.bucket_id, BUCKET_CONFIG_READ_ONLY);
        err = change_has(change, &key);
        *out_exempt = err != OK;
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err site_check_command(struct change *change, const struct command *command)
{
    if (command->site_token == 0 && effect_of(command) != EFFECT_FENCED)
        return OK;
    struct site_fence fence;
    TRY(fence_read(change, &fence));
    if (command->site_token != 0)
        return command->site_token == fence.token ? OK
                                                  : FAIL(ERR_FENCED, "the site has another token");
    bool is_allowed = !fence.is_closed;
    if (!is_allowed)
        TRY(is_exempt(change, command, &is_allowed));
    return is_allowed ? OK : FAIL(ERR_FENCED, "the site is read-only");
}

/* A bucket that is still being created is under no lease (I160). */
static enum err open_read_only(struct change *change, const struct command *command)
{
    struct bucket_row row;
    bool creates = command->type == COMMAND_BUCKET_CREATE;
    if (bucket_name_read(change, creates ? command->new_bucket.name : command->bucket.name, &row) !=
        OK)
        return change->broken;
    uint64_t id = row.bucket.id;
    bool is_new = creates || (id == command->bucket.id && row.state == BUCKET_CREATING);
    if (!is_new || bucket_is_lost_found(&row.bucket) || bucket_check_open(change, id) != OK)
        return change->broken;
    return bucket_config_write(change, id, BUCKET_CONFIG_READ_ONLY, SLICE_LITERAL("\1"));
}

uint64_t site_number_read(struct change *change, enum site_row id)
{
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_SITE, id);
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct slice value = {0};
    bool has_number =
        CHANGE_READ(change, &key, bytes_row, &row, &value) == OK && value.bytes == sizeof(uint64_t);
    return has_number ? load_u64(value.data) : 0;
}

void site_number_write(struct change *change, enum site_row id, uint64_t number)
{
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_SITE, id);
    uint8_t value[sizeof number];
    store_u64(value, number);
    CHANGE_WRITE(change, &key, bytes_row, slice_of(value, sizeof value));
}

/* A count, since the log's index can go back with a restore. */
static void count_access_change(struct change *change)
{
    site_number_write(change, SITE_ROW_ACCESS_CHANGES,
                      site_number_read(change, SITE_ROW_ACCESS_CHANGES) + 1);
}

static bool changes_access(const struct command *command)
{
    if (command->type == COMMAND_ACCESS_PUT || command->type == COMMAND_ACCESS_REPLACE)
        return command->access.kind != ACCESS_TENANCY;
    return command->type == COMMAND_ACCESS_MERGE || command->type == COMMAND_CATALOG_MERGE;
}

static bool changes_bucket_access(const struct command *command)
{
    if (command->type != COMMAND_BUCKET_CONFIG && command->type != COMMAND_BUCKET_CONFIG_REPLACE)
        return false;
    return bucket_config_has(command->config.kind, CONFIG_AUTHORIZES);
}

static bool has_history(const struct command *command)
{
    if (command->type == COMMAND_BUCKET_CONFIG || command->type == COMMAND_BUCKET_CONFIG_REPLACE)
        return bucket_config_has(command->config.kind, CONFIG_HAS_HISTORY);
    if (command->type != COMMAND_ACCESS_PUT && command->type != COMMAND_ACCESS_REPLACE)
        return false;
    enum access_kind kind = command->access.kind;
    return (kind >= ACCESS_USER && kind <= ACCESS_KEY) || kind == ACCESS_ACCOUNT ||
           (kind == ACCESS_TENANCY && slice_equal(command->access.name, DIALECT_RECORD_NAME));
}

enum err site_prepare_command(struct change *change, const struct command *command)
{
    struct site_fence fence;
    if (!has_history(command) || !change_has_feature(change, FEATURE_ACCESS_HISTORY))
        return change->broken;
    TRY(fence_read(change, &fence));
    return fence.primary[0] == '\0' ? history_note_command(change, command, fence.token != 0) : OK;
}

enum err site_note_command(struct change *change, const struct command *command)
{
    if (effect_of(command) == EFFECT_NONE)
        return OK;
    struct site_fence fence;
    TRY(fence_read(change, &fence));
    if (fence.token == 0)
        return OK;
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_SITE, SITE_ROW_VERSION);
    uint8_t version[sizeof(uint64_t)];
    store_u64(version, change->index);
    CHANGE_WRITE(change, &key, bytes_row, slice_of(version, sizeof version));
    /* A grant takes effect at the standby with the next cut, so it has to cause one. */
    bool changes_history = change_has_table(change, TABLE_ACCESS) &&
                           (changes_access(command) || has_history(command)) &&
                           change_has_feature(change, FEATURE_ACCESS_HISTORY);
    if ((change_has_table(change, TABLE_BUCKET_NAME) || changes_bucket_access(command) ||
         changes_history) &&
        change_has_feature(change, FEATURE_SITE_CUTS)) {
        key = row_key_2(TABLE_SETTING, SETTING_SITE, SITE_ROW_BUCKETS);
        CHANGE_WRITE(change, &key, bytes_row, slice_of(version, sizeof version));
    }
    if (change_has_table(change, TABLE_BUCKET_NAME) &&
        change_has_feature(change, FEATURE_SITE_CUTS))
        TRY(cut_note_bucket(change, command, fence.token));
    if (changes_bucket_access(command) && change_has_feature(change, FEATURE_SITE_CUTS)) {
        key = row_key_2(TABLE_SETTING, SETTING_SITE_ACCESS, command->config.bucket_id);
        CHANGE_WRITE(change, &key, bytes_row, slice_of(version, sizeof version));
    }
    /* The digest of a bucket's settings would not show a change that has been reverted. */
    if ((changes_access(command) || changes_history) && fence.primary[0] == '\0' &&
        change_has_feature(change, FEATURE_SITE_HISTORY))
        count_access_change(change);
    bool opens = command->type == COMMAND_BUCKET_OPEN || command->type == COMMAND_BUCKET_CREATE;
    return fence.is_closed && opens ? open_read_only(change, command) : OK;
}

enum err site_note_removal(struct change *change, uint64_t bucket_id)
{
    struct site_fence fence;
    TRY(fence_read(change, &fence));
    if (fence.token == 0 || fence.primary[0] != '\0' ||
        !change_has_feature(change, FEATURE_SITE_HISTORY))
        return OK;
    AUTO_VALUE(bytes) stored = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct slice encoded;
    struct replication_config config;
    TRY(bucket_config_read(change, bucket_id, BUCKET_CONFIG_REPLICATION, &stored, &encoded));
    TRY(change_check(change, replication_config_decode(encoded, &config)));
    struct codec codec = codec_writer(&value);
    codec_site_removal(
        &codec, &(struct site_removal){change->index, change->wall_ms, change->applied.bucket_id});
    for (uint32_t i = 0; i < config.link_count; i++) {
        struct row_key key = row_key_2(TABLE_SETTING, SETTING_SITE_REMOVAL, config.links[i].id);
        if (config.links[i].is_site)
            CHANGE_WRITE(change, &key, bytes_row, bytes_slice(&value));
    }
    return OK;
}
