/* See failure_log.h. */
#include "failure_log.h"

#include "base/log.h"
#include "runtime/io.h"

#include <assert.h>
#include <stdio.h>

enum { WINDOW_S = 10, WINDOW_LINES_MAX = 200 };

static bool is_of_server(enum s3_error error)
{
    return error != S3_OK && s3_error_status(error) >= 500 && s3_error_status(error) != 501;
}

struct failure_text failure_explain(const struct request_notes *notes, enum s3_error error)
{
    struct failure_text explained = {""};
    if (!is_of_server(error))
        return explained;
    const char *failure =
        notes->failure_code == (unsigned)error ? notes->failure.text : s3_error_message(error);
    bool adds_fault = strstr(failure, notes->fault.text) == NULL;
    (void)snprintf(explained.text, sizeof explained.text, "%s%s%s", failure,
                   adds_fault ? "; last fault: " : "",
                   adds_fault ? notes->fault.text : ""); /* it fits */
    return explained;
}

static void write_line(enum log_level level, const struct request_notes *notes, enum s3_error error)
{
    log_write(level, "request: %s code=%s", failure_explain(notes, error).text,
              s3_error_code(error));
}

/* A defect is logged at once: it may fail only a part of a request, or the work of a task. */
enum s3_error failure_raise(enum s3_error error, const char *what, enum err err)
{
    assert(is_of_server(error));
    bool is_defect = error == S3_INTERNAL_ERROR || error == S3_SERVICE_UNAVAILABLE;
    struct request_notes notes = request_notes_get();
    notes.failure_code = error;
    (void)snprintf(notes.failure.text, CAUSE_BYTES, "%.40s: %.210s", what,
                   cause_of(err).text); /* it fits */
    write_line(is_defect ? LOG_ERROR : LOG_DEBUG, &notes, error);
    request_note_failure(error, &notes.failure, is_defect);
    return error;
}

void failure_log_add(struct failure_log *log, uint64_t now_ns, const struct request_notes *notes,
                     enum s3_error error)
{
    if (!is_of_server(error) || (notes->is_logged && notes->failure_code == (unsigned)error))
        return;
    if (now_ns >= log->window_end_ns)
        *log = (struct failure_log){.window_end_ns = now_ns + WINDOW_S * IO_NS_PER_S};
    if (++log->count <= WINDOW_LINES_MAX)
        write_line(LOG_WARN, notes, error);
    else if (log->count == WINDOW_LINES_MAX + 1)
        log_warn("request: too many requests fail to log each; `shale admin trace --status 5xx` "
                 "shows them all");
}
