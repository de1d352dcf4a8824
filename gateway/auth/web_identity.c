/* See web_identity.h. */
#include "web_identity.h"

#include "base/log.h"
#include "base/mem.h"
#include "gateway/key_document.h"
#include "gateway/sign_in_options.h"
#include "identity_claims.h"
#include "runtime/sync.h"
#include "s3/json_fields.h"
#include "s3/web_claims.h"
#include "userinfo.h"

#define KEYS_NS_MAX (300 * IO_NS_PER_S) /* then they are read again */
#define KEYS_NS_MIN (10 * IO_NS_PER_S)  /* also for a token with an unknown key */

/* Waiting requests occupy slots, of which a provider that hangs must leave most to the others. */
enum { WAITERS_MAX = 64 };
/* Anybody can send a token, so only this many refusals are logged per reactor in KEYS_NS_MIN. */
enum { LOGGED_REFUSALS_MAX = 20, LOGGED_ISSUER_BYTES_MAX = 200 };

#define REFUSE(context, ...)                                                                       \
    S3_FAIL_SAY(&(context)->failure, S3_INVALID_IDENTITY_TOKEN, __VA_ARGS__)

/* What only one reactor touches. */
struct reactor_keys {
    struct semaphore loading;
    struct web_keys *keys;
    char *issuer;            /* of the discovery document, or NULL */
    uint64_t read_ns;        /* 0: never */
    uint32_t userinfo_count; /* of running requests */
    uint32_t logged_count;
    uint64_t logged_until_ns;
};

struct provider {
    const struct issuer_options *options; /* NULL: unused */
    struct lane *lane;
    struct reactor_keys *reactors;
};

struct web_identity {
    unsigned reactor_count;
    struct provider providers[ISSUERS_MAX];
};

struct web_identity *web_identity_new(struct io *io, const struct gateway_options *options)
{
    struct web_identity *identity = NULL;
    for (unsigned i = 0; options->sign_in != NULL && i < ISSUERS_MAX; i++) {
        if (!issuer_is_used(&options->sign_in->issuers[i]))
            continue;
        if (identity == NULL)
            identity = mem_new(struct web_identity);
        identity->reactor_count = io_reactor_count(io);
        struct provider *provider = &identity->providers[i];
        provider->options = &options->sign_in->issuers[i];
        provider->reactors = mem_alloc_array(identity->reactor_count, sizeof *provider->reactors);
        for (unsigned k = 0; k < identity->reactor_count; k++)
            semaphore_init(&provider->reactors[k].loading, 1, WAITERS_MAX);
        if (lane_new(io, "identity", 1, &provider->lane) != OK) {
            log_error("gateway: cannot create a thread to load the web identity JWKS");
            web_identity_free(identity);
            return NULL;
        }
    }
    return identity;
}

void web_identity_free(struct web_identity *identity)
{
    for (unsigned i = 0; identity != NULL && i < ISSUERS_MAX; i++) {
        struct provider *provider = &identity->providers[i];
        lane_free(provider->lane);
        for (unsigned k = 0; provider->reactors != NULL && k < identity->reactor_count; k++) {
            web_keys_free(provider->reactors[k].keys);
            mem_free(provider->reactors[k].issuer);
        }
        mem_free(provider->reactors);
    }
    mem_free(identity);
}

/* --- keys --- */

static struct reactor_keys *reactor_of(struct io *io, const struct provider *provider)
{
    return &provider->reactors[io_reactor_index(io)];
}

/* When the provider does not answer, the keys that are known stay good. */
static void load(struct io *io, const struct provider *provider, struct reactor_keys *reactor)
{
    const struct issuer_options *options = provider->options;
    struct web_keys *keys = NULL;
    char *issuer = NULL;
    char reason[WEB_KEYS_REASON_BYTES];
    enum err err = key_document_load(io, provider->lane, options, &keys, &issuer, reason);
    if (err == ERR_CANCELED)
        return;
    reactor->read_ns = io_now_ns(io);
    if (err != OK) {
        bool has_both = options->keys != NULL && options->issuer == NULL;
        log_warn("gateway: cannot load the JWKS from %s%s%s: %s; check the web identity settings "
                 "and the identity provider",
                 options->keys != NULL ? options->keys : options->discovery,
                 has_both ? ", or the issuer from " : "", has_both ? options->discovery : "",
                 reason);
        return;
    }
    web_keys_free(reactor->keys);
    reactor->keys = keys;
    mem_free(reactor->issuer);
    reactor->issuer = issuer;
}

static enum s3_error refresh(struct io *io, struct context *context,
                             const struct provider *provider, struct reactor_keys *reactor,
                             uint64_t age_ns_max)
{
    if (reactor->keys != NULL && age_ns_max == KEYS_NS_MAX && reactor->loading.available == 0)
        return S3_OK; /* another request is reading them, and the known ones probably do */
    TRY(s3_error_from(semaphore_take(io, &reactor->loading, 1, 0), "web identity keys"));
    if (reactor->keys == NULL) /* every token is refused until a read succeeds */
        age_ns_max = KEYS_NS_MIN;
    if (reactor->read_ns == 0 || io_now_ns(io) - reactor->read_ns > age_ns_max)
        load(io, provider, reactor);
    semaphore_give(io, &reactor->loading, 1);
    if (reactor->keys != NULL)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_SERVICE_UNAVAILABLE,
                       "The keys of the identity provider %s cannot be loaded.",
                       provider->options->name);
}

static enum s3_error verify(struct io *io, struct context *context, const struct provider *provider,
                            struct slice token, const struct web_token_rules *rules)
{
    struct reactor_keys *reactor = reactor_of(io, provider);
    struct web_token verified;
    bool is_unknown = false;
    enum s3_error error =
        web_token_check(token, reactor->keys, rules, NULL, &verified, &is_unknown);
    if (error == S3_OK)
        return S3_OK;
    if (is_unknown) /* the provider may have a new one */
        TRY(refresh(io, context, provider, reactor, KEYS_NS_MIN));
    return web_token_check(token, reactor->keys, rules, &context->failure, &verified, &is_unknown);
}

/* --- claims --- */

static const char *text_claim(const json_t *claims, const char *path)
{
    return json_string_value(web_claim_find(claims, slice_of_text(path)));
}

/* `claims` are verified. */
static enum s3_error describe(struct context *context, const struct issuer_options *options,
                              json_t *claims, struct external_identity *out_identity)
{
    const char *name_claim = options->username_claim != NULL ? options->username_claim : "sub";
    const char *name = text_claim(claims, name_claim);
    if (name == NULL || name[0] == '\0' || strlen(name) > WEB_SUBJECT_BYTES_MAX)
        return REFUSE(context, "The token's %s claim is missing or too long.", name_claim);
    const char *groups_claim = options->groups_claim != NULL ? options->groups_claim : "groups";
    /* A missing group could be one whose policy denies. */
    if (web_claim_is_withheld(claims, groups_claim) ||
        web_claim_is_withheld(claims, options->policy_claim))
        return REFUSE(context,
                      "The provider has left the groups or policies out of the token; "
                      "configure it to send only those that are assigned to this application.");
    *out_identity = (struct external_identity){
        .provider = options->name,
        .subject = mem_format("%s", text_claim(claims, "sub")),
        .name = mem_format("%s", name),
        .groups = web_claim_groups(claims, groups_claim),
        .policies = web_claim_policies(claims, options->policy_claim, options->policies),
        .claims = identity_claims_of_token(claims),
    };
    return S3_OK;
}

/* --- issuers --- */

static bool is_from(struct io *io, const struct provider *provider, const json_t *claims)
{
    return provider->options != NULL &&
           issuer_accepts(provider->options, slice_of_text(reactor_of(io, provider)->issuer),
                          text_slice_of(claims, "iss"));
}

static void log_wrong_issuer(struct io *io, const struct provider *provider, const json_t *claims)
{
    const struct issuer_options *options = provider->options;
    struct reactor_keys *reactor = reactor_of(io, provider);
    if (io_now_ns(io) >= reactor->logged_until_ns) {
        reactor->logged_until_ns = io_now_ns(io) + KEYS_NS_MIN;
        reactor->logged_count = 0;
    }
    if (reactor->logged_count == LOGGED_REFUSALS_MAX)
        return;
    reactor->logged_count++;
    const char *own = options->issuer != NULL ? options->issuer : reactor->issuer;
    log_warn("gateway: refused a token of another issuer; if it is the provider's, add it to "
             "--web-identity-extra-issuers provider=%s expected=%s%s%s issuer=%.*s",
             options->name, own != NULL ? own : "unknown",
             options->extra_issuers != NULL ? "," : "",
             options->extra_issuers != NULL ? options->extra_issuers : "",
             SLICE_PRINT(slice_first(text_slice_of(claims, "iss"), LOGGED_ISSUER_BYTES_MAX)));
}

/* --- tokens --- */

static enum s3_error add_userinfo(struct io *io, struct context *context,
                                  const struct provider *provider, struct slice access_token,
                                  json_t *claims)
{
    struct reactor_keys *reactor = reactor_of(io, provider);
    if (reactor->userinfo_count == WAITERS_MAX)
        return S3_FAIL(S3_SLOW_DOWN, "too many sign-ins are waiting for UserInfo");
    reactor->userinfo_count++;
    enum s3_error error = userinfo_complete(io, provider->lane, provider->options, access_token,
                                            claims, &context->failure);
    reactor->userinfo_count--;
    return error;
}

static enum s3_error check(struct io *io, struct context *context, const struct provider *provider,
                           struct slice token, struct slice access_token, json_t *claims,
                           const struct web_token_rules *rules,
                           struct external_identity *out_identity)
{
    TRY(refresh(io, context, provider, reactor_of(io, provider), KEYS_NS_MAX));
    if (!is_from(io, provider, claims)) {
        log_wrong_issuer(io, provider, claims);
        return REFUSE(context, "The token's iss claim does not match the configured issuer.");
    }
    TRY(verify(io, context, provider, token, rules));
    if (issuer_uses_userinfo(provider->options))
        TRY(add_userinfo(io, context, provider, access_token, claims));
    return describe(context, provider->options, claims, out_identity);
}

static struct web_token_rules sts_rules(struct io *io, const struct provider *provider)
{
    return (struct web_token_rules){.audience = issuer_audience(provider->options),
                                    .client_id = issuer_sts_client(provider->options),
                                    .now_ms = io_wall_ms(io)};
}

static bool is_for(struct io *io, const struct provider *provider, const json_t *claims)
{
    struct web_token_rules rules = sts_rules(io, provider);
    return web_token_is_for(claims, &rules);
}

static bool is_requester(const struct provider *provider, const json_t *claims)
{
    const char *client = issuer_sts_client(provider->options);
    return client != NULL && strcmp(text_of(claims, "azp"), client) == 0;
}

/* Read the discovery documents of the providers that the token can be from. One that hangs must not
 * delay the tokens of others, so a mere audience counts only if no other provider fits. */
static enum s3_error discover(struct io *io, struct context *context, const json_t *claims)
{
    const struct provider *providers = context->gateway->web_identity->providers;
    enum s3_error error = S3_OK;
    bool has_provider = false;
    for (unsigned i = 0; i < 2 * ISSUERS_MAX; i++) {
        const struct provider *provider = &providers[i % ISSUERS_MAX];
        const struct issuer_options *options = provider->options;
        if (options == NULL)
            continue;
        bool is_likely =
            issuer_accepts(options, issuer_url(options), text_slice_of(claims, "iss")) ||
            is_requester(provider, claims);
        bool is_read = i < ISSUERS_MAX
                           ? is_likely
                           : !is_likely && !has_provider && is_for(io, provider, claims);
        if (is_read && options->issuer == NULL) {
            enum s3_error own =
                refresh(io, context, provider, reactor_of(io, provider), KEYS_NS_MAX);
            error = own != S3_OK ? own : error;
        }
        has_provider |= is_from(io, provider, claims) && is_for(io, provider, claims);
    }
    if (!has_provider)
        return error;
    s3_failure_deinit(&context->failure);
    return S3_OK;
}

static enum s3_error refuse_issuer(struct io *io, struct context *context, const json_t *claims)
{
    const struct provider *providers = context->gateway->web_identity->providers;
    for (unsigned i = 0; i < ISSUERS_MAX; i++) {
        if (providers[i].options != NULL)
            log_wrong_issuer(io, &providers[i], claims);
    }
    return REFUSE(context, "The token's iss claim does not match any configured issuer.");
}

/* The claims are not verified yet: they only select the keys and the rules. Providers can share an
 * issuer if their audiences differ. `aud` can name several of them, so `azp` decides first. */
static enum s3_error choose(struct io *io, struct context *context, const json_t *claims,
                            const struct provider **out_provider)
{
    const struct provider *providers = context->gateway->web_identity->providers;
    unsigned fitting = 0;
    *out_provider = NULL;
    for (unsigned i = 0; i < ISSUERS_MAX; i++) {
        if (!is_from(io, &providers[i], claims))
            continue;
        bool fits = is_for(io, &providers[i], claims);
        if (fits || fitting == 0)
            *out_provider = &providers[i];
        if (is_requester(&providers[i], claims))
            return S3_OK;
        fitting += fits;
    }
    return fitting > 1 ? REFUSE(context, "The token's aud claim names several providers.") : S3_OK;
}

static enum s3_error split(struct context *context, struct slice token,
                           struct web_token_parts *parts)
{
    if (token.bytes > WEB_TOKEN_BYTES_MAX)
        return REFUSE(context, "The token is longer than %d bytes.", WEB_TOKEN_BYTES_MAX);
    return web_token_split(token, parts)
               ? S3_OK
               : REFUSE(context, "The token is not a valid JSON Web Token.");
}

enum s3_error web_identity_check(struct io *io, struct context *context, struct slice token,
                                 struct slice access_token, struct external_identity *out_identity)
{
    AUTO_VALUE(web_token_parts) parts = {0};
    if (context->gateway->web_identity == NULL)
        return S3_FAIL_SAY(
            &context->failure, S3_NOT_IMPLEMENTED,
            "Web identity federation is not configured on this server; see --web-identity-keys.");
    TRY(split(context, token, &parts));
    const struct provider *provider = NULL;
    TRY(discover(io, context, parts.claims));
    TRY(choose(io, context, parts.claims, &provider));
    if (provider == NULL)
        return refuse_issuer(io, context, parts.claims);
    struct web_token_rules rules = sts_rules(io, provider);
    return check(io, context, provider, token, access_token, parts.claims, &rules, out_identity);
}

enum s3_error web_identity_check_id_token(struct io *io, struct context *context, unsigned issuer,
                                          struct slice token, struct slice access_token,
                                          const char *nonce, struct external_identity *out_identity)
{
    AUTO_VALUE(web_token_parts) parts = {0};
    assert(issuer < ISSUERS_MAX);
    if (context->gateway->web_identity == NULL)
        return S3_FAIL(S3_SERVICE_UNAVAILABLE, "web identities could not be set up");
    TRY(split(context, token, &parts));
    const struct provider *provider = &context->gateway->web_identity->providers[issuer];
    struct web_token_rules rules = {
        .audience = provider->options->client_id, .nonce = nonce, .now_ms = io_wall_ms(io)};
    return check(io, context, provider, token, access_token, parts.claims, &rules, out_identity);
}
