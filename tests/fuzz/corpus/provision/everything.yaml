# Every kind of setting. tests/e2e/buckets/test_provision.py applies this file.
x-private: &private
  public_access_block: true
  versioning: false

kms_keys: [records]

targets:
  hook: {url: "http://127.0.0.1:1/", token: {env: APP_SECRET_KEY}, max_events: 500, when_full: drop}

buckets:
  records:
    <<: *private
    versioning: true
    object_lock: {mode: governance, days: 30}
    encryption: {kms_key: records}
    quota: {bytes: 1.5GiB, objects: 1000}
    storage_class: STANDARD_IA
    tags: {country: no, version: 1.10, owner: Zoë}
    lifecycle:
      - ID: archive
        Status: Enabled
        Filter:
          And:
            Prefix: a&b/
            Tags: [{Key: kind, Value: log}]
        Transitions: [{Days: 30, StorageClass: GLACIER}]
        Expiration: {Days: 365}
  site:
    versioning: false
    encryption: sse-s3
    ownership: ObjectWriter
    anonymous: read
    website:
      IndexDocument: {Suffix: index.html}
      RoutingRules:
        - Condition: {KeyPrefixEquals: docs/}
          Redirect: {ReplaceKeyPrefixWith: manual/}
    notifications:
      - {target: hook, events: "s3:ObjectRemoved:*", prefix: never/}
    cors:
      - AllowedOrigins: "*"
        AllowedMethods: [GET, HEAD]

policies:
  home: |
    {"Version": "2012-10-17",
     "Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::site/${aws:username}/*"}}

groups:
  staff:
    policies: [home]

users:
  ann:
    policies: [readonly]
    groups: [staff]
    keys:
      - access_key: ann-key
        secret_key: {env: APP_SECRET_KEY}
  job:
    subjects: ["repo:org/app:*"]
    disabled: true
