# Writing and reading erasure-coded blocks.
shale_module(storaged_block
    SOURCES block_attempt.c block_lookup.c block_reader.c block_search.c
            block_writer.c salvage.c stray_reader.c stripe_buffer.c
    EXPORTS storaged_placement)
