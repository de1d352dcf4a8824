# Outgoing HTTP requests. The only target that knows libcurl.
shale_library(http_client
    SOURCES fetch.c http_client.c http_transport.c http_trust.c url.c
    HEADERS gateway/fetch.h gateway/http_client.h gateway/http_transport.h gateway/http_trust.h
            gateway/url.h
    USES runtime_linux PkgConfig::CURL PkgConfig::CRYPTO
    EXPORTS runtime base)

# Signed requests to other S3 services, and their XML responses.
shale_library(s3_call
    SOURCES s3_call.c s3_listing.c
    HEADERS gateway/s3_call.h gateway/s3_listing.h
    USES PkgConfig::CRYPTO
    EXPORTS s3 base PkgConfig::XML2)

# The client of another S3 service: signing, sending, retrying and validating responses.
shale_library(s3_remote
    SOURCES remote.c remote_result.c remote_upload.c
    HEADERS gateway/remote.h gateway/remote_upload.h
    USES PkgConfig::JANSSON
    EXPORTS http_client s3_call)
