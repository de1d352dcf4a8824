// What the pages of users, groups and policies have in common.
import { BUILT_IN_POLICIES, type Directory, teamOf } from "../../api/access";
import { mergeSet } from "../../lib/merge";
import { prettyJson } from "../../lib/policy-text";
import { link } from "../../lib/router";
import { Badge } from "../../ui/notice";

export const NAME_HINT = "1 to 64 letters, digits and . _ @ + = -";
export const NAME_HINT_TEXT = "Up to 128 bytes, without commas";

export const userLink = (name: string): string => link(["users"], { name });
export const policyLink = (name: string): string => link(["policies"], { name });

/** Tells the operator how to name a team's record, if there are teams. */
export const withTeamHint = (hint: string, directory: Directory | undefined): string =>
  directory?.teams.size ? `${hint}. ACCOUNT/NAME creates it in that account.` : hint;

/** Those of `names` that the record `holder` can refer to. */
export const inAccountOf = (directory: Directory, holder: string, names: string[]): string[] =>
  names.filter((name) => teamOf(directory, name) === teamOf(directory, holder));

export const policiesFor = (directory: Directory, holder: string): string[] =>
  directory.policies.filter(
    (name) => BUILT_IN_POLICIES.includes(name) || teamOf(directory, name) === teamOf(directory, holder),
  );

/** The server creates and updates by the same request, so a taken name would silently change its owner's record. */
export function checkUnused(name: string, taken: string[]): void {
  if (taken.includes(name)) throw new Error(`Cannot create ${name}: the name is taken; choose another.`);
}

/** The record as it is now. Saving one that was deleted would create it again. */
export function findExisting<T extends { name: string }>(name: string, records: T[]): T {
  const found = records.find((record) => record.name === name);
  if (!found) throw new Error(`Cannot save ${name}: someone else has deleted it.`);
  return found;
}

/**
 * The user's changes to a list, applied to its `current` value, as a parameter. Undefined if there are none: changing
 * the list needs a permission of its own.
 */
export function ifChanged(before: string[] | undefined, after: string[], current: string[] = []): string | undefined {
  const merged = mergeSet(before ?? [], after, current).join();
  return merged === current.join() ? undefined : merged;
}

/** The names that only `first` has, as a parameter. The server applies such additions and removals atomically. */
export const onlyIn = (first: string[] = [], second: string[] = []): string | undefined =>
  first.filter((name) => !second.includes(name)).join() || undefined;

export const IAM_ONLY = "The IAM API changes this, for example with aws iam.";

export function InlinePolicies({ of }: { of: Record<string, unknown> }) {
  return (
    <>
      {Object.entries(of).map(([name, document]) => (
        <section key={name} class="stack" aria-label={name}>
          <h3 class="verbatim">{name}</h3>
          <pre>{prettyJson(document)}</pre>
        </section>
      ))}
    </>
  );
}

/** The attached and the inline policies of a user, role or group. */
export const policyNames = ({ policies, inline = {} }: { policies: string[]; inline?: object }): string[] => [
  ...policies,
  ...Object.keys(inline).map((name) => `${name} (inline)`),
];

export function Names({ names }: { names: string[] }) {
  if (names.length === 0) return <span class="muted">None</span>;
  return (
    <span class="names">
      {names.map((name) => (
        <Badge key={name}>{name}</Badge>
      ))}
    </span>
  );
}
