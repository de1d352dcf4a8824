/* See admin_replication_command.h. */
#include "admin_replication_command.h"

#include "base/choice.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "base/size.h"
#include "s3/json_fields.h"
#include "table.h"

#include <assert.h>
#include <inttypes.h>

enum { CHANGE_TIMEOUT_S = 60 }; /* the server waits for several requests to the target */

/* --- status --- */

static void print_line(FILE *out, const char *label, const char *text)
{
    fprintf(out, "  %-18s", label);
    admin_print_text(out, text);
    fputc('\n', out);
}

static void print_rule(FILE *out, const json_t *rule)
{
    const char *prefix = text_of(rule, "prefix");
    const char *class = text_of(rule, "storage_class");
    AUTO_STRING text = mem_format(
        "%s%s%s%s%s%s%s%s%s", prefix[0] != '\0' ? "keys that start with " : "all keys", prefix,
        flag_of(rule, "has_tags") ? ", by tags" : "",
        flag_of(rule, "existing") ? "" : ", only new versions",
        flag_of(rule, "delete_markers") ? "" : ", without delete markers",
        flag_of(rule, "deletions") ? ", with permanent deletions" : "",
        class[0] != '\0' ? ", as " : "", class, flag_of(rule, "enabled") ? "" : " (disabled)");
    print_line(out, "rule:", text);
}

static void print_failures(FILE *out, const json_t *target)
{
    const json_t *failures = json_object_get(target, "failures");
    uint64_t failed = number_of(json_object_get(target, "backlog"), "failed");
    for (size_t i = 0; i < json_array_size(failures); i++) {
        const json_t *failure = json_array_get(failures, i);
        AUTO_STRING text = mem_format("%s (%sversion %s): %s", text_of(failure, "key"),
                                      flag_of(failure, "deletion") ? "deletion of " : "",
                                      text_of(failure, "version_id"), text_of(failure, "reason"));
        print_line(out, "failed:", text);
    }
    if (failed > json_array_size(failures))
        fprintf(out, "  %-18sand %" PRIu64 " more\n",
                "failed:", failed - json_array_size(failures));
}

static void print_target(FILE *out, const json_t *target)
{
    char size[TABLE_SIZE_BYTES];
    const json_t *backlog = json_object_get(target, "backlog");
    const json_t *rules = json_object_get(target, "rules");
    const json_t *error = json_object_get(target, "error");
    const char *up_to = text_of(target, "replicated_up_to");
    AUTO_STRING title = mem_format("%s -> %s (%s)", text_of(target, "bucket"),
                                   text_of(target, "url"), text_of(target, "id"));
    admin_print_text(out, title);
    fputc('\n', out);
    print_line(out, "state:", text_of(target, "state"));
    print_line(out, "replicated up to:", up_to[0] != '\0' ? up_to : "not known");
    if (text_of(target, "last_contact")[0] != '\0')
        print_line(out, "last contact:", text_of(target, "last_contact"));
    fprintf(out, "  %-18s%" PRIu64 " version%s, %s\n", "backlog:", number_of(backlog, "versions"),
            number_of(backlog, "versions") == 1 ? "" : "s",
            table_size(number_of(backlog, "bytes"), size));
    if (number_of(backlog, "deletions") > 0)
        fprintf(out, "  %-18s%" PRIu64 " of them, which wait for earlier writes%s\n",
                "deletions:", number_of(backlog, "deletions"),
                number_of(backlog, "failed") > 0 ? "; see `shale admin replication skip`" : "");
    for (size_t i = 0; i < json_array_size(rules); i++)
        print_rule(out, json_array_get(rules, i));
    if (number_of(target, "bytes_per_second") != 0)
        fprintf(out, "  %-18s%s/s\n",
                "rate limit:", table_size(number_of(target, "bytes_per_second"), size));
    if (json_is_object(error)) {
        AUTO_STRING text =
            mem_format("for %s: %s", table_duration(number_of(error, "seconds"), size),
                       text_of(error, "cause"));
        print_line(out, "error:", text);
    }
    print_failures(out, target);
}

static int show_status(const json_t *answer, FILE *out)
{
    const json_t *targets = json_object_get(answer, "targets");
    int status = 0;
    if (json_array_size(targets) == 0)
        fputs("there are no replication targets; see `shale admin replication add`\n", out);
    for (size_t i = 0; i < json_array_size(targets); i++) {
        const json_t *target = json_array_get(targets, i);
        const char *state = text_of(target, "state");
        fputs(i > 0 ? "\n" : "", out);
        print_target(out, target);
        if (strcmp(state, "failing") == 0 || strcmp(state, "unknown") == 0)
            status = ADMIN_CARE;
    }
    return status;
}

/* What --wait waits for. */
static int show_if_caught_up(const json_t *answer, FILE *out)
{
    const json_t *targets = json_object_get(answer, "targets");
    int status = show_status(answer, out);
    for (size_t i = 0; i < json_array_size(targets); i++) {
        const json_t *target = json_array_get(targets, i);
        if (strcmp(text_of(target, "state"), "ok") != 0 ||
            number_of(json_object_get(target, "backlog"), "versions") > 0)
            status = ADMIN_CARE;
    }
    return status;
}

/* Skips a NULL value. */
static void add_parameter(char **target, const char *name, const char *value)
{
    AUTO_STRING former = *target;
    *target = ADMIN_URL(former, name, value);
}

int admin_replication_status(struct admin_run *run)
{
    json_auto_t *targets = json_array();
    for (AUTO_STRING after = NULL;;) {
        AUTO_STRING target = NULL;
        json_auto_t *page = NULL;
        target = mem_format("/replication");
        add_parameter(&target, "bucket", run->word_count > 2 ? run->words[2] : NULL);
        add_parameter(&target, "check", run->word_count > 2 ? "true" : NULL);
        add_parameter(&target, "after", after);
        TRY(admin_ask(run, "GET", target, &page));
        (void)json_array_extend(targets, json_object_get(page, "targets")); /* it may have none */
        if (text_of(page, "next")[0] == '\0')
            break;
        mem_free(after);
        after = mem_format("%s", text_of(page, "next"));
    }
    return admin_show(run, json_pack("{s:O}", "targets", targets),
                      run->wait ? show_if_caught_up : show_status);
}

/* --- changes --- */

static int refuse(struct admin_run *run, const char *cause)
{
    run->usage_error = cause;
    return ADMIN_USAGE;
}

/* The route of the action, with its operands. */
static int begin_target(struct admin_run *run, char **target)
{
    const char *name = run->word_count > 3 ? run->words[3] : NULL;
    if (name != NULL && strpbrk(name, "@?") != NULL) /* the audit log would record it */
        return refuse(run, "the URL must have no credentials or query; set SHALE_TARGET_ACCESS_KEY "
                           "and SHALE_TARGET_SECRET_KEY");
    *target = mem_format("/replication/%s", run->words[1]);
    add_parameter(target, "bucket", run->words[2]);
    add_parameter(target, "target", name);
    return 0;
}

static int add_rate_limit(struct admin_run *run, char **target)
{
    const char *word = run->replication.rate_limit;
    if (word == NULL)
        return 0;
    uint64_t limit = 0;
    if (!choice_is_none(word) && (size_parse_rate(word, &limit) != OK || limit == 0))
        return refuse(run, "--rate-limit must be a positive size per second such as 10MiB, or off");
    AUTO_STRING value = limit != 0 ? mem_format("%" PRIu64, limit) : mem_format("none");
    add_parameter(target, "bytes_per_second", value);
    return 0;
}

static int add_field(struct admin_run *run, json_t *body, const char *name, const char *text)
{
    if (text == NULL || json_object_set_new(body, name, json_string(text)) == 0)
        return 0;
    return refuse(run, "the credentials, the region and the CA must be valid UTF-8");
}

static int add_ca(struct admin_run *run, json_t *body)
{
    const char *path = run->target.ca_path;
    char *text = NULL;
    const char *cause = NULL;
    if (path == NULL || path[0] == '\0')
        return add_field(run, body, "ca", path);
    if (secret_file_read(path, &text, &cause) != OK) {
        fprintf(stderr, "shale: cannot read the CA from %s: %s\n", path, cause);
        return ADMIN_CARE;
    }
    int status = add_field(run, body, "ca", text);
    secret_free(text);
    return status;
}

static int post(struct admin_run *run, char **target, admin_show_fn *show)
{
    run->call_timeout_s = CHANGE_TIMEOUT_S;
    return admin_post(run, *target, show);
}

static int post_settings(struct admin_run *run, char **target, bool with_credentials,
                         admin_show_fn *show)
{
    const struct replication_flags *flags = &run->replication;
    json_auto_t *body = json_object();
    if (with_credentials && (flags->access_key == NULL || flags->secret_key == NULL))
        return refuse(run, "the target's credentials are missing; set SHALE_TARGET_ACCESS_KEY and "
                           "SHALE_TARGET_SECRET_KEY");
    TRY(add_rate_limit(run, target));
    TRY(add_field(run, body, "access_key", with_credentials ? flags->access_key : NULL));
    TRY(add_field(run, body, "secret_key", with_credentials ? flags->secret_key : NULL));
    TRY(add_field(run, body, "region", flags->region));
    TRY(add_ca(run, body));
    char *text = json_dumps(body, JSON_COMPACT);
    assert(text != NULL); /* out of memory */
    run->body = slice_of_text(text);
    int status = post(run, target, show);
    run->body = slice_of(NULL, 0);
    secret_free(text);
    return status;
}

static int show_added(const json_t *answer, FILE *out)
{
    static const char *const sentences[][2] = {
        {"created_target_bucket", "created the target bucket"},
        {"enabled_target_versioning", "enabled versioning of the target bucket"},
        {"enabled_versioning",
         "enabled versioning of this bucket, which ends appends to its objects"},
        {"added_target",
         "added the target; existing objects that its rules select are being copied"},
        {"updated_target", "updated the settings of the target"},
    };
    const json_t *changes = json_object_get(answer, "changes");
    for (size_t i = 0; i < json_array_size(changes); i++) {
        for (size_t k = 0; k < sizeof sentences / sizeof sentences[0]; k++) {
            if (slice_equal_text(slice_of_text(json_string_value(json_array_get(changes, i))),
                                 sentences[k][0]))
                fprintf(out, "%s\n", sentences[k][1]);
        }
    }
    if (json_array_size(changes) == 0)
        fputs("the target is set up already; nothing was changed\n", out);
    if (flag_of(answer, "cannot_unlock"))
        fputs("note: releasing a legal hold or shortening a retention will not replicate, unless "
              "the key gets s3:BypassGovernanceRetention and s3:PutObjectLegalHold\n",
              out);
    return 0;
}

int admin_replication_add(struct admin_run *run)
{
    const struct replication_flags *flags = &run->replication;
    AUTO_STRING target = NULL;
    TRY(begin_target(run, &target));
    add_parameter(&target, "prefix", run->prefix);
    add_parameter(&target, "deletions", flags->deletions ? "true" : NULL);
    add_parameter(&target, "no_rule", flags->no_rule ? "true" : NULL);
    add_parameter(&target, "storage_class", flags->storage_class);
    return post_settings(run, &target, true, show_added);
}

static int show_changed(const json_t *answer, FILE *out)
{
    (void)answer;
    fputs("stored the settings of the target\n", out);
    return 0;
}

int admin_replication_set(struct admin_run *run)
{
    const struct replication_flags *flags = &run->replication;
    AUTO_STRING target = NULL;
    if (flags->pause && flags->resume)
        return refuse(run, "--pause and --resume exclude each other");
    TRY(begin_target(run, &target));
    add_parameter(&target, "paused", flags->pause ? "true" : flags->resume ? "false" : NULL);
    return post_settings(run, &target, flags->new_credentials, show_changed);
}

static int show_skipped(const json_t *answer, FILE *out)
{
    (void)answer;
    fputs("deletions no longer wait for the failed versions, which are still retried\n", out);
    return 0;
}

int admin_replication_skip(struct admin_run *run)
{
    AUTO_STRING target = NULL;
    TRY(begin_target(run, &target));
    return post(run, &target, show_skipped);
}

static int show_resyncing(const json_t *answer, FILE *out)
{
    (void)answer;
    fputs("every version is being compared with the target, and sent if it is missing\n", out);
    return 0;
}

int admin_replication_resync(struct admin_run *run)
{
    AUTO_STRING target = NULL;
    TRY(begin_target(run, &target));
    return post(run, &target, show_resyncing);
}

static int show_removed(const json_t *answer, FILE *out)
{
    (void)answer;
    fputs("removed the target; its objects remain\n", out);
    return 0;
}

int admin_replication_remove(struct admin_run *run)
{
    AUTO_STRING target = NULL;
    TRY(begin_target(run, &target));
    return post(run, &target, show_removed);
}
