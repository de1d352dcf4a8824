// The key ranges of the metadata (docs/reference/ranges.md).
import { getJson } from "./http";

export interface KeyRange {
  id: number;
  /** Null for the first range. The bucket is null once it has been deleted. */
  start: { bucket: string | null; key: string } | null;
  state: "ok" | "splitting" | "moving" | "degraded" | "unavailable";
  bytes: number | null;
  operations_per_second: number | null;
  voters: { host: string; address: string | null; online: boolean; leads: boolean }[];
}

export interface KeyRanges {
  split_bytes: number | null;
  split_operations: number | null;
  can_split: boolean;
  ranges: KeyRange[];
}

export const getRanges = (signal: AbortSignal) => getJson<KeyRanges>("admin/ranges", { signal });
