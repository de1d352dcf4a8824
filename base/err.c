/* Texts of errors, and the place where each is raised. */
#include "base/err.h"
#include "base/cause.h"
#include "base/log.h"
#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

const char *err_text(enum err err)
{
    switch (err) {
    case OK:
        return "ok";
#define X(name, number, text)                                                                      \
    case name:                                                                                     \
        return text;
        ERR_LIST(X)
#undef X
    }
    return "unknown error";
}

enum err err_of_errno(int number)
{
    switch (number) {
    case 0:
        return OK;
    case ENOENT:
        return ERR_NOT_FOUND;
    case EEXIST:
        return ERR_EXISTS;
    case ENOTEMPTY:
        return ERR_NOT_EMPTY;
    case ENOSPC:
    case EDQUOT:
        return ERR_NO_SPACE;
    case EFBIG:
    case EMLINK:
        return ERR_LIMIT;
    case EINVAL:
    case EISDIR:
    case ELOOP:
    case ENAMETOOLONG:
    case ENOTDIR:
    case ENXIO:
        return ERR_INVALID;
    case EOPNOTSUPP:
    case ENOSYS:
        return ERR_UNSUPPORTED;
    case EMFILE:
    case ENFILE:
    case ENOMEM:
    case ENOBUFS:
    case ENOLCK:
    case EAGAIN:
    case EBUSY:
    case EINTR:
    case ECANCELED: /* by io_uring when it gets no thread: the operation was never begun */
        return ERR_BUSY;
    default: /* EIO, EROFS, EACCES and what no file system should say */
        return ERR_IO;
    }
}

/* The last two components of a path: the folder tells client.c from client.c. */
static const char *short_path(const char *path)
{
    const char *last = path;
    const char *previous = path;
    for (const char *at = path; *at != '\0'; at++) {
        if (*at == '/') {
            previous = last;
            last = at + 1;
        }
    }
    return previous;
}

enum err err_raise(enum err err, const char *file, int line, const char *format, ...)
{
    assert(err != OK);
    cause_record(err, file, line, format);
    if (!log_enabled(LOG_DEBUG))
        return err;
    char cause[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments); /* a long cause may be cut */
    va_end(arguments);
    log_write(LOG_DEBUG, "%s: %s at=%s:%d", err_text(err), cause, short_path(file), line);
    return err;
}
