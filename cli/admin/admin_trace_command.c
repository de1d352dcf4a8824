/* shale admin trace. */
#include "admin_handlers.h"

#include "base/mem.h"
#include "s3/json_fields.h"
#include "table.h"

#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

/* The server disconnects a reader that stalls. While the output blocks, as in a pager, the command
 * therefore goes on reading, and drops and counts lines itself. */
#define OUTPUT_WAIT_NS (250 * IO_NS_PER_MS) /* for each piece of the response */

struct printer {
    struct admin_run *run;
    uint64_t wait_until_ns;
    uint64_t dropped; /* and not yet reported */
    bool has_ended;
    int status;
};

static void print_field(const json_t *line, const char *before, const char *name)
{
    if (text_of(line, name)[0] == '\0')
        return;
    fputs(before, stdout);
    admin_print_text(stdout, text_of(line, name));
}

/* The client chooses the key, which therefore comes last. */
static void print_request(const json_t *line)
{
    char received[TABLE_SIZE_BYTES];
    char sent[TABLE_SIZE_BYTES];
    print_field(line, "", "time");
    print_field(line, "  ", "host");
    print_field(line, "  ", "source");
    print_field(line, "  ", "user");
    printf("  %" PRIu64, number_of(line, "status"));
    print_field(line, " ", "error");
    printf("  %.1f ms  in %s  out %s", (double)number_of(line, "duration_ns") / 1e6,
           table_size(number_of(line, "received_bytes"), received),
           table_size(number_of(line, "sent_bytes"), sent));
    if (number_of(line, "waited_ns") > 0)
        printf("  waited %.1f ms", (double)number_of(line, "waited_ns") / 1e6);
    print_field(line, " for ", "waited_for");
    print_field(line, "  cause: ", "cause");
    print_field(line, "  ", "protocol");
    print_field(line, ".", "operation");
    print_field(line, " ", "bucket");
    print_field(line, "/", "key");
    print_field(line, "?", "query");
    putchar('\n');
}

static bool has_type(const json_t *line, const char *type)
{
    return strcmp(text_of(line, "type"), type) == 0;
}

static void print_line(const struct printer *printer, const json_t *line)
{
    if (printer->run->json) {
        (void)json_dumpf(line, stdout, JSON_COMPACT | JSON_ENSURE_ASCII); /* see ferror */
        putchar('\n');
    } else if (has_type(line, "request")) {
        print_request(line);
    } else if (has_type(line, "start")) {
        uint64_t hosts = number_of(line, "hosts");
        printf("# tracing %" PRIu64 " host%s\n", hosts, hosts == 1 ? "" : "s");
    } else if (!has_type(line, "end")) {
        print_field(line, "# ", "host");
        print_field(line, ": ", "message");
        putchar('\n');
    }
    (void)fflush(stdout); /* see ferror */
}

static void report_dropped(struct printer *printer)
{
    if (printer->dropped == 0)
        return;
    json_auto_t *line = json_pack(
        "{s:s, s:s, s:I, s:o}", "type", "dropped", "host", "output", "count",
        (json_int_t)printer->dropped, "message",
        json_sprintf("%" PRIu64 " lines dropped: they were not read in time", printer->dropped));
    print_line(printer, line);
    printer->dropped = 0;
}

static bool await_output(const struct printer *printer)
{
    uint64_t now_ns = io_now_ns(printer->run->io);
    uint64_t wait_ns = printer->wait_until_ns > now_ns ? printer->wait_until_ns - now_ns : 0;
    struct pollfd output = {.fd = STDOUT_FILENO, .events = POLLOUT};
    return poll(&output, 1, (int)(wait_ns / IO_NS_PER_MS)) != 0;
}

/* NULL: a heartbeat. */
static void take_line(struct printer *printer, const json_t *line)
{
    uint64_t requests = has_type(line, "request") ? 1 : number_of(line, "count");
    if ((line == NULL || requests > 0) && !await_output(printer)) {
        printer->dropped += requests;
        return;
    }
    report_dropped(printer);
    if (line != NULL)
        print_line(printer, line);
    printer->has_ended |= has_type(line, "end");
    if (has_type(line, "end") && text_of(line, "message")[0] != '\0') {
        fputs("shale: ", stderr);
        admin_print_text(stderr, text_of(line, "message"));
        fputc('\n', stderr);
        printer->status = ADMIN_CARE;
    }
}

static enum err take_lines(void *context, struct bytes *body)
{
    struct printer *printer = context;
    struct slice rest = bytes_slice(body);
    printer->wait_until_ns = io_now_ns(printer->run->io) + OUTPUT_WAIT_NS;
    while (slice_find(rest, '\n') < rest.bytes) {
        struct slice text = slice_take_field(&rest, '\n');
        json_auto_t *line = json_loadb((const char *)text.data, text.bytes, 0, NULL);
        if (line == NULL && text.bytes > 0)
            return FAIL(ERR_CORRUPT, "a line of the trace is not JSON");
        take_line(printer, line);
    }
    bytes_consume(body, body->bytes - rest.bytes);
    return ferror(stdout) != 0 ? ERR_CLOSED : OK;
}

int admin_run_trace(struct admin_run *run)
{
    struct printer printer = {.run = run};
    AUTO_STRING seconds = run->timeout_s > 0 ? mem_format("%" PRIu32, run->timeout_s) : NULL;
    AUTO_STRING url =
        ADMIN_URL("/trace", "bucket", run->trace.bucket, "user", run->trace.user, "status",
                  run->trace.status, "min_duration", run->trace.min_duration, "seconds", seconds);
    int status = admin_stream(run, url, &(struct http_download){take_lines, &printer});
    report_dropped(&printer);
    if (ferror(stdout) != 0)
        return ADMIN_CARE;
    if (status != 0 || printer.has_ended)
        return status != 0 ? status : printer.status;
    fprintf(stderr, "shale: cannot continue the trace: the connection to %s was lost\n",
            run->address);
    return ADMIN_UNREACHED;
}
