/* The record of a site, and the description that another site sends of itself. */
#include "meta/settings.h"
#include "site_json.h"
#include "site_report.h"
#include "site_role.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static void check_round_trip(const struct site_record *record)
{
    AUTO_VALUE(bytes) encoded = {.max = META_SETTING_BYTES_MAX};
    struct site_record again;
    site_record_encode(&encoded, record);
    assert(site_record_decode(bytes_slice(&encoded), &again) == OK);
    assert(again.phase == record->phase);
    assert(again.epoch == record->epoch);
}

/* No description lowers the epoch. */
static void try_view(const json_t *json)
{
    struct site_contact contact = {.own = {.incarnation = 1}, .is_response = true};
    AUTO_VALUE(bytes) value = {.max = 64};
    (void)site_bytes(json, "value", &value); /* it only must not crash */
    json_decref(site_message_json(site_text(json, "role"), 3));
    struct site_report report;
    site_report_parse(json, &report);
    json_decref(site_report_json(&report));
    if (site_view_parse(json, &contact.peer) != OK)
        return;
    for (enum site_phase phase = PHASE_LEAVING; phase < PHASE_COUNT; phase++) {
        struct site_record record = {.token = 1,
                                     .phase = phase,
                                     .epoch = 2,
                                     .offer = phase == PHASE_HANDING_OVER,
                                     .is_settled = true};
        enum site_event event = site_role_event(&record, &contact);
        if (event != ON_NOTHING)
            site_role_apply(&record, event, &contact);
        assert(record.epoch >= 2);
        check_round_trip(&record);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct site_record record;
    if (site_record_decode(slice_of(data, bytes), &record) == OK)
        check_round_trip(&record);
    json_auto_t *json = bytes > 0 ? json_loadb((const char *)data, bytes, 0, NULL) : NULL;
    try_view(json);
    return 0;
}
