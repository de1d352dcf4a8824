buckets:
  photos:
    limits: {requests: 1500, bytes: 1.5MiB}
users:
  backup:
    limits:
      requests: none
      bytes: 50MB
