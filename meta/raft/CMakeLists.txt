set(RAFT_SOURCES raft.c election.c replicate.c membership.c log.c message.c output.c invariants.c)
shale_library(raft
    SOURCES ${RAFT_SOURCES}
    HEADERS raft/raft.h
    EXPORTS base)
