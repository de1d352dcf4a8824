/* shale admin trace, top, explain and report. */
#pragma once
#include "admin_ask.h"

int admin_run_trace(struct admin_run *run);
int admin_run_top(struct admin_run *run);
int admin_run_traffic_metrics(struct admin_run *run);
int admin_run_explain(struct admin_run *run);
int admin_run_report(struct admin_run *run);
