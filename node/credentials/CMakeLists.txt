# The root credentials and the seal key.
shale_part(node
    SOURCES abandoned_key.c credentials.c root_sync.c seal_key.c seal_key_search.c)
