/* The one error type of Shale, and the two words that raise and pass errors.
 *
 * A function that can fail returns `enum err`; ignoring the result does not compile. FAIL raises an
 * error and logs its cause once at debug level; TRY returns early. There is no goto and no errno
 * beyond the call that set it. */
#pragma once

#ifdef NDEBUG
#error "assertions stay on in every build"
#endif

/* Numbers travel in replies between daemons: append only, never renumber. */
#define ERR_LIST(X)                                                                                \
    X(ERR_IO, 1, "disk or network I/O error")                                                      \
    X(ERR_CORRUPT, 2, "stored data is corrupt")                                                    \
    X(ERR_NO_SPACE, 3, "no space left")                                                            \
    X(ERR_NOT_FOUND, 4, "not found")                                                               \
    X(ERR_EXISTS, 5, "already exists")                                                             \
    X(ERR_BUSY, 6, "memory, queue or concurrency limit reached")                                   \
    X(ERR_TIMEOUT, 7, "timed out")                                                                 \
    X(ERR_CANCELED, 8, "canceled")                                                                 \
    X(ERR_INVALID, 9, "malformed input")                                                           \
    X(ERR_UNSUPPORTED, 10, "format or version not supported by this release")                      \
    X(ERR_FENCED, 11, "drive is offline, fenced or not responding")                                \
    X(ERR_NOT_LEADER, 12, "replica is not the leader")                                             \
    X(ERR_MOVED, 13, "key range is served by another group or generation")                         \
    X(ERR_STALE_EPOCH, 14, "placement group epoch or incarnation is out of date")                  \
    X(ERR_OUTCOME_UNKNOWN, 15, "outcome of the change is unknown")                                 \
    X(ERR_CLOSED, 16, "connection closed or refused")                                              \
    X(ERR_LIMIT, 17, "limit exceeded")                                                             \
    X(ERR_PRECONDITION, 18, "precondition failed")                                                 \
    X(ERR_COMPACTED, 19, "position was compacted into a snapshot")                                 \
    X(ERR_WOULD_BLOCK, 20, "result is not in memory")                                              \
    X(ERR_NOT_EMPTY, 21, "not empty")                                                              \
    X(ERR_LOCKED, 22, "in use by another process")                                                 \
    X(ERR_MISMATCH, 23, "belongs to another cluster, drive or generation")                         \
    X(ERR_STALE, 24, "stale request")                                                              \
    X(ERR_QUOTA, 25, "bucket quota exceeded")                                                      \
    X(ERR_STARTING, 26, "host has not started the service")

/* Release 14 of the formatter takes the attribute for the enum's name. */
/* clang-format off */
enum [[nodiscard]] err {
    OK = 0,
#define X(name, number, text) name = number,
    ERR_LIST(X)
#undef X
};
/* clang-format on */

/* Short English text of `err`, static; "ok" for OK, "unknown error" for a number of a later
 * release. */
const char *err_text(enum err err);
/* What the errno of a file operation says; OK for 0. ERR_BUSY: something that passes was short
 * (descriptors, memory, threads), and the device was not asked or is not to blame. ERR_IO: what a
 * failing device says, and whatever is not known. */
enum err err_of_errno(int number);

/* Used by FAIL: log the cause at debug level and return `err` (never OK). */
enum err err_raise(enum err err, const char *file, int line, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

#ifdef __clang_analyzer__ /* it does not know that err_raise returns its first argument */
#define FAIL(code, ...) ((void)err_raise((code), __FILE__, __LINE__, __VA_ARGS__), (code))
#else
#define FAIL(code, ...) err_raise((code), __FILE__, __LINE__, __VA_ARGS__)
#endif
#define TRY(call)                                                                                  \
    do {                                                                                           \
        __auto_type try_ = (call);                                                                 \
        if (try_ != 0)                                                                             \
            return try_;                                                                           \
    } while (0)
