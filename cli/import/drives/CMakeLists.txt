# Reads the drives of a stopped MinIO.
shale_module(cli_minio_drives
    SOURCES confined.c deployment.c drive_format.c fs_meta.c key_walk.c keyed_hash.cc
            minio_activity.c minio_cipher.c msgpack.c part_reader.c stored_key.c
            version_reader.c xl_block.c xl_meta.c xl_quorum.c
    USES cli_terminal node_mc highwayhash_cxx PkgConfig::ISAL PkgConfig::MPACK PkgConfig::XXHASH
    EXPORTS base PkgConfig::JANSSON)
