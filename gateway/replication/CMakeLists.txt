# Replication to other sites: targets, the worker that sends, and the operations that receive.
shale_module(gateway_replication
    SOURCES active_link.c endpoint.c explanation.c link_queue.c link_send.c queue_scan.c
            range_worker.c replica_contents.c replica_operations.c replica_rights.c
            replication_add.c replication_identity.c replication_setup.c replication_store.c
            replication_target.c sender.c shale_sender.c target_session.c version_source.c wire.c
            wire_check.c pending_writes.c range_barriers.c
            access_gate.c replica_base.c replica_body.c
            replication_check.c s3_continuity.c s3_encryption.c
            s3_deletion.c s3_history.c s3_probe.c s3_properties.c s3_replica.c s3_sender.c
            s3_upload.c source_read.c verify_data.c verify_pages.c verify_version.c
            minio_operations.c replication_rules.c rule_operations.c
    USES PkgConfig::JANSSON
    EXPORTS gateway_object s3_remote)
