// Starting points for a new policy. They are JSON so that tests can try them with real clients: MinIO's ask for the
// location of a bucket first, and list uploads and parts to resume an upload. The home folders name their dialect,
// because in MinIO's only the right to list the whole bucket allows HeadBucket.
import { prettyJson } from "../../lib/policy-text";
import documents from "./policy-templates.json";

const PLACEHOLDER = ":::BUCKET";

export const POLICY_TEMPLATES: Record<string, string> = Object.fromEntries(
  Object.entries(documents).map(([name, policy]) => [name, prettyJson(policy)]),
);

/** Those that need nothing but the name of a bucket. */
export const BUCKET_TEMPLATES: string[] = [
  "Read and write one bucket",
  "Read one bucket",
] satisfies (keyof typeof documents)[];

/** It would allow a team nothing. */
export const CLUSTER_TEMPLATE: keyof typeof documents = "View the cluster";

export const withBucket = (text: string, bucket: string): string =>
  bucket ? text.replaceAll(PLACEHOLDER, () => `:::${bucket}`) : text;

export function checkBucketIsNamed(text: string, created: "policy" | "key"): void {
  if (text.includes(PLACEHOLDER))
    throw new Error(`Cannot create the ${created}: replace BUCKET with the name of a bucket.`);
}
