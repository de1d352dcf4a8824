/* The parts of gateway/replication_verify.h. ERR_IO is explained in `key`. */
#pragma once
#include "base/md5.h"
#include "gateway/replication_verify.h"
#include "s3_replica.h"
#include "source_read.h"
#include "target_session.h"

struct verification {
    const struct verify_request *request;
    struct verify_page *page;
    struct context context;
    struct bucket bucket;
    struct replication_draft *draft;
    uint64_t link_id;
    bool is_copying; /* a pass has not queued everything yet */
    struct target_session session;
    struct remote_key key;     /* that is being compared */
    uint64_t bytes_per_second; /* 0: no limit */
    uint64_t until_ns;         /* of the page */
};

static inline bool verification_is_of_shale(const struct verification *run)
{
    return run->session.target.kind == REPLICATION_TO_SHALE;
}

/* --- verify_version.c --- */

#define ETAG_UNCHECKED UINT64_MAX

/* Where the comparison of a version stands. */
struct version_progress {
    bool is_covered; /* by a newer version that the rules select */
    uint64_t offset; /* of its data; not 0 afterwards: the time of the page has run out */
    /* Meaningful only with an offset: how far the data has been checked against its ETags. */
    struct etag_progress {
        uint64_t part;  /* the number of the last complete one; ETAG_UNCHECKED */
        struct md5 md5; /* of the next */
    } etags;
};
/* Compare a version of run->key with the target, and note the result in the page. */
enum err verify_source_version(struct io *io, struct verification *run,
                               const struct list_entry *entry, struct version_progress *progress);
/* Note a version of run->key at the target unless the source has it. */
enum err verify_target_version(struct io *io, struct verification *run, const struct listed *entry);

/* --- verify_data.c --- */

/* Compare the bytes from progress->offset on with those of the remote version `id`, until the time
 * of the page runs out. The offset is 0 if nothing is left. A difference is described in
 * *out_difference. ERR_MISMATCH: both have the same data, but it is not that of the ETag. */
enum err verify_data(struct io *io, struct verification *run, const struct object *object,
                     const char *id, struct version_progress *progress,
                     struct explanation *out_difference);
