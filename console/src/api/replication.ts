// The replication targets of buckets (docs/reference/admin-api.json).
import { getJson, postJson, type Query } from "./http";

export interface ReplicationRule {
  enabled: boolean;
  prefix: string;
  has_tags: boolean;
  existing: boolean;
  delete_markers: boolean;
  deletions: boolean;
  storage_class: string | null;
}

export interface FailedVersion {
  key: string;
  version_id: string;
  deletion: boolean;
  reason: string;
}

export interface ReplicationTarget {
  bucket: string;
  id: string;
  url: string;
  kind: "shale" | "s3";
  /** It belongs to a pair of sites, which adds and removes it. */
  site: boolean;
  bytes_per_second: number | null;
  rules: ReplicationRule[];
  state: "ok" | "copying" | "paused" | "failing" | "unknown" | "unused";
  /** null: unknown. */
  replicated_up_to: string | null;
  /** Of a target that is not a Shale; null: unknown. */
  last_contact: string | null;
  drained: boolean;
  backlog: { versions: number; bytes: number; failed: number };
  error: { seconds: number; cause: string } | null;
  /** Only the first ones. */
  failures: FailedVersion[];
}

export async function getReplication(bucket: string, signal: AbortSignal): Promise<ReplicationTarget[]> {
  return (await getJson<{ targets: ReplicationTarget[] }>("admin/replication", { query: { bucket }, signal })).targets;
}

const SEARCH_PAGES_MAX = 10;
const FAILING_TARGETS_MAX = 20;

/** The first buckets with versions that could not be sent to the other site. */
export async function findFailingSiteTargets(signal: AbortSignal): Promise<ReplicationTarget[]> {
  const found: ReplicationTarget[] = [];
  let after: string | undefined;
  for (let pages = 0; pages < SEARCH_PAGES_MAX && found.length < FAILING_TARGETS_MAX; pages++) {
    const page = await getJson<{ targets: ReplicationTarget[]; next: string | null }>("admin/replication", {
      query: { after },
      signal,
    });
    found.push(...page.targets.filter(({ site, failures }) => site && failures.length > 0));
    if (page.next === null) break;
    after = page.next;
  }
  return found.slice(0, FAILING_TARGETS_MAX);
}

/** It is sent in the body, which the server does not log, and cannot be read back. */
export interface Connection {
  access_key: string;
  secret_key: string;
  region?: string | undefined;
  ca?: string | undefined;
}

export interface NewTarget {
  url: string;
  prefix: string;
  deletions: boolean;
  storageClass: string;
  bytesPerSecond: number | null;
}

export function addTarget(bucket: string, target: NewTarget, connection: Connection) {
  return postJson<{ cannot_unlock: boolean }>("admin/replication/add", connection, {
    query: {
      bucket,
      target: target.url,
      prefix: target.prefix,
      deletions: `${target.deletions}`,
      storage_class: target.storageClass || undefined,
      bytes_per_second: target.bytesPerSecond?.toString(),
    },
  });
}

const change = (verb: string, { bucket, id }: ReplicationTarget, query: Query = {}, body?: Connection) =>
  postJson(`admin/replication/${verb}`, body, { query: { bucket, target: id, ...query } });

export const pauseTarget = (target: ReplicationTarget, paused: boolean) =>
  change("set", target, { paused: `${paused}` });
export const limitTarget = (target: ReplicationTarget, bytesPerSecond: number | null) =>
  change("set", target, { bytes_per_second: `${bytesPerSecond ?? "none"}` });
export const reconnectTarget = (target: ReplicationTarget, connection: Connection) =>
  change("set", target, {}, connection);
export const resyncTarget = (target: ReplicationTarget) => change("resync", target);
export const removeTarget = (target: ReplicationTarget) => change("remove", target);
