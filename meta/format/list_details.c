/* See meta/list_details.h. */
#include "meta/list_details.h"

#include "codec.h"

static void walk_details(struct codec *codec, struct object *object)
{
    codec_number(codec, &object->stamp, UINT64_MAX);
    codec_number(codec, &object->modified_ms, UINT64_MAX);
    codec_number(codec, &object->bytes, UINT64_MAX);
    codec_etag(codec, &object->etag);
    codec_checksum(codec, &object->checksum);
    CODEC_NUMBER(codec, object->storage_class, STORAGE_CLASS_COUNT - 1);
    codec_slice(codec, &object->attributes, META_ATTRIBUTES_BYTES_MAX);
    codec_slice(codec, &object->tags, META_TAGS_BYTES_MAX);
    codec_slice(codec, &object->acl, META_ACL_BYTES_MAX);
    codec_slice(codec, &object->encryption, META_ENCRYPTION_BYTES_MAX);
}

void list_details_encode(struct bytes *out, const struct object *object)
{
    struct object copy = *object;
    struct codec codec = codec_writer(out);
    walk_details(&codec, &copy);
}

enum err list_details_decode(const struct list_entry *entry, struct object *out_object)
{
    struct object object = {.key = entry->key};
    struct codec codec = codec_reader(entry->details);
    walk_details(&codec, &object);
    TRY(codec_finish(&codec, "details of a listed version"));
    *out_object = object;
    return OK;
}
