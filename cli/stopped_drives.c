/* See stopped_drives.h. */
#include "stopped_drives.h"

#include "base/mem.h"
#include "data_directory.h"
#include "expand.h"
#include "places.h"
#include "runtime/runtime.h"
#include "storaged/survey.h"
#include "vacant.h"

#include <stdio.h>
#include <unistd.h>

void stopped_drives_deinit(struct stopped_drives *drives)
{
    for (uint32_t i = 0; i < drives->count; i++)
        mem_free(drives->directories[i]);
}

static enum err take_directory(void *context, const char *text)
{
    struct stopped_drives *drives = context;
    uint32_t at = drives->count;
    if (at == META_DRIVES_MAX)
        return ERR_LIMIT;
    drives->directories[at] = mem_format("%s", text);
    drives->count++;
    return OK;
}

enum err stopped_drives_parse(struct stopped_drives *drives, const struct command_line *line)
{
    AUTO_STRING expected =
        mem_format("a directory or a range such as /mnt/d{1...6}, and at most %d directories",
                   META_DRIVES_MAX);
    for (uint32_t i = 0; i < line->operand_count; i++) {
        const char *pattern = line->operands[i];
        if (strcmp(pattern, "-") == 0 ||
            expand_ranges(pattern, META_DRIVES_MAX, take_directory, drives) != OK)
            return command_refuse_operand(line->command, pattern, expected);
    }
    data_directories_find_drives(drives->directories, drives->count, DRIVES_BY_CONTENT);
    return OK;
}

static bool check_places(const struct stopped_drives *drives)
{
    for (uint32_t i = 0; i < drives->count; i++) {
        AUTO_STRING why = places_examine_drive(drives->directories[i], R_OK | W_OK);
        if (why != NULL) {
            fprintf(stderr, "shale: cannot use %s: %s\n", drives->directories[i], why);
            return false;
        }
    }
    return true;
}

static void ignore_damage(void *context, const struct survey_damage *damage)
{
    (void)context, (void)damage;
}

/* Metadata drives are no operands of the server, so they are easily forgotten. The replicas on the
 * data drives may lack acknowledged changes that they have. */
static enum err check_metadata_drives(struct io *io, const struct stopped_drives *drives)
{
    struct survey_options options = {.directories = (const char *const *)drives->directories,
                                     .directory_count = drives->count,
                                     .on_damage = ignore_damage};
    struct survey *survey = NULL;
    const char *bad = NULL;
    if (survey_open(io, &options, &bad, &survey) != OK)
        return OK; /* the command reports what is wrong with its drives */
    struct survey_absent_drive absent[META_DRIVES_MAX];
    uint32_t count = survey_absent(survey, absent, META_DRIVES_MAX);
    enum err err = OK;
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING path = mem_format("%s/superblock", absent[i].path);
        struct file_info info;
        if (!absent[i].keeps_metadata || io_stat(io, path, &info) != OK)
            continue;
        fprintf(stderr,
                "shale: the metadata drive %s is not given; add it to the directories, or "
                "unmount it if it has failed\n",
                absent[i].path);
        err = ERR_INVALID;
    }
    survey_close(survey);
    return err;
}

/* As a server does: none runs beside this. */
static enum err lock_drives(struct io *io, struct stopped_drives *drives)
{
    TRY(check_metadata_drives(io, drives));
    for (uint32_t i = 0; i < drives->count; i++) {
        AUTO_STRING path = mem_format("%s/superblock", drives->directories[i]);
        enum err err = io_open(io, path, FILE_WRITE, &drives->locks[i]);
        if (err == OK)
            err = io_lock(io, drives->locks[i]);
        if (err == OK)
            continue;
        fprintf(stderr, "shale: %s: %s\n", drives->directories[i],
                err == ERR_NOT_FOUND ? "not a Shale drive" : err_text(err));
        return err;
    }
    return OK;
}

/* A server runs no replica on such a drive, so a recovery must not choose one there. */
static void drop_without_superblock(struct io *io, struct stopped_drives *drives)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < drives->count; i++) {
        AUTO_STRING directory = drives->directories[i];
        AUTO_STRING superblock = mem_format("%s/superblock", directory);
        AUTO_STRING segments = mem_format("%s/segments", directory);
        struct file_info info;
        if (io_stat(io, superblock, &info) == ERR_NOT_FOUND && io_stat(io, segments, &info) == OK)
            fprintf(stderr, "shale: %s has lost its superblock; skipping it\n", directory);
        else
            drives->directories[left++] = TAKE(directory);
    }
    drives->count = left;
}

struct locked_run {
    struct stopped_drives *drives;
    stopped_drives_fn *fn;
    void *context;
    enum err err;
};

static void run_fiber(struct io *io, void *argument)
{
    struct locked_run *run = argument;
    struct stopped_drives *drives = run->drives;
    bool is_done = false;
    if (drives->count > 0 && drives->prepare != NULL)
        run->err = drives->prepare(io, run->context, &is_done);
    if (run->err != OK || is_done)
        return;
    if (drives->count > 0) {
        drop_without_superblock(io, drives);
        drives->count = vacant_drop(io, drives->directories, drives->count);
        run->err = drives->count > 0 ? lock_drives(io, drives) : ERR_NOT_FOUND;
    }
    if (run->err == OK)
        run->err = run->fn(io, run->context);
    for (uint32_t i = 0; i < drives->count; i++)
        file_close(drives->locks[i]);
}

enum err stopped_drives_run(struct stopped_drives *drives, stopped_drives_fn *fn, void *context)
{
    struct locked_run run = {.drives = drives, .fn = fn, .context = context};
    struct runtime_options options = {.reactor_count = 1};
    struct runtime *runtime = NULL;
    if (!check_places(drives))
        return ERR_INVALID;
    if (runtime_new(&options, &runtime) != OK) {
        fprintf(stderr,
                "shale: cannot start: out of threads, memory or file descriptors; check ulimit\n");
        return ERR_IO;
    }
    runtime_run(runtime, run_fiber, &run);
    runtime_free(runtime);
    return run.err;
}
