/* The commands for the log level, restarts, scrubs and drives. */
#include "admin_handlers.h"

#include "admin_show_health.h"
#include "admin_wait.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "expand.h"
#include "s3/json_fields.h"

#include <stdio.h>
#include <string.h>

/* --- this host --- */

int admin_run_log_level(struct admin_run *run)
{
    if (run->word_count == 1)
        return admin_get(run, "/log", admin_show_log);
    AUTO_STRING url = ADMIN_URL("/log", "level", run->words[1]);
    run->word_count = 1; /* --watch must not undo the changes of other administrators */
    return admin_post(run, url, admin_show_log);
}

int admin_print_restart(const json_t *answer, FILE *out)
{
    bool restarts = json_is_false(json_object_get(answer, "dry_run"));
    fputs(restarts ? "restarting\n" : "a restart is allowed\n", out);
    return 0;
}

/* What was asked for is done. */
static int look_after(struct admin_run *run, int (*look)(struct admin_run *run))
{
    run->word_count = 1;
    int status = look(run);
    return run->watch || status > ADMIN_CARE ? status : 0;
}

int admin_run_scrub(struct admin_run *run)
{
    if (run->word_count == 1)
        return admin_get(run, "/scrub", admin_show_scrub_state);
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", "/scrub", &answer);
    json_decref(answer);
    return status != 0 ? status : look_after(run, admin_run_scrub);
}

/* --- drives --- */

/* Other hosts tell the end of a directory, of this many bytes. */
enum { TOLD_BYTES = 63 };

bool admin_drive_is_called(const json_t *drive, const char *name)
{
    const char *id = json_string_value(json_object_get(drive, "id"));
    const char *directory = json_string_value(json_object_get(drive, "directory"));
    if (id == NULL || directory == NULL)
        return false;
    size_t told = strlen(directory);
    size_t given = strlen(name);
    if (told == TOLD_BYTES && given > told)
        name += given - told;
    /* Shells complete a directory with a slash. */
    return strcmp(name, id) == 0 || (strncmp(name, directory, told) == 0 &&
                                     (name[told] == '\0' || strcmp(name + told, "/") == 0));
}

/* The id of the drive that people call so; NULL after a complaint. */
static const char *find_drive(const json_t *answer, const char *name)
{
    const char *found = NULL;
    for (unsigned i = 0; i < 2; i++) {
        size_t index = 0;
        json_t *drive = NULL;
        json_array_foreach(json_object_get(answer, i == 0 ? "drives" : "others"), index, drive)
        {
            if (!admin_drive_is_called(drive, name))
                continue;
            if (found != NULL) {
                fprintf(stderr, "shale: drive '%s' exists on several hosts; specify it by ID\n",
                        name);
                return NULL;
            }
            found = json_string_value(json_object_get(drive, "id"));
        }
    }
    if (found == NULL)
        fprintf(stderr,
                "shale: drive '%s' not found; run 'shale admin drives' to list the drives\n", name);
    return found;
}

/* NULL: the drive is not on the host that has responded. */
static json_t *own_drive(const json_t *answer, const char *id)
{
    const json_t *drives = json_object_get(answer, "drives");
    for (size_t i = 0; i < json_array_size(drives); i++)
        if (strcmp(text_of(json_array_get(drives, i), "id"), id) == 0)
            return json_array_get(drives, i);
    return NULL;
}

/* Why the drain of a drive would never be seen to end, or NULL. */
static const char *endless_drain(const json_t *answer, const char *id)
{
    const json_t *drives = json_object_get(answer, "drives");
    const json_t *drive = own_drive(answer, id);
    if (drive == NULL)
        return "only its own host knows when it can be removed; select that host with --address";
    const char *state = text_of(drive, "state");
    if (strcmp(state, "ok") != 0 && strcmp(state, "full") != 0 && strcmp(state, "draining") != 0)
        return "it is not online; omit --wait, and then run `shale admin rebalance wait`";
    for (size_t i = 0; i < json_array_size(drives); i++) {
        const json_t *other = json_array_get(drives, i);
        if (strcmp(text_of(other, "id"), id) != 0 &&
            strcmp(text_of(other, "state"), "draining") != 0)
            return NULL;
    }
    return "its host would have no other drive; add one, or use `shale admin hosts remove`";
}

static int show_drain(const json_t *drive, FILE *out)
{
    admin_print_text(out, text_of(drive, "directory"));
    if (flag_of(drive, "removable"))
        fputs(" can be removed\n", out);
    else if (number_of(drive, "slots") > 0)
        fputs(" still has shards; `shale admin rebalance` shows the progress\n", out);
    else
        fputs(" may still have a metadata replica\n", out);
    return flag_of(drive, "removable") ? 0 : ADMIN_CARE;
}

static int check_drain(struct admin_run *run, const void *id)
{
    json_auto_t *answer = NULL;
    TRY(admin_ask(run, "GET", "/drives", &answer));
    json_t *drive = own_drive(answer, id);
    if (drive != NULL && strcmp(text_of(drive, "state"), "draining") == 0)
        return admin_show(run, json_incref(drive), show_drain);
    fputs("shale: cannot wait for the drain: it was cancelled, or the drive has failed; see "
          "`shale admin drives`\n",
          run->errors);
    run->is_refused = true;
    return ADMIN_CARE;
}

int admin_run_drives(struct admin_run *run)
{
    if (run->word_count == 1)
        return admin_get(run, "/drives", admin_show_drives);
    json_auto_t *answer = NULL;
    json_auto_t *done = NULL;
    TRY(admin_ask(run, "GET", "/drives", &answer));
    const char *id = find_drive(answer, run->words[2]);
    if (id == NULL)
        return ADMIN_CARE;
    const char *obstacle = run->wait ? endless_drain(answer, id) : NULL;
    if (obstacle != NULL) {
        fprintf(stderr, "shale: cannot drain the drive with --wait: %s\n", obstacle);
        return ADMIN_CARE;
    }
    AUTO_STRING target = mem_format("/drives/%s?id=%s", run->words[1], id);
    TRY(admin_ask(run, "POST", target, &done));
    return run->wait ? admin_wait(run, check_drain, id) : look_after(run, admin_run_drives);
}

static int print_added_drive(const json_t *answer, FILE *out)
{
    const char *directory = json_string_value(json_object_get(answer, "directory"));
    const char *outcome = json_string_value(json_object_get(answer, "outcome"));
    if (directory == NULL || outcome == NULL)
        return ADMIN_CARE;
    admin_print_text(out, directory);
    fputs(strcmp(outcome, "formatted") == 0  ? " was added as a new drive\n"
          : strcmp(outcome, "reopened") == 0 ? " was reopened\n"
                                             : " is already in use\n",
          out);
    if (json_is_true(json_object_get(answer, "new_directory")))
        fprintf(out,
                "add it to the server's command line%s too, so that the settings list all drives\n",
                json_is_true(json_object_get(answer, "fast")) ? " with --fast-drive" : "");
    return 0;
}

static enum err take_directory(void *directories, const char *text)
{
    text_list_append(directories, text);
    return OK;
}

/* Stops at the first refusal. The command can be repeated, because a drive in use is left alone. */
int admin_run_add_drives(struct admin_run *run)
{
    enum { FIRST_OPERAND = 2, RANGE_MAX = 64 };
    AUTO_VALUE(bytes) directories = {.max = ADMIN_WORDS_MAX * RANGE_MAX * (EXPAND_BYTES_MAX + 1)};
    for (unsigned i = FIRST_OPERAND; i < run->word_count; i++) {
        if (expand_ranges(run->words[i], RANGE_MAX, take_directory, &directories) != OK) {
            run->usage_error =
                "expected a directory, or a range of at most 64 such as /srv/d{7...9}";
            return ADMIN_USAGE;
        }
    }
    TEXT_LIST_EACH (directory, &directories) {
        AUTO_STRING url =
            ADMIN_URL("/drives/add", "directory", directory, "fast", admin_switch(run->fast));
        int status = admin_post(run, url, print_added_drive);
        if (status != 0)
            return status;
    }
    return 0;
}
