/* The machine and the settings of a server, for bug reports. */
#pragma once
#include "options.h"

/* Lines of "name: value". They are an allow-list of numbers, switches and listen addresses; of
 * anything else they say only whether it is set. Release the text with mem_free. */
char *server_settings_describe(const struct server_options *options);
