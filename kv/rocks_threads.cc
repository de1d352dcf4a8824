/* See rocks_threads.h. */
#include "rocks_threads.h"

#include <pthread.h>
#include <system_error>
#include <thread>

struct thread_per_job_env final : rocksdb::EnvWrapper {
    explicit thread_per_job_env(std::unique_ptr<Env> env) : EnvWrapper(std::move(env))
    {
        /* Otherwise files would be reached through the older interface of Env. */
        file_system_ = target()->GetFileSystem();
        system_clock_ = target()->GetSystemClock();
    }

    void Schedule(void (*function)(void *), void *argument, Priority priority, void *tag,
                  void (*unschedule)(void *)) override
    {
        /* As RocksDB names the threads of its pools. */
        const char *name = priority == HIGH ? "rocksdb:high" : "rocksdb:low";
        try {
            /* Closing a store waits for its jobs, so nothing needs to join the thread. */
            std::thread([function, argument, name] {
                (void)pthread_setname_np(pthread_self(), name); /* the job needs none */
                function(argument);
            }).detach();
        } catch (const std::system_error &) {
            /* The process is out of threads. The shared pools always have one each. */
            target()->Schedule(function, argument, priority, tag, unschedule);
        }
    }
};

std::unique_ptr<rocksdb::Env> rocks_threads_env(std::unique_ptr<rocksdb::Env> target)
{
    return std::make_unique<thread_per_job_env>(std::move(target));
}
