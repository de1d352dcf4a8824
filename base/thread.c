/* See base/thread.h. */
#include "base/thread.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

const int CRASH_SIGNALS[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, 0};

enum err thread_start(const char *name, void *(*fn)(void *argument), void *argument,
                      pthread_t *out_thread)
{
    sigset_t blocked;
    sigset_t former;
    sigfillset(&blocked);
    for (const int *crash = CRASH_SIGNALS; *crash != 0; crash++)
        sigdelset(&blocked, *crash);
    pthread_sigmask(SIG_SETMASK, &blocked, &former);
    int number = pthread_create(out_thread, NULL, fn, argument);
    pthread_sigmask(SIG_SETMASK, &former, NULL);
    if (number != 0)
        return FAIL(ERR_BUSY, "cannot create the thread %s: %s", name, strerrordesc_np(number));
    char short_name[16]; /* the kernel's limit */
    (void)snprintf(short_name, sizeof short_name, "%s", name);
    (void)pthread_setname_np(*out_thread, short_name); /* for people with a debugger only */
    return OK;
}
