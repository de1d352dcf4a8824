/* What a key range knows of the cuts of its site (meta/cuts.h). */
#pragma once
#include <stdbool.h>
#include <stdint.h>

/* Site generations only rise. They resemble times in milliseconds, so that undo records can be
 * counted by the minute, but only their order decides anything. */
#define SITE_GENERATION_MAX (UINT64_C(1) << 42)

/* The numbers are stored. */
enum cut_stage {
    CUT_OFF = 0,       /* unpaired, or paired with a site below FEATURE_SITE_CUTS */
    CUT_RECEIVING = 1, /* at a standby, which offers its marked versions to the primary */
    CUT_CLOSED = 2,    /* at a primary that has no open cut, and sends nothing */
    CUT_OPEN = 3,      /* at a primary that sends the changes of all earlier generations */
};

struct range_cuts {
    enum cut_stage stage;
    uint64_t generation;  /* of its writes, and the number of the open cut */
    uint64_t announced;   /* if it is higher, writes must carry the root's generation (I465) */
    uint64_t sealed_ms;   /* when the generation began */
    bool is_broken;       /* the open cut has lost a state that it had yet to send */
    uint64_t recording;   /* the generation of new undo records; 0: it makes none */
    uint64_t early_bytes; /* later changes of a smaller size are sent beside the open cut (I474) */
};

/* Why a version is sent. Neither: the sites only compare it. */
struct change_causes {
    bool is_edited; /* by a client */
    bool is_undone; /* by a return to a recovery point */
};

/* What a change between sites has in place of the number of a cut. */
enum {
    CUT_NONE = 0,        /* it is merged, as in the replication of buckets */
    CUT_OFFER = 1,       /* from a standby. The primary marks its own state of the version */
    CUT_OFFER_LOCKS = 2, /* the same, but a locked version is kept, as a noncurrent one */
    CUT_OFFER_MERGE = 3, /* the same, but writes are merged unless they replace a client's */
    CUT_RESEND = 4,      /* from this site itself: mark the version */
    CUT_ERASE = 5,       /* likewise: delete it without marking it */
    CUT_OFFER_LOST = 6,  /* an offer to a recovered primary, which merges every write */
    CUT_FIRST = 16,
};
