/* See rocks_files.h. RocksDB's C interface has neither file systems nor listeners. */
#include "rocks_parity.h"
#include "rocks_threads.h"

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>
#include <rocksdb/c.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <string>
#include <sys/statvfs.h>
#include <thread>
extern "C" {
#include "rocks_files.h"
}

using rocksdb::FSWritableFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

/* As RocksDB declares it (db/c.cc). */
struct rocksdb_options_t {
    rocksdb::Options rep;
};

struct rocks_files {
    void (*on_wait)(const char *path) = nullptr;
    std::atomic<bool> waits{false};
    std::atomic<unsigned> starved_count{0};
    /* Of the latest flush, until a compaction's thread gets the same id. */
    std::atomic<std::thread::id> flush_thread{std::thread::id()};
    /* Counts rocks_files_begin_step, and its value when the latest compaction began. */
    std::atomic<uint64_t> permit{1}, permit_in_use{0};
    std::atomic<uint64_t> failed_permit{0}; /* of the latest compaction that found no space */
    std::atomic<bool> compaction_failed{false};
    std::atomic<bool> compacting{false};     /* a store runs one compaction at a time */
    std::atomic<uint64_t> manifest_bytes{0}; /* a new manifest needs at most as many */
    std::unique_ptr<rocksdb::Env> env;
};

constexpr std::chrono::milliseconds RETRY_PAUSE{50};
constexpr uint64_t CHECK_EVERY_BYTES = 32 << 10;

static thread_local uint64_t step_bytes_left = UINT64_MAX;

static bool ends_with(const std::string &text, const std::string &end)
{
    return text.size() >= end.size() &&
           text.compare(text.size() - end.size(), end.size(), end) == 0;
}

/* RocksDB takes a quota for a fatal error; from a full disk it recovers. */
static IOStatus quota_as_no_space(const IOStatus &status)
{
    if (status.ok() || !ends_with(status.ToString(), strerrordesc_np(EDQUOT)))
        return status;
    return IOStatus::NoSpace(status.getState());
}

static bool is_table(const std::string &path)
{
    return ends_with(path, ".sst") || ends_with(path, ".blob");
}

static bool may_wait(const rocks_files &files, const std::string &path)
{
    if (!files.waits)
        return false;
    if (is_table(path))
        return files.flush_thread.load() == std::this_thread::get_id();
    /* Writers are locked out while this one is written, and nothing needs it. */
    return path.find("/OPTIONS-", path.rfind('/')) == std::string::npos;
}

template <typename operation>
static IOStatus with_space(rocks_files &files, const std::string &path, const operation &attempt)
{
    IOStatus status = quota_as_no_space(attempt());
    if (!status.IsNoSpace() || !may_wait(files, path))
        return status;
    files.on_wait(path.c_str());
    files.starved_count++;
    while (status.IsNoSpace() && files.waits) {
        std::this_thread::sleep_for(RETRY_PAUSE);
        status = quota_as_no_space(attempt());
    }
    files.starved_count--;
    return status;
}

/* For root, RocksDB counts all free blocks, including those that ext4 keeps for itself. It would
 * take a compaction that has just failed to fit, and repeat it every second. */
static IOStatus available_bytes(const std::string &path, uint64_t *out_bytes)
{
    struct statvfs status = {};
    if (statvfs(path.c_str(), &status) != 0)
        return IOStatus::IOError("statvfs " + path, strerrordesc_np(errno));
    *out_bytes = static_cast<uint64_t>(status.f_bavail) * status.f_frsize;
    return IOStatus::OK();
}

/* A compaction that took the last space could not be recorded in the manifest, which would then
 * wait for the space that only this record frees. */
static bool crowds_manifest(const rocks_files &files, const std::string &path, uint64_t offset,
                            size_t bytes)
{
    uint64_t free_bytes = 0;
    return offset / CHECK_EVERY_BYTES != (offset + bytes) / CHECK_EVERY_BYTES && is_table(path) &&
           files.flush_thread.load() != std::this_thread::get_id() &&
           available_bytes(path, &free_bytes).ok() &&
           free_bytes < bytes + CHECK_EVERY_BYTES + files.manifest_bytes;
}

struct waiting_file final : rocksdb::FSWritableFileOwnerWrapper {
    waiting_file(rocks_files &of, std::string name, std::unique_ptr<FSWritableFile> file)
        : FSWritableFileOwnerWrapper(std::move(file)), files(of), path(std::move(name))
    {
    }

    /* By offset, since an attempt that fails may have written a part. */
    IOStatus Append(const rocksdb::Slice &data, const IOOptions &options,
                    IODebugContext *debug) override
    {
        const uint64_t offset = target()->GetFileSize(options, debug);
        if (path.find("/MANIFEST-", path.rfind('/')) != std::string::npos)
            files.manifest_bytes = offset + data.size();
        uint64_t table_bytes = is_table(path) ? data.size() : 0;
        if (table_bytes > step_bytes_left || crowds_manifest(files, path, offset, data.size()))
            return IOStatus::NoSpace(path, strerrordesc_np(ENOSPC));
        step_bytes_left -= table_bytes;
        return with_space(files, path,
                          [&] { return target()->PositionedAppend(data, offset, options, debug); });
    }

    IOStatus Append(const rocksdb::Slice &data, const IOOptions &options,
                    const rocksdb::DataVerificationInfo & /*unused on POSIX*/,
                    IODebugContext *debug) override
    {
        return Append(data, options, debug);
    }

  private:
    rocks_files &files;
    std::string path;
};

struct waiting_file_system final : rocksdb::FileSystemWrapper {
    explicit waiting_file_system(rocks_files &of) : FileSystemWrapper(Default()), files(of)
    {
    }

    const char *Name() const override
    {
        return "waiting";
    }

    IOStatus NewWritableFile(const std::string &path, const rocksdb::FileOptions &options,
                             std::unique_ptr<FSWritableFile> *out_file,
                             IODebugContext *debug) override
    {
        std::unique_ptr<FSWritableFile> file;
        IOStatus status = with_space(
            files, path, [&] { return target()->NewWritableFile(path, options, &file, debug); });
        if (status.ok())
            *out_file = std::make_unique<waiting_file>(files, path, std::move(file));
        return status;
    }

    IOStatus RenameFile(const std::string &from, const std::string &to, const IOOptions &options,
                        IODebugContext *debug) override
    {
        return with_space(files, to,
                          [&] { return target()->RenameFile(from, to, options, debug); });
    }

    /* RocksDB names a table when it decides whether to admit a compaction
     * (rocksdb/file/sst_file_manager_impl.cc). No option overrides that decision. */
    IOStatus GetFreeSpace(const std::string &path, const IOOptions & /*options*/,
                          uint64_t *out_bytes, IODebugContext * /*debug*/) override
    {
        if (!ends_with(path, ".sst") || files.permit <= files.failed_permit)
            return available_bytes(path, out_bytes);
        *out_bytes = UINT64_MAX;
        return IOStatus::OK();
    }

  private:
    rocks_files &files;
};

struct job_listener final : rocksdb::EventListener {
    explicit job_listener(rocks_files &of) : files(of)
    {
    }

    /* Called by the thread that then writes the files. */
    void OnFlushBegin(rocksdb::DB * /*db*/, const rocksdb::FlushJobInfo & /*job*/) override
    {
        files.flush_thread = std::this_thread::get_id();
    }

    void OnCompactionBegin(rocksdb::DB * /*db*/,
                           const rocksdb::CompactionJobInfo & /*job*/) override
    {
        std::thread::id own = std::this_thread::get_id();
        files.flush_thread.compare_exchange_strong(own, std::thread::id());
        files.permit_in_use = files.permit.load();
        files.compacting = true;
    }

    void OnCompactionCompleted(rocksdb::DB * /*db*/, const rocksdb::CompactionJobInfo &job) override
    {
        files.compacting = false;
        files.compaction_failed = job.status.IsNoSpace();
        if (job.status.IsNoSpace())
            files.failed_permit = files.permit_in_use.load();
    }

  private:
    rocks_files &files;
};

rocks_files *rocks_files_new(rocks_parity *parity, void (*on_wait)(const char *path))
{
    auto *files = new rocks_files;
    files->on_wait = on_wait;
    files->env = rocks_threads_env(rocksdb::NewCompositeEnv(
        rocks_parity_file_system(*parity, std::make_shared<waiting_file_system>(*files))));
    return files;
}

void rocks_files_free(rocks_files *files)
{
    delete files;
}

void rocks_files_attach(rocks_files *files, rocksdb_options_t *options)
{
    options->rep.env = files->env.get();
    options->rep.listeners.push_back(std::make_shared<job_listener>(*files));
}

void rocks_files_wait_for_space(rocks_files *files, bool waits)
{
    files->waits = waits;
}

bool rocks_files_waits_for_space(const rocks_files *files)
{
    return files->waits;
}

bool rocks_files_is_starved(const rocks_files *files)
{
    return files->starved_count > 0;
}

void rocks_files_begin_step(rocks_files *files, uint64_t bytes_max)
{
    std::thread::id own = std::this_thread::get_id();
    files->flush_thread.compare_exchange_strong(own, std::thread::id());
    files->permit++;
    step_bytes_left = bytes_max;
}

void rocks_files_end_step(void)
{
    step_bytes_left = UINT64_MAX;
}

void rocks_files_clear_failure(rocks_files *files)
{
    files->compaction_failed = false;
}

bool rocks_files_is_compacting(const rocks_files *files)
{
    return files->compacting;
}

bool rocks_files_compaction_failed(const rocks_files *files)
{
    return files->compaction_failed;
}
