import type { Explanation } from "../../api/access";
import { prettyJson } from "../../lib/policy-text";
import { link } from "../../lib/router";
import { useGlobalRights } from "../../shell/global-rights";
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

/** The decision on a request, and the statement that made it. */
export function Verdict({ explanation }: { explanation: Explanation }) {
  const { allowed, reason, policy, statement, statement_number } = explanation;
  const may = useGlobalRights();
  const href =
    policy?.kind === "bucket"
      ? link(["buckets", policy.name, "access"])
      : may.listUsers && policyLink(policy?.name ?? "");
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
