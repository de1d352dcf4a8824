/* See meta/gateways.h. */
#include "meta/gateways.h"

#include "base/mem.h"
#include "calls.h"
#include "meta/settings.h"

#include <assert.h>
#include <inttypes.h>

enum { RECORD_VERSION = 1 };

void gateway_record_walk(struct codec *codec, struct gateway_record *record)
{
    codec_version(codec, RECORD_VERSION);
    codec_u64(codec, &record->id);
    codec_number(codec, &record->renewals, UINT64_MAX);
    CODEC_NUMBER(codec, record->expired, 1);
    CODEC_NUMBER(codec, record->format_version, UINT8_MAX);
    codec_number(codec, &record->started_ms, UINT64_MAX);
    codec_text(codec, record->name, sizeof record->name);
}

static enum err decode(uint64_t slot, struct slice value, struct gateway_record *out_record)
{
    if (slot >= META_GATEWAYS_MAX)
        return FAIL(ERR_CORRUPT, "gateway record in an invalid slot=%" PRIu64, slot);
    struct gateway_record record = {.slot = (uint32_t)slot};
    struct codec codec = codec_reader(value);
    gateway_record_walk(&codec, &record);
    TRY(codec_finish(&codec, "gateway record"));
    *out_record = record;
    return OK;
}

/* NULL stands for an empty slot. */
static void encode(const struct gateway_record *record, struct bytes *out)
{
    if (record == NULL)
        return;
    struct gateway_record copy = *record;
    struct codec codec = codec_writer(out);
    gateway_record_walk(&codec, &copy);
}

/* --- reading --- */

enum err meta_gateways_list(struct io *io, struct meta_client *client,
                            struct gateway_list **out_list)
{
    AUTO(gateway_list) list = mem_new(struct gateway_list);
    for (bool more = true; more;) {
        AUTO(setting_page) page = NULL;
        uint64_t from = list->count > 0 ? list->of[list->count - 1].slot + UINT64_C(1) : 0;
        TRY(meta_setting_list(io, client, SETTING_GATEWAY, from, &page));
        if (list->count + page->count > META_GATEWAYS_MAX)
            return FAIL(ERR_CORRUPT, "too many gateway records");
        list = mem_resize(list, sizeof *list + (list->count + page->count) * sizeof list->of[0]);
        for (uint32_t i = 0; i < page->count; i++)
            TRY(decode(page->settings[i].id, bytes_slice(&page->settings[i].value),
                       &list->of[list->count++]));
        more = page->truncated && page->count > 0;
    }
    *out_list = TAKE(list);
    return OK;
}

/* ERR_NOT_FOUND: the slot is empty, or another gateway has it. */
static enum err find_current(struct io *io, struct meta_client *client,
                             const struct gateway_record *record, struct gateway_record *out_record)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    TRY(meta_setting_find(io, client, SETTING_GATEWAY, record->slot, &value));
    TRY(decode(record->slot, bytes_slice(&value), out_record));
    return out_record->id == record->id ? OK : ERR_NOT_FOUND;
}

/* --- changing --- */

static enum err swap(struct io *io, struct meta_client *client, uint32_t slot,
                     const struct gateway_record *from, const struct gateway_record *to)
{
    if (from != NULL && to != NULL)
        assert(!from->expired || to->expired); /* I81 */
    AUTO_VALUE(bytes) before = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) after = {.max = META_SETTING_BYTES_MAX};
    encode(from, &before);
    encode(to, &after);
    struct slice expected = bytes_slice(&before);
    return meta_setting_put(io, client, SETTING_GATEWAY, slot, &expected, bytes_slice(&after));
}

/* The search begins at the slot of the last attempt, whose proposal may still be on its way. */
enum err meta_gateway_register(struct io *io, struct meta_client *client,
                               struct gateway_record *record)
{
    AUTO(gateway_list) list = NULL;
    bool is_taken[META_GATEWAYS_MAX] = {false};
    TRY(meta_gateways_list(io, client, &list));
    const struct gateway_record *stored = gateway_list_find(list, record->id);
    if (stored != NULL) {
        record->slot = stored->slot;
        return OK;
    }
    for (uint32_t i = 0; i < list->count; i++)
        is_taken[list->of[i].slot] = true;
    for (uint32_t i = 0; i < META_GATEWAYS_MAX; i++) {
        uint32_t slot = (record->slot + i) % META_GATEWAYS_MAX;
        if (is_taken[slot])
            continue;
        record->slot = slot;
        return swap(io, client, slot, NULL, record);
    }
    return FAIL(ERR_LIMIT, "%d gateways are registered", META_GATEWAYS_MAX);
}

enum err meta_gateway_renew(struct io *io, struct meta_client *client,
                            const struct gateway_record *record)
{
    struct gateway_record current;
    enum err err = find_current(io, client, record, &current);
    if (err == ERR_NOT_FOUND || (err == OK && current.expired))
        return FAIL(ERR_STALE, "the gateway's registration has expired id=%016" PRIx64, record->id);
    TRY(err);
    struct gateway_record renewed = current;
    renewed.renewals++;
    return swap(io, client, record->slot, &current, &renewed);
}

enum err meta_gateway_expire(struct io *io, struct meta_client *client,
                             const struct gateway_record *record)
{
    struct gateway_record expired = *record;
    expired.expired = true;
    return swap(io, client, record->slot, record, &expired);
}

/* The record goes last: while it exists, the coordinator finishes the job. */
enum err meta_gateway_release(struct io *io, struct meta_client *client,
                              const struct gateway_record *record)
{
    TRY(meta_lease_close_stale(io, client, record->id, 0)); /* no start has the nonce 0 */
    TRY(meta_setting_put(io, client, SETTING_KMS_HOST, record->id, NULL, slice_of(NULL, 0)));
    struct gateway_record current;
    enum err err = find_current(io, client, record, &current);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return swap(io, client, record->slot, &current, NULL);
}
