/* See offline_main.h. */
#include "offline_main.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/text.h"
#include "cli/offline.h"
#include "data_directory.h"
#include "expand.h"
#include "kms/key_file.h"
#include "kms_flags.h"
#include "kv/read_only.h"
#include "places.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "vacant.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

enum { INDEX_CACHE_BYTES = 64 << 20, LOGGED_PROGRESS_S = 10 };

struct offline_main {
    struct offline_options offline;
    struct fsck_options fsck;
    struct extract_options extract;
    struct kms_config kms;
    struct kms_secret customer_key;
    bool is_extract, is_recursive;
    struct command_line line;
    char *directories[OFFLINE_DIRECTORIES_MAX];
    uint64_t memory_mib;
    const char *temporary;
    const char *output;
    char *output_new; /* written first; renamed when the object is whole */
    char *scratch;
    bool terminal, has_status_line;
    uint64_t shown_ns;
    struct io *io;
    struct file *file; /* NULL: standard output */
    uint64_t file_offset;
    sigset_t signals;
    int signal_fd;
    struct fiber *worker;
    struct poller *poller;
    bool done;
    int status;
};

/* --- arguments --- */

static enum err set_write_id(void *settings, const struct flag_value *value)
{
    struct extract_options *extract = &((struct offline_main *)settings)->extract;
    struct slice text = slice_of_text(value->text);
    size_t dash = slice_find(text, '-');
    if (text_parse_u64(slice_first(text, dash), UINT64_MAX, &extract->write_volume) != OK ||
        text_parse_u64(slice_skip(text, dash + 1), UINT64_MAX, &extract->write_sequence) != OK)
        return flag_refuse(value, "VOLUME-SEQUENCE, as printed by --list");
    return OK;
}

/* 32 raw bytes, as aws-cli takes them with fileb://, or their text form. */
static enum err set_customer_key(void *settings, const struct flag_value *value)
{
    struct offline_main *main = settings;
    uint8_t content[128];
    FILE *file = fopen(value->text, "re");
    if (file == NULL)
        return command_refuse(&extract_command, "cannot read the file of --sse-c-key-file: %s",
                              strerror(errno));
    size_t bytes = fread(content, 1, sizeof content, file);
    (void)fclose(file); /* it was only read */
    struct slice key = slice_of(content, bytes);
    struct slice rest = slice_skip(key, KMS_KEY_BYTES);
    enum err err = OK;
    if (bytes == KMS_KEY_BYTES || slice_equal_text(rest, "\n") || slice_equal_text(rest, "\r\n"))
        memcpy(main->customer_key.bytes, content, KMS_KEY_BYTES);
    else if (bytes < sizeof content && secret_trim(key).bytes == KMS_KEY_BYTES)
        memcpy(main->customer_key.bytes, secret_trim(key).data, KMS_KEY_BYTES);
    else if (bytes == sizeof content || key_file_parse_secret(key, &main->customer_key) != OK)
        err = flag_refuse(value, "a file with 32 bytes, raw or in Base64 or hexadecimal");
    explicit_bzero(content, sizeof content);
    main->extract.customer_key = &main->customer_key;
    return err;
}

static enum err check_extract_flags(const struct offline_main *main)
{
    const struct extract_options *extract = &main->extract;
    bool by_records =
        main->offline.no_metadata || extract->upload_id != 0 || extract->write_sequence != 0;
    if (main->offline.metadata != NULL && by_records)
        return command_refuse(
            &extract_command,
            "cannot use --metadata with --no-metadata, --upload-id or --write-id");
    if (extract->snapshot != NULL && by_records)
        return command_refuse(
            &extract_command,
            "cannot use --snapshot with --no-metadata, --upload-id or --write-id");
    if (main->is_recursive &&
        (extract->list || extract->upload_id != 0 || extract->write_sequence != 0))
        return command_refuse(&extract_command,
                              "cannot use --recursive with --list, --upload-id or --write-id");
    if (main->is_recursive && (main->output == NULL || strcmp(main->output, "-") == 0))
        return command_refuse(&extract_command,
                              "cannot use --recursive without a directory; give it with -o DIR");
    if (extract->list && main->output != NULL)
        command_warn("--output has no effect with --list, which prints to standard output");
    if (extract->list && extract->holes)
        command_warn("--holes has no effect with --list");
    if (extract->upload_id != 0 && extract->write_sequence != 0)
        command_warn("--write-id has no effect with --upload-id");
    if (extract->write_sequence == 0 && command_line_has(&main->line, "write-id"))
        command_warn("--write-id has no effect with a sequence number of 0");
    return OK;
}

/* The last operand of extract is BUCKET/KEY; with --list or --recursive, BUCKET[/PREFIX]. */
static enum err take_object(struct offline_main *main)
{
    const char *name = main->line.operands[--main->line.operand_count];
    const char *slash = strchr(name, '/');
    if ((main->extract.list || main->is_recursive) && slash != name && name[0] != '\0') {
        size_t bucket_bytes = strcspn(name, "/");
        main->extract.bucket = slice_of(name, bucket_bytes);
        main->extract.key = slice_of_text(slash == NULL ? "" : slash + 1);
        return OK;
    }
    if (slash == NULL || slash == name || slash[1] == '\0')
        return command_refuse_operand(&extract_command, name, "BUCKET/KEY as the last operand");
    main->extract.bucket = slice_of(name, (size_t)(slash - name));
    main->extract.key = slice_of_text(slash + 1);
    const char *last = strrchr(name, '/') + 1;
    if (main->output == NULL && (last[0] == '\0' || strcmp(last, "..") == 0))
        return command_refuse_operand(&extract_command, name,
                                      "a key that ends in a file name, or -o FILE");
    if (main->output == NULL)
        main->output = last;
    return OK;
}

static enum err take_directory(void *context, const char *text)
{
    struct offline_main *main = context;
    if (main->offline.directory_count == OFFLINE_DIRECTORIES_MAX)
        return ERR_LIMIT;
    main->directories[main->offline.directory_count++] = mem_format("%s", text);
    return OK;
}

/* What people mistype is told in their words, before anything is looked at. `why` is freed. */
static enum err refuse(const char *path, char *why)
{
    if (why == NULL)
        return OK;
    fprintf(stderr, "shale: cannot use %s: %s\n", path, why);
    mem_free(why);
    return ERR_INVALID;
}

static bool writes_file(const struct offline_main *main)
{
    return !main->extract.list && !main->is_recursive && strcmp(main->output, "-") != 0;
}

static enum err check_places(const struct offline_main *main)
{
    for (uint32_t i = 0; i < main->offline.directory_count; i++)
        TRY(refuse(main->directories[i], places_examine_drive(main->directories[i], R_OK)));
    TRY(refuse("the directory for temporary files (--tmp)",
               places_examine_folder(main->temporary)));
    if (!main->is_extract || !writes_file(main))
        return OK;
    const char *slash = strrchr(main->output, '/');
    AUTO_STRING folder = slash == NULL
                             ? mem_format(".")
                             : mem_format("%.*s", (int)(slash - main->output + 1), main->output);
    return refuse(main->output, places_examine_folder(folder));
}

static enum err check(struct offline_main *main)
{
    const struct command_line *line = &main->line;
    if (main->is_extract) {
        TRY(check_extract_flags(main));
        TRY(take_object(main));
    }
    TRY(kms_flags_check(&main->kms, line->command));
    main->extract.kms = main->fsck.kms = main->kms;
    static_assert(OFFLINE_DIRECTORIES_MAX == 512, "the message names the limit");
    for (uint32_t i = 0; i < line->operand_count; i++) {
        if (expand_ranges(line->operands[i], OFFLINE_DIRECTORIES_MAX, take_directory, main) != OK)
            return command_refuse_operand(
                line->command, line->operands[i],
                "a directory or a range such as /mnt/d{1...6}, and at most 512 directories");
    }
    data_directories_find_drives(main->directories, main->offline.directory_count,
                                 DRIVES_BY_CONTENT);
    main->offline.directories = (const char *const *)main->directories;
    main->offline.memory_bytes = main->memory_mib << 20;
    if (main->temporary[0] == '\0')
        main->temporary = "/tmp";
    return check_places(main);
}

/* --- terminal and files --- */

static void clear_progress(struct offline_main *main)
{
    if (main->has_status_line)
        fputs("\r\033[K", stderr);
    main->has_status_line = false;
}

static void print(void *context, struct slice text)
{
    struct offline_main *main = context;
    clear_progress(main);
    if (fwrite(text.data, 1, text.bytes, stdout) < text.bytes && main->worker != NULL)
        io_cancel(main->io, main->worker); /* nobody reads on */
}

static void complain(void *context, struct slice text)
{
    clear_progress(context);
    fprintf(stderr, "shale: %.*s", SLICE_PRINT(text));
}

/* A recursive run may take days, so it also logs its progress where there is no terminal. */
static bool is_progress_due(struct offline_main *main)
{
    uint64_t now_ns = io_now_ns(main->io);
    uint64_t pause_ns = main->terminal ? IO_NS_PER_S / 5 : LOGGED_PROGRESS_S * IO_NS_PER_S;
    if ((!main->terminal && !main->is_recursive) ||
        (main->shown_ns != 0 && now_ns < main->shown_ns + pause_ns))
        return false;
    main->shown_ns = now_ns;
    return true;
}

/* Takes `text`. */
static void show_progress(struct offline_main *main, char *text)
{
    main->has_status_line = main->terminal;
    fprintf(stderr, main->terminal ? "\r%s\033[K" : "shale: %s\n", text);
    mem_free(text);
}

static void progress(void *context, uint64_t done_bytes, uint64_t total_bytes)
{
    if (is_progress_due(context))
        show_progress(context, mem_format("read %.1f of %.1f GiB", (double)done_bytes / (1 << 30),
                                          (double)total_bytes / (1 << 30)));
}

static void show_copied(void *context, uint64_t count, uint64_t bytes)
{
    if (is_progress_due(context))
        show_progress(context, mem_format("extracting: %" PRIu64 " objects and %.1f GiB done",
                                          count, (double)bytes / (1 << 30)));
}

static enum err write_bytes(struct io *io, void *context, struct buf *buf, size_t offset,
                            size_t bytes)
{
    struct offline_main *main = context;
    while (bytes > 0) {
        size_t count = bytes < IO_TRANSFER_BYTES_MAX ? bytes : IO_TRANSFER_BYTES_MAX;
        struct io_part part = {.buf = buf, .offset = offset, .bytes = count};
        if (main->file != NULL)
            TRY(io_write(io, main->file, &part, 1, main->file_offset, 0));
        else if (fwrite(buf->data + offset, 1, count, stdout) < count)
            return FAIL(ERR_IO, "cannot write to standard output");
        main->file_offset += count;
        offset += count;
        bytes -= count;
    }
    return OK;
}

static enum err open_output(struct io *io, struct offline_main *main)
{
    if (!writes_file(main))
        return OK;
    /* The rename would replace a device, FIFO or link instead of writing to it. */
    struct stat status;
    if (lstat(main->output, &status) == 0 && !S_ISREG(status.st_mode)) {
        fprintf(stderr,
                "shale: cannot write to %s: it is not a regular file; name a file, or use `-o -` "
                "and redirect the output\n",
                main->output);
        return ERR_EXISTS;
    }
    main->output_new = mem_format("%s.partial", main->output);
    enum err err =
        io_open(io, main->output_new, FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE, &main->file);
    if (err != OK)
        fprintf(stderr, "shale: cannot create %s: %s\n", main->output_new, err_text(err));
    return err;
}

/* Under its name only if everything that was found has been written. */
static void close_output(struct io *io, struct offline_main *main)
{
    if (main->file == NULL) {
        if (fflush(stdout) != 0)
            main->status = OFFLINE_REFUSED;
        return;
    }
    bool keep = main->status == OFFLINE_WHOLE || main->status == OFFLINE_UNVERIFIED ||
                (main->status == OFFLINE_LOST && main->extract.holes && main->file_offset > 0);
    enum err err = keep ? io_sync(io, main->file) : OK;
    file_close(TAKE(main->file));
    if (err == OK)
        err =
            keep ? io_rename(io, main->output_new, main->output) : io_unlink(io, main->output_new);
    if (err == OK)
        return;
    fprintf(stderr, "shale: %s: %s\n", main->output, err_text(err));
    main->status = OFFLINE_REFUSED;
}

/* --- the fibers --- */

static void work_fiber(struct io *io, void *argument)
{
    struct offline_main *main = argument;
    main->worker = io_self(io);
    main->offline.directory_count =
        vacant_drop(io, main->directories, main->offline.directory_count);
    if (main->offline.directory_count == 0) {
        main->status = OFFLINE_REFUSED;
    } else if (main->is_extract) {
        main->extract.offline = main->offline;
        main->extract.write = write_bytes;
        main->extract.directory = main->is_recursive ? main->output : NULL;
        main->extract.copied = show_copied;
        main->status = (int)extract_run(io, &main->extract);
    } else {
        main->fsck.offline = main->offline;
        main->status = (int)fsck_run(io, &main->fsck);
    }
    main->worker = NULL;
    main->done = true;
    poller_wake(io, main->poller);
}

/* The copy of the metadata must not stay behind: it holds secrets. */
static void make_scratch(struct io *io, struct offline_main *main)
{
    uint8_t random[8];
    char hex[2 * sizeof random + 1];
    io_random(io, random, sizeof random);
    text_hex(slice_of(random, sizeof random), hex);
    main->scratch = mem_format("%s/shale-%s", main->temporary, hex);
    main->offline.scratch = main->scratch;
}

static void run(struct io *io, struct offline_main *main)
{
    struct fiber_group group;
    fiber_group_init(&group);
    enum err err = io_make_directory(io, main->scratch);
    if (err != OK) {
        fprintf(stderr, "shale: cannot create %s: %s; choose another directory with --tmp DIR\n",
                main->scratch, err_text(err));
        return;
    }
    if (fiber_group_spawn(io, &group, work_fiber, main) != OK)
        return;
    while (!main->done) {
        err = poller_wait(io, main->poller, io_now_ns(io) + 3600 * IO_NS_PER_S);
        struct signalfd_siginfo taken;
        if (err == OK && !main->done && read(main->signal_fd, &taken, sizeof taken) > 0 &&
            main->worker != NULL)
            io_cancel(io, main->worker);
    }
    fiber_group_wait(io, &group);
    clear_progress(main);
    err = io_remove_tree(io, main->scratch);
    if (err != OK)
        fprintf(stderr, "shale: cannot remove %s: %s\n", main->scratch, err_text(err));
}

static void main_fiber(struct io *io, void *argument)
{
    struct offline_main *main = argument;
    main->io = io;
    make_scratch(io, main);
    if (main->is_extract && open_output(io, main) != OK)
        return;
    if (poller_new(io, main->signal_fd, &main->poller) == OK) {
        run(io, main);
        poller_free(io, main->poller);
    }
    if (main->is_extract)
        close_output(io, main);
}

/* Each drive's index keeps some files open. */
static void raise_file_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit); /* an open that fails is reported */
}

static void run_all(struct offline_main *main)
{
    struct runtime *runtime = NULL;
    struct runtime_options options = {.reactor_count = 1};
    raise_file_limit();
    main->offline.kv = kv_provider_rocks();
    main->offline.indexes = kv_provider_rocks_new_read_only(INDEX_CACHE_BYTES);
    main->offline.print = print;
    main->offline.complain = complain;
    main->offline.progress = progress;
    main->offline.context = main;
    main->terminal = isatty(STDERR_FILENO) == 1;
    log_set_level(LOG_ERROR);
    sigemptyset(&main->signals);
    sigaddset(&main->signals, SIGTERM);
    sigaddset(&main->signals, SIGINT);
    struct sigaction hangup = {0};
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) /* nohup */
        sigaddset(&main->signals, SIGHUP);
    signal(SIGPIPE, SIG_IGN); /* the copy of the metadata would stay behind */
    pthread_sigmask(SIG_BLOCK, &main->signals, NULL);
    main->signal_fd = signalfd(-1, &main->signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (main->signal_fd >= 0 && runtime_new(&options, &runtime) == OK) {
        runtime_run(runtime, main_fiber, main);
        runtime_free(runtime);
    } else {
        fprintf(stderr,
                "shale: cannot start: out of threads, memory or file descriptors; check ulimit\n");
    }
    if (main->signal_fd >= 0)
        close(main->signal_fd);
    kv_provider_rocks_free(main->offline.indexes);
    mem_free(main->output_new);
    mem_free(main->scratch);
}

/* --- the commands --- */

static int run_command(const struct command *command, int argc, char **argv)
{
    struct offline_main *main = mem_new(struct offline_main);
    main->is_extract = command == &extract_command;
    main->status = OFFLINE_REFUSED;
    if (!command_parse(command, argc, argv, main, &main->line))
        main->status = main->line.status;
    else if (check(main) == OK)
        run_all(main);
    int status = main->status;
    for (uint32_t i = 0; i < main->offline.directory_count; i++)
        mem_free(main->directories[i]);
    kms_secret_deinit(&main->customer_key);
    mem_free(main);
    return status;
}

static int fsck_main(int argc, char **argv)
{
    return run_command(&fsck_command, argc, argv);
}

static int extract_main(int argc, char **argv)
{
    return run_command(&extract_command, argc, argv);
}

#define FIELD(member) FLAG_FIELD(struct offline_main, member)
#define MEMORY_FLAG                                                                                \
    .name = "memory", .value = "MIB", FIELD(memory_mib), .min = 1, .max = 1 << 20,                 \
    .default_value = "1024",                                                                       \
    .help = "Memory for the shard table, in MiB. Each shard takes 56 bytes."
#define TMP_FLAG                                                                                   \
    .name = "tmp", .value = "DIR", FIELD(temporary), .takes_empty = true, .variable = "TMPDIR",    \
    .default_value = "/tmp", .help = "Directory with room for a temporary copy of the metadata."

static const struct flag fsck_flags[] = {
    {.name = "assume-lost",
     FIELD(offline.assume_lost),
     .help =
         "Treat all drives that are not given as destroyed, to show what their loss would cost."},
    {.name = "json", FIELD(fsck.json), .help = "Print one JSON object per line."},
    {.name = "all",
     FIELD(fsck.all),
     .help = "Report every damaged location and block, not only the first 1000 of each kind."},
    {.name = "no-decode",
     FIELD(fsck.no_decode),
     .help = "Skip the second pass, which reads blocks with more than one data shard to verify "
             "their hash."},
    {.name = "no-metadata",
     FIELD(offline.no_metadata),
     .help = "Ignore the metadata and check only the shard records."},
    {MEMORY_FLAG},
    {TMP_FLAG},
    {.heading = "Encrypted objects"},
    KMS_FLAGS(struct offline_main),
    {.heading = "Environment"},
    KMS_VARIABLES(struct offline_main),
    {0},
};

static const struct exit_status fsck_statuses[] = {
    {OFFLINE_WHOLE, "No damage was found on these drives."},
    {OFFLINE_DAMAGED, "Damage was found, but no data is known to be lost."},
    {OFFLINE_LOST, "Data is lost."},
    {OFFLINE_REFUSED, "The check could not run, or usage error."},
    {0},
};

const struct command fsck_command = {
    .name = "shale fsck",
    .summary = "check the drives of stopped hosts",
    .operands = "DIR...",
    .description = "Check the drives of one stopped host, or of several or all stopped hosts of a "
                   "cluster. Nothing is written to the drives.\n"
                   "The check verifies the checksums of every record, decodes erasure-coded "
                   "blocks, looks for every shard that the metadata places on these drives, and "
                   "compares each drive's index with its records. "
                   "Shards on other hosts are reported as not checked. Give all drives of each "
                   "host: shards on omitted drives count as missing.\n"
                   "Objects whose master key is in a file or in Vault are reported as unknown "
                   "unless that key is given.",
    .flags = fsck_flags,
    .statuses = fsck_statuses,
    .usage_status = OFFLINE_REFUSED,
    .main = fsck_main,
};

static const struct flag extract_flags[] = {
    {.name = "output",
     .letter = 'o',
     .value = "PATH",
     FIELD(output),
     .default_text = "the last component of the key",
     .help = "Write the object to this file; `-` is standard output. With --recursive, the "
             "directory to fill."},
    {.name = "recursive",
     .letter = 'r',
     FIELD(is_recursive),
     .help = "Extract all objects of BUCKET or BUCKET/PREFIX. Repeating the command continues an "
             "interrupted run."},
    {.name = "list",
     FIELD(extract.list),
     .help = "Extract nothing. List what is stored for BUCKET/KEY, or the keys in BUCKET or "
             "BUCKET/PREFIX with their sizes and times."},
    {.name = "snapshot",
     .value = "NAME",
     FIELD(extract.snapshot),
     .help = "Read or list this snapshot of the bucket instead of its current objects."},
    {.name = "holes",
     FIELD(extract.holes),
     .help = "Write zeros in place of unreadable bytes. The exit status is then 2."},
    {.name = "metadata",
     .value = "DIR",
     FIELD(offline.metadata),
     .help = "Read this metadata replica, such as `DRIVE/meta.superseded-ID`."},
    {.name = "no-metadata",
     FIELD(offline.no_metadata),
     .help = "Ignore the metadata and locate the blocks from their shard records."},
    {.name = "upload-id",
     .value = "N",
     FIELD(extract.upload_id),
     .min = 1,
     .max = UINT64_MAX,
     .help = "Extract this multipart upload from the shard records."},
    {.name = "write-id",
     .value = "VOLUME-SEQUENCE",
     .set = set_write_id,
     .help = "Extract this write from the shard records."},
    {MEMORY_FLAG},
    {TMP_FLAG},
    {.heading = "Encrypted objects"},
    KMS_FLAGS(struct offline_main),
    {.name = "sse-c-key-file",
     .value = "FILE",
     .set = set_customer_key,
     .help = "The key of an SSE-C object: 32 bytes, raw or in Base64 or hexadecimal."},
    {.name = "ciphertext",
     FIELD(extract.ciphertext),
     .help = "Write an encrypted object as it is stored, without decrypting it."},
    {.heading = "Environment"},
    KMS_VARIABLES(struct offline_main),
    {0},
};

static const struct exit_status extract_statuses[] = {
    {OFFLINE_WHOLE, "Every object was written, and is verified to be complete and current."},
    {OFFLINE_UNVERIFIED, "Output was written, but may be incomplete or outdated, because the "
                         "metadata is missing or may be out of date."},
    {OFFLINE_LOST, "All or part of an object is lost."},
    {OFFLINE_REFUSED,
     "More drives or a key are needed, the command could not run, or usage error."},
    {0},
};

const struct command extract_command = {
    .name = "shale extract",
    .summary = "read objects from the drives of stopped hosts",
    .operands = "DIR... BUCKET/KEY",
    .description =
        "Read objects from the drives of stopped hosts and verify them. Nothing is written to the "
        "drives. With --list or --recursive, the last operand can also be BUCKET or "
        "BUCKET/PREFIX.\n"
        "If an object needs shards from other hosts of the cluster, those hosts are named; add "
        "their drives. If the metadata is unreadable, the blocks are located from their shard "
        "records, and the output is unverified.",
    .flags = extract_flags,
    .statuses = extract_statuses,
    .usage_status = OFFLINE_REFUSED,
    .main = extract_main,
};
