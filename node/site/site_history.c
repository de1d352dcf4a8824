/* See site_history.h. */
#include "site_history.h"

#include "base/codec.h"
#include "base/encode.h"
#include "base/log.h"
#include "site_links.h"

enum { CONTACTS_VERSION = 1 };

/* SITE_ROW_CONTACTS */
struct contacts {
    uint64_t pair_id, root, own, seen;
};

static void walk_contacts(struct codec *codec, struct contacts *contacts)
{
    codec_version(codec, CONTACTS_VERSION);
    codec_u64(codec, &contacts->pair_id);
    codec_u64(codec, &contacts->root);
    codec_u64(codec, &contacts->own);
    codec_u64(codec, &contacts->seen);
}

enum err site_history_load(struct site_run *run)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct contacts contacts = {0};
    enum err err = meta_setting_find(run->io, run->site->options.meta, SETTING_SITE,
                                     SITE_ROW_CONTACTS, &value);
    if (err == OK) {
        struct codec codec = codec_reader(bytes_slice(&value));
        walk_contacts(&codec, &contacts);
        err = codec_finish(&codec, "contacts of a site");
    }
    if (contacts.pair_id != run->record.pair_id)
        contacts = (struct contacts){.root = run->record.own_root};
    run->own.contacts = contacts.own;
    run->own.seen_contacts = contacts.seen;
    run->contacts_root = contacts.root;
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The count follows in the next round, when the new incarnation explains why it is behind. */
static enum err take_new_incarnation(struct site_run *run)
{
    uint8_t drawn[sizeof(uint64_t)];
    io_random(run->io, drawn, sizeof drawn);
    log_warn("site: the other site has seen a later state of this one, so it counts as restored");
    TRY(meta_setting_put(run->io, run->meta, SETTING_SITE, SITE_ROW_ROLLBACK, NULL,
                         slice_of(drawn, sizeof drawn)));
    return ERR_PRECONDITION;
}

enum err site_history_check(struct site_run *run, struct site_view *peer)
{
    const struct site_view *own = &run->own;
    /* It may not have noticed yet. With another root, it has, and says itself what follows. */
    peer->is_recovered |= site_role_leads(peer->role) && peer->contacts < own->seen_contacts &&
                          peer->root == run->record.peer_root;
    bool is_behind = own->contacts < peer->seen_contacts;
    if (is_behind && run->contacts_root == own->root)
        return take_new_incarnation(run);
    struct contacts contacts = {.pair_id = run->record.pair_id,
                                .root = own->root,
                                .own = (is_behind ? peer->seen_contacts : own->contacts) + 1,
                                .seen = peer->contacts > own->seen_contacts ? peer->contacts
                                                                            : own->seen_contacts};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    walk_contacts(&codec, &contacts);
    return meta_setting_put(run->io, run->meta, SETTING_SITE, SITE_ROW_CONTACTS, NULL,
                            bytes_slice(&value));
}

static enum err begin_pass(struct io *io, struct site_run *run, const struct bucket *bucket,
                           void *context)
{
    (void)context;
    return site_link_resync(io, run, bucket);
}

enum err site_history_compare(struct site_run *run, bool *out_has_begun)
{
    AUTO_VALUE(bytes) searched = {.max = META_SETTING_BYTES_MAX};
    uint64_t rollback = 0;
    uint8_t value[sizeof rollback];
    *out_has_begun = false;
    TRY(meta_site_number(run->io, run->meta, SITE_ROW_ROLLBACK, &rollback));
    if (rollback == 0)
        return OK;
    store_u64(value, rollback);
    enum err err =
        meta_setting_find(run->io, run->meta, SETTING_SITE, SITE_ROW_SEARCHED, &searched);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    if (slice_equal(bytes_slice(&searched), slice_of(value, sizeof value)))
        return OK;
    *out_has_begun = true;
    TRY(site_visit_all(run, begin_pass, NULL));
    return meta_setting_put(run->io, run->meta, SETTING_SITE, SITE_ROW_SEARCHED, NULL,
                            slice_of(value, sizeof value));
}
