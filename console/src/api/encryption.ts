// Server-side encryption: of an object, and the default of a bucket.
import { getXmlSetting, putSetting } from "./s3";
import { child, children, leaf, node, optionalLeaf, text } from "./xml";

export interface Encryption {
  /** Empty: not encrypted. */
  algorithm: "" | "AES256" | "aws:kms";
  /** Of "aws:kms"; empty means the default key. */
  keyId: string;
  bucketKey: boolean;
}

export interface BucketEncryption extends Encryption {
  blocksCustomerKeys: boolean;
}

const HEADER = "x-amz-server-side-encryption";

export const encryptionOf = (headers: Headers): Encryption => ({
  algorithm: (headers.get(HEADER) ?? "") as Encryption["algorithm"],
  keyId: headers.get(`${HEADER}-aws-kms-key-id`) ?? "",
  bucketKey: headers.get(`${HEADER}-bucket-key-enabled`) === "true",
});

/** The headers that request this encryption for a new object. */
export const encryptionHeaders = ({ algorithm, keyId, bucketKey }: Encryption): Record<string, string> => ({
  ...(algorithm && { [HEADER]: algorithm }),
  ...(keyId && { [`${HEADER}-aws-kms-key-id`]: keyId }),
  ...(bucketKey && { [`${HEADER}-bucket-key-enabled`]: "true" }),
});

export function describeEncryption({ algorithm, keyId }: Encryption): string {
  if (algorithm === "aws:kms") return `SSE-KMS with ${keyId ? `the key ${keyId}` : "the default key"}`;
  return algorithm ? "SSE-S3" : "None";
}

export async function getBucketEncryption(bucket: string, signal?: AbortSignal): Promise<BucketEncryption> {
  const rule = child(await getXmlSetting({ bucket }, "encryption", signal), "Rule");
  const byDefault = child(rule, "ApplyServerSideEncryptionByDefault");
  const blocked = children(child(rule, "BlockedEncryptionTypes"), "EncryptionType");
  return {
    algorithm: text(byDefault, "SSEAlgorithm") as Encryption["algorithm"],
    keyId: text(byDefault, "KMSMasterKeyID"),
    bucketKey: text(rule, "BucketKeyEnabled") === "true",
    blocksCustomerKeys: blocked.some((type) => type.textContent === "SSE-C"),
  };
}

export function setBucketEncryption(bucket: string, encryption: BucketEncryption): Promise<void> {
  const { algorithm, bucketKey, blocksCustomerKeys } = encryption;
  const keyId = algorithm === "aws:kms" ? encryption.keyId.trim() : "";
  const rule = node(
    "Rule",
    algorithm &&
      node(
        "ApplyServerSideEncryptionByDefault",
        leaf("SSEAlgorithm", algorithm),
        optionalLeaf("KMSMasterKeyID", keyId),
      ),
    bucketKey ? leaf("BucketKeyEnabled", true) : "",
    blocksCustomerKeys ? node("BlockedEncryptionTypes", leaf("EncryptionType", "SSE-C")) : "",
  );
  const body = algorithm || blocksCustomerKeys ? node("ServerSideEncryptionConfiguration", rule) : undefined;
  return putSetting({ bucket }, "encryption", body);
}
