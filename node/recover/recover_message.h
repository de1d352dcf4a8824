/* The requests of `shale recover` to a host, and their responses
 * (docs/internals/formats/rpc.md#shale-recover). A host responds to anyone who has the cluster
 * secret, and needs no quorum for that. */
#pragma once
#include "cluster/cluster.h"
#include "meta/group.h"
#include "meta/range_recovery.h"
#include "recover_options.h"
#include "recover_tails.h"
#include "register_codec.h"

enum {
    RECOVER_RPC_KIND = 0x050,
    RECOVER_SOURCES_MAX = 4 * META_RANGES_MAX,
    RECOVER_BUCKETS_MAX = 1000, /* whose names are reported */
    RECOVER_UNUSABLE_MAX = 256, /* likewise */
    RECOVER_DRIVES_MAX = CLUSTER_HOSTS_MAX * META_DRIVES_MAX,
    RECOVER_PROBLEM_BYTES = 1024,
};

/* The numbers are sent. */
enum recover_operation {
    RECOVER_SURVEY,
    RECOVER_READ_BACKUP, /* verify it, and list its sections as sources */
    RECOVER_FIND_DOWN, /* list the directory's entries as sources, and the acceptors that respond */
    RECOVER_CLAIM,     /* remember which host is about to get the root */
    RECOVER_INSTALL,   /* stop, change the drives, and start again */
    RECOVER_SEAL_KEY,  /* write that of the backup to the drives */
    RECOVER_RANGES,
    RECOVER_RESULT,
    RECOVER_VERIFY,    /* read the stores of the sources, and then survey */
    RECOVER_LIST_RUNS, /* of a group's intact log entries */
    RECOVER_READ_RUN,
    RECOVER_STAGE, /* keep log entries for the next install or ranges request */
};

/* The numbers are sent. */
enum root_source { ROOT_UNCHANGED, ROOT_FROM_REPLICA, ROOT_FROM_BACKUP, ALL_FROM_BACKUP };

struct recover_request {
    enum recover_operation operation;
    /* Claim and install: the host's token in the survey on which the plan rests. Both change the
     * token, so only one of two concurrent commands succeeds (I129). */
    uint64_t token;
    char claim[HOST_ADDRESS_BYTES_MAX];
    enum root_source root;
    bool resets_register;
    bool wants_catalog; /* survey: its position, its buckets and the location of the backups */
    struct backup_access backup; /* the location is empty if none is needed */
    uint32_t order_count;
    struct range_order *orders;

    uint64_t group;     /* of the runs; stage: that is to be recovered */
    struct log_run run; /* to read */
    /* Stage: the source that the records continue, as in struct range_source. */
    uint64_t replica_id;
    struct meta_position stored;
    uint64_t staged_bytes;      /* stage, install and ranges: that the host must have so far */
    struct slice records;       /* stage: borrowed, and sent as the body */
    struct recover_tails tails; /* not sent; see recover_tails_take */
};
/* Frees the orders and the tails, and wipes the rest. */
void recover_request_deinit(struct recover_request *request);

/* The numbers are sent. */
enum host_phase {
    HOST_UNREACHABLE,
    HOST_OPENING, /* or stopping; its replicas are not known */
    HOST_WAITING, /* its replicas are open, but its start is incomplete */
    HOST_SERVING,
};

struct recover_source {
    struct range_source of;
    bool is_down; /* an entry without a leader, or a replica whose log is damaged */
};

/* Each operation sets some of the fields, and leaves the others zero. */
struct recover_response {
    enum err err;
    /* The cause of `err`. In a survey: why the last installation failed. */
    char problem[RECOVER_PROBLEM_BYTES];

    enum host_phase phase;
    uint64_t token;
    uint8_t cluster_id[16];
    uint64_t recovery_id; /* of its incarnation; 0: never recovered */
    bool has_root_leader, has_meta_role, has_seal_key;
    bool has_old_format; /* the recovery raises it, despite a hold */
    bool is_new;         /* it began with empty drives, and has not served yet */
    uint32_t unusable_count;
    char (*unusable)[RECOVER_PROBLEM_BYTES]; /* directories of replicas that cannot be read */
    char claim[HOST_ADDRESS_BYTES_MAX];
    struct meta_position catalog;
    struct register_file register_file;
    uint32_t acceptor_count;
    uint64_t acceptors[META_DRIVES_MAX];
    /* In a survey, the host's own that serve. In a result, all that the host saw online. */
    uint32_t drive_count;
    struct drive_id *drives;
    uint32_t member_count;
    char (*members)[HOST_ADDRESS_BYTES_MAX];
    uint32_t bucket_count;
    struct bucket *buckets; /* only ids and names */

    /* Of the schedule, or of the backup that was read. */
    char backup_location[BACKUP_LOCATION_BYTES];
    uint32_t source_count;
    struct recover_source *sources;
    uint32_t order_count;
    struct range_order *orders;
    uint32_t run_count;
    struct log_run *runs;
    struct bytes records; /* of the run that was read */

    struct recover_result {
        bool holds, is_checked, is_rescued;
        uint64_t checked, unreadable, unknown;
        uint32_t unknown_ranges;
        uint64_t rescued, not_rescued;
        char bucket[META_BUCKET_NAME_BYTES_MAX + 1];
    } result;
};
/* Leaves zeros. */
void recover_response_deinit(struct recover_response *response);
/* Append a zeroed source, which is valid until the next call. */
struct recover_source *recover_response_add_source(struct recover_response *response);
bool recover_response_is_unusable(const struct recover_response *response, const char *directory);
void recover_response_add_unusable(struct recover_response *response, const char *directory);

/* A reader needs a zeroed message, and deinit also after a failure. Safe on any bytes. */
void recover_request_walk(struct codec *codec, struct recover_request *request);
void recover_response_walk(struct codec *codec, struct recover_response *response);

/* A request can hold a passphrase, and connections can be plain, so it travels encrypted under the
 * cluster secret. */
void recover_request_seal(struct io *io, const struct cluster *cluster,
                          struct recover_request *request, struct bytes *out);
/* ERR_CORRUPT, ERR_MISMATCH, ERR_UNSUPPORTED. */
enum err recover_request_open(const struct cluster *cluster, struct slice sealed,
                              struct recover_request *request);
