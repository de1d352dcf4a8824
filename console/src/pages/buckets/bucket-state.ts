// What all pages of a bucket need to know about it. It can be outdated, so an action reads again what it relies on.
import { type BucketMarks, getMarks, getVersioning, type Versioning } from "../../api/buckets";
import { type BucketLock, getBucketLock } from "../../api/object-lock";
import { askRights, type Rights } from "../../api/permissions";
import { currentSession } from "../../api/session";
import { isAlias, resolveAlias, type SnapshotRef } from "../../api/snapshots";
import type { BucketUsage } from "../../api/usage";

const ACTIONS = {
  delete: "s3:DeleteBucket",
  list: "s3:ListBucket",
  listVersions: "s3:ListBucketVersions",
  listUploads: "s3:ListBucketMultipartUploads",
  readSnapshots: "s3:ReadSnapshot",
  getVersioning: "s3:GetBucketVersioning",
  setVersioning: "s3:PutBucketVersioning",
  getLock: "s3:GetBucketObjectLockConfiguration",
  setLock: "s3:PutBucketObjectLockConfiguration",
  getTags: "s3:GetBucketTagging",
  setTags: "s3:PutBucketTagging",
  getPolicy: "s3:GetBucketPolicy",
  setPolicy: "s3:PutBucketPolicy",
  deletePolicy: "s3:DeleteBucketPolicy",
  getPolicyStatus: "s3:GetBucketPolicyStatus",
  getBlock: "s3:GetBucketPublicAccessBlock",
  setBlock: "s3:PutBucketPublicAccessBlock",
  getCors: "s3:GetBucketCORS",
  setCors: "s3:PutBucketCORS",
  getNotifications: "s3:GetBucketNotification",
  setNotifications: "s3:PutBucketNotification",
  getWebsite: "s3:GetBucketWebsite",
  setWebsite: "s3:PutBucketWebsite",
  deleteWebsite: "s3:DeleteBucketWebsite",
  getLifecycle: "s3:GetLifecycleConfiguration",
  setLifecycle: "s3:PutLifecycleConfiguration",
};

/** A setting that the user may not read is undefined. */
export interface BucketState {
  may: Rights<typeof ACTIONS>;
  versioning: Versioning | undefined;
  lock: BucketLock | undefined;
  publicBy: BucketMarks["public_by"];
  account: BucketMarks["account"];
  /** A team has opened a bucket of another account. Its admin actions do not apply there. */
  isForeign: boolean;
  /** Set if the bucket is the alias of a snapshot. */
  snapshot: SnapshotRef | undefined;
}

/** The props of a tab or card of a bucket. `reload` reloads the state and the usage. */
export interface BucketProps {
  bucket: string;
  state: BucketState;
  usage: BucketUsage | undefined;
  reload: () => void;
}

export async function loadBucketState(bucket: string, signal: AbortSignal): Promise<BucketState> {
  const snapshot = isAlias(bucket) ? await resolveAlias(bucket, signal) : undefined;
  const may = await askRights(ACTIONS, { bucket }, signal);
  const [versioning, lock, marks] = await Promise.all([
    may.getVersioning ? getVersioning(bucket, signal) : undefined,
    may.getLock ? getBucketLock(bucket, signal) : undefined,
    snapshot ? undefined : getMarks([bucket], signal),
  ]);
  const { public_by, account } = marks?.get(bucket) ?? {};
  const team = currentSession().account;
  const isForeign = Boolean(team) && account !== team;
  return { may, versioning, lock, publicBy: public_by, account, isForeign, snapshot };
}
