/* The known damage on which an audit (storaged/audit.h) rests. */
#pragma once
#include "meta/usage.h"
#include "storaged/audit.h"

/* One class for each live block that is damaged, in no order. Errors: meta/client.h. */
enum err audit_list_damaged(struct io *io, const struct audit *audit, struct usage_page **out_page);
/* Whether blocks beyond those may be unreadable. */
bool audit_has_unlisted_losses(const struct audit *audit);
