/* The actions of `shale admin`: the name, help, flags and handler of each. */
#pragma once
#include "admin_ask.h"
#include "command.h"

enum { HANDLER_PARAMETERS_MAX = 4 };

/* Either a function, or one request and the function that prints its response. */
struct handler {
    int (*run)(struct admin_run *run);
    int (*send)(struct admin_run *run, const char *target, admin_show_fn *show);
    const char *path;
    const char *parameters[HANDLER_PARAMETERS_MAX]; /* that take the operands, in order */
    admin_show_fn *show;
    struct admin_selection selection; /* for `show`: what the operand selects in the response */
    bool ends;                        /* --watch stops once the command succeeds */
    bool is_check;                    /* --wait repeats the command until it succeeds */
};

/* The scopes of the flags that only some actions take. */
enum {
    JSON = 1 << 0,
    WATCH = 1 << 1, /* the action must not repeat a change */
    TIMEOUT = 1 << 2,
    DRY_RUN = 1 << 3,
    LOWER_PARITY = 1 << 4,
    ACCEPT_LOSS = 1 << 5,
    WAIT = 1 << 6,
    TARGET = 1 << 7,
    BACKUP = 1 << 8,
    SITE_ADD = 1 << 9,
    SITE_PROMOTE = 1 << 10,
    SITE_DISCARD = 1 << 11,
    KEY_ADD = 1 << 12,
    ACCOUNT = 1 << 13,
    BILL = 1 << 14,
    REVIEW = 1 << 16,
    CLASS_SET = 1 << 15,
    PREFIX = 1 << 20,
    LOCK_UNTIL = 1 << 21,
    LINK_ADD = 1 << 22,
    LINK_SET = 1 << 23,
    LINK_VERIFY = 1 << 24,
    STOP = 1 << 17,
    DRIVE_ADD = 1 << 27,
    TRACE = 1 << 28,
    TOP = 1 << 29,
};

/* The `handler` of each action is a struct handler. Ends with a zeroed row. */
extern const struct action admin_actions[];
extern const struct action admin_refusals[];
