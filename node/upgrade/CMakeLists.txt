# Raises the feature level at the end of a rolling upgrade, unless an operator holds it.
shale_module(node_upgrade
    SOURCES upgrade.c upgrade_control.c upgrade_decision.c upgrade_floor.c
    USES cluster
    EXPORTS meta storaged runtime)
