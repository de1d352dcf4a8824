/* See import_report.h. */
#include "import_report.h"

#include "base/log.h"
#include "drive_source.h"
#include "table.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

enum { TEXT_BYTES_MAX = 2048, LINES_BYTES = 8 << 20 };
#define SIZE(bytes) table_size(bytes, (char[TABLE_SIZE_BYTES]){0})

static void clear_line(void)
{
    if (isatty(STDERR_FILENO) == 1)
        fputs("\r\033[K", stderr);
}

static void print_findings(struct import_report *report)
{
    if (report->lines.bytes == 0)
        return;
    clear_line();
    if (!report->has_heading)
        puts("Not carried over:");
    report->has_heading = true;
    (void)fwrite(report->lines.data, 1, report->lines.bytes, stdout); /* checked at the end */
    bytes_clear(&report->lines);
}

/* Keys and the messages of other servers must not act on the terminal or start a line. */
static void append_printable(struct bytes *out, const char *text)
{
    for (const uint8_t *c = (const uint8_t *)text; *c != '\0'; c++) {
        if (*c < ' ' || *c == 0x7f)
            bytes_append_format(out, "\\x%02x", *c);
        else
            bytes_append_byte(out, *c);
    }
}

void import_report_note(struct import_report *report, enum finding kind, const char *subject,
                        const char *key, const char *format, ...)
{
    static const char *const labels[FINDING_KINDS] = {"failed ", "skipped", "differs", "public "};
    char text[TEXT_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments); /* can be cut */
    va_end(arguments);
    struct bytes *lines = &report->lines;
    report->findings[kind]++;
    lines->max = 2 * LINES_BYTES;
    bytes_append_format(lines, "  %s  ", labels[kind]);
    append_printable(lines, subject);
    if (key != NULL) {
        bytes_append_byte(lines, '/');
        append_printable(lines, key);
    }
    bytes_append_text(lines, ": ");
    append_printable(lines, text);
    bytes_append_byte(lines, '\n');
    if (report->channel == REPORT_LOG)
        log_warn("import: %.*s", (int)lines->bytes - 3, (const char *)lines->data + 2);
    if (report->channel != REPORT_TERMINAL)
        bytes_clear(lines);
    if (lines->bytes >= LINES_BYTES) /* the list is complete, and the memory bounded */
        print_findings(report);
}

void import_report_warn(struct import_report *report, const char *text)
{
    if (report->channel == REPORT_LOG)
        log_warn("import: %s", text);
    if (report->channel != REPORT_TERMINAL)
        return;
    report->lines.max = 2 * LINES_BYTES;
    bytes_append_text(&report->lines, "  warning  ");
    append_printable(&report->lines, text);
    bytes_append_byte(&report->lines, '\n');
}

uint64_t import_report_missing(const struct import_report *report)
{
    return report->findings[FINDING_FAILED] + report->findings[FINDING_SKIPPED];
}

static void log_progress(const struct import_report *report)
{
    if (report->channel == REPORT_ESTIMATE)
        log_info("import: measuring MinIO's data buckets=%" PRIu64 "/%" PRIu64 " versions=%" PRIu64,
                 report->buckets_done, report->buckets, report->copied + report->present);
    else
        log_info("import: copying buckets=%" PRIu64 "/%" PRIu64 " bytes=%" PRIu64 "/%" PRIu64
                 " versions_copied=%" PRIu64 " versions_present=%" PRIu64 " missing=%" PRIu64
                 " parity_alone=%" PRIu64 " unconfirmed=%" PRIu64,
                 report->buckets_done, report->buckets, report->sent_bytes, report->expected_bytes,
                 report->copied, report->present, import_report_missing(report),
                 report->parity_only, report->unconfirmed);
}

void import_report_show(const struct import_report *report, uint64_t elapsed_ns)
{
    if (report->channel != REPORT_TERMINAL) {
        log_progress(report);
        return;
    }
    uint64_t seconds = elapsed_ns / IO_NS_PER_S;
    clear_line();
    fprintf(stderr,
            "%" PRIu64 "/%" PRIu64 " buckets, %" PRIu64 " copied, %" PRIu64 " present, %" PRIu64
            " failed, %s at %s/s%s",
            report->buckets_done, report->buckets, report->copied, report->present,
            report->findings[FINDING_FAILED], SIZE(report->sent_bytes),
            SIZE(report->sent_bytes / (seconds > 0 ? seconds : 1)),
            isatty(STDERR_FILENO) == 1 ? "" : "\n");
}

static void print_totals(const struct import_report *report, bool dry_run)
{
    puts(dry_run ? "Dry run; nothing was changed. An import would do this:" : "Summary:");
    printf("  buckets:                         %" PRIu64 "\n", report->buckets_done);
    printf("  versions copied:                 %" PRIu64 " (%s)\n", report->copied,
           SIZE(report->bytes));
    printf("  versions already present:        %" PRIu64 "\n", report->present);
    printf("  versions updated:                %" PRIu64 "\n", report->updated);
    printf("  versions deleted:                %" PRIu64 "\n", report->deleted);
    printf("  versions read back:              %" PRIu64 "\n", report->verified);
    printf("  versions with parity alone:      %" PRIu64 "\n", report->parity_only);
    printf("  versions unconfirmed:            %" PRIu64 "\n", report->unconfirmed);
    printf("  bucket settings written:         %" PRIu64 "\n", report->settings);
    printf("  users, groups, policies, keys:   %" PRIu64 "\n", report->accounts);
}

static void print_drive_totals(const struct drive_source *drives)
{
    printf("  drives missing:                  %" PRIu32 " of %" PRIu32 "\n",
           drives->deployment.missing_count, drives->deployment.drive_count);
    printf("  blocks rebuilt from parity:      %" PRIu64 "\n", drives->rebuilt_count);
    printf("  remnants on stale drives:        %" PRIu64 "\n", drives->remnant_count);
}

static int flush(int status)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return status;
    fputs("shale: cannot write the report to standard output\n", stderr);
    return IMPORT_INCOMPLETE;
}

int import_report_finish(struct import_report *report, bool dry_run, bool final,
                         const struct service *source)
{
    uint64_t missing = import_report_missing(report);
    uint64_t different = report->findings[FINDING_DIFFERS] + report->findings[FINDING_PUBLIC];
    int status = missing > 0 ? IMPORT_INCOMPLETE : different > 0 ? IMPORT_DIFFERENT : 0;
    print_findings(report);
    bytes_deinit(&report->lines);
    if (report->channel != REPORT_TERMINAL) {
        if (report->channel == REPORT_LOG)
            log_progress(report);
        return status;
    }
    clear_line();
    print_totals(report, dry_run);
    if (drives_of(source) != NULL)
        print_drive_totals(drives_of(source));
    puts("Never preserved: version ids, owners, bucket creation dates, unfinished uploads, the "
         "checksums\nof multipart objects, and the ETags of SSE-KMS objects.");
    if (source->is_minio)
        puts("MinIO's version ids still resolve if Shale has MinIO's dialect of policies.");
    if (source->is_minio && drives_of(source) == NULL)
        puts("MinIO does not list the keys below an object, such as photo/thumb beside photo, so "
             "only an\nimport with --minio-drives finds them.");
    if (report->findings[FINDING_PUBLIC] > 0)
        puts("A public access block of the source's account cannot be read, and is not carried "
             "over. If it\nkept the items marked public private, set a block on their buckets.");
    if (!final && report->present > 0)
        puts("The tags, locks and ACLs of versions that were already present are compared only "
             "with --final.");
    if (missing > 0)
        printf("The import is incomplete: %" PRIu64 " failed, %" PRIu64 " skipped.\n",
               report->findings[FINDING_FAILED], report->findings[FINDING_SKIPPED]);
    else if (!dry_run)
        printf("All listed versions are at the destination%s.\n",
               different > 0 ? ", with the differences above" : "");
    return flush(status);
}
