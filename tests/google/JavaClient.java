import com.google.auth.oauth2.ServiceAccountCredentials;
import com.google.cloud.storage.*;

// JavaClient URL KEY_FILE BUCKET FILE. The bucket has the file's content as the object "s3".

void expect(Object found, Object expected) {
    if (!Objects.deepEquals(found, expected))
        throw new AssertionError(found + " instead of " + expected);
}

void main(String[] arguments) throws Exception {
    String url = arguments[0], seeded = arguments[2], bucket = seeded + "-java";
    Storage storage = StorageOptions.newBuilder().setHost(url).setProjectId("shale")
        .setCredentials(ServiceAccountCredentials.fromStream(new FileInputStream(arguments[1])))
        .build().getService();
    byte[] data = Files.readAllBytes(Path.of(arguments[3])), text = "text".getBytes();
    expect(storage.readAllBytes(seeded, "s3"), data);
    storage.create(BucketInfo.of(bucket));

    Map<String, String> metadata = Map.of("a name", "two\nlines", "K", "1", "k", "2");
    BlobInfo small = BlobInfo.newBuilder(bucket, "dir/a b+%").setMetadata(metadata).build();
    Blob made = storage.create(small, text, Storage.BlobTargetOption.doesNotExist());
    expect(storage.get(small.getBlobId()).getMetadata(), metadata);
    try {
        storage.create(small, text, Storage.BlobTargetOption.doesNotExist());
        throw new AssertionError("the precondition held");
    } catch (StorageException refused) {
        expect(refused.getCode(), 412);
    }
    expect(made.toBuilder().setContentType("a/b").build().update().getContentType(), "a/b");
    storage.create(BlobInfo.newBuilder(bucket, "bytes").build(), data);
    storage.createFrom(BlobInfo.newBuilder(bucket, "file").build(), Path.of(arguments[3]));
    try (var writer = storage.writer(BlobInfo.newBuilder(bucket, "stream").build())) {
        writer.write(ByteBuffer.wrap(data));
    }
    for (String name : List.of("bytes", "file", "stream"))
        try (var reader = storage.reader(bucket, name)) {
            expect(Channels.newInputStream(reader).readAllBytes(), data);
        }
    storage.writer(BlobInfo.newBuilder(bucket, "empty").build()).close();
    expect(storage.readAllBytes(bucket, "empty"), new byte[0]);

    Blob copy = made.copyTo(bucket, "copy").getResult();
    storage.moveBlob(Storage.MoveBlobRequest.newBuilder().setSource(copy.getBlobId())
        .setTarget(BlobId.of(bucket, "moved")).build());
    var both = Storage.ComposeRequest.of(bucket, List.of("moved", made.getName()), "both");
    expect(storage.compose(both).getContent(), "texttext".getBytes());
    var signed = storage.signUrl(small, 1, TimeUnit.HOURS,
        Storage.SignUrlOption.withV4Signature(), Storage.SignUrlOption.withHostName(url));
    expect(signed.getAuthority(), URI.create(url).getAuthority());
    expect(signed.openStream().readAllBytes(), text);

    List<BlobId> all = storage.list(bucket, Storage.BlobListOption.pageSize(3)).streamAll()
        .map(Blob::getBlobId).toList();
    expect(storage.get(all).stream().map(Blob::getBlobId).toList(), all);
    BlobInfo patch = BlobInfo.newBuilder(bucket, "both").setContentType("c/d").build();
    expect(storage.update(List.of(patch)).get(0).getContentType(), "c/d");
    expect(storage.delete(all), Collections.nCopies(7, true));
    expect(storage.delete(all), Collections.nCopies(7, false));
    expect(storage.delete(bucket), true);
}
