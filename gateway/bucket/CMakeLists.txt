# Creating, configuring and deleting buckets, for every protocol and for the node.
shale_module(gateway_bucket
    SOURCES bucket.c bucket_request.c bucket_setting.c
    USES gateway_events PkgConfig::JANSSON
    EXPORTS gateway_object)
