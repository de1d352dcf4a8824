/* Queries about cuts and undo records (meta/cuts.h). */
#pragma once
#include "query.h"
#include "state_cut.h"

struct range_cuts_query {
    uint64_t generation;
};
extern const struct query_type range_cuts_query;

struct cut_survey_query {
    struct survey_request request;
    struct range_survey survey;
};
extern const struct query_type cut_survey_query;

struct undo_count_query {
    struct undo_request request;
    uint32_t records_max;
    struct undo_count count;
};
extern const struct query_type undo_count_query;

struct undo_find_query {
    struct point_version version;
    uint64_t record;
};
extern const struct query_type undo_find_query;
