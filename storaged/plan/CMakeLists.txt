# Decides which data moves where, as pure functions of the volume map and the drives.
shale_module(storaged_plan
    SOURCES plan.c plan_absence.c plan_balance.c plan_estimate.c plan_explain.c plan_jobs.c
            plan_place.c plan_shares.c plan_survey.c
    EXPORTS storaged_placement)
