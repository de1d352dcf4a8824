/* A rule of PutBucketNotificationConfiguration, as the client wrote it. */
#pragma once
#include "base/slice.h"

enum {
    NOTIFICATION_RULES_MAX = 100,
    NOTIFICATION_EVENTS_MAX = 48, /* more than there are names */
    NOTIFICATION_FILTERS_MAX = 2,
};

enum notification_kind { NOTIFICATION_TOPIC, NOTIFICATION_QUEUE, NOTIFICATION_FUNCTION };

struct notification_rule {
    enum notification_kind kind;
    struct slice id; /* empty: none was given */
    struct slice arn;
    uint32_t event_count, filter_count; /* at least one event */
    struct slice events[NOTIFICATION_EVENTS_MAX];
    struct notification_filter {
        struct slice name, value;
    } filters[NOTIFICATION_FILTERS_MAX];
};
