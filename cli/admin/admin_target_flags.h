/* The flags and variables that define a notification target. */
#pragma once
#include "meta/events.h"

/* NULL and 0: not given. */
struct target_flags {
    const char *subject, *jetstream, *ca_path, *user, *when_full;
    const char *topic, *sasl_mechanism;
    const char *exchange, *routing_key, *exchange_type, *durable, *auto_delete, *mandatory;
    uint64_t max_events;
    const char *token, *password; /* from the environment, which other users cannot see */
};

/* Rows for a table of flags. `field` maps a member of the struct to its FLAG_FIELD. */
/* clang-format off */
#define TARGET_FLAGS(field)                                                                        \
    {.name = "subject", .value = "SUBJECT", field(subject),                                        \
     .help = "The NATS subject to publish to."},                                                   \
    {.name = "jetstream", .value = "on|off", field(jetstream), .choices = "on off",                \
     .default_text = "off",                                                                        \
     .help = "`on` waits until a JetStream stream has stored each message; `off` uses core NATS."},\
    {.name = "topic", .value = "TOPIC", field(topic), .help = "The Kafka topic to publish to."},   \
    {.name = "sasl-mechanism", .value = "NAME", field(sasl_mechanism),                             \
     .choices = "PLAIN SCRAM-SHA-256 SCRAM-SHA-512", .default_text = "PLAIN",                      \
     .help = "How Kafka checks the password: `PLAIN`, `SCRAM-SHA-256` or `SCRAM-SHA-512`."},       \
    {.name = "exchange", .value = "NAME", field(exchange), .takes_empty = true,                    \
     .help = "The AMQP exchange to publish to. Without it, the routing key names a queue."},       \
    {.name = "routing-key", .value = "KEY", field(routing_key), .takes_empty = true,               \
     .help = "The routing key of AMQP messages."},                                                 \
    {.name = "exchange-type", .value = "TYPE", field(exchange_type), .takes_empty = true,          \
     .help = "Declare the exchange with this type, such as `fanout`. Otherwise it must exist."},   \
    {.name = "durable", .value = "on|off", field(durable), .choices = "on off",                    \
     .default_text = "on", .help = "`on` declares a durable exchange; `off` a transient one."},    \
    {.name = "auto-delete", .value = "on|off", field(auto_delete), .choices = "on off",            \
     .default_text = "off", .help = "`on` deletes it with its last binding; `off` keeps it."},     \
    {.name = "mandatory", .value = "on|off", field(mandatory), .choices = "on off",                \
     .default_text = "on",                                                                         \
     .help = "`on` keeps an event until an AMQP queue takes it; `off` lets the broker drop it."},  \
    {.name = "target-user", .value = "NAME", field(user), .takes_empty = true,                     \
     .help = "The user for SHALE_TARGET_PASSWORD."},                                               \
    {.name = "max-events", .value = "COUNT", field(max_events), .min = 1,                          \
     .max = EVENT_BACKLOG_MAX, .default_text = "100000",                                           \
     .help = "The limit of the target's queue."},                                                  \
    {.name = "when-full", .value = "POLICY", field(when_full), .choices = "reject drop",           \
     .default_text = "reject",                                                                     \
     .help = "With a full queue, `reject` the writes that cause events, or `drop` the events."}
#define TARGET_VARIABLES(field)                                                                    \
    {.variable = "SHALE_TARGET_TOKEN", field(token), .secret = true,                               \
     .help = "The token of a notification target."},                                               \
    {.variable = "SHALE_TARGET_PASSWORD", field(password), .secret = true, .verbatim = true,       \
     .help = "The password of a notification target."}
/* clang-format on */
