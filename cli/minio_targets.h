/* Translates the variables MINIO_NOTIFY_TYPE_SETTING[_NAME] into the definition of a target. */
#pragma once
#include "command.h"

#include <jansson.h>

struct minio_target_source {
    const struct command *command;
    const char *enable; /* the variable that turns on a webhook, Kafka or AMQP target */
    /* Consume a variable. *out_text is for the caller to free, or NULL if it is unset or empty. */
    enum err (*read)(void *context, const char *name, char **out_text);
    void *context;
};

/* Add the target to that section of a provisioning document. An invalid webhook fails through
 * command_refuse, and an invalid broker draws a warning. */
enum err minio_target_add(const struct minio_target_source *source, json_t *targets);
