/* `shale admin hosts remove` and `hosts cancel-removal`. */
#include "admin_handlers.h"

#include "admin_show_estimate.h"
#include "base/mem.h"
#include "s3/json_fields.h"
#include "s3/uri.h"

#include <string.h>

enum {
    POLL_MS = 500,
    FAILED_POLLS_MAX = 120, /* in a row: enough for an election or a restart */
    REPORT_POLLS = 60,
    SETTLE_POLLS_MAX = 20,
};

static void print_hosts(FILE *out, const char *before, const json_t *hosts, const char *after)
{
    fputs(before, out);
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        fputs(i > 0 ? ", " : "", out);
        admin_print_text(out, text_of(json_array_get(hosts, i), "address"));
    }
    fputs(after, out);
}

static int show_removal(const json_t *answer, FILE *out)
{
    const json_t *hosts = json_object_get(answer, "hosts");
    const json_t *estimate = json_object_get(answer, "estimate");
    if (json_array_size(hosts) == 0) {
        fputs("already removed\n", out);
        return 0;
    }
    int status = json_is_object(estimate) ? admin_show_estimate(estimate, out) : 0;
    if (json_is_true(json_object_get(answer, "dry_run")))
        return status;
    print_hosts(out, "removing ", hosts, "; see `shale admin hosts` and `shale admin rebalance`\n");
    return 0;
}

/* --- waiting --- */

static const json_t *find_host(const json_t *answer, const json_t *host)
{
    const json_t *hosts = json_object_get(answer, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if (strcmp(text_of(json_array_get(hosts, i), "id"), text_of(host, "id")) == 0)
            return json_array_get(hosts, i);
    }
    return NULL;
}

/* How many of the hosts are at each stage. */
struct progress {
    size_t draining, stopping, cancelled;
};

static enum err poll_removals(struct admin_run *run, const json_t *hosts, struct progress *out)
{
    unsigned http_status = 0;
    json_t *answer = admin_try_get(run, "/hosts/removals", &http_status);
    if (answer == NULL)
        return ERR_CLOSED;
    const json_t *removed = json_object_get(answer, "removed");
    *out = (struct progress){0};
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        const json_t *leaving = find_host(answer, host);
        bool is_removed = false;
        for (size_t j = 0; j < json_array_size(removed); j++)
            is_removed |=
                strcmp(text_of(json_array_get(removed, j), "id"), text_of(host, "id")) == 0;
        if (leaving == NULL)
            out->cancelled += !is_removed;
        else if (strcmp(text_of(leaving, "removal"), "stopping") == 0)
            out->stopping++;
        else
            out->draining++;
    }
    json_decref(answer);
    return OK;
}

/* The server follows the metadata a moment later. The next `status` should not show the hosts. */
static void wait_until_unlisted(struct admin_run *run, const json_t *hosts)
{
    bool is_listed = true;
    for (unsigned polls = 0; is_listed && polls < SETTLE_POLLS_MAX; polls++) {
        unsigned http_status = 0;
        if (io_sleep_ms(run->io, POLL_MS) != OK)
            return;
        json_t *cluster = admin_try_get(run, "/cluster", &http_status);
        is_listed = false;
        for (size_t i = 0; i < json_array_size(hosts); i++)
            is_listed |= find_host(cluster, json_array_get(hosts, i)) != NULL;
        json_decref(cluster);
    }
}

/* `is_leaving`: the server itself is among the hosts. It exits before the removal is recorded, but
 * once all are stopping, none holds data and the rest follows without an operator. */
static int wait_for_removal(struct admin_run *run, const json_t *hosts, bool is_leaving)
{
    FILE *out = run->json ? run->nowhere : stdout;
    struct progress progress = {.draining = json_array_size(hosts)};
    unsigned failures = 0;
    for (unsigned polls = 1; progress.draining + progress.stopping > 0; polls++) {
        if (io_sleep_ms(run->io, POLL_MS) != OK)
            return ADMIN_CARE;
        failures = poll_removals(run, hosts, &progress) == OK ? 0 : failures + 1;
        if (progress.cancelled > 0) {
            fputs("shale: cannot wait for the removal: it was cancelled\n", stderr);
            return ADMIN_CARE;
        }
        if (failures > 0 && is_leaving && progress.draining == 0)
            break;
        if (failures == FAILED_POLLS_MAX) {
            fprintf(stderr,
                    "shale: cannot wait for the removal: %s does not respond; repeat the command "
                    "on another host\n",
                    run->address);
            return ADMIN_UNREACHED;
        }
        if (polls % REPORT_POLLS == 0) {
            fprintf(out, "waiting: %zu draining, %zu stopping\n", progress.draining,
                    progress.stopping);
            (void)fflush(out); /* a reader that left is found at the end */
        }
    }
    if (!is_leaving)
        wait_until_unlisted(run, hosts);
    print_hosts(out, "removed ", hosts, "\n");
    return 0;
}

/* --- commands --- */

/* Begin the removal, or only estimate it; with --wait, return once it is complete. */
int admin_remove_hosts_command(struct admin_run *run)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    bytes_append_text(&target, "/hosts/remove?hosts=");
    for (unsigned i = 2; i < run->word_count; i++) {
        bytes_append_text(&target, i > 2 ? "," : "");
        s3_uri_encode(&target, slice_of_text(run->words[i]), false);
    }
    bytes_append_text(&target, run->dry_run ? "&dry-run=true" : "");
    bytes_append_text(&target, run->allow_lower_parity ? "&allow-lower-parity=true" : "");
    bytes_append_byte(&target, 0);
    if (target.overflow)
        return ADMIN_USAGE;
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", (const char *)target.data, &answer);
    if (status != 0)
        return status;
    const json_t *hosts = json_object_get(answer, "hosts");
    status = admin_show(run, json_incref(answer), show_removal);
    if (status == 0 && run->wait && !run->dry_run && json_array_size(hosts) > 0)
        status =
            wait_for_removal(run, hosts, json_is_true(json_object_get(answer, "includes_self")));
    json_decref(answer);
    return status;
}

int admin_print_cancelled_removal(const json_t *answer, FILE *out)
{
    const json_t *hosts = json_object_get(answer, "hosts");
    fputs("the removal is cancelled\n", out);
    if (json_array_size(hosts) > 0)
        print_hosts(out, "still removing ", hosts, "\n");
    return 0;
}
