// Who has access, and which keys are unused (docs/reference/admin-api.json).
import type { AccessKey } from "./access";
import { getPages } from "./http";

/** "some" depends on the key or on a condition. */
export type Extent = "all" | "some" | "none";

export interface Access extends Record<"read" | "list" | "write" | "manage", Extent> {
  /** The policies and ACLs that grant it. */
  through: string[];
}

export interface PublicBucket extends Access {
  bucket: string;
  account: string;
}

export interface Grant extends Access {
  kind: "everyone" | "root" | "user" | "role" | "group" | "account";
  name: string | null;
}

export interface UnusedKeys {
  keys: AccessKey[];
  /** null if uses are not recorded yet. */
  recorded_since: string | null;
}

export async function listPublicBuckets(signal: AbortSignal): Promise<PublicBucket[]> {
  const pages = await getPages<{ buckets: PublicBucket[] }>("admin/review/public", {}, signal);
  return pages.flatMap(({ buckets }) => buckets);
}

export async function listGrants(bucket: string, signal?: AbortSignal): Promise<Grant[]> {
  const pages = await getPages<{ grants: Grant[] }>("admin/review/bucket", { bucket }, signal);
  return pages.flatMap(({ grants }) => grants);
}

export async function listUnusedKeys(days: string, signal: AbortSignal): Promise<UnusedKeys> {
  const pages = await getPages<UnusedKeys>("admin/review/keys", { days }, signal);
  return { ...pages[0], keys: pages.flatMap(({ keys }) => keys) };
}
