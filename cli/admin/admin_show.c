/* See admin_show.h. */
#include "admin_show.h"

#include "admin_columns.h"
#include "admin_handlers.h"
#include "admin_show_health.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "s3/json_fields.h"

#include <inttypes.h>
#include <stdbool.h>
#include <string.h>

enum { UNCHECKED_BYTES_MAX = 4096 };
#define REATTACH                                                                                   \
    "if drives are missing, replaced or restored from copies, attach the originals "               \
    "(a replaced host needs a new address)"

void admin_print_text(FILE *out, const char *text)
{
    AUTO_STRING copy = mem_format("%s", text);
    table_blank_controls(copy);
    fputs(copy, out);
}

/* --- reading JSON; what is missing is nothing --- */

static bool has_text(const json_t *object, const char *name, const char *text)
{
    return strcmp(text_of(object, name), text) == 0;
}

static const char *plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

static bool is_set(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}

/* --- hosts and data --- */

static bool is_here(const json_t *host)
{
    return strcmp(text_of(host, "state"), "here") == 0;
}

/* Of a host that is no member of a cluster. */
static const char *address_of(const json_t *host)
{
    const char *address = text_of(host, "address");
    return address[0] != '\0' ? address : "this host";
}

/* NULL if the host has all roles. */
static const char *single_role_of(const json_t *host)
{
    const json_t *roles = json_object_get(host, "roles");
    return json_array_size(roles) == 1 ? json_string_value(json_array_get(roles, 0)) : NULL;
}

/* With `role` NULL, the hosts that have any single role. */
static size_t count_with_single_role(const json_t *hosts, const char *role)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const char *own = single_role_of(json_array_get(hosts, i));
        count += own != NULL && (role == NULL || strcmp(own, role) == 0);
    }
    return count;
}

static void cell_version(struct table *table, const json_t *version)
{
    table_add(table, "%s",
              json_string_length(version) > 0 ? json_string_value(version) : "unknown");
}

static void cell_duration(struct table *table, const json_t *seconds)
{
    char duration[TABLE_SIZE_BYTES];
    table_add(table, "%s", table_duration((uint64_t)json_integer_value(seconds), duration));
}

static void show_gateways(const json_t *gateways, FILE *out)
{
    static const struct column columns[] = {
        {"GATEWAY", "name", cell_text},
        {"UPTIME", "seconds", cell_duration},
        {"ID", "id", cell_text},
        {"VERSION", "version", cell_version},
        {0},
    };
    if (json_array_size(gateways) == 0)
        return;
    fputc('\n', out);
    columns_print(columns, gateways, out);
}

/* Returns whether a link is broken. */
static bool show_bad_links(const json_t *links, FILE *out)
{
    static const struct column columns[] = {
        {"LINK FROM", "a", cell_text},
        {"TO", "b", cell_text},
        {"FAULT", "state", cell_text},
        {"LIKELY AT", "blamed", cell_text},
        {0},
    };
    if (json_array_size(links) == 0)
        return false;
    fputc('\n', out);
    columns_print(columns, links, out);
    return any_row_has(links, "state", "down") || any_row_has(links, "state", "mtu");
}

int admin_show_hosts(const json_t *answer, FILE *out)
{
    bool shows_roles = count_with_single_role(json_object_get(answer, "hosts"), NULL) > 0;
    AUTO_VALUE(table) table = {.columns = 10 + shows_roles};
    size_t index = 0;
    json_t *host = NULL;
    int status = 0;
    static const char *const titles[] = {"HOST",  "STATE", "DURATION", "ROUND TRIP", "LEADER",
                                         "VOTER", "ZONE",  "RACK",     "VERSION",    "ERROR"};
    for (unsigned i = 0; i < sizeof titles / sizeof titles[0]; i++) {
        table_add(&table, "%s", titles[i]);
        if (i == 0 && shows_roles)
            table_add(&table, "ROLE");
    }
    json_array_foreach(json_object_get(answer, "hosts"), index, host)
    {
        char duration[TABLE_SIZE_BYTES];
        status = is_here(host) ? status : 1;
        table_add(&table, "%s", address_of(host));
        if (shows_roles)
            table_add(&table, "%s", single_role_of(host) != NULL ? single_role_of(host) : "all");
        const char *removal = text_of(host, "removal");
        table_add(&table, "%s%s%s", is_here(host) ? "online" : "offline",
                  removal[0] != '\0' ? ", " : "", removal);
        table_add(&table, "%s%s", is_set(host, "never_seen") ? "at least " : "",
                  table_duration(number_of(host, "seconds"), duration));
        if (is_here(host))
            table_add(&table, "%" PRIu64 " us", number_of(host, "round_trip_us"));
        else
            table_add(&table, "-");
        table_add(&table, "%s", is_set(host, "leads") ? "yes" : "");
        table_add(&table, "%s",
                  is_set(host, "votes")        ? "yes"
                  : is_set(host, "never_seen") ? "unknown"
                                               : "");
        table_add(&table, "%s", text_of(host, "zone"));
        table_add(&table, "%s", text_of(host, "rack"));
        cell_version(&table, json_object_get(host, "version"));
        table_add(&table, "%s", text_of(host, "trouble"));
    }
    table_print(&table, out);
    show_gateways(json_object_get(answer, "gateways"), out);
    return show_bad_links(json_object_get(json_object_get(answer, "network"), "links"), out)
               ? 1
               : status;
}

static const json_t *assessment_in(const json_t *answer, const char *subject)
{
    return json_object_get(json_object_get(answer, "redundancy"), subject);
}

static bool is_below_target(const json_t *assessment)
{
    return assessment != NULL && strcmp(text_of(assessment, "state"), "ok") != 0;
}

/* `is_stopped`: the rebalance is paused or blocked, so that no estimate holds. */
static int show_repair(const json_t *answer, bool is_stopped, FILE *out)
{
    const json_t *data = json_object_get(answer, "data");
    char duration[TABLE_SIZE_BYTES];
    uint64_t degraded = number_of(data, "degraded_blocks");
    uint64_t unreadable = number_of(data, "unreadable_blocks");
    uint64_t moving = number_of(data, "repairing_volumes");
    uint64_t seconds = number_of(data, "seconds_left");
    if (!json_is_object(data)) {
        fprintf(out, "unknown: the repair coordinator is unreachable\n");
        return 1;
    }
    if (degraded == 0 && moving == 0 && unreadable == 0) {
        bool below = is_below_target(assessment_in(answer, "data"));
        const json_t *tolerates = json_object_get(assessment_in(answer, "data"), "tolerates");
        if (below)
            fputs("no repair is running, but the data is not at its target\n", out);
        else if (tolerates != NULL && number_of(tolerates, "drives") == 0)
            fputs("no block is degraded, but the data has no redundancy\n", out);
        else
            fputs("all blocks are fully redundant\n", out);
        return below ? 1 : 0;
    }
    fprintf(out, "%" PRIu64 " block%s degraded", degraded, plural(degraded));
    if (moving > 0)
        fprintf(out, ", %" PRIu64 " placement group%s to move", moving, plural(moving));
    if (unreadable > 0)
        fprintf(out, "; %" PRIu64 " block%s unreadable: " REATTACH, unreadable, plural(unreadable));
    if (seconds > 0 && !is_stopped)
        fprintf(out, "; about %s remaining", table_duration(seconds, duration));
    fputc('\n', out);
    return 1;
}

int admin_show_repair(const json_t *answer, FILE *out)
{
    int status = show_repair(answer, false, out);
    /* Small objects exist only in the metadata, so a rebuild is not complete without it. */
    const json_t *metadata = assessment_in(answer, "metadata");
    if (!is_below_target(metadata))
        return status;
    fputs("metadata: ", out);
    return status | admin_show_assessment(metadata, out);
}

/* The lines "data", if wanted, and "meta". */
static int show_assessments(const json_t *answer, bool with_data, FILE *out)
{
    int status = 0;
    const json_t *tiers = assessment_in(answer, "tiers");
    if (with_data && tiers == NULL) {
        fprintf(out, "data    ");
        status = admin_show_assessment(assessment_in(answer, "data"), out);
    } else if (with_data) {
        fprintf(out, "data    ordinary tier: ");
        status = admin_show_assessment(json_object_get(tiers, "ordinary"), out);
        fprintf(out, "data    fast tier: ");
        status |= admin_show_assessment(json_object_get(tiers, "fast"), out);
    }
    fprintf(out, "meta    ");
    return status | admin_show_assessment(assessment_in(answer, "metadata"), out);
}

/* Without the metadata nothing else can be done, so its step comes first. */
static void show_next_steps(const json_t *answer, FILE *out)
{
    admin_show_next_step(assessment_in(answer, "metadata"), "next    ", out);
    admin_show_next_step(assessment_in(answer, "data"), "next    ", out);
}

static bool may_lack_metadata(const json_t *cluster)
{
    const char *state = text_of(assessment_in(cluster, "metadata"), "state");
    return strcmp(state, "unavailable") == 0 || strcmp(state, "unknown") == 0;
}

/* The data's step may be to wait, which does not help while nothing moves. An outage comes before
 * that: unblocking can mean accepting a recovery, which gives up data. */
static void show_rebalance_step(const json_t *cluster, const json_t *rebalance, FILE *out)
{
    if (strcmp(text_of(assessment_in(cluster, "data"), "state"), "below_target") != 0 ||
        may_lack_metadata(cluster))
        return;
    if (strcmp(text_of(rebalance, "state"), "paused") == 0)
        fputs("next    first resume the rebalance (shale admin rebalance resume)\n", out);
    else if (strcmp(text_of(rebalance, "state"), "blocked") == 0)
        fputs("next    first unblock the rebalance, as the line \"moves\" describes\n", out);
}

/* --- drives --- */

struct drives_sum {
    uint64_t count, ok, with_errors;
    uint64_t size_bytes;              /* of the file systems for data */
    uint64_t total_bytes, free_bytes; /* of those that have reported their use */
    bool lacks_size;
};

enum { DRIVE_COLUMNS = 10 };

static void add_count(struct table *table, const json_t *drive, const char *name)
{
    if (json_object_get(drive, name) != NULL)
        table_add(table, "%" PRIu64, number_of(drive, name));
    else
        table_add(table, "-");
}

static void add_latency(struct table *table, uint64_t microseconds)
{
    if (microseconds > 0)
        table_add(table, "%.2f ms", (double)microseconds / 1000);
    else
        table_add(table, "-");
}

static void add_drives(const json_t *list, const char *host, struct table *table,
                       struct drives_sum *sum)
{
    size_t index = 0;
    json_t *drive = NULL;
    json_array_foreach(list, index, drive)
    {
        char size[TABLE_SIZE_BYTES];
        uint64_t total = number_of(drive, "total_bytes");
        uint64_t left = number_of(drive, "free_bytes");
        uint64_t bytes = total > 0 ? total : number_of(drive, "size_bytes");
        const char *state = text_of(drive, "state");
        const char *directory = text_of(drive, "directory");
        sum->count++;
        sum->with_errors += number_of(drive, "unacknowledged_errors") > 0;
        sum->ok += strcmp(state, "ok") == 0 || strcmp(state, "draining") == 0;
        bool metadata_only = is_set(drive, "metadata_only");
        sum->lacks_size |= !metadata_only && bytes == 0;
        uint64_t sharers = number_of(drive, "sharers") > 0 ? number_of(drive, "sharers") : 1;
        sum->size_bytes += metadata_only ? 0 : bytes / sharers;
        sum->total_bytes += metadata_only ? 0 : total / sharers;
        sum->free_bytes += metadata_only ? 0 : left / sharers;
        table_add(table, "%s", host != NULL ? host : text_of(drive, "host"));
        table_add(table, "%s", directory[0] != '\0' ? directory : "-");
        table_add(
            table, "%s%s%s%s%s%s%s%s", is_set(drive, "unreachable") ? "unreachable" : state,
            is_set(drive, "fast") ? ", fast" : "",
            number_of(drive, "unacknowledged_errors") > 0 ? ", new errors" : "",
            is_set(drive, "slow") ? ", slow" : "", is_set(drive, "saturated") ? ", saturated" : "",
            metadata_only ? ", metadata only" : "", is_set(drive, "removable") ? ", removable" : "",
            is_set(drive, "index_copied") ? ", index copied" : "");
        table_add(table, "%s", bytes > 0 ? table_size(bytes, size) : "-");
        if (total > 0)
            table_add(table, "%.0f %%", 100 - 100 * (double)left / (double)total);
        else
            table_add(table, "-");
        add_count(table, drive, "damaged_shards");
        add_count(table, drive, "io_errors");
        add_latency(table, number_of(drive, "read_microseconds"));
        add_latency(table, number_of(drive, "flush_microseconds"));
        table_add(table, "%s", text_of(drive, "id"));
    }
}

static void fill_drives(const json_t *answer, struct table *table, struct drives_sum *sum)
{
    static const char *const titles[DRIVE_COLUMNS] = {"HOST",  "DIRECTORY", "STATE",     "SIZE",
                                                      "USED",  "DAMAGED",   "IO-ERRORS", "READ",
                                                      "FLUSH", "ID"};
    for (unsigned i = 0; i < table->columns; i++)
        table_add(table, "%s", titles[i]);
    add_drives(json_object_get(answer, "drives"), "this host", table, sum);
    add_drives(json_object_get(answer, "others"), NULL, table, sum);
}

int admin_show_drives(const json_t *answer, FILE *out)
{
    AUTO_VALUE(table) table = {.columns = DRIVE_COLUMNS};
    struct drives_sum sum = {0};
    fill_drives(answer, &table, &sum);
    table_print(&table, out);
    uint64_t hosts = number_of(answer, "unknown_hosts");
    if (hosts > 0)
        fprintf(out,
                "unknown whether drives have failed on %" PRIu64 " host%s that did not respond\n",
                hosts, plural(hosts));
    return hosts == 0 && sum.ok == sum.count ? 0 : 1;
}

/* --- all in short --- */

static void show_hosts_in_short(const json_t *cluster, FILE *out)
{
    const json_t *hosts = json_object_get(cluster, "hosts");
    size_t gateways = json_array_size(json_object_get(cluster, "gateways"));
    size_t index = 0;
    size_t here = 0;
    size_t leaving = 0;
    bool awaits_range = false;
    const char *leader = "none";
    json_t *host = NULL;
    json_array_foreach(hosts, index, host)
    {
        here += is_here(host);
        leaving += text_of(host, "removal")[0] != '\0';
        awaits_range |= is_set(host, "removal_awaits_range");
        leader = is_set(host, "leads") ? address_of(host) : leader;
    }
    fprintf(out, "hosts   %zu of %zu online, leader: ", here, json_array_size(hosts));
    admin_print_text(out, leader);
    size_t meta = count_with_single_role(hosts, "meta");
    size_t storage = count_with_single_role(hosts, "storage");
    if (meta + storage > 0)
        fprintf(out, "; roles: %zu meta, %zu storage, %zu all", meta, storage,
                json_array_size(hosts) - count_with_single_role(hosts, NULL));
    if (leaving > 0)
        fprintf(out, "; %zu being removed%s", leaving,
                awaits_range ? " (waiting for an unavailable key range)" : "");
    if (gateways > 0)
        fprintf(out, "; %zu gateway%s", gateways, gateways == 1 ? "" : "s");
    fputc('\n', out);
}

/* One line for each saturated host. The drives of a host are adjacent in `list`. */
static void show_saturated(const json_t *list, const char *own_name, FILE *out)
{
    const char *shown = NULL;
    size_t index = 0;
    json_t *drive = NULL;
    json_array_foreach(list, index, drive)
    {
        const char *host = own_name != NULL ? own_name : text_of(drive, "host");
        if (!is_set(drive, "saturated") || (shown != NULL && strcmp(shown, host) == 0))
            continue;
        fputs("load    ", out);
        admin_print_text(out, host);
        fputs(" is saturated; new blocks avoid it where the layout allows\n", out);
        shown = host;
    }
}

static void show_line(const char *label, const char *text, FILE *out)
{
    if (text == NULL || text[0] == '\0')
        return;
    fprintf(out, "%-8s", label);
    admin_print_text(out, text);
    fputc('\n', out);
}

static void show_problem(const char *label, const json_t *problem, FILE *out)
{
    bool is_critical =
        has_text(problem, "severity", "critical") && has_text(problem, "state", "present");
    AUTO_STRING line = mem_format("%s [%s%s]", text_of(problem, "message"),
                                  text_of(problem, "code"), is_critical ? ", critical" : "");
    show_line(has_text(problem, "state", "unknown") ? "unknown" : label, line, out);
}

/* They end with their cause. A critical one has its own remedy, in case the cause is permanent.
 * A bad link destroys nothing, so nobody should replace drives or delete objects for it. */
static void show_consequences(const json_t *cluster, const json_t *rebalance, const char *code,
                              FILE *out)
{
    const json_t *problems = json_object_get(cluster, "problems");
    bool can_be_permanent = strncmp(code, "link_", strlen("link_")) != 0;
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *problem = json_array_get(problems, i);
        if (!has_text(problem, "caused_by", code) || has_text(problem, "remedy", ""))
            continue;
        show_problem("result", problem, out);
        if (has_text(problem, "code", "data_below_target") &&
            has_text(rebalance, "state", "paused"))
            show_rebalance_step(cluster, rebalance, out);
        if (can_be_permanent && has_text(problem, "severity", "critical"))
            show_line("next", text_of(problem, "remedy"), out);
    }
}

/* Checks that could not run share one line, unless they have a remedy of their own. */
static void show_unchecked(const json_t *problems, FILE *out)
{
    AUTO_VALUE(bytes) codes = {.max = UNCHECKED_BYTES_MAX};
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *problem = json_array_get(problems, i);
        if (has_text(problem, "remedy", ""))
            bytes_append_format(&codes, "%s%s", codes.bytes > 0 ? ", " : "cannot check for ",
                                text_of(problem, "code"));
    }
    AUTO_STRING line = slice_to_text(bytes_slice(&codes));
    show_line("unknown", line, out);
}

static bool is_root(const json_t *problem)
{
    return has_text(problem, "caused_by", "") && !has_text(problem, "remedy", "");
}

/* The cases of one problem are adjacent, and share the lines that follow them. */
static int show_problems(const json_t *cluster, const json_t *rebalance, FILE *out)
{
    const json_t *problems = json_object_get(cluster, "problems");
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *problem = json_array_get(problems, i);
        const json_t *next = json_array_get(problems, i + 1);
        const char *code = text_of(problem, "code");
        if (!is_root(problem))
            continue;
        show_problem(has_text(problem, "severity", "warning") ? "warning" : "action", problem, out);
        bool is_last = !is_root(next) || !has_text(next, "code", code);
        if (!is_last && has_text(next, "remedy", text_of(problem, "remedy")))
            continue;
        show_line("effect", text_of(problem, "effect"), out);
        if (strcmp(code, "data_below_target") == 0)
            show_rebalance_step(cluster, rebalance, out);
        show_line("next", text_of(problem, "remedy"), out);
        if (is_last)
            show_consequences(cluster, rebalance, code, out);
    }
    show_unchecked(problems, out);
    return has_text(cluster, "health", "ok") || has_text(cluster, "health", "warning") ? 0
                                                                                       : ADMIN_CARE;
}

int admin_show_problems(const json_t *answer, FILE *out)
{
    if (strcmp(text_of(answer, "health"), "ok") == 0)
        fputs("no problems\n", out);
    return show_problems(answer, NULL, out);
}

/* The offline hosts of which no drive is listed. */
static size_t count_unlisted_hosts(const json_t *cluster, const json_t *drives)
{
    const json_t *hosts = json_object_get(cluster, "hosts");
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        count += !is_here(host) &&
                 !any_row_has(json_object_get(drives, "others"), "host", address_of(host));
    }
    return count;
}

static void show_drives_in_short(const struct drives_sum *sum, size_t unlisted_hosts, FILE *out)
{
    char size[TABLE_SIZE_BYTES];
    fprintf(out, "drives  %" PRIu64 " of %s%" PRIu64 " ok", sum->ok,
            unlisted_hosts > 0 ? "at least " : "", sum->count);
    if (sum->with_errors > 0)
        fprintf(out, ", %" PRIu64 " with new errors", sum->with_errors);
    if (sum->total_bytes > 0)
        fprintf(out, ", %s%.0f %% of %s%s used", sum->total_bytes < sum->size_bytes ? "about " : "",
                100 - 100 * (double)sum->free_bytes / (double)sum->total_bytes,
                unlisted_hosts > 0 || sum->lacks_size ? "at least " : "",
                table_size(sum->size_bytes, size));
    if (unlisted_hosts > 0)
        fprintf(out, "; the drives of %zu offline host%s are unknown", unlisted_hosts,
                plural(unlisted_hosts));
    fputc('\n', out);
}

/* `is_partial`: the size of some drive is unknown. */
static void show_space(const char *label, const json_t *space, bool is_partial, FILE *out)
{
    char used[TABLE_SIZE_BYTES], usable[TABLE_SIZE_BYTES];
    if (has_text(space, "profile", ""))
        return;
    AUTO_STRING line =
        mem_format("%s used of %s%s usable with the profile %s",
                   table_size(number_of(space, "used_bytes"), used), is_partial ? "at least " : "",
                   table_size(number_of(space, "usable_bytes"), usable), text_of(space, "profile"));
    show_line(label, line, out);
}

static void show_capacity(const json_t *capacity, bool is_partial, FILE *out)
{
    char size[TABLE_SIZE_BYTES], plain[TABLE_SIZE_BYTES];
    const json_t *fast = json_object_get(json_object_get(capacity, "tiers"), "fast");
    show_space("space", capacity, is_partial, out);
    show_space("fast", fast, is_partial, out);
    if (fast != NULL && has_text(fast, "profile", ""))
        fprintf(out, "fast    %" PRIu64 " drive%s of %s in all, %s\n", number_of(fast, "drives"),
                plural(number_of(fast, "drives")), table_size(number_of(fast, "size_bytes"), size),
                is_set(fast, "has_classes") ? "too few for their storage classes"
                                            : "which no storage class uses");
    uint64_t saved_bytes = number_of(capacity, "saved_bytes");
    uint64_t stored_bytes = number_of(capacity, "stored_bytes");
    if (saved_bytes > 0)
        fprintf(out, "saved   %s by compression, without which the data would take %s\n",
                table_size(saved_bytes, size), table_size(saved_bytes + stored_bytes, plain));
}

static bool is_repair_idle(const json_t *cluster)
{
    const json_t *data = json_object_get(cluster, "data");
    return json_is_object(data) && has_text(assessment_in(cluster, "data"), "state", "ok") &&
           number_of(data, "degraded_blocks") == 0 && number_of(data, "unreadable_blocks") == 0 &&
           number_of(data, "repairing_volumes") == 0;
}

static void show_summary(const json_t *answer, FILE *out)
{
    const json_t *cluster = json_object_get(answer, "cluster");
    const json_t *drives = json_object_get(answer, "drives");
    const json_t *rebalance = json_object_get(answer, "rebalance");
    struct drives_sum sum = {0};
    AUTO_VALUE(table) table = {.columns = DRIVE_COLUMNS};
    size_t unlisted_hosts = count_unlisted_hosts(cluster, drives);
    if (!has_text(json_array_get(json_object_get(cluster, "hosts"), 0), "address", ""))
        show_hosts_in_short(cluster, out);
    fill_drives(drives, &table, &sum);
    show_drives_in_short(&sum, unlisted_hosts, out);
    if (json_object_get(answer, "capacity") == NULL && may_lack_metadata(cluster))
        show_line("space", "UNKNOWN", out);
    show_capacity(json_object_get(answer, "capacity"), unlisted_hosts > 0 || sum.lacks_size, out);
    (void)show_assessments(cluster, true, out); /* the problems decide the exit status */
    const char *shared = text_of(json_object_get(cluster, "shared"), "message");
    if (shared[0] != '\0') {
        fputs("shared  ", out);
        admin_print_text(out, shared);
        fputc('\n', out);
    }
    const char *moves = text_of(rebalance, "state");
    if (!is_repair_idle(cluster)) {
        fputs("repair  ", out);
        (void)show_repair(cluster, strcmp(moves, "paused") == 0 || strcmp(moves, "blocked") == 0,
                          out);
    }
    if (strcmp(moves, "blocked") != 0 || !may_lack_metadata(cluster)) /* it names a remedy too */
        admin_rebalance_summarize(rebalance, out);
    admin_targets_summarize(cluster, out);
    admin_upgrade_summarize(json_object_get(answer, "upgrade"), out);
    admin_kms_summarize(json_object_get(answer, "kms"), out);
    show_saturated(json_object_get(drives, "drives"), "this host", out);
    show_saturated(json_object_get(drives, "others"), NULL, out);
    const json_t *writes = json_object_get(cluster, "write_state");
    if (!has_text(writes, "state", "ok"))
        show_line("writes", text_of(writes, "message"), out);
}

int admin_show_status(const json_t *answer, FILE *out)
{
    const json_t *cluster = json_object_get(answer, "cluster");
    int status = show_problems(cluster, json_object_get(answer, "rebalance"), out);
    fputs(has_text(cluster, "health", "ok") ? "status  healthy\n" : "\n", out);
    show_summary(answer, out);
    return status;
}

/* --- objects --- */

static void add_shards(const json_t *block, struct table *table)
{
    size_t index = 0;
    json_t *shard = NULL;
    uint64_t data = number_of(block, "data_shards");
    json_array_foreach(json_object_get(block, "shards"), index, shard)
    {
        const char *host = text_of(shard, "host");
        if (index == 0)
            table_add(table, "%" PRIu64, number_of(block, "offset"));
        else
            table_add(table, "%s", "");
        table_add(table, "%s %zu", index < data ? "data" : "parity",
                  index < data ? index + 1 : index + 1 - (size_t)data);
        const char *directory = text_of(shard, "directory");
        table_add(table, "%s",
                  host[0] != '\0'        ? host
                  : directory[0] != '\0' ? "this host"
                                         : "unknown");
        table_add(table, "%s", directory[0] != '\0' ? directory : "-");
        table_add(table, "%s", is_set(shard, "good") ? "good" : "missing");
    }
}

int admin_show_where(const json_t *answer, FILE *out)
{
    char size[TABLE_SIZE_BYTES], compressed[TABLE_SIZE_BYTES];
    uint64_t compressed_bytes = number_of(answer, "compressed_bytes");
    size_t index = 0;
    json_t *block = NULL;
    const json_t *places = json_object_get(answer, "places");
    uint64_t blocks = number_of(answer, "blocks");
    uint64_t drives = number_of(answer, "drives_to_lose");
    uint64_t hosts = number_of(answer, "hosts_to_lose");
    table_size(number_of(answer, "bytes"), size);
    if (strcmp(text_of(answer, "stored_in"), "metadata") == 0)
        fprintf(out, "%s, stored inline in the metadata\n", size);
    else if (is_set(answer, "packed"))
        fprintf(out, "%s, packed with other objects in 1 block, %" PRIu64 " degraded\n", size,
                number_of(answer, "degraded_blocks"));
    else
        fprintf(out, "%s%s%s in %" PRIu64 " block%s, %" PRIu64 " degraded\n", size,
                compressed_bytes > 0 ? ", compressed to " : "",
                compressed_bytes > 0 ? table_size(compressed_bytes, compressed) : "", blocks,
                plural(blocks), number_of(answer, "degraded_blocks"));
    uint64_t unreadable = number_of(answer, "unreadable_blocks");
    if (unreadable > 0)
        fprintf(out, "%" PRIu64 " block%s unreadable: " REATTACH "\n", unreadable,
                plural(unreadable));
    else
        fprintf(out, "tolerates the loss of %" PRIu64 " more drive%s or %" PRIu64 " more host%s\n",
                drives, plural(drives), hosts, plural(hosts));
    int status = show_assessments(answer, is_below_target(assessment_in(answer, "data")), out);
    show_next_steps(answer, out);
    if (json_array_size(places) > 0) {
        AUTO_VALUE(table) table = {.columns = 5};
        static const char *const titles[] = {"OFFSET", "SHARD", "HOST", "DIRECTORY", "STATE"};
        fputc('\n', out);
        for (unsigned i = 0; i < table.columns; i++)
            table_add(&table, "%s", titles[i]);
        json_array_foreach(places, index, block) add_shards(block, &table);
        table_print(&table, out);
    }
    if (blocks > json_array_size(places))
        fprintf(out, "and %" PRIu64 " more blocks\n", blocks - json_array_size(places));
    return number_of(answer, "degraded_blocks") > 0 ? 1 : status;
}

/* --- scrub, log --- */

static void cell_scrub_state(struct table *table, const json_t *running)
{
    table_add(table, json_is_true(running) ? "full speed" : "background");
}

int admin_show_scrub_state(const json_t *answer, FILE *out)
{
    static const struct column columns[] = {
        {"DIRECTORY", "directory", cell_text},
        {"STATE", "running", cell_scrub_state},
        {"READ", "bytes", cell_size},
        {"ERRORS", "errors", cell_number},
        {0},
    };
    columns_print(columns, json_object_get(answer, "drives"), out);
    const char *purge = text_of(answer, "purge");
    if (strcmp(purge, "running") == 0)
        fprintf(out, "deleted objects are being purged from the files\n");
    else if (strcmp(purge, "postponed") == 0)
        fprintf(out, "deleted objects are still in the files: their purge waits for free space, a "
                     "replica that is offline or lags, a backup, packing or an upgrade, and then "
                     "continues by itself\n");
    return is_set(answer, "running") ? 1 : 0;
}

int admin_show_log(const json_t *answer, FILE *out)
{
    fprintf(out, "%s\n", text_of(answer, "level"));
    return 0;
}
