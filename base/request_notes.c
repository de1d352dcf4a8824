/* See base/request_notes.h. The table is a set-associative cache. */
#include "base/request_notes.h"

#include "base/log.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>

enum { SETS = 251, WAYS = 8 }; /* a prime, because ids advance by the number of reactors */

struct tag {
    uint64_t request_id; /* 0: free */
    uint64_t sequence;   /* of its last use; 0 if free */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static uint64_t sequence;
static struct tag tags[SETS][WAYS];
static struct request_notes table[WAYS][SETS]; /* so that ways that are never used take no memory */

/* That of the request, or else the one to replace. */
static unsigned find_way(uint64_t id)
{
    const struct tag *set = tags[id % SETS];
    unsigned oldest = 0;
    for (unsigned way = 0; way < WAYS; way++) {
        if (set[way].request_id == id)
            return way;
        oldest = set[way].sequence < set[oldest].sequence ? way : oldest;
    }
    return oldest;
}

/* Returns with the mutex held. */
static struct request_notes *lock_notes(void)
{
    uint64_t id = log_request();
    assert(id != 0);
    pthread_mutex_lock(&mutex);
    unsigned way = find_way(id);
    if (tags[id % SETS][way].request_id != id)
        table[way][id % SETS] = (struct request_notes){0};
    tags[id % SETS][way] = (struct tag){.request_id = id, .sequence = ++sequence};
    return &table[way][id % SETS];
}

void request_note_failure(unsigned code, const struct cause_text *text, bool is_logged)
{
    if (log_request() == 0)
        return;
    struct request_notes *notes = lock_notes();
    notes->failure_code = code;
    notes->failure = *text;
    notes->is_logged = is_logged;
    pthread_mutex_unlock(&mutex);
}

void request_note_fault(const struct cause_text *text)
{
    if (log_request() == 0)
        return;
    lock_notes()->fault = *text;
    pthread_mutex_unlock(&mutex);
}

void request_note_wait(uint64_t ns, const char *kind, const char *name)
{
    if (ns < REQUEST_WAIT_NS_MIN || log_request() == 0)
        return;
    struct request_notes *notes = lock_notes();
    if (ns > notes->waited_ns) {
        notes->waited_ns = ns;
        (void)snprintf(notes->waited_for.text, CAUSE_BYTES, "%s%s%s", kind, name != NULL ? " " : "",
                       name != NULL ? name : ""); /* a long name is cut */
    }
    pthread_mutex_unlock(&mutex);
}

struct request_notes request_notes_get(void)
{
    struct request_notes notes = {0};
    uint64_t id = log_request();
    pthread_mutex_lock(&mutex);
    unsigned way = find_way(id);
    if (id != 0 && tags[id % SETS][way].request_id == id)
        notes = table[way][id % SETS];
    pthread_mutex_unlock(&mutex);
    return notes;
}

void request_notes_drop(void)
{
    uint64_t id = log_request();
    pthread_mutex_lock(&mutex);
    struct tag *tag = &tags[id % SETS][find_way(id)];
    if (tag->request_id == id)
        *tag = (struct tag){0};
    pthread_mutex_unlock(&mutex);
}
