// What a change of the cluster would cost, as a dry run reports it.
import type { Tolerance } from "./cluster";
import type { Query } from "./http";

export interface Outlook {
  hosts: number;
  drives: number;
  /** "4+2"; "0+0" if none fits. */
  profile: string;
  tolerates: Tolerance;
  metadata_tolerates: Tolerance;
  capacity_bytes: number;
  stored_bytes: number;
  usable_bytes: number;
}

export interface Estimate {
  before: Outlook;
  after: Outlook;
  move_bytes: number;
  reencode_bytes: number;
  verdict: "ok" | "too_few_drives" | "lower_parity" | "no_space";
  /** Empty if the verdict is "ok". */
  refusal: string;
  /** Empty unless the metadata would tolerate fewer failures. */
  warning: string;
}

export interface ChangeOptions {
  dryRun: boolean;
  allowLowerParity: boolean;
  signal?: AbortSignal;
}

/** Makes or previews a change. The estimate is null if the server has nothing to compare. */
export type Change = (options: ChangeOptions) => Promise<{ estimate: Estimate | null }>;

export const changeQuery = ({ dryRun, allowLowerParity }: ChangeOptions): Query => ({
  "dry-run": `${dryRun}`,
  "allow-lower-parity": `${allowLowerParity}`,
});
