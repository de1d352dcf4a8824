/* Why a request was slow or has failed. Any fiber or lane that works for it, and so has its id in
 * the log, can add a note; without an id, nothing is noted. Requests that go well cost nothing.
 *
 * Like the log, the table belongs to the process. When it is full, the oldest notes are dropped. */
#pragma once
#include "base/cause.h"

#include <stdint.h>

#define REQUEST_WAIT_NS_MIN UINT64_C(50000000)

/* An empty text was not noted. */
struct request_notes {
    unsigned failure_code; /* of the protocol */
    bool is_logged;
    struct cause_text failure; /* the last */
    struct cause_text fault;   /* the last of a host, drive or file; it may have been tolerated */
    struct cause_text waited_for; /* the longest wait */
    uint64_t waited_ns;
};

void request_note_failure(unsigned code, const struct cause_text *text, bool is_logged);
void request_note_fault(const struct cause_text *text);
/* For a `kind` of thing, with its `name` or NULL. Ignored below REQUEST_WAIT_NS_MIN. */
void request_note_wait(uint64_t ns, const char *kind, const char *name);

/* Those of the running request so far. */
struct request_notes request_notes_get(void);
/* It has ended. */
void request_notes_drop(void);
