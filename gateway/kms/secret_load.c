/* See secret_load.h. */
#include "secret_load.h"

#include "base/secret_file.h"

#include <sys/stat.h>

struct job {
    const char *path;
    char **secret;
    const char **cause;
    enum err err;
};

static void load(struct lane *lane, void *argument)
{
    (void)lane;
    struct job *job = argument;
    struct stat status;
    if (stat(job->path, &status) == 0 && !S_ISREG(status.st_mode)) {
        *job->cause = "it is not a regular file";
        job->err = ERR_INVALID;
    } else {
        job->err = secret_file_read(job->path, job->secret, job->cause);
    }
}

enum err secret_load(struct io *io, struct lane *lane, const char *path, char **out_secret,
                     const char **out_cause)
{
    struct job job = {.path = path, .secret = out_secret, .cause = out_cause};
    enum err err = lane_run(io, lane, load, &job);
    if (err != OK)
        *out_cause = err_text(err);
    return err != OK ? err : job.err;
}
