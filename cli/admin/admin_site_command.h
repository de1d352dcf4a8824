/* The commands `shale admin site`. Each returns the exit status. */
#pragma once
#include "admin_ask.h"

int admin_site_status(struct admin_run *run);
int admin_site_add(struct admin_run *run);
int admin_site_switch(struct admin_run *run);
int admin_site_cancel(struct admin_run *run);
int admin_site_promote(struct admin_run *run);
int admin_site_review(struct admin_run *run);
int admin_site_resume(struct admin_run *run);
int admin_site_remove(struct admin_run *run);
int admin_site_discard(struct admin_run *run);

/* --- admin_site_points.c --- */

int admin_site_points(struct admin_run *run);
int admin_site_changes(struct admin_run *run);
int admin_site_keep(struct admin_run *run);
void site_show_retention(const json_t *points, FILE *out);
/* GET /site/points. `since` may be NULL. */
int site_ask_points(struct admin_run *run, const char *since, json_t **out_points);
/* Print the list "waiting" of a promotion, or of the recovery points in the status. */
void site_show_waiting(const json_t *owner, const char *heading, FILE *out);
#define SITE_AWAITS_REVIEW                                                                         \
    "These have changed since the recovery point. They grant nothing new until `site review`, or " \
    "for a bucket `site review BUCKET`, so a new key or user is refused:\n"
/* Print what a promotion would undo, from the response for the time of --to. */
int site_explain_promotion(struct admin_run *run, const json_t *points, FILE *out);

/* --- admin_site_set_aside.c --- */

int admin_site_merge(struct admin_run *run);
/* For `snapshot list`: print the aliases of the states that are set aside, if the server tells
 * them. `bucket` NULL: of all buckets. */
void site_show_set_aside(struct admin_run *run, const char *bucket, FILE *out);
