/* The commands `shale admin imports`. */
#include "admin_handlers.h"

#include "base/mem.h"
#include "base/text.h"
#include "s3/json_fields.h"

#include <inttypes.h>

static int show(const json_t *response, FILE *out)
{
    const json_t *imports = json_object_get(response, "imports");
    if (json_array_size(imports) == 0) {
        fputs("no import needs attention\n", out);
        return 0;
    }
    fputs("ID          STATE       SOURCE\n", out);
    for (size_t i = 0; i < json_array_size(imports); i++) {
        const json_t *import = json_array_get(imports, i);
        AUTO_STRING line = mem_format("%-12" PRIu64 "%-12s%s", number_of(import, "id"),
                                      text_of(import, "state"), text_of(import, "source"));
        admin_print_text(out, line);
        fputc('\n', out);
    }
    fputs(
        "A successful `shale import` removes its line; for `unchecked`, see `shale admin status`.\n"
        "To accept the data as it is, run `shale admin imports acknowledge ID`.\n",
        out);
    return 0;
}

int admin_imports(struct admin_run *run)
{
    return admin_get(run, "/imports", show);
}

int admin_imports_acknowledge(struct admin_run *run)
{
    uint64_t id = 0;
    if (text_parse_u64(slice_of_text(run->words[2]), UINT64_MAX, &id) != OK)
        return ADMIN_USAGE;
    AUTO_STRING target = mem_format("/imports/acknowledge?id=%" PRIu64, id);
    return admin_post(run, target, show);
}
