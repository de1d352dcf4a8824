// Buckets and their simple settings.
import { isDenied } from "./errors";
import { postJson } from "./http";
import { getXmlSetting, putSetting, s3, s3Xml } from "./s3";
import { child, children, leaf, node, text } from "./xml";

export interface Bucket {
  name: string;
  created: Date;
}

export async function listBuckets(signal?: AbortSignal): Promise<Bucket[]> {
  const buckets: Bucket[] = [];
  let token: string | undefined;
  do {
    const page = await s3Xml("GET", {}, { query: { "continuation-token": token }, signal });
    for (const one of children(child(page, "Buckets"), "Bucket")) {
      buckets.push({ name: text(one, "Name"), created: new Date(text(one, "CreationDate")) });
    }
    token = text(page, "ContinuationToken");
  } while (token);
  return buckets;
}

export async function createBucket(bucket: string, objectLock: boolean): Promise<void> {
  await s3("PUT", { bucket }, { headers: objectLock ? { "x-amz-bucket-object-lock-enabled": "true" } : {} });
}

export async function deleteBucket(bucket: string): Promise<void> {
  await s3("DELETE", { bucket });
}

export type Versioning = "Enabled" | "Suspended" | "Off";

export async function getVersioning(bucket: string, signal?: AbortSignal): Promise<Versioning> {
  return (text(await getXmlSetting({ bucket }, "versioning", signal), "Status") || "Off") as Versioning;
}

/** "unknown": the user may not read it. */
export const currentVersioning = (bucket: string, signal?: AbortSignal): Promise<Versioning | "unknown"> =>
  getVersioning(bucket, signal).catch((error) => (isDenied(error) ? "unknown" : Promise.reject(error)));

export function setVersioning(bucket: string, status: "Enabled" | "Suspended"): Promise<void> {
  return putSetting({ bucket }, "versioning", node("VersioningConfiguration", leaf("Status", status)));
}

/** A field is absent if it does not apply, or if the user may not know. */
export interface BucketMarks {
  /** What admits everyone to some part of the bucket. The ACLs of objects are not examined. */
  public_by?: "policy" | "acl";
  versioned?: boolean;
  /** The team that has it. A team learns only its own name. */
  account?: string;
}

const MARKED_AT_ONCE = 200;

export async function getMarks(buckets: string[], signal: AbortSignal): Promise<Map<string, BucketMarks>> {
  const all = new Map<string, BucketMarks>();
  for (let at = 0; at < buckets.length; at += MARKED_AT_ONCE) {
    const batch = buckets.slice(at, at + MARKED_AT_ONCE);
    const { marks } = await postJson<{ marks: BucketMarks[] }>("bucket-marks", { buckets: batch }, { signal });
    for (const [index, name] of batch.entries()) all.set(name, marks[index] ?? {});
  }
  return all;
}
