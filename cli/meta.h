/* `shale meta`: a metadata host, and the commands that recover the metadata of a stopped host. */
#pragma once
#include "command.h"

extern const struct command meta_command;
