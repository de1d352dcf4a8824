/* How to reach a target: the part of its definition that is stored sealed, as a JSON object
 * (docs/internals/formats.md). */
#pragma once
#include "gateway/http_trust.h"
#include "gateway/url.h"
#include "meta/events.h"

#include <jansson.h>

struct target_config {
    json_t *fields; /* owns the strings below, which are NULL if unset */
    const char *url_text, *token, *user, *password, *ca;
    const char *subject;                                /* NATS */
    const char *topic, *sasl_mechanism;                 /* Kafka */
    const char *exchange, *exchange_type, *routing_key; /* AMQP */
    bool jetstream;                                     /* NATS */
    bool durable, auto_delete, mandatory;               /* AMQP */
    struct url url;     /* the address of Kafka lists all brokers, separated by commas */
    char *virtual_host; /* AMQP: the decoded path */
    enum event_target_type type;
    bool uses_tls;
    struct http_trust *trust;                /* of `ca` */
    const char *certificate_file, *key_file; /* see target_transport_presenting; borrowed */
};

/* Validate `fields` and fill a zeroed `config`, which keeps a reference to them. The caller
 * releases it also after a failure. ERR_INVALID, with the cause appended to *out_error. */
enum err target_config_init(struct target_config *config, json_t *fields, struct bytes *out_error);
/* The same from the stored form. */
enum err target_config_decode(struct target_config *config, struct slice stored,
                              struct bytes *out_error);
/* The fields that differ from their defaults, for the caller to release. */
json_t *target_config_stored_fields(const struct target_config *config);
/* Add the fields that only its type has to `object`. None of them is secret. */
void target_config_describe_type(const struct target_config *config, json_t *object);
/* Accepts a zeroed struct. */
void target_config_deinit(struct target_config *config);

/* Append a cause to *out_error, and return ERR_INVALID. */
enum err target_refuse(struct bytes *out_error, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
