/* See relay_message.h. */
#include "relay_message.h"

#include "base/codec.h"
#include "rpc/relay.h"

enum { MESSAGE_VERSION = 1 };

static void walk(struct codec *codec, struct relay_message *message)
{
    codec_version(codec, MESSAGE_VERSION);
    codec_u64(codec, &message->process);
    codec_u64(codec, &message->ticket);
    CODEC_NUMBER(codec, message->kind, RPC_KIND_COUNT - 1);
    CODEC_NUMBER(codec, message->budget_ms, RELAY_BUDGET_MS_MAX);
    CODEC_NUMBER(codec, message->result, UINT16_MAX);
    codec_slice(codec, &message->head, RPC_RELAY_HEAD_BYTES_MAX);
}

void relay_message_encode(const struct relay_message *message, struct bytes *out)
{
    struct relay_message copy = *message;
    struct codec codec = codec_writer(out);
    walk(&codec, &copy);
}

enum err relay_message_decode(struct slice text, struct relay_message *out_message)
{
    struct relay_message message = {0};
    struct codec codec = codec_reader(text);
    walk(&codec, &message);
    TRY(codec_finish(&codec, "relayed call"));
    *out_message = message;
    return OK;
}
