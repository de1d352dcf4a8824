# Ways in which projects run MinIO, for test_minio_image.py. The keys are those of a Compose service,
# and every volume is an empty directory of root's with mode 755, unless `owner` says otherwise.
#   init         a script for a second container, which has the real mc and knows the server as `minio`
#   exec         a script to run in the server's own container
#   application  the function that makes the application's request; `bucket` and `key` are its settings

langfuse:
  entrypoint: sh
  command: -c 'mkdir -p /data/langfuse && minio server --address ":9000" --console-address ":9001" /data'
  environment: {MINIO_ROOT_USER: minio, MINIO_ROOT_PASSWORD: not-a-default}
  volumes: [/data]
  healthcheck: [mc, ready, local]
  application: upload_from_a_browser
  bucket: langfuse
  console: 9001

loki:
  entrypoint: [sh, -euc, "mkdir -p /data/loki-data && \\\nmkdir -p /data/loki-ruler && \\\nminio server /data\n"]
  environment:
    {MINIO_ROOT_USER: loki, MINIO_ROOT_PASSWORD: log-secret, MINIO_PROMETHEUS_AUTH_TYPE: public, MINIO_UPDATE: "off"}
  volumes: [/data]
  healthcheck: [curl, -f, "http://localhost:9000/minio/health/live"]
  application: list_and_store
  bucket: loki-ruler

milvus:
  command: minio server /minio_data --console-address ":9001"
  environment: {MINIO_ACCESS_KEY: vector-user, MINIO_SECRET_KEY: vector-secret}
  volumes: [/minio_data]
  healthcheck: [curl, -f, "http://localhost:9000/minio/health/live"]
  application: create_bucket_and_store
  console: 9001

laravel-sail:
  command: minio server /data/minio --console-address ":8900"
  environment: {MINIO_ROOT_USER: sail, MINIO_ROOT_PASSWORD: password}
  volumes: [/data/minio]
  healthcheck: [mc, ready, local]
  application: create_bucket_and_store
  console: 8900

iceberg:
  command: [server, /data, --console-address, ":9001"]
  environment: {MINIO_ROOT_USER: admin, MINIO_ROOT_PASSWORD: password, MINIO_DOMAIN: minio}
  init: |
    until mc alias set minio http://minio:9000 admin password; do sleep 1; done
    mc rm -r --force minio/warehouse || true
    mc mb --ignore-existing minio/warehouse
    mc anonymous set public minio/warehouse
  application: store_by_host_name
  bucket: warehouse

testcontainers:
  command: server --console-address :9001 /data
  environment:
    MINIO_ROOT_USER: test-user
    MINIO_ROOT_PASSWORD: test-password
    # Left by MinIO's image, if a tool recreates the container with another one.
    MINIO_ROOT_USER_FILE: access_key
    MINIO_SECRET_KEY_FILE: secret_key
    MINIO_KMS_SECRET_KEY_FILE: kms_master_key
    MINIO_CONFIG_ENV_FILE: config.env
  application: create_bucket_and_store

bitnami:
  user: "1001:0"
  owner: 1001
  environment:
    {MINIO_ROOT_USER: minio, MINIO_ROOT_PASSWORD: not-a-default, MINIO_DEFAULT_BUCKETS: "private,assets:download"}
  volumes: [/bitnami/minio/data]
  healthcheck: [mc, ping, local, --count, "1"]
  application: publish
  bucket: assets
  console: 9001

bitnami-with-other-ports:
  command: /opt/bitnami/scripts/minio/run.sh
  environment:
    MINIO_ROOT_USER: minio
    MINIO_ROOT_PASSWORD: not-a-default
    MINIO_DATA_DIR: /storage
    MINIO_API_PORT_NUMBER: "9001"
    MINIO_CONSOLE_PORT_NUMBER: "9090"
    MINIO_DEFAULT_BUCKETS: app
    MINIO_SCHEME: http
    MINIO_SKIP_CLIENT: "yes"
  volumes: [/storage]
  port: 9001
  application: list_and_store
  console: 9090

mlflow:
  command: server /data --address 0.0.0.0:9010 --console-address 0.0.0.0:9011
  environment: {MINIO_ROOT_USER: mlflow, MINIO_ROOT_PASSWORD: tracking-secret, MINIO_SITE_REGION: eu-west-1}
  volumes: [/data]
  port: 9010
  init: |
    mc alias set store http://minio:9010 mlflow tracking-secret
    mc ls store/app || mc mb store/app
  exec: mc mb local/artifacts-$RANDOM
  application: upload_in_parts
  region: eu-west-1
  console: 9011

kubernetes-with-any-user:
  user: "23456:23456"
  owner: 23456
  read_only: true
  entrypoint: [/bin/sh, -ce, "/usr/bin/docker-entrypoint.sh minio server /export -S /etc/minio/certs/ --address :9000 --console-address :9001"]
  environment: {MINIO_ROOT_USER: chart, MINIO_ROOT_PASSWORD: chart-secret, MINIO_SERVICE_HOST: 10.99.1.1}
  volumes: [/export]
  init: |
    mc alias set store http://minio:9000 chart chart-secret
    mc mb --ignore-existing store/app
    mc admin user add store app-user app-secret
    mc admin policy attach store readwrite --user app-user
  application: list_and_store
  key: [app-user, app-secret]

start-up-script:
  entrypoint: /bin/bash
  command:
    - -c
    - |
      minio server /data --quiet &
      until mc alias set own http://127.0.0.1:9000 "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD"; do sleep 0.1; done
      mc mb -p own/app && mc anonymous set download own/app && touch /tmp/prepared
      wait
  environment: {MINIO_ROOT_USER: script, MINIO_ROOT_PASSWORD: 'with"quote\and$ign'}
  volumes: [/data]
  healthcheck: [sh, -c, "test -f /tmp/prepared && timeout 5s bash -c ':> /dev/tcp/127.0.0.1/9000'"]
  exec: mc ls own | grep -q app/
  application: publish

four-drives-with-docker-secrets:
  command: server --console-address :9090 /mnt/disk{1...4}
  environment: {MINIO_KMS_AUTO_ENCRYPTION: "on", MINIO_STORAGE_CLASS_STANDARD: "EC:1", MINIO_BROWSER: "off"}
  files:
    /run/secrets/access_key: swarm-user
    /run/secrets/secret_key: swarm-secret
    /run/secrets/kms_master_key: "app-key:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
  volumes: [/mnt/disk1, /mnt/disk2, /mnt/disk3, /mnt/disk4]
  application: store_encrypted
  key: [swarm-user, swarm-secret]

file-of-variables-with-a-webhook:
  command: server --console-address :9001
  environment: {MINIO_CONFIG_ENV_FILE: /etc/config.env}
  files:
    /etc/config.env: |
      MINIO_ROOT_USER=operator
      MINIO_ROOT_PASSWORD="operator-secret"
      MINIO_VOLUMES="/mnt/data"
      MINIO_SERVER_URL=http://minio:9000/
      MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY=on
      MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY=http://10.99.1.254:8080/events
  volumes: [/mnt/data]
  init: |
    mc alias set store http://minio:9000 operator operator-secret
    mc admin service restart store --json
    mc ready store
    mc mb --ignore-existing store/app
    mc event add store/app arn:minio:sqs::PRIMARY:webhook --event put --ignore-existing
  application: store_and_hear_of_it
  key: [operator, operator-secret]

mkdir-after-the-start:
  command: server /data
  environment: {MINIO_ROOT_USER: backup, MINIO_ROOT_PASSWORD: backup-secret}
  exec: mkdir -p /data/app/daily && mc cp /etc/hosts local/app
  application: list_and_store

url-of-a-single-host:
  command: server http://minio/data{1...2}
  environment: {MINIO_ROOT_USER: single, MINIO_ROOT_PASSWORD: single-secret}
  volumes: [/data1, /data2]
  application: create_bucket_and_store

seeded-with-shell-tools:
  entrypoint: /bin/sh
  command:
    - -ec
    - |
      sh /usr/bin/docker-entrypoint.sh server /data &
      until nc -z localhost 9000; do tries=$(expr ${tries:-0} + 1); sleep 0.2; done
      mc ls local | awk '{ print $5 }' | grep -x app/ || $(which mc) mb local/app
      mkdir /tmp/seed && hostname >/tmp/seed/name.txt && dd if=/dev/urandom of=/tmp/seed/noise count=1
      find /tmp/seed -type f | xargs -I FILE mc cp FILE local/app/
      tar -cz -C /tmp seed | mc pipe local/app/seed.tgz
      mc admin user add local app-user app-secret
      mc admin policy attach local readwrite --user app-user
      mc admin service stop local && touch /tmp/prepared
      exec minio server /data
  environment: {MINIO_ROOT_USER: seeder, MINIO_ROOT_PASSWORD: seeder-secret}
  healthcheck: [sh, -c, "test -f /tmp/prepared && pgrep minio && wget -q --spider http://localhost:9000/minio/health/live"]
  exec: mc ls --json local/app | jq -se 'any(.key == "seed.tgz")'
  application: list_and_store
  key: [app-user, app-secret]
