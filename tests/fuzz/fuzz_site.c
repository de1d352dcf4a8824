/* The record of a site, and the description and the histories that another site sends. */
#include "meta/access_history.h"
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

/* Whatever a history has, it can take the largest value and still be stored. */
static void try_history(struct slice record)
{
    static const uint8_t largest[META_ACCESS_VALUE_BYTES_MAX];
    AUTO_VALUE(bytes) encoded = {.max = META_ACCESS_VALUE_BYTES_MAX};
    struct access_history history = {0};
    (void)former_key_decode(former_key_encode(record)); /* it only must not crash */
    if (access_history_decode(record, &history) != OK)
        history = (struct access_history){0};
    history.of[history.count++] =
        (struct former_value){.until = HORIZON_HELD, .value = slice_of(largest, sizeof largest)};
    access_history_encode(&history, &encoded);
    assert(access_history_decode(bytes_slice(&encoded), &history) == OK);
    assert(history.of[history.count - 1].is_unknown);
    assert(history.of[history.count - 1].until == HORIZON_HELD);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    try_history(slice_of(data, bytes));
    struct site_record record;
    if (site_record_decode(slice_of(data, bytes), &record) == OK)
        check_round_trip(&record);
    json_auto_t *json = bytes > 0 ? json_loadb((const char *)data, bytes, 0, NULL) : NULL;
    try_view(json);
    return 0;
}
