# Notification targets: their definitions and their senders. The only target that knows libnats,
# librdkafka and librabbitmq.
shale_library(notify
    SOURCES amqp_client.c broker_sender.c kafka_client.c nats_sender.c retry_after.c target_config.c
            target_definition.c target_transport.c webhook_sender.c
    HEADERS gateway/target_definition.h gateway/target_transport.h
    USES http_client PkgConfig::CRYPTO PkgConfig::NATS PkgConfig::RABBITMQ PkgConfig::RDKAFKA
         PkgConfig::SSL
    EXPORTS gateway_headers PkgConfig::JANSSON)
