// The erasure profiles of the storage classes. That of STANDARD is the default for the others.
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
}

export async function getProfiles(signal: AbortSignal): Promise<ClassProfile[]> {
  return (await getJson<{ classes: ClassProfile[] }>("admin/classes", { signal })).classes;
}

/** `profile` is "K+M" or "auto". An unknown name creates a class. */
export const setProfile =
  (name: string, profile: string): Change =>
  (options) =>
    postJson("admin/classes", undefined, {
      query: { class: name, profile, ...changeQuery(options) },
      signal: options.signal,
    });
