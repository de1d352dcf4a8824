// Prints the outcome of each call of MinIO's SDK; see tests/e2e/minio/test_minio_sdks.py.
import io.minio.*;
import io.minio.errors.ErrorResponseException;
import io.minio.messages.*;
import io.minio.messages.LifecycleConfiguration.*;

interface Change {
  void run() throws Exception;
}

void show(String name, Callable<Object> step) throws Exception {
  try {
    IO.println(name + ": " + step.call());
  } catch (ErrorResponseException error) {
    IO.println(name + ": " + error.errorResponse().code());
  }
}

void change(String name, Change step) throws Exception {
  show(name, () -> {
    step.run();
    return "done";
  });
}

List<String> list(MinioClient s3, ListObjectsArgs.Builder args) throws Exception {
  var found = new ArrayList<String>();
  for (var one : s3.listObjects(args.build())) found.add(one.get().objectName() + " " + one.get().size());
  return found;
}

void main(String[] args) throws Exception {
  String bucket = args[3], key = "a/\u00fc +.txt";
  var builder = MinioClient.builder().endpoint("https://s3.test:" + args[0]).credentials(args[1], args[2]);
  var s3 = builder.build();
  if (args[4].equals("virtual")) s3.enableVirtualStyleEndpoint();
  change("make in the region",
      () -> builder.build().makeBucket(MakeBucketArgs.builder().bucket(bucket).region("eu-central-1").build()));
  change("make without a region", () -> s3.makeBucket(MakeBucketArgs.builder().bucket(bucket + "-other").build()));
  show("buckets", () -> s3.listBuckets().stream().anyMatch(one -> one.name().equals(bucket)));
  show("exists", () -> s3.bucketExists(BucketExistsArgs.builder().bucket("missing").build()));
  show("put", () -> s3.putObject(PutObjectArgs.builder().bucket(bucket).object(key).userMetadata(Map.of("a", "b"))
      .tags(Map.of("k", "v w")).stream(new ByteArrayInputStream("hello".getBytes()), 5L, null).build()).etag());
  show("parts", () -> s3.putObject(PutObjectArgs.builder().bucket(bucket).object("large")
      .stream(new ByteArrayInputStream(new byte[6 << 20]), null, 5L << 20).build()).etag());
  show("get", () -> new String(
      s3.getObject(GetObjectArgs.builder().bucket(bucket).object(key).offset(1L).length(3L).build()).readAllBytes()));
  show("stat", () -> s3.statObject(StatObjectArgs.builder().bucket(bucket).object(key).build()).userMetadata()
      .toHttpHeaders().toMultimap());
  show("missing", () -> s3.statObject(StatObjectArgs.builder().bucket(bucket).object("missing").build()));
  show("tags", () -> s3.getObjectTags(GetObjectTagsArgs.builder().bucket(bucket).object(key).build()).get());
  show("copy", () -> s3.copyObject(CopyObjectArgs.builder().bucket(bucket).object("copy")
      .source(SourceObject.builder().bucket(bucket).object(key).build()).build()).etag());
  show("list", () -> list(s3, ListObjectsArgs.builder().bucket(bucket).includeUserMetadata(true)));
  show("policy", () -> s3.getBucketPolicy(GetBucketPolicyArgs.builder().bucket(bucket).build()));
  var rule = new Rule(Status.ENABLED, null, new Expiration((Time.S3Time) null, 3, null, null),
      new Filter("a/"), "r", new NoncurrentVersionExpiration(2, null), null, null);
  change("set lifecycle", () -> s3.setBucketLifecycle(SetBucketLifecycleArgs.builder().bucket(bucket)
      .config(new LifecycleConfiguration(List.of(rule))).build()));
  show("lifecycle", () -> Xml.marshal(s3.getBucketLifecycle(GetBucketLifecycleArgs.builder().bucket(bucket).build())));
  change("set encryption", () -> s3.setBucketEncryption(SetBucketEncryptionArgs.builder().bucket(bucket)
      .config(SseConfiguration.newConfigWithSseS3Rule()).build()));
  show("encryption", () -> Xml.marshal(s3.getBucketEncryption(GetBucketEncryptionArgs.builder().bucket(bucket).build())));
  change("versioning", () -> s3.setBucketVersioning(SetBucketVersioningArgs.builder().bucket(bucket)
      .config(new VersioningConfiguration(VersioningConfiguration.Status.ENABLED, null, null, null)).build()));
  show("remove", () -> s3.removeObjects(RemoveObjectsArgs.builder().bucket(bucket)
      .objects(List.of(new DeleteRequest.Object("copy"))).build()).iterator().hasNext());
  show("versions", () -> list(s3, ListObjectsArgs.builder().bucket(bucket).includeVersions(true).recursive(true)));
  change("remove bucket", () -> s3.removeBucket(RemoveBucketArgs.builder().bucket(bucket).build()));
  change("snowball", () -> s3.uploadSnowballObjects(UploadSnowballObjectsArgs.builder().bucket(bucket)
      .objects(List.of(new SnowballObject("s", new ByteArrayInputStream(new byte[1]), 1, null))).build()));
  System.exit(0); // the SDK's idle threads would stay for a minute
}
