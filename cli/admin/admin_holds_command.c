/* `shale admin holds`. */
#include "admin_handlers.h"

#include "s3/json_fields.h"
#include "table.h"

int admin_print_released(const json_t *answer, FILE *out)
{
    fprintf(out,
            "releasing %" JSON_INTEGER_FORMAT " bytes; a recovery from a replica that lags now "
            "would lose the objects that were repacked or transitioned without it\n",
            json_integer_value(json_object_get(answer, "bytes")));
    return 0;
}

int admin_print_holds(const json_t *answer, FILE *out)
{
    const json_t *holds = json_object_get(answer, "replica_holds");
    const char *address = text_of(holds, "address");
    char size[TABLE_SIZE_BYTES];
    fprintf(out, "%s held for lagging metadata replicas%s",
            table_size(number_of(holds, "bytes"), size),
            address[0] != '\0' ? ", such as that on " : "");
    admin_print_text(out, address);
    fputc('\n', out);
    return number_of(holds, "bytes") > 0 ? ADMIN_CARE : 0;
}
