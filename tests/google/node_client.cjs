// node_client.cjs URL KEY_FILE BUCKET FILE. The bucket has the file's content as the object "s3".
const assert = require("node:assert/strict");
const fs = require("node:fs");
const { Storage, TransferManager } = require("@google-cloud/storage");

async function main(url, keyFile, seeded, path) {
  const universeDomain = new URL(url).hostname;
  const storage = new Storage({
    apiEndpoint: url,
    universeDomain,
    useAuthWithCustomEndpoint: true,
    credentials: { ...JSON.parse(fs.readFileSync(keyFile)), universe_domain: universeDomain },
  });

  const data = fs.readFileSync(path);
  const has = async (file, content) => assert.ok((await file.download())[0].equals(Buffer.from(content)), file.name);
  await has(storage.bucket(seeded).file("s3"), data);
  const [bucket] = await storage.createBucket(`${seeded}-node`);
  await has((await bucket.upload(path, { destination: "large" }))[0], data);
  const file = bucket.file("dir/a b+%ü");
  for (const options of [{ gzip: true }, { resumable: false }, { chunkSize: 256 << 10 }, {}]) {
    for (const content of ["", "text"]) {
      await file.save(content, options);
      await has(file, content);
    }
  }
  await assert.rejects(file.save("late", { preconditionOpts: { ifGenerationMatch: 0 } }), /412|pre-?condition/i);
  assert.equal(String((await file.download({ start: 1, end: 2 }))[0]), "ex");
  await file.setMetadata({ metadata: { "a name": "ü", count: 1 } });
  assert.deepEqual((await file.getMetadata())[0].metadata, { "a name": "ü", count: "1" });
  await (await file.copy("copy"))[0].move("moved");
  await has((await bucket.combine(["moved", file], "both"))[0], "texttext");

  const [signed] = await file.getSignedUrl({ version: "v4", action: "read", expires: Date.now() + 600_000 });
  assert.ok(signed.startsWith(url));
  assert.equal(await (await fetch(signed)).text(), "text");
  await new TransferManager(storage.bucket(seeded)).downloadFileInChunks("s3", { destination: "out" });
  assert.ok(fs.readFileSync("out").equals(data));
  const names = (await bucket.getFiles())[0].map((one) => one.name);
  assert.deepEqual(names, ["both", file.name, "large", "moved"]);
  await bucket.deleteFiles();
  await bucket.delete();
  assert.deepEqual(await bucket.exists(), [false]);
  console.log("done");
}

main(...process.argv.slice(2));
