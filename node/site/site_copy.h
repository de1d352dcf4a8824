/* Copying the shared settings to the standby.
 *
 * The settings form sections of named items. The standby goes through each section page by page,
 * sends the digest of its own page, and gets the primary's only if that differs. It removes what
 * the primary lacks, so deletions need no log. One worker asks and applies in turn, and its token
 * fences every earlier one, so an older copy never replaces a newer one (I270). */
#pragma once
#include "site_run.h"

enum { SITE_PAGE_BYTES = 1 << 20 };

struct site_page {
    /* Set by the reader: the open cut whose buckets it wants, or 0 for the live ones. */
    uint64_t cut;
    json_t *items; /* objects by name. Their member "fixed" is used only to create them */
    char last[META_ACCESS_NAME_BYTES_MAX + 1]; /* `after` of the next page; empty: there is none */
};

struct site_copy {
    struct site_run *run;
    /* The primary has been recovered since the last copy, so it may have lost buckets, versions
     * and changes of settings that this site has. */
    bool follows_recovery;
    uint64_t cut;    /* as in struct site_page */
    bool sets_aside; /* the buckets that only this former primary has */
    /* Not NULL: change nothing, and list here, as far as status can show them, the items by which
     * the primary may grant more than this site. */
    json_t *wider;
    uint32_t wider_count;
    bool logs_wider;     /* all of them */
    uint64_t history_id; /* the primary had it before the histories were last copied */
    /* The results. */
    bool may_grant_more;    /* than the primary, since an item was not applied */
    bool has_access;        /* every section that decides access was copied without that */
    bool has_other_buckets; /* one could not be removed, created or linked */
    bool has_buckets;       /* their section was copied without that */
    bool has_failed;        /* an item could not be applied */
    bool is_incomplete;     /* that, or one has to wait */
    json_t *replaced;       /* SITE_ROW_REPLACED while site_copy_may_lose, or NULL */
};

/* Whether this site's settings may be newer than the primary's. */
static inline bool site_copy_may_lose(const struct site_copy *copy)
{
    return copy->follows_recovery || site_flags(&copy->run->record).is_rejoining;
}

struct site_item {
    const char *name;
    json_t *own, *wanted; /* either can be NULL */
};

struct site_section {
    const char *name;      /* in requests and messages */
    enum access_kind kind; /* if it consists of access records */
    enum err (*read)(struct site_run *run, const struct site_section *section, const char *after,
                     struct site_page *page);
    /* Only for items that differ. ERR_WOULD_BLOCK: try again in the next round. ERR_EXISTS: the
     * same, but an operator must act, and site_problem has said how. */
    enum err (*apply)(struct site_copy *copy, const struct site_section *section,
                      const struct site_item *item);
    bool grants, restricts; /* what an item can do to a user's access */
    /* Whether the wanted item may grant more than the own one, if those two flags cannot tell. */
    bool (*may_widen)(const struct site_run *run, const struct site_item *item);
};

extern const struct site_section SITE_CLASSES, SITE_KMS_KEYS, SITE_TARGETS; /* site_services.c */
extern const struct site_section SITE_ACCOUNTS, SITE_POLICIES, SITE_GROUPS, SITE_USERS, SITE_KEYS,
    SITE_REVOCATIONS, SITE_TENANCY, SITE_HISTORIES; /* site_access.c */
extern const struct site_section SITE_BUCKETS;      /* site_buckets.c */

/* Takes `item`. ERR_INVALID: the name is not UTF-8. */
enum err site_page_add(struct site_page *page, struct slice name, json_t *item);

/* Add a line to the list of replaced settings, if there is one. Call it before the change, so that
 * a crash hides none. */
enum err site_note_replaced(struct site_copy *copy, const struct site_section *section,
                            const struct site_item *item);

/* At the standby. An error ends the copy early. */
enum err site_copy_all(struct site_copy *copy);
/* The same walk over the sections that decide access, to fill copy->wider. */
enum err site_compare_access(struct site_copy *copy);

/* --- operations of the primary --- */

typedef enum err site_operation_fn(struct site_run *run, const json_t *request, json_t *response);
site_operation_fn site_serve_page;
/* site_access.c: note in each item of a page that has been read which team has it now. */
enum err site_label_accounts(struct site_run *run, const struct site_section *section,
                             json_t *items);
/* site_access.c: set run->own.uncopied_access, and take the standby's confirmation of it. */
enum err site_find_uncopied_access(struct site_run *run);
site_operation_fn site_serve_copied;
/* site_buckets.c: link a bucket that the standby has prepared, and create one that only it has. */
site_operation_fn site_serve_link, site_serve_adopt;
/* site_repair.c, at either site. */
site_operation_fn site_serve_resend;

/* --- site_removal_log.c: the buckets that the primary has deleted --- */

/* At the standby: whether the primary has recorded the deletion of the bucket with this link. */
enum err site_ask_removal(struct site_run *run, uint64_t link_id, bool *out_is_removed);
site_operation_fn site_serve_removal;
/* For a bucket that the primary gives up without deleting it. */
enum err site_record_removal(struct site_run *run, uint64_t link_id);
/* Drop the records up to this version of the settings and this time. */
enum err site_forget_removals(struct site_run *run, uint64_t version, uint64_t before_ms);
