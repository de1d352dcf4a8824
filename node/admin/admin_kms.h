/* The routes of the admin API for encryption keys. */
#pragma once
#include "admin_call.h"

/* GET /kms, /kms/keys and /kms/key. */
admin_handler_fn admin_show_kms, admin_list_kms_keys, admin_show_kms_key;
/* GET /kms without the texts that can name an object, a bucket or a key. */
admin_handler_fn admin_show_kms_redacted;
/* POST /kms/key/create, rotate, disable and enable, and /kms/rewrap. */
admin_handler_fn admin_create_kms_key, admin_rotate_kms_key, admin_disable_kms_key,
    admin_enable_kms_key, admin_rewrap_kms;
