/* The directory of key ranges, together with what the leader of each range reports. */
#pragma once
#include "meta/ranges.h"

struct range_survey {
    struct range_directory *directory;
    struct surveyed_range {
        bool is_available; /* otherwise `report` is zero */
        struct range_report report;
    } *ranges; /* one for each entry of the directory */
};
/* Accepts NULL. */
void range_survey_free(struct range_survey *survey);
DEFINE_AUTO(range_survey, range_survey_free)

/* Ask the leaders, many at a time. A range whose leader does not respond within two seconds is
 * unavailable. Fails only if the directory cannot be read. */
enum err range_survey_take(struct io *io, struct meta_client *meta,
                           struct range_survey **out_survey);
