# The CASPaxos register that decides which incarnation of the metadata may serve.
shale_module(meta_register
    SOURCES acceptor_placement.c acceptor_store.c proposer.c register.c register_codec.c
            register_round.c succession.c
    EXPORTS meta_headers)
