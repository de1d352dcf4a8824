/* See site_record.h. */
#include "site_record.h"

#include "base/codec.h"
#include "base/mem.h"
#include "site_json.h"

#include <stdio.h>

enum { RECORD_VERSION = 1 };
#define EPOCH_MAX (UINT64_C(1) << 53)

/* Outside a switch, the field of its id has the origin. */
static void walk_record(struct codec *codec, struct site_record *record, struct site_flags *flags)
{
    codec_version(codec, RECORD_VERSION);
    CODEC_NUMBER(codec, flags->role, SITE_LEAVING);
    uint64_t *numbers[] = {&record->epoch,     &record->pair_id,        &record->paired_ms,
                           &record->since_ms,  &record->switch_id,      &record->offer,
                           &record->peer_root, &record->copied_version, &record->reviewed_root};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        codec_u64(codec, numbers[i]);
    CODEC_FLAGS(codec, &record->is_settled, &record->is_renewing);
    CODEC_NUMBER(codec, flags->needs_snapshots, 1);
    CODEC_NUMBER(codec, flags->is_rejoining, 1);
    CODEC_NUMBER(codec, flags->has_unsent, 1);
    CODEC_NUMBER(codec, flags->needs_review, 1);
    codec_text(codec, record->peer_cluster, sizeof record->peer_cluster);
    CODEC_NUMBER(codec, record->https, 1);
    codec_text(codec, record->address, sizeof record->address);
    codec_text(codec, record->region, sizeof record->region);
    CODEC_NUMBER(codec, record->sealed_bytes, sizeof record->sealed);
    codec_raw(codec, record->sealed, record->sealed_bytes);
}

struct site_fence site_record_fence(const struct site_record *record)
{
    struct site_flags flags = site_flags(record);
    struct site_fence fence = {.token = record->token,
                               .is_closed = !site_phase_may_write(record->phase),
                               .has_old_users = flags.has_old_users,
                               .is_forced = flags.is_forced,
                               .root = record->own_root,
                               .key_id = record->key_id,
                               .complete_in = record->complete_in};
    AUTO_STRING url = site_record_url(record);
    if (flags.role == SITE_STANDBY)
        (void)snprintf(fence.primary, sizeof fence.primary, "%s", url); /* it fits */
    return fence;
}

void site_record_encode(struct bytes *out, const struct site_record *record)
{
    struct site_record copy = *record;
    struct site_fence fence = site_record_fence(record);
    struct site_flags flags = site_flags(record);
    assert(flags.has_offer == (record->offer != 0));
    if (flags.role != SITE_SWITCHING)
        copy.switch_id = record->origin;
    struct codec codec = codec_writer(out);
    codec_site_fence(&codec, &fence);
    walk_record(&codec, &copy, &flags);
}

enum err site_record_decode(struct slice value, struct site_record *out_record)
{
    struct site_fence fence = {0};
    struct site_record record = {0};
    struct codec codec = codec_reader(value);
    codec_site_fence(&codec, &fence);
    struct site_flags flags = {.is_forced = fence.is_forced, .has_old_users = fence.has_old_users};
    walk_record(&codec, &record, &flags);
    flags.has_offer = record.offer != 0;
    record.phase = site_phase_of_flags(flags);
    if (record.phase == PHASE_UNPAIRED || record.phase == PHASE_COUNT || fence.token == 0)
        codec_fail(&codec);
    TRY(codec_finish(&codec, "site record"));
    if (flags.role != SITE_SWITCHING) {
        record.origin = record.switch_id <= ORIGIN_FINAL_PROMOTION
                            ? (enum role_origin)record.switch_id
                            : ORIGIN_OTHER;
        record.switch_id = 0;
    }
    record.token = fence.token;
    record.key_id = fence.key_id;
    record.complete_in = fence.complete_in;
    record.own_root = fence.root;
    *out_record = record;
    return OK;
}

char *site_record_url(const struct site_record *record)
{
    return mem_format("%s://%s", record->https ? "https" : "http", record->address);
}

struct replication_target site_record_target(const struct site_record *record)
{
    struct replication_target target = {.kind = REPLICATION_TO_SHALE,
                                        .id = "site",
                                        .https = record->https,
                                        .credentials =
                                            slice_of(record->sealed, record->sealed_bytes)};
    static_assert(sizeof target.address == sizeof record->address);
    static_assert(sizeof target.region == sizeof record->region);
    memcpy(target.address, record->address, sizeof target.address);
    memcpy(target.region, record->region, sizeof target.region);
    return target;
}

/* --- views --- */

void site_view_update(struct site_view *view, const struct site_record *record)
{
    struct site_flags flags = site_flags(record);
    view->role = flags.role;
    view->epoch = record->epoch;
    view->since_ms = record->since_ms;
    view->switch_id = record->switch_id;
    view->offer = record->offer;
    view->is_settled = record->is_settled;
    view->is_forced = flags.is_forced;
    view->reviewed_root = record->reviewed_root;
    view->needs_review = flags.needs_review;
    view->is_complete = record->complete_in == view->incarnation;
    view->is_recovered = site_role_leads(flags.role) && record->own_root != view->root;
}

json_t *site_view_json(const struct site_view *view)
{
    json_t *json =
        json_pack("{s:s, s:b, s:b, s:b}", "role", site_role_name(view->role), "settled",
                  view->is_settled, "recovered", view->is_recovered, "review", view->needs_review);
    site_set(json, "complete", json_boolean(view->is_complete));
    site_set(json, "forced", json_boolean(view->is_forced));
    site_set(json, "reviewed_root", site_id_json(view->reviewed_root));
    site_set(json, "cuts", json_boolean(!view->lacks_cuts));
    site_set(json, "merges", json_boolean(view->merges));
    site_set(json, "buckets", site_id_json(view->buckets));
    site_set(json, "unlinked", site_id_json(view->unlinked));
    site_set_number(json, "level", view->level);
    site_set_number(json, "generation", view->generation);
    site_set_number(json, "epoch", view->epoch);
    site_set_number(json, "since_ms", view->since_ms);
    site_set_number(json, "now_ms", view->now_ms);
    site_set_number(json, "contacts", view->contacts);
    site_set_number(json, "seen_contacts", view->seen_contacts);
    site_set_number(json, "uncopied_access", view->uncopied_access);
    site_set(json, "switch", site_id_json(view->switch_id));
    site_set(json, "offer", site_id_json(view->offer));
    site_set(json, "root", site_id_json(view->root));
    site_set(json, "incarnation", site_id_json(view->incarnation));
    site_set(json, "version", site_id_json(view->version));
    site_set(json, "drained", site_id_json(view->drained));
    return json;
}

enum err site_view_parse(const json_t *json, struct site_view *out_view)
{
    struct site_view view = {.role = site_role_parse(site_text(json, "role")),
                             .epoch = site_number(json, "epoch"),
                             .since_ms = site_number(json, "since_ms"),
                             .contacts = site_number(json, "contacts"),
                             .seen_contacts = site_number(json, "seen_contacts"),
                             .uncopied_access = site_number(json, "uncopied_access"),
                             .switch_id = site_id(json, "switch"),
                             .offer = site_id(json, "offer"),
                             .is_settled = site_flag(json, "settled"),
                             .is_forced = site_flag(json, "forced"),
                             .reviewed_root = site_id(json, "reviewed_root"),
                             .needs_review = site_flag(json, "review"),
                             .is_complete = site_flag(json, "complete"),
                             .is_recovered = site_flag(json, "recovered"),
                             .root = site_id(json, "root"),
                             .incarnation = site_id(json, "incarnation"),
                             .now_ms = site_number(json, "now_ms"),
                             .version = site_id(json, "version"),
                             .level = site_number(json, "level"),
                             .lacks_cuts = !site_flag(json, "cuts"),
                             .merges = site_flag(json, "merges"),
                             .buckets = site_id(json, "buckets"),
                             .unlinked = site_id(json, "unlinked"),
                             .generation = site_number(json, "generation"),
                             .drained = site_id(json, "drained")};
    if (view.role == SITE_NONE || view.epoch == 0 || view.epoch > EPOCH_MAX ||
        view.seen_contacts > EPOCH_MAX || view.incarnation == 0 ||
        view.now_ms <= REPLICATION_TOLERANCE_MS)
        return FAIL(ERR_INVALID, "invalid description of a site");
    *out_view = view;
    return OK;
}
