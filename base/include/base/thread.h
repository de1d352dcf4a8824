/* Threads besides the main one. */
#pragma once
#include "base/err.h"
#include <pthread.h>

/* Ends with 0. The kernel would bypass the handler of one that is blocked. */
extern const int CRASH_SIGNALS[];

/* The thread blocks all signals but CRASH_SIGNALS, so that they go to the thread
 * that expects them. `name` is cut to 15 bytes. ERR_BUSY: the system refuses another thread. */
enum err thread_start(const char *name, void *(*fn)(void *argument), void *argument,
                      pthread_t *out_thread);
