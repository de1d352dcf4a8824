/* See directory_query.h.
 *
 * The socket is connected here and handed to libldap, because libldap's timeouts do not bound a TLS
 * handshake: it spins while the peer is silent. Shutting the socket down ends any of its waits. */
#include "directory_query.h"

#include "base/mem.h"
#include "directory_names.h"

#include <errno.h>
#include <fcntl.h>
#include <ldap.h>
#include <netdb.h>
#include <openldap.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { CONNECT_SECONDS_MAX = 4, GROUPS_MAX = 4096 };

void directory_query_init(struct directory_query *query)
{
    pthread_mutex_init(&query->mutex, NULL);
    query->socket = -1;
}

void directory_query_deinit(struct directory_query *query)
{
    assert(query->socket == -1);
    pthread_mutex_destroy(&query->mutex);
    external_identity_deinit(&query->identity);
}

/* Returns false, so that a step can end with it. */
static bool fail(struct directory_query *query, const char *step, const char *cause)
{
    query->outcome = DIRECTORY_FAILED;
    (void)snprintf(query->cause, sizeof query->cause, "%s failed: %s", step, cause); /* or is cut */
    return false;
}

static bool succeeded(struct directory_query *query, const char *step, int code)
{
    return code == LDAP_SUCCESS || fail(query, step, ldap_err2string(code));
}

/* Returns false. `cause` is for the log; NULL if only the person has erred. */
static bool refuse(struct directory_query *query, const char *cause)
{
    query->outcome = DIRECTORY_REFUSED;
    (void)snprintf(query->cause, sizeof query->cause, "%s", cause != NULL ? cause : "");
    return false;
}

/* --- the connection --- */

void directory_query_abort(struct directory_query *query)
{
    pthread_mutex_lock(&query->mutex);
    query->is_aborted = true;
    if (query->socket != -1)
        (void)shutdown(query->socket, SHUT_RDWR); /* it need not be connected */
    pthread_mutex_unlock(&query->mutex);
}

/* Close the former socket and take the new one, which can be -1. False: the query is aborted. */
static bool set_socket(struct directory_query *query, int socket)
{
    pthread_mutex_lock(&query->mutex);
    if (query->socket != -1)
        (void)close(query->socket); /* nothing is buffered */
    query->socket = socket;
    bool is_aborted = query->is_aborted;
    pthread_mutex_unlock(&query->mutex);
    return !is_aborted;
}

static bool uses_ldaps(const struct directory_options *options)
{
    return !options->uses_starttls && !options->allows_plaintext;
}

static char *url_of(const struct directory_options *options)
{
    return mem_format("%s://%s", uses_ldaps(options) ? "ldaps" : "ldap", options->server);
}

static bool connect_to(struct directory_query *query, const struct addrinfo *address)
{
    struct timeval limit = {.tv_sec = CONNECT_SECONDS_MAX};
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd != -1 && !set_socket(query, fd))
        return false;
    if (fd == -1 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) != 0 ||
        connect(fd, address->ai_addr, address->ai_addrlen) != 0)
        return fail(query, "connecting", strerrordesc_np(errno == EINPROGRESS ? ETIMEDOUT : errno));
    query->cause[0] = '\0'; /* of another address */
    return true;
}

/* Each address of the host is tried, so one name can stand for several replicas. */
static bool connect_socket(struct directory_query *query, const char *url)
{
    LDAPURLDesc *parts = NULL;
    struct addrinfo *addresses = NULL;
    if (ldap_url_parse(url, &parts) != LDAP_URL_SUCCESS)
        return fail(query, "connecting", "the address is not valid");
    AUTO_STRING port = mem_format("%d", parts->lud_port);
    int code = getaddrinfo(parts->lud_host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM},
                           &addresses);
    ldap_free_urldesc(parts);
    if (code != 0)
        return fail(query, "resolving its name", gai_strerror(code));
    const struct addrinfo *address = addresses;
    while (address != NULL && !connect_to(query, address))
        address = address->ai_next;
    bool is_connected = address != NULL;
    freeaddrinfo(addresses);
    return is_connected;
}

static const char *trusted_authorities(const struct directory_options *options)
{
    const char *of_system = getenv("SSL_CERT_FILE");
    if (options->ca != NULL)
        return options->ca;
    return of_system != NULL ? of_system : X509_get_default_cert_file();
}

/* The handle gets a TLS context of its own, which ldap.conf and LDAPTLS_* cannot weaken. */
static bool configure_tls(LDAP *ldap, const struct directory_options *options)
{
    char *library = NULL;
    (void)ldap_get_option(ldap, LDAP_OPT_X_TLS_PACKAGE, &library);      /* else it stays NULL */
    bool is_gnutls = library != NULL && strcmp(library, "GnuTLS") == 0; /* it ignores the minimum */
    ldap_memfree(library);
    return ldap_set_option(ldap, LDAP_OPT_X_TLS_REQUIRE_CERT, &(int){LDAP_OPT_X_TLS_HARD}) == 0 &&
           ldap_set_option(ldap, LDAP_OPT_X_TLS_REQUIRE_SAN, &(int){LDAP_OPT_X_TLS_TRY}) == 0 &&
           ldap_set_option(ldap, LDAP_OPT_X_TLS_CACERTFILE, trusted_authorities(options)) == 0 &&
           ldap_set_option(ldap, LDAP_OPT_X_TLS_PROTOCOL_MIN,
                           &(int){LDAP_OPT_X_TLS_PROTOCOL_TLS1_2}) == 0 &&
           (!is_gnutls || ldap_set_option(ldap, LDAP_OPT_X_TLS_CIPHER_SUITE,
                                          "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1") == 0) &&
           ldap_set_option(ldap, LDAP_OPT_X_TLS_NEWCTX, &(int){0}) == 0;
}

static bool start_tls(struct directory_query *query, LDAP *ldap)
{
    if (!configure_tls(ldap, query->options))
        return fail(query, "loading the CA certificates", "set --ldap-ca");
    int code =
        uses_ldaps(query->options) ? ldap_install_tls(ldap) : ldap_start_tls_s(ldap, NULL, NULL);
    if (code != LDAP_CONNECT_ERROR)
        return succeeded(query, "starting TLS", code);
    return fail(query, "the TLS handshake",
                "the port must offer TLS, with a certificate for this host that --ldap-ca trusts");
}

/* The caller unbinds *out_ldap if it is set, also after a failure. */
static bool open_connection(struct directory_query *query, LDAP **out_ldap)
{
    AUTO_STRING url = url_of(query->options);
    if (!set_socket(query, -1) || !connect_socket(query, url))
        return false;
    int copy = fcntl(query->socket, F_DUPFD_CLOEXEC, 0); /* libldap closes this one */
    if (copy == -1)
        return fail(query, "connecting", strerrordesc_np(errno));
    if (!succeeded(query, "connecting", ldap_init_fd(copy, LDAP_PROTO_TCP, url, out_ldap)))
        return false;
    LDAP *ldap = *out_ldap;
    /* A referral would send the passwords to a server that nobody has configured. */
    if (ldap_set_option(ldap, LDAP_OPT_PROTOCOL_VERSION, &(int){LDAP_VERSION3}) != 0 ||
        ldap_set_option(ldap, LDAP_OPT_REFERRALS, LDAP_OPT_OFF) != 0 ||
        ldap_set_option(ldap, LDAP_OPT_DEREF, &(int){LDAP_DEREF_NEVER}) != 0 ||
        ldap_set_option(ldap, LDAP_OPT_NETWORK_TIMEOUT, &(struct timeval){.tv_sec = -1}) != 0)
        return fail(query, "connecting", "libldap refuses an option");
    bool is_plaintext = query->options->allows_plaintext && !query->options->uses_starttls;
    return is_plaintext || start_tls(query, ldap);
}

/* --- operations --- */

static int bind_as(LDAP *ldap, const char *dn, struct slice password)
{
    struct berval value = {.bv_len = password.bytes, .bv_val = (char *)(uintptr_t)password.data};
    return ldap_sasl_bind_s(ldap, dn, LDAP_SASL_SIMPLE, &value, NULL, NULL, NULL);
}

static bool bind_for_lookups(struct directory_query *query, LDAP *ldap)
{
    const struct directory_options *options = query->options;
    return succeeded(query, "binding as --ldap-lookup-dn",
                     bind_as(ldap, options->lookup_dn, slice_of_text(options->lookup_password)));
}

static char *take_base(struct slice *bases)
{
    return slice_to_text(slice_trim(slice_take_field(bases, ';')));
}

/* Text that is not UTF-8 or has a NUL can be no name here, and is left out. */
static json_t *values_of(LDAP *ldap, LDAPMessage *entry)
{
    json_t *texts = json_array();
    BerElement *position = NULL;
    /* The only attribute, which the server can call by another of its names. */
    char *attribute = ldap_first_attribute(ldap, entry, &position);
    struct berval **values = attribute != NULL ? ldap_get_values_len(ldap, entry, attribute) : NULL;
    for (size_t i = 0; values != NULL && values[i] != NULL; i++)
        if (memchr(values[i]->bv_val, 0, values[i]->bv_len) == NULL)
            (void)json_array_append_new(texts, json_stringn(values[i]->bv_val, values[i]->bv_len));
    ldap_value_free_len(values);
    ldap_memfree(attribute);
    ber_free(position, 0);
    return texts;
}

/* Add the entries in the scope of `base` to the object `found`, which maps a DN to the values of
 * `attribute`. References to other servers are skipped. Returns the result code. */
static int search_base(LDAP *ldap, const char *base, int scope, const char *filter,
                       const char *attribute, int count_max, json_t *found)
{
    char *attributes[] = {(char *)(uintptr_t)attribute, NULL};
    LDAPMessage *result = NULL;
    int code = ldap_search_ext_s(ldap, base, scope, filter, attributes, 0, NULL, NULL, NULL,
                                 count_max, &result);
    for (LDAPMessage *entry = result != NULL ? ldap_first_entry(ldap, result) : NULL; entry != NULL;
         entry = ldap_next_entry(ldap, entry)) {
        char *dn = ldap_get_dn(ldap, entry);
        if (json_object_set_new(found, dn, values_of(ldap, entry)) != 0)
            code = LDAP_DECODING_ERROR;
        ldap_memfree(dn);
    }
    ldap_msgfree(result);
    return code;
}

/* The same below each of `bases`. */
static int search(LDAP *ldap, const char *bases, const char *filter, const char *attribute,
                  int count_max, json_t *found)
{
    int code = LDAP_SUCCESS;
    for (struct slice rest = slice_of_text(bases); rest.bytes > 0 && code == LDAP_SUCCESS;) {
        AUTO_STRING base = take_base(&rest);
        code = search_base(ldap, base, LDAP_SCOPE_SUBTREE, filter, attribute, count_max, found);
    }
    return code;
}

/* --- the account --- */

struct account {
    char *dn;   /* as the server spells it */
    char *name; /* likewise */
};

static void account_deinit(struct account *account)
{
    mem_free(account->dn);
    mem_free(account->name);
}

/* Of several values, always the same one. NULL if there is none. */
static char *choose_name(const struct name_comparison *comparison, const json_t *values)
{
    struct slice least = {0};
    for (size_t i = 0; i < json_array_size(values); i++) {
        struct slice value = slice_of_text(json_string_value(json_array_get(values, i)));
        if (least.bytes == 0 || slice_compare(value, least) < 0)
            least = value;
    }
    least = name_comparison_strip(comparison, least);
    return slice_trim(least).bytes > 0 ? slice_to_text(least) : NULL;
}

/* By its `name`, or if that is NULL by the query's DN. */
static bool find_account(struct directory_query *query, LDAP *ldap, const char *name,
                         struct account *out_account)
{
    const struct directory_options *options = query->options;
    struct name_comparison comparison = {0};
    (void)directory_filter_comparison(options->user_filter, &comparison); /* checked at the start */
    AUTO_STRING attribute = slice_to_text(comparison.attribute);
    AUTO_STRING filter =
        directory_filter_expand(options->user_filter, name != NULL ? name : query->dn, "");
    json_auto_t *found = json_object();
    int code = name != NULL
                   ? search(ldap, options->user_base, filter, attribute, 2, found)
                   : search_base(ldap, query->dn, LDAP_SCOPE_BASE, NULL, attribute, 1, found);
    /* A lookup account that may read nothing gets the same result, but also for the bases. */
    if (name == NULL && (code == LDAP_NO_SUCH_OBJECT || code == LDAP_INVALID_DN_SYNTAX)) {
        code = search(ldap, options->user_base, filter, attribute, 2, found);
        (void)json_object_clear(found);
    }
    if (code == LDAP_SIZELIMIT_EXCEEDED || json_object_size(found) > 1)
        return refuse(query, "--ldap-user-filter matches several entries for one name");
    if (!succeeded(query, "searching --ldap-user-base", code))
        return false;
    bool has_entry = name != NULL && query->name == NULL; /* its DN has led to this name */
    if (json_object_size(found) == 0)
        return refuse(query, has_entry ? "--ldap-user-base or --ldap-user-filter excludes an entry"
                                       : NULL);
    void *only = json_object_iter(found);
    out_account->dn = mem_format("%s", json_object_iter_key(only));
    out_account->name = choose_name(&comparison, json_object_iter_value(only));
    return out_account->name != NULL ||
           refuse(query, "an entry has no readable value of the first attribute that "
                         "--ldap-user-filter compares with the name");
}

/* The name that the directory gives must lead to the same entry alone, or two accounts could become
 * one user here. */
static bool identify(struct directory_query *query, LDAP *ldap, struct account *out_account)
{
    AUTO_VALUE(account) again = {0};
    if (!find_account(query, ldap, query->name, out_account))
        return false;
    AUTO_STRING name = directory_name_fold(slice_of_text(out_account->name));
    AUTO_STRING dn = directory_dn_fold(slice_of_text(out_account->dn));
    bool is_as_typed = query->name != NULL && strcmp(name, query->name) == 0;
    if (!is_as_typed && !find_account(query, ldap, name, &again))
        return false;
    if (dn == NULL || (!is_as_typed && strcmp(again.dn, out_account->dn) != 0))
        return refuse(query, "an entry's own name leads to another entry");
    query->identity.name = TAKE(name);
    return true;
}

static bool check_password(struct directory_query *query, LDAP *ldap, const struct account *account)
{
    assert(query->password.bytes > 0);
    if (!query->may_bind(query->context, query->identity.name)) {
        query->outcome = DIRECTORY_THROTTLED;
        return false;
    }
    int code = bind_as(ldap, account->dn, query->password);
    /* Servers use the last three for accounts that are locked or have no password. */
    if (code == LDAP_INVALID_CREDENTIALS || code == LDAP_INAPPROPRIATE_AUTH ||
        code == LDAP_CONSTRAINT_VIOLATION || code == LDAP_UNWILLING_TO_PERFORM)
        return refuse(query, NULL);
    return succeeded(query, "binding as the person", code);
}

/* A partial result is a failure, because a missing group could be one whose policy denies. */
static bool find_groups(struct directory_query *query, LDAP *ldap, const struct account *account,
                        json_t *groups)
{
    const struct directory_options *options = query->options;
    if (options->group_filter == NULL)
        return true;
    AUTO_STRING filter = directory_filter_expand(options->group_filter, account->name, account->dn);
    json_auto_t *found = json_object();
    if (!bind_for_lookups(query, ldap) ||
        !succeeded(query, "searching --ldap-group-base",
                   search(ldap, options->group_base, filter, LDAP_NO_ATTRS, GROUPS_MAX, found)))
        return false;
    for (void *at = json_object_iter(found); at != NULL; at = json_object_iter_next(found, at))
        (void)json_array_append_new(groups, json_string(json_object_iter_key(at)));
    return true;
}

static bool describe(struct directory_query *query, LDAP *ldap, const struct account *account)
{
    json_auto_t *entry =
        json_pack("{s:s, s:s, s:[]}", "name", account->name, "dn", account->dn, "groups");
    if (!find_groups(query, ldap, account, json_object_get(entry, "groups")))
        return false;
    external_identity_deinit(&query->identity);
    return external_identity_init_ldap(&query->identity, entry, query->typed_name) ||
           fail(query, "searching --ldap-group-base", "a group has no valid DN");
}

void directory_query_run(struct lane *lane, void *argument)
{
    (void)lane;
    struct directory_query *query = argument;
    AUTO_VALUE(account) account = {0};
    LDAP *ldap = NULL;
    if (open_connection(query, &ldap) && bind_for_lookups(query, ldap) &&
        identify(query, ldap, &account) &&
        (query->may_bind == NULL || check_password(query, ldap, &account)) &&
        describe(query, ldap, &account))
        query->outcome = DIRECTORY_ACCEPTED;
    if (ldap != NULL)
        (void)ldap_unbind_ext(ldap, NULL, NULL); /* it frees the handle in any case */
    (void)set_socket(query, -1);                 /* the outcome stands */
}

/* --- settings --- */

static bool is_server(const struct directory_options *options)
{
    AUTO_STRING url = url_of(options);
    LDAPURLDesc *parts = NULL;
    if (strpbrk(options->server, "/?, ") != NULL || ldap_url_parse(url, &parts) != LDAP_URL_SUCCESS)
        return false;
    bool is_valid = slice_of_text(parts->lud_host).bytes > 0 && parts->lud_port > 0 &&
                    parts->lud_port <= UINT16_MAX;
    ldap_free_urldesc(parts);
    return is_valid;
}

static bool are_bases(const char *bases)
{
    for (struct slice rest = slice_of_text(bases); rest.bytes > 0;) {
        AUTO_STRING base = take_base(&rest);
        AUTO_STRING dn = directory_dn_fold(slice_of_text(base));
        if (dn == NULL)
            return false;
    }
    return bases != NULL;
}

/* An assertion control (RFC 4528) is the only way to have libldap encode a filter unconnected. */
static bool is_filter(const char *filter)
{
    AUTO_STRING example = directory_filter_expand(filter, "name", "cn=name");
    struct berval encoded = {0};
    LDAP *ldap = NULL;
    if (ldap_initialize(&ldap, NULL) != LDAP_SUCCESS)
        return false;
    bool is_valid = ldap_create_assertion_control_value(ldap, example, &encoded) == LDAP_SUCCESS;
    ber_memfree(encoded.bv_val);
    (void)ldap_unbind_ext(ldap, NULL, NULL); /* it frees the handle in any case */
    return is_valid;
}

const char *directory_find_problem(const struct directory_options *options)
{
    struct name_comparison comparison;
    const char *groups = options->group_filter;
    if (!is_server(options))
        return "--ldap-server must be HOST or HOST:PORT";
    if ((options->lookup_dn == NULL) != (options->lookup_password == NULL))
        return "set both --ldap-lookup-dn and SHALE_LDAP_LOOKUP_PASSWORD, or neither";
    if (!are_bases(options->user_base))
        return "--ldap-user-base must be DNs, separated by semicolons";
    if (options->user_filter == NULL || strstr(options->user_filter, "%d") != NULL ||
        !directory_filter_comparison(options->user_filter, &comparison) ||
        !is_filter(options->user_filter))
        return "--ldap-user-filter must be a search filter with %s, such as (uid=%s)";
    if (groups != NULL && !are_bases(options->group_base))
        return "--ldap-group-base must be DNs, separated by semicolons";
    if (groups != NULL &&
        ((strstr(groups, "%s") == NULL && strstr(groups, "%d") == NULL) || !is_filter(groups)))
        return "--ldap-group-filter must be a search filter with %d or %s, such as (member=%d)";
    if (options->ca != NULL && options->allows_plaintext && !options->uses_starttls)
        return "--ldap-ca has no effect with --ldap-plaintext; remove one";
    return NULL;
}
