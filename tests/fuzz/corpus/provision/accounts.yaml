accounts:
  shop:
    quota: 10GiB
    buckets: 4
    limits: {requests: 500, bytes: 50MiB}
    block_public: true
    kms_keys: [sales]
    targets: none
    ceiling: {Version: 2012-10-17, Statement: [{Effect: Allow, Action: "*", Resource: "*"}]}
kms_keys: [sales]
buckets:
  shop-logs: {account: shop}
  shop-photos: {account: shop, quota: 2GiB, encryption: {kms_key: sales}}
policies:
  shop/lister: {Version: 2012-10-17, Statement: [{Effect: Allow, Action: "iam:ListUsers", Resource: "*"}]}
groups:
  shop/auditors: {policies: [readonly, lister]}
users:
  shop/admin:
    policies: ["aws:AdministratorAccess"]
    keys: [{access_key: shop-admin, secret_key: long-enough}]
  shop/ann: {groups: [shop/auditors]}
