/* What hosts say to each other about shards. Pure. Decoders are safe on any bytes: they are a
 * peer's.
 *
 * The head of each request begins with the drive that it is for; payloads travel as bodies. */
#pragma once
#include "appender.h"
#include "base/codec.h"
#include "target.h"

enum wire_kind {
    WIRE_FIND = 0x200,     /* wire_shard -> shard_state */
    WIRE_CHECK = 0x201,    /* the same */
    WIRE_IDENTIFY = 0x202, /* wire_shard -> wire_origin */
    WIRE_READ = 0x203,     /* wire_shard -> shard_state, body */
    WIRE_WRITE = 0x204,    /* wire_write, body -> window u32, or finally the payload hash */
    WIRE_DRIVES = 0x205,   /* nothing, or one byte for just the failed ones -> wire_drives */
    WIRE_PUNCH = 0x206,    /* wire_keys -> nothing */
    /* 0x207 is retired. */
    WIRE_DRAIN = 0x208,  /* volume u64 -> nothing, when no block is written there any more */
    WIRE_REPORT = 0x209, /* wire_report -> nothing */
    WIRE_PLACE = 0x20a,  /* nothing -> nothing, when there are volumes for new blocks */
    WIRE_PINS = 0x210,   /* wire_pins -> wire_pinned */
};

struct wire_shard {
    struct drive_id drive;
    struct shard_wanted wanted;
    uint32_t offset, bytes; /* WIRE_READ */
    bool is_unmapped;       /* any record but the one that the other fields name (unmapped.h) */
};
void wire_shard_walk(struct codec *codec, struct wire_shard *shard);
void wire_state_walk(struct codec *codec, struct shard_state *state);

struct wire_origin {
    struct block_hint hint; /* borrowed */
    struct hash128 payload_hash;
};
void wire_origin_walk(struct codec *codec, struct wire_origin *origin);

/* Parts of one shard, one after the other; the body of each is more of its payload.
 *
 * Each shard may have one part unanswered. Further parts count against a window that all shards
 * from one host to one drive share. The responses grant it; an empty one grants none (I345). */
enum { WIRE_WINDOW_BYTES_MAX = 32 << 20, WIRE_WINDOW_PARTS_MAX = 64 /* of one shard */ };
struct wire_write {
    struct drive_id drive;
    uint64_t writer; /* random, of this shard */
    uint32_t part;   /* from 0, which has the options */
    bool last;       /* then the record ends, and the answer comes when it is durable */
    uint32_t block_bytes;
    struct shard_options options; /* without `pool` and `hint` */
    struct block_hint hint;       /* borrowed */
};
void wire_write_walk(struct codec *codec, struct wire_write *write);

struct wire_drive {
    struct drive_id id;
    bool serves, full, slow;
    uint64_t total_bytes, free_bytes, reserve_bytes;
    uint32_t load;
    uint32_t block_bytes_max;
    uint32_t file_system; /* see wire_file_systems_walk */
    char name[64];        /* the end of its directory, for logs */
};
struct wire_drives {
    struct storage_health health; /* as the host knows it; counts when it is the steward */
    uint32_t count;
    struct wire_drive of[STORAGE_DRIVES_MAX];
};
void wire_drives_walk(struct codec *codec, struct wire_drives *drives);
/* From FEATURE_SHARED_DRIVES on, this follows the response to a request without a head. */
void wire_file_systems_walk(struct codec *codec, struct wire_drives *drives);
/* A request with any head asks for the failed drives instead. With this one, a byte with the enum
 * drive_state of each follows the report. */
#define WIRE_WANTS_STATES SLICE_LITERAL("\2")

enum { WIRE_KEYS_MAX = 1024 };
struct wire_keys {
    struct drive_id drive;
    uint32_t count;
    struct shard_key keys[WIRE_KEYS_MAX];
};
void wire_keys_walk(struct codec *codec, struct wire_keys *keys);

/* Which of these blocks do the readers from before `epoch` (0: now) need? See readers.h. */
struct wire_pins {
    uint64_t epoch;
    uint32_t count;
    struct block_id blocks[WIRE_KEYS_MAX];
};
void wire_pins_walk(struct codec *codec, struct wire_pins *pins);

struct wire_pinned {
    uint64_t epoch;                  /* to ask about next time */
    bool searching;                  /* some of them do not know their blocks yet */
    bool pinning;                    /* some of them pin blocks, if not these */
    uint8_t bits[WIRE_KEYS_MAX / 8]; /* by index in the question, lowest bit first */
};
void wire_pinned_walk(struct codec *codec, struct wire_pinned *pinned);

struct wire_report {
    struct block_ref ref;
    uint8_t slot;
    bool scrubbed;
};
void wire_report_walk(struct codec *codec, struct wire_report *report);
