/* See admin_site_command.h. */
#include "admin_site_command.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "s3/json_fields.h"

#include <inttypes.h>

enum { POLL_MS = 100, ADD_TIMEOUT_S = 60 };

/* --- the status --- */

static bool has_role(const json_t *site, const char *role)
{
    return strcmp(text_of(site, "role"), role) == 0;
}

static void show_list(const json_t *site, const char *list, const char *count, const char *label,
                      FILE *out)
{
    const json_t *lines = json_object_get(site, list);
    for (size_t i = 0; i < json_array_size(lines); i++) {
        const char *line = json_string_value(json_array_get(lines, i));
        fprintf(out, "%s: %s\n", label, line != NULL ? line : "");
    }
    if (number_of(site, count) > json_array_size(lines))
        fprintf(out, "%s: and %" PRIu64 " more\n", label,
                number_of(site, count) - json_array_size(lines));
}

static void show_way_back(const json_t *site, FILE *out)
{
    if (flag_of(site, "can_cancel_promotion"))
        fputs("if this is a drill, end it before the sites have contact: shale admin site cancel\n",
              out);
    if (text_of(site, "former_state")[0] != '\0')
        fprintf(
            out,
            "if the other site was promoted by mistake, go back and set all later changes aside: "
            "shale admin site promote --to %s --accept-loss\n",
            text_of(site, "former_state"));
}

static void show_waiting(const json_t *site, FILE *out)
{
    site_show_waiting(
        json_object_get(site, "recovery_points"),
        has_role(site, "standby")
            ? "These have changed since the recovery point, and grant nothing new yet:\n"
            : SITE_AWAITS_REVIEW,
        out);
}

static int show_status(const json_t *site, FILE *out)
{
    if (has_role(site, "none")) {
        fputs("this site has no peer\n", out);
        if (json_object_get(site, "recovery_points") != NULL)
            site_show_retention(json_object_get(site, "recovery_points"), out);
        show_waiting(site, out);
        show_list(site, "problems", "problem_count", "problem", out);
        return number_of(site, "problem_count") > 0 ? ADMIN_CARE : 0;
    }
    const json_t *peer = json_object_get(site, "peer");
    const json_t *backlog = json_object_get(site, "backlog");
    const char *up_to = text_of(site, "replicated_up_to");
    fprintf(out, "role: %s, epoch %" PRIu64 "%s%s\n", text_of(site, "role"),
            number_of(site, "epoch"),
            json_is_true(json_object_get(site, "settled")) ? "" : "; the buckets are being changed",
            json_is_true(json_object_get(site, "handing_over")) ? "; handing over" : "");
    if (text_of(peer, "last_contact")[0] == '\0')
        fprintf(out, "peer: %s, no contact yet\n", text_of(peer, "url"));
    else
        fprintf(out, "peer: %s, %s in epoch %" PRIu64 " at the last contact, %s\n",
                text_of(peer, "url"), text_of(peer, "role"), number_of(peer, "epoch"),
                text_of(peer, "last_contact"));
    if (up_to[0] == '\0')
        fputs("replicated up to: unknown; the standby is not known to be complete\n", out);
    else
        fprintf(out, "replicated up to: %s (%" PRIu64 " s ago)\n", up_to,
                number_of(site, "lag_seconds"));
    fprintf(out,
            "backlog: %" PRIu64 " versions, %" PRIu64 " bytes, %" PRIu64 " failed, in %" PRIu64
            " buckets\n",
            number_of(backlog, "versions"), number_of(backlog, "bytes"),
            number_of(backlog, "failed"), number_of(site, "buckets"));
    if (number_of(site, "unsent_by_standby") > 0)
        fprintf(out, "the standby has yet to send %" PRIu64 " versions\n",
                number_of(site, "unsent_by_standby"));
    const json_t *points = json_object_get(site, "recovery_points");
    if (points != NULL)
        site_show_retention(points, out);
    if (flag_of(points, "needs_everything"))
        fputs("there is no point to return to yet, so a promotion needs --everything\n", out);
    show_waiting(site, out);
    show_way_back(site, out);
    show_list(site, "replaced_settings", "replaced_count", "taken from the primary", out);
    show_list(site, "problems", "problem_count", "problem", out);
    return number_of(site, "problem_count") > 0 || up_to[0] == '\0' ? ADMIN_CARE : 0;
}

int admin_site_status(struct admin_run *run)
{
    return admin_get(run, "/site", show_status);
}

/* --- changes --- */

static int show_outcome(const json_t *site, FILE *out)
{
    const char *url = text_of(json_object_get(site, "peer"), "url");
    if (has_role(site, "none"))
        fputs("this site has no peer, and its buckets are writable\n", out);
    else
        fprintf(out, "this site is the %s of epoch %" PRIu64 ", and its peer is %s\n",
                has_role(site, "standby") ? "standby" : "primary", number_of(site, "epoch"), url);
    const json_t *restricted =
        json_object_get(json_object_get(site, "recovery_points"), "restricted");
    for (size_t i = 0; !has_role(site, "standby") && i < json_array_size(restricted); i++) {
        const char *name = text_of(json_array_get(restricted, i), "name");
        fprintf(
            out,
            "bucket %s admits only root; check its policy, then run `shale admin site review %s`\n",
            name, name);
    }
    show_waiting(site, out);
    show_way_back(site, out);
    return 0;
}

static bool is_changing(const json_t *site, bool awaits_switch)
{
    bool is_switching =
        has_role(site, "switching") || json_is_true(json_object_get(site, "handing_over"));
    return !json_is_true(json_object_get(site, "settled")) || (awaits_switch && is_switching) ||
           text_of(json_object_get(site, "recovery_points"), "restoring")[0] != '\0';
}

static void report_problems(const json_t *site, json_t **reported)
{
    json_t *problems = json_object_get(site, "problems");
    if (problems == NULL || json_equal(problems, *reported))
        return;
    show_list(site, "problems", "problem_count", "shale: waiting", stderr);
    json_decref(*reported);
    *reported = json_incref(problems);
}

/* The server goes on if the command is interrupted. `role`: the expected one, or NULL. */
static int change(struct admin_run *run, const char *target, const char *role)
{
    bool awaits_switch = role != NULL && strcmp(role, "standby") == 0;
    uint64_t begun_ns = io_now_ns(run->io);
    json_auto_t *site = NULL;
    json_auto_t *reported = NULL;
    int status = admin_ask(run, "POST", target, &site);
    run->body = slice_of(NULL, 0);
    while (status == 0 && is_changing(site, awaits_switch)) {
        uint64_t waited_ns = io_now_ns(run->io) - begun_ns;
        if (waited_ns > 3 * IO_NS_PER_S)
            report_problems(site, &reported);
        if ((run->timeout_s != 0 && waited_ns > run->timeout_s * IO_NS_PER_S) ||
            io_sleep_ms(run->io, POLL_MS) != OK) {
            fprintf(stderr, "shale: the change is not complete, and continues on the server; see "
                            "`shale admin site status`\n");
            return ADMIN_CARE;
        }
        json_decref(TAKE(site));
        status = admin_ask(run, "GET", "/site", &site);
    }
    if (status == 0 && role != NULL && !has_role(site, role)) {
        fprintf(stderr, "shale: another command has changed the role to %s\n",
                text_of(site, "role"));
        return ADMIN_CARE;
    }
    return status != 0 ? status : admin_show(run, TAKE(site), show_outcome);
}

static bool add_field(json_t *body, const char *name, const char *text)
{
    if (text == NULL || json_object_set_new(body, name, json_string(text)) == 0)
        return true;
    fprintf(stderr, "shale: cannot use the %s: it is not valid UTF-8\n", name);
    return false;
}

static bool add_ca(json_t *body, const char *name, const char *path)
{
    char *text = NULL;
    const char *cause = NULL;
    if (path == NULL || path[0] == '\0')
        return true;
    if (secret_file_read(path, &text, &cause) != OK) {
        fprintf(stderr, "shale: cannot read the CA from %s: %s\n", path, cause);
        return false;
    }
    bool added = add_field(body, name, text);
    secret_free(text);
    return added;
}

int admin_site_add(struct admin_run *run)
{
    if (run->site.own_url == NULL) {
        run->usage_error = "--own-url is required: the URL at which the standby reaches this site";
        return ADMIN_USAGE;
    }
    json_auto_t *body = json_object();
    if (!add_field(body, "url", run->words[2]) || !add_field(body, "own_url", run->site.own_url) ||
        !add_field(body, "access_key", run->replication.access_key) ||
        !add_field(body, "secret_key", run->replication.secret_key) ||
        !add_ca(body, "ca", run->target.ca_path) || !add_ca(body, "own_ca", run->site.own_ca_path))
        return ADMIN_CARE;
    char *text = json_dumps(body, JSON_COMPACT);
    run->body = slice_of_text(text);
    run->call_timeout_s = ADD_TIMEOUT_S;
    int status =
        change(run, run->site.allow_http ? "/site/add?allow_http=true" : "/site/add", NULL);
    secret_free(text);
    return status;
}

static void show_unshared(const json_t *answer, FILE *out)
{
    const json_t *buckets = json_object_get(answer, "buckets");
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        const json_t *bucket = json_array_get(buckets, i);
        fprintf(out,
                "stays behind in %s: %" PRIu64 " incomplete uploads, %" PRIu64
                " snapshots, %" PRIu64 " replication targets\n",
                text_of(bucket, "name"), number_of(bucket, "uploads"),
                number_of(bucket, "snapshots"), number_of(bucket, "targets"));
    }
    if (json_array_size(buckets) == 0)
        fputs("no uploads, snapshots or replication targets stay behind\n", out);
}

static int show_switch_plan(const json_t *answer, FILE *out)
{
    show_unshared(answer, out);
    if (text_of(answer, "refusal")[0] == '\0')
        return 0;
    fputs("shale: the switch cannot begin now: ", stderr);
    admin_print_text(stderr, text_of(answer, "refusal"));
    fputc('\n', stderr);
    return ADMIN_CARE;
}

int admin_site_switch(struct admin_run *run)
{
    if (run->dry_run)
        return admin_get(run, "/site/unshared", show_switch_plan);
    /* If the list is refused, the switch explains why. */
    json_auto_t *unshared = admin_try_get(run, "/site/unshared", &(unsigned){0});
    if (json_array_size(json_object_get(unshared, "buckets")) > 0)
        show_unshared(unshared, stderr);
    return change(run, "/site/switch", "standby");
}

int admin_site_cancel(struct admin_run *run)
{
    return change(run, "/site/cancel", NULL);
}

static void warn_of_drill(const json_t *site, FILE *out)
{
    if (flag_of(site, "has_cancelled_settings"))
        fputs("warning: this site still has the users and settings of its cancelled promotion. "
              "They grant nothing new until `site review`, and lifecycle rules that expire objects "
              "are disabled. Undo the changes of that promotion before you accept either.\n",
              out);
}

static void warn_of_promotion(const struct admin_run *run, const json_t *site, FILE *out)
{
    const char *up_to = text_of(site, "replicated_up_to");
    bool sets_aside = !run->site.merge && json_object_get(json_object_get(site, "recovery_points"),
                                                          "set_aside") != NULL;
    if (up_to[0] != '\0')
        fprintf(out, "This site has every change%s that the primary acknowledged before %s.\n",
                run->to != NULL ? " of users and settings" : "", up_to);
    else
        fputs("This site is not known to be complete: any object, user or setting of the primary "
              "may be missing.\n",
              out);
    warn_of_drill(site, out);
    fprintf(out,
            "The primary's unsent writes are %s when it returns, and its later changes of users "
            "and settings are lost.\n",
            sets_aside ? "set aside there" : "merged");
    if (run->to == NULL && !flag_of(site, "has_cancelled_settings"))
        fputs("Lifecycle rules take effect here, unless --to is given.\n", out);
    fprintf(out,
            "Promotion cannot stop %s while it is unreachable. If it still runs, it accepts writes "
            "until the sites have contact, so keep clients away from it.\n",
            text_of(json_object_get(site, "peer"), "url"));
}

static void show_cancel_obstacle(const json_t *site, FILE *out)
{
    if (json_is_null(json_object_get(site, "cancel_obstacle")))
        fputs("`site cancel` can undo this promotion until the sites have contact.\n", out);
    else
        fprintf(out, "This promotion cannot be cancelled: %s.\n", text_of(site, "cancel_obstacle"));
}

/* A plain promotion must not depend on the preview. */
static int preview_promotion(struct admin_run *run, const json_t *site, json_t **out_points)
{
    FILE *out = run->dry_run && !run->json ? stdout : stderr;
    bool is_standby = has_role(site, "standby");
    if (run->to != NULL || run->dry_run)
        TRY(site_ask_points(run, run->to, out_points));
    else if (is_standby)
        *out_points = admin_try_get(run, "/site/points", &(unsigned){0});
    if (*out_points != NULL && (is_standby || run->to != NULL))
        TRY(site_explain_promotion(run, *out_points, out));
    if (is_standby)
        warn_of_promotion(run, site, out);
    else if (!run->accept_loss)
        show_list(site, "problems", "problem_count", "problem", out);
    if (is_standby)
        show_cancel_obstacle(site, out);
    return 0;
}

static int show_dry_run(const json_t *points, FILE *out)
{
    (void)points;
    fputs("dry run, nothing was changed\n", out);
    return 0;
}

int admin_site_promote(struct admin_run *run)
{
    json_auto_t *site = NULL;
    json_auto_t *points = NULL;
    if (run->site.everything && run->to != NULL) {
        run->usage_error = "specify either --to or --everything";
        return ADMIN_USAGE;
    }
    TRY(admin_ask(run, "GET", "/site", &site));
    TRY(preview_promotion(run, site, &points));
    AUTO_STRING target =
        ADMIN_URL("/site/promote", "accept_loss", run->accept_loss ? "true" : "false", "to",
                  run->to != NULL ? text_of(points, "since") : NULL, "everything",
                  admin_switch(run->site.everything), "merge", admin_switch(run->site.merge),
                  "dry_run", admin_switch(run->dry_run));
    if (!run->dry_run)
        return change(run, target, "primary");
    json_auto_t *unchanged = NULL;
    TRY(admin_ask(run, "POST", target, &unchanged));
    return admin_show(run, TAKE(points), show_dry_run);
}

static int show_review(const json_t *site, FILE *out)
{
    show_list(site, "problems", "problem_count", "problem", out);
    site_show_waiting(json_object_get(site, "recovery_points"), "This would accept:\n", out);
    return show_dry_run(site, out);
}

int admin_site_review(struct admin_run *run)
{
    const char *bucket = run->words[2];
    json_auto_t *site = NULL;
    AUTO_STRING target =
        ADMIN_URL("/site/review", "bucket", bucket, "dry_run", admin_switch(run->dry_run));
    if (!run->dry_run)
        return change(run, target, NULL);
    TRY(admin_ask(run, "POST", target, &site));
    json_t *waiting = json_object_get(json_object_get(site, "recovery_points"), "waiting");
    for (size_t i = json_array_size(waiting); i-- > 0;) {
        const json_t *item = json_array_get(waiting, i);
        bool is_bucket = strcmp(text_of(item, "kind"), "bucket") == 0;
        if (bucket == NULL ? is_bucket : !is_bucket || strcmp(text_of(item, "name"), bucket) != 0)
            (void)json_array_remove(waiting, i); /* it is there */
    }
    return admin_show(run, TAKE(site), show_review);
}

int admin_site_resume(struct admin_run *run)
{
    return run->dry_run ? admin_post(run, "/site/resume?dry_run=true", show_review)
                        : change(run, "/site/resume", NULL);
}

int admin_site_remove(struct admin_run *run)
{
    json_auto_t *points = admin_try_get(run, "/site/points", &(unsigned){0});
    const json_t *undone = json_object_get(json_object_get(points, "promotion"), "buckets");
    json_auto_t *site = admin_try_get(run, "/site", &(unsigned){0});
    warn_of_drill(site, stderr);
    /* A standby that leaves the pair is promoted, if necessary with all that has arrived. */
    run->site.everything = flag_of(points, "needs_everything");
    if (run->site.everything || json_array_size(undone) > 0)
        TRY(site_explain_promotion(run, points, stderr));
    return change(run, "/site/remove", "none");
}

static int show_discarded(const json_t *site, FILE *out)
{
    (void)site;
    fputs("what the primary lacks is being removed; see `shale admin site status`\n", out);
    return 0;
}

static int show_released(const json_t *site, FILE *out)
{
    (void)site;
    fputs("the state is no longer set aside\n", out);
    return 0;
}

int admin_site_discard(struct admin_run *run)
{
    if ((run->words[2] == NULL) == (run->site.point == NULL)) {
        run->usage_error = run->words[2] == NULL ? "missing BUCKET or --point"
                                                 : "specify either BUCKET or --point";
        return ADMIN_USAGE;
    }
    AUTO_STRING url = ADMIN_URL("/site/discard", "accept_loss", run->accept_loss ? "true" : "false",
                                "bucket", run->words[2], "point", run->site.point);
    return admin_post(run, url, run->site.point != NULL ? show_released : show_discarded);
}
