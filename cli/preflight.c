/* See preflight.h. */
#include "preflight.h"

#include "base/log_redirect.h"
#include "extra_listeners.h"
#include "gateway/directory.h"
#include "gateway/http.h"
#include "gateway/key_document.h"
#include "import_record.h"
#include "node/credentials.h"
#include "recent_log.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

enum {
    /* Descriptors of an empty node that serves nobody. */
    FILES_OF_PROCESS = 17,
    FILES_OF_REACTOR = 5,
    FILES_OF_DRIVE = 17,
    /* With less clients wait where they would not have to. */
    FILES_GOOD = 4096,
};

/* Segments have up to 1 GiB, and a trailer. */
#define FILE_BYTES_MIN (UINT64_C(2) << 30)
#define RAISE "raise the limit (ulimit -n; LimitNOFILE= in systemd; --ulimit nofile= in Docker)"

/* The modules say what is wrong as errors in the log; here it is the answer to a command. */
static void answer(void *context, enum log_level level, const char *line)
{
    const char *text = strstr(line, ": "); /* behind the module */
    recent_log_add(context, level, line);
    if (level == LOG_ERROR)
        log_print("shale: cannot start: %s", text != NULL ? text + 2 : line);
    else
        log_to_standard_error(NULL, level, line);
}

uint32_t preflight_drive_files(const struct server_options *options)
{
    return FILES_OF_DRIVE * options_drive_count(options);
}

static enum err raise_file_limit(const struct server_options *options)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return OK;
    uint64_t needed = FILES_OF_PROCESS +
                      (uint64_t)FILES_OF_REACTOR * options->resources.reactor_count +
                      preflight_drive_files(options);
    if (limit.rlim_max < needed) {
        log_error("server: the open file limit is %" PRIu64 ", but at least %" PRIu64
                  " is required; " RAISE,
                  (uint64_t)limit.rlim_max, needed);
        return ERR_LIMIT;
    }
    if (limit.rlim_max < FILES_GOOD)
        log_warn("server: the limit on open files and connections is only %" PRIu64 "; " RAISE,
                 (uint64_t)limit.rlim_max);
    limit.rlim_cur = limit.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
        log_warn("server: cannot raise the soft limit on open files");
    return OK;
}

/* A write beyond the limit ends the process, or looks like a failing drive (setrlimit(2)). */
static enum err raise_size_limit(const struct server_options *options)
{
    (void)options; /* the same for all */
    struct rlimit limit;
    if (getrlimit(RLIMIT_FSIZE, &limit) != 0)
        return OK;
    if (limit.rlim_max != RLIM_INFINITY && limit.rlim_max < FILE_BYTES_MIN) {
        log_error("server: the file size limit is %" PRIu64 " bytes, but %" PRIu64
                  " is required; raise the limit (ulimit -f; LimitFSIZE= in systemd; --ulimit "
                  "fsize= in Docker)",
                  (uint64_t)limit.rlim_max, FILE_BYTES_MIN);
        return ERR_LIMIT;
    }
    limit.rlim_cur = limit.rlim_max;
    return setrlimit(RLIMIT_FSIZE, &limit) == 0
               ? OK
               : FAIL(ERR_LIMIT, "cannot raise the file size limit");
}

static enum err check_root(const struct server_options *options)
{
    return credentials_check(options->root_user, options->root_password);
}

static enum err check_listeners(const struct server_options *options)
{
    struct http_options listeners[3 + EXTRA_LISTENERS_MAX];
    uint32_t count = 0;
    if (options->address != NULL)
        listeners[count++] = (struct http_options){
            .name = "s3",
            .address = options->address,
            .tls_certificate_path = options->tls_cert,
            .tls_key_path = options->tls_key,
        };
    listeners[count++] = (struct http_options){
        .name = "admin",
        .address = options->admin_address,
        .tls_certificate_path = options->admin_tls_cert,
        .tls_key_path = options->admin_tls_key,
    };
    if (options->console_address != NULL)
        listeners[count++] =
            (struct http_options){.name = "console", .address = options->console_address};
    AUTO_VALUE(extra_listeners) extras = {.count = 0};
    extra_listeners_init(&extras, options);
    for (uint32_t i = 0; i < extras.count; i++)
        listeners[count++] = extra_listener_http(&extras.of[i], &(struct http_options){0});
    return http_servers_check(listeners, count);
}

static enum err check_web_identity(const struct server_options *options)
{
    const struct issuer_options *issuers = options->sign_in.issuers;
    if (!issuer_is_used(&issuers[0]) &&
        (issuers[0].ca != NULL || issuers[0].issuer != NULL || issuers[0].audience != NULL))
        log_warn("server: the --web-identity flags have no effect without --web-identity-keys");
    for (unsigned i = 0; i < ISSUERS_MAX; i++)
        TRY(key_document_check(&issuers[i]));
    return directory_check(&options->sign_in.ldap);
}

static enum err check_minio_data(const struct server_options *options)
{
    AUTO_VALUE(import_record) record = {0};
    bool must_import = false;
    return import_record_decide(options, &record, &must_import);
}

const struct preflight_check preflight_checks[PREFLIGHT_CHECKS] = {
    {"credentials", check_root},          {"open files", raise_file_limit},
    {"file size", raise_size_limit},      {"addresses", check_listeners},
    {"web identity", check_web_identity}, {"MinIO data", check_minio_data},
};

enum err preflight(const struct server_options *options, struct recent_log *log)
{
    enum err err = OK;
    log_set_sink(answer, log);
    for (unsigned i = 0; i < PREFLIGHT_CHECKS && err == OK; i++)
        err = preflight_checks[i].run(options);
    log_set_sink(NULL, NULL);
    return err;
}
