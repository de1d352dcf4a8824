// The statements of a bucket policy that let everyone download objects.
import { isSame } from "./merge";
import { objectsArn, prettyJson, type Statement, withStatements } from "./policy-text";

const bucketArn = (bucket: string) => `arn:aws:s3:::${bucket}`;
const statementsOf = (policy: string): Statement[] => [JSON.parse(policy).Statement ?? []].flat();
const resourcesOf = (statement: Statement): string[] => [statement.Resource ?? []].flat();

/** Whether the statement allows everyone this action and no other, without a condition. */
function allowsEveryone({ Effect, Principal, Action, Condition }: Statement, action: string): boolean {
  const isEveryone = ["*", { AWS: "*" }, { AWS: ["*"] }].some((one) => isSame(one, Principal));
  return Effect === "Allow" && isEveryone && !Condition && isSame([Action].flat(), [action]);
}

export const withPublicFolder = (policy: string, bucket: string, folder: string): string =>
  withStatements(
    policy,
    { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: objectsArn(bucket, folder) },
    // MinIO's SDKs ask for it before they read.
    { Effect: "Allow", Principal: "*", Action: "s3:GetBucketLocation", Resource: bucketArn(bucket) },
  );

/** The resources of such statements in a stored policy. */
export function publicResources(policy: string): string[] {
  const statements = policy ? statementsOf(policy) : [];
  return [...new Set(statements.filter((one) => allowsEveryone(one, "s3:GetObject")).flatMap(resourcesOf))];
}

/** Undoes withPublicFolder in a stored policy. The result is empty if no statement remains. */
export function withoutPublicResource(policy: string, resource: string): string {
  if (!publicResources(policy).includes(resource)) return policy;
  const rest = statementsOf(policy).flatMap((one) => {
    if (!allowsEveryone(one, "s3:GetObject") || !resourcesOf(one).includes(resource)) return [one];
    const Resource = resourcesOf(one).filter((other) => other !== resource);
    return Resource.length > 0 ? [{ ...one, Resource }] : [];
  });
  const isLast = !rest.some((one) => allowsEveryone(one, "s3:GetObject"));
  const Statement = rest.filter((one) => !(isLast && allowsEveryone(one, "s3:GetBucketLocation")));
  return Statement.length > 0 ? prettyJson({ ...JSON.parse(policy), Statement }) : "";
}
