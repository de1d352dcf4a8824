# The daily usage of accounts and buckets: its rows, its samples and its reports.
shale_module(node_bill
    SOURCES bill_days.c bill_report.c bill_rows.c bill_sample.c
    EXPORTS node_activity gateway meta runtime)
