# Authentication and authorization.
shale_module(gateway_auth
    SOURCES access.c authorize.c caller.c decision.c federation.c grants.c key_document.c owner.c
            ownership.c permissions.c policy_aliases.c policy_submit.c policy_values.c principal.c
            principal_decide.c public_access.c random_word.c session_issue.c visibility.c
            web_identity.c key_options.c principal_admin.c
            bucket_slashes.c cluster_dialect.c policy_claims.c
            reauthorize.c authorize_kms.c login_limiter.c revocations.c
            delegation.c key_lineage.c credentials.c ticket.c public_key.c former_access.c
            external_identity.c external_user.c identity_mapping.c sign_in_options.c
            directory.c directory_names.c directory_query.c identity_claims.c userinfo.c
            directory_keys.c directory_match.c key_uses.c site_key.c scrape_token.c
            access_edit.c access_edit_buckets.c access_edit_keys.c access_edit_records.c
            policy_warnings.c review.c review_bucket.c review_rights.c
            rate_check.c access_cache.c access_records.c
            access_edit_accounts.c account.c budget.c role.c
    USES http_client PkgConfig::CRYPTO PkgConfig::ICU PkgConfig::JANSSON PkgConfig::LDAP
    EXPORTS gateway_request)
