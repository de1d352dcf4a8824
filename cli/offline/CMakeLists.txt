# shale fsck and shale extract.
shale_library(offline
    SOURCES extract.c extract_all.c extract_copies.c extract_key.c extract_list.c extract_records.c
            fsck.c offline_layout.c offline_node.c offline_ranges.c output_name.c output_tree.c
            report.c key_check.c offline_keys.c
    HEADERS cli/offline.h
    USES chunk_cipher cluster meta node storaged base
    EXPORTS kms kv runtime)
