/* http_servers_check of gateway/http.h. */
#include "base/log.h"
#include "base/mem.h"
#include "certificate.h"
#include "gateway/http.h"
#include "http_address.h"
#include "http_version.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* The kernel closes an io_uring in the background, and the ring's polls keep the listeners of a
 * killed server open until then: usually for some milliseconds after the process has gone. */
enum { PORT_RELEASE_MS = 1000 };

/* Up to CERTIFICATE_FILE_BYTES_MAX + 1 bytes; -1 with errno. */
static ssize_t read_whole(const char *path, uint8_t *out)
{
    /* O_NONBLOCK: a fifo would wait for its other end. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t bytes = 0;
    if (fd < 0)
        return -1;
    for (ssize_t count = 1; count > 0 && bytes <= CERTIFICATE_FILE_BYTES_MAX;) {
        count = read(fd, out + bytes, (size_t)(CERTIFICATE_FILE_BYTES_MAX + 1 - bytes));
        bytes = count < 0 ? -1 : bytes + count;
    }
    int number = errno;
    (void)close(fd); /* nothing was written */
    errno = number;
    return bytes;
}

static enum err read_pem(const char *path, uint8_t *buffer, struct slice *out_pem)
{
    ssize_t bytes = read_whole(path, buffer);
    if (bytes < 0) {
        log_error("tls: cannot read %s: %s", path, strerrordesc_np(errno));
        return ERR_INVALID;
    }
    if (bytes > CERTIFICATE_FILE_BYTES_MAX) {
        log_error("tls: cannot use %s as a certificate or key: the file exceeds 64 KiB", path);
        return ERR_INVALID;
    }
    *out_pem = slice_of(buffer, (size_t)bytes);
    return OK;
}

static enum err check_pair(const struct http_options *options, uint8_t *chain_buffer,
                           uint8_t *key_buffer)
{
    struct slice chain;
    struct slice key;
    const char *why = NULL;
    AUTO(certificate) certificate = NULL;
    TRY(read_pem(options->tls_certificate_path, chain_buffer, &chain));
    TRY(read_pem(options->tls_key_path, key_buffer, &key));
    enum err err = certificate_parse(chain, key, &certificate, &why);
    if (err != OK)
        log_error("tls: %s certificate=%s key=%s", why, options->tls_certificate_path,
                  options->tls_key_path);
    return err;
}

static enum err check_certificate(const struct http_options *options)
{
    uint8_t *chain = mem_alloc(CERTIFICATE_FILE_BYTES_MAX + 1);
    uint8_t *key = mem_alloc(CERTIFICATE_FILE_BYTES_MAX + 1);
    enum err err = check_pair(options, chain, key);
    explicit_bzero(key, CERTIFICATE_FILE_BYTES_MAX + 1);
    mem_free(chain);
    mem_free(key);
    return err;
}

static enum err check_servers(const struct http_options *options, uint32_t count,
                              struct http_address *addresses)
{
    for (uint32_t i = 0; i < count; i++) {
        TRY(http_address_parse(options[i].address, &addresses[i]));
        for (uint32_t j = 0; j < i; j++) {
            if (!http_address_overlap(&addresses[i], &addresses[j]))
                continue;
            log_error(
                "http: the %s and %s listeners cannot share the port of %s; use different ports",
                options[j].name, options[i].name, options[i].address);
            return ERR_EXISTS;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        TRY(http_address_check_free(&addresses[i], PORT_RELEASE_MS));
        if (options[i].tls_certificate_path != NULL)
            TRY(check_certificate(&options[i]));
    }
    return OK;
}

enum err http_servers_check(const struct http_options *options, uint32_t count)
{
    if (!http_library_check())
        return ERR_UNSUPPORTED;
    AUTO_FREE struct http_address *addresses = mem_alloc(count * sizeof *addresses);
    return check_servers(options, count, addresses);
}
