/* The commands `shale admin site`. Each returns the exit status. */
#pragma once
#include "admin_ask.h"

int admin_site_status(struct admin_run *run);
int admin_site_add(struct admin_run *run);
int admin_site_switch(struct admin_run *run);
int admin_site_cancel(struct admin_run *run);
int admin_site_promote(struct admin_run *run);
int admin_site_resume(struct admin_run *run);
int admin_site_remove(struct admin_run *run);
int admin_site_discard(struct admin_run *run);

/* --- admin_site_points.c --- */

int admin_site_points(struct admin_run *run);
int admin_site_changes(struct admin_run *run);
int admin_site_keep(struct admin_run *run);
void site_show_retention(const json_t *points, FILE *out);
/* Print what --to would restore. *out_time is the point by the server's clock; the caller frees
 * it. */
int site_explain_restore(struct admin_run *run, char **out_time);
