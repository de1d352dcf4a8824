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

static json_t *tolerance_json(struct tolerance tolerates)
{
    return json_pack("{s:i, s:i, s:i}", "drives", tolerates.drives, "hosts", tolerates.hosts,
                     "zones", tolerates.zones);
}

static json_t *outlook_json(const struct storage_outlook *outlook)
{
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "hosts", admin_json_number(outlook->hosts),
        "drives", admin_json_number(outlook->drives), "profile",
        json_sprintf("%u+%u", outlook->profile.data_shards, outlook->profile.parity_shards),
        "tolerates", tolerance_json(outlook->tolerates), "metadata_tolerates",
        tolerance_json(outlook->metadata_tolerates), "full_drives",
        admin_json_number(outlook->full_drives), "capacity_bytes",
        admin_json_number(outlook->capacity_bytes), "stored_bytes",
        admin_json_number(outlook->stored_bytes), "usable_bytes",
        admin_json_number(outlook->usable_bytes));
}

static json_t *warning_json(const struct storage_estimate *estimate)
{
    struct tolerance was = estimate->before.metadata_tolerates;
    struct tolerance is = estimate->after.metadata_tolerates;
    const struct {
        const char *kind;
        int32_t was, is;
    } rows[] = {{"host", was.hosts, is.hosts},
                {"zone", was.zones, is.zones},
                {"drive", was.drives, is.drives}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (rows[i].is < rows[i].was)
            return json_sprintf("the number of %s failures that the metadata tolerates falls from "
                                "%d to %d, and every request needs the metadata",
                                rows[i].kind, rows[i].was, rows[i].is);
    }
    return json_string("");
}

json_t *admin_estimate_json(const struct storage_estimate *estimate)
{
    return json_pack("{s:o, s:o, s:o, s:o, s:s, s:o, s:o}", "before",
                     outlook_json(&estimate->before), "after", outlook_json(&estimate->after),
                     "move_bytes", admin_json_number(estimate->move_bytes), "reencode_bytes",
                     admin_json_number(estimate->reencode_bytes), "verdict",
                     verdict_text(estimate->verdict), "refusal", admin_json_text(estimate->refusal),
                     "warning", warning_json(estimate));
}
