# What the hosts of compose.yaml create when they start; see docs/use/provisioning.md.
buckets:
#  uploads:
#    versioning: true

users:
#  app:
#    policies: [readwrite]
#    keys:
#      - access_key: app
#        secret_key: {file: /run/secrets/app-secret-key}
