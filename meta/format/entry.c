/* The framing of entries and commands, and the descriptor of each command. The other entry_*.c
 * encode the fields (entry_walk.h). */
#include "entry.h"
#include "entry_walk.h"
#include "meta/features.h"
#include "meta/settings.h"
#include <assert.h>

/* --- entries --- */

static void walk_header(struct codec *codec, struct entry_header *header)
{
    codec_version(codec, ENTRY_VERSION);
    codec_number(codec, &header->wall_ms, UINT64_MAX);
    codec_number(codec, &header->session, UINT64_MAX);
    codec_number(codec, &header->sequence, UINT64_MAX);
    codec_number(codec, &header->done_below, UINT64_MAX);
}

void entry_header_encode(struct bytes *out, const struct entry_header *header)
{
    struct entry_header copy = *header;
    struct codec codec = codec_writer(out);
    walk_header(&codec, &copy);
}

enum err entry_decode(struct slice entry, struct entry_header *out_header,
                      struct slice *out_command)
{
    struct codec codec = codec_reader(entry);
    walk_header(&codec, out_header);
    *out_command = codec.in.rest;
    codec.in.rest = slice_of(NULL, 0);
    return codec_finish(&codec, "entry header");
}

/* --- commands --- */

void *command_array(struct codec *codec, struct command *command, uint32_t count, size_t bytes,
                    void *written)
{
    if (!codec_reading(codec))
        return written;
    assert(command->memory == NULL);
    command->memory = mem_alloc_array(count, bytes);
    return command->memory;
}

static void walk_nothing(struct codec *codec, struct command *command)
{
    (void)codec;
    (void)command;
}

/* --- descriptors --- */

#define DEFINE_POSITION(name, fields)                                                              \
    static struct key_position position_of_##name(const struct command *command)                   \
    {                                                                                              \
        return (struct key_position){.bucket_id = command->fields.bucket_id,                       \
                                     .key = command->fields.key};                                  \
    }
DEFINE_POSITION(put, put)
DEFINE_POSITION(append, append.put)
DEFINE_POSITION(copy, copy)
DEFINE_POSITION(part_copy, part_copy)
DEFINE_POSITION(rename, rename)
DEFINE_POSITION(rename_destination, across.request)
DEFINE_POSITION(staged, across.put)
DEFINE_POSITION(delete, delete)
DEFINE_POSITION(upload, upload)
DEFINE_POSITION(complete, complete)
DEFINE_POSITION(tag, tag)
DEFINE_POSITION(acl, acl)
DEFINE_POSITION(attributes, attributes)
DEFINE_POSITION(crc, crc)
DEFINE_POSITION(lock, lock)
DEFINE_POSITION(expire, expire)
DEFINE_POSITION(relocate, relocate.reason)
DEFINE_POSITION(event, event)
DEFINE_POSITION(stage, stage)
DEFINE_POSITION(intent, keyed_intent)
DEFINE_POSITION(restore, restore)
DEFINE_POSITION(receive, receive.change)

static struct key_position position_of_rename_source(const struct command *command)
{
    const struct rename_request *request = &command->across.request;
    return (struct key_position){.bucket_id = request->bucket_id, .key = request->source_key};
}

static struct key_position position_of_bucket_start(const struct command *command)
{
    return (struct key_position){.bucket_id = command->rename.bucket_id};
}

static struct key_position position_of_prefix(const struct command *command)
{
    const struct prefix_rename *request = &command->prefix.request;
    return (struct key_position){.bucket_id = request->bucket_id, .key = request->source};
}

static struct key_position position_of_pack(const struct command *command)
{
    const struct pack_commit *pack = &command->pack;
    return (struct key_position){.bucket_id = pack->bucket_id,
                                 .key = pack->count > 0 ? pack->members[0].key : slice_of(NULL, 0)};
}

/* Only the gateway interprets access records, so every change counts, except a new user or key. */
static bool changes_access(const struct command *command)
{
    const struct command_access *access = &command->access;
    return access->expected.bytes > 0 ||
           (access->kind != ACCESS_USER && access->kind != ACCESS_KEY);
}

static bool may_restrict_bucket(const struct command *command)
{
    return command->config.value.bytes == 0 ||
           bucket_config_has(command->config.kind, CONFIG_RESTRICTS);
}

static bool removes_snapshot(const struct command *command)
{
    enum snapshot_action action = command->snapshot.action;
    return action == SNAPSHOT_DELETE || action == SNAPSHOT_WITHDRAW;
}

static bool receives_deletion(const struct command *command)
{
    return command->receive.change.is_deletion;
}

static bool deletes_prefix(const struct command *command)
{
    return prefix_is_deleted(&command->prefix.request);
}

static bool clears_tags(const struct command *command)
{
    return command->tag.tags.bytes == 0;
}

static bool may_end_lock(const struct command *command)
{
    const struct command_lock *lock = &command->lock;
    return lock->sets_hold ? !lock->lock.hold : lock->bypass || lock->lock.mode == LOCK_NONE;
}

static bool clears_quota(const struct command *command)
{
    return command->quota.quota.bytes == 0 && command->quota.quota.objects == 0;
}

struct descriptor {
    void (*walk)(struct codec *codec, struct command *command); /* NULL: an unused number */
    enum command_scope scope;
    struct key_position (*position)(const struct command *command); /* with SCOPE_KEY */
    uint32_t level;
    enum command_space space;
    bool (*is_deletion)(const struct command *command); /* if set, may override `space` */
};

#define IN_KEY(name) SCOPE_KEY, position_of_##name
#define IN_GROUP SCOPE_GROUP, NULL
#define IN_ROOT SCOPE_ROOT, NULL
#define IN_WHOLE SCOPE_WHOLE, NULL
#define AS_RECLAIM COMMAND_SPACE_RECLAIM, NULL
#define AS_DELETE COMMAND_SPACE_DELETE, NULL
#define AS_DELETE_IF(condition) COMMAND_SPACE_METADATA, condition
#define AS_METADATA COMMAND_SPACE_METADATA, NULL
#define AS_DATA COMMAND_SPACE_DATA, NULL
#define DESCRIPTOR(name, number, codec, scope, level, space)                                       \
    [number] = {walk_##codec, IN_##scope, FEATURE_LEVEL_##level, AS_##space},
static const struct descriptor descriptors[UINT8_MAX + 1] = {COMMANDS(DESCRIPTOR)};

static const struct descriptor *descriptor_of(enum command_type type)
{
    assert(type <= UINT8_MAX && descriptors[type].walk != NULL);
    return &descriptors[type];
}

enum command_scope command_scope(enum command_type type)
{
    return descriptor_of(type)->scope;
}

bool command_position(const struct command *command, struct key_position *out_position)
{
    const struct descriptor *descriptor = descriptor_of(command->type);
    if (descriptor->scope == SCOPE_KEY)
        *out_position = descriptor->position(command);
    return descriptor->scope == SCOPE_KEY;
}

/* Once a prefix is locked, no other guarded write can break its guard. */
bool command_takes_guard(const struct command *command)
{
    enum command_type type = command->type;
    return type == COMMAND_OBJECT_PUT || type == COMMAND_OBJECT_PUT_PROTECTED ||
           type == COMMAND_OBJECT_PUT_CLASS || type == COMMAND_OBJECT_PUT_ENCRYPTED ||
           type == COMMAND_UPLOAD_COMPLETE || type == COMMAND_OBJECT_DELETE ||
           type == COMMAND_FILE_OPEN || type == COMMAND_RENAME || type == COMMAND_RENAME_COMMIT ||
           (type == COMMAND_PREFIX_CHECK && command->prefix.lock == 0);
}

/* The entry that first raises the level cannot wait for it. */
uint32_t command_level(const struct command *command)
{
    if (command->type == COMMAND_SETTING_PUT && command->setting.kind == SETTING_FEATURE_LEVEL)
        return FEATURE_LEVEL_4;
    return descriptor_of(command->type)->level;
}

enum command_space command_space_class(const struct command *command)
{
    const struct descriptor *descriptor = descriptor_of(command->type);
    bool is_deletion = descriptor->is_deletion != NULL && descriptor->is_deletion(command);
    return is_deletion ? COMMAND_SPACE_DELETE : descriptor->space;
}

enum command_space command_peek_space_class(struct slice bytes)
{
    const struct descriptor *descriptor = &descriptors[command_peek_type(bytes)];
    if (descriptor->walk != NULL && descriptor->is_deletion == NULL)
        return descriptor->space;
    struct command command;
    if (command_decode(bytes, &command) != OK)
        return COMMAND_SPACE_DATA;
    enum command_space space = command_space_class(&command);
    command_deinit(&command);
    return space;
}

/* --- whole commands --- */

/* A type without a descriptor is an entry of a later release. */
static void walk_fields(struct codec *codec, struct command *command)
{
    if (command->type <= UINT8_MAX && descriptors[command->type].walk != NULL) {
        descriptors[command->type].walk(codec, command);
    } else {
        codec->other_version = true;
        codec_fail(codec);
    }
}

static void walk_site_generation(struct codec *codec, struct command *command)
{
    struct slice rest = codec->in.rest;
    if (codec_reading(codec) ? rest.bytes == 0 || rest.data[0] != COMMAND_WITH_SITE_GENERATION
                             : command->site_generation == 0)
        return;
    codec_number(codec, &(uint64_t){COMMAND_WITH_SITE_GENERATION}, UINT8_MAX);
    codec_u64(codec, &command->site_generation);
    if (command->site_generation == 0 || command->site_generation > SITE_GENERATION_MAX)
        codec_fail(codec);
}

static void walk_generation(struct codec *codec, struct command *command)
{
    struct slice rest = codec->in.rest;
    if (codec_reading(codec) ? rest.bytes == 0 || rest.data[0] != COMMAND_WITH_GENERATION
                             : command->generation == 0)
        return;
    codec_number(codec, &(uint64_t){COMMAND_WITH_GENERATION}, UINT8_MAX);
    codec_u64(codec, &command->generation);
    if (command->generation == 0 || command->generation >= STAMP_PRESERVED)
        codec_fail(codec);
}

static void walk_token(struct codec *codec, struct command *command)
{
    struct slice rest = codec->in.rest;
    if (codec_reading(codec) ? rest.bytes == 0 || rest.data[0] != COMMAND_WITH_TOKEN
                             : command->site_token == 0)
        return;
    codec_number(codec, &(uint64_t){COMMAND_WITH_TOKEN}, UINT8_MAX);
    codec_u64(codec, &command->site_token);
    if (command->site_token == 0 || command->generation != 0)
        codec_fail(codec);
}

static void walk_type(struct codec *codec, struct command *command)
{
    uint64_t type = command->has_origin ? (uint64_t)COMMAND_WITH_ORIGIN : (uint64_t)command->type;
    codec_number(codec, &type, UINT8_MAX);
    command->has_origin = type == COMMAND_WITH_ORIGIN;
    if (!command->has_origin) {
        command->type = (enum command_type)type;
        return;
    }
    CODEC_NUMBER(codec, command->type, UINT8_MAX);
    codec_event_origin(codec, &command->origin);
}

static void walk_guard(struct codec *codec, struct path_guard *guard)
{
    CODEC_NUMBER(codec, guard->count, GUARD_PATHS_MAX);
    if (guard->count == 0)
        codec_fail(codec);
    for (uint32_t i = 0; i < guard->count; i++) {
        walk_key(codec, &guard->paths[i].key);
        CODEC_NUMBER(codec, guard->paths[i].required, PATH_FACTS);
        CODEC_NUMBER(codec, guard->paths[i].forbidden, PATH_FACTS);
    }
    codec_number(codec, &guard->open_file, UINT64_MAX);
    codec_number(codec, &guard->claim, UINT64_MAX);
}

static void walk_head(struct codec *codec, struct command *command)
{
    walk_site_generation(codec, command);
    walk_generation(codec, command);
    walk_token(codec, command);
    struct slice rest = codec->in.rest;
    bool has_guard = codec_reading(codec) ? rest.bytes > 0 && rest.data[0] == COMMAND_WITH_GUARD
                                          : command->guard.count > 0;
    if (has_guard)
        codec_number(codec, &(uint64_t){COMMAND_WITH_GUARD}, UINT8_MAX);
    walk_type(codec, command);
    if (has_guard)
        walk_guard(codec, &command->guard);
}

/* The first byte of a varint below 256 is the number itself. */
unsigned command_peek_type(struct slice bytes)
{
    size_t at = 1;
    if (at < bytes.bytes && bytes.data[at] == COMMAND_WITH_SITE_GENERATION)
        at += 1 + sizeof(uint64_t);
    if (at < bytes.bytes &&
        (bytes.data[at] == COMMAND_WITH_GENERATION || bytes.data[at] == COMMAND_WITH_TOKEN))
        at += 1 + sizeof(uint64_t);
    if (at < bytes.bytes && bytes.data[at] == COMMAND_WITH_GUARD)
        at++;
    if (at < bytes.bytes && bytes.data[at] == COMMAND_WITH_ORIGIN)
        at++;
    return at < bytes.bytes ? bytes.data[at] : 0;
}

enum err command_encode(struct bytes *out, const struct command *command)
{
    struct command copy = *command;
    struct codec codec = codec_writer(out);
    codec_version(&codec, ENTRY_VERSION);
    walk_head(&codec, &copy);
    walk_fields(&codec, &copy);
    return codec_finish(&codec, "command");
}

enum err command_decode(struct slice bytes, struct command *out_command)
{
    *out_command = (struct command){0};
    struct codec codec = codec_reader(bytes);
    codec_version(&codec, ENTRY_VERSION);
    walk_head(&codec, out_command);
    if (!codec.in.failed)
        walk_fields(&codec, out_command);
    enum err err = codec_finish(&codec, "command");
    if (err != OK)
        command_deinit(out_command);
    return err;
}

void command_deinit(struct command *command)
{
    mem_free(command->memory);
    *command = (struct command){0};
}
