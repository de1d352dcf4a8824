/* The SHALE_ variables that a server may find in its environment. */
#pragma once
#include "options.h"

/* Defined in main.c. Its commands share shells, images and files of variables with the server. */
extern const struct command shale_command;

/* ERR_INVALID after a usage error about an unknown variable has been printed. */
enum err server_variables_check(const struct server_options *options,
                                const struct command *command);
