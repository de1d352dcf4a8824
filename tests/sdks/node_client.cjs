// Prints the outcome of each call of MinIO's SDK; see tests/e2e/minio/test_minio_sdks.py.
const dns = require("node:dns");
const { text } = require("node:stream/consumers");
const { Client } = require("minio");

const [port, accessKey, secretKey, bucket, style] = process.argv.slice(2);
const lookup = dns.lookup;
dns.lookup = (_, ...rest) => lookup("127.0.0.1", ...rest);
const options = { endPoint: "s3.test", port: Number(port), accessKey, secretKey, partSize: 5 << 20 };
const s3 = new Client({ ...options, pathStyle: style === "path" });
const key = "a/ü +.txt";
const names = async (stream) => (await stream.toArray()).map((one) => [one.name ?? one.prefix, one.size]);

async function postForm() {
  const policy = s3.newPostPolicy();
  policy.setBucket(bucket);
  policy.setKey("posted");
  const { postURL, formData } = await s3.presignedPostPolicy(policy);
  const body = new FormData();
  for (const [name, value] of Object.entries(formData)) body.append(name, value);
  body.append("file", new Blob(["form"]));
  return (await fetch(postURL, { method: "POST", body })).status;
}

const steps = {
  "make in the region": () => new Client(options).makeBucket(bucket, "eu-central-1"),
  "make without a region": () => s3.makeBucket(`${bucket}-other`),
  buckets: async () => (await s3.listBuckets()).some((one) => one.name === bucket),
  exists: async () => [await s3.bucketExists(bucket), await s3.bucketExists("missing")],
  put: () => s3.putObject(bucket, key, "hello", 5, { a: "b" }),
  parts: () => s3.putObject(bucket, "large", Buffer.alloc(6 << 20)),
  get: async () => text(await s3.getPartialObject(bucket, key, 1, 3)),
  stat: async () => (await s3.statObject(bucket, key)).metaData.a,
  missing: () => s3.statObject(bucket, "missing"),
  "set tags": () => s3.setObjectTagging(bucket, key, { k: "v w" }),
  tags: () => s3.getObjectTagging(bucket, key),
  copy: async () => (await s3.copyObject(bucket, "copy", `/${bucket}/${key}`)).etag,
  form: postForm,
  list: () => names(s3.listObjects(bucket)),
  "list all": () => names(s3.listObjectsV2(bucket, "", true)),
  presigned: async () => (await fetch(await s3.presignedGetObject(bucket, key))).text(),
  policy: () => s3.getBucketPolicy(bucket),
  "set versioning": () => s3.setBucketVersioning(bucket, { Status: "Enabled" }),
  versioning: async () => (await s3.getBucketVersioning(bucket)).Status,
  remove: () => s3.removeObjects(bucket, ["copy"]),
  "remove bucket": () => s3.removeBucket(bucket),
};

(async () => {
  for (const [name, step] of Object.entries(steps)) {
    const outcome = await step().catch((error) => error.code ?? error.message);
    console.log(`${name}: ${typeof outcome === "string" ? outcome : JSON.stringify(outcome)}`);
  }
})();
