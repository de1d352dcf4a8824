/* The sections of users, groups, policies, keys, revoked sessions and tenants; see site_copy.h. */
#include "site_copy.h"

#include "base/encode.h"
#include "gateway/revocations.h"
#include "meta/key_options.h"
#include "site_horizon.h"

#define TENANT_BUCKET "bucket/"

/* --- keys, whose secrets each site seals with its own key --- */

static void identity_deinit(struct identity *identity)
{
    explicit_bzero(identity, sizeof *identity);
}

/* A key that cannot be used here is sent without a secret. */
static enum err describe_key(struct site_run *run, struct slice name, json_t **out_item)
{
    AUTO_VALUE(identity) key = {0};
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    struct slice options;
    enum err err = meta_identity_find(run->io, run->meta, name, &key);
    if (err == ERR_MISMATCH || (err == OK && key.root)) {
        *out_item = json_object();
        return OK;
    }
    TRY(err);
    TRY(meta_key_options_find(run->io, run->meta, &key, &record, &options));
    *out_item = json_pack(
        "{s:o, s:o, s:o, s:o, s:o}", "user", site_bytes_json(slice_of_text(key.user)), "secret",
        site_bytes_json(slice_of_text(key.secret_key)), "id", site_id_json(key.id), "user_id",
        site_id_json(key.user_id), "options", site_bytes_json(options));
    return OK;
}

static enum err read_text(const json_t *item, const char *name, char *out, size_t bytes_max)
{
    AUTO_VALUE(bytes) text = {.max = bytes_max};
    TRY(site_bytes(item, name, &text));
    if (text.bytes > 0) {
        memcpy(out, text.data, text.bytes);
        explicit_bzero(text.data, text.bytes);
    }
    return OK;
}

static enum err put_record(struct site_run *run, enum access_kind kind, const char *name,
                           struct slice value)
{
    enum err err = meta_access_put(run->io, run->meta, kind, slice_of_text(name), value);
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err apply_key(struct site_copy *copy, const struct site_section *section,
                          const struct site_item *item)
{
    struct site_run *run = copy->run;
    struct slice name = slice_of_text(item->name);
    if (site_text(item->wanted, "secret")[0] == '\0')
        return item->own == NULL ? OK
                                 : put_record(run, section->kind, item->name, slice_of(NULL, 0));
    AUTO_VALUE(identity) key = {0};
    TRY(meta_identity_root(run->io, run->meta, &key));
    if (slice_equal_text(name, key.access_key) || name.bytes >= sizeof key.access_key)
        return site_refuse(run, "it is the root key of the standby; change one of the two");
    key = (struct identity){.id = site_id(item->wanted, "id"),
                            .user_id = site_id(item->wanted, "user_id")};
    memcpy(key.access_key, name.data, name.bytes);
    AUTO_VALUE(bytes) options = {.max = META_ACCESS_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(read_text(item->wanted, "user", key.user, sizeof key.user - 1));
    TRY(read_text(item->wanted, "secret", key.secret_key, META_SECRET_BYTES_MAX));
    TRY(site_bytes(item->wanted, "options", &options));
    enum err err = meta_access_find(run->io, run->meta, ACCESS_KEY, name, &stored);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    return meta_key_replace(run->io, run->meta, &key, bytes_slice(&options), bytes_slice(&stored));
}

/* --- the buckets of tenants, whose records have the id of a bucket (node/tenancy/tenancy.h) --- */

/* Between sites, the id is 1 for the present bucket of that name, and 0 for an earlier one. */
static enum err translate_tenant(struct site_run *run, struct slice name, bool is_outgoing,
                                 struct bytes *value)
{
    if (value->bytes == 0 || !slice_starts_with(name, SLICE_LITERAL(TENANT_BUCKET)))
        return OK;
    json_auto_t *record = json_loadb((const char *)value->data, value->bytes, 0, NULL);
    uint64_t id = site_number(record, "bucket_id");
    if (id == 0)
        return OK;
    struct bucket bucket = {0};
    enum err err =
        meta_bucket_find(run->io, run->meta, slice_skip(name, strlen(TENANT_BUCKET)), &bucket);
    if (err == ERR_NOT_FOUND && !is_outgoing)
        return ERR_WOULD_BLOCK;
    TRY(err == ERR_NOT_FOUND ? OK : err);
    site_set_number(record, "bucket_id", is_outgoing ? id == bucket.id : bucket.id);
    AUTO_STRING text = json_dumps(record, JSON_COMPACT);
    bytes_clear(value);
    bytes_append_text(value, text);
    return value->overflow ? FAIL(ERR_LIMIT, "the record of a tenant is too large") : OK;
}

/* --- all kinds --- */

static enum err describe_record(struct site_run *run, enum access_kind kind,
                                const struct access_record *record, json_t **out_item)
{
    if (kind == ACCESS_KEY)
        return describe_key(run, record->name, out_item);
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    bytes_append(&value, record->value);
    if (kind == ACCESS_TENANCY)
        TRY(translate_tenant(run, record->name, true, &value));
    *out_item = json_pack("{s:o}", "value", site_bytes_json(bytes_slice(&value)));
    return OK;
}

static enum err read_records(struct site_run *run, const struct site_section *section,
                             const char *after, struct site_page *page)
{
    AUTO(access_page) records = NULL;
    TRY(meta_access_list(run->io, run->meta, section->kind, slice_of_text(after), &records));
    for (uint32_t i = 0; i < records->count; i++) {
        struct slice name = records->records[i].name;
        json_t *item = NULL;
        enum err err = describe_record(run, section->kind, &records->records[i], &item);
        if (err == OK)
            err = site_page_add(page, name, item);
        TRY(err == ERR_NOT_FOUND ? OK : err); /* it has just been removed */
        if (records->truncated && i + 1 == records->count)
            memcpy(page->last, name.data, name.bytes);
    }
    return OK;
}

static enum err apply_record(struct site_copy *copy, const struct site_section *section,
                             const struct site_item *item)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(site_bytes(item->wanted, "value", &value));
    if (section->kind == ACCESS_TENANCY)
        TRY(translate_tenant(copy->run, slice_of_text(item->name), false, &value));
    return put_record(copy->run, section->kind, item->name, bytes_slice(&value));
}

/* *until rises to the last horizon under which a value is in force. `item` may be NULL. */
static enum err read_history(const json_t *item, struct access_history *history, uint64_t *until)
{
    history->stored.max = META_ACCESS_VALUE_BYTES_MAX;
    TRY(site_bytes(item, "value", &history->stored));
    if (history->stored.bytes > 0)
        TRY(access_history_decode(bytes_slice(&history->stored), history));
    for (uint32_t i = 0; i < history->count; i++)
        *until = history->of[i].until > *until ? history->of[i].until : *until;
    return OK;
}

/* Only this site's histories keep the records of a cancelled promotion from granting anything, and
 * they would be replaced before those records (I471). So they stay until the next point. If the
 * primary has changed such a record too, it allows nothing until the settings are copied. */
static enum err apply_history(struct site_copy *copy, const struct site_section *section,
                              const struct site_item *item)
{
    struct site_run *run = copy->run;
    AUTO_VALUE(access_history) wanted = {0};
    AUTO_VALUE(access_history) own = {0};
    struct access_horizon horizon = {.generation = HORIZON_NONE};
    uint64_t wanted_until = 0, own_until = 0;
    TRY(read_history(item->wanted, &wanted, &wanted_until));
    TRY(site_horizon_await(run)); /* a host that takes this site for a primary ignores it */
    if (site_has_cancelled(&run->record) && run->cuts.keeps_former) {
        TRY(read_history(item->own, &own, &own_until));
        TRY(meta_horizon_find(run->io, run->meta, &horizon));
    }
    if (own_until >= horizon.generation && wanted_until < horizon.generation)
        return ERR_WOULD_BLOCK;
    if (own_until < horizon.generation || !site_has_cancelled_settings(&run->record))
        return put_record(run, section->kind, item->name, bytes_slice(&wanted.stored));
    AUTO_VALUE(bytes) unknown = {.max = META_ACCESS_VALUE_BYTES_MAX};
    own.of[0] = (struct former_value){own.of[0].replaced, own_until, .is_unknown = true};
    own.count = 1;
    access_history_encode(&own, &unknown);
    TRY(put_record(run, section->kind, item->name, bytes_slice(&unknown)));
    return ERR_WOULD_BLOCK;
}

/* Users also sign out at the standby, so its own entries stay. */
static enum err apply_revocations(struct site_copy *copy, const struct site_section *section,
                                  const struct site_item *item)
{
    (void)section;
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(site_bytes(item->wanted, "value", &value));
    enum err err = revocation_record_merge(copy->run->io, copy->run->meta,
                                           slice_of_text(item->name), bytes_slice(&value));
    return err == ERR_PRECONDITION ? ERR_WOULD_BLOCK : err;
}

/* A revocation that is repeated at the other site has another expiry there. */
static bool lacks_revocations(const struct site_run *run, const struct site_item *item)
{
    AUTO_VALUE(bytes) own = {.max = META_ACCESS_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) wanted = {.max = META_ACCESS_VALUE_BYTES_MAX};
    if (site_bytes(item->own, "value", &own) != OK ||
        site_bytes(item->wanted, "value", &wanted) != OK)
        return true;
    return !revocation_record_covers(bytes_slice(&wanted), bytes_slice(&own), io_wall_ms(run->io));
}

const struct site_section SITE_ACCOUNTS = {"account",    ACCESS_ACCOUNT, read_records,
                                           apply_record, .grants = true, .restricts = true};
const struct site_section SITE_POLICIES = {"policy", ACCESS_POLICY, read_records, apply_record,
                                           .grants = true};
/* Its policies may deny what a member's own allow. */
const struct site_section SITE_GROUPS = {"group",      ACCESS_GROUP,   read_records,
                                         apply_record, .grants = true, .restricts = true};
const struct site_section SITE_USERS = {"user", ACCESS_USER, read_records, apply_record,
                                        .grants = true};
const struct site_section SITE_KEYS = {"access key", ACCESS_KEY, read_records, apply_key,
                                       .grants = true};
const struct site_section SITE_TENANCY = {"tenant record", ACCESS_TENANCY, read_records,
                                          .apply = apply_record};
const struct site_section SITE_HISTORIES = {"history of access", ACCESS_HISTORY, read_records,
                                            .apply = apply_history};
const struct site_section SITE_REVOCATIONS = {"revoked sessions", ACCESS_REVOCATIONS,
                                              read_records,       apply_revocations,
                                              .restricts = true,  .may_widen = lacks_revocations};

/* --- what the standby has of them (gateway/replication/access_gate.h) --- */

enum err site_find_uncopied_access(struct site_run *run)
{
    uint64_t changes = 0, copied = 0;
    TRY(meta_site_number(run->io, run->meta, SITE_ROW_ACCESS_CHANGES, &changes));
    TRY(meta_site_number(run->io, run->meta, SITE_ROW_ACCESS_COPIED, &copied));
    run->own.uncopied_access = changes > copied ? changes : 0;
    return OK;
}

/* A late request can lower the count, which only causes another copy. */
enum err site_serve_copied(struct site_run *run, const json_t *request, json_t *response)
{
    (void)response;
    uint64_t changes = site_number(request, "changes");
    uint8_t value[sizeof changes];
    TRY(site_find_uncopied_access(run));
    if (changes == 0 || changes > run->own.uncopied_access ||
        site_id(request, "root") != run->own.root)
        return OK;
    store_u64(value, changes);
    return meta_setting_put(run->io, run->meta, SETTING_SITE, SITE_ROW_ACCESS_COPIED, NULL,
                            slice_of(value, sizeof value));
}
