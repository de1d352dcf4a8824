/* The cause of an error. FAIL records its fixed text and location in the running fiber, and the
 * code that reports the error describes it. The record follows calls to other reactors, lanes and
 * hosts.
 *
 * A handled error must not explain a later one. A record therefore describes only its own code, and
 * ends when its fiber next waits for anything but the end of other fibers or of a call. */
#pragma once
#include "base/err.h"

#include <stdbool.h>

enum { CAUSE_BYTES = 256 };

struct cause_text {
    char text[CAUSE_BYTES];
};

struct cause {
    enum err code; /* OK: there is none, and the rest is undefined */
    int line;
    const char *file;
    const char *format; /* of FAIL; NULL: `blamed` has the text */
    struct cause_text blamed;
};

/* Whether the error means that something is broken or overloaded, unlike a miss or a refusal. */
bool err_is_fault(enum err err);

/* The recorded cause of `err`, or else err_text. It never has the arguments of FAIL. */
struct cause_text cause_of(enum err err);
/* Likewise, of a record that was saved. */
struct cause_text cause_describe(const struct cause *cause);
/* The record of `err`, to be described later. */
struct cause cause_save(enum err err);
/* As FAIL, for a fault of a named host, drive or file. The whole text is shown to administrators,
 * also if another fiber of the request reports the failure (request_notes.h). */
enum err cause_blame(enum err err, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* --- for FAIL and the scheduler --- */

/* The fixed words of `format`, or `fallback` if it has none, and the location. */
struct cause_text cause_locate(const char *format, const char *fallback, const char *file,
                               int line);
void cause_record(enum err err, const char *file, int line, const char *format);
/* This thread records in `cause` from now on; NULL: nowhere. Returns the former one. */
struct cause *cause_bind(struct cause *cause);
