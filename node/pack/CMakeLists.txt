# Moves small objects from the metadata into erasure-coded blocks.
shale_module(node_pack
    SOURCES pack_agreement.c pack_draft.c pack_policy.c packer.c
    USES cluster node_health
    EXPORTS meta storaged runtime)
