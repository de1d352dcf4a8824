import { type Directory, type Explanation, qualifyPolicy, teamOf } from "../../api/access";
import { prettyJson } from "../../lib/policy-text";
import { link } from "../../lib/router";
import { Notice } from "../../ui/notice";
import { policyLink } from "./shared";

const REASONS: Record<Explanation["reason"], string> = {
  explicit_deny: "A statement denies it, which overrides every Allow.",
  no_allow: "No statement in the policies of the user, the user's groups or the bucket allows it.",
  user_disabled: "The user is disabled.",
  waiting: "It was granted after this site's recovery point, and waits for the next point or a review.",
  root: "Root can do everything that a bucket policy does not deny.",
  policy: "A statement allows it, and none denies it.",
  acl: "An ACL grants it.",
};

/** An inline policy has no page of its own, although a stored one can have its name. */
function hrefOf({ kind, name, group }: NonNullable<Explanation["policy"]>, user: string, directory?: Directory) {
  if (kind === "bucket") return link(["buckets", name, "access"]);
  if (!directory) return undefined;
  const groupName = [teamOf(directory, user), group].filter(Boolean).join("/");
  const holder = group
    ? directory.groups.find((one) => one.name === groupName)
    : directory.users.find((one) => one.name === user);
  return Object.hasOwn(holder?.inline ?? {}, name) ? undefined : policyLink(qualifyPolicy(directory, user, name));
}

interface Props {
  explanation: Explanation;
  user: string;
  directory: Directory | undefined;
}

/** The decision on a request of `user`, and the statement that made it. */
export function Verdict({ explanation, user, directory }: Props) {
  const { allowed, reason, policy, statement, statement_number } = explanation;
  const href = policy && hrefOf(policy, user, directory);
  return (
    <>
      <Notice tone={allowed ? "good" : "bad"}>
        <strong>{allowed ? "Allowed." : "Denied."}</strong> {REASONS[reason]}
      </Notice>
      {policy && (
        <p>
          Statement {statement_number} of the policy {policy.kind === "bucket" && "of the bucket "}
          {statement && href ? <a href={href}>{policy.name}</a> : <strong>{policy.name}</strong>}
          {policy.group && `, through the group ${policy.group}`}
          {statement ? ":" : ", which you may not read."}
        </p>
      )}
      {statement !== null && <pre>{prettyJson(statement)}</pre>}
    </>
  );
}
