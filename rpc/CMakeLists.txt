shale_library(rpc
    SOURCES calls.c channel.c frame.c greeting.c link.c notes.c peer.c receiver.c relay.c
            relay_message.c rpc.c sender.c serve.c tls.c link_quality.c
    HEADERS rpc/congestion.h rpc/link_quality.h
            rpc/gateway_id.h rpc/hint.h
            rpc/quiet.h rpc/idle.h rpc/relay.h rpc/rpc.h
    USES PkgConfig::SSL PkgConfig::CRYPTO Threads::Threads
    EXPORTS runtime base)
