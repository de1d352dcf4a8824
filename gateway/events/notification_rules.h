/* From a NotificationConfiguration to the rules that the metadata matches, and back. Pure. */
#pragma once
#include "meta/events.h"
#include "s3/body.h"

struct notification_plan {
    struct event_rules rules; /* without the bucket's name and owner */
    /* The targets that must accept an s3:TestEvent first, each once, with an ARN that names it. */
    struct notification_test {
        const struct event_target *target;
        struct slice arn;
    } tests[EVENT_TARGETS_MAX];
    uint32_t test_count;
    void *texts[4 * EVENT_RULES_MAX]; /* what the rules borrow beside the body */
    uint32_t text_count;
};
/* Accepts NULL. */
void notification_plan_free(struct notification_plan *plan);
DEFINE_AUTO(notification_plan, notification_plan_free)

/* Validate the rules as Amazon does, and resolve their destinations. The plan borrows `body` and
 * `targets`. A rule without an id gets one that is derived from `nonce`. S3_INVALID_ARGUMENT;
 * S3_NOT_IMPLEMENTED: an event that Shale does not report. */
enum s3_error notification_plan_new(const struct body_notification *body,
                                    const struct event_target_list *targets, uint64_t nonce,
                                    struct s3_failure *failure,
                                    struct notification_plan **out_plan);

/* Amazon's error for a destination that is unknown or unreachable: S3_INVALID_ARGUMENT. */
enum s3_error notification_bad_destination(struct s3_failure *failure, struct slice arn,
                                           struct slice cause);

/* Append the response of GetBucketNotificationConfiguration. */
void notification_write(struct bytes *out, const struct event_rules *rules);
