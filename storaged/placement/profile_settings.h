/* The rows of SETTING_PROFILE; see storaged/profiles.h. */
#pragma once
#include "policy.h"
#include "storage.h"

/* Read them into a layout that has none yet. */
enum err profile_settings_load(struct io *io, const struct storage *storage, struct layout *layout);

/* Store another promise for a class of `layout`, and put it there.
 * ERR_PRECONDITION: the row has changed since the layout was loaded. */
enum err profile_settings_promise(struct io *io, const struct storage *storage,
                                  struct layout *layout, uint8_t storage_class,
                                  struct class_promise promise);
