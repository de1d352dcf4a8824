/* See admin_estimate.h. */
#include "admin_estimate.h"

#include "admin_json.h"

static const char *verdict_text(enum estimate_verdict verdict)
{
    switch (verdict) {
    case ESTIMATE_OK:
        return "ok";
    case ESTIMATE_TOO_FEW_DRIVES:
        return "too_few_drives";
    case ESTIMATE_LOWER_PARITY:
        return "lower_parity";
    case ESTIMATE_NO_SPACE:
        break;
    }
    return "no_space";
}

static json_t *outlook_json(const struct storage_outlook *outlook)
{
    struct tolerance tolerates = outlook->tolerates;
    return json_pack(
        "{s:o, s:o, s:o, s:{s:i, s:i, s:i}, s:o, s:o, s:o}", "hosts",
        admin_json_number(outlook->hosts), "drives", admin_json_number(outlook->drives), "profile",
        json_sprintf("%u+%u", outlook->profile.data_shards, outlook->profile.parity_shards),
        "tolerates", "drives", tolerates.drives, "hosts", tolerates.hosts, "zones", tolerates.zones,
        "capacity_bytes", admin_json_number(outlook->capacity_bytes), "stored_bytes",
        admin_json_number(outlook->stored_bytes), "usable_bytes",
        admin_json_number(outlook->usable_bytes));
}

json_t *admin_estimate_json(const struct storage_estimate *estimate)
{
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:s, s:o}", "before", outlook_json(&estimate->before), "after",
        outlook_json(&estimate->after), "move_bytes", admin_json_number(estimate->move_bytes),
        "reencode_bytes", admin_json_number(estimate->reencode_bytes), "verdict",
        verdict_text(estimate->verdict), "refusal", admin_json_text(estimate->refusal));
}
