// How much each bucket stores, and its quota (docs/reference/admin-api.json).
import { forEachConcurrently } from "../lib/concurrency";
import { isDenied } from "./errors";
import { getJson, getPages, postJson } from "./http";

export interface BucketUsage {
  bucket: string;
  state: "ready" | "counting" | "upgrade_pending" | "unavailable";
  /** null unless the state is "ready". */
  usage: {
    objects: number;
    object_bytes: number;
    noncurrent_versions: number;
    noncurrent_bytes: number;
    uploads: number;
    upload_bytes: number;
    total_objects: number;
    total_bytes: number;
  } | null;
  quota: Quota;
  /** Deleted and replaced objects that still take space, but do not count toward the quota. */
  snapshots?: { objects: number; bytes: number };
  recovery_points?: { objects: number; bytes: number };
  /** The incomplete uploads that have received no part for a day. */
  abandoned_uploads?: { uploads: number; bytes: number; exact: boolean };
}

/** null: no limit. */
export interface Quota {
  bytes: number | null;
  objects: number | null;
}

const SINGLE_REQUESTS_MAX = 100;
const REQUESTS_AT_ONCE = 3;

/** null if the user may not see it. */
export function getUsage(bucket: string, signal?: AbortSignal): Promise<BucketUsage | null> {
  return getJson<BucketUsage>("usage", { query: { bucket }, signal }).catch((error) =>
    isDenied(error) ? null : Promise.reject(error),
  );
}

/** Of all buckets, for administrators. */
export async function listUsage(signal: AbortSignal): Promise<BucketUsage[]> {
  const pages = await getPages<{ buckets: BucketUsage[] }>("admin/buckets/usage", {}, signal);
  return pages.flatMap(({ buckets }) => buckets);
}

/** For other users: one request per bucket, so only for the first buckets. */
export async function getUsageOfEach(buckets: string[], signal: AbortSignal): Promise<BucketUsage[]> {
  const all: BucketUsage[] = [];
  await forEachConcurrently(buckets.slice(0, SINGLE_REQUESTS_MAX), REQUESTS_AT_ONCE, async (bucket) => {
    const usage = await getUsage(bucket, signal);
    if (usage) all.push(usage);
  });
  return all;
}

export function setQuota(bucket: string, { bytes, objects }: Quota): Promise<BucketUsage> {
  return postJson("admin/buckets/quota", undefined, {
    query: { bucket, bytes: `${bytes ?? "none"}`, objects: `${objects ?? "none"}` },
  });
}
