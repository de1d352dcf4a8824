/* The rows and commands of replication (meta/replication.h). Byte layouts:
 * docs/internals/formats/sites.md#replication.
 *
 *     pending | 88 | bucket u64 | key bytes | 00 | id u64 |
 *     queue   | 89 | bucket u64 | link u64 | failed u8 | queued ms u64 | sequence u64 |
 *     links   | 8a | bucket u64 |
 *
 * The id of a null version is 0. Each mark of a pending row has one row in its link's queue, and a
 * tombstone has one under TOMBSTONE_QUEUE. */
#pragma once
#include "meta/replication_receive.h"
#include "rows.h"

/* --- clock stamps: STAMP_CLOCK | milliseconds since 2020 | counter | site --- */

enum { CLOCK_SITE_BITS = 16, CLOCK_COUNTER_BITS = 5 };
/* The least one of this time. */
uint64_t clock_stamp_of_ms(uint64_t wall_ms);
/* 0 for a number that is no clock stamp. */
uint64_t clock_stamp_ms(uint64_t stamp);

/* --- rows --- */

enum { TOMBSTONE_QUEUE = 0 };

enum copy_phase { COPY_DONE = 0, COPY_VERSIONS = 1, COPY_TOMBSTONES = 2 };
struct link_state {
    uint64_t id, selection, pass;
    enum copy_phase phase;
    /* The last version or pending row that the pass has visited. */
    struct slice cursor_key;
    uint64_t cursor_id;
    struct replication_peer peer;
    struct replication_backlog backlog;
    struct slice error;
    uint64_t error_ms;
    uint64_t unsent_deleted; /* as in struct link_report */
    uint64_t ended_skip_ms;  /* a `skipped_ms` of the link that no longer applies here */
};
struct links_row {
    uint64_t sequence; /* the last counter given */
    bool has_orphans;  /* the queues may have rows of links that were removed */
    uint32_t count;
    struct link_state of[REPLICATION_LINKS_MAX];
};

struct pending_mark {
    uint64_t link_id;
    struct queue_position position;
    uint64_t counter, bytes;
    bool may_exist;
    struct slice reason;
    uint64_t time_ms; /* if the position has a generation instead */
};

/* The state of a version at a cut that has yet to send it, after a later change (I466). */
struct held_version {
    uint64_t cut; /* 0: there is none */
    uint64_t link_id;
    uint64_t counter; /* of the mark, before that change */
    uint64_t stamp;   /* of a preserved row; 0: the version did not exist */
    struct version_bases bases;
};
struct pending_version_row {
    uint32_t count;
    struct pending_mark marks[REPLICATION_LINKS_MAX];
    bool has_tombstone; /* the marks then stand for the deletion */
    bool is_received;   /* the tombstone; never below FEATURE_SITE_HISTORY */
    struct replicated_version tombstone;
    struct queue_position tombstone_position;
    struct version_bases bases; /* none below FEATURE_REPLICA_REPAIR */
    bool is_gone;               /* the version has been deleted; cuts need no tombstone */
    struct held_version held;
    struct change_causes causes; /* of the mark of the site link */
    uint64_t arrival_ms;         /* the last estimate for a send on that link, or 0 */
};
struct queued_row {
    struct slice key;
    uint64_t id;
    uint64_t time_ms; /* as in struct pending_mark */
};

#define REPLICATION_ROW_TYPES(X) X(links_row) X(pending_version_row) X(queued_row)
REPLICATION_ROW_TYPES(DECLARE_ROW)

static inline uint64_t version_ref_id(const struct version_ref *ref)
{
    return ref->choice == VERSION_STAMPED ? ref->stamp : 0;
}
static inline struct version_ref version_ref_of_id(uint64_t id)
{
    return (struct version_ref){id != 0 ? VERSION_STAMPED : VERSION_NULL, id};
}
static inline struct row_key row_key_pending(uint64_t bucket_id, struct slice key, uint64_t id)
{
    return row_key_pack_queue(TABLE_PENDING, bucket_id, key, id);
}
/* What the keys of one queue start with. */
struct row_key row_key_queue(uint64_t bucket_id, uint64_t link_id, bool has_failed);
struct row_key row_key_queued(uint64_t bucket_id, uint64_t link_id, bool has_failed,
                              struct queue_position position);
/* ERR_CORRUPT. */
enum err row_key_read_queued(struct slice key, uint64_t *out_link_id,
                             struct queue_position *out_position);

/* It changes when the link may have to send versions that it has not queued. */
uint64_t replication_selection(const struct replication_config *config,
                               const struct replication_link *link);

/* --- for commands and queries --- */

void codec_queue_position(struct codec *codec, struct queue_position *position);
void codec_replication_peer(struct codec *codec, struct replication_peer *peer);
void codec_replication_backlog(struct codec *codec, struct replication_backlog *backlog);
/* Of an item: VERSION_STAMPED or VERSION_NULL. */
void codec_version_id(struct codec *codec, struct version_ref *ref);
void codec_replication_item(struct codec *codec, struct replication_item *item);
