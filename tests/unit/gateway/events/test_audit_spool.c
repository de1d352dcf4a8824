/* What an audit spool reports as written survives a power cut. test_audit_queue.py has the rest. */
#include "audit_spool.h"
#include "base/log_queue.h"
#include "base/mem.h"

#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static atomic_uint renames, durable_renames;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names */
int __real_renameat(int from_fd, const char *from, int to_fd, const char *to);
int __real_fsync(int fd);

int __wrap_renameat(int from_fd, const char *from, int to_fd, const char *to)
{
    renames++;
    return __real_renameat(from_fd, from, to_fd, to);
}

int __wrap_fsync(int fd)
{
    durable_renames = renames;
    return __real_fsync(fd);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static void the_name_of_a_written_file_is_durable(void **)
{
    const char *parent = getenv("TMPDIR");
    AUTO_STRING path = mem_format("%s/shale-spool-XXXXXX", parent == NULL ? "/tmp" : parent);
    assert_non_null(mkdtemp(path));
    struct audit_spool *spool = NULL;
    assert_int_equal(audit_spool_open(path, &spool), OK);
    assert_non_null(audit_spool_add_held(spool, SLICE_LITERAL("{}\n")));
    assert_int_equal(audit_spool_close(spool, log_queue_deadline_ms(60'000)), 0);
    assert_int_equal(renames, 1);
    assert_int_equal(durable_renames, 1);

    AUTO_STRING pattern = mem_format("%s/*.log", path);
    glob_t files;
    assert_int_equal(glob(pattern, 0, NULL, &files), 0);
    assert_int_equal(unlink(files.gl_pathv[0]), 0);
    globfree(&files);
    assert_int_equal(rmdir(path), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_name_of_a_written_file_is_durable)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
