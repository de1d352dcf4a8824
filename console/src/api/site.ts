// This cluster as one of a pair of sites (docs/reference/sites.md).
import { getJson } from "./http";

export type SiteRole = "primary" | "switching" | "standby" | "leaving";

export interface RecoveryPoint {
  time: string;
  name: string;
  exact: boolean;
}

export interface PairedSite {
  role: SiteRole;
  /** The buckets agree with the role. */
  settled: boolean;
  epoch: number;
  since: string | null;
  handing_over: boolean;
  /** As of the last contact. */
  peer: { url: string; role: SiteRole | null; epoch: number | null; last_contact: string | null };
  /** null: unknown. */
  replicated_up_to: string | null;
  lag_seconds: number | null;
  buckets: number;
  backlog: { versions: number; bytes: number; failed: number };
  unsent_by_standby: number;
  /** The fields are absent until both sites have format version 13. */
  recovery_points?: {
    newest?: RecoveryPoint | null;
    needs_everything?: boolean;
    set_aside?: RecoveryPoint[];
    waiting_for?: string | null;
  };
  /** These two lists have only the first entries. */
  problems: string[];
  replaced_settings: string[];
  problem_count: number;
  replaced_count: number;
}

export const getSite = (signal: AbortSignal) => getJson<PairedSite | { role: "none" }>("admin/site", { signal });

/** Why this site is read-only, or null. Every user may ask. */
export async function getReadOnlyCause(signal: AbortSignal): Promise<string | null> {
  return (await getJson<{ read_only: string | null }>("standby", { signal })).read_only;
}
