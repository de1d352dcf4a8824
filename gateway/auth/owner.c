/* See owner.h. */
#include "owner.h"

#include "base/mem.h"
#include "base/text.h"
#include "caller.h"
#include "gateway/bucket.h"
#include "gateway/permissions.h"

static_assert(sizeof(struct owner) == sizeof(((struct bucket *)NULL)->owner));
static_assert(OWNER_ID_BYTES_MAX == 2 * DIGEST_SHA256_BYTES);

struct owner owner_of_key(const struct gateway *gateway, struct slice key)
{
    struct owner owner = {0};
    if (key.bytes <= OWNER_ID_BYTES_MAX) {
        memcpy(owner.id, key.data, key.bytes);
        return owner;
    }
    uint8_t hash[DIGEST_SHA256_BYTES];
    digest_sha256(gateway->methods, key, hash);
    text_hex(slice_of(hash, sizeof hash), owner.id);
    return owner;
}

struct owner owner_of_request(const struct context *context)
{
    if (account_is_team(caller_account(context))) {
        AUTO_STRING of_team = account_owner(caller_account(context));
        return owner_of_key(context->gateway, slice_of_text(of_team));
    }
    const char *key = context->permissions != NULL ? permissions_root_key(context->permissions)
                                                   : context->long_term_key;
    return owner_of_key(context->gateway, slice_of_text(key));
}

bool owner_has(const struct context *context, const struct bucket *bucket)
{
    return account_owns(caller_account(context), bucket) &&
           (context->is_root ||
            !slice_starts_with(slice_of_text(bucket->owner), SLICE_LITERAL(TENANT_OWNER_PREFIX)));
}

void owner_element(struct xml_writer *xml, const char *name, const char *id)
{
    xml_open(xml, name);
    xml_element_text(xml, "ID", id);
    xml_element_text(xml, "DisplayName", id);
    xml_close(xml);
}
