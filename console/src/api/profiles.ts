// The settings of the storage classes. Those of STANDARD are the default for the others.
import type { Tier } from "./cluster";
import { type Change, changeQuery } from "./estimate";
import { getJson, postJson } from "./http";

export const DEFAULT_CLASS = "STANDARD";

export interface ClassProfile {
  class: string;
  /** In effect, such as "4+2"; null if the drives can hold none. */
  profile: string | null;
  /** What an operator has set. */
  setting: string | null;
  host_failures: number;
  drives: Tier;
  compression: boolean;
  compression_setting: "on" | "off" | null;
}

export interface ClassSetting {
  /** "K+M" or "auto". */
  profile: string;
  drives: Tier;
  compression: "on" | "off" | "auto";
}

export async function getProfiles(signal: AbortSignal): Promise<ClassProfile[]> {
  return (await getJson<{ classes: ClassProfile[] }>("admin/classes", { signal })).classes;
}

/** What is left out keeps its value. An unknown name creates a class. */
export const setClass =
  (name: string, setting: Partial<ClassSetting>): Change =>
  (options) =>
    postJson("admin/classes", undefined, {
      query: { class: name, ...setting, ...changeQuery(options) },
      signal: options.signal,
    });
