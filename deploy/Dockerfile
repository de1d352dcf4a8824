# A minimal image with the binary, its libraries, CA certificates and a user. From the repository root:
#   docker build -f deploy/Dockerfile -t shale .
# `./dev image` builds the same image without Docker. With `--target minio`, or as
# `./dev image --minio`, it is the variant that replaces MinIO's image.
FROM debian:12 AS build
COPY . /src
WORKDIR /src
RUN apt-get update && apt-get install -y ca-certificates git curl jq media-types netcat-openbsd procps wget \
    && ./dev build \
    && deploy/rootfs.sh build/release/shale /rootfs \
    && deploy/rootfs.sh --minio build/release/shale /rootfs-minio

# Root, because MinIO's volumes belong to it. A first start may import for hours.
FROM scratch AS minio
COPY --from=build /rootfs-minio /
ENV PATH=/usr/local/bin:/usr/bin SHALE_IMPORT_MINIO=on
EXPOSE 9000 9001
VOLUME ["/data"]
HEALTHCHECK --interval=5s --timeout=5s --start-period=86400s CMD ["mc", "ready", "local"]
ENTRYPOINT ["/usr/bin/docker-entrypoint.sh"]

FROM scratch
COPY --from=build /rootfs /
USER 10001:10001
ENV SHALE_ADDRESS=:9000 SHALE_ADMIN_ADDRESS=:9001
EXPOSE 9000 9001 9100
VOLUME ["/data"]
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/usr/bin/shale", "admin", "ready"]
ENTRYPOINT ["/usr/bin/shale"]
CMD ["server", "/data/drive"]
