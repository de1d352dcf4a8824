/* See web_identity.h. */
#include "web_identity.h"

#include "base/log.h"
#include "base/mem.h"
#include "gateway/key_document.h"
#include "gateway/sign_in_options.h"
#include "identity_claims.h"
#include "runtime/sync.h"
#include "s3/web_claims.h"
#include "userinfo.h"

#define KEYS_NS_MAX (300 * IO_NS_PER_S) /* then they are read again */
#define KEYS_NS_MIN (10 * IO_NS_PER_S)  /* also for a token with an unknown key */

/* Waiting requests occupy slots, of which a provider that hangs must leave most to the others. */
enum { WAITERS_MAX = 64 };

#define REFUSE(context, ...)                                                                       \
    S3_FAIL_SAY(&(context)->failure, S3_INVALID_IDENTITY_TOKEN, __VA_ARGS__)

/* What only one reactor touches. */
struct reactor_keys {
    struct semaphore loading;
    struct web_keys *keys;
    uint64_t read_ns;        /* 0: never */
    uint32_t userinfo_count; /* of running requests */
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
        for (unsigned k = 0; provider->reactors != NULL && k < identity->reactor_count; k++)
            web_keys_free(provider->reactors[k].keys);
        mem_free(provider->reactors);
    }
    mem_free(identity);
}

/* --- keys --- */

/* When the provider does not answer, the keys that are known stay good. */
static void load(struct io *io, const struct provider *provider, struct reactor_keys *reactor)
{
    const struct issuer_options *options = provider->options;
    struct web_keys *keys = NULL;
    char reason[WEB_KEYS_REASON_BYTES];
    enum err err = key_document_load(io, provider->lane, options, &keys, reason);
    if (err == ERR_CANCELED)
        return;
    reactor->read_ns = io_now_ns(io);
    if (err != OK) {
        log_warn("gateway: cannot load the JWKS from %s: %s; check the web identity settings and "
                 "the identity provider",
                 options->keys != NULL ? options->keys : options->discovery, reason);
        return;
    }
    web_keys_free(reactor->keys);
    reactor->keys = keys;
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
    struct reactor_keys *reactor = &provider->reactors[io_reactor_index(io)];
    struct web_token verified;
    bool is_unknown = false;
    TRY(refresh(io, context, provider, reactor, KEYS_NS_MAX));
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

static bool is_from(const struct provider *provider, const json_t *claims)
{
    return provider->options != NULL &&
           issuer_has_url(provider->options, slice_of_text(text_claim(claims, "iss")));
}

static bool takes_any_issuer(const struct provider *provider)
{
    return provider->options != NULL && issuer_url(provider->options).bytes == 0;
}

static enum s3_error add_userinfo(struct io *io, struct context *context,
                                  const struct provider *provider, struct slice access_token,
                                  json_t *claims)
{
    struct reactor_keys *reactor = &provider->reactors[io_reactor_index(io)];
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
                           struct web_token_rules *rules, struct external_identity *out_identity)
{
    if (!is_from(provider, claims) && !takes_any_issuer(provider))
        return REFUSE(context, "The token's iss claim does not match the configured issuer.");
    rules->issuer = provider->options->issuer;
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

/* The claims are not verified yet: they only select the keys and the rules. Providers can share an
 * issuer if their audiences differ. `aud` can name several of them, so `azp` decides first. */
static enum s3_error choose(struct io *io, struct context *context, const json_t *claims,
                            const struct provider **out_provider)
{
    const struct provider *providers = context->gateway->web_identity->providers;
    const char *requester = text_claim(claims, "azp");
    unsigned fitting = 0;
    *out_provider = &providers[0];
    for (unsigned i = 0; i < ISSUERS_MAX; i++) {
        if (!is_from(&providers[i], claims))
            continue;
        struct web_token_rules rules = sts_rules(io, &providers[i]);
        bool fits = web_token_is_for(claims, &rules);
        if (fits || fitting == 0)
            *out_provider = &providers[i];
        if (requester != NULL && rules.client_id != NULL && strcmp(requester, rules.client_id) == 0)
            return S3_OK;
        fitting += fits;
    }
    if ((*out_provider)->options == NULL)
        return REFUSE(context, "The token's iss claim does not match any configured issuer.");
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
    TRY(choose(io, context, parts.claims, &provider));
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
