# What one host remembers of its requests: load by bucket and user, the last hour, and traces.
shale_module(node_activity
    SOURCES load_list.c load_table.c meter.c trace_queues.c trace_record.c traffic_history.c
    EXPORTS gateway_headers)
