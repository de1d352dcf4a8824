/* The routes /redundancy and /classes: the erasure profile of the cluster and of each storage
 * class. */
#pragma once
#include "admin_call.h"

/* GET and POST /redundancy. */
admin_handler_fn admin_show_redundancy, admin_set_redundancy;
/* GET and POST /classes. */
admin_handler_fn admin_list_classes, admin_set_class;
