/* Temporary credentials that were revoked before they expire (I144).
 *
 * Sessions are not stored, so the list names them by their access keys. It is spread over a fixed
 * number of records of kind ACCESS_REVOCATIONS, which gateways cache whole. A write drops the
 * entries of its record whose sessions have expired. */
#pragma once
#include "meta/client.h"

enum {
    REVOCATION_RECORDS = 16,
    /* Entries of one record. Users cannot take the room that others or administrators need. */
    REVOCATION_ENTRIES_MAX = 1024,
    REVOCATION_SIGN_OUTS_MAX = 768,
    REVOCATION_SIGN_OUTS_PER_USER_MAX = 64,
};

struct revocation {
    struct slice session; /* its access key */
    uint64_t expires_ms;  /* of the session; 0: unknown */
    const char *user;     /* who signs out, "" for root; NULL: an administrator revokes it */
};

/* Store the revocation durably; repeating it changes nothing.
 * ERR_LIMIT: there is no room for it. */
enum err revocation_add(struct io *io, struct meta_client *meta,
                        const struct revocation *revocation);

/* Add the entries of another site's record with this name, as far as there is room.
 * ERR_PRECONDITION: it was changed concurrently. ERR_INVALID: a bad name or record. */
enum err revocation_record_merge(struct io *io, struct meta_client *meta, struct slice name,
                                 struct slice other);

/* Whether `other` lists every session of `record` that has not expired. Safe on any bytes. */
bool revocation_record_covers(struct slice other, struct slice record, uint64_t now_ms);

/* The number of the record that would list `session`. */
unsigned revocation_record_of(struct slice session);
/* Read that record into `out_record`, which is zero. */
enum err revocation_record_load(struct io *io, struct meta_client *meta, unsigned number,
                                struct bytes *out_record);
bool revocation_record_lists(struct slice record, struct slice session);
