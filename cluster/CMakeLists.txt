shale_library(cluster
    SOURCES claim.c clock.c clock_agreement.c endpoints.c handshake.c incumbent.c
            member_merge.c probe.c sightings.c start_count.c diagnosis.c link_meter.c sensors.c
            reentry.c
            cluster.c connections.c founding.c hello.c host_file.c host_list.c kept.c members.c
            key_wrap.c monitor_wire.c monitors.c no_secret.c tombstones.c
    HEADERS cluster/clock.h cluster/clock_agreement.h cluster/endpoints.h cluster/diagnosis.h
            cluster/cluster.h cluster/connections.h cluster/founding.h cluster/host_list.h
            cluster/host_file.h cluster/members.h cluster/no_secret.h cluster/tombstones.h
            cluster/sightings.h
    USES PkgConfig::CRYPTO
    EXPORTS base runtime rpc)
# Above the metadata, which knows of no connections.
shale_library(cluster_metadata
    SOURCES metadata_peers.c
    HEADERS cluster/metadata_peers.h
    EXPORTS cluster meta base)
