// The rate limits of buckets and users (docs/reference/admin-api.json).
import { getJson, postJson } from "./http";

export type LimitKind = "bucket" | "user";

/** Per second on each host; null: no limit. */
export interface RateLimits {
  requests: number | null;
  bytes: number | null;
}

export function getLimits(kind: LimitKind, name: string, signal?: AbortSignal): Promise<RateLimits> {
  return getJson("admin/limits", { query: { [kind]: name }, signal });
}

export function setLimits(kind: LimitKind, name: string, { requests, bytes }: RateLimits): Promise<RateLimits> {
  return postJson("admin/limits", undefined, {
    query: { [kind]: name, requests: `${requests ?? "none"}`, bytes: `${bytes ?? "none"}` },
  });
}
