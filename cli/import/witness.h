/* Judges the data of a version by what the source recorded when a client wrote it. Reading twice
 * proves nothing, because a faulty reader repeats its fault (I290). Pure functions. */
#pragma once
#include "base/md5.h"
#include "s3/checksum.h"

/* The ETag of data, or with a `part_count` that of the MD5s of so many parts. */
struct etag etag_of_stream(const struct md5 *md5, uint32_t part_count);

enum testimony { TESTIMONY_NONE, TESTIMONY_CONFIRMS, TESTIMONY_CONTRADICTS };

/* What only MinIO's drives tell about a version that has been read. Zero for a server. */
struct drive_evidence {
    struct etag parts_etag; /* the ETag that the stored ETags of its parts add up to, or empty */
    bool is_self_checking;  /* each piece has passed the check of its cipher or compression */
    enum testimony parity;
};

struct witness {
    /* Set these, and zero the rest. */
    const struct digest_methods *methods;
    const char *etag;         /* the source's; NULL if it cannot be computed from these parts */
    struct checksum checksum; /* the source's, or CHECKSUM_NONE */
    uint32_t part_count;      /* 0: the data is read as one part */

    struct md5 md5, md5_of_ended_parts;
    struct digest *part;
    struct multipart_digest *parts[2]; /* by enum checksum_type */
    struct etag found_etag;            /* set by witness_judge */
};
/* Accepts a zeroed witness. */
void witness_deinit(struct witness *witness);

/* Begin the next part, or begin the current one again. */
void witness_begin_part(struct witness *witness);
void witness_update(struct witness *witness, struct slice data);
/* Only if there is a `part_count`. */
void witness_end_part(struct witness *witness);

enum verdict {
    VERDICT_CONFIRMED,
    VERDICT_OVERRULED, /* one digest differs, but another proves that the data is right */
    /* The code has symmetries, so some wrong orders of shards have a valid parity too. */
    VERDICT_PARITY_ONLY,
    VERDICT_UNCONFIRMED,
    VERDICT_WRONG_ETAG, /* and nothing else is wrong */
    VERDICT_WRONG,
};
/* Once, after the last part. */
enum verdict witness_judge(struct witness *witness, const struct drive_evidence *evidence);
