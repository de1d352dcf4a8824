/* Answers of the admin listener as text for people. */
#pragma once
#include <jansson.h>
#include <stdio.h>

/* Prints; 0: all is well, 1: something needs care, or is not done. */
typedef int admin_show_fn(const json_t *answer, FILE *out);

admin_show_fn admin_show_status, admin_show_hosts, admin_show_drives, admin_show_where,
    admin_show_repair, admin_show_scrub_state, admin_show_log, admin_show_problems;

/* Control characters become '?', or they would act on the terminal. */
void admin_print_text(FILE *out, const char *text);
