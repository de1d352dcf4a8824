/* Accounts (docs/reference/accounts.md). Each user, group, policy and bucket belongs to one: to a
 * team's, or to the default account, which has an empty name and needs no record.
 *
 * A team's users, groups and policies are stored as ACCOUNT/NAME. The lists in their records have
 * local names, so they cannot refer to another account. A bucket has its account in its owner.
 *
 * Records of the kind ACCESS_ACCOUNT are JSON. That of a name is {"number": TEXT, "buckets": N,
 * "quota": N, "limits": as a user's, "block_public": true, "ceiling": POLICY, "kms_keys":
 * [NAME...], "targets": [NAME...], "public_access": BITS}; the account itself sets only the last.
 * That of a number is {"name": NAME}, and stays for good, so that no number is used twice. */
#pragma once
#include "meta/iterators.h"
#include "s3/policy.h"

#include <jansson.h>

enum {
    ACCOUNT_NAME_BYTES_MAX = 32,
    ACCOUNT_BUCKETS_DEFAULT = 100,
    ACCOUNT_BUCKETS_MAX = 10'000,
    ACCOUNT_RECORDS_MAX = 1000, /* users with roles, groups, and policies of a team, each */
    ACCOUNT_USER_KEYS_MAX = 20,
};
#define ACCOUNT_NAME_RULE "2 to 32 lower-case letters, digits and hyphens, starting with a letter"
/* Of the record that the default account can have. No team has it. */
#define DEFAULT_ACCOUNT_NAME "default"

struct account_id {
    char name[ACCOUNT_NAME_BYTES_MAX + 1];
    char number[sizeof S3_ACCOUNT_ID];
};
extern const struct account_id DEFAULT_ACCOUNT;

static inline bool account_is_team(const struct account_id *account)
{
    return account->name[0] != '\0';
}

/* --- names --- */

static inline bool account_name_is_valid(struct slice name)
{
    for (size_t i = 0; i < name.bytes; i++) {
        uint8_t c = name.data[i];
        if ((c < 'a' || c > 'z') && (i == 0 || ((c < '0' || c > '9') && c != '-')))
            return false;
    }
    return name.bytes >= 2 && name.bytes <= ACCOUNT_NAME_BYTES_MAX &&
           !slice_equal_text(name, DEFAULT_ACCOUNT_NAME);
}

/* The ACCOUNT of ACCOUNT/NAME, else empty. A policy or group of the default account can have such a
 * name too, as long as there is no such account. */
static inline struct slice account_prefix(struct slice name)
{
    struct slice prefix = slice_first(name, slice_find(name, '/'));
    return prefix.bytes < name.bytes && account_name_is_valid(prefix) ? prefix : slice_of("", 0);
}

/* The name under which `account` stores `name`, which may have the prefix already. For mem_free. */
char *account_qualify(const struct account_id *account, struct slice name);
/* What `account` calls the record that is stored as `name`. */
struct slice account_local_name(const struct account_id *account, struct slice name);

/* --- buckets --- */

/* It is followed by NUMBER/NAME. */
#define ACCOUNT_OWNER_PREFIX "account/"

/* The number of the account that has the bucket with this `owner`, from which it borrows. */
static inline struct slice account_number_of_owner(const char *owner)
{
    size_t start = strlen(ACCOUNT_OWNER_PREFIX), digits = strlen(S3_ACCOUNT_ID);
    bool is_teams = strncmp(owner, ACCOUNT_OWNER_PREFIX, start) == 0 &&
                    s3_is_team_number(slice_first(slice_of_text(owner + start), digits));
    return is_teams ? slice_of(owner + start, digits) : SLICE_LITERAL(S3_ACCOUNT_ID);
}

static inline bool account_owns(const struct account_id *account, const struct bucket *bucket)
{
    return slice_equal_text(account_number_of_owner(bucket->owner), account->number);
}

struct account_id account_of_owner(const char *owner);
/* The owner of a team's buckets. For mem_free. */
char *account_owner(const struct account_id *team);

/* Make the zeroed `terms` those of a selection that has at least the team's buckets. */
void account_select_buckets(const struct account_id *team, struct bytes *terms);
/* An iterator with that selection, which borrows `terms`. */
struct bucket_iterator account_bucket_candidates(struct meta_client *meta,
                                                 const struct account_id *team,
                                                 struct bytes *terms);

/* --- records --- */

/* Whether all hosts, also those of the other site, know accounts, roles and the rights of IAM. */
enum err accounts_are_available(struct io *io, struct meta_client *meta, bool *out_are);

/* The team of that name. ERR_NOT_FOUND, for any text. */
enum err account_find(struct io *io, struct meta_client *meta, struct slice name,
                      struct account_id *out_account);
/* Likewise. */
enum err account_find_by_number(struct io *io, struct meta_client *meta, struct slice number,
                                struct account_id *out_account);
/* The account of the user, group or policy that is stored as `name`. */
enum err account_of_name(struct io *io, struct meta_client *meta, struct slice name,
                         struct account_id *out_account);
/* Its record, which the caller releases. ERR_NOT_FOUND: the team has been removed. */
enum err account_load(struct io *io, struct meta_client *meta, const struct account_id *account,
                      json_t **out_record);
/* The bits of a public access block that apply to all buckets of an account with this record. */
uint8_t account_public_access(const json_t *record);
/* The same for the account of a bucket. */
enum err account_find_public_access(struct io *io, struct meta_client *meta,
                                    const struct bucket *bucket, uint8_t *out_bits);
