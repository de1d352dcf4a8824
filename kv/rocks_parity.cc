/* See rocks_parity.h.
 *
 * A repair overwrites a sector, so a parity file must never describe an earlier file of its name.
 * This file system deletes it before it creates or deletes that file. Releases that know no parity
 * do not. But each of their starts begins a new manifest, and a store that they discard and create
 * again, with the same file names, has a new identity. So all parity files are deleted unless the
 * current manifest has one that was made under the current identity. */
#include "rocks_parity.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cinttypes>
#include <cstring>
#include <fcntl.h>
#include <mutex>
#include <set>
#include <string>
#include <unistd.h>
#include <vector>
extern "C" {
#include "base/log.h"
#include "parity_file.h"
}

using rocksdb::FileOptions;
using rocksdb::FileSystem;
using rocksdb::FSRandomAccessFile;
using rocksdb::FSSequentialFile;
using rocksdb::FSWritableFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;
using std::string;

constexpr uint64_t STEP_BYTES = 64 << 20;
constexpr size_t PIECE_BYTES = 256 << 10;
constexpr std::string_view SUFFIX = ".parity";

struct rocks_parity {
    string directory;
    bool is_read_only = false;
    std::atomic<bool> is_used{false}; /* the store has parity, or should have */
    bool is_trusted = false;          /* its parity files may be read */
    string current;                   /* what the file CURRENT should say, if it is damaged */
    std::atomic<bool> keeps{false};
    std::atomic<bool> has_gaps{false};   /* a file may lack parity, and is not in `unchecked` */
    std::atomic<bool> is_cleared{false}; /* no parity file is left */
    std::atomic<bool> is_filling{false}; /* `unchecked` is not empty */
    std::atomic<uint64_t> generation{1}; /* rises when open files may have got parity */
    std::atomic<uint64_t> repaired_sectors{0};
    std::mutex names;              /* held to create or delete parity files */
    std::vector<string> unchecked; /* of rocks_parity_step */
};

using reader_pointer = std::unique_ptr<parity_reader, decltype(&parity_reader_close)>;
using writer_pointer = std::unique_ptr<parity_writer, decltype(&parity_writer_free)>;

/* --- names --- */

static std::string_view name_of(const string &path)
{
    return std::string_view(path).substr(path.rfind('/') + 1);
}

static bool is_manifest(const string &path)
{
    return name_of(path).starts_with("MANIFEST-") && !path.ends_with(SUFFIX);
}

static bool needs_parity(const string &path)
{
    return path.ends_with(".sst") || path.ends_with(".blob") || is_manifest(path);
}

static string parity_path(const string &path)
{
    return path + string(SUFFIX);
}

static bool delete_parity(const string &path)
{
    return unlink(path.c_str()) == 0 || errno == ENOENT;
}

static bool list_names(const rocks_parity &parity, std::set<string> *out_names)
{
    std::vector<string> names;
    IOStatus status = FileSystem::Default()->GetChildren(parity.directory, {}, &names, nullptr);
    out_names->insert(names.begin(), names.end());
    return status.ok();
}

/* A checkpoint has no identity until it is opened. */
static string identity_of(const string &directory)
{
    string text;
    rocksdb::ReadFileToString(FileSystem::Default().get(), directory + "/IDENTITY", &text)
        .PermitUncheckedError(); /* the parity is then made again */
    return text;
}

/* --- reading --- */

static reader_pointer open_reader(const string &path, uint64_t *out_file_bytes)
{
    bool exists = FileSystem::Default()->GetFileSize(path, {}, out_file_bytes, nullptr).ok();
    return {exists ? parity_reader_open(parity_path(path).c_str(), *out_file_bytes) : nullptr,
            parity_reader_close};
}

struct repairing_file final : rocksdb::FSRandomAccessFileOwnerWrapper {
    repairing_file(rocks_parity &of, string name, std::unique_ptr<FSRandomAccessFile> file)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), parity(of), path(std::move(name))
    {
    }

    /* A sector that cannot be rebuilt is passed on as it is, for RocksDB's checksums to judge. */
    IOStatus Read(uint64_t offset, size_t bytes, const IOOptions &options, Slice *out_result,
                  char *scratch, IODebugContext *debug) const override
    {
        const parity_reader *checks = find_checks();
        const uint64_t covered = checks != nullptr ? parity_reader_bytes(checks) : 0;
        if (offset >= covered)
            return target()->Read(offset, bytes, options, out_result, scratch, debug);
        const uint64_t start = offset - offset % PARITY_SECTOR_BYTES;
        const uint64_t end = std::min<uint64_t>(covered, offset + bytes);
        const size_t span =
            std::min(covered, end + (0 - end) % PARITY_SECTOR_BYTES) - start; /* whole sectors */
        const auto sectors = std::make_unique_for_overwrite<char[]>(span);
        const bool is_read = read_exactly(this, start, span, sectors.get());
        for (uint64_t at = start; at < end; at += PARITY_SECTOR_BYTES) {
            char *sector = sectors.get() + (at - start);
            const bool is_there =
                is_read || read_exactly(this, at, parity_sector_bytes(checks, at), sector);
            if (!(is_there && parity_sector_is_intact(checks, at, sector)) &&
                !repair(checks, at, sector))
                return target()->Read(offset, bytes, options, out_result, scratch, debug);
        }
        const size_t checked = end - offset;
        memcpy(scratch, sectors.get() + (offset - start), checked);
        Slice rest;
        IOStatus status = checked == bytes ? IOStatus::OK()
                                           : target()->Read(end, bytes - checked, options, &rest,
                                                            scratch + checked, debug);
        *out_result = Slice(scratch, checked + rest.size());
        return status;
    }

  private:
    static bool read_exactly(const void *self, uint64_t offset, size_t bytes, char *out)
    {
        Slice result;
        const FSRandomAccessFile *file = static_cast<const repairing_file *>(self)->target();
        return file->Read(offset, bytes, {}, &result, out, nullptr).ok() && result.size() == bytes;
    }

    const parity_reader *find_checks() const
    {
        if (found != nullptr || sought_generation == parity.generation)
            return found;
        const std::scoped_lock lock(loading);
        if (reader == nullptr) {
            const uint64_t generation = parity.generation;
            uint64_t file_bytes = 0;
            reader = open_reader(path, &file_bytes);
            found = reader.get();
            sought_generation = generation;
            if (reader == nullptr)
                parity.has_gaps = true;
        }
        return found;
    }

    bool repair(const parity_reader *checks, uint64_t offset, char *out_sector) const
    {
        if (!parity_rebuild_sector(checks, offset, read_exactly, this, out_sector))
            return false;
        if (repaired_offset.exchange(offset) == offset)
            return true; /* the write has not helped */
        parity.repaired_sectors++;
        log_warn("kv: rebuilt a damaged sector from its parity file=%s offset=%" PRIu64,
                 path.c_str(), offset);
        const int file = parity.is_read_only ? -1 : open(path.c_str(), O_WRONLY | O_CLOEXEC);
        if (file < 0)
            return true;
        /* A drive replaces a bad sector when it is written. If not, each read rebuilds it. */
        if (pwrite(file, out_sector, parity_sector_bytes(checks, offset),
                   static_cast<off_t>(offset)) > 0)
            (void)fdatasync(file);
        (void)close(file);
        return true;
    }

    rocks_parity &parity;
    string path;
    mutable std::mutex loading;
    mutable reader_pointer reader{nullptr, parity_reader_close};
    mutable std::atomic<const parity_reader *> found{nullptr};
    mutable std::atomic<uint64_t> sought_generation{0}, repaired_offset{UINT64_MAX};
};

static IOStatus open_repairing(rocks_parity &parity, const string &path, const FileOptions &options,
                               std::unique_ptr<FSRandomAccessFile> *out_file)
{
    IOStatus status = FileSystem::Default()->NewRandomAccessFile(path, options, out_file, nullptr);
    if (status.ok() && parity.is_trusted && needs_parity(path))
        *out_file = std::make_unique<repairing_file>(parity, path, std::move(*out_file));
    return status;
}

/* Reads `file` from its start, or else `text`. */
struct sequential_file final : FSSequentialFile {
    IOStatus Read(size_t bytes, const IOOptions &options, Slice *out_result, char *scratch,
                  IODebugContext *debug) override
    {
        IOStatus status;
        if (file != nullptr)
            status = file->Read(offset, bytes, options, out_result, scratch, debug);
        else
            *out_result = Slice(scratch, text.copy(scratch, bytes, std::min(offset, text.size())));
        offset += out_result->size();
        return status;
    }

    IOStatus Skip(uint64_t bytes) override
    {
        offset += bytes;
        return IOStatus::OK();
    }

    std::unique_ptr<FSRandomAccessFile> file;
    string text;
    size_t offset = 0;
};

/* --- writing --- */

/* With `parity.names` held. The file may be in a checkpoint. */
static bool save(const parity_writer *writer, const string &path)
{
    const string directory = path.substr(0, path.rfind('/'));
    return parity_writer_save(writer, identity_of(directory).c_str(), directory.c_str(),
                              parity_path(path).c_str());
}

struct summing_file final : rocksdb::FSWritableFileOwnerWrapper {
    summing_file(rocks_parity &of, string name, std::unique_ptr<FSWritableFile> file)
        : FSWritableFileOwnerWrapper(std::move(file)), parity(of), path(std::move(name))
    {
    }

    IOStatus Append(const Slice &data, const IOOptions &options, IODebugContext *debug) override
    {
        IOStatus status = target()->Append(data, options, debug);
        if (status.ok())
            parity_writer_append(writer.get(), data.data(), data.size());
        return status;
    }

    IOStatus Append(const Slice &data, const IOOptions &options,
                    const rocksdb::DataVerificationInfo & /*unused on POSIX*/,
                    IODebugContext *debug) override
    {
        return Append(data, options, debug);
    }

    /* RocksDB relies on a file once this returns. Its parity describes only durable bytes. */
    IOStatus Sync(const IOOptions &options, IODebugContext *debug) override
    {
        IOStatus status = target()->Sync(options, debug);
        if (!status.ok() || saved_bytes == parity_writer_bytes(writer.get()))
            return status;
        const std::scoped_lock lock(parity.names);
        if (parity.keeps && save(writer.get(), path))
            saved_bytes = parity_writer_bytes(writer.get());
        else
            parity.has_gaps = true;
        return status;
    }

  private:
    rocks_parity &parity;
    string path;
    writer_pointer writer{parity_writer_new(), parity_writer_free};
    uint64_t saved_bytes = 0;
};

struct parity_file_system final : rocksdb::FileSystemWrapper {
    parity_file_system(rocks_parity &of, const std::shared_ptr<FileSystem> &target)
        : FileSystemWrapper(target), parity(of)
    {
    }

    const char *Name() const override
    {
        return "parity";
    }

    IOStatus NewRandomAccessFile(const string &path, const FileOptions &options,
                                 std::unique_ptr<FSRandomAccessFile> *out_file,
                                 IODebugContext * /*debug*/) override
    {
        return open_repairing(parity, path, options, out_file);
    }

    IOStatus NewSequentialFile(const string &path, const FileOptions &options,
                               std::unique_ptr<FSSequentialFile> *out_file,
                               IODebugContext *debug) override
    {
        auto file = std::make_unique<sequential_file>();
        IOStatus status;
        if (needs_parity(path)) {
            status = open_repairing(parity, path, options, &file->file);
        } else if (name_of(path) == "CURRENT" && !parity.current.empty()) {
            file->text = parity.current;
        } else if (name_of(path) == "IDENTITY") {
            /* No data depends on it, and RocksDB replaces an empty one. */
            rocksdb::ReadFileToString(target(), path, &file->text).PermitUncheckedError();
        } else {
            return target()->NewSequentialFile(path, options, out_file, debug);
        }
        *out_file = std::move(file);
        return status;
    }

    IOStatus NewWritableFile(const string &path, const FileOptions &options,
                             std::unique_ptr<FSWritableFile> *out_file,
                             IODebugContext *debug) override
    {
        if (!parity.is_used || !needs_parity(path))
            return target()->NewWritableFile(path, options, out_file, debug);
        if (!delete_parity(parity_path(path)))
            return IOStatus::IOError(parity_path(path), strerrordesc_np(errno));
        IOStatus status = target()->NewWritableFile(path, options, out_file, debug);
        if (status.ok())
            *out_file = std::make_unique<summing_file>(parity, path, std::move(*out_file));
        return status;
    }

    /* The parity goes first, because a purge ends when the file is gone. */
    IOStatus DeleteFile(const string &path, const IOOptions &options,
                        IODebugContext *debug) override
    {
        const std::scoped_lock lock(parity.names);
        if (parity.is_used && needs_parity(path) && !delete_parity(parity_path(path)))
            return IOStatus::IOError(parity_path(path), strerrordesc_np(errno));
        return target()->DeleteFile(path, options, debug);
    }

    IOStatus RenameFile(const string &from, const string &to, const IOOptions &options,
                        IODebugContext *debug) override
    {
        if (to == parity.directory + "/CURRENT")
            parity.current.clear();
        return target()->RenameFile(from, to, options, debug);
    }

    IOStatus LinkFile(const string &from, const string &to, const IOOptions &options,
                      IODebugContext *debug) override
    {
        IOStatus status = target()->LinkFile(from, to, options, debug);
        if (status.ok() && parity.is_trusted) /* a checkpoint makes up for any that it lacks */
            target()
                ->LinkFile(parity_path(from), parity_path(to), options, debug)
                .PermitUncheckedError();
        return status;
    }

  private:
    rocks_parity &parity;
};

std::shared_ptr<FileSystem> rocks_parity_file_system(rocks_parity &parity,
                                                     const std::shared_ptr<FileSystem> &target)
{
    return std::make_shared<parity_file_system>(parity, target);
}

/* --- opening --- */

rocks_parity *rocks_parity_new(const char *directory, bool is_read_only)
{
    auto *parity = new rocks_parity;
    parity->directory = directory;
    parity->is_read_only = is_read_only;
    return parity;
}

void rocks_parity_free(rocks_parity *parity)
{
    delete parity;
}

/* The name of the current manifest, or an empty one. A store has two manifests only for a moment,
 * so the file CURRENT needs no parity. */
static string find_manifest(rocks_parity &parity, const std::set<string> &names)
{
    string text;
    IOStatus status = rocksdb::ReadFileToString(FileSystem::Default().get(),
                                                parity.directory + "/CURRENT", &text);
    std::vector<string> manifests;
    std::ranges::copy_if(names, std::back_inserter(manifests), is_manifest);
    for (const string &name : manifests) {
        if (status.ok() && text == name + "\n")
            return name;
    }
    if (manifests.size() != 1 || !names.contains(parity_path(manifests[0])) ||
        !names.contains("CURRENT"))
        return "";
    log_warn("kv: rebuilt a damaged file file=%s/CURRENT", parity.directory.c_str());
    parity.repaired_sectors++;
    parity.current = manifests[0] + "\n";
    return manifests[0];
}

static bool has_current_parity(const rocks_parity &parity, const string &manifest)
{
    uint64_t file_bytes = 0;
    const reader_pointer reader = open_reader(parity.directory + "/" + manifest, &file_bytes);
    return reader != nullptr &&
           parity_reader_has_identity(reader.get(), identity_of(parity.directory).c_str());
}

bool rocks_parity_prepare(rocks_parity *parity, bool is_wanted, bool keeps)
{
    std::set<string> names;
    parity->current.clear();
    if (!list_names(*parity, &names) && errno != ENOENT && !parity->is_read_only)
        return false;
    const string manifest = find_manifest(*parity, names);
    const bool is_current = !manifest.empty() && has_current_parity(*parity, manifest);
    for (const string &name : names) {
        if (needs_parity(name) && !(is_current && names.contains(parity_path(name))))
            parity->has_gaps = true;
        if (!name.ends_with(SUFFIX) || parity->is_read_only ||
            (is_current && names.contains(name.substr(0, name.size() - SUFFIX.size()))))
            continue;
        if (!delete_parity(parity->directory + "/" + name))
            return false;
    }
    parity->is_trusted = is_current || (is_wanted && !parity->is_read_only);
    parity->is_used = parity->is_trusted && !parity->is_read_only;
    parity->keeps = keeps && parity->is_used;
    parity->is_cleared = false;
    return true;
}

/* --- steps --- */

static bool delete_all(rocks_parity &parity)
{
    const std::scoped_lock lock(parity.names);
    std::set<string> names;
    parity.keeps = false;
    parity.has_gaps = true;
    bool is_cleared = list_names(parity, &names);
    for (const string &name : names) {
        if (name.ends_with(SUFFIX))
            is_cleared &= delete_parity(parity.directory + "/" + name);
    }
    parity.is_cleared = is_cleared;
    return is_cleared;
}

static bool is_covered(const string &path, uint64_t bytes)
{
    uint64_t file_bytes = 0;
    const reader_pointer reader = open_reader(path, &file_bytes);
    return reader != nullptr && parity_reader_bytes(reader.get()) >= std::min(bytes, file_bytes);
}

/* The file may be growing, and may be deleted at any time. */
static bool add_parity(rocks_parity &parity, const string &path, uint64_t *bytes_read)
{
    if (is_covered(path, UINT64_MAX))
        return true;
    const writer_pointer writer(parity_writer_new(), parity_writer_free);
    const auto scratch = std::make_unique_for_overwrite<char[]>(PIECE_BYTES);
    sequential_file source;
    IOStatus status = open_repairing(parity, path, {}, &source.file);
    for (bool has_more = true; status.ok() && has_more;) {
        Slice piece;
        status = source.Read(PIECE_BYTES, {}, &piece, scratch.get(), nullptr);
        parity_writer_append(writer.get(), piece.data(), piece.size());
        has_more = piece.size() == PIECE_BYTES;
    }
    *bytes_read += source.offset;
    const std::scoped_lock lock(parity.names);
    if (access(path.c_str(), F_OK) != 0 || is_covered(path, source.offset))
        return true;
    return status.ok() && save(writer.get(), path);
}

bool rocks_parity_is_due(const rocks_parity *parity, bool keeps)
{
    if (!keeps)
        return parity->is_used && !parity->is_cleared;
    return !parity->keeps || parity->has_gaps || parity->is_filling;
}

bool rocks_parity_step(rocks_parity *parity, bool keeps)
{
    if (!parity->is_used)
        return !keeps;
    if (!keeps)
        return delete_all(*parity);
    parity->keeps = true;
    parity->is_cleared = false;
    bool is_complete = true;
    if (parity->unchecked.empty()) {
        std::set<string> names;
        parity->has_gaps = false;
        is_complete = list_names(*parity, &names);
        std::ranges::copy_if(names, std::back_inserter(parity->unchecked), needs_parity);
    }
    for (uint64_t bytes = 0; is_complete && bytes < STEP_BYTES && !parity->unchecked.empty();) {
        is_complete =
            add_parity(*parity, parity->directory + "/" + parity->unchecked.back(), &bytes);
        parity->unchecked.pop_back();
    }
    parity->generation++;
    parity->is_filling = !parity->unchecked.empty();
    if (!is_complete)
        parity->has_gaps = true;
    return is_complete;
}

uint64_t rocks_parity_repaired_sectors(const rocks_parity *parity)
{
    return parity->repaired_sectors;
}
