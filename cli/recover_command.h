/* `shale recover`. */
#pragma once
#include "command.h"

extern const struct command disaster_recovery_command;
