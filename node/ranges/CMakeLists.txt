# Decides when key ranges split, and where their voters and leaders are.
shale_module(node_ranges
    SOURCES range_coordinator.c range_plan.c range_settings.c range_survey.c
    EXPORTS meta runtime)
