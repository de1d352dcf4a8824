/* See gateway/target_transport.h. */
#include "gateway/target_transport.h"

#include "senders.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

static enum err open_sender(struct io *io, void *context, const struct event_target *target,
                            struct slice stored, struct event_sender **out_sender,
                            struct bytes *out_error)
{
    (void)target; /* the URL implies its type */
    AUTO_VALUE(target_config) config = {0};
    TRY(target_config_decode(&config, stored, out_error));
    const struct client_certificate *certificate = context;
    if (certificate != NULL) {
        config.certificate_file = certificate->chain_file;
        config.key_file = certificate->key_file;
    }
    enum err err = config.type == EVENT_TARGET_WEBHOOK
                       ? webhook_sender_open(io, &config, out_sender)
                   : config.type == EVENT_TARGET_NATS ? nats_sender_open(io, &config, out_sender)
                                                      : broker_sender_open(io, &config, out_sender);
    if (err != OK)
        bytes_append_text(out_error, "cannot create a thread");
    return err;
}

const struct event_transport TARGET_TRANSPORT = {.open = open_sender};

struct event_transport target_transport_presenting(const struct client_certificate *certificate)
{
    return (struct event_transport){.open = open_sender, .context = (void *)(uintptr_t)certificate};
}

const char *client_certificate_fault(const struct client_certificate *certificate)
{
    const char *fault = NULL;
    SSL_CTX *tls = SSL_CTX_new(TLS_client_method());
    assert(tls != NULL);    /* out of memory */
    char passphrase[] = ""; /* or OpenSSL would prompt for that of an encrypted key */
    SSL_CTX_set_default_passwd_cb_userdata(tls, passphrase);
    if (SSL_CTX_use_certificate_chain_file(tls, certificate->chain_file) != 1)
        fault = "the certificate's file is unreadable, or has no usable certificate in PEM format";
    else if (SSL_CTX_use_PrivateKey_file(tls, certificate->key_file, SSL_FILETYPE_PEM) != 1 ||
             SSL_CTX_check_private_key(tls) != 1)
        fault =
            "the key's file is unreadable or encrypted, or its key does not match the certificate";
    SSL_CTX_free(tls);
    ERR_clear_error();
    return fault;
}
