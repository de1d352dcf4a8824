/* Preloaded by callgrind.py, to keep a server's periodic work out of its counts. Once the
 * first byte of the file that SLOW_CLOCK names is '1', the monotonic clocks run a thousand times
 * slower. The date stays right. */
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile char *setting = "0";

__attribute__((constructor)) static void map_setting(void)
{
    const char *path = getenv("SLOW_CLOCK");
    int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    setting = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);
    if (setting == MAP_FAILED)
        abort();
    (void)close(fd); /* the mapping stays */
}

int clock_gettime(clockid_t clock, struct timespec *out)
{
    static _Atomic int64_t since_ns[2];
    int result = (int)syscall(SYS_clock_gettime, clock, out);
    if (*setting != '1' || (clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME))
        return result;
    int64_t ns = out->tv_sec * 1000000000 + out->tv_nsec, since = 0;
    if (!atomic_compare_exchange_strong(&since_ns[clock == CLOCK_BOOTTIME], &since, ns))
        ns = since + (ns - since) / 1000;
    *out = (struct timespec){ns / 1000000000, ns % 1000000000};
    return result;
}

/* To the kernel, a deadline on a slow clock has long passed, so the thread of a log would spin. */
int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
                           const struct timespec *deadline)
{
    if (*setting == '1' && clock == CLOCK_MONOTONIC)
        return pthread_cond_wait(condition, mutex);
    __typeof__(pthread_cond_clockwait) *real = dlsym(RTLD_NEXT, "pthread_cond_clockwait");
    return real(condition, mutex, clock, deadline);
}
