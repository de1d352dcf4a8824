/* The route /buckets/class: the storage class of objects that are written without one. */
#pragma once
#include "admin_call.h"

/* GET ?bucket=NAME */
admin_handler_fn admin_show_bucket_class;
/* POST ?bucket=NAME&class=NAME */
admin_handler_fn admin_set_bucket_class;
