/* See admin_holds_command.h. */
#include "admin_holds_command.h"

static int show(const json_t *answer, FILE *out)
{
    fprintf(out,
            "releasing %" JSON_INTEGER_FORMAT " bytes; a recovery from a replica that lags now "
            "would lose the objects that were repacked or transitioned without it\n",
            json_integer_value(json_object_get(answer, "bytes")));
    return 0;
}

int admin_release_holds_command(struct admin_run *run)
{
    json_t *answer = NULL;
    int status = admin_ask(run, "POST", "/holds/release", &answer);
    return status != 0 ? status : admin_show(run, answer, show);
}
