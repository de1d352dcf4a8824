/* See output_tree.h. */
#include "output_tree.h"

#include "base/array.h"
#include "base/compare.h"
#include "base/mem.h"
#include "output_name.h"
#include "report.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define PARTIAL ".shale-partial"
#define RECEIPTS ".shale-receipts"
#define REPORT "report.jsonl"

enum { READ_BYTES = 1 << 20, DIRECTORY_MODE = 0700, FILE_MODE = 0600 };

struct descriptor {
    int fd; /* -1: none */
};

static void descriptor_deinit(struct descriptor *descriptor)
{
    if (descriptor->fd >= 0)
        (void)close(descriptor->fd); /* output_tree_sync reports failed writes */
    descriptor->fd = -1;
}

struct output_tree {
    char *directory;
    struct descriptor root, report_file, receipt_file, partial;
    size_t name_bytes_max;
    struct hash128 *receipts; /* of earlier runs; sorted */
    size_t receipt_count, receipts_max;
    struct hasher *hasher; /* of the partial file */
    struct report report;
    enum err report_err; /* of the last line */
    uint64_t renamed_count;
    const char *failure;
};

static enum err refuse(struct output_tree *tree, enum err err, const char *why)
{
    tree->failure = why;
    return FAIL(err, "cannot write the output cause=%s", why);
}

/* For the result of a system call. */
static enum err check(struct output_tree *tree, ssize_t result)
{
    return result >= 0 ? OK : refuse(tree, err_of_errno(errno), strerrordesc_np(errno));
}

static enum err write_all(struct output_tree *tree, struct descriptor file, struct slice bytes)
{
    while (bytes.bytes > 0) {
        ssize_t written = write(file.fd, bytes.data, bytes.bytes);
        TRY(check(tree, written));
        bytes = slice_skip(bytes, (size_t)written);
    }
    return OK;
}

/* A line or a receipt that does not fit is left out entirely. */
static enum err append_whole(struct output_tree *tree, struct descriptor file, struct slice bytes)
{
    off_t end = lseek(file.fd, 0, SEEK_END);
    TRY(check(tree, end));
    enum err err = write_all(tree, file, bytes);
    if (err != OK)
        TRY(check(tree, ftruncate(file.fd, end)));
    return err;
}

static void print_line(void *context, struct slice text)
{
    struct output_tree *tree = context;
    tree->report_err = append_whole(tree, tree->report_file, text);
}

/* --- life cycle --- */

struct output_tree *output_tree_new(const char *directory, uint64_t memory_bytes)
{
    struct output_tree *tree = mem_new(struct output_tree);
    *tree = (struct output_tree){.directory = mem_format("%s", directory),
                                 .root = {-1},
                                 .report_file = {-1},
                                 .receipt_file = {-1},
                                 .partial = {-1},
                                 .receipts_max = memory_bytes / sizeof *tree->receipts,
                                 .report = {.json = true, .print = print_line, .context = tree}};
    return tree;
}

static void drop_partial(struct output_tree *tree)
{
    if (tree->partial.fd >= 0)
        (void)unlinkat(tree->root.fd, PARTIAL, 0); /* the next run replaces it */
    descriptor_deinit(&tree->partial);
    hasher_free(TAKE(tree->hasher));
}

void output_tree_free(struct output_tree *tree)
{
    if (tree == NULL)
        return;
    drop_partial(tree);
    descriptor_deinit(&tree->report_file);
    descriptor_deinit(&tree->receipt_file);
    descriptor_deinit(&tree->root);
    mem_free(tree->receipts);
    mem_free(tree->directory);
    mem_free(tree);
}

const char *output_tree_failure(const struct output_tree *tree)
{
    return tree->failure;
}

static enum err open_file(struct output_tree *tree, const char *name, int flags,
                          struct descriptor *out_file)
{
    out_file->fd =
        openat(tree->root.fd, name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC | flags, FILE_MODE);
    return check(tree, out_file->fd);
}

/* The second spelling differs in case, and the third in Unicode normalization. */
static enum err check_names(struct output_tree *tree)
{
    static const char *const spellings[] = {".shale-probe-\u00e9", ".SHALE-probe-\u00e9",
                                            ".shale-probe-e\u0301"};
    AUTO_VALUE(descriptor) probe = {-1};
    TRY(open_file(tree, spellings[0], 0, &probe));
    bool folds = false;
    for (size_t i = 1; i < COUNT_OF(spellings); i++)
        folds |= faccessat(tree->root.fd, spellings[i], F_OK, 0) == 0;
    TRY(check(tree, unlinkat(tree->root.fd, spellings[0], 0)));
    if (folds)
        return refuse(tree, ERR_UNSUPPORTED,
                      "its file system ignores the case or the Unicode form of names, so objects "
                      "could overwrite each other; choose another");
    long limit = fpathconf(tree->root.fd, _PC_NAME_MAX);
    tree->name_bytes_max =
        (size_t)MAX(MIN(limit > 0 ? limit : NAME_MAX, NAME_MAX), OUTPUT_NAME_BYTES_MIN);
    return OK;
}

static int compare_receipts(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct hash128));
}

static enum err load_receipts(struct output_tree *tree)
{
    int fd = tree->receipt_file.fd;
    off_t end = lseek(fd, 0, SEEK_END);
    TRY(check(tree, end));
    size_t count = (size_t)end / sizeof *tree->receipts;
    end = (off_t)(count * sizeof *tree->receipts);
    TRY(check(tree, ftruncate(fd, end))); /* a crash may have torn the last one */
    tree->receipt_count = MIN(count, tree->receipts_max);
    tree->receipts = mem_alloc_array(tree->receipt_count + 1, sizeof *tree->receipts);
    size_t bytes = tree->receipt_count * sizeof *tree->receipts;
    ssize_t got = 1;
    for (size_t at = 0; at < bytes && got > 0; at += (size_t)got) {
        got = pread(fd, (uint8_t *)tree->receipts + at, bytes - at, end - (off_t)(bytes - at));
        TRY(check(tree, got));
    }
    qsort(tree->receipts, tree->receipt_count, sizeof *tree->receipts, compare_receipts);
    return OK;
}

enum err output_tree_open(struct output_tree *tree)
{
    if (mkdir(tree->directory, DIRECTORY_MODE) != 0 && errno != EEXIST)
        return check(tree, -1);
    tree->root.fd = open(tree->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    TRY(check(tree, tree->root.fd));
    TRY(open_file(tree, RECEIPTS, 0, &tree->receipt_file));
    if (flock(tree->receipt_file.fd, LOCK_EX | LOCK_NB) != 0)
        return errno == EWOULDBLOCK ? refuse(tree, ERR_LOCKED, "another run is writing to it")
                                    : check(tree, -1);
    TRY(check_names(tree));
    TRY(open_file(tree, REPORT, 0, &tree->report_file));
    return load_receipts(tree);
}

/* --- places --- */

/* Where a file is or will be. */
struct place {
    struct descriptor parent;
    struct bytes path; /* from the root; followed by a zero */
    size_t name_at;    /* in `path` */
    bool is_renamed;
};

static void place_deinit(struct place *place)
{
    descriptor_deinit(&place->parent);
    bytes_deinit(&place->path);
}

static const char *name_of(const struct place *place)
{
    return (const char *)place->path.data + place->name_at;
}

/* An empty object whose key ends in a slash is how S3 clients store a directory. */
static bool is_directory(const struct output_file *file)
{
    return file->bytes == 0 && file->write == NULL && file->key.data[file->key.bytes - 1] == '/';
}

static bool has_type(int directory, const char *name, mode_t type)
{
    struct stat status;
    return fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           (status.st_mode & S_IFMT) == type;
}

/* The key `a` was written before `a/b`. `path` ends with `name`. */
static enum err move_aside(struct output_tree *tree, int directory, struct slice path,
                           const char *name)
{
    size_t name_at = path.bytes - strlen(name);
    AUTO_VALUE(bytes) to = {.max = PATH_MAX};
    bytes_append(&to, slice_first(path, name_at));
    output_substitute_append(&to, slice_of_text(name));
    AUTO_STRING substitute = slice_to_text(slice_skip(bytes_slice(&to), name_at));
    struct report_line line = report_begin(&tree->report, "moved");
    report_text(&line, "from", path);
    report_text(&line, "file", bytes_slice(&to));
    report_end(&line);
    TRY(tree->report_err);
    tree->renamed_count++;
    return check(tree, renameat(directory, name, directory, substitute));
}

/* Make the last name of `path` the parent. */
static enum err descend(struct output_tree *tree, struct place *place, struct slice path,
                        bool creates)
{
    int parent = place->parent.fd >= 0 ? place->parent.fd : tree->root.fd;
    AUTO_STRING name = slice_to_text(slice_skip(path, place->name_at));
    int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    int fd = openat(parent, name, flags);
    if (fd < 0 && creates) {
        if (has_type(parent, name, S_IFREG))
            TRY(move_aside(tree, parent, path, name));
        TRY(check(tree, mkdirat(parent, name, DIRECTORY_MODE)));
        fd = openat(parent, name, flags);
    }
    TRY(check(tree, fd));
    descriptor_deinit(&place->parent);
    place->parent.fd = fd;
    place->name_at = path.bytes + 1;
    return OK;
}

/* Returns whether it differs from the key. */
static bool spell_path(const struct output_tree *tree, const struct output_file *file,
                       struct bytes *out)
{
    struct slice key = slice_first(file->key, file->key.bytes - is_directory(file));
    bool has_more = is_directory(file) || file->write != NULL;
    bytes_append_format(out, "%s/", file->folder);
    bool differs = output_path_append(out, file->bucket, tree->name_bytes_max, true);
    bytes_append_byte(out, '/');
    differs |= output_path_append(out, key, tree->name_bytes_max, has_more);
    if (has_more)
        bytes_append_format(out, "/%s", file->write != NULL ? file->write : "");
    return differs;
}

/* The name of a directory's place is empty. */
static enum err find_place(struct output_tree *tree, const struct output_file *file, bool creates,
                           struct place *place)
{
    struct bytes *path = &place->path;
    place->is_renamed = spell_path(tree, file, path);
    for (size_t at = 0; at < path->bytes; at++) {
        if (path->data[at] == '/')
            TRY(descend(tree, place, slice_of(path->data, at), creates));
    }
    AUTO_STRING name = slice_to_text(slice_skip(bytes_slice(path), place->name_at));
    if (has_type(place->parent.fd, name, S_IFDIR)) {
        path->bytes = place->name_at;
        output_substitute_append(path, slice_of_text(name));
        place->is_renamed = true;
    }
    bytes_append_byte(path, 0);
    assert(!path->overflow);
    path->bytes--;
    return OK;
}

/* --- files --- */

static struct hash128 receipt_of(const struct output_file *file, const struct hasher *contents)
{
    struct hash128 both[] = {file->source, hasher_value(contents)};
    return hash128_of(slice_of(both, sizeof both));
}

static bool hash_file(struct io *io, const struct place *place, uint64_t bytes,
                      struct hasher *hasher)
{
    struct stat status;
    AUTO_VALUE(descriptor)
    file = {
        openat(place->parent.fd, name_of(place), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)};
    if (file.fd < 0 || fstat(file.fd, &status) != 0 || !S_ISREG(status.st_mode) ||
        (uint64_t)status.st_size != bytes)
        return false;
    size_t room = MIN(bytes + 1, READ_BYTES);
    AUTO_FREE uint8_t *data = mem_alloc(room);
    ssize_t got = 0;
    while ((got = read(file.fd, data, room)) > 0 && io_yield(io) == OK)
        hasher_update(hasher, slice_of(data, (size_t)got));
    return got == 0;
}

bool output_tree_has(struct io *io, struct output_tree *tree, const struct output_file *file)
{
    AUTO_VALUE(place) place = {.parent = {-1}, .path = {.max = PATH_MAX}};
    AUTO(hasher) hasher = hasher_new();
    if (tree->receipt_count == 0 || find_place(tree, file, false, &place) != OK ||
        (!is_directory(file) && !hash_file(io, &place, file->bytes, hasher)))
        return false;
    struct hash128 receipt = receipt_of(file, hasher);
    bool has = bsearch(&receipt, tree->receipts, tree->receipt_count, sizeof receipt,
                       compare_receipts) != NULL;
    tree->renamed_count += has && place.is_renamed;
    return has;
}

enum err output_tree_begin(struct output_tree *tree)
{
    drop_partial(tree);
    tree->hasher = hasher_new();
    if (unlinkat(tree->root.fd, PARTIAL, 0) != 0 && errno != ENOENT)
        return check(tree, -1);
    return open_file(tree, PARTIAL, O_EXCL, &tree->partial);
}

enum err output_tree_append(struct output_tree *tree, struct slice bytes)
{
    hasher_update(tree->hasher, bytes);
    return write_all(tree, tree->partial, bytes);
}

static enum err report_file(struct output_tree *tree, const struct output_file *file,
                            const char *state, struct slice path, struct slice why)
{
    struct report_line line = report_begin(&tree->report, state);
    report_text(&line, "bucket", file->bucket);
    report_text(&line, "key", file->key);
    if (file->write != NULL)
        report_text(&line, "write", slice_of_text(file->write));
    if (path.bytes > 0) {
        report_text(&line, "file", path);
        report_number(&line, "bytes", file->bytes);
    }
    if (why.bytes > 0)
        report_text(&line, "why", why);
    report_end(&line);
    return tree->report_err;
}

/* A network file system reports a failed write when the file is closed. */
static enum err rename_partial(struct output_tree *tree, const struct output_file *file,
                               const struct place *place)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT},
                                {.tv_sec = (time_t)(file->modified_ms / 1000),
                                 .tv_nsec = (long)(file->modified_ms % 1000 * IO_NS_PER_MS)}};
    if (file->modified_ms != 0)
        (void)futimens(tree->partial.fd, times); /* the contents matter */
    int copy = fcntl(tree->partial.fd, F_DUPFD_CLOEXEC, 0);
    TRY(check(tree, copy));
    TRY(check(tree, close(copy)));
    TRY(check(tree, renameat(tree->root.fd, PARTIAL, place->parent.fd, name_of(place))));
    descriptor_deinit(&tree->partial);
    return OK;
}

enum err output_tree_commit(struct output_tree *tree, const struct output_file *file,
                            struct slice why, bool is_final)
{
    AUTO_VALUE(place) place = {.parent = {-1}, .path = {.max = PATH_MAX}};
    TRY(find_place(tree, file, true, &place));
    if (!is_directory(file))
        TRY(rename_partial(tree, file, &place));
    TRY(report_file(tree, file, file->folder, bytes_slice(&place.path), why));
    tree->renamed_count += place.is_renamed;
    struct hash128 receipt = receipt_of(file, tree->hasher);
    return is_final ? append_whole(tree, tree->receipt_file, slice_of(&receipt, sizeof receipt))
                    : OK;
}

enum err output_tree_omit(struct output_tree *tree, const struct output_file *file,
                          const char *state, struct slice why)
{
    drop_partial(tree); /* which makes room for the line */
    return report_file(tree, file, state, slice_of(NULL, 0), why);
}

uint64_t output_tree_renamed_count(const struct output_tree *tree)
{
    return tree->renamed_count;
}

enum err output_tree_sync(struct output_tree *tree)
{
    return check(tree, syncfs(tree->root.fd));
}
