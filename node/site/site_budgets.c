/* See site_budgets.h. */
#include "site_budgets.h"

#include "gateway/budget.h"
#include "meta/features.h"

enum err site_fit_budgets(struct site_run *run)
{
    AUTO_VALUE(access_iterator) accounts = {.client = run->meta, .kind = ACCESS_ACCOUNT};
    uint32_t level = 0;
    TRY(meta_feature_level(run->io, run->meta, &level));
    while (level_has(level, FEATURE_ACCOUNTS) && access_iterator_next(run->io, &accounts)) {
        struct account_id team;
        enum err err = account_find(run->io, run->meta, accounts.name, &team);
        if (err == OK)
            err = budget_provide(run->io, run->meta, &team);
        TRY(err == ERR_NOT_FOUND ? OK : err); /* the record of a number, for example */
    }
    return accounts.err;
}
