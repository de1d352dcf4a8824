/* The command that shows and accepts a forced recovery (meta/recovery.h). */
#include "admin_handlers.h"

#include <string.h>

enum { ACCEPT_TIMEOUT_S = 70 }; /* the server waits for its checks */

static void print_field(FILE *out, const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    admin_print_text(out, text != NULL ? text : "");
}

static void print_replica(FILE *out, const json_t *replica)
{
    fputs("set aside with changes that the cluster lacks: ", out);
    print_field(out, replica, "directory");
    fputs(" on host ", out);
    print_field(out, replica,
                json_is_string(json_object_get(replica, "address")) ? "address" : "host");
    fputs(json_is_true(json_object_get(replica, "accepted")) ? " (loss accepted)\n" : "\n", out);
}

static void print_fencing(FILE *out, const json_t *fencing)
{
    const json_t *acceptors = json_object_get(fencing, "acceptors");
    size_t index = 0;
    json_t *acceptor = NULL;
    if (!json_is_true(json_object_get(fencing, "fenced"))) {
        fputs("fencing: only on contact: ", out);
        print_field(out, fencing, "reason");
        fputc('\n', out);
    } else {
        fprintf(out, "fencing: by the register; a recovery needs %zu of its %zu acceptors%s\n",
                json_array_size(acceptors) / 2 + 1, json_array_size(acceptors),
                json_is_true(json_object_get(fencing, "survives_voters"))
                    ? ""
                    : ", which can be lost together with the voters");
    }
    json_array_foreach(acceptors, index, acceptor)
    {
        fputs("acceptor: ", out);
        print_field(out, acceptor,
                    json_is_string(json_object_get(acceptor, "address")) ? "address" : "host");
        fputs(json_is_true(json_object_get(acceptor, "online")) ? "\n" : " (offline)\n", out);
    }
}

static void print_retired(FILE *out, const json_t *ranges)
{
    for (size_t i = 0; i < json_array_size(ranges); i++)
        fprintf(out, "%s%" JSON_INTEGER_FORMAT,
                i == 0 ? "key ranges retired by recoveries: " : ", ",
                json_integer_value(json_array_get(ranges, i)));
    if (json_array_size(ranges) > 0)
        fputc('\n', out);
}

static long long count_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static void print_range_replicas(FILE *out, const json_t *drive)
{
    const json_t *names = json_object_get(drive, "replicas");
    fputs("replicas of key ranges set aside in ", out);
    print_field(out, drive, "directory");
    fputs(" on host ", out);
    print_field(out, drive, json_is_string(json_object_get(drive, "address")) ? "address" : "host");
    fprintf(out, ": %lld\n", count_of(drive, "count"));
    for (size_t i = 0; json_is_string(json_array_get(names, i)); i++) {
        fputs("  ", out);
        admin_print_text(out, json_string_value(json_array_get(names, i)));
        fputc('\n', out);
    }
}

static void print_check(FILE *out, const json_t *check)
{
    if (json_is_null(check))
        fputs("check: unknown\n", out);
    if (!json_is_object(check))
        return;
    fputs("check: ", out);
    print_field(out, check, "state");
    fprintf(out, "; object versions: %lld checked, %lld unreadable, %lld unknown",
            count_of(check, "checked"), count_of(check, "unreadable"), count_of(check, "unknown"));
    if (count_of(check, "unknown_ranges") > 0)
        fprintf(out, "; unavailable key ranges: %lld", count_of(check, "unknown_ranges"));
    bool has_list = count_of(check, "unreadable") + count_of(check, "unknown") > 0;
    fputs(has_list ? "; see `shale admin unreadable`\n" : "\n", out);
}

static void print_lost_found(FILE *out, const json_t *rescue)
{
    bool is_pending = json_is_true(json_object_get(rescue, "pending"));
    bool has_bucket = json_is_string(json_object_get(rescue, "bucket"));
    bool ended_early = json_is_true(json_object_get(rescue, "ended_early"));
    if (!is_pending && !ended_early && !has_bucket && count_of(rescue, "not_rescued") == 0)
        return;
    fprintf(out, "lost and found: %s; objects: %lld rescued, ",
            ended_early  ? "ended early by `accept force`"
            : is_pending ? "searching"
                         : "done",
            count_of(rescue, "rescued"));
    if (ended_early)
        fputs("an unknown number", out);
    else
        fprintf(out, "%lld", count_of(rescue, "not_rescued"));
    fputs(has_bucket ? " not rescued; bucket: " : " not rescued", out);
    print_field(out, rescue, "bucket");
    fputc('\n', out);
}

static void print_absent(FILE *out, const json_t *hosts)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        fputs(i == 0 ? "warning: hosts that may have a newer replica have not returned: " : ", ",
              out);
        print_field(out, host,
                    json_is_string(json_object_get(host, "address")) ? "address" : "host");
    }
    if (json_array_size(hosts) > 0)
        fputs("\n  accepting reclaims the blocks that only they name. Lost-and-found has copies, "
              "except of objects that are encrypted or lack shards; keep it until these hosts have "
              "returned, or are replaced or removed\n",
              out);
}

static void print_replaced(FILE *out, const json_t *hosts)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        fputs(i == 0 ? "warning: replaced hosts may have a newer replica: " : ", ", out);
        print_field(out, json_array_get(hosts, i), "address");
        fputs(" (replaced ", out);
        print_field(out, json_array_get(hosts, i), "replaced");
        fputc(')', out);
    }
    if (json_array_size(hosts) > 0)
        fputs("\n  accepting reclaims the encrypted objects that only such a replica lists. If "
              "one was lost in this disaster and its drives still exist, start it at a new address "
              "before you accept\n",
              out);
}

static int show(const json_t *answer, FILE *out)
{
    json_int_t incarnation = json_integer_value(json_object_get(answer, "incarnation"));
    bool holds = json_is_true(json_object_get(answer, "hold"));
    bool conflict = json_is_true(json_object_get(answer, "conflict"));
    size_t index = 0;
    json_t *replica = NULL;
    json_int_t ranges = json_integer_value(json_object_get(answer, "range_recoveries"));
    const json_t *retired = json_object_get(answer, "retired_ranges");
    if (incarnation == 0 && ranges == 0 && json_array_size(retired) == 0) {
        fputs("no metadata recovery has been performed\n", out);
        print_fencing(out, json_object_get(answer, "fencing"));
        return 0;
    }
    if (incarnation != 0) {
        fprintf(out, "incarnation %" JSON_INTEGER_FORMAT ", created by recovery ", incarnation);
        print_field(out, answer, "recovery");
        fputc('\n', out);
    }
    print_retired(out, retired);
    if (ranges != 0)
        fputs("the recovery of a key range has yet to be accepted, so no space at all is "
              "reclaimed; first check that `shale admin ranges` shows no range as unavailable\n",
              out);
    else if (!holds && !conflict)
        fputs("nothing remains to be accepted\n", out);
    json_array_foreach(json_object_get(answer, "set_aside"), index, replica)
    {
        print_replica(out, replica);
    }
    json_array_foreach(json_object_get(answer, "set_aside_ranges"), index, replica)
    {
        print_range_replicas(out, replica);
    }
    if (json_is_true(json_object_get(answer, "catalog_pending")))
        fputs("catalogs: a host has yet to merge its own\n", out);
    print_check(out, json_object_get(answer, "check"));
    print_lost_found(out, json_object_get(answer, "lost_found"));
    print_absent(out, json_object_get(answer, "absent_hosts"));
    print_replaced(out, json_object_get(answer, "replaced_hosts"));
    print_fencing(out, json_object_get(answer, "fencing"));
    if (conflict)
        fputs("conflict: another host was recovered independently and serves different data; stop "
              "the side to be discarded and run `shale meta set-aside` there\n",
              out);
    if (holds)
        fputs("hold: the space of data written before the recovery is not reclaimed; save what you "
              "need with `shale extract`, then run `shale admin recovery accept`\n",
              out);
    return holds || conflict ? ADMIN_CARE : 0;
}

static int discard(struct admin_run *run)
{
    enum { DISCARD_TIMEOUT_S = 6 * 3600 }; /* the server deletes each object */
    json_t *answer = NULL;
    run->call_timeout_s = DISCARD_TIMEOUT_S;
    int status = admin_ask(run, "POST", "/recovery/discard", &answer);
    run->word_count = 1; /* --watch must not discard what is rescued later */
    return status != 0 ? status : admin_show(run, answer, show);
}

static int show_resumption(const json_t *answer, FILE *out)
{
    (void)answer; /* its status says everything */
    fputs("the server is recovering its metadata without loss, and then accepts writes again; "
          "follow it with `shale admin status`\n",
          out);
    return 0;
}

static int resume(struct admin_run *run)
{
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", "/recovery/resume", &answer);
    return status != 0 ? status : admin_show(run, answer, show_resumption);
}

int admin_recovery(struct admin_run *run)
{
    if (run->word_count == 1)
        return admin_get(run, "/recovery", show);
    if (run->word_count == 2 && strcmp(run->words[1], "discard") == 0)
        return discard(run);
    if (run->word_count == 2 && strcmp(run->words[1], "resume") == 0)
        return resume(run);
    bool forced = run->word_count == 3;
    if (strcmp(run->words[1], "accept") != 0 || (forced && strcmp(run->words[2], "force") != 0))
        return ADMIN_USAGE;
    json_t *answer = NULL;
    run->call_timeout_s = ACCEPT_TIMEOUT_S;
    int status = admin_ask(run, "POST", forced ? "/recovery/accept?force=true" : "/recovery/accept",
                           &answer);
    run->word_count = 1; /* --watch must not accept what is reported later */
    return status != 0 ? status : admin_show(run, answer, show);
}
