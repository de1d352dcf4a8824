/* See server_variables.h. */
#include "server_variables.h"

#include "base/mem.h"
#include "plan_files.h"
#include "s3/body.h"

struct search {
    const char *name;
    bool is_found;
};

static enum err read_input(void *context, enum input_kind kind, const char *name, struct bytes *out,
                           char **out_cause)
{
    struct search *search = context;
    struct provision_source local = provision_local_source(NULL);
    AUTO_STRING file_form = mem_format("%s_FILE", name);
    search->is_found |= kind == INPUT_VARIABLE &&
                        (strcmp(search->name, name) == 0 || strcmp(search->name, file_form) == 0);
    return local.read(local.context, kind, name, out, out_cause);
}

/* Whether the provisioning file has {env: NAME}. An invalid file stops the start anyway, and with a
 * message about the real cause. */
static bool is_provisioned(const char *path, const char *name)
{
    struct search search = {.name = name};
    struct provision_source source = {.read = read_input, .context = &search, .tolerant = true};
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = NULL;
    body_library_init();
    return provision_plan_read(plan, &source, path, &error) != OK || search.is_found;
}

static bool has_use(const void *settings, const char *name)
{
    const struct server_options *options = settings;
    return strcmp(name, "SHALE_DRIVES") == 0 || /* the systemd units expand it */
           (options->provision != NULL && is_provisioned(options->provision, name));
}

enum err server_variables_check(const struct server_options *options, const struct command *command)
{
    return command_check_variables(command, &shale_command, has_use, options);
}
