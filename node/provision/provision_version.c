/* See provision_version.h. Changes of JSON fail only without memory. */
#include "provision_version.h"

#include "base/mem.h"
#include "rpc/gateway_id.h"
#include "s3/json_fields.h"
#include "s3/statement.h"
#include "storaged/server.h"

#include <inttypes.h>

/* Backups and standby sites have such records along with the users. */
#define RECORD_KIND ACCESS_TENANCY

enum { FORMER_VERSIONS_MAX = 256 };

/* --- records --- */

void provision_record_deinit(struct provision_record *record)
{
    mem_free(record->name);
    mem_free(record->stored);
    json_decref(record->value);
}

void provision_record_init(struct provision_record *record, struct slice name, struct slice stored)
{
    assert(record->name == NULL);
    record->name = slice_to_text(name);
    record->stored = stored.bytes > 0 ? slice_to_text(stored) : NULL;
    record->value = json_object();
    if (record->stored != NULL)
        (void)json_object_update_new(record->value, json_loads(record->stored, 0, NULL));
}

enum err provision_record_load(struct io *io, struct node *node, const char *name,
                               struct provision_record *record)
{
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    enum err err =
        meta_access_find(io, node_meta_client(node), RECORD_KIND, slice_of_text(name), &stored);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    provision_record_init(record, slice_of_text(name), bytes_slice(&stored));
    return OK;
}

enum err provision_record_save(struct io *io, struct node *node, struct provision_record *record)
{
    AUTO_STRING text = json_object_size(record->value) > 0
                           ? json_dumps(record->value, JSON_COMPACT | JSON_SORT_KEYS)
                           : NULL;
    if (slice_equal(slice_of_text(text), slice_of_text(record->stored)))
        return OK;
    TRY(meta_access_replace(io, node_meta_client(node), RECORD_KIND, slice_of_text(record->name),
                            slice_of_text(record->stored), slice_of_text(text)));
    mem_free(record->stored);
    record->stored = TAKE(text);
    return OK;
}

/* --- versions --- */

static uint64_t own_id(struct node *node)
{
    return storage_identity_of(node_storage(node))->node_id;
}

bool provision_version_is_forgotten(struct node *node)
{
    return node_id_is_gateway(own_id(node));
}

static void put_in_force(json_t *state, const char *file, const char *version)
{
    json_t *former = json_array();
    const json_t *earlier = json_object_get(state, "former");
    const char *current = text_or(state, "current", version);
    if (strcmp(current, version) != 0)
        statement_add(former, current);
    for (size_t i = 0; i < json_array_size(earlier); i++) {
        if (strcmp(statement_text(earlier, i), version) != 0 &&
            json_array_size(former) < FORMER_VERSIONS_MAX)
            statement_add(former, statement_text(earlier, i));
    }
    (void)json_object_update_new(
        state, json_pack("{s:s, s:s, s:o}", "file", file, "current", version, "former", former));
}

/* 0 for the version in force, 1 for the one before it, and so on; SIZE_MAX if it is unknown. */
static size_t age_of(const json_t *state, const char *version)
{
    const json_t *former = json_object_get(state, "former");
    for (size_t i = 0; i < json_array_size(former); i++) {
        if (strcmp(statement_text(former, i), version) == 0)
            return i + 1;
    }
    return strcmp(text_of(state, "current"), version) == 0 ? 0 : SIZE_MAX;
}

enum err provision_version_offer(struct io *io, struct node *node, const char *file,
                                 const char *version, enum version_occasion occasion)
{
    AUTO_VALUE(provision_record) state = {0};
    AUTO_VALUE(provision_record) host = {0};
    AUTO_STRING host_name = mem_format("provision/host/%016" PRIx64, own_id(node));
    TRY(provision_record_load(io, node, PROVISION_FILE_RECORD, &state));
    TRY(provision_record_load(io, node, host_name, &host));
    size_t age = age_of(state.value, version);
    bool is_rollback = age_of(state.value, text_or(host.value, "version", version)) < age;
    if (occasion == VERSION_APPLIED || age == SIZE_MAX || is_rollback)
        put_in_force(state.value, file, version);
    TRY(provision_record_save(io, node, &state));
    if (occasion == VERSION_APPLIED || provision_version_is_forgotten(node))
        return OK;
    (void)json_object_set_new(host.value, "version", json_string(version));
    return provision_record_save(io, node, &host);
}

enum err provision_version_is_current(struct io *io, struct node *node, const char *version,
                                      bool *out_is_current)
{
    AUTO_VALUE(provision_record) state = {0};
    TRY(provision_record_load(io, node, PROVISION_FILE_RECORD, &state));
    *out_is_current = strcmp(text_of(state.value, "current"), version) == 0;
    return OK;
}
