// A bucket's lifecycle rules. The model covers everything that the server stores, so no rule changes by being rewritten.
import { hasStatus } from "./errors";
import { postJson } from "./http";
import { getXmlSetting, putSetting, s3 } from "./s3";
import { type Tag, tagsIn, tagsXml } from "./tags";
import { child, children, leaf, node, optionalLeaf, text } from "./xml";

const MINIMUM_SIZE_HEADER = "x-amz-transition-default-minimum-object-size";

export interface Transition {
  storageClass: string;
  days: string;
  /** In place of `days`. */
  date?: string | undefined;
  /** Noncurrent versions that stay in their class. */
  kept?: string | undefined;
}

/** Numbers are kept as typed, for the server to validate; empty means not set. */
export interface LifecycleRule {
  id: string;
  enabled: boolean;
  prefix: string;
  tags: Tag[];
  largerThan: string;
  smallerThan: string;
  expireDays: string;
  expireDate: string;
  /** After `expireDays`, all versions of the object are deleted permanently. */
  expireAllVersions: boolean;
  /** The same for an object that has been deleted for this many days. */
  deletedDays: string;
  expireMarkers: boolean;
  noncurrentDays: string;
  noncurrentKept: string;
  abortDays: string;
  transitions: Transition[];
  noncurrentTransitions: Transition[];
}

export interface LifecyclePreview {
  scanned: number;
  complete: boolean;
  count: number;
  bytes: number;
  items: {
    kind: "current" | "noncurrent" | "version" | "marker" | "upload";
    key: string;
    bytes: number;
    modified_ms: number;
  }[];
}

const parseTransition = (element: Element): Transition => ({
  storageClass: text(element, "StorageClass"),
  days: text(element, "Days") || text(element, "NoncurrentDays"),
  date: text(element, "Date") || undefined,
  kept: text(element, "NewerNoncurrentVersions") || undefined,
});

function parseRule(rule: Element | undefined): LifecycleRule {
  const filter = child(child(rule, "Filter"), "And") ?? child(rule, "Filter") ?? rule;
  const expiration = child(rule, "Expiration");
  const noncurrent = child(rule, "NoncurrentVersionExpiration");
  return {
    id: text(rule, "ID"),
    enabled: text(rule, "Status") !== "Disabled",
    prefix: text(filter, "Prefix"),
    tags: tagsIn(filter),
    largerThan: text(filter, "ObjectSizeGreaterThan"),
    smallerThan: text(filter, "ObjectSizeLessThan"),
    expireDays: text(expiration, "Days"),
    expireDate: text(expiration, "Date"),
    expireAllVersions: text(expiration, "ExpiredObjectAllVersions") === "true",
    deletedDays: text(child(rule, "DelMarkerExpiration"), "Days"),
    expireMarkers: text(expiration, "ExpiredObjectDeleteMarker") === "true",
    noncurrentDays: text(noncurrent, "NoncurrentDays"),
    noncurrentKept: text(noncurrent, "NewerNoncurrentVersions"),
    abortDays: text(child(rule, "AbortIncompleteMultipartUpload"), "DaysAfterInitiation"),
    transitions: children(rule, "Transition").map(parseTransition),
    noncurrentTransitions: children(rule, "NoncurrentVersionTransition").map(parseTransition),
  };
}

export const emptyRule = (): LifecycleRule => parseRule(undefined);

const optionalNode = (name: string, ...content: string[]) => (content.some(Boolean) ? node(name, content) : "");

const transitionXml = (name: string, daysName: string) => (transition: Transition) =>
  node(
    name,
    optionalLeaf(daysName, transition.days),
    optionalLeaf("Date", transition.date),
    optionalLeaf("NewerNoncurrentVersions", transition.kept),
    leaf("StorageClass", transition.storageClass),
  );

function ruleXml(rule: LifecycleRule): string {
  const conditions = [
    optionalLeaf("Prefix", rule.prefix),
    ...tagsXml(rule.tags),
    optionalLeaf("ObjectSizeGreaterThan", rule.largerThan),
    optionalLeaf("ObjectSizeLessThan", rule.smallerThan),
  ].filter(Boolean);
  return node(
    "Rule",
    optionalLeaf("ID", rule.id),
    leaf("Status", rule.enabled ? "Enabled" : "Disabled"),
    node("Filter", conditions.length > 1 ? node("And", conditions) : conditions),
    optionalNode(
      "Expiration",
      optionalLeaf("Days", rule.expireDays),
      optionalLeaf("Date", rule.expireDate),
      rule.expireMarkers ? leaf("ExpiredObjectDeleteMarker", true) : "",
      rule.expireAllVersions ? leaf("ExpiredObjectAllVersions", true) : "",
    ),
    optionalNode("DelMarkerExpiration", optionalLeaf("Days", rule.deletedDays)),
    optionalNode(
      "NoncurrentVersionExpiration",
      optionalLeaf("NoncurrentDays", rule.noncurrentDays),
      optionalLeaf("NewerNoncurrentVersions", rule.noncurrentKept),
    ),
    optionalNode("AbortIncompleteMultipartUpload", optionalLeaf("DaysAfterInitiation", rule.abortDays)),
    rule.transitions.map(transitionXml("Transition", "Days")),
    rule.noncurrentTransitions.map(transitionXml("NoncurrentVersionTransition", "NoncurrentDays")),
  );
}

const rulesXml = (rules: LifecycleRule[]) => node("LifecycleConfiguration", rules.map(ruleXml));

export async function getLifecycle(bucket: string, signal?: AbortSignal): Promise<LifecycleRule[]> {
  return children(await getXmlSetting({ bucket }, "lifecycle", signal), "Rule").map(parseRule);
}

/** The minimum size for transitions is a header of the configuration, and is reset unless it is sent again. */
async function minimumSizeHeader(bucket: string): Promise<Record<string, string>> {
  try {
    const value = (await s3("GET", { bucket }, { query: { lifecycle: "" } })).headers.get(MINIMUM_SIZE_HEADER);
    return value ? { [MINIMUM_SIZE_HEADER]: value } : {};
  } catch (error) {
    if (hasStatus(error, 404)) return {};
    throw error;
  }
}

export async function setLifecycle(bucket: string, rules: LifecycleRule[]): Promise<void> {
  if (rules.length === 0) return putSetting({ bucket }, "lifecycle", undefined);
  return putSetting({ bucket }, "lifecycle", rulesXml(rules), await minimumSizeHeader(bucket));
}

/** What the rule would delete `daysAhead` days from now if it were enabled. Nothing is changed. */
export function previewRule(
  bucket: string,
  rule: LifecycleRule,
  daysAhead: number,
  signal?: AbortSignal,
): Promise<LifecyclePreview> {
  return postJson(
    "lifecycle-preview",
    { bucket, rules: rulesXml([{ ...rule, enabled: true }]), days_ahead: daysAhead },
    { signal },
  );
}
