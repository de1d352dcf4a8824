/* `shale admin holds`. */
#pragma once
#include "admin_ask.h"

admin_show_fn admin_print_holds, admin_print_released;
