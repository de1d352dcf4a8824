/* shale admin report: one ZIP archive with the responses of an allow-list of routes. A report is
 * wanted when something is broken, so a part that fails is noted and the rest is still written. */

#include "admin_handlers.h"
#include "base/array.h"
#include "base/mem.h"
#include "s3/json_fields.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <time.h>
#include <unistd.h>
#include <zip.h>

enum { PART_TIMEOUT_S = 8, NOTES_BYTES_MAX = 1 << 20 };

enum part_kind {
    PART_TEXT,
    PART_JSON,
    PART_FIGURES, /* JSON whose strings can be URLs, object keys or the words of another server */
};

static const struct report_part {
    const char *name, *target;
    enum part_kind kind;
} PARTS[] = {
    {"ready.txt", "/health/ready", PART_TEXT},
    {"metrics.txt", "/metrics", PART_TEXT},
    {"problems.json", "/problems", PART_JSON},
    {"cluster.json", "/cluster", PART_JSON},
    {"drives.json", "/drives", PART_JSON},
    {"versions.json", "/hosts/versions", PART_JSON},
    {"removals.json", "/hosts/removals", PART_JSON},
    {"stops.json", "/hosts/stops", PART_JSON},
    {"upgrade.json", "/upgrade", PART_JSON},
    {"tasks.json", "/tasks", PART_JSON},
    {"scrub.json", "/scrub", PART_JSON},
    {"classes.json", "/classes", PART_JSON},
    {"rebalance.json", "/rebalance?cached=true", PART_JSON},
    {"recovery.json", "/recovery", PART_JSON},
    {"traffic.json", "/traffic/history", PART_JSON},
    {"top.json", "/top?period=hour", PART_JSON},
    {"ranges.json", "/ranges", PART_FIGURES},
    {"usage.json", "/buckets/usage", PART_FIGURES},
    {"kms.json", "/kms", PART_FIGURES},
    {"backup.json", "/backup", PART_FIGURES},
    {"targets.json", "/targets", PART_FIGURES},
    {"replication.json", "/replication", PART_FIGURES},
    {"site.json", "/site", PART_FIGURES},
};

struct report {
    struct admin_run *run;
    zip_t *zip;
    struct bytes missing; /* a line for each part */
    json_t *responses;    /* of the kind PART_JSON, by their names without the suffix */
    bool has_failed;      /* to add a file */
};

static void add_file(struct report *report, const char *name, struct slice content)
{
    AUTO_STRING path = mem_format("shale-report/%s", name);
    zip_source_t *source = zip_source_buffer(report->zip, slice_to_text(content), content.bytes, 1);
    if (source != NULL && zip_file_add(report->zip, path, source, 0) >= 0)
        return;
    zip_source_free(source);
    report->has_failed = true;
}

static void add_json(struct report *report, const char *name, const json_t *value)
{
    AUTO_STRING text = json_dumps(value, JSON_INDENT(1) | JSON_ENSURE_ASCII);
    add_file(report, name, slice_of_text(text));
}

/* NOLINTNEXTLINE(misc-no-recursion): Jansson's parser bounds the depth */
static void omit_strings(json_t *value, const char *field)
{
    static const char *const allowed[] = {"id", "name", "bucket", "state", "role", "type", "host"};
    const char *name = NULL;
    json_t *member = NULL;
    json_object_foreach(value, name, member) omit_strings(member, name);
    for (size_t i = 0; i < json_array_size(value); i++)
        omit_strings(json_array_get(value, i), field);
    for (size_t i = 0; i < COUNT_OF(allowed); i++)
        if (strcmp(field, allowed[i]) == 0)
            return;
    if (json_string_length(value) > 0)
        (void)json_string_set(value, "(omitted)"); /* fails for other types only */
}

/* The server's message is left out, because it is not on the allow-list. */
static void note_missing(struct report *report, const char *name, unsigned status)
{
    const char *cause = status == 0                      ? "no response"
                        : status == 401 || status == 403 ? "access denied"
                        : status == 404                  ? "not found"
                                                         : "unavailable";
    bytes_append_format(&report->missing, "%s: %s\n", name, cause);
    fprintf(stderr, "shale: the report lacks %s: %s\n", name, cause);
}

static json_t *fetch_json(struct report *report, const char *name, const char *target)
{
    unsigned status = 0;
    json_t *value = admin_try_get(report->run, target, &status);
    if (value == NULL)
        note_missing(report, name, status);
    return value;
}

static void add_part(struct report *report, const struct report_part *part)
{
    if (part->kind == PART_TEXT) {
        AUTO_VALUE(bytes) text = {.max = ADMIN_ANSWER_BYTES_MAX};
        struct http_result result = {0};
        enum err err = admin_call(report->run, "GET", part->target, &text, &result);
        if (err == OK && (result.status == 200 || result.status == 503)) /* "not ready", and why */
            add_file(report, part->name, bytes_slice(&text));
        else
            note_missing(report, part->name, result.status);
        return;
    }
    json_auto_t *value = fetch_json(report, part->name, part->target);
    if (part->kind == PART_FIGURES)
        omit_strings(value, "");
    if (value != NULL)
        add_json(report, part->name, value);
    if (value != NULL && part->kind == PART_JSON)
        (void)json_object_setn(report->responses, part->name, strcspn(part->name, "."), value);
}

/* The output of a command. It is made from parts of the report, so it reveals nothing else. */
static void add_output(struct report *report, const char *name, admin_show_fn *show,
                       const json_t *response)
{
    AUTO_STRING text = NULL;
    size_t bytes = 0;
    FILE *out = response != NULL ? open_memstream(&text, &bytes) : NULL;
    if (out == NULL)
        return;
    (void)show(response, out); /* the text has the verdict */
    if (report->missing.bytes > 0)
        fprintf(out, "\nThis report is incomplete. It lacks:\n%.*s",
                SLICE_PRINT(bytes_slice(&report->missing)));
    if (fclose(out) == 0)
        add_file(report, name, slice_of(text, bytes));
}

static void add_outputs(struct report *report)
{
    const json_t *cluster = json_object_get(report->responses, "cluster");
    const json_t *drives = json_object_get(report->responses, "drives");
    if (cluster != NULL && drives != NULL)
        add_output(report, "status.txt", admin_show_status, report->responses);
    else
        add_output(report, "status.txt", admin_show_problems,
                   json_object_get(report->responses, "problems"));
    if (cluster != NULL)
        admin_add_versions(report->run, json_object_get(cluster, "hosts"));
    add_output(report, "hosts.txt", admin_show_hosts, cluster);
    add_output(report, "drives.txt", admin_show_drives, drives);
}

static void add_host(struct report *report, const json_t *host)
{
    static const char *const names[] = {"settings", "metrics", "log"};
    AUTO_STRING folder =
        mem_format("hosts/%.64s-%.16s", text_of(host, "name"), text_of(host, "id"));
    for (char *c = folder + strlen("hosts/"); *c != '\0'; c++) {
        if (!isalnum((unsigned char)*c) && *c != '.')
            *c = '-';
    }
    AUTO_STRING url = ADMIN_URL("/report", "host", text_of(host, "id"));
    json_auto_t *parts = fetch_json(report, folder, url);
    if (parts == NULL) { /* probably the sick host, so the reader will look here first */
        AUTO_STRING name = mem_format("%s/missing.txt", folder);
        add_file(report, name,
                 SLICE_LITERAL("The settings, metrics and log of this host could not be read. Run "
                               "`shale admin report` on the host itself.\n"));
    }
    for (size_t i = 0; parts != NULL && i < COUNT_OF(names); i++) {
        AUTO_STRING name = mem_format("%s/%s.txt", folder, names[i]);
        add_file(report, name, slice_of_text(text_of(parts, names[i])));
    }
}

static void add_all(struct report *report)
{
    json_auto_t *index = fetch_json(report, "hosts", "/report");
    const json_t *hosts = json_object_get(index, "hosts");
    if (json_array_size(json_object_get(index, "missing")) > 0)
        note_missing(report, "any separate gateways", 503);
    for (size_t i = 0; i < json_array_size(hosts); i++)
        add_host(report, json_array_get(hosts, i));
    for (size_t i = 0; i < COUNT_OF(PARTS); i++)
        add_part(report, &PARTS[i]);
    add_outputs(report);
    if (report->missing.bytes > 0)
        add_file(report, "missing.txt", bytes_slice(&report->missing));
}

static int complain(const char *path, const char *cause)
{
    fprintf(stderr, "shale: cannot write %s: %s\n", path, cause);
    return ADMIN_CARE;
}

/* libzip replaces the empty file, and keeps its permissions. */
static int write_archive(struct admin_run *run, const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return complain(path, strerrordesc_np(errno));
    (void)close(fd); /* nothing was written */
    json_auto_t *responses = json_object();
    struct report report = {.responses = responses,
                            .run = run,
                            .zip = zip_open(path, ZIP_TRUNCATE, NULL),
                            .missing = {.max = NOTES_BYTES_MAX}};
    if (report.zip != NULL)
        add_all(&report);
    int status = report.missing.bytes > 0 ? ADMIN_CARE : 0;
    bytes_deinit(&report.missing);
    if (report.zip != NULL && !report.has_failed && zip_close(report.zip) == 0) {
        printf("Wrote %s. It names hosts, directories, buckets and users; read it before you share "
               "it.\n",
               path);
        return status;
    }
    status = complain(path, report.zip != NULL ? zip_strerror(report.zip) : "it cannot be opened");
    zip_discard(report.zip);
    (void)unlink(path); /* it is empty */
    return status;
}

int admin_run_report(struct admin_run *run)
{
    const char *suffix = run->word_count > 1 ? strrchr(run->words[1], '.') : ".zip";
    if (!slice_equal_nocase(slice_of_text(suffix), SLICE_LITERAL(".zip"))) { /* such as `list` */
        run->usage_error = "FILE must end in .zip";
        return ADMIN_USAGE;
    }
    char name[64] = "";
    time_t now = (time_t)(io_wall_ms(run->io) / 1000);
    struct tm parts;
    (void)strftime(name, sizeof name, "shale-report-%Y%m%dT%H%M%SZ.zip", gmtime_r(&now, &parts));
    run->call_timeout_s = PART_TIMEOUT_S;
    /* Only a server that is unreachable, or that rejects the credentials, gets no report. */
    unsigned status = 0;
    json_decref(admin_try_get(run, "/report", &status));
    json_auto_t *index = NULL;
    int failure = status == 200 || status == 404 || status == 503
                      ? 0
                      : admin_ask(run, "GET", "/report", &index);
    return failure != 0 ? failure : write_archive(run, run->word_count > 1 ? run->words[1] : name);
}
