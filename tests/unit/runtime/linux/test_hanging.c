/* Writes that hang in the kernel must not delay writes to another drive. */
#include "base/buf.h"
#include "base/mem.h"
#include "runtime/sync.h"
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "program.h"

/* io_uring's workers serialize writes by a 6-bit hash of the inode. With these counts, a healthy
 * file shares a hash with a hanging one in all but one of 10^14 runs. */
enum { HANGING_FILES = 16, HEALTHY_FILES = 128, PATIENCE_S = 30 };

struct trial {
    char *directory;
    unsigned file_flags;
    int faults; /* a userfaultfd that is never read */
    struct buf *stuck;
    unsigned hanging_count; /* writes in progress */
    unsigned healthy_count; /* writes that ended while those were */
};

static void write_new_file(struct io *io, const struct trial *trial, const char *drive,
                           unsigned number, struct buf *buf)
{
    AUTO_STRING path = mem_format("%s/%s/%u", trial->directory, drive, number);
    AUTO(file) file = NULL;
    struct io_part part = {.buf = buf, .bytes = BUF_ALIGN_BYTES};
    assert_int_equal(io_open(io, path, FILE_CREATE | FILE_WRITE | trial->file_flags, &file), OK);
    if (io_write(io, file, &part, 1, 0, 0) == OK)
        (void)io_punch(io, file, 0, BUF_ALIGN_BYTES); /* only its end matters */
}

static void write_and_hang(struct io *io, void *argument)
{
    struct trial *trial = argument;
    write_new_file(io, trial, "hanging", trial->hanging_count++, trial->stuck);
    trial->hanging_count--;
}

static void write_healthy_files(struct io *io, void *argument)
{
    struct trial *trial = argument;
    AUTO(buf) buf = buf_new(BUF_ALIGN_BYTES);
    memset(buf->data, 'a', buf->capacity);
    for (unsigned i = 0; i < HEALTHY_FILES; i++) {
        write_new_file(io, trial, "healthy", i, buf);
        trial->healthy_count += trial->hanging_count == HANGING_FILES;
    }
}

static void make_drive(struct io *io, const struct trial *trial, const char *drive)
{
    AUTO_STRING path = mem_format("%s/%s", trial->directory, drive);
    assert_int_equal(io_make_directory(io, path), OK);
    io_isolate(io, path);
}

static void write_to_both_drives(struct io *io, void *argument)
{
    struct trial *trial = argument;
    struct fiber_group writers;
    fiber_group_init(&writers);
    make_drive(io, trial, "hanging");
    make_drive(io, trial, "healthy");
    for (unsigned i = 0; i < HANGING_FILES; i++)
        assert_int_equal(fiber_group_spawn(io, &writers, write_and_hang, trial), OK);
    assert_int_equal(fiber_group_spawn(io, &writers, write_healthy_files, trial), OK);
    uint64_t until_ns = io_now_ns(io) + PATIENCE_S * IO_NS_PER_S;
    while (trial->healthy_count < HEALTHY_FILES && io_now_ns(io) < until_ns)
        assert_int_equal(io_sleep_ms(io, 5), OK);
    unsigned in_time = trial->healthy_count;
    assert_int_equal(close(trial->faults), 0);
    fiber_group_wait(io, &writers);
    trial->healthy_count = in_time;
    assert_int_equal(io_remove_tree(io, trial->directory), OK);
}

/* Whoever reads the page waits until the descriptor is closed. -1: not permitted here. */
static int trap_page(void *page)
{
    int fd = (int)syscall(SYS_userfaultfd, O_CLOEXEC);
    if (fd < 0)
        return -1;
    struct uffdio_api api = {.api = UFFD_API};
    struct uffdio_register range = {.range = {(uintptr_t)page, (size_t)getpagesize()},
                                    .mode = UFFDIO_REGISTER_MODE_MISSING};
    assert_int_equal(ioctl(fd, UFFDIO_API, &api), 0);
    assert_int_equal(ioctl(fd, UFFDIO_REGISTER, &range), 0);
    return fd;
}

static void check_writes(unsigned file_flags)
{
    size_t page_bytes = (size_t)getpagesize();
    void *page = mmap(NULL, page_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(page, MAP_FAILED);
    struct buf stuck = {.data = page, .capacity = page_bytes, .references = 1};
    /* On tmpfs every write may block, so the reactor itself never touches the page. */
    char directory[] = "/dev/shm/shale-test-hanging.XXXXXX";
    struct trial trial = {.directory = directory,
                          .file_flags = file_flags,
                          .faults = trap_page(page),
                          .stuck = &stuck};
    if (trial.faults < 0)
        skip(); /* it takes CAP_SYS_PTRACE */
    assert_non_null(mkdtemp(directory));
    run_program(1, write_to_both_drives, &trial);
    assert_int_equal(munmap(page, page_bytes), 0);
    assert_int_equal(trial.healthy_count, HEALTHY_FILES);
}

static void hanging_buffered_writes_delay_no_other_drive(void **state)
{
    (void)state;
    check_writes(0);
}

static void hanging_direct_writes_delay_no_other_drive(void **state)
{
    (void)state;
    check_writes(FILE_DIRECT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hanging_buffered_writes_delay_no_other_drive),
        cmocka_unit_test(hanging_direct_writes_delay_no_other_drive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
