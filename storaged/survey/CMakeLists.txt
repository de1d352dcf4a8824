# Reading the drives of a stopped host.
shale_module(storaged_survey
    SOURCES survey.c survey_index.c survey_read.c survey_scan.c writes.c
    EXPORTS storaged_drive)
