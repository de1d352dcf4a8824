/* What each host and gateway contributes to a bug report: its settings, metrics and recent log. */
#pragma once
#include "admin_call.h"
#include "recent_log.h"

struct report_sources {
    char *settings; /* text without secrets */
    struct metrics *metrics;
    struct recent_log *log;
};

/* Before the node serves the admin API. The sources outlive it. */
void admin_report_serve(struct node *node, struct report_sources *sources);

admin_handler_fn admin_show_report;
