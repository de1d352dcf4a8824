# The HTTP server. It is the only target that knows libmicrohttpd and GnuTLS.
shale_library(http
    SOURCES certificate.c client_hello.c http.c http_accept.c http_address.c http_answer.c
            http_check.c http_connection.c http_guard.c http_head.c http_library.c http_request.c
            http_socket.c http_tls.c http_version.c local_socket.c private_key.c secret_heap.c
    HEADERS gateway/http.h gateway/local_socket.h gateway/secret_heap.h
    USES PkgConfig::MICROHTTPD PkgConfig::GNUTLS PkgConfig::CRYPTO
    EXPORTS exchange runtime_linux base)
