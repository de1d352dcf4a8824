/* See sim_long_outage.h. */
#include "sim_long_outage.h"

#include "meta/settings.h"

enum { ENTRIES = 600 };

enum err outage_grow_log(struct io *io, struct node *node)
{
    static const uint8_t filler[META_SETTING_BYTES_MAX];
    for (unsigned i = 0; i <= ENTRIES; i++) {
        struct slice value = slice_of(filler, i < ENTRIES ? sizeof filler : 0);
        while (meta_setting_put(io, node_meta_client(node), SETTING_ROOT_VARIABLES, 2, NULL,
                                value) != OK)
            TRY(io_sleep_ms(io, 100));
    }
    return OK;
}
