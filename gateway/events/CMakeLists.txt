# Event notifications: the rules of buckets, the messages, and their delivery.
shale_module(gateway_events
    SOURCES event_delivery.c event_dispatcher.c event_format.c event_sending.c notification_rules.c
            audit_queue.c audit_spool.c spool_directory.c
    USES PkgConfig::CRYPTO PkgConfig::JANSSON
    EXPORTS gateway_request)
