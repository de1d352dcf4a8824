#!/bin/sh
# bin/shale of the tarball. It runs the program with the bundled dynamic loader and libraries,
# including the C library, so nothing depends on the distribution. The directory may be moved, and
# this file may be reached through a symbolic link.
self=$(readlink -f -- "$0") || exit 127
top=${self%/bin/*}
case $top in *[:\;\$]*) # the loader would split or expand the library path
    echo "shale: cannot run from $top: the path contains ':', ';' or '\$'; move the directory" >&2
    exit 127
    ;;
esac

# The bundled libraries know only Debian's location of the CA certificates. Try those of Debian and
# Alpine, Red Hat, SUSE and others, and use the bundled ones only if the system has none.
if [ -z "${SSL_CERT_FILE+set}" ]; then
    for SSL_CERT_FILE in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt \
        /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem \
        "$top/share/ca-certificates.crt"; do
        [ ! -e "$SSL_CERT_FILE" ] || break
    done
    export SSL_CERT_FILE
fi

# Host names resolve through /etc/hosts and DNS, which this C library has built in.
exec "$top/lib/shale" --inhibit-cache --library-path "$top/lib" --argv0 shale "$top/libexec/shale" "$@"
