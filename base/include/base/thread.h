/* Threads besides the main one. */
#pragma once
#include "base/err.h"
#include <pthread.h>

/* The thread blocks all signals, so that they go to the thread
 * that expects them. `name` is cut to 15 bytes. ERR_BUSY: the system refuses another thread. */
enum err thread_start(const char *name, void *(*fn)(void *argument), void *argument,
                      pthread_t *out_thread);
