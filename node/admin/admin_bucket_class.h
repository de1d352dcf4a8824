/* The route /buckets/class: the storage class of objects that are written without one. */
#pragma once
#include "admin.h"

/* GET ?bucket=NAME */
admin_route_fn admin_show_bucket_class;
/* POST ?bucket=NAME&class=NAME */
admin_route_fn admin_set_bucket_class;
