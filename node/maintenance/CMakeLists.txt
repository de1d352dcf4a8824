# Planned stops, and the removal of hosts.
shale_part(node
    SOURCES decommission.c eviction_gate.c planned_stop.c removal.c removal_files.c stop_check.c)
