/* The back end on the kernel: reactors on threads. reactor.c has the loop, an engine (ring.c or
 * threads.c) the way to the kernel, transfer.c the operations on open files, poller.c other
 * descriptors, offload.c calls that may block, tcp.c the streams, runtime.c the life of all.
 *
 * A reactor's fields belong to its thread but for the inbox, `sleeping` and the counters of struct
 * io. Operations on open files go through the engine; opens, names and closes, which the kernel may
 * block in, through the offload threads. */
#pragma once
#include "runtime/runtime.h"
#include "scheduler.h"
#include <liburing.h>
#include <pthread.h>
#include <sys/uio.h>

enum {
    REACTORS_MAX = 64,
    PLACES_MAX = 80,   /* for 64 drives, and the other directories of a server */
    PLACE_THREADS = 4, /* of PLACE_OTHERS, made at the start */
    PLACE_THREADS_MAX = 32,
    /* In the ring at once, of one reactor. All may wait in the kernel, each on a thread of it. */
    PLACE_OPERATIONS_MAX = 64,
    RING_THREADS_MAX = PLACES_MAX * PLACE_OPERATIONS_MAX,
    SUBMISSION_ENTRIES = 1024,
    COMPLETION_ENTRIES = 8192,
    STREAMS_MAX = 1024, /* of a reactor */
    /* Of a reactor: two for a stream, one for each driver of HTTP connections. */
    POLLERS_MAX = 2 * STREAMS_MAX + 224,
    /* Operations in the ring at once; the rest waits in the backlog, so completions cannot
     * overflow. The margin is for pollers, which may end and be removed, and the wake-up. */
    IN_FLIGHT_MAX = COMPLETION_ENTRIES - 2 * POLLERS_MAX - 64,
    FILE_SYSTEMS_SAID_MAX = 64, /* beyond that many, no more warnings about refused O_DIRECT */
};

/* What hangs together: the files below a directory that io_isolate was told; names of hosts, whose
 * servers may not answer; all other files. */
enum { PLACE_OTHERS, PLACE_HOSTS, PLACES_FIRST /* with a directory */ };

struct place {
    char *directory; /* "" for those without */
    pthread_mutex_t mutex;
    pthread_cond_t job_or_stop;
    struct io_message *first; /* FIFO, under mutex; bounded by operations and open files */
    struct io_message *last;
    bool stop;
    unsigned idle_count;
    unsigned thread_count; /* made when they are needed; stay */
    pthread_t threads[PLACE_THREADS_MAX];
};

struct places {
    pthread_mutex_t adding;
    _Atomic unsigned count; /* only grows */
    struct place places[PLACES_MAX];
};

struct offload {
    struct places places;
    pthread_mutex_t mutex;
    struct list lookups;                          /* of resolver.c; under mutex */
    uint64_t said_devices[FILE_SYSTEMS_SAID_MAX]; /* under mutex */
    unsigned said_count;
    _Atomic unsigned file_count;    /* open */
    _Atomic unsigned closing_count; /* files that are released, but whose close has not run yet */
};

/* Of a reactor's ring: what one place may have of it. */
struct place_share {
    unsigned in_flight;
    struct list waiting; /* operations beyond PLACE_OPERATIONS_MAX */
};

struct reactor;

/* What one fiber waits for; one event or the end of being watched is told to poller_ended. */
struct poller {
    struct reactor *reactor;
    struct list_node node; /* in freed_pollers */
    int fd;
    unsigned events; /* POLLIN or POLLOUT */
    unsigned slot;   /* threads.c */
    struct fiber *waiter;
    bool armed; /* the engine watches it */
    bool fired;
    bool woken;
    bool freed; /* by its owner, while armed */
};

/* How a reactor reaches the kernel. All is called on its thread; what says false had no room and is
 * tried again. */
struct engine {
    /* ERR_UNSUPPORTED when the kernel or a seccomp profile refuses it, ERR_BUSY when it lacks
     * resources; runtime->refusal says why and what to do. */
    enum err (*init)(struct reactor *reactor);
    void (*deinit)(struct reactor *reactor);
    /* Before the first round. */
    void (*adopt_thread)(struct reactor *reactor);
    /* A read, write, sync, allocation or punch, whose end transfer_ended is told. */
    bool (*start)(struct reactor *reactor, struct io_operation *operation);
    bool (*watch)(struct reactor *reactor, struct poller *poller);
    /* poller_ended follows all the same, or reactor->unwatch_again is set. */
    bool (*unwatch)(struct reactor *reactor, struct poller *poller);
    /* Tell what has ended. */
    void (*reap)(struct reactor *reactor);
    /* From now on a write to wake_fd ends a sleep. */
    bool (*watch_wake)(struct reactor *reactor);
    /* Hand over what was begun, and look without waiting. */
    void (*pass)(struct reactor *reactor);
    /* The same, and wait until something ends, wake_fd is written or the time is over. */
    void (*sleep)(struct reactor *reactor, uint64_t sleep_ns);
};

struct reactor {
    struct io io;
    struct runtime *runtime;
    const struct engine *engine; /* NULL until it is there */
    struct io_uring ring;        /* this and the next four: ring.c */
    bool ring_disabled;          /* until its thread is known (IORING_SETUP_SINGLE_ISSUER) */
    unsigned enter_failures;     /* in a row */
    bool wake_armed;
    uint64_t wake_value;       /* read by the ring */
    struct poll_set *poll_set; /* this and the next: threads.c */
    struct list ended;         /* operations that were done at once */
    unsigned in_flight;
    struct list backlog; /* operations that wait for room in the engine */
    struct place_share shares[PLACES_MAX];
    struct list freed_pollers;     /* the engine still watches them */
    bool unwatch_again;            /* it did not heed it for one of them */
    _Atomic unsigned poller_count; /* written by this reactor only */
    unsigned stream_count;
    int wake_fd; /* eventfd */
    pthread_t thread;
    bool thread_started;
    bool stopped;                   /* stop_message arrived */
    struct io_message stop_message; /* to this reactor */
    struct io_message idle_message; /* from this reactor to reactor 0, once main returned */
    _Atomic bool idle_message_sent;
    char line_before[64];               /* what other threads write has a cache line of its own */
    _Atomic(struct io_message *) inbox; /* newest first */
    _Atomic bool sleeping;              /* a sender must write wake_fd */
    char line_behind[64];
};

struct runtime {
    unsigned reactor_count;
    unsigned made_count;            /* reactors that reactor_init saw */
    _Atomic unsigned main_returned; /* 1: the fn of runtime_run did */
    char refusal[400];              /* of the engine */
    struct offload offload;
    struct reactor reactors[];
};

struct open_file {
    struct file file;
    struct offload *offload;
    int fd;
    unsigned place;
    bool has_plain_reads; /* they use the page cache, but neither read ahead nor update the inode */
    bool has_parallel_writes; /* io_uring does not serialize its direct writes */
    struct io_message close_message;
};

static inline struct reactor *reactor_of(struct io *io)
{
    return CONTAINER_OF(io, struct reactor, io);
}

static inline struct open_file *open_file_of(struct file *file)
{
    return CONTAINER_OF(file, struct open_file, file);
}

/* --- reactor.c --- */

extern const struct io_backend kernel_backend;
/* Errors are those of the engine. */
enum err reactor_init(struct reactor *reactor, struct runtime *runtime, unsigned index,
                      const struct engine *engine);
void reactor_deinit(struct reactor *reactor);
/* Complete operations, deliver messages, run fibers. True when more of them are ready. */
bool reactor_work(struct reactor *reactor);
/* Hand over what was begun and, unless there is `more` to do or a message came since reactor_work,
 * sleep until something completes, a message comes, or a time is reached. */
void reactor_rest(struct reactor *reactor, bool more, uint64_t until_ns);
void reactor_deliver(struct io *target, struct io_message *message);

/* --- ring.c --- */

extern const struct engine ring_engine;

/* --- threads.c --- */

extern const struct engine threads_engine;
/* Run an operation on a thread of its file's place, for either engine. transfer_ended follows. */
void threads_transfer(struct reactor *reactor, struct io_operation *operation);

/* --- transfer.c --- */

void transfer_start(struct reactor *reactor, struct io_operation *operation);
/* Try again what found no room. */
void transfer_start_backlog(struct reactor *reactor);
/* `result`: bytes moved or a negative errno. */
void transfer_ended(struct reactor *reactor, struct io_operation *operation, int result);
/* The parts that are still to be written, at operation->offset + operation->out_bytes. Returns how
 * many. */
unsigned transfer_iovecs(const struct io_operation *operation, struct iovec *out);
/* Whether the reactor may try it itself, with RWF_NOWAIT. Anything else can wait for the device. */
bool transfer_is_cached_read(const struct io_operation *operation);

/* --- poller.c --- */

/* poller_new for one of POLLIN and POLLOUT. An error of the socket, too, ends the wait. */
enum err poller_new_for(struct io *io, int fd, unsigned events, struct poller **out_poller);
/* `result`: events or a negative errno. */
void poller_ended(struct poller *poller, int result);
void poller_unwatch_freed(struct reactor *reactor);

/* --- tcp.c --- */

extern const struct stream_backend tcp_streams;

/* --- place.c --- */

enum err places_init(struct places *places);
/* Runs what is queued and ends the threads. */
void places_deinit(struct places *places);
/* From any thread; nothing happens when the directory is known. */
void places_add(struct places *places, const char *directory);
unsigned places_find(struct places *places, const char *path);
/* Let message->arrive(NULL, message) be called on a thread of the place. */
void places_run(struct places *places, unsigned index, struct io_message *message);

/* --- resolver.c --- */

void resolver_submit(struct offload *offload, struct io_operation *operation);

/* --- offload.c --- */

enum err offload_init(struct offload *offload);
/* Runs what is queued and ends the threads. */
void offload_deinit(struct offload *offload);
/* Run the operation on an offload thread. */
void offload_submit(struct offload *offload, struct io_operation *operation);
/* From an offload thread: return the operation to its reactor. */
void offload_complete(struct io_operation *operation, enum err result);
void offload_close(struct file *file);
/* The file system refused O_DIRECT: go on buffered, and say so once per file system. */
void offload_make_buffered(struct open_file *file);
/* `release` is such as "6.4". */
bool kernel_is_older_than(const char *release);
/* The meaning of an errno; the cause of ERR_IO is logged. */
enum err error_of_errno(int number, const char *call, const char *path);
