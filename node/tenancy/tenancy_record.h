/* What the operations of tenancy.h share: records, refusals and provisioning steps. */
#pragma once
#include "plan.h"
#include "tenancy.h"

/* Starts all zero. */
struct tenancy_record {
    char *name;
    struct bytes stored; /* empty: there is no such record */
    json_t *value;       /* an object to edit; empty: no record */
};
void tenancy_record_deinit(struct tenancy_record *record);
/* Read the record "KIND/NAME" in place of what `record` held. */
enum err tenancy_record_load(struct tenancy *tenancy, const char *kind, const char *name,
                             struct tenancy_record *record);
/* Whether `value` differs from what is stored. */
bool tenancy_record_is_edited(const struct tenancy_record *record);
/* Store an edited value. ERR_PRECONDITION: the record has changed since it was read. */
enum err tenancy_record_save(struct tenancy *tenancy, struct tenancy_record *record);
/* Add the records of a kind to the object `records`, by name. ERR_LIMIT: there are too many. */
enum err tenancy_record_list(struct tenancy *tenancy, const char *kind, json_t *records);

/* A member of a record; "" or 0 if it is absent. */
const char *tenancy_text(const json_t *object, const char *key);
uint64_t tenancy_number(const json_t *object, const char *key);

/* Set the reason and the cause, and return ERR_INVALID. */
enum err tenancy_refuse(struct tenancy *tenancy, const char *reason, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Add the steps of a provisioning file, which can refer to no other input, to an empty plan. */
enum err tenancy_plan_read(struct tenancy *tenancy, const json_t *file,
                           struct provision_plan *plan);
/* Check the steps against the stored state. With `applies`, also apply them, but create no bucket.
 */
enum err tenancy_plan_run(struct tenancy *tenancy, const struct provision_plan *plan, bool applies);
