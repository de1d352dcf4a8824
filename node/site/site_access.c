/* The sections of accounts, users, groups, policies, keys, revoked sessions and tenants; see
 * site_copy.h. */
#include "site_copy.h"

#include "base/encode.h"
#include "gateway/access_edit.h"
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

/* --- accounts, and the records that belong to one only by their names (I740) --- */

/* Their number is "fixed", since the digest need not have it. */
enum err site_label_accounts(struct site_run *run, const struct site_section *section,
                             json_t *items)
{
    struct account_id team = DEFAULT_ACCOUNT;
    const char *name = NULL;
    json_t *item = NULL;
    if (section->kind < ACCESS_USER || section->kind > ACCESS_POLICY)
        return OK;
    json_object_foreach(items, name, item)
    {
        if (!slice_equal_text(account_prefix(slice_of_text(name)), team.name))
            TRY(account_of_name(run->io, run->meta, slice_of_text(name), &team));
        if (account_is_team(&team))
            site_set(item, "fixed", json_pack("{s:s}", "account", team.number));
    }
    return OK;
}

/* The accounts were copied before the page was read, and labelled after it. If the numbers agree,
 * the record is not that of a namesake. */
static enum err apply_member(struct site_copy *copy, const struct site_section *section,
                             const struct site_item *item)
{
    const char *number = site_text(json_object_get(item->wanted, "fixed"), "account");
    struct account_id own;
    TRY(account_of_name(copy->run->io, copy->run->meta, slice_of_text(item->name), &own));
    if (item->wanted != NULL && strcmp(number, account_is_team(&own) ? own.number : "") != 0)
        return ERR_WOULD_BLOCK;
    return apply_record(copy, section, item);
}

static enum err remove_prefixed(struct site_copy *copy, const struct site_section *section,
                                const char *start, const char *account)
{
    AUTO_STRING prefix = mem_format("%s%s/", start, account);
    AUTO_VALUE(access_iterator)
    all = {.client = copy->run->meta, .kind = section->kind, .after = slice_of_text(prefix)};
    while (access_iterator_next(copy->run->io, &all) &&
           slice_starts_with(all.name, slice_of_text(prefix))) {
        AUTO_STRING name = slice_to_text(all.name);
        json_auto_t *own = json_object();
        TRY(site_note_replaced(copy, section, &(struct site_item){name, own, NULL}));
        TRY(put_record(copy->run, section->kind, name, slice_of(NULL, 0)));
    }
    return all.err;
}

static enum err read_account(const json_t *item, json_t **out_record)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    TRY(site_bytes(item, "value", &value));
    *out_record =
        value.bytes > 0 ? json_loadb((const char *)value.data, value.bytes, 0, NULL) : NULL;
    return OK;
}

/* An account is empty when it is created and when it is removed. If the copy ended after the
 * account, the users of the former one would otherwise be those of its namesake. */
static enum err apply_account(struct site_copy *copy, const struct site_section *section,
                              const struct site_item *item)
{
    json_auto_t *own = NULL;
    json_auto_t *wanted = NULL;
    TRY(read_account(item->own, &own));
    TRY(read_account(item->wanted, &wanted));
    if (strcmp(site_text(own, "number"), site_text(wanted, "number")) != 0) {
        TRY(remove_prefixed(copy, &SITE_USERS, "", item->name));
        TRY(remove_prefixed(copy, &SITE_GROUPS, "", item->name));
        TRY(remove_prefixed(copy, &SITE_POLICIES, "", item->name));
        TRY(remove_prefixed(copy, &SITE_TENANCY, POLICY_DETAILS_PREFIX, item->name));
    }
    return apply_record(copy, section, item);
}

/* The record of a number decides nothing, and a removed team allows nothing. */
static bool account_may_widen(const struct site_run *run, const struct site_item *item)
{
    (void)run;
    return account_name_is_valid(slice_of_text(item->name))
               ? item->wanted != NULL
               : strcmp(item->name, DEFAULT_ACCOUNT_NAME) == 0;
}

/* --- histories and revocations --- */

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

const struct site_section SITE_ACCOUNTS = {"account",
                                           ACCESS_ACCOUNT,
                                           read_records,
                                           apply_account,
                                           .grants = true,
                                           .restricts = true,
                                           .may_widen = account_may_widen};
const struct site_section SITE_POLICIES = {"policy", ACCESS_POLICY, read_records, apply_member,
                                           .grants = true};
/* Its policies may deny what a member's own allow. */
const struct site_section SITE_GROUPS = {"group",      ACCESS_GROUP,   read_records,
                                         apply_member, .grants = true, .restricts = true};
const struct site_section SITE_USERS = {"user", ACCESS_USER, read_records, apply_member,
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
